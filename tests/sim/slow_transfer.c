/* Scenarios with a snapshot whose transfer outlasts several further snapshots of the leader. */
#include "common/base.h"

#include "tests/sim/sim.h"

#define WRITE_EVERY_MS 20
#define TRANSFER_MS 5000
#define USUAL_ENTRIES_MAX 100 /* of the leader's log: the writes of two seconds */

struct transfer {
    struct sim *sim;
    struct sim_node *leader, *follower;
};

static void write_for(const struct transfer *t, uint64_t for_ms)
{
    for (uint64_t ms = 0; ms < for_ms && t->sim->violation[0] == '\0'; ms += WRITE_EVERY_MS) {
        scenario_write(t->sim, t->leader, 1);
        sim_run_until(t->sim, t->sim->now_us + WRITE_EVERY_MS * MS);
    }
}

static bool keeps_log(const struct transfer *t)
{
    const struct wal *wal = t->leader->driver->wal;
    return wal_last_index(wal) - wal_first_index(wal) > USUAL_ENTRIES_MAX;
}

static void expect(const struct transfer *t, bool holds, const char *otherwise)
{
    if (!holds)
        sim_violation(t->sim, "%s", otherwise);
}

static void stall(const struct transfer *t, uint64_t for_ms)
{
    t->follower->disk.bulk_stalled_until_us = t->sim->now_us + for_ms * MS;
}

/* The follower misses some snapshots, and then cannot store the one that it is sent. */
static bool begin(struct sim *s, struct transfer *t)
{
    scenario_start(s, 4000, 8000);
    *t = (struct transfer){.sim = s, .leader = scenario_elect(s)};
    if (t->leader == NULL)
        return false;

    t->follower = &s->nodes[(t->leader->index + 1) % s->members];
    sim_node_crash(t->follower);
    write_for(t, 3000);
    expect(t, !keeps_log(t), "the leader keeps its log for a member that is down");

    const uint64_t transfer_ms = TRANSFER_MS + sim_below(s, 2000);
    sim_node_start(t->follower);
    stall(t, transfer_ms);
    write_for(t, transfer_ms - 100);
    return s->violation[0] == '\0';
}

void scenario_slow_transfer(struct sim *s)
{
    struct transfer t;
    if (!begin(s, &t))
        return;

    const struct driver *leader = t.leader->driver, *follower = t.follower->driver;
    for (int i = 0; i < 100000 && follower->snapshot.index == 0; i++)
        sim_run_until(s, s->now_us + MS / 10);
    expect(&t, follower->applied + USUAL_ENTRIES_MAX < leader->applied, "the scenario did not come about: no lag");

    stall(&t, TRANSFER_MS + 100); /* a second transfer would be as slow */
    write_for(&t, TRANSFER_MS);
    expect(&t, follower->applied + 5 > leader->applied, "the follower has not caught up after its snapshot");
    expect(&t, !keeps_log(&t), "the leader keeps its log for a member that has caught up");
    expect(&t, list_empty(&leader->sends), "the leader sends a snapshot to a member that has caught up");
    expect(&t, follower->incoming.state == INCOMING_IDLE, "the follower keeps a part of a needless snapshot");
    scenario_converge(s, 5000);
}

/* The seed selects whether the follower fails or the leader's disk fills. */
void scenario_abandoned_transfer(struct sim *s)
{
    struct transfer t;
    if (!begin(s, &t))
        return;

    expect(&t, keeps_log(&t), "the leader trims its log during a transfer");
    if (s->options.seed % 2 == 0) {
        sim_node_crash(t.follower);
        sim_run_until(s, s->now_us + DRIVER_SEND_GIVE_UP_MS * MS);
    } else {
        stall(&t, TRANSFER_MS);
        driver_reclaim(t.leader->driver, false, 2 * t.leader->options.snapshot_log_bytes);
    }
    write_for(&t, 1000);
    expect(&t, !keeps_log(&t), "the leader keeps its log beyond the limit");

    sim_node_revive(t.follower);
    scenario_converge(s, 3ULL * TRANSFER_MS);
}

static bool has_incoming_file(struct sim_node *n) { return fake_disk_bytes(&n->disk, SNAPFILE_INCOMING) != NULL; }

void scenario_transfer_to_full_disk(struct sim *s)
{
    struct transfer t;
    if (!begin(s, &t))
        return;

    for (int i = 0; i < 100000 && !has_incoming_file(t.follower); i++)
        sim_run_until(s, s->now_us + MS / 100);
    expect(&t, has_incoming_file(t.follower), "the scenario did not come about: no transfer");

    t.follower->disk.is_full = true;
    write_for(&t, 1000);
    expect(&t, !has_incoming_file(t.follower), "a part of a snapshot stays on a full disk");

    t.follower->disk.is_full = false;
    scenario_converge(s, 3ULL * TRANSFER_MS);
}
