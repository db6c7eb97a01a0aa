/* The scheduler's cycle alone, without an API: how many pods a second get a node, and what their choice takes; what a
 * heartbeat of a node costs, and what placed pods take of memory.
 *   build/release/bench_cycle [NODES [PODS]]      rows for each sort of pod; a third argument picks one */
#include "tests/test.h"

#include "common/kube/client/seen_versions.h"
#include "common/mem.h"
#include "scheduler/loop/reduce.h"
#include "scheduler/cycle/framework.h"

#include <stdio.h>
#include <time.h>

static double now_s(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t); /* this clock is always there */
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

#define TERM "{\"labelSelector\":{\"matchLabels\":{\"app\":\"web-%d\"}},\"topologyKey\":\"%s\"}"

#define OF 50 /* pods of a Deployment */

/* What pods of each sort have in their spec; %d: the number of their Deployment. */
static const struct sort {
    const char *name, *spec;
    const char *cpu;
    bool full; /* nodes are full of less important pods */
    int fit;   /* one in so many fits somewhere, as a plain pod */
} sorts[] = {
    {"plain", "", "100m", false, 1},
    {"node affinity",
     "\"affinity\":{\"nodeAffinity\":{\"requiredDuringSchedulingIgnoredDuringExecution\":{\"nodeSelectorTerms\":[{"
     "\"matchExpressions\":[{\"key\":\"zone\",\"operator\":\"In\",\"values\":[\"z1\",\"z2\"]}]}]}}},",
     "100m", false, 1},
    {"pod affinity",
     "\"affinity\":{\"podAffinity\":{\"requiredDuringSchedulingIgnoredDuringExecution\":[{\"labelSelector\":{"
     "\"matchLabels\":{\"app\":\"web-%d\"}},\"topologyKey\":\"zone\"}]}},",
     "100m", false, 1},
    {"anti-affinity",
     "\"affinity\":{\"podAntiAffinity\":{\"requiredDuringSchedulingIgnoredDuringExecution\":[{\"labelSelector\":{"
     "\"matchLabels\":{\"app\":\"web-%d\"}},\"topologyKey\":\"kubernetes.io/hostname\"}]}},",
     "100m", false, 1},
    {"spread",
     "\"topologySpreadConstraints\":[{\"maxSkew\":1,\"topologyKey\":\"zone\",\"whenUnsatisfiable\":\"DoNotSchedule\","
     "\"labelSelector\":{\"matchLabels\":{\"app\":\"web-%d\"}}}],",
     "100m", false, 1},
    {"preemption", "\"priority\":10,", "8", true, 1},
    {"no such node", "\"nodeSelector\":{\"disk\":\"none\"},", "100m", false, 2},
    {"too large", "\"priority\":10,", "65", true, 2},
};

static void add_nodes(struct snapshot *s, int n)
{
    for (int i = 0; i < n; i++) {
        struct object *o;
        char *text =
            mem_printf("{\"metadata\":{\"name\":\"node-%05d\",\"labels\":{\"kubernetes.io/hostname\":\"node-%05d\","
                       "\"zone\":\"z%d\"}},\"status\":{\"allocatable\":{\"cpu\":\"64\",\"memory\":\"256Gi\",\"pods\":"
                       "\"500\"}}}",
                       i, i, i % 5);
        assert_ok(object_new(slice_str(text), &o, NULL));
        (void)snapshot_set_node(s, o);
        object_unref(o);
        mem_free(text);
    }
}

static struct object *pod(const char *spec, const char *cpu, const char *node, int i)
{
    char *own = mem_printf(spec, i / OF); /* NOLINT: the table's own */
    char *text = mem_printf(
        "{\"metadata\":{\"name\":\"web-6c54bd5869-%07d\",\"namespace\":\"default\",\"uid\":\"6f0e6a52-11b2-4be5-9d3e-"
        "%012d\",\"labels\":{\"app\":\"web-%d\",\"pod-template-hash\":\"6c54bd5869\"},\"ownerReferences\":[{"
        "\"apiVersion\":\"apps/"
        "v1\",\"kind\":\"ReplicaSet\",\"name\":\"web-6c54bd5869\",\"uid\":\"0d1f8a3c-5a40-4c0e-8f6b-"
        "%012d\",\"controller\":true,\"blockOwnerDeletion\":true}]},\"spec\":{%s%s\"containers\":[{\"image\":\"x:1\","
        "\"resources\":{\"requests\":{\"cpu\":\"%s\",\"memory\":\"200Mi\"}}}]},\"status\":{\"phase\":\"Running\"}}",
        i, i, i / OF, i / OF, own, node, cpu);
    struct object *o;
    assert_ok(object_new(slice_str(text), &o, NULL));
    mem_free(text);
    mem_free(own);
    return o;
}

/* As the cache has it of a pod with a node. */
static struct object *placed(const char *cpu, int node, int i)
{
    char *name = mem_printf("\"nodeName\":\"node-%05d\",", node);
    struct object *whole = pod("", cpu, name, i), *o;
    struct buf kept = {0};
    scheduler_reduce(bytes_slice(whole->json), &kept);
    assert_ok(object_new(buf_slice(&kept), &o, NULL));
    buf_release(&kept);
    object_unref(whole);
    mem_free(name);
    return o;
}

static void fill(struct snapshot *s, int nodes)
{
    for (int i = 0; i < nodes; i++) {
        struct object *o = placed("60", i, 10000000 + i);
        snapshot_set_pod(s, o);
        object_unref(o);
    }
}

static bool decide(struct snapshot *s, struct object *o, uint64_t random)
{
    struct json_doc *doc = json_doc_new();
    struct pod_info info;
    struct decision d;
    pod_info_read(s, &info, o, object_tree(o, doc));
    schedule_cycle(s, &info, random, &d);
    const char *node = d.node != NULL ? d.node : d.nominated;
    for (size_t i = 0; i < d.victim_count; i++)
        snapshot_remove_pod(s, slice_str(d.victims[i]->key));
    if (node != NULL && info.devices != NULL)
        assert_null(framework_reserve(s, &info, node));
    if (node != NULL)
        snapshot_assume(s, &info, node);
    decision_release(&d);
    pod_info_release(&info);
    json_doc_free(doc);
    return node != NULL;
}

static void run(const struct sort *sort, int nodes, int pods)
{
    struct snapshot s = {0};
    int done = 0;
    double took = 0;
    add_nodes(&s, nodes);
    if (sort->full)
        fill(&s, nodes);
    for (int i = 0; i < pods; i++) {
        const bool plain = sort->fit > 1 && i % sort->fit == 0;
        struct object *o = plain ? pod("", "100m", "", i) : pod(sort->spec, sort->cpu, "", i);
        const double before = now_s();
        done += decide(&s, o, (uint64_t)i * 7919 + 1);
        took += now_s() - before;
        object_unref(o);
    }
    printf("%-14s %6d nodes %7d pods %7d placed %9.0f/s %8.1f us\n", sort->name, nodes, pods, done, pods / took,
           took * 1e6 / pods);
    snapshot_release(&s);
}

static struct object *parsed(char *text)
{
    struct object *o;
    assert_ok(object_new(slice_str(text), &o, NULL));
    mem_free(text);
    return o;
}

/* Eight devices on each node. The time includes the reservation of the chosen one. */
static void with_claims(int nodes, int pods)
{
    struct map claims = {0};
    struct snapshot s = {.devices = {.served = true, .claims = &claims}};
    struct object *o =
        parsed(mem_strdup("{\"metadata\":{\"name\":\"gpu\"},\"spec\":{\"selectors\":[{\"cel\":{\"expression\":"
                          "\"device.driver == 'example.com'\"}}]}}"));
    int done = 0;
    add_nodes(&s, nodes);
    devices_class_changed(&s.devices, NULL, o);
    for (int i = 0; i < nodes; i++) {
        struct buf text = {0};
        buf_printf(&text,
                   "{\"metadata\":{\"name\":\"s%d\"},\"spec\":{\"driver\":\"example.com\",\"nodeName\":\"node-%05d\","
                   "\"pool\":{\"name\":\"p%d\",\"resourceSliceCount\":1},\"devices\":[",
                   i, i, i);
        for (int n = 0; n < 8; n++)
            buf_printf(&text, "{\"name\":\"gpu-%d\"}%s", n, n < 7 ? "," : "]}}");
        object_unref(o);
        o = parsed(text.data);
        devices_slice_changed(&s.devices, NULL, o);
    }
    pods = MIN(pods, nodes * 8);
    const double before = now_s();
    for (int i = 0; i < pods; i++) {
        struct object *claim =
            parsed(mem_printf("{\"metadata\":{\"name\":\"c%d\",\"namespace\":\"default\"},\"spec\":{\"devices\":{"
                              "\"requests\":[{\"name\":\"r\",\"exactly\":{\"deviceClassName\":\"gpu\"}}]}}}",
                              i));
        char *spec = mem_printf("\"resourceClaims\":[{\"name\":\"a\",\"resourceClaimName\":\"c%d\"}],", i);
        (void)map_put(&claims, slice_str(claim->key), claim);
        object_unref(o);
        o = pod(spec, "100m", "", i);
        done += decide(&s, o, (uint64_t)i * 7919 + 1);
        mem_free(spec);
    }
    const double took = now_s() - before;
    printf("%-14s %6d nodes %7d pods %7d placed %9.0f/s %8.1f us\n", "one claim", nodes, pods, done, pods / took,
           took * 1e6 / pods);
    object_unref(o);
    snapshot_release(&s);
    MAP_RELEASE_WITH(&claims, object_unref);
}

/* As the scheduler takes pods in: it keeps what they take, and its cache that it saw them. */
static void memory(int nodes, int pods)
{
    struct snapshot s = {0};
    struct seen_versions seen = {0};
    add_nodes(&s, nodes);
    const size_t before = mem_resident();
    for (int i = 0; i < pods; i++) {
        struct object *o = placed("100m", i % nodes, i);
        seen_versions_put(&seen, o, 1);
        snapshot_set_pod(&s, o);
        object_unref(o);
    }
    const double taken = (double)(mem_resident() - before);
    printf("memory         %6d nodes %7d pods: %.1f MB, %.0f bytes a pod\n", nodes, pods, taken / 1e6, taken / pods);
    seen_versions_release(&seen);
    snapshot_release(&s);
}

int main(int argc, char **argv)
{
    int nodes = argc > 1 ? (int)strtol(argv[1], NULL, 10) : 5000,
        pods = argc > 2 ? (int)strtol(argv[2], NULL, 10) : 10000;
    for (size_t i = 0; i < ARRAY_LEN(sorts); i++)
        if (argc <= 3 || strcmp(argv[3], sorts[i].name) == 0)
            run(&sorts[i], nodes, pods);
    if (argc <= 3 || strcmp(argv[3], "one claim") == 0)
        with_claims(nodes, pods);
    if (argc > 3 && strcmp(argv[3], "memory") == 0)
        memory(nodes, pods);
    return 0;
}
