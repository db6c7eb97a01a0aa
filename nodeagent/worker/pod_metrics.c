/* Counts pod starts and container exits; see pod_metrics.h. */
#include "common/base.h"
#include "nodeagent/worker/pod_metrics.h"

#include "common/mem.h"

static void count(struct metrics *m, const char *name, const char *help, int64_t n)
{
    if (m != NULL)
        metric_add(metrics_counter(m, name, help), n);
}

static void count_user_namespace_errors(struct metrics *m, int64_t n)
{
    count(m, "kubelet_started_user_namespaced_pods_errors_total", "Errors while starting pods with a user namespace.",
          n);
}

void pod_metrics_sandbox_tried(struct metrics *m, const struct pod *p, bool has_failed)
{
    count(m, "kubelet_started_pods_total", "Attempts to start a pod's sandbox.", 1);
    count(m, "kubelet_started_pods_errors_total", "Failed attempts to start a pod's sandbox.", has_failed);
    count(m, "kubelet_started_user_namespaced_pods_total", "Attempts to start a sandbox with a user namespace.",
          p->own_users);
    count_user_namespace_errors(m, p->own_users && has_failed);
}

void pod_metrics_container_not_started(struct metrics *m, const struct pod *p)
{
    count_user_namespace_errors(m, p->own_users);
}

/* With 256 exit codes, pods can create about a thousand series, far below METRICS_MAX. */
void pod_metrics_container_ended(struct metrics *m, const struct pod_container *c, const struct runtime_exit *exit)
{
    if (c->ephemeral)
        return;
    SCOPED_TEXT char *name =
        mem_printf("kubelet_terminated_containers_total{container_type=\"%s\",exit_code=\"%d\",reason=\"%s\"}",
                   c->init ? "init_container" : "container", exit->code, pod_exit_reason(exit));
    count(m, name, "Containers that have terminated.", 1);
}
