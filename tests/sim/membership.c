/* Changes of membership under faults: members are added, removed, lose their folder or find it damaged; leadership moves.
 *
 * One folder is lost at a time, and only if three voters remain in every configuration that may still take effect: more is beyond what
 * the cluster promises, for the one that is gone would then be half of two voters. A machine whose folder is gone or damaged comes
 * back in another slot of the simulation. With the whole store it does all by itself, as raftstore.c lets it: begin.c, rejoin.c and
 * the server of whoever leads; else, and where a member is new, the simulation asks in its place until it is a learner. What
 * follows the leader does by itself. */
#include "common/base.h"

#include "tests/sim/sim.h"

#include "common/mem.h"

#include <stdio.h>

#define ASK_AGAIN_US (50 * MS)
#define CONFIGURED_MAX 7

struct join {
    struct sim_event event;
    struct sim_node *node;
    uint64_t replaces;
};

static struct sim_node *leading(struct sim *s)
{
    struct sim_node *n = sim_leader(s);
    return sim_node_runs(n) && driver_leads(n->driver) ? n : NULL;
}

static void settle(struct sim_node *n)
{
    sim_node_drain(n);
    check_node(n);
}

static struct member member_of(const struct sim_node *n)
{
    struct member m = {.id = n->id, .automatic = !n->learner, .witness = n->options.witness};
    snprintf(m.peer_address, sizeof m.peer_address, "sim:%llu", (unsigned long long)n->origin);
    memcpy(m.client_address, m.peer_address, sizeof m.client_address);
    return m;
}

static bool was_added(const struct sim *s, uint64_t id)
{
    for (size_t i = 0; i < s->truth.configuration_count; i++)
        if (configuration_member(&s->truth.configurations[i], id) != NULL)
            return true;
    return false;
}

static void join_drop(struct sim *s, struct sim_event *e)
{
    (void)s;
    mem_free(container_of(e, struct join, event));
}

static void join_run(struct sim *s, struct sim_event *e)
{
    struct join *j = container_of(e, struct join, event);
    struct sim_node *leader = leading(s);
    if (j->node->retired || was_added(s, j->node->id)) {
        j->node->joining = false;
        sim_node_revive(j->node);
        join_drop(s, e);
        return;
    }
    sim_schedule(s, e, ASK_AGAIN_US);
    if (leader == NULL)
        return;
    struct member m = member_of(j->node);
    m.replaces = j->replaces;
    operator_request(leader, MEMBER_ADD, &m, false);
    settle(leader);
}

/* A member opens its log only after it was added. */
static void join(struct sim *s, struct sim_node *n, uint64_t replaces)
{
    if (s->options.store) { /* it asks by itself */
        sim_node_start(n);
        return;
    }
    struct join *j = NEW(struct join);
    n->joining = true;
    j->node = n;
    j->replaces = replaces;
    j->event.run = join_run;
    j->event.drop = join_drop;
    sim_schedule(s, &j->event, 1 + sim_below(s, 100 * MS));
}

/* --join: those of the cluster as it is. */
static void name_members(struct sim_node *n, const struct configuration *c)
{
    for (size_t i = 0; i < c->count; i++)
        memcpy(n->begin.join[n->begin.join_count++], c->members[i].client_address, MEMBER_TEXT_MAX);
}

/* With the flags that `keelson join` gives it, or without --member-id. */
static void add(struct sim *s, const struct configuration *c, bool learner, bool witness)
{
    struct sim_node *n = c->count < CONFIGURED_MAX ? sim_node_add(s) : NULL;
    if (n == NULL)
        return;
    if (sim_chance(s, 250))
        n->begin.named_id = 0;
    n->learner = learner;
    n->options.witness = witness;
    name_members(n, c);
    join(s, n, 0);
}

static void add_voter(struct sim_node *founder) { add(founder->sim, causes_committed(founder->sim), false, false); }
static void add_witness(struct sim_node *founder) { add(founder->sim, causes_committed(founder->sim), false, true); }

void membership_grow(struct sim *s, size_t members)
{
    for (size_t i = s->members; i < members; i++)
        sim_later(&s->nodes[0], sim_below(s, sim_chance(s, 500) ? MS : 1000 * MS), s->options.witness && i + 1 == members ? add_witness : add_voter);
}

static bool change_waits(const struct sim_node *n)
{
    LIST_FOR_EACH(node, &n->driver->queue)
        if (container_of(node, struct proposal, link)->change)
            return true;
    return false;
}

/* Everybody who counts is there and has the leader's configuration, which is committed; nobody is about to change it. */
static bool at_rest(struct sim *s, struct sim_node *leader)
{
    uint64_t newest, committed;
    const struct configuration *c = driver_newest(leader->driver, &newest);
    (void)driver_configuration(leader->driver, &committed);
    if (newest != committed || s->lost != 0)
        return false;
    for (size_t i = 0; i < c->count; i++) {
        struct sim_node *n = sim_node_of(s, c->members[i].id);
        uint64_t index = 0;
        if (n == NULL && !c->members[i].voter)
            continue;
        if (n == NULL || !n->up || n->driver == NULL || n->removal_asked)
            return false;
        (void)driver_newest(n->driver, &index);
        if (index != newest || change_waits(n) || (s->forgotten > 0 && wal_last_index(n->driver->wal) < consensus_named_index(n->driver->consensus)))
            return false;
    }
    return true;
}

static struct sim_node *successor(struct sim *s, struct sim_node *old)
{
    struct sim_node *n = sim_node_add(s);
    ASSERT(n != NULL); /* looked at before */
    old->retired = true;
    s->lost = old->id;
    const struct member *m = configuration_member(causes_committed(s), old->id);
    old->lost_vote = m != NULL && m->voter;
    n->learner = old->learner;
    aim_moment(n, MOMENT_DIRECTORY_LOST);
    n->origin = old->origin;
    n->options.witness = old->options.witness;
    n->begin.named_id = old->begin.named_id;
    return n;
}

/* Is anybody but the member that lost its folder still where the command line of a founder says? */
static bool founders_left(const struct sim *s, const struct configuration *c, uint64_t lost)
{
    const struct configuration *founding = &s->nodes[0].options.bootstrap;
    for (size_t i = 0; i < c->count; i++)
        for (size_t k = 0; k < founding->count && c->members[i].id != lost; k++)
            if (strcmp(c->members[i].client_address, founding->members[k].client_address) == 0)
                return true;
    return false;
}

/* The machine comes back, empty: by the command line it had, as the cluster exists, or as a new one that is told whom to join. */
static void begin_empty(struct sim *s, struct sim_node *old, const struct configuration *c)
{
    struct sim_node *n = successor(s, old);
    const bool founder = configuration_member(&s->nodes[0].options.bootstrap, n->begin.named_id) != NULL;
    n->begin.existing = founder && founders_left(s, c, old->id) && sim_chance(s, 600);
    if (!n->begin.existing)
        name_members(n, c);
    if (!n->begin.existing && sim_chance(s, 250))
        n->begin.named_id = 0;
    if (s->options.store && sim_chance(s, 250)) { /* the identity file stays */
        n->begin.damaged = old->begin.damaged;
        fake_disk_take(&n->disk, &old->disk);
        fake_disk_remove(&n->disk, "log-");
        fake_disk_remove(&n->disk, "snap");
    }
    join(s, n, old->id);
}

/* The same folder, of which a byte has changed: it finds out, sets everything aside and comes back as another. */
static void begin_damaged_store(struct sim *s, struct sim_node *old, const struct configuration *c)
{
    struct sim_node *n = successor(s, old);
    n->begin.damaged = old->begin.damaged + 1;
    n->damaged = true;
    name_members(n, c);
    fake_disk_take(&n->disk, &old->disk);
    sim_node_start(n);
    if (n->driver != NULL)
        sim_violation(s, "member %zu starts with a damaged log", n->index);
}

static void begin_damaged_registers(struct sim *s, struct sim_node *old)
{
    old->damaged = true;
    sim_node_start(old);
    if (old->up) {
        sim_violation(s, "member %zu starts with a damaged log", old->index);
    } else if (s->violation[0] == '\0') {
        join(s, successor(s, old), old->id);
    }
}

/* A byte of a batch that others stand behind: nobody may take it for the torn end of the log. */
static bool damage(struct sim *s, struct sim_node *n)
{
    struct buf *b = fake_disk_damageable(&n->disk);
    size_t first = 4096, last = 0;
    for (size_t at = 4096; b != NULL && at + 4 <= b->size; at += 4096)
        if (memcmp(b->data + at, "KBAT", 4) == 0)
            last = at;
    if (last <= first)
        return false;
    b->data[first + sim_below(s, 40)] ^= (char)(1 << sim_below(s, 8));
    return true;
}

/* Two other voters are left, whatever has been requested. They can go on without it, also after it was promoted. */
static bool can_lose(struct sim *s, const struct configuration *c, const struct sim_node *lost)
{
    size_t others = 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct sim_node *n = sim_node_of(s, c->members[i].id);
        others += c->members[i].voter && n != lost && !n->removal_asked;
    }
    return others >= 2 && configuration_member(c, lost->id) != NULL;
}

static void lose_folder(struct sim *s, struct sim_node *leader, bool all)
{
    const struct configuration *c = driver_newest(leader->driver, NULL);
    struct sim_node *n = sim_node_of(s, c->members[sim_below(s, c->count)].id);
    if (s->lost != 0 || !sim_node_runs(n) || !sim_node_free(s) || consensus_term(leader->driver->consensus) < s->truth.leader_term ||
        !can_lose(s, c, n) || !can_lose(s, causes_committed(s), n))
        return;
    if ((s->options.witness || s->forgotten > 0) && (!at_rest(s, leader) || !witness_can_lose(s, c, n)))
        return;
    struct configuration now = *c; /* it may be the leader's own */
    sim_node_crash(n);
    s->wiped += all;
    if (all) {
        begin_empty(s, n, &now);
    } else if (n->begin.damaged < DAMAGED_MAX && damage(s, n)) {
        s->damaged++;
        if (s->options.store)
            begin_damaged_store(s, n, &now);
        else
            begin_damaged_registers(s, n);
    } else {
        sim_node_start(n);
    }
}

/* A learner that is never started. At the address of such a learner, it takes that one's place. */
static struct member announced(struct sim *s, const struct configuration *c)
{
    struct member m = {.id = (1ull << 40) + s->sequence++, .peer_address = "sim:1"};
    for (size_t i = 0; i < c->count && !s->options.store; i++) /* which the store's server finds out by itself */
        if (strcmp(c->members[i].peer_address, m.peer_address) == 0)
            m.replaces = c->members[i].id;
    return m;
}

static size_t staying_learners(const struct sim *s)
{
    size_t n = 0;
    for (size_t i = 0; i < s->members; i++)
        n += s->nodes[i].learner && !s->nodes[i].retired &&
             !(configuration_member(causes_committed(s), s->nodes[i].id) ?: &(struct member){0})->voter;
    return n;
}

/* One of the changes that the API allows, sent to `asked`. */
static void request(struct sim *s, const struct configuration *c, struct sim_node *asked)
{
    struct member m = c->members[sim_below(s, c->count)];
    struct sim_node *n = sim_node_of(s, m.id);
    switch (sim_below(s, 5)) {
    case 0:
        if (s->lost != 0)
            return;
        if (n != NULL)
            n->removal_asked = true;
        s->removed++;
        operator_request(asked, MEMBER_REMOVE, &m, sim_chance(s, 300));
        return;
    case 1:
        if (m.id != s->lost)
            operator_request(asked, MEMBER_PROMOTE, &m, false);
        return;
    case 2: /* fake_stream.c goes by the port alone */
        snprintf(m.client_address, sizeof m.client_address, "h%u%.30s", (unsigned)sim_below(s, 1000), strchr(m.peer_address, ':'));
        m.peer_address[0] = '\0';
        if (n != NULL)
            operator_request(asked, MEMBER_UPDATE, &m, false);
        return;
    default:
        m = announced(s, c);
        operator_request(asked, MEMBER_ADD, &m, false);
    }
}

static void requests(struct sim *s, struct sim_node *leader)
{
    const struct configuration c = *driver_newest(leader->driver, NULL);
    struct sim_node *asked = &s->nodes[sim_below(s, s->members)];
    if (!s->options.store || !sim_node_runs(asked))
        asked = leader;
    const uint64_t count = sim_chance(s, 300) ? 2 + sim_below(s, 2) : 1;
    if (count > 1)
        aim_moment(leader, MOMENT_CHANGES_AT_ONCE);
    for (uint64_t i = 0; i < count; i++)
        request(s, &c, asked);
    settle(asked);
}

/* The machine of a removed member joins again, with an empty directory and its old command line. */
static void return_removed(struct sim *s, const struct configuration *c)
{
    struct sim_node *old = &s->nodes[sim_below(s, s->members)];
    struct sim_node *n = s->options.store && old->removed && !old->up && c->count < CONFIGURED_MAX ? sim_node_add(s) : NULL;
    if (n == NULL)
        return;
    old->removed = false; /* once */
    n->origin = old->origin;
    n->options.witness = old->options.witness;
    n->begin.named_id = old->begin.named_id;
    n->removal_asked = true; /* a request may still be on its way */
    name_members(n, c);
    sim_node_start(n);
}

void membership_transfer(struct sim *s)
{
    struct sim_node *leader = leading(s);
    if (leader == NULL)
        return;
    const struct configuration *c = driver_newest(leader->driver, NULL);
    uint64_t to = sim_chance(s, 500) ? 0 : c->members[sim_below(s, c->count)].id;
    s->transfers += driver_transfer(leader->driver, to, NULL) == 0;
    settle(leader);
}

static bool names_a_voter(const struct sim_node *n, const struct configuration *c)
{
    const struct configuration *founders = &n->sim->nodes[0].options.bootstrap;
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        bool named = configuration_member(founders, m->id) != NULL;
        for (size_t i = 0; i < n->begin.join_count; i++)
            named |= strstr(n->begin.join[i], strchr(m->peer_address, ':')) != NULL;
        if (named && m->voter && !m->witness && m->id != n->sim->lost)
            return true;
    }
    return false;
}

/* The operator corrects a --join whose members have all been removed. */
static void redirect(struct sim_node *n)
{
    if (n->begin.rejoin == NULL || names_a_voter(n, causes_committed(n->sim)) || leading(n->sim) == NULL)
        return;
    n->begin.join_count = 0;
    name_members(n, causes_committed(n->sim));
    swarm_crash(n);
}

void membership_follow(struct sim *s)
{
    for (size_t i = 0; i < s->members; i++)
        redirect(&s->nodes[i]);
    const struct sim_node *n = s->lost == 0 ? NULL : sim_node_of(s, s->lost);
    if (n != NULL && (configuration_member(causes_committed(s), s->lost) == NULL || (!n->retired && n->driver != NULL)))
        s->lost = 0; /* replaced, or a learner is back under its ID */
}

void membership_fault(struct sim *s)
{
    struct sim_node *leader = leading(s);
    if (leader == NULL)
        return;
    const struct configuration *c = driver_newest(leader->driver, NULL);
    switch (sim_below(s, 10)) {
    case 0: add(s, c, staying_learners(s) == 0 && sim_chance(s, 400), false); break;
    case 1:
    case 2: membership_transfer(s); break;
    case 3: lose_folder(s, leader, true); break;
    case 4: lose_folder(s, leader, false); break;
    case 5: return_removed(s, c); break;
    default: requests(s, leader); break;
    }
}
