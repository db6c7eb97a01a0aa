/* The scenario lossy_member: one member's network loses packets, and the seed selects what else happens. One
 * retransmission is shorter than the election timeout, so only the detector of loss.c can change the leader. */
#include "common/base.h"

#include "tests/sim/sim.h"

#define LOSS_PERMILLE 300
#define ELECTION_MS 1000 /* the product's default */
#define WRITE_EVERY_MS 100
#define DETECTION_MS 60000
#define OBSERVED_MS 70000 /* longer than the pause between two attempts to yield */
#define RECOVERY_MS 20000
#define OUTAGE_MS_MAX 15000
#define STEP_MS 50

struct lossy_run {
    struct sim *sim;
    struct sim_node *sick;
    uint64_t writes, written_us; /* acknowledged, and when the last one was */
};

static bool is_lossy(const struct sim_node *n)
{
    struct driver_status status = {0};
    if (n->up && n->driver != NULL)
        driver_status(n->driver, &status);
    return status.is_lossy;
}

/* Checks what must hold at any time. False: there is a violation. */
static bool step(struct lossy_run *r)
{
    struct sim *s = r->sim;
    sim_run_until(s, s->now_us + STEP_MS * MS);
    if (s->acknowledged_writes != r->writes) {
        r->writes = s->acknowledged_writes;
        r->written_us = s->now_us;
    }

    if (s->now_us - r->written_us > OUTAGE_MS_MAX * MS)
        sim_violation(s, "no write was acknowledged for %d ms", OUTAGE_MS_MAX);
    for (const struct sim_node *n = s->nodes; n < s->nodes + s->members; n++)
        if (n != r->sick && is_lossy(n))
            sim_violation(s, "the healthy member %zu counts as lossy", n->index);
    return s->violation[0] == '\0';
}

static void run_for(struct lossy_run *r, uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms && step(r); passed += STEP_MS)
        continue;
}

static void await_verdict(struct lossy_run *r, bool wanted, uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms && is_lossy(r->sick) != wanted && step(r); passed += STEP_MS)
        continue;
    if (is_lossy(r->sick) != wanted)
        sim_violation(r->sim, "member %zu is %s lossy after %llu ms", r->sick->index, wanted ? "not" : "still",
                      (unsigned long long)ms);
}

static void lose_packets(struct lossy_run *r, struct sim_node *sick)
{
    r->sick = sick;
    r->sim->net.resend_permille[sick->index] = LOSS_PERMILLE;
}

/* The lowest places hold members with state. */
static struct sim_node *other(struct sim *s, const struct sim_node *n, size_t number)
{
    return &s->nodes[number < n->index ? number : number + 1];
}

static void leader_yields(struct lossy_run *r, struct sim_node *leader)
{
    lose_packets(r, leader);
    await_verdict(r, true, DETECTION_MS);
    /* The others can miss the election of one attempt. With a witness only one of them can win, so they often do. */
    const int attempts = r->sim->options.witness ? 20 : 4;
    for (int i = 0; i < attempts && sim_leader(r->sim) == leader; i++)
        run_for(r, OBSERVED_MS);
    if (sim_leader(r->sim) == leader)
        sim_violation(r->sim, "the lossy member %zu still leads", leader->index);
}

static void follower_disturbs_nobody(struct lossy_run *r, struct sim_node *leader)
{
    const uint64_t term = r->sim->truth.leader_term;
    lose_packets(r, other(r->sim, leader, 0));
    await_verdict(r, true, DETECTION_MS);
    run_for(r, OBSERVED_MS);
    if (r->sim->truth.leader_term != term)
        sim_violation(r->sim, "a lossy follower has caused an election");
}

/* The others die just after they have claimed to be a majority. */
static void needed_after_crashes(struct lossy_run *r, struct sim_node *leader)
{
    lose_packets(r, leader);
    await_verdict(r, true, DETECTION_MS);
    for (size_t i = 0; i < r->sim->members / 2; i++)
        sim_node_crash(other(r->sim, leader, i));
    await_verdict(r, false, RECOVERY_MS);
    run_for(r, OBSERVED_MS);
}

/* The others' links are good, but they cannot elect a leader. */
static void needed_beside_hung_disks(struct lossy_run *r, struct sim_node *leader)
{
    for (size_t i = 0; i < r->sim->members / 2; i++) {
        struct fake_disk *disk = &other(r->sim, leader, i)->disk;
        disk->latency_min_us = disk->latency_max_us = 10ULL * OBSERVED_MS * MS;
    }
    lose_packets(r, leader);
    run_for(r, 2ULL * OBSERVED_MS);
}

void scenario_lossy_member(struct sim *s)
{
    static void (*const cases[])(struct lossy_run *, struct sim_node *) = {
        leader_yields, follower_disturbs_nobody, needed_after_crashes, needed_beside_hung_disks};
    if (s->options.store || s->members < 3) {
        sim_violation(s, "this scenario needs at least three members, and no --store");
        return;
    }

    for (size_t i = 0; i < s->members; i++)
        s->nodes[i].options.election_timeout_ms = ELECTION_MS;
    scenario_start(s, 1ULL << 40, 1ULL << 30);
    struct sim_node *leader = scenario_elect(s);
    if (leader == NULL)
        return;

    struct lossy_run r = {.sim = s, .written_us = s->now_us};
    sim_clients_start(s, 2, WRITE_EVERY_MS * MS);
    run_for(&r, 3000);
    cases[s->options.seed % ARRAY_LEN(cases)](&r, leader);
    s->net.resend_permille[r.sick->index] = 0;
    await_verdict(&r, false, RECOVERY_MS);
}
