/* Scenarios with a member that sends but receives nothing, as behind a firewall that drops incoming connections. */
#include "common/base.h"

#include "tests/sim/sim.h"

#define STEP_DOWN_MS 1050 /* a heartbeat, an election timeout and the grace */
#define HURRIED_MS 150
#define SLOW_ELECTION_MS 15000

static void deafen(struct sim *s, const struct sim_node *n)
{
    for (size_t i = 0; i < s->members; i++)
        s->net.blocked[i][n->index] = true;
}

static void expect_other_leader(struct sim *s, const struct sim_node *deaf, uint64_t within_ms)
{
    sim_run_until(s, s->now_us + within_ms * MS);
    if (sim_leader(s) == NULL || sim_leader(s) == deaf)
        sim_violation(s, "no other member leads after %llu ms", (unsigned long long)within_ms);
}

void scenario_deaf_leader(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1);
    const struct sim_node *leader = scenario_elect(s);
    if (leader == NULL)
        return;
    sim_run_until(s, s->now_us + (1000 + sim_below(s, 1000)) * MS);

    deafen(s, leader);
    expect_other_leader(s, leader, STEP_DOWN_MS + HURRIED_MS);
}

/* Its pre-votes cross all those of the others, and it has the lowest ID. */
void scenario_deaf_candidate(struct sim *s)
{
    s->net.delay_min_us = 300 * MS;
    s->net.delay_max_us = 350 * MS;
    deafen(s, &s->nodes[0]);

    scenario_start(s, 1ull << 40, 1);
    expect_other_leader(s, &s->nodes[0], SLOW_ELECTION_MS);
}

/* Returns a follower that has run only in bursts, and has just paused again. */
static const struct sim_node *slow_down_follower(struct sim *s, const struct sim_node *leader)
{
    struct sim_node *slow = &s->nodes[(leader->index + 1) % s->members];
    for (int i = 0; i < 6; i++) {
        slow->paused_until_us = s->now_us + 3000 * MS;
        sim_run_until(s, slow->paused_until_us + 1);
    }

    slow->paused_until_us = s->now_us + 3000 * MS;
    return slow;
}

/* The follower that still hears the leader refuses its vote until the leader steps down. */
void scenario_slow_minority(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1);
    const struct sim_node *leader = scenario_elect(s);
    if (leader == NULL)
        return;

    const struct sim_node *slow = slow_down_follower(s, leader);
    for (size_t i = 0; i < s->members; i++)
        s->net.blocked[i][leader->index] = s->net.blocked[leader->index][i] = i != (slow->index + 1) % s->members;
    expect_other_leader(s, leader, 2 * STEP_DOWN_MS);
}

/* After many failed elections, one survivor enters a term unheard, and then refuses the other's vote in it. */
void scenario_refused_candidacy(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1);
    struct sim_node *leader = scenario_elect(s);
    if (leader == NULL)
        return;
    sim_run_until(s, s->now_us + 1000 * MS);

    const uint64_t term = consensus_term(leader->driver->consensus), end = s->now_us + 2000 * MS;
    struct sim_node *first = &s->nodes[(leader->index + 1) % 3], *second = &s->nodes[(leader->index + 2) % 3];
    first->driver->patience.terms = second->driver->patience.terms = 10;
    sim_node_crash(leader);
    while (s->now_us < end && consensus_term(first->driver->consensus) == term &&
           consensus_term(second->driver->consensus) == term)
        sim_run_until(s, s->now_us + 20);

    s->net.blocked[first->index][second->index] = s->net.blocked[second->index][first->index] = true;
    sim_run_until(s, s->now_us + 100 * MS);
    s->net.blocked[first->index][second->index] = s->net.blocked[second->index][first->index] = false;
    expect_other_leader(s, leader, 3 * STEP_DOWN_MS);
}

/* Only one follower has the last entry, so only it can win. If it stands first, the others still follow the lost leader
 * and refuse, and it must stand again. */
void scenario_second_candidacy(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1);
    struct sim_node *leader = scenario_elect(s);
    if (leader == NULL)
        return;

    const struct sim_node *slow = slow_down_follower(s, leader);
    for (size_t i = 0; i < s->members; i++)
        s->net.blocked[leader->index][i] = i != (slow->index + 1) % s->members;
    scenario_write(s, leader, 1);
    sim_run_until(s, s->now_us + 10 * MS);

    for (size_t i = 0; i < s->members; i++)
        s->net.blocked[i][leader->index] = s->net.blocked[leader->index][i] = true;
    expect_other_leader(s, leader, 2 * STEP_DOWN_MS);
}
