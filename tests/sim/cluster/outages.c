/* Draws the faults of `cluster-sim --outages`, and runs its clients; see outages.h. */
#include "common/base.h"

#include "tests/sim/cluster/outages.h"

#include "common/kube/client/client.h"
#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/programs.h"
#include "tests/sim/cluster/timeline.h"
#include "tests/sim/cluster/virtual_address.h"

#include <stdio.h>

#define FAULT_US (20 * SECOND)
#define WRITE_EVERY_US (250 * MS)
#define WRITE_TIMEOUT_MS 10000
#define MASTER_OUTAGE_US_MAX (5 * SECOND)
#define SHARED_OUTAGE_US_MAX (15 * SECOND) /* of the load balancer and the virtual address */
#define RECOVERY_US_MAX (15 * SECOND)

static struct probe {
    const char *name;
    const struct host *master; /* NULL: any healthy master may serve it */
    struct kube_client *client;
    struct kube_call calls[WRITE_TIMEOUT_MS * MS / WRITE_EVERY_US + 1]; /* `data` is set while one is in flight */
    uint64_t since_us;                                                  /* its last write, or the end of its fault */
    bool is_recovering;                                                 /* it has not written since its fault */
} probes[PROBES_MAX];

/* The seed selects one kind of fault. Each master gets it in turn, so it hits the leader, the balancer's choice and
 * the holder of the virtual address. */
void outages_script_draw(struct script *s, uint64_t seed)
{
    const unsigned round = (unsigned)(seed / master_fault_count), masters = ONE_OF(round, 3, 5, 5),
                   sick = ONE_OF(round, 1, 1, 2);
    *s = (struct script){.seed = seed, .has_probes = true};
    s->shape = (struct shape){.masters = masters, .nodes = 2, .has_balancers = true, .has_virtual_address = true};

    for (unsigned turn = 0; turn < masters; turn++)
        for (unsigned i = 0; i < sick; i++)
            s->steps[s->step_count++] = (struct step){
                .fault = &master_faults[seed % master_fault_count],
                .at_us = 2 * SECOND + turn * (FAULT_US + OUTAGES_REST_US),
                .duration_us = FAULT_US,
                .subject = (turn + i) % masters,
                .variant = round / 3,
            };
}

static void judge(struct probe *p)
{
    if (p->master != NULL && faults_have_subject(p->master->index)) {
        p->since_us = world_now();
        p->is_recovering = true;
    }

    const uint64_t outage_us = world_now() - p->since_us;
    if (p->is_recovering) {
        if (outage_us > RECOVERY_US_MAX)
            timeline_violation("a healed master accepts writes", "", "none through %s", p->master->name);
        return;
    }

    uint64_t *longest_us = &world.outcome->outages_us[p - probes];
    *longest_us = MAX(*longest_us, outage_us);
    if (outage_us > (p->master != NULL ? MASTER_OUTAGE_US_MAX : SHARED_OUTAGE_US_MAX))
        timeline_violation("a sick master harms no other", "", "no write through %s for %.1f s", p->name,
                           (double)outage_us / SECOND);
}

static void on_written(struct kube_call *call, int status, UNUSED struct slice body, UNUSED const struct err *why)
{
    struct probe *p = call->data;
    call->data = NULL;
    if (status != 0)
        return;

    judge(p);
    p->since_us = world_now();
    p->is_recovering = false;
}

static struct process *desk(void) { return world.hosts[world.host_count - 1].processes[PROGRAM_USER]; }

/* A write does not wait for the one before it, so the client's timeout is no part of an outage. */
static void write_next(void *probe)
{
    struct probe *p = probe;
    judge(p);
    process_later(desk(), WRITE_EVERY_US, write_next, p);

    size_t slot = 0;
    while (slot < ARRAY_LEN(p->calls) && p->calls[slot].data != NULL)
        slot++;
    if (slot == ARRAY_LEN(p->calls))
        return;

    const char *name = TEXT("probe-%td-%zu", p - probes, slot);
    const char *body = TEXT("{\"apiVersion\":\"coordination.k8s.io/v1\",\"kind\":\"Lease\","
                            "\"metadata\":{\"name\":\"%s\"},\"spec\":{\"holderIdentity\":\"%llu\"}}",
                            name, (unsigned long long)world_now());
    p->calls[slot] = (struct kube_call){
        .done = on_written, .data = p, .timeout_ms = WRITE_TIMEOUT_MS, .gives_up = true, .attempts_max = 1};
    kube_patch(p->client, &p->calls[slot],
               TEXT("/apis/coordination.k8s.io/v1/namespaces/default/leases/%s?fieldManager=probe", name),
               KUBE_PATCH_APPLY, slice_str(body));
}

static void start_probe(struct probe *p, const char *name, const char *url, const struct host *master)
{
    const struct kube_client_options o = {
        .endpoints = &url, .endpoint_count = 1, .tls = world.tls, .user_agent = "probe"};

    *p = (struct probe){
        .name = name, .master = master, .client = kube_client_new(&desk()->node->env, &o), .since_us = world_now()};
    process_later(desk(), 0, write_next, p);
}

void outages_start_probes(void)
{
    const char *balancer = TEXT("https://%s:" BALANCER_PORT, world_node(0)->ip);
    start_probe(&probes[PROBE_BALANCER], "the load balancer", balancer, NULL);
    start_probe(&probes[PROBE_ADDRESS], "the virtual address", "https://" VIRTUAL_IP ":" API_PORT, NULL);

    for (size_t i = 0; i < world.shape->masters; i++) {
        const struct host *master = world_master(i);
        start_probe(&probes[PROBE_FIRST_MASTER + i], master->name, TEXT("https://%s:" API_PORT, master->ip), master);
    }
}

void outages_report(const struct outcome *longest)
{
    const uint64_t *us = longest->outages_us;
    uint64_t worst_us = 0;
    for (size_t i = 0; i < PROBES_MAX; i++)
        worst_us = MAX(worst_us, us[i]);

    printf("worst outage %.2f s: load balancer %.2f s, virtual address %.2f s", (double)worst_us / SECOND,
           (double)us[PROBE_BALANCER] / SECOND, (double)us[PROBE_ADDRESS] / SECOND);
    for (size_t i = PROBE_FIRST_MASTER; i < PROBES_MAX && us[i] != 0; i++)
        printf(", healthy m%zu %.2f s", i - PROBE_FIRST_MASTER, (double)us[i] / SECOND);
    printf("\n");
}
