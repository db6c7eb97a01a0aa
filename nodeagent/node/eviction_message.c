/* The message and the annotations of an eviction; see eviction_message.h. */
#include "common/base.h"
#include "nodeagent/node/eviction_message.h"

#include "common/kube/quantity.h"

const char *eviction_resource_name(enum eviction_resource r)
{
    static const char *const names[] = {"memory", "ephemeral-storage", "inodes", "pids"};
    return names[eviction_kind(r)];
}

static const char *amount_text(struct json_doc *d, uint64_t amount, enum eviction_resource r)
{
    SCOPED(buf_release) struct buf text = {0};
    const bool is_count = eviction_kind(r) == EVICTION_INODES || r == EVICTION_PIDS;
    const uint64_t rounded = is_count ? amount : amount - amount % 1024;

    quantity_print((struct quantity){(__int128)rounded * 1000000000, is_count ? QUANTITY_DECIMAL : QUANTITY_BINARY},
                   &text);
    return json_string(json_new_string(d, buf_slice(&text))).data;
}

static uint64_t request_of(const struct pod_container *c, const char *resource)
{
    struct quantity q;
    const struct json *request = json_get(json_get(c->has.tree, "requests"), resource);
    if (request == NULL || quantity_parse(json_string(request), &q, NULL) != 0 || q.nano < 0)
        return 0;
    return (uint64_t)quantity_value(q);
}

static void blame_containers(const struct eviction_case *c, struct json_doc *d, struct json *annotations,
                             struct buf *out)
{
    SCOPED(buf_release) struct buf names = {0}, amounts = {0};
    const enum eviction_resource r = c->threshold->resource;
    const char *resource = eviction_resource_name(r);

    for (size_t i = 0; i < c->pod->own_count; i++) {
        const struct pod_container *one = &c->pod->containers[i];
        const uint64_t requested = request_of(one, resource);
        if (c->container_usage[i] <= requested)
            continue;

        const char *used = amount_text(d, c->container_usage[i], r), *comma = names.size > 0 ? "," : "";
        buf_printf(out, "Container %s was using %s, request is %s, has larger consumption of %s. ", one->name, used,
                   amount_text(d, requested, r), resource);
        buf_printf(&names, "%s%s", comma, one->name);
        buf_printf(&amounts, "%s%s", comma, used);
    }

    json_set_str(d, annotations, "offending_containers", names.size > 0 ? names.data : "");
    json_set_str(d, annotations, "offending_containers_usage", amounts.size > 0 ? amounts.data : "");
}

/* A kubelet does not name the usage of the whole pod, although that decides, and includes the volumes. */
struct json *eviction_message(const struct eviction_case *c, struct json_doc *d, struct buf *out)
{
    struct json *annotations = json_new_object(d);
    const enum eviction_resource r = c->threshold->resource;
    const char *used = amount_text(d, c->rank.used, r);

    buf_printf(out, "The node was low on resource: %s. Threshold quantity: %s, available: %s. ",
               eviction_resource_name(r), amount_text(d, eviction_amount(c->threshold, c->reading.capacity), r),
               amount_text(d, c->reading.available, r));
    buf_printf(out, "The pod was using %s, request is %s. ", used, amount_text(d, c->rank.requested, r));
    blame_containers(c, d, annotations, out);

    json_set_str(d, annotations, "starved_resource", eviction_resource_name(r));
    if (eviction_kind(r) == EVICTION_MEMORY && json_at(c->pod->has.tree, "requests.memory") != NULL) {
        json_set_str(d, annotations, "offending_pod", c->pod->name);
        json_set_str(d, annotations, "offending_pod_usage", used);
    }
    return annotations;
}
