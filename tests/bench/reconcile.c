/* Processor time and memory of what the controllers do beside requests, at size: no network, no store. Prints one line
 * a figure. reconcile [SERVICES [PODS]] Each Service selects its share of the pods; one more selects them all. */
#include "tests/test.h"

#include "common/encoding/json_scan.h"
#include "controllers/framework/reduce.h"
#include "controllers/framework/resource.h"
#include "tests/support/fake_view.h"

#include <malloc.h>
#include <stdio.h>
#include <time.h>

static const char pod[] =
    "{\"kind\":\"Pod\",\"apiVersion\":\"v1\",\"metadata\":{\"name\":\"p%zu\",\"generateName\":\"web-7d4b9c6f5b-\","
    "\"namespace\":\"default\","
    "\"uid\":\"75ec61f4-0bee-4dbc-b576-%012zu\",\"resourceVersion\":\"%zu\",\"creationTimestamp\":\"2023-11-14T22:13:"
    "00Z\","
    "\"labels\":{\"app\":\"a%zu\",\"tier\":\"web\",\"pod-template-hash\":\"7d4b9c6f5b\"},\"ownerReferences\":[{"
    "\"apiVersion\":\"apps/v1\","
    "\"kind\":\"ReplicaSet\",\"name\":\"web-7d4b9c6f5b\",\"uid\":\"5b0fd41c-0b0e-4b7e-a1a5-1f0d6b2e9c11\","
    "\"controller\":true,\"blockOwnerDeletion\":true}],"
    "\"managedFields\":[{\"manager\":\"controllers\",\"operation\":\"Update\",\"apiVersion\":\"v1\",\"fieldsType\":"
    "\"FieldsV1\",\"fieldsV1\":{\"f:metadata\":"
    "{\"f:generateName\":{},\"f:labels\":{\".\":{},\"f:app\":{},\"f:pod-template-hash\":{}}},\"f:spec\":{\"f:"
    "containers\":{\"k:{\\\"name\\\":\\\"c\\\"}\":"
    "{\".\":{},\"f:image\":{},\"f:imagePullPolicy\":{},\"f:name\":{},\"f:ports\":{},\"f:resources\":{}}},\"f:"
    "dnsPolicy\":{},\"f:restartPolicy\":{}}}}]},"
    "\"spec\":{\"volumes\":[{\"name\":\"kube-api-access\",\"projected\":{\"sources\":[{\"serviceAccountToken\":{"
    "\"expirationSeconds\":3607,\"path\":\"token\"}}]}}],"
    "\"containers\":[{\"name\":\"c\",\"image\":\"registry.example/team/"
    "app:1.2.3\",\"ports\":[{\"name\":\"http\",\"containerPort\":8080,\"protocol\":\"TCP\"}],"
    "\"resources\":{\"requests\":{\"cpu\":\"100m\",\"memory\":\"128Mi\"}},\"volumeMounts\":[{\"name\":\"kube-api-"
    "access\",\"readOnly\":true,"
    "\"mountPath\":\"/var/run/secrets/kubernetes.io/serviceaccount\"}],\"terminationMessagePath\":\"/dev/"
    "termination-log\",\"imagePullPolicy\":\"IfNotPresent\"}],"
    "\"restartPolicy\":\"Always\",\"terminationGracePeriodSeconds\":30,\"dnsPolicy\":\"ClusterFirst\",\"nodeName\":"
    "\"node-%zu\",\"schedulerName\":\"default-scheduler\","
    "\"tolerations\":[{\"key\":\"node.kubernetes.io/"
    "not-ready\",\"operator\":\"Exists\",\"effect\":\"NoExecute\",\"tolerationSeconds\":300},"
    "{\"key\":\"node.kubernetes.io/"
    "unreachable\",\"operator\":\"Exists\",\"effect\":\"NoExecute\",\"tolerationSeconds\":300}]},"
    "\"status\":{\"phase\":\"Running\",\"conditions\":[{\"type\":\"Initialized\",\"status\":\"True\","
    "\"lastTransitionTime\":\"2023-11-14T22:13:01Z\"},"
    "{\"type\":\"Ready\",\"status\":\"True\",\"lastTransitionTime\":\"2023-11-14T22:13:02Z\"},{\"type\":"
    "\"ContainersReady\",\"status\":\"True\","
    "\"lastTransitionTime\":\"2023-11-14T22:13:02Z\"},{\"type\":\"PodScheduled\",\"status\":\"True\","
    "\"lastTransitionTime\":\"2023-11-14T22:13:00Z\"}],"
    "\"hostIP\":\"10.0.0.1\",\"podIP\":\"10.%zu.%zu.%zu\",\"startTime\":\"2023-11-14T22:13:00Z\",\"containerStatuses\":"
    "[{\"name\":\"c\",\"ready\":true,"
    "\"restartCount\":0,\"image\":\"registry.example/team/app:1.2.3\",\"containerID\":\"keelson://"
    "5b0fd41c0b0e4b7ea1a51f0d6b2e9c11\","
    "\"state\":{\"running\":{\"startedAt\":\"2023-11-14T22:13:01Z\"}}}]}}";

static double cpu_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (double)t.tv_sec * 1e6 + (double)t.tv_nsec / 1e3;
}

static size_t heap_bytes(void)
{
    struct mallinfo2 m = mallinfo2();
    return m.uordblks + m.hblkhd;
}

static struct object *add_pod(struct fake_view *v, size_t n, size_t services, size_t version)
{
    return fake_view_add(v, "pods", pod, n, n, version, n % services, n % 1000, n >> 16 & 255, n >> 8 & 255, n & 255);
}

/* Slices as the server would have stored them. */
static void store_slices(struct fake_view *v, const struct plan *p)
{
    for (size_t i = 0; i < p->count; i++) {
        struct buf text = {0};
        if (p->actions[i].kind != PLAN_CREATE)
            continue;
        char *name = mem_printf("all-%zu", v->view.cache(&v->view, "endpointslices.discovery.k8s.io")->objects.size);
        json_set_str(p->doc, json_get(p->actions[i].body, "metadata"), "name", name);
        json_set_str(p->doc, json_get(p->actions[i].body, "metadata"), "uid", name);
        json_print(p->actions[i].body, &text);
        fake_view_add(v, "endpointslices.discovery.k8s.io", "%s", text.data);
        buf_release(&text);
        mem_free(name);
    }
}

/* Reconciles until there is nothing left to do, and tells of the longest step. */
static void print_reconcile(struct fake_view *v, const struct controller *c, const char *what)
{
    double longest = 0;
    size_t writes = 0, steps = 0;
    for (bool again = true; again; steps++) {
        double began = cpu_us();
        struct plan *p = fake_view_reconcile(v, c, "default/all");
        longest = MAX(longest, cpu_us() - began);
        writes += p->count;
        again = p->cut;
        if (c == &controller_endpointslice)
            store_slices(v, p);
        plan_free(p);
    }
    printf("%-52s %8.1f ms the longest of %zu, %zu writes\n", what, longest / 1000, steps, writes);
}

int main(int argc, char **argv)
{
    size_t services = argc > 1 ? strtoull(argv[1], NULL, 10) : 10000,
           pods = argc > 2 ? strtoull(argv[2], NULL, 10) : 10000;
    static const struct controller *const watchers[] = {
        &controller_deployment,     &controller_disruption, &controller_endpoints,
        &controller_endpointslice,  &controller_garbage,    &controller_pod_gc,
        &controller_replicaset,     &controller_namespace,  &controller_replication_controller,
        &controller_taint_eviction,
    };
    struct fake_view v;
    struct buf keys = {0};
    fake_view_init(&v);
    v.skips_checks = true;
    for (size_t i = 0; i < 1000; i++)
        fake_view_add(&v, "nodes", "{\"metadata\":{\"name\":\"node-%zu\"}}", i);
    fake_view_add(&v, "replicasets.apps",
                  "{\"metadata\":{\"name\":\"web-7d4b9c6f5b\",\"namespace\":\"default\",\"uid\":\"5b0fd41c-0b0e-4b7e-"
                  "a1a5-1f0d6b2e9c11\"}}");
    for (size_t i = 0; i < services; i++)
        fake_view_add(&v, "services",
                      "{\"metadata\":{\"name\":\"s%zu\",\"namespace\":\"default\",\"uid\":\"s%zu\"},\"spec\":{"
                      "\"selector\":{\"tier\":\"web\",\"app\":\"a%zu\"},"
                      "\"ports\":[{\"port\":80}]}}",
                      i, i, i);
    size_t before = heap_bytes();
    double began = cpu_us();
    for (size_t i = 0; i < pods; i++)
        add_pod(&v, i, services, 1);
    printf("%-52s %8.1f µs\n", "a new pod: read, kept, indexed", (cpu_us() - began) / (double)pods);
    printf("%-52s %8.2f KB\n", "memory of a pod", (double)(heap_bytes() - before) / (double)pods / 1024);
    began = cpu_us();
    for (size_t i = 0; i < pods; i++)
        add_pod(&v, i, services, 2);
    printf("%-52s %8.1f µs\n", "a pod that changed: read, kept", (cpu_us() - began) / (double)pods);
    began = cpu_us();
    for (size_t i = 0; i < pods; i++) {
        char *key = mem_printf("default/p%zu", i);
        buf_reset(&keys);
        for (size_t k = 0; k < ARRAY_LEN(watchers); k++)
            fake_view_keys(&v, watchers[k], "pods", view_get(&v.view, "pods", slice_str(key)), &keys);
        mem_free(key);
    }
    printf("%-52s %8.1f µs: %s\n", "whom a pod's change concerns, all controllers", (cpu_us() - began) / (double)pods,
           keys.data);
    fake_view_add(&v, "services",
                  "{\"apiVersion\":\"v1\",\"kind\":\"Service\",\"metadata\":{\"name\":\"all\",\"namespace\":"
                  "\"default\",\"uid\":\"all\"},"
                  "\"spec\":{\"selector\":{\"tier\":\"web\"},\"ports\":[{\"port\":80,\"targetPort\":\"http\"}]}}");
    print_reconcile(&v, &controller_endpointslice, "slices of a Service with all pods, first");
    print_reconcile(&v, &controller_endpointslice, "the same, nothing to do");
    add_pod(&v, 0, services + 1, 3);
    fake_view_remove(&v, "pods", "default/p1");
    print_reconcile(&v, &controller_endpointslice, "the same, a pod less");
    print_reconcile(&v, &controller_endpoints, "its Endpoints");
    buf_release(&keys);
    fake_view_release(&v);
    return 0;
}
