/* Disks that lied about a sync: with its power a member loses the last records it had acknowledged, and does not know.
 *
 * That is permitted of one member at a time, a voter that follows, while its leader and a majority without it are
 * there, and until it has heard of the leader. Two that lose the same record, or one that nobody is left to tell, lose
 * what was acknowledged: no protocol can bring it back. So a history ends if the leader is gone before it has told
 * the member, or if the member crashes again before it has stored the record. Anything else may happen. */
#include "common/base.h"

#include "tests/sim/sim.h"

#define TOLD_MS 2000
#define ROUNDS 8

/* The member loses its power and is back at once. False: its log had nothing to lose, and it is as before. */
static bool forget(struct sim *s, struct sim_node *n)
{
    sim_node_crash(n);
    bool lost = fake_disk_forget(&n->disk);
    s->forgotten += lost;
    if (lost && n->durable.last >= n->durable.forgotten) {
        n->durable.forgotten = n->durable.last;
        n->durable.forgotten_term = n->durable.last > n->durable.base ? n->durable.terms[n->durable.last] : 0;
    }
    sim_node_start(n);
    return lost && s->violation[0] == '\0';
}

static void end_early(const struct sim_node *n, const char *reason)
{
    struct sim *s = n->sim;
    if (s->violation[0] != '\0' || s->options.scenario != NULL)
        return;
    sim_violation(s, ", ended early: member %zu has lost a synced record, and %s", n->index, reason);
    s->ended_early = true;
}

/* If the lost record had replaced entries, those are back. */
static bool lacks_forgotten(const struct stored *d, uint64_t named)
{
    const uint64_t index = MIN(d->forgotten, named);
    return d->last < index || (index == d->forgotten && index > d->base && d->terms[index] < d->forgotten_term);
}

void forget_crashed(struct sim_node *n)
{
    if (n->driver != NULL && lacks_forgotten(&n->durable, consensus_named_index(n->driver->consensus)))
        end_early(n, "crashes again before it has replaced it");
}

static void until_told(struct sim *s, const struct sim_node *n)
{
    uint64_t end = s->now_us + TOLD_MS * MS;
    while (n->driver != NULL && consensus_named_index(n->driver->consensus) == 0 && sim_step(s, end))
        if (sim_leader(s) == NULL || sim_leader(s)->failed)
            end_early(n, "no leader is left to tell it");
    if (s->violation[0] == '\0' && (n->driver == NULL || consensus_named_index(n->driver->consensus) == 0))
        sim_violation(s, "member %zu was told nothing by its leader within %d ms", n->index, TOLD_MS);
}

static bool follows(const struct sim *s, const struct sim_node *n, const struct sim_node *leader)
{
    return n != NULL && n->up && n->driver != NULL && !n->failed && n->paused_until_us <= s->now_us &&
           !s->net.blocked[n->index][leader->index] && !s->net.blocked[leader->index][n->index] &&
           (n == leader || (consensus_leader(n->driver->consensus) == leader->id &&
                            consensus_term(n->driver->consensus) == consensus_term(leader->driver->consensus)));
}

void forget_fault(struct sim *s)
{
    struct sim_node *leader = sim_leader(s);
    if (s->kind == &sim_kind_peers) /* a new connection can take longer than the member waits for its leader */
        return;
    if (leader == NULL || !driver_leads(leader->driver) || !follows(s, leader, leader))
        return;
    const struct configuration *c = driver_newest(leader->driver, NULL);
    struct sim_node *n = sim_node_of(s, c->members[sim_below(s, c->count)].id);
    size_t others = 0;
    if (n == NULL || n->removal_asked) /* the leader tells a removed member nothing */
        return;
    for (size_t i = 0; i < c->count; i++)
        others +=
            c->members[i].voter && c->members[i].id != n->id && follows(s, sim_node_of(s, c->members[i].id), leader);
    if (!configuration_member(c, n->id)->voter)
        return; /* a learner that is promoted in this moment would count with what it has just lost */
    if (n == leader || !follows(s, n, leader) || n->disk_full || others <= configuration_voters(c) / 2)
        return;
    struct fake_net before = s->net;
    memset(s->net.blocked, 0, sizeof s->net.blocked); /* another may lead by the time */
    s->net.loss_permille = 0;
    s->net.delay_max_us = s->net.delay_min_us = 500;
    s->aiming = false;
    if (forget(s, n))
        until_told(s, n);
    s->aiming = true;
    s->net = before;
}

/* A write that stands on the leader and one follower only; the follower forgets it. Then the leader goes on with that
 * follower alone, or dies as soon as the follower has heard what it lacks, and the two that are left must not go on
 * without the write. */
void scenario_lost_record(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1ull << 30);
    struct sim_node *leader = scenario_elect(s);
    sim_clients_start(s, 4, 2 * MS);
    for (int round = 0; round < ROUNDS && leader != NULL && s->violation[0] == '\0'; round++) {
        struct sim_node *follower = &s->nodes[(leader->index + 1) % 3], *third = &s->nodes[(leader->index + 2) % 3];
        bool leader_dies = round % 2 == 1;
        uint64_t before = s->acknowledged_writes, end = s->now_us + 2000 * MS;
        sim_node_crash(third);
        while (s->acknowledged_writes < before + 5 && sim_step(s, end)) {
        }
        if (forget(s, follower))
            until_told(s, follower);
        if (s->violation[0] != '\0')
            return;
        if (leader_dies) {
            sim_node_crash(leader);
            sim_node_start(third);
            sim_run_until(s, s->now_us + 1500 * MS);
        }
        before = s->acknowledged_writes;
        if (s->violation[0] == '\0' && leader_dies)
            sim_node_start(leader);
        sim_run_until(s, s->now_us + 1500 * MS);
        if (s->violation[0] == '\0' && s->acknowledged_writes == before)
            sim_violation(s, "two members live, and no write is acknowledged any more");
        if (s->violation[0] == '\0' && !leader_dies)
            sim_node_start(third);
        sim_run_until(s, s->now_us + 300 * MS);
        leader = s->violation[0] == '\0' ? scenario_elect(s) : NULL;
    }
    if (s->violation[0] == '\0' && s->forgotten == 0)
        sim_violation(s, "the scenario did not come about: no log had a record to lose");
    s->clients_stopped = true;
    scenario_converge(s, 5000);
}
