/* The scenarios watch_leader and mute_follower: a client with a watch, through elections, partitions and outages. */
#include "common/base.h"
#include "raftstore/client/client.h"
#include "tests/sim/store_sim.h"

struct observer {
    struct sim_node *host;
    struct store_client *client;
    struct store_watch watch;
    struct store_call call;
    int64_t revision;
    unsigned connections, losses, recoveries;
};

static void on_events(struct store_watch *w, int64_t revision, const struct kv_event *events UNUSED, size_t n UNUSED)
{
    struct observer *o = w->data;
    if (revision != ++o->revision)
        sim_violation(o->host->sim, "the watch got revision %lld out of order", (long long)revision);
}

/* Without progress_ms, this is called once for each connection. */
static void on_progress(struct store_watch *w, int64_t revision UNUSED) { ((struct observer *)w->data)->connections++; }

static void on_leader(struct store_watch *w, bool reachable)
{
    struct observer *o = w->data;
    o->losses += !reachable;
    o->recoveries += reachable;
}

static void on_closed(struct store_watch *w UNUSED, int status UNUSED, int64_t oldest UNUSED,
                      const struct err *why UNUSED)
{
}
static void on_status(struct store_call *call UNUSED, int status UNUSED, const struct err *why UNUSED) {}
static void on_client_closed(void *arg UNUSED) {}

static void observer_start(struct observer *o, struct sim *s)
{
    const char *endpoints[STORE_ENDPOINTS_MAX];
    for (size_t i = 0; i < s->members; i++)
        endpoints[i] = s->nodes[0].options.bootstrap.members[i].client_address;
    *o = (struct observer){.host = sim_host_add(s), .revision = 1, .call = {.done = on_status}};
    o->watch = (struct store_watch){
        .on_events = on_events, .on_progress = on_progress, .on_closed = on_closed, .on_leader = on_leader, .data = o};
    o->client = store_client_new(&o->host->env,
                                 &(struct store_client_options){.endpoints = endpoints, .endpoint_count = s->members});
    store_watch_start(
        o->client, &o->watch,
        &(struct store_watch_options){.span = {SLICE("\0"), SLICE("\0")}, .start_revision = 2, .require_leader = true});
    store_status(o->client, &o->call, 0);
    sim_node_drain(o->host);
    sim_run_until(s, s->now_us + (500 + sim_below(s, 1000)) * MS);
}

static void observer_stop(struct observer *o)
{
    store_client_close(o->client, on_client_closed, NULL);
    sim_node_drain(o->host);
    ASSERT(heap_min(&o->host->loop.timers) == NULL);
    fake_disk_release(&o->host->disk);
    heap_release(&o->host->loop.timers);
}

/* Cuts a member, or with NULL each member, off from the other members. Clients still reach it. */
static void cut_off(struct sim *s, const struct sim_node *n, uint64_t wait_ms)
{
    for (size_t i = 0; i < s->members; i++)
        for (size_t j = 0; j < s->members; j++)
            s->net.blocked[i][j] = i != j && (n == NULL || n->index == i || n->index == j);
    sim_run_until(s, s->now_us + wait_ms * MS);
}

/* The leader hears nothing for a while, so that a short outage then deposes it. */
static void use_up_grace(struct sim *s)
{
    const struct sim_node *leader = sim_leader(s);
    for (size_t i = 0; i < s->members && leader != NULL; i++)
        s->net.blocked[i][leader->index] = true;
    sim_run_until(s, s->now_us + 600 * MS);
}

static void heal(struct sim *s)
{
    memset(s->net.blocked, 0, sizeof s->net.blocked);
    sim_run_until(s, s->now_us + 5000 * MS);
}

static void expect_reports(struct observer *o, unsigned losses, unsigned recoveries)
{
    if (o->losses != losses || o->recoveries != recoveries)
        sim_violation(o->host->sim, "the watch lost its leader %u times and regained it %u times, not %u and %u",
                      o->losses, o->recoveries, losses, recoveries);
}

static void expect_next_write(struct observer *o)
{
    struct sim *s = o->host->sim;
    const bool written = store_load_lease(s, 1000) != 0;
    sim_run_until(s, s->now_us + 300 * MS);
    if (!written || o->revision != store_sim_truth(s)->newest)
        sim_violation(s, "the watch did not get the newest write");
}

static bool prepare(struct observer *o, struct sim *s)
{
    if (!s->options.store) {
        sim_violation(s, "this scenario needs --store");
        return false;
    }
    scenario_start(s, 1ULL << 40, 1);
    (void)scenario_elect(s); /* a failure is a violation */
    store_load_start(s, 1, 1 * MS);
    store_load_quiet(s);
    observer_start(o, s);
    return true;
}

/* An API server reads once a second, and ends its watches after 4.4 seconds without a success. */
void scenario_mute_follower(struct sim *s)
{
    struct observer o;
    if (!prepare(&o, s))
        return;

    const struct sim_node *mute = sim_node_of(s, o.call.header.member_id);
    cut_off(s, mute, mute == sim_leader(s) ? 2000 : 0);
    heal(s);
    for (size_t i = 0; i < s->members; i++)
        s->net.blocked[mute->index][i] = true;

    o.call = (struct store_call){.done = on_status};
    store_range(o.client, &o.call, &(struct kv_range){.span = {.key = SLICE("key")}, .count_only = true}, 0);
    sim_node_drain(o.host);
    sim_run_until(s, s->now_us + 2500 * MS);
    if (o.call.header.member_id == 0 || o.connections != 2)
        sim_violation(s, "the read did not move to another member in time");

    observer_stop(&o);
}

void scenario_watch_leader(struct sim *s)
{
    struct observer o;
    if (!prepare(&o, s))
        return;

    use_up_grace(s);
    cut_off(s, NULL, 650);
    heal(s);
    if (s->elections < 2 || o.connections != 1)
        sim_violation(s, "%u connections after %llu elections", o.connections, (unsigned long long)s->elections);

    cut_off(s, sim_node_of(s, o.call.header.member_id), 3500);
    expect_next_write(&o);
    expect_reports(&o, 0, 0);

    cut_off(s, NULL, 6000);
    expect_reports(&o, 1, 0);
    heal(s);
    expect_reports(&o, 1, 1);

    for (size_t i = 0; i < s->members; i++)
        s->net.blocked[i][o.host->index] = s->net.blocked[o.host->index][i] = true;
    sim_run_until(s, s->now_us + 15000 * MS);
    expect_reports(&o, 2, 1);
    heal(s);
    expect_reports(&o, 2, 2);
    expect_next_write(&o);
    observer_stop(&o);
}
