/* Conditions that last, drawn from the seed: slow disks, slow links, and steady writes. Members restart under them.
 *
 *   Progress:  all members apply a new entry within a number of syncs and round trips.
 *   Stability: no election happens while all members run.
 *   Space:     each member's files fit on a disk that is sized by its options. */
#include "common/base.h"

#include "tests/sim/sim.h"

#include "common/mem.h"
#include "raftstore/log/wal_segment.h"

#include <inttypes.h>

#define PROGRESS_MS 20000
#define PROGRESS_STEPS 150 /* the segments are tiny, so that a batch often needs several syncs */
#define STEADY_WRITES 1200
#define SNAPSHOT_JOBS 24 /* the log grows by a batch during each job of a snapshot */
#define ENTRY_BLOCKS 3   /* a batch, its seal, and their share of the headers */
#define BURST_MAX 150

struct lasting {
    struct sim *sim;
    uint64_t step_us; /* of the slowest disk, and a round trip */
    uint64_t pause_us;
    size_t burst_max, value_bytes_max;
    uint64_t capacity_blocks[SIM_MEMBERS_MAX];
};

static bool is_member(const struct sim_node *n)
{
    return sim_node_runs(n) && configuration_member(causes_committed(n->sim), n->id) != NULL;
}

/* --- space --- */

struct usage {
    struct fake_disk *disk;
    uint64_t blocks;
};

static void add_file(void *arg, const char *name)
{
    struct usage *u = arg;
    u->blocks += (fake_disk_bytes(u->disk, name)->size + WAL_BLOCK_BYTES - 1) / WAL_BLOCK_BYTES;
}

static uint64_t used_blocks(struct sim_node *n)
{
    struct usage u = {.disk = &n->disk};
    (void)disk_list(&n->env.disk, add_file, &u, NULL); /* it cannot fail */
    return u.blocks;
}

/* Beside what the earlier faults have left. */
static uint64_t capacity_blocks(struct sim_node *n)
{
    const struct driver_options *o = &n->options;
    const uint64_t log_bytes = 2 * (o->snapshot_log_bytes + o->trailing_disk_bytes) + 4 * o->segment_bytes;
    return used_blocks(n) + log_bytes / WAL_BLOCK_BYTES + 2 * SNAPSHOT_JOBS;
}

/* A leader keeps those for a member that it has sent a snapshot. The scenario abandoned_transfer checks their limit. */
static uint64_t entries_for_catching_up(const struct driver *d)
{
    for (size_t i = 0; i < ARRAY_LEN(d->contacts); i++)
        if (d->contacts[i].is_catching_up)
            return d->snapshot.index + 1 - wal_first_index(d->wal);
    return 0;
}

/* A witness keeps what others lack, and large or split batches have no such simple limit. */
static void check_space(const struct lasting *l, struct sim_node *n)
{
    if (n->options.witness || n->options.batch_bytes != 0 || l->burst_max > 1 || l->value_bytes_max > 0)
        return;

    const uint64_t needed = wal_last_index(n->driver->wal) - n->driver->applied + entries_for_catching_up(n->driver);
    if (used_blocks(n) > l->capacity_blocks[n->index] + ENTRY_BLOCKS * needed)
        sim_violation(l->sim, "member %zu has filled its disk of %" PRIu64 " blocks", n->index,
                      l->capacity_blocks[n->index]);
}

/* --- conditions --- */

static uint64_t draw_disks(struct sim *s)
{
    const uint64_t sync_us = (2000 * MS) >> sim_below(s, 10);
    const unsigned slow_permille = sim_chance(s, 500) ? 1000 : 400;

    for (struct sim_node *n = s->nodes; n < s->nodes + s->members; n++) {
        if (!sim_chance(s, slow_permille))
            continue;
        n->disk.latency_min_us = sync_us / 2 + sim_below(s, sync_us / 2);
        n->disk.latency_max_us = sync_us;
    }
    return sync_us;
}

static void draw(struct lasting *l)
{
    struct sim *s = l->sim;
    const uint64_t sync_us = draw_disks(s);

    if (sim_chance(s, 400)) {
        s->net.delay_min_us = 100 * MS + sim_below(s, 200 * MS);
        s->net.delay_max_us = s->net.delay_min_us + sim_below(s, 100 * MS);
    }
    l->step_us = sync_us + 2 * s->net.delay_max_us;
    l->pause_us = sync_us / 4 + sim_below(s, sim_chance(s, 600) ? sync_us / 8 : MIN(4 * sync_us, 100 * MS));
    l->burst_max = sim_chance(s, s->nodes[0].options.batch_bytes != 0 ? 800 : 100) ? BURST_MAX : 1;

    if (s->kind == &sim_kind_peers && sim_chance(s, 400)) { /* a value takes up to two seconds */
        s->net.bytes_per_s = 20000;
        l->value_bytes_max = 40000;
        l->burst_max = 1;
        l->pause_us += 2000 * MS;
    }

    for (size_t i = 0; i < s->members; i++)
        l->capacity_blocks[i] = capacity_blocks(&s->nodes[i]);
}

/* --- load --- */

static void written(struct proposal *p, int status UNUSED, uint64_t index UNUSED) { mem_free(p); }

static void propose(const struct lasting *l, struct sim_node *leader)
{
    struct proposal *p = NEW(struct proposal);
    const size_t bytes = sim_below(l->sim, l->value_bytes_max + 1);

    p->data = register_write(0, ++l->sim->next_value, bytes, driver_formats(leader->driver));
    p->done = written;
    driver_propose(leader->driver, p);
    bytes_unref(p->data);
}

static void write_and_wait(const struct lasting *l, uint64_t count)
{
    struct sim *s = l->sim;
    struct sim_node *leader = sim_leader(s);

    if (sim_node_runs(leader)) {
        for (uint64_t i = 0; i < count; i++)
            propose(l, leader);
        sim_node_drain(leader);
        check_node(leader);
    }
    sim_run_until(s, s->now_us + count * l->pause_us);
}

static bool all_follow(struct sim *s, uint64_t index)
{
    const struct sim_node *leader = sim_leader(s);
    if (leader == NULL || !driver_leads(leader->driver))
        return false;

    for (const struct sim_node *n = s->nodes; n < s->nodes + s->members; n++)
        if (is_member(n) && (n->driver->applied < index || consensus_leader(n->driver->consensus) != leader->id))
            return false;
    return true;
}

static void expect_progress(const struct lasting *l)
{
    struct sim *s = l->sim;
    const uint64_t index = s->truth.commit + 1, within_us = PROGRESS_MS * MS + PROGRESS_STEPS * l->step_us;

    for (const uint64_t end = s->now_us + within_us; s->violation[0] == '\0' && !all_follow(s, index);) {
        if (s->truth.commit < index)
            write_and_wait(l, 1);
        sim_run_until(s, s->now_us + 4 * l->step_us);

        if (s->now_us > end)
            sim_violation(s, "no progress within %llu ms, where a sync and a round trip take %llu ms", within_us / MS,
                          l->step_us / MS);
    }
}

static void expect_stability(const struct lasting *l)
{
    struct sim *s = l->sim;
    const uint64_t elections = s->elections;
    const uint64_t end = s->now_us + MIN(STEADY_WRITES * l->pause_us, 20000 * MS);

    while (s->now_us < end && s->violation[0] == '\0') {
        write_and_wait(l, 1 + sim_below(s, l->burst_max));
        if (s->elections != elections || sim_leader(s) == NULL)
            sim_violation(s, "the leader lost its term although all members were running");
    }

    for (struct sim_node *n = s->nodes; n < s->nodes + s->members; n++)
        if (is_member(n))
            check_space(l, n);
}

void lasting_run(struct sim *s)
{
    struct lasting l = {.sim = s};
    sim_run_until(s, s->now_us + 5000 * MS); /* the last transfer of leadership ends, and all connections are up */
    draw(&l);

    expect_stability(&l);
    for (uint64_t left = 1 + sim_below(s, 2); left > 0 && s->violation[0] == '\0'; left--) {
        struct sim_node *n = sim_chance(s, 700) ? sim_leader(s) : &s->nodes[sim_below(s, s->members)];

        swarm_crash(n);
        sim_run_until(s, s->now_us + 1500 * MS);
        expect_progress(&l);
    }
}
