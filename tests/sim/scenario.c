/* Directed histories for what random ones rarely reach.
 *
 * compacted_follower   R1: a leader that never compacted, and never heard an answer, probes a follower that has compacted
 * deposed_leader       R2: a leader that was cut off with thousands of entries comes back; bounded in virtual time
 * stale_read           reads at a leader that was cut off while the others went on
 * read_of_half         a leader that reaches only half of the voters, itself included, confirms no read; for an even number
 * paused_leader        requests that reach a leader while it sleeps and the others go on; it reads them before its timers fire
 * power_loss           all members lose their power the moment a write is acknowledged (scenario_store.c)
 * lost_record          R21, R22: a follower that has forgotten what it acknowledged (forget.c)
 * mixed_formats        members of two versions, of which one reads newer formats (mixed.c)
 * witness_handover     two members and a witness: one of the two dies when the other comes back without what was written meanwhile
 * witness_needs        the same, when the witness has dropped that: everybody waits for the one who has it, and says so (witness.c)
 * witness_bridges      the witness keeps small entries behind its snapshot, although they are padded
 * witness_wiped        the witness loses its folder over and over, and a member dies as soon as it is back
 * lease_handover       a lease while leadership moves on and on, over the whole store (scenario_store.c)
 * lease_outage         leases while the members are partitioned, frozen or killed for longer than their TTL
 * lease_stalled_disks  a lease while a majority of the disks stall for longer than its TTL
 * lease_under_writes   a lease while others write without a pause
 * watch_leader         a watch that requires a leader, through an election, a partition and an outage (scenario_watch.c)
 * rights               what a user may is taken away and given back, while members die (users.c)
 * slow_disks           elections and steady writes on disks that stay slow, and a quick failover afterwards (slow_disks.c)
 * slow_voters          a candidate with a fast disk waits for the votes of members with slow ones
 * slow_transfer        a follower catches up from the log after one slow transfer of a snapshot (slow_transfer.c)
 * abandoned_transfer   the leader does not keep that log for a dead member, or on a disk that fills
 * transfer_to_full_disk a member removes the part of a snapshot that it cannot store
 * deaf_leader          a leader that receives nothing is replaced as soon as it steps down (deaf.c)
 * deaf_candidate       a candidate that receives nothing does not prevent an election on slow links
 * slow_minority        one slow member of five does not delay the replacement of a leader
 * second_candidacy     nor does it delay an election whose first attempts fail
 * refused_candidacy    an election that every reachable voter has answered causes no long wait
 * mute_follower        a client leaves a follower that its leader does not hear (scenario_watch.c)
 * sick_member          the outage of each healthy member while each member in turn is sick (sick_member.c)
 * lossy_member         a member that loses packets leaves the lead to the others, unless they need it (lossy.c)
 * long_appends         R8: snapshots while appends that span many batches are partly written
 * quick_snapshots      a snapshot as soon as the one before it is there, for members that come back to one after another
 * unsettled_change     R4: a new leader changes the membership while an older leader's change is about (Ongaro, July 2015) */
#include "common/base.h"

#include "tests/sim/store_sim.h"

#include "common/mem.h"

#include <stdio.h>

#define ELECT_MS 5000
#define BACKLOG 3000
#define BACKLOG_MS 1500 /* to converge: one round trip per entry would take many seconds */

void scenario_start(struct sim *s, uint64_t snapshot_log_bytes, uint64_t trailing_bytes)
{
    for (size_t i = 0; i < s->members; i++) {
        s->nodes[i].options.snapshot_log_bytes = SIM_PADDING * snapshot_log_bytes;
        s->nodes[i].options.trailing_bytes = trailing_bytes;
        s->nodes[i].options.segment_bytes = 1024 * 1024;
        sim_node_start(&s->nodes[i]);
    }
}

struct sim_node *scenario_elect(struct sim *s)
{
    uint64_t end = s->now_us + ELECT_MS * MS;
    while (s->violation[0] == '\0' && s->now_us < end) {
        struct sim_node *n = sim_leader(s);
        if (n != NULL && driver_leads(n->driver))
            return n;
        sim_run_until(s, s->now_us + 10 * MS);
    }
    sim_violation(s, "no leader within %d ms", ELECT_MS);
    return NULL;
}

static void isolate(struct sim *s, size_t member, bool cut)
{
    for (size_t i = 0; i < s->members; i++)
        s->net.blocked[i][member] = s->net.blocked[member][i] = cut && i != member;
}

void scenario_converge(struct sim *s, uint64_t within_ms)
{
    uint64_t end = s->now_us + within_ms * MS;
    while (s->violation[0] == '\0' && s->now_us < end && !sim_converged(s))
        sim_run_until(s, s->now_us + 10 * MS);
    if (s->violation[0] == '\0' && !sim_converged(s))
        sim_violation(s, "no convergence within %llu ms", (unsigned long long)within_ms);
    if (s->violation[0] == '\0')
        check_converged(s);
}

struct written {
    struct proposal proposal;
};

static void written(struct proposal *p, int status, uint64_t index)
{
    (void)status, (void)index;
    mem_free(container_of(p, struct written, proposal));
}

void scenario_write(struct sim *s, struct sim_node *n, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct written *w = NEW(struct written);
        uint64_t value = ++s->next_value;
        w->proposal = (struct proposal){.data = register_write((unsigned)(value % REGISTERS), value, 20, driver_formats(n->driver)), .done = written};
        driver_propose(n->driver, &w->proposal);
        bytes_unref(w->proposal.data);
        if (i % 50 == 49)
            sim_node_drain(n);
    }
    sim_node_drain(n);
}

static void compacted_follower(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1);
    struct sim_node *n = scenario_elect(s);
    if (n == NULL)
        return;
    struct sim_node *old = n, *next = &s->nodes[(n->index + 1) % 3], *follower = &s->nodes[(n->index + 2) % 3];
    follower->options.snapshot_log_bytes = follower->driver->options.snapshot_log_bytes = 1500;
    scenario_write(s, n, 10);
    sim_run_until(s, s->now_us + 500 * MS);
    /* The next leader never hears the follower, so it knows nothing of what that one has; the old leader votes for it. */
    s->net.blocked[follower->index][next->index] = true;
    s->net.blocked[old->index][follower->index] = s->net.blocked[follower->index][old->index] = true;
    for (int i = 0; i < 40 && s->violation[0] == '\0' && sim_leader(s) != next; i++) {
        if (old->up && sim_leader(s) != next) {
            sim_node_crash(old);
            sim_run_until(s, s->now_us + 700 * MS);
            sim_node_start(old);
            sim_run_until(s, s->now_us + 700 * MS);
        }
    }
    if (sim_leader(s) != next) {
        sim_violation(s, "the scenario did not come about");
        return;
    }
    for (int i = 0; i < 40 && s->violation[0] == '\0'; i++) {
        scenario_write(s, next, 5);
        sim_run_until(s, s->now_us + 100 * MS);
    }
    memset(s->net.blocked, 0, sizeof s->net.blocked);
    scenario_converge(s, 5000);
}

static void deposed_leader(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1);
    struct sim_node *old = scenario_elect(s);
    if (old == NULL)
        return;
    isolate(s, old->index, true);
    scenario_write(s, old, BACKLOG);
    sim_run_until(s, s->now_us + 100 * MS);
    struct sim_node *n = NULL;
    for (int i = 0; i < 500 && ((n = sim_leader(s)) == old || n == NULL); i++)
        sim_run_until(s, s->now_us + 10 * MS);
    sim_run_until(s, s->now_us + 500 * MS);
    if (n == NULL || n == old) {
        sim_violation(s, "nobody follows the leader that was cut off");
        return;
    }
    scenario_write(s, n, BACKLOG + 100);
    sim_run_until(s, s->now_us + 1000 * MS);
    /* Who is elected with the long log believes the old leader to have all of it. */
    sim_node_crash(n);
    sim_run_until(s, s->now_us + 200 * MS);
    sim_node_start(n);
    sim_run_until(s, s->now_us + 1000 * MS);
    isolate(s, old->index, false);
    scenario_converge(s, BACKLOG_MS);
}

static void stale_read(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1);
    struct sim_node *n = scenario_elect(s);
    sim_clients_start(s, SIM_CLIENTS_MAX, 5 * MS);
    for (int i = 0; i < 12 && n != NULL && s->violation[0] == '\0'; i++) {
        isolate(s, n->index, true);
        sim_run_until(s, s->now_us + 1200 * MS);
        isolate(s, n->index, false);
        sim_run_until(s, s->now_us + 500 * MS);
        n = scenario_elect(s);
    }
    s->clients_stopped = true;
    scenario_converge(s, 5000);
}

static void read_of_half_done(struct read_index *r, int status)
{
    if (status == 0)
        sim_violation(r->data, "half of the voters confirmed a read");
}

static void read_of_half(struct sim *s)
{
    static struct read_index read; /* the driver may hold it until the history ends */
    scenario_start(s, 1ull << 40, 1);
    struct sim_node *n = scenario_elect(s);
    if (n == NULL)
        return;
    sim_run_until(s, s->now_us + 300 * MS); /* the leader commits an entry of its term */
    for (size_t i = 1; i <= (s->members + 1) / 2; i++)
        isolate(s, (n->index + i) % s->members, true);
    read = (struct read_index){.done = read_of_half_done, .data = s};
    driver_read_index(n->driver, &read);
    sim_run_until(s, s->now_us + 20000 * MS);
    memset(s->net.blocked, 0, sizeof s->net.blocked);
    scenario_converge(s, 5000);
}

static void paused_leader(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1);
    struct sim_node *n = scenario_elect(s);
    sim_clients_start(s, SIM_CLIENTS_MAX, 5 * MS);
    for (int i = 0; i < 12 && n != NULL && s->violation[0] == '\0'; i++) {
        n->paused_until_us = s->now_us + 1200 * MS;
        sim_run_until(s, s->now_us + 1700 * MS);
        n = scenario_elect(s);
    }
    s->clients_stopped = true;
    scenario_converge(s, 5000);
}

/* Nothing is kept behind a snapshot: who was away for a moment is sent one, while the next two are made, and is sometimes killed
 * over it. */
static void quick_snapshots(struct sim *s)
{
    struct driver_status leader = {0};
    scenario_start(s, 1, 1);
    struct sim_node *n = scenario_elect(s);
    sim_clients_start(s, 4, 2 * MS);
    for (int i = 0; i < 15 && n != NULL && s->violation[0] == '\0'; i++) {
        struct sim_node *victim = &s->nodes[(n->index + 1 + (size_t)i % 2) % s->members];
        isolate(s, victim->index, true);
        sim_run_until(s, s->now_us + 150 * MS);
        isolate(s, victim->index, false);
        sim_run_until(s, s->now_us + sim_below(s, 150 * MS));
        if (i % 3 == 2 && s->violation[0] == '\0') {
            sim_node_crash(victim);
            sim_node_start(victim);
        }
        n = s->violation[0] == '\0' ? scenario_elect(s) : NULL;
        if (n != NULL)
            driver_status(n->driver, &leader);
    }
    if (s->violation[0] == '\0' && leader.snapshot_index + 20 < leader.applied_index)
        sim_violation(s, "the scenario did not come about: the last snapshot is of %llu, applied is %llu",
                      (unsigned long long)leader.snapshot_index, (unsigned long long)leader.applied_index);
    s->clients_stopped = true;
    scenario_converge(s, 5000);
}

static void long_appends(struct sim *s)
{
    for (size_t i = 0; i < s->members; i++) {
        s->nodes[i].options.batch_bytes = 200;
        s->nodes[i].options.append_bytes = 100; /* followers acknowledge parts of the leader's append */
    }
    scenario_start(s, 1, 1ull << 30);
    for (int i = 0; i < 5; i++) {
        struct sim_node *n = scenario_elect(s);
        if (n == NULL)
            return;
        scenario_write(s, n, 49);
        sim_run_until(s, s->now_us + 200 * MS);
    }
    scenario_converge(s, 5000);
}

/* --- unsettled_change --- */

static void configured(struct proposal *p, int status, uint64_t index)
{
    (void)status, (void)index;
    mem_free(p);
}

static void propose(struct sim_node *n, const struct configuration *c)
{
    struct proposal *p = NEW(struct proposal);
    p->done = configured;
    driver_propose_configuration(n->driver, p, c);
    sim_node_drain(n);
    check_node(n);
}

/* A further member, as a learner or a voter. */
static struct sim_node *enlarge(struct sim *s, bool voter)
{
    struct sim_node *leader = scenario_elect(s), *n = sim_node_add(s);
    if (leader == NULL)
        return NULL;
    sim_node_start(n);
    for (int i = 0; i < 200 && s->violation[0] == '\0'; i++) {
        struct configuration c = *driver_newest(leader->driver, NULL);
        const struct member *known = configuration_member(&c, n->id);
        struct member m = {.id = n->id, .automatic = voter};
        (void)snprintf(m.peer_address, sizeof m.peer_address, "sim:%llu", (unsigned long long)n->id);
        if (known != NULL && known->voter == voter && n->driver->applied == leader->driver->applied)
            return n;
        if (known == NULL && member_add(&c, &m, NULL) == 0)
            propose(leader, &c);
        sim_run_until(s, s->now_us + 50 * MS);
    }
    sim_violation(s, "the scenario did not come about: no further member");
    return NULL;
}

static void cut_pair(struct sim *s, const struct sim_node *a, const struct sim_node *b, bool cut)
{
    s->net.blocked[a->index][b->index] = s->net.blocked[b->index][a->index] = cut;
}

/* Runs until one of the others leads in a term in which `fourth` has voted for it, and hears nothing of it since. NULL: the
 * fourth was faster; then it is an ordinary history. */
static struct sim_node *elect_unheard(struct sim *s, const struct sim_node *old, struct sim_node *fourth)
{
    for (int i = 0; i < 200000 && sim_step(s, UINT64_MAX); i++) {
        for (size_t j = 0; j < 4; j++) {
            struct sim_node *n = &s->nodes[j];
            const struct consensus *c = n->driver->consensus;
            if (n == old || n == fourth || consensus_term(c) <= consensus_term(old->driver->consensus))
                continue;
            if (consensus_vote(fourth->driver->consensus) == n->id && consensus_term(fourth->driver->consensus) == consensus_term(c))
                s->net.blocked[n->index][fourth->index] = true;
            if (consensus_role(c) == ROLE_LEADER)
                return n;
        }
        if (consensus_role(fourth->driver->consensus) == ROLE_LEADER)
            return NULL;
    }
    return NULL;
}

static void unsettled_change(struct sim *s)
{
    scenario_start(s, 1ull << 40, 1ull << 30);
    struct sim_node *fourth_added = enlarge(s, true), *fifth = fourth_added == NULL ? NULL : enlarge(s, false);
    struct sim_node *old = fifth == NULL ? NULL : scenario_elect(s);
    if (old == NULL)
        return;
    struct sim_node *fourth = old == fourth_added ? &s->nodes[0] : fourth_added;
    for (size_t i = 0; i < 4; i++)
        if (&s->nodes[i] != old)
            cut_pair(s, old, &s->nodes[i], true);
    for (size_t i = 0; i < 4; i++) /* the fourth does not stand itself: it is heard by nobody, but for its votes */
        s->net.blocked[i][fifth->index] |= &s->nodes[i] != old;
    struct configuration c = *driver_newest(old->driver, NULL);
    (void)member_promote(&c, fifth->id, true, NULL);
    propose(old, &c); /* five voters, known to the old leader and the fifth */
    struct sim_node *next = elect_unheard(s, old, fourth);
    if (next != NULL) { /* three voters, of which two are a majority; refused until the no-op has committed */
        c = *driver_newest(next->driver, NULL);
        (void)member_remove(&c, old->id, NULL);
        propose(next, &c);
        sim_run_until(s, s->now_us + 100 * MS);
        scenario_write(s, next, 5);
    }
    sim_run_until(s, s->now_us + 100 * MS);
    memset(s->net.blocked, 0, sizeof s->net.blocked);
    for (size_t i = 0; i < 4; i++)
        for (size_t j = 0; j < 5; j++)
            if (&s->nodes[i] != old && &s->nodes[i] != fourth && (&s->nodes[j] == old || &s->nodes[j] == fourth || &s->nodes[j] == fifth))
                cut_pair(s, &s->nodes[i], &s->nodes[j], true);
    sim_run_until(s, s->now_us + 4000 * MS); /* the old leader with the fourth and the fifth */
    memset(s->net.blocked, 0, sizeof s->net.blocked);
    scenario_converge(s, 8000);
}

bool scenario_run(struct sim *s, const char *name)
{
    static const struct { const char *name; void (*run)(struct sim *s); } scenarios[] = {
        {"compacted_follower", compacted_follower},
        {"deposed_leader", deposed_leader},
        {"stale_read", stale_read},
        {"read_of_half", read_of_half},
        {"paused_leader", paused_leader},
        {"quick_snapshots", quick_snapshots},
        {"unsettled_change", unsettled_change},
        {"slow_disks", scenario_slow_disks},
        {"slow_voters", scenario_slow_voters},
        {"slow_transfer", scenario_slow_transfer},
        {"abandoned_transfer", scenario_abandoned_transfer},
        {"transfer_to_full_disk", scenario_transfer_to_full_disk},
        {"deaf_leader", scenario_deaf_leader},
        {"deaf_candidate", scenario_deaf_candidate},
        {"slow_minority", scenario_slow_minority},
        {"second_candidacy", scenario_second_candidacy},
        {"refused_candidacy", scenario_refused_candidacy},
        {"mute_follower", scenario_mute_follower},
        {"sick_member", scenario_sick_member},
        {"lossy_member", scenario_lossy_member},
        {"long_appends", long_appends},
        {"power_loss", scenario_power_loss},
        {"lost_record", scenario_lost_record},
        {"mixed_formats", scenario_mixed_formats},
        {"witness_handover", scenario_witness_handover},
        {"witness_bridges", scenario_witness_bridges},
        {"witness_needs", scenario_witness_needs},
        {"witness_wiped", scenario_witness_wiped},
        {"lease_handover", scenario_lease_handover},
        {"lease_outage", scenario_lease_outage},
        {"lease_stalled_disks", scenario_lease_stalled_disks},
        {"lease_under_writes", scenario_lease_under_writes},
        {"watch_leader", scenario_watch_leader},
        {"rights", scenario_rights},
    };
    for (size_t i = 0; i < ARRAY_LEN(scenarios); i++) {
        if (strcmp(scenarios[i].name, name) == 0) {
            scenarios[i].run(s);
            return true;
        }
    }
    return false;
}
