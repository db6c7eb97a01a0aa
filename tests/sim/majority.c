/* Progress with only a majority healed. The other members stay down until the verdict: a fault that their return would
 * hide, such as a voter that no longer votes, then stops the cluster. */
#include "common/base.h"

#include "tests/sim/sim.h"

#define PROGRESS_MS 20000

static size_t running_voters(struct sim *s, const struct configuration *c)
{
    size_t running = 0;
    for (size_t i = 0; i < c->count; i++)
        running += c->members[i].voter && sim_node_runs(sim_node_of(s, c->members[i].id));
    return running;
}

static size_t quorum(const struct configuration *c) { return configuration_voters(c) / 2 + 1; }
static bool is_majority(struct sim *s, const struct configuration *c) { return running_voters(s, c) >= quorum(c); }

/* A witness can send all that follows the first entry of its log. */
static bool can_follow(const struct sim_node *n, const struct sim_node *witness)
{
    const struct wal *log = witness->driver->wal;
    const uint64_t first = wal_first_index(log);
    return n->driver->applied >= witness->durable.snapshot || first == 1 ||
           (first <= wal_last_index(log) && stored_holds(n, first, wal_term_of(log, first)));
}

static bool can_follow_witnesses(const struct sim_node *n, const struct configuration *c)
{
    for (const struct member *m = c->members; m < c->members + c->count; m++) {
        const struct sim_node *witness = sim_node_of(n->sim, m->id);
        if (m->witness && sim_node_runs(witness) && !can_follow(n, witness))
            return false;
    }
    return true;
}

/* A member that has moved tells its address only to the members that it knows. */
static bool can_reach_moved(const struct sim_node *n)
{
    const struct sim_node *moved = &n->sim->nodes[0];
    if (n == moved || moved->moved_to[0] == '\0' || !sim_node_runs(moved))
        return true;

    const struct member *listed = configuration_member(&n->logged.configuration, moved->id);
    return listed == NULL || strcmp(listed->peer_address, moved->moved_to) == 0 ||
           configuration_member(&moved->logged.configuration, n->id) != NULL;
}

/* The running members are a majority of every configuration that may govern, and hold the committed entries. */
static bool must_serve(struct sim *s)
{
    const struct configuration *c = causes_committed(s);
    bool held = false, has_state = false;
    for (const struct sim_node *n = s->nodes; n < s->nodes + s->members; n++) {
        const struct member *m = configuration_member(c, n->id);
        if (m == NULL || !sim_node_runs(n))
            continue;
        const bool current = stored_holds(n, s->truth.commit, s->truth.commit_term);
        if (current && !is_majority(s, &n->logged.configuration))
            return false;
        if (current && m->voter && !can_reach_moved(n) && running_voters(s, c) == quorum(c))
            return false; /* its log may be the only one that can win */
        held |= current && m->voter;
        has_state |= m->voter && !m->witness && can_follow_witnesses(n, c) && can_reach_moved(n);
    }
    return held && has_state && is_majority(s, c);
}

/* Keeps a random quorum of the voters, and some of the others. */
static void choose(struct sim *s)
{
    const struct configuration *c = causes_committed(s);
    size_t wanted = quorum(c);
    for (size_t i = 0; i < s->members; i++)
        s->nodes[i].stays_down = sim_chance(s, 500);
    for (size_t i = 0, first = sim_below(s, c->count); i < c->count; i++) {
        const struct member *m = &c->members[(first + i) % c->count];
        struct sim_node *n = sim_node_of(s, m->id);
        if (!m->voter || m->id == s->lost)
            continue;
        n->stays_down = wanted == 0;
        wanted -= wanted > 0;
    }
}

static bool all_applied(struct sim *s, uint64_t index)
{
    const struct configuration *c = causes_committed(s);
    const struct sim_node *leader = sim_leader(s);
    for (size_t i = 0; i < c->count; i++) {
        const struct sim_node *n = sim_node_of(s, c->members[i].id);
        if (sim_node_runs(n) && n->driver->applied < index)
            return false;
    }
    return leader != NULL && driver_leads(leader->driver) && s->truth.commit >= index;
}

/* A write of our own, because the clients may know only members that are down. */
static void probe(struct sim *s)
{
    struct sim_node *leader = sim_leader(s);
    if (!sim_node_runs(leader) || !driver_leads(leader->driver))
        return;
    struct member self = *configuration_member(driver_newest(leader->driver, NULL), leader->id);
    self.peer_address[0] = '\0';
    operator_request(leader, MEMBER_UPDATE, &self, false);
    sim_node_drain(leader);
    check_node(leader);
}

void majority_check(struct sim *s)
{
    choose(s);
    for (struct sim_node *n = s->nodes; n < s->nodes + s->members; n++) {
        if (n->stays_down && n->up)
            sim_node_crash(n);
        sim_node_revive(n);
    }
    sim_run_until(s, s->now_us + 100 * MS); /* the last acknowledgements of the others arrive */
    const uint64_t index = s->truth.commit + 1, end = s->now_us + PROGRESS_MS * MS;
    while (s->violation[0] == '\0' && s->now_us < end && !all_applied(s, index)) {
        if (s->truth.commit < index)
            probe(s);
        sim_run_until(s, s->now_us + 100 * MS);
    }
    if (s->violation[0] != '\0')
        return;
    if (all_applied(s, index))
        s->moments[MOMENT_MAJORITY_ONLY]++;
    else if (must_serve(s))
        sim_violation(s, "a majority with all committed entries does not serve and catch up within %d ms", PROGRESS_MS);
    for (size_t i = 0; i < s->members && s->violation[0] == '\0'; i++)
        s->nodes[i].stays_down = false;
}
