/* Metrics of runtime operations; see runtime_counts.h. */
#include "common/base.h"
#include "nodeagent/runtime/runtime_counts.h"

#include <stdio.h>

void runtime_counts_init(struct runtime_counts *c)
{
    static const char *const operations[ARRAY_LEN(c->verbs)] = {
        [RUNTIME_SANDBOX_START] = "run_podsandbox",      [RUNTIME_SANDBOX_STOP] = "stop_podsandbox",
        [RUNTIME_POD_REMOVE] = "remove_podsandbox",      [RUNTIME_IMAGE] = "pull_image",
        [RUNTIME_CONTAINER_START] = "start_container",   [RUNTIME_CONTAINER_SIGNAL] = "stop_container",
        [RUNTIME_CONTAINER_RESIZE] = "update_container", [RUNTIME_CONTAINER_EXEC] = "exec_sync",
    };
    static const char cgroup_help[] = "Duration of operations on the cgroups of pods.";
    char name[128];
    c->metrics = metrics_new();
    c->cgroup_create = metrics_histogram(
        c->metrics, "kubelet_cgroup_manager_duration_seconds{operation_type=\"create\"}", cgroup_help);
    c->cgroup_update = metrics_histogram(
        c->metrics, "kubelet_cgroup_manager_duration_seconds{operation_type=\"update\"}", cgroup_help);
    for (size_t i = 0; i < ARRAY_LEN(operations); i++) {
        if (operations[i] == NULL) /* a kubelet does not count volume operations here */
            continue;
        struct runtime_count *v = &c->verbs[i];
        (void)snprintf(name, sizeof name, "kubelet_runtime_operations_total{operation_type=\"%s\"}",
                       operations[i]); /* all three fit */
        v->total = metrics_counter(c->metrics, name, "Operations of the container runtime.");
        (void)snprintf(name, sizeof name, "kubelet_runtime_operations_errors_total{operation_type=\"%s\"}",
                       operations[i]);
        v->errors = metrics_counter(c->metrics, name, "Failed operations of the container runtime.");
        (void)snprintf(name, sizeof name, "kubelet_runtime_operations_duration_seconds{operation_type=\"%s\"}",
                       operations[i]);
        v->seconds = metrics_histogram(c->metrics, name, "Duration of operations of the container runtime.");
    }
}

void runtime_counts_release(struct runtime_counts *c) { metrics_free(c->metrics); }

void runtime_counts_add(struct runtime_counts *c, enum runtime_verb verb, int status, uint64_t ns)
{
    const struct runtime_count *v = &c->verbs[verb];
    metric_add(v->total, 1);
    metric_add(v->errors, status == 0 ? 0 : 1);
    metric_observe_ns(v->seconds, ns);
}

void runtime_counts_print(const struct runtime_counts *c, size_t pods, size_t containers, struct buf *out)
{
    buf_printf(out,
               "# HELP kubelet_running_pods Pods with a sandbox that runs.\n# TYPE kubelet_running_pods gauge\n"
               "kubelet_running_pods %zu\n"
               "# HELP kubelet_running_containers Containers that run.\n# TYPE kubelet_running_containers gauge\n"
               "kubelet_running_containers{container_state=\"running\"} %zu\n",
               pods, containers);
    metrics_print(c->metrics, out);
}
