/* PodMetrics, metrics.k8s.io. It is never stored: cluster/usage.c queries the nodes for each read. */
#include "common/base.h"

#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/core/metrics_rows.h"
#include "common/kube/quantity.h"

static const struct field fields_container_metrics[] = {
    {.name = "name", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Name of the container."},
    {.name = "usage",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 2,
     .flags = FIELD_REQUIRED,
     .doc = "CPU and memory usage."},
    {.name = NULL},
};
static const struct type type_container_metrics = {
    .name = "ContainerMetrics", .doc = "Resource usage of a container.", .fields = fields_container_metrics};

static const struct field fields_pod_metrics[] = {
    METRICS_FIELDS,
    {.name = "containers",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_container_metrics,
     .proto = 4,
     .flags = FIELD_REQUIRED,
     .doc = "Usage per container."},
    {.name = NULL},
};
static const struct type type_pod_metrics = {
    .name = "PodMetrics", .doc = "Resource usage of a pod's containers.", .fields = fields_pod_metrics};
static const struct type type_pod_metrics_v1 = {
    .name = "PodMetrics", .doc = "Resource usage of a pod's containers.", .fields = fields_pod_metrics};

static void sum_cell(const struct json *o, const char *path, struct cells *out)
{
    struct quantity sum = {0}, one;
    SCOPED(buf_release) struct buf text = {0};
    struct json_iterator i = json_iterate(json_get(o, "containers"));
    while (json_next(&i))
        if (quantity_parse(json_string_at(i.value, path), &one, NULL) == 0) {
            sum.nano += one.nano;
            sum.format = one.format;
        }
    quantity_print(sum, &text);
    cells_add(out, buf_slice(&text));
}

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    (void)now; /* metrics have no age column */
    cells_add(out, json_string_at(o, "metadata.name"));
    sum_cell(o, "usage.cpu", out);
    sum_cell(o, "usage.memory", out);
    cells_add(out, json_string_at(o, "window"));
}

/* kubectl must find it by its kind, because this resource name also means Pod. */
#define POD_METRICS                                                                                                    \
    .group = "metrics.k8s.io", .name = "PodMetrics", .plural = "pods", .singular = "", .namespaced = true,             \
    .verbs = "get,list", .columns = metrics_columns, .row = row, .never_stored = true, .no_generation = true

const struct kind kind_podmetrics = {POD_METRICS, .version = "v1beta1", .type = &type_pod_metrics};
const struct kind kind_podmetrics_v1 = {POD_METRICS, .version = "v1", .type = &type_pod_metrics_v1, .since = 37};
