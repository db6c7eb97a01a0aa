/* NodeMetrics, metrics.k8s.io. It is never stored: cluster/usage.c queries the nodes for each read. */
#include "common/base.h"

#include "apiserver/kinds/core/core.h"
#include "apiserver/kinds/core/metrics_rows.h"

static const struct field fields_node_metrics[] = {
    METRICS_FIELDS,
    {.name = "usage",
     .type = FIELD_QUANTITY,
     .shape = FIELD_MAP,
     .proto = 4,
     .flags = FIELD_REQUIRED,
     .doc = "CPU and memory usage."},
    {.name = NULL},
};
static const struct type type_node_metrics = {
    .name = "NodeMetrics", .doc = "Resource usage of a node.", .fields = fields_node_metrics};
static const struct type type_node_metrics_v1 = {
    .name = "NodeMetrics", .doc = "Resource usage of a node.", .fields = fields_node_metrics};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    (void)now; /* metrics have no age column */
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_add(out, json_string_at(o, "usage.cpu"));
    cells_add(out, json_string_at(o, "usage.memory"));
    cells_add(out, json_string_at(o, "window"));
}

/* kubectl must find it by its kind, because this resource name also means Node. */
#define NODE_METRICS                                                                                                   \
    .group = "metrics.k8s.io", .name = "NodeMetrics", .plural = "nodes", .singular = "", .namespaced = false,          \
    .verbs = "get,list", .columns = metrics_columns, .row = row, .never_stored = true, .no_generation = true

const struct kind kind_nodemetrics = {NODE_METRICS, .version = "v1beta1", .type = &type_node_metrics};
const struct kind kind_nodemetrics_v1 = {NODE_METRICS, .version = "v1", .type = &type_node_metrics_v1, .since = 37};
