/* Scenarios with slow disks. The seed selects the time of each disk operation, and whether one disk is fast. */
#include "common/base.h"

#include "tests/sim/sim.h"

#define ELECTION_SYNCS                                                                                                 \
    60                 /* a member that has just started needs several for each write, because it prepares segments */
#define VOTERS_SYNCS 4 /* two votes and the first entry, which may wait for another write */
#define STEADY_SYNCS 10
#define QUICK_FAILOVER_MS 2000

static void set_latency(struct sim *s, size_t first, uint64_t sync_ms)
{
    for (size_t i = first; i < s->members; i++) {
        s->nodes[i].disk.latency_min_us = sync_ms * MS;
        s->nodes[i].disk.latency_max_us = sync_ms * MS * 11 / 10;
    }
}

/* Returns a leader that has committed an entry of its term. */
static struct sim_node *await_leader(struct sim *s, uint64_t within_ms)
{
    for (const uint64_t end = s->now_us + within_ms * MS; s->violation[0] == '\0' && s->now_us < end;) {
        struct sim_node *n = sim_leader(s);
        if (n != NULL && driver_leads(n->driver))
            return n;
        sim_run_until(s, s->now_us + 10 * MS);
    }
    sim_violation(s, "no leader within %llu ms", (unsigned long long)within_ms);
    return NULL;
}

/* Writes that are more frequent than heartbeats replace them. */
static void write_steadily(struct sim *s, struct sim_node *leader, uint64_t for_ms)
{
    for (uint64_t ms = 0; ms < for_ms && s->violation[0] == '\0'; ms += 70) {
        scenario_write(s, leader, 1);
        sim_run_until(s, s->now_us + 70 * MS);
        if (!driver_leads(leader->driver))
            sim_violation(s, "the leader stepped down although all members were running");
    }
}

static struct sim_node *fail_over(struct sim *s, struct sim_node *old, uint64_t within_ms)
{
    sim_node_crash(old);
    if (sim_chance(s, 500))
        sim_node_start(old);
    struct sim_node *next = await_leader(s, within_ms);
    sim_node_revive(old);
    return next;
}

void scenario_slow_disks(struct sim *s)
{
    static const uint64_t syncs_ms[] = {450, 800, 2000};
    const uint64_t sync_ms = syncs_ms[s->options.seed % 3];
    set_latency(s, s->options.seed / 3 % 2, sync_ms);
    scenario_start(s, 1ull << 40, 1);

    struct sim_node *leader = await_leader(s, ELECTION_SYNCS * sync_ms);
    for (int i = 0; i < 3 && leader != NULL; i++) {
        write_steadily(s, leader, STEADY_SYNCS * sync_ms);
        leader = fail_over(s, leader, ELECTION_SYNCS * sync_ms);
    }
    if (leader == NULL)
        return;

    set_latency(s, 0, 1);
    write_steadily(s, leader, 2 * sync_ms);
    (void)fail_over(s, leader, QUICK_FAILOVER_MS);
    scenario_converge(s, 5000);
}

/* The member with the fast disk cannot tell from its own vote how long the others' votes take. */
void scenario_slow_voters(struct sim *s)
{
    static const uint64_t syncs_ms[] = {800, 2000, 4000};
    const uint64_t sync_ms = syncs_ms[s->options.seed % 3];
    scenario_start(s, 1ull << 40, 1);
    struct sim_node *old = scenario_elect(s);
    if (old == NULL)
        return;
    sim_run_until(s, s->now_us + 3000 * MS);

    struct sim_node *fast = &s->nodes[(old->index + 1) % s->members];
    set_latency(s, 0, sync_ms);
    fast->disk.latency_min_us = fast->disk.latency_max_us = MS;

    sim_node_crash(old);
    (void)await_leader(s, VOTERS_SYNCS * sync_ms + QUICK_FAILOVER_MS);
    set_latency(s, 0, 1);
    sim_node_revive(old);
    scenario_converge(s, STEADY_SYNCS * sync_ms);
}
