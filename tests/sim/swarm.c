/* One random history: which faults, how often and how strong is drawn from the seed. */
#include "common/base.h"

#include "tests/sim/sim.h"

#include "common/mem.h"

#define FAULTS_MS 6000
#define LONG_FAULTS_MS 60000 /* in one history of thirty */
#define HEAL_MS 20000

struct swarm {
    unsigned crash_permille, cut_permille, pause_permille, slow_permille, member_permille, move_permille;
    uint64_t every_us;
};

void swarm_crash(struct sim_node *n)
{
    struct sim *s = n->sim;
    if (!n->up)
        return;
    n->paused_until_us = 0;
    sim_node_crash(n);
    sim_later(n, sim_below(s, sim_chance(s, 500) ? 50 * MS : 1500 * MS), sim_node_revive);
}

static void cut(struct sim *s)
{
    size_t a = sim_below(s, s->members), b = sim_below(s, s->members);
    switch (sim_below(s, 4)) {
    case 0: memset(s->net.blocked, 0, sizeof s->net.blocked); break; /* heals */
    case 1: /* one member from all others */
        for (size_t i = 0; i < s->members; i++)
            s->net.blocked[a][i] = s->net.blocked[i][a] = i != a;
        break;
    case 2: s->net.blocked[a][b] = a != b; break; /* one way */
    default: /* one direction of one member */
        for (size_t i = 0; i < s->members; i++)
            s->net.blocked[i][a] = i != a;
    }
}

static void fault(struct sim *s, const struct swarm *w)
{
    if (sim_chance(s, w->crash_permille))
        swarm_crash(&s->nodes[sim_below(s, s->members)]);
    if (sim_chance(s, w->cut_permille))
        cut(s);
    if (sim_chance(s, w->pause_permille))
        s->nodes[sim_below(s, s->members)].paused_until_us = s->now_us + sim_below(s, 1500 * MS);
    if (sim_chance(s, w->slow_permille)) {
        struct fake_disk *d = &s->nodes[sim_below(s, s->members)].disk;
        d->latency_max_us = sim_chance(s, 500) ? 1500 : 1500 + sim_below(s, 200 * MS);
    }
    if (sim_chance(s, w->move_permille))
        peers_move(s);
    peers_follow(s);
    if (w->member_permille > 0) {
        membership_follow(s);
        if (sim_chance(s, w->member_permille))
            membership_fault(s);
    }
    if (s->options.store)
        store_load_fault(s);
    if (s->options.seed / 5 % 3 == 0 && sim_chance(s, 100)) /* not drawn: the other histories stay as they are */
        forget_fault(s);
}

static void calm(struct sim *s)
{
    s->net.loss_permille = s->net.copy_permille = 0;
    s->net.delay_max_us = MAX(s->net.delay_min_us, 2 * MS);
    memset(s->net.blocked, 0, sizeof s->net.blocked);
    for (size_t i = 0; i < s->members; i++) {
        struct sim_node *n = &s->nodes[i];
        n->disk.latency_max_us = 1500;
        n->paused_until_us = n->disk.bulk_stalled_until_us = 0;
        if (n->disk_full && !n->failed)
            n->disk.writes_until_full = 0;
        if (n->up && n->failed)
            sim_node_crash(n);
    }
    s->aiming = false;
    for (size_t i = 0; i < s->host_count; i++)
        s->hosts[i].paused_until_us = 0;
}

/* What a witness can pass on depends on how long the other majority has worked, and on how the one before it ended. */
static void alternate_majorities(struct sim *s)
{
    while (s->violation[0] == '\0' && sim_chance(s, 600)) {
        sim_run_until(s, s->now_us + sim_below(s, 2000 * MS));
        for (size_t from = 0; from < s->members; from++)
            memset(s->net.blocked[from], sim_chance(s, 700), sizeof s->net.blocked[from]);
        sim_run_until(s, s->now_us + sim_below(s, 200 * MS));

        calm(s);
        if (s->violation[0] == '\0')
            majority_check(s);
    }
}

static void configure(struct sim *s, struct swarm *w)
{
    *w = (struct swarm){
        .crash_permille = (unsigned)sim_below(s, 400),
        .cut_permille = (unsigned)sim_below(s, 500),
        .pause_permille = (unsigned)sim_below(s, 200),
        .slow_permille = (unsigned)sim_below(s, 200),
        .every_us = 20 * MS + sim_below(s, 400 * MS),
    };
    s->net.loss_permille = sim_chance(s, 500) ? 0 : (unsigned)sim_below(s, 250);
    s->net.copy_permille = sim_chance(s, 500) ? 0 : (unsigned)sim_below(s, 200);
    s->net.delay_min_us = 100 + sim_below(s, 2 * MS);
    s->net.delay_max_us = s->net.delay_min_us + sim_below(s, sim_chance(s, 700) ? 5 * MS : 80 * MS);
    static const uint64_t inflight[] = {1, 4096, 64 * 1024, 8 * 1024 * 1024};
    for (size_t i = 0; i < s->members; i++) {
        struct driver_options *o = &s->nodes[i].options;
        o->segment_bytes = (4 + sim_below(s, 28)) * 4096;
        o->cache_bytes = sim_chance(s, 300) ? 2000 : 0;
        o->snapshot_log_bytes = sim_chance(s, 300) ? 1 << 30 : SIM_PADDING * (2000 + sim_below(s, 40000));
        o->trailing_disk_bytes = 1 + sim_below(s, SIM_PADDING * 20000);
        o->append_bytes = o->inflight_bytes = inflight[sim_below(s, ARRAY_LEN(inflight))];
        o->batch_bytes = s->options.seed / 3 % 3 == 0 ? 200 : 0; /* appends then span batches */
        o->piece_bytes = 100 + sim_below(s, 2000);
    }
    if (!s->options.fixed && sim_chance(s, 700))
        w->member_permille = (unsigned)sim_below(s, 900);
    if (sim_chance(s, 400)) { /* aimed faults need a cluster that gets as far as the rare states */
        w->crash_permille /= 8;
        w->cut_permille /= 8;
        w->pause_permille /= 8;
    }
    if (!s->options.store && !s->options.fixed && sim_chance(s, 200)) {
        s->kind = &sim_kind_peers;
        s->net.loss_permille /= 8; /* each loss stalls a whole stream */
        w->move_permille = (unsigned)sim_below(s, 100);
    }
    aim_configure(s);
    s->refusing = true;
}

void swarm_run(struct sim *s)
{
    struct swarm w;
    const size_t members = s->members;
    if (!s->options.fixed && sim_chance(s, 400)) /* as `keelson init` and `keelson join` build it */
        s->members = s->nodes[0].options.bootstrap.count = 1;
    configure(s, &w);
    if (s->options.store && sim_chance(s, 300))
        s->keep_revisions = 20 + (int64_t)sim_below(s, 200);
    if (s->options.store && s->options.seed / 7 % 4 == 0) /* not drawn: the other histories stay as they are */
        s->pending_bytes = 64 + s->options.seed * 7919 % 2048;
    uint64_t pause_us = 1 + sim_below(s, 40 * MS);
    size_t clients = 1 + sim_below(s, SIM_CLIENTS_MAX);
    if (!s->options.fixed && sim_chance(s, 750)) { /* requests are most of a history's cost: this buys more faults */
        clients = 1;
        pause_us = 20 * MS + 2 * pause_us;
        w.every_us /= 2;
        for (size_t i = 0; i < s->members; i++) {
            s->nodes[i].options.snapshot_log_bytes /= 8;
            s->nodes[i].options.trailing_disk_bytes = 1 + s->nodes[i].options.trailing_disk_bytes / 16;
        }
    }
    for (size_t i = 0; i < s->members; i++)
        sim_node_start(&s->nodes[i]);
    if (s->options.store)
        store_load_start(s, MIN(clients, (size_t)4), pause_us * 4);
    else
        sim_clients_start(s, clients, pause_us);
    if (s->options.archive)
        store_archive_start(s);
    membership_grow(s, members);
    uint64_t end = s->now_us + (sim_chance(s, 33) ? LONG_FAULTS_MS : FAULTS_MS) * MS;
    while (s->now_us < end && s->violation[0] == '\0') {
        sim_run_until(s, MIN(end, s->now_us + 1 + sim_below(s, 2 * w.every_us)));
        if (s->violation[0] == '\0')
            fault(s, &w);
    }
    if (s->violation[0] != '\0')
        return;
    calm(s);
    if (sim_chance(s, 500) && !s->options.stops)
        majority_check(s);
    if (s->options.witness && !s->options.store && !s->options.stops)
        alternate_majorities(s);
    for (size_t i = 0; i < s->members; i++)
        sim_node_revive(&s->nodes[i]);
    if (s->violation[0] != '\0')
        return;
    sim_run_until(s, s->now_us + 1500 * MS);
    s->clients_stopped = true;
    if (s->options.store) {
        membership_follow(s);
        store_load_finish(s);
    }
    for (end = s->now_us + HEAL_MS * MS; s->now_us < end && s->violation[0] == '\0' && !sim_converged(s);) {
        sim_run_until(s, s->now_us + 50 * MS);
        if (s->violation[0] == '\0')
            membership_follow(s);
        peers_follow(s);
    }
    /* The tally promises only safety. A planted fault may stop every leader, or hide a learner from it. */
    if (!sim_converged(s) && (s->stopped > 0 || (sim_leader(s) != NULL && sim_leader(s)->misconfigured)))
        return;
    if (s->violation[0] == '\0' && !sim_converged(s))
        sim_violation(s, "no convergence within %d ms after the faults ended", HEAL_MS);
    if (s->violation[0] == '\0')
        check_converged(s);
    if (s->violation[0] == '\0' && s->options.archive)
        store_archive_finish(s);
    if (s->violation[0] == '\0' && !s->options.store && !s->options.stops && sim_chance(s, 150))
        lasting_run(s);
}
