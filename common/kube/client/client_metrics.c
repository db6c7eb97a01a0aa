/* Counts and times an API client's requests; see client_metrics.h. */
#include "common/base.h"
#include "common/kube/client/client_metrics.h"

#include <stdio.h>

#include "common/mem.h"

void kube_metrics_add(struct metrics *m, const char *endpoint, const char *method, int http_status, uint64_t ns)
{
    const char *scheme_end = strstr(endpoint, "://"), *host = scheme_end == NULL ? endpoint : scheme_end + 3;
    char code[16] = "<error>";
    if (http_status != 0)
        (void)snprintf(code, sizeof code, "%d", http_status);
    SCOPED_TEXT char *total =
        mem_printf("rest_client_requests_total{code=\"%s\",host=\"%s\",method=\"%s\"}", code, host, method);
    SCOPED_TEXT char *seconds =
        mem_printf("rest_client_request_duration_seconds{host=\"%s\",verb=\"%s\"}", host, method);
    metric_add(metrics_counter(m, total, "Requests to API servers."), 1);
    metric_observe_ns(metrics_histogram(m, seconds, "Duration of requests to API servers."), ns);
}
