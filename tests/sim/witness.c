/* Two members with state and a witness (driver_witness.c). What must hold of it beyond what holds of everybody:
 *
 *   - it drops nothing that a member with state lacks, unless another one's snapshot covers it;
 *   - with one of the two there, and the witness, writes go on, whoever of the two it is, when they have all between
 * them;
 *   - else they wait, say for whom, and go on when that member is back. */
#include "common/base.h"

#include "tests/sim/sim.h"

#include "common/mem.h"

#include <stdio.h>

#define ROUNDS 8
#define WRITES_MS 4000 /* until writes go on, after whatever happened */
#define WIPED 4

/* --- checks --- */

static bool covered_by_snapshot(struct sim *s, uint64_t index)
{
    for (size_t i = 0; i < s->members; i++)
        if (!s->nodes[i].options.witness && !s->nodes[i].retired && s->nodes[i].snapshot >= index)
            return true;
    return false;
}

/* The successor of a lost directory has the same ID until it has joined. */
static const struct sim_node *fullest_with(const struct sim *s, uint64_t id)
{
    const struct sim_node *fullest = NULL;
    for (const struct sim_node *n = s->nodes; n < s->nodes + s->members; n++)
        if (n->id == id && (fullest == NULL || n->stored > fullest->stored))
            fullest = n;
    return fullest;
}

static void check_dropped(struct sim_node *witness, uint64_t index)
{
    struct sim *s = witness->sim;
    const struct configuration *c = causes_committed(s); /* the only member that knew of the commit may have crashed */
    for (size_t i = 0; i < c->count; i++) {
        const struct sim_node *n = fullest_with(s, c->members[i].id);
        if (c->members[i].voter && !c->members[i].witness && n->stored < index && !covered_by_snapshot(s, index))
            sim_violation(s,
                          "witness %zu has dropped the log up to %llu, member %zu has it up to %llu, and no snapshot "
                          "covers the rest",
                          witness->index, (unsigned long long)index, n->index, (unsigned long long)n->stored);
    }
}

void witness_check(struct sim_node *n)
{
    struct driver *d = n->driver;
    n->stored = MAX(n->stored, wal_durable_index(d->wal));
    if (d->snapshot.index == n->snapshot)
        return;
    n->snapshot = d->snapshot.index;
    if (n->options.witness && n->snapshot > 0)
        check_dropped(n, n->snapshot);
}

/* What the witness has dropped, or may still drop by what it was told, must stand on another member; the rest the
 * witness has. */
bool witness_can_lose(struct sim *s, const struct configuration *c, const struct sim_node *lost)
{
    uint64_t dropped = s->covered, most = 0;
    if (configuration_witness(c) == NULL || lost->options.witness)
        return true;
    for (size_t i = 0; i < c->count; i++) {
        const struct sim_node *n = sim_node_of(s, c->members[i].id);
        if (n == NULL) /* announced, and never started */
            continue;
        if (n->options.witness && n->driver->incoming.state != INCOMING_IDLE)
            return false;
        if (n->options.witness)
            dropped = MAX(dropped, n->driver->snapshot.index);
        else if (n != lost && c->members[i].voter)
            most = MAX(most, wal_durable_index(n->driver->wal));
    }
    return most >= dropped;
}

/* --- scenarios --- */

static void expect_writes(struct sim *s, const char *when)
{
    uint64_t before = s->acknowledged_writes, end = s->now_us + WRITES_MS * MS;
    while (s->acknowledged_writes < before + 10 && sim_step(s, end)) {
    }
    if (s->violation[0] == '\0' && s->acknowledged_writes < before + 10)
        sim_violation(s, "writes do not go on within %d ms %s", WRITES_MS, when);
}

/* Of the first three, the last of which is the witness. */
static struct sim_node *other_of(struct sim *s, const struct sim_node *leader)
{
    return &s->nodes[leader == &s->nodes[0] ? 1 : 0];
}

static bool prepare(struct sim *s)
{
    if (s->options.witness && !s->options.store)
        return true;
    sim_violation(s, "this scenario needs --witness, and not --store");
    return false;
}

/* One member is away while the other writes with the witness. Then it comes back, and the other dies in that moment. */
void scenario_witness_handover(struct sim *s)
{
    if (!prepare(s))
        return;
    scenario_start(s, 1ull << 40, 1ull << 30);
    sim_clients_start(s, 4, 2 * MS);
    for (int round = 0; round < ROUNDS && s->violation[0] == '\0'; round++) {
        struct sim_node *leader = scenario_elect(s), *other = leader == NULL ? NULL : other_of(s, leader);
        if (other == NULL)
            return;
        sim_node_crash(other);
        expect_writes(s, "when one of two members dies");
        if (s->violation[0] != '\0')
            return;
        sim_node_start(other);
        sim_node_crash(leader);
        expect_writes(s, "with the member that lacked what was written, and the witness that has it");
        if (s->violation[0] != '\0')
            return;
        sim_node_start(leader);
        sim_run_until(s, s->now_us + 500 * MS);
    }
    if (s->violation[0] == '\0' && s->witnessed < ROUNDS / 2)
        sim_violation(s, "the scenario did not come about: the witness led %llu times",
                      (unsigned long long)s->witnessed);
    s->clients_stopped = true;
    scenario_converge(s, 5000);
}

/* The missed entries fit into the trailing bytes by their own size, but not with their padding. */
void scenario_witness_bridges(struct sim *s)
{
    if (!prepare(s))
        return;
    scenario_start(s, 2000, 64 * 1024);
    struct sim_node *leader = scenario_elect(s);
    if (leader == NULL)
        return;

    struct sim_node *other = other_of(s, leader);
    sim_node_crash(other);
    for (int i = 0; i < 100; i++) {
        scenario_write(s, leader, 1);
        sim_run_until(s, s->now_us + 30 * MS);
    }
    if (s->nodes[2].snapshot <= other->stored)
        sim_violation(s, "the witness took no snapshot");

    sim_node_start(other);
    sim_node_crash(leader);
    sim_clients_start(s, 4, 2 * MS);
    expect_writes(s, "with the entries behind the witness's snapshot");
}

static void expect_needed(struct sim *s, const struct sim_node *n, uint64_t id)
{
    struct driver_status status;
    driver_status(n->driver, &status);
    if (s->violation[0] == '\0' && status.needed != id)
        sim_violation(s, "member %zu says that %llu is needed, not %llu", n->index, (unsigned long long)status.needed,
                      (unsigned long long)id);
}

/* The witness has dropped what the member that comes back lacks. */
void scenario_witness_needs(struct sim *s)
{
    if (!prepare(s))
        return;
    scenario_start(s, 2000, 1);
    struct sim_node *leader = scenario_elect(s), *witness = &s->nodes[2];
    if (leader == NULL)
        return;
    struct sim_node *other = other_of(s, leader);
    sim_clients_start(s, 4, 2 * MS);
    expect_writes(s, "at the beginning");
    sim_run_until(s, s->now_us + 500 * MS);
    if (s->violation[0] != '\0')
        return;
    sim_node_crash(other);
    uint64_t end = s->now_us + 10000 * MS, before;
    while (s->violation[0] == '\0' && witness->snapshot <= other->stored && sim_step(s, end)) {
    }
    if (s->violation[0] == '\0' && witness->snapshot <= other->stored)
        sim_violation(s, "the witness drops nothing, although the only member that is there has snapshots");
    if (s->violation[0] != '\0')
        return;
    sim_node_start(other);
    sim_node_crash(leader);
    before = s->acknowledged_writes;
    sim_run_until(s, s->now_us + 4000 * MS);
    if (s->violation[0] == '\0' && s->acknowledged_writes != before)
        sim_violation(s, "writes are acknowledged without the member that alone has what was written");
    expect_needed(s, other, leader->id);
    expect_needed(s, witness, leader->id);
    if (s->violation[0] != '\0')
        return;
    sim_node_start(leader);
    expect_writes(s, "when the member that was needed is back");
    sim_run_until(s, s->now_us + 2000 * MS);
    expect_needed(s, other, 0);
    expect_needed(s, witness, 0);
    s->clients_stopped = true;
    scenario_converge(s, 5000);
}

static void proposed(struct proposal *p, int status, uint64_t index)
{
    (void)status, (void)index; /* who asked looks at the configuration */
    mem_free(p);
}

/* Another one in its place, with an empty folder. NULL: a violation. */
static struct sim_node *replace_witness(struct sim *s, struct sim_node *old)
{
    struct sim_node *n = sim_node_add(s);
    ASSERT(n != NULL);
    sim_node_crash(old);
    old->retired = true;
    n->options.witness = true;
    sim_node_start(n);
    for (int i = 0; i < 200 && s->violation[0] == '\0'; i++) {
        struct sim_node *leader = scenario_elect(s);
        if (leader == NULL)
            return NULL;
        struct configuration c = *driver_newest(leader->driver, NULL);
        struct member m = {.id = n->id, .automatic = true, .witness = true, .replaces = old->id};
        const struct member *known = configuration_member(&c, n->id);
        (void)snprintf(m.peer_address, sizeof m.peer_address, "sim:%llu", (unsigned long long)n->id);
        if (known != NULL && known->voter && c.count == 3)
            return n;
        if (known == NULL && member_add(&c, &m, NULL) == 0) {
            struct proposal *p = NEW(struct proposal);
            p->done = proposed;
            driver_propose_configuration(leader->driver, p, &c);
            sim_node_drain(leader);
        }
        sim_run_until(s, s->now_us + 50 * MS);
    }
    sim_violation(s, "a witness does not come back in the place of the one that was lost");
    return NULL;
}

/* It is sent no state, and counts as soon as it is back. In every second history that takes a snapshot. */
void scenario_witness_wiped(struct sim *s)
{
    if (!prepare(s))
        return;
    scenario_start(s, s->options.seed % 2 == 0 ? 2000 : 1ull << 40, 1);
    struct sim_node *witness = &s->nodes[2];
    sim_clients_start(s, 4, 2 * MS);
    expect_writes(s, "at the beginning");
    for (int i = 0; i < WIPED && s->violation[0] == '\0'; i++) {
        witness = replace_witness(s, witness);
        struct sim_node *leader = witness == NULL ? NULL : scenario_elect(s);
        if (leader == NULL)
            return;
        struct sim_node *dies = i % 2 == 0 ? leader : other_of(s, leader);
        sim_node_crash(dies);
        expect_writes(s, "with a witness that has lost its folder and is back");
        if (s->violation[0] != '\0')
            return;
        sim_node_start(dies);
        sim_run_until(s, s->now_us + 1000 * MS);
    }
    s->clients_stopped = true;
    scenario_converge(s, 5000);
}
