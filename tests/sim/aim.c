/* Faults at the rare moments. Each history draws the moments that it aims at. A strike hits any set of members with
 * any fault, so it knows nothing of a particular bug. */
#include "common/base.h"

#include "tests/sim/sim.h"

void aim_configure(struct sim *s)
{
    for (size_t i = 0; i < MOMENT_COUNT; i++)
        s->aim_permille[i] = sim_chance(s, 300) ? (unsigned)sim_below(s, 900) : 0;
    /* Every crash brings these about again, and the cluster would never get any further. */
    s->aim_permille[MOMENT_FIRST_APPEND] /= 8;
    s->aim_permille[MOMENT_SNAPSHOT_WRITE] /= 8;
    s->aim_permille[MOMENT_ELECTED] /= 3;
    s->aim_permille[MOMENT_CHANGE_RECEIVED] /= 3;
    /* The shortest moments, which a fault at a random time hardly ever hits. */
    s->aim_permille[MOMENT_CHANGE_PROPOSED] = (unsigned)sim_below(s, 1000);
    s->aim_permille[MOMENT_SNAPSHOT_VERIFY] = (unsigned)sim_below(s, 1000);
    s->interleave_permille = sim_chance(s, 400) ? (unsigned)sim_below(s, 500) : 0;
    s->aiming = true;
}

/* A bit for each member. */
static uint32_t draw_victims(struct sim_node *n)
{
    struct sim *s = n->sim;
    const struct sim_node *leader = sim_leader(s);
    switch (sim_below(s, 7)) {
    case 0:
    case 1:
    case 5: return 1u << n->index;
    case 2: return 1u << (leader == NULL ? n : leader)->index;
    case 3: return ~(1u << n->index);
    case 4: return UINT32_MAX;
    default: return (uint32_t)sim_below(s, UINT32_MAX);
    }
}

static void reconnect(struct sim_node *n)
{
    for (size_t i = 0; i < n->sim->members; i++)
        n->sim->net.blocked[n->index][i] = n->sim->net.blocked[i][n->index] = false;
}

static void cut_off(struct sim_node *n, uint32_t side, uint64_t for_us)
{
    for (size_t i = 0; i < n->sim->members; i++)
        if ((side >> i & 1) == 0)
            n->sim->net.blocked[n->index][i] = n->sim->net.blocked[i][n->index] = true;
    sim_later(n, for_us, reconnect);
}

static void crash_while_aiming(struct sim_node *n)
{
    if (n->sim->aiming)
        swarm_crash(n);
}

static void strike(struct sim_node *n)
{
    enum { CRASH, CUT, CUT_AND_CRASH, PAUSE, TRANSFER };
    static const int faults[] = {CRASH, CRASH, CUT, CUT_AND_CRASH, CUT_AND_CRASH, PAUSE, TRANSFER};
    struct sim *s = n->sim;
    if (!s->aiming)
        return;
    const uint32_t victims = draw_victims(n);
    const int fault = faults[sim_below(s, ARRAY_LEN(faults))];
    const uint64_t for_us = sim_below(s, 2000 * MS);
    if (sim_chance(s, 500)) /* work on a snapshot outlasts the fault */
        n->disk.bulk_stalled_until_us = s->now_us + for_us + sim_below(s, 500 * MS);
    for (struct sim_node *v = s->nodes; v < s->nodes + s->members; v++) {
        if ((victims >> v->index & 1) == 0)
            continue;
        if (fault == CRASH)
            swarm_crash(v);
        else if (fault == CUT || fault == CUT_AND_CRASH)
            cut_off(v, victims, for_us);
        else if (fault == PAUSE)
            v->paused_until_us = s->now_us + for_us;
        if (fault == CUT_AND_CRASH)
            sim_later(v, sim_below(s, 200 * MS), crash_while_aiming);
    }
    if (fault == TRANSFER && !s->options.fixed)
        membership_transfer(s);
    if (sim_chance(s, 400)) /* a second fault while the first one lasts */
        sim_later(n, sim_below(s, 300 * MS), strike);
}

void aim_moment(struct sim_node *n, enum sim_moment moment)
{
    struct sim *s = n->sim;
    s->moments[moment]++;
    if (s->aiming && sim_chance(s, s->aim_permille[moment]))
        sim_later(n, sim_chance(s, 750) ? 0 : sim_below(s, 4 * MS), strike);
}

void aim_observe(struct sim_node *n)
{
    const struct driver *d = n->driver;
    const bool leads = consensus_role(d->consensus) == ROLE_LEADER;
    const bool changing = n->logged.appended && n->logged.change_index > consensus_commit_index(d->consensus);
    const bool verifying = d->incoming.state == INCOMING_VERIFY;
    const uint32_t now = (uint32_t)(changing && leads) << MOMENT_CHANGE_PROPOSED |
                         (uint32_t)(changing && !leads) << MOMENT_CHANGE_RECEIVED |
                         (uint32_t)(d->writer != NULL) << MOMENT_SNAPSHOT_WRITE |
                         (uint32_t)(d->incoming.state == INCOMING_STAGING) << MOMENT_SNAPSHOT_TRANSFER |
                         (uint32_t)verifying << MOMENT_SNAPSHOT_VERIFY |
                         (uint32_t)(verifying && d->incoming.term < consensus_term(d->consensus))
                             << MOMENT_SNAPSHOT_OUTDATED |
                         (uint32_t)(d->incoming.state == INCOMING_INSTALL) << MOMENT_SNAPSHOT_INSTALL |
                         (uint32_t)(d->transfer.to != 0) << MOMENT_TRANSFER;
    for (uint32_t begun = now & ~n->moments; begun != 0; begun &= begun - 1)
        aim_moment(n, (enum sim_moment)__builtin_ctz(begun));
    n->moments = now;
}
