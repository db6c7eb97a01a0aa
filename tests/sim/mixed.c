/* Members that read different formats. The registers have a made-up newer one (register_machine.h), in which they are
 * written as soon as the leader says that everybody reads it.
 *
 * Members are upgraded one after the other. The last one is away when the newer entries begin, and comes back as the
 * old version; and a new member of the old version joins. Neither may be sent what it does not read (checked in
 * fake_net.c), the others go on meanwhile, and both catch up once they run the newer version. In every second history
 * that takes a snapshot. */
#include "common/base.h"

#include "tests/sim/sim.h"

#include "common/mem.h"

#include <stdio.h>

#define OLD 0 /* says nothing */
#define NEWER REGISTER_FORMATS_NEWER
#define MESSAGES_MAX 4000 /* events of a second in which somebody is kept out */

static void restart(struct sim *s, struct sim_node *n, unsigned formats)
{
    if (s->violation[0] != '\0')
        return;
    if (n->up)
        sim_node_crash(n);
    n->options.formats = formats;
    sim_node_start(n);
}

static void expect_written(struct sim *s, unsigned formats)
{
    for (size_t i = 0; i < s->members; i++)
        if (s->nodes[i].machine.formats > formats)
            sim_violation(s, "member %zu has applied entries of format %u too early", i, s->nodes[i].machine.formats);
}

static void expect_writes(struct sim *s, const char *when)
{
    uint64_t before = s->acknowledged_writes;
    sim_run_until(s, s->now_us + 2000 * MS);
    if (s->violation[0] == '\0' && s->acknowledged_writes == before)
        sim_violation(s, "nothing is written any more %s", when);
}

static bool newer_is_written(struct sim *s, const struct sim_node *last)
{
    const struct sim_node *leader = sim_leader(s);
    return leader != NULL && leader != last && leader->machine.formats == NEWER;
}

/* All but the last member are of the newer version. It tells that it is, too, hears nothing from then on, and is gone
 * as soon as the others use it. */
static bool switch_without(struct sim *s, struct sim_node *last)
{
    sim_node_crash(last);
    (void)scenario_elect(s); /* one of the others must lead */
    uint64_t end = s->now_us + 5000 * MS;
    restart(s, last, NEWER);
    while (s->violation[0] == '\0' && !newer_is_written(s, last) && sim_step(s, end)) {
        const struct sim_node *leader = sim_leader(s);
        bool told = leader != NULL && leader != last && driver_formats(leader->driver) == NEWER;
        for (size_t i = 0; i < s->members && told; i++)
            s->net.blocked[i][last->index] = &s->nodes[i] != last;
    }
    if (!newer_is_written(s, last)) {
        sim_violation(s, "nothing is written in the newer format although all members read it");
        return false;
    }
    sim_node_crash(last);
    memset(s->net.blocked, 0, sizeof s->net.blocked);
    expect_writes(s, "in the newer format");
    return s->violation[0] == '\0';
}

static void added(struct proposal *p, int status, uint64_t index)
{
    (void)status, (void)index;
    mem_free(p);
}

static struct sim_node *join_old(struct sim *s)
{
    struct sim_node *leader = scenario_elect(s), *n = leader == NULL ? NULL : sim_node_add(s);
    if (n == NULL)
        return NULL;
    n->options.formats = OLD;
    sim_node_start(n);
    struct configuration c = *driver_newest(leader->driver, NULL);
    struct member m = {.id = n->id, .automatic = true};
    (void)snprintf(m.peer_address, sizeof m.peer_address, "sim:%llu", (unsigned long long)n->id);
    struct proposal *p = NEW(struct proposal);
    p->done = added;
    if (member_add(&c, &m, NULL) != 0)
        sim_violation(s, "the scenario did not come about: nobody can join");
    driver_propose_configuration(leader->driver, p, &c);
    sim_node_drain(leader);
    return n;
}

/* It knows no more than before the newer entries, does not disturb, and is not made a voter. */
static void expect_kept_out(struct sim *s, const struct sim_node *n)
{
    struct sim_node *leader = s->violation[0] == '\0' ? scenario_elect(s) : NULL;
    if (leader == NULL)
        return;
    if (leader == n || n->driver->applied >= leader->driver->applied || n->machine.formats > FORMATS_RELEASED)
        sim_violation(s, "member %zu of the old version takes part behind newer entries", n->index);
}

void scenario_mixed_formats(struct sim *s)
{
    scenario_start(s, s->options.seed % 2 == 0 ? 2000 : 1ull << 40, 1);
    sim_clients_start(s, 4, 2 * MS);
    for (size_t i = 0; i + 1 < s->members && scenario_elect(s) != NULL; i++) {
        restart(s, &s->nodes[i], NEWER);
        sim_run_until(s, s->now_us + 1000 * MS);
        expect_written(s, FORMATS_RELEASED);
    }
    struct sim_node *last = &s->nodes[s->members - 1];
    if (s->violation[0] != '\0' || !switch_without(s, last))
        return;
    restart(s, last, OLD);
    expect_writes(s, "while a member runs the old version again");
    expect_kept_out(s, last);
    restart(s, last, NEWER);
    expect_writes(s, "after that member was upgraded");
    struct sim_node *joined = s->violation[0] == '\0' ? join_old(s) : NULL;
    if (joined == NULL)
        return;
    uint64_t events = s->events_run;
    s->write_pause_us = 1000 * MS;
    expect_writes(s, "while a new member is of the old version");
    expect_kept_out(s, joined);
    if (s->violation[0] == '\0' && s->events_run - events > MESSAGES_MAX)
        sim_violation(s, "%llu events while a member is kept out", (unsigned long long)(s->events_run - events));
    restart(s, joined, NEWER);
    sim_run_until(s, s->now_us + 1000 * MS);
    s->clients_stopped = true;
    scenario_converge(s, 10000);
}
