/* The scenario sick_member: each member in turn gets the fault that the seed selects. One client writes through each
 * member, and one has all endpoints. The worst outage counts, except that of the sick member's own client. */
#include "common/base.h"

#include "raftstore/client/client.h"
#include "tests/sim/store_sim.h"

#include <stdio.h>

#define FAULT_MS 20000
#define REST_MS 16000
#define WRITE_EVERY_MS 100
#define CONNECT_MS 1000 /* the simulated network does not repeat a lost SYN, as TCP does */
#define MEMBER_OUTAGE_MS_MAX 5000
#define FAILOVER_OUTAGE_MS_MAX 15000

enum sickness { SICK_KILLED, SICK_FROZEN, SICK_HUNG_DISK, SICK_CUT_OFF, SICK_DEAF, SICK_MUTE, SICKNESS_COUNT };

struct writer {
    struct sim *sim;
    struct store_client *client;
    struct store_call call;
    bool is_busy;
    uint64_t since_us, longest_us;
};

struct writers {
    struct sim_node *host;
    struct writer list[STORE_ENDPOINTS_MAX + 1]; /* by member; the last has all endpoints */
};

static void on_written(struct store_call *call, int status, const struct err *why UNUSED)
{
    struct writer *w = container_of(call, struct writer, call);
    w->is_busy = false;
    if (status == 0)
        w->since_us = w->sim->now_us;
}

static void write_next(struct writer *w)
{
    char value[24];
    (void)snprintf(value, sizeof value, "p%llu", (unsigned long long)++w->sim->next_value);
    struct kv_op put = {.kind = KV_OP_PUT, .put = {.key = SLICE("probe"), .value = slice_str(value)}};

    w->is_busy = true;
    w->call = (struct store_call){.done = on_written};
    store_txn(w->client, &w->call, &(struct kv_txn){.success = &put, .success_count = 1}, 0);
}

static void write_for(struct writers *all, const struct sim_node *sick, uint64_t duration_ms)
{
    struct sim *s = all->host->sim;
    for (uint64_t ms = 0; ms < duration_ms && s->violation[0] == '\0'; ms += WRITE_EVERY_MS) {
        for (size_t i = 0; i <= s->members; i++) {
            struct writer *w = &all->list[i];
            if (sick != NULL && sick->index == i)
                w->since_us = s->now_us;
            w->longest_us = MAX(w->longest_us, s->now_us - w->since_us);
            if (!w->is_busy)
                write_next(w);
        }
        sim_node_drain(all->host);
        sim_run_until(s, s->now_us + WRITE_EVERY_MS * MS);
    }
}

static void set_sick(struct sim_node *n, enum sickness kind, bool is_on)
{
    struct sim *s = n->sim;
    if (kind == SICK_KILLED)
        (is_on ? sim_node_crash : sim_node_start)(n);
    if (kind == SICK_FROZEN && is_on)
        n->paused_until_us = s->now_us + FAULT_MS * MS;
    if (kind == SICK_HUNG_DISK)
        n->disk.latency_min_us = n->disk.latency_max_us = is_on ? FAULT_MS * MS : MS;

    for (size_t i = 0; i < s->members; i++) {
        s->net.blocked[i][n->index] = is_on && i != n->index && (kind == SICK_CUT_OFF || kind == SICK_DEAF);
        s->net.blocked[n->index][i] = is_on && i != n->index && (kind == SICK_CUT_OFF || kind == SICK_MUTE);
    }
}

static void writers_start(struct writers *all, struct sim *s)
{
    all->host = sim_host_add(s);
    for (size_t i = 0; i <= s->members; i++)
        all->list[i] = (struct writer){.sim = s, .since_us = s->now_us};

    for (size_t i = 0; i < s->members; i++) {
        const char *address = s->nodes[0].options.bootstrap.members[i].client_address;
        const struct store_client_options o = {
            .endpoints = &address, .endpoint_count = 1, .connect_timeout_ms = CONNECT_MS};
        all->list[i].client = store_client_new(&all->host->env, &o);
    }
    all->list[s->members].client = store_load_client(all->host);
}

static void on_closed(void *arg UNUSED) {}

static void writers_stop(struct writers *all)
{
    for (size_t i = 0; i <= all->host->sim->members; i++)
        store_client_close(all->list[i].client, on_closed, NULL);
    sim_node_drain(all->host);
    fake_disk_release(&all->host->disk);
    heap_release(&all->host->loop.timers);
}

static void judge(struct sim *s, const struct writers *all)
{
    for (size_t i = 0; i <= s->members; i++) {
        const unsigned long long ms = all->list[i].longest_us / MS;
        char name[48] = "a client with all endpoints";
        if (i < s->members)
            (void)snprintf(name, sizeof name, "healthy member %zu", i);

        if (!s->options.quiet)
            printf("longest outage of %s: %llu ms\n", name, ms);
        if (ms > (i < s->members ? MEMBER_OUTAGE_MS_MAX : FAILOVER_OUTAGE_MS_MAX))
            sim_violation(s, "%s had no write acknowledged for %llu ms", name, ms);
    }
}

void scenario_sick_member(struct sim *s)
{
    const enum sickness kind = s->options.seed % SICKNESS_COUNT;
    if (!s->options.store || s->options.witness || s->members < 3) {
        sim_violation(s, "this scenario needs --store, and at least three members without a witness");
        return;
    }

    struct writers all;
    scenario_start(s, 1ULL << 40, 1);
    (void)scenario_elect(s); /* a failure is a violation */
    store_load_start(s, 1, 1 * MS);
    store_load_quiet(s);
    writers_start(&all, s);
    write_for(&all, NULL, 1000);

    for (struct sim_node *n = s->nodes; n < s->nodes + s->members && s->violation[0] == '\0'; n++) {
        set_sick(n, kind, true);
        write_for(&all, n, FAULT_MS);
        set_sick(n, kind, false);
        write_for(&all, NULL, REST_MS);
    }
    judge(s, &all);
    writers_stop(&all);
}
