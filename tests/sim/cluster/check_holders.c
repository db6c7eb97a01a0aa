/* No volume, address or port has two holders. */
#include "common/base.h"

#include "tests/sim/cluster/invariants.h"

static const char *check_unique(const struct object_write *w, const char *what,
                                const struct json *(*held_by)(const struct json *object))
{
    const struct json *held = held_by(w->after);
    FOR_EACH(other, w->record->kind)
    {
        if (held != NULL && other != w->record && json_same(held, held_by(other->json)))
            return TEXT("has the %s of %s", what, other->title);
    }
    return NULL;
}

/* --- volumes --- */

static const struct json *volume_of(const struct json *claim)
{
    return field_is(claim, "status.phase", "Bound") ? json_at(claim, "spec.volumeName") : NULL;
}

static bool is_bound(const struct object_write *w) { return volume_of(w->after) != NULL; }
static const char *check_claim(const struct object_write *w) { return check_unique(w, "volume", volume_of); }

static bool leaves_claim(const struct object_write *w)
{
    const struct json *uid = json_at(w->before, "spec.claimRef.uid");
    return uid != NULL &&
           (!json_same(uid, json_at(w->after, "spec.claimRef.uid")) || field_is(w->after, "status.phase", "Released"));
}

static const char *check_former_claim(const struct object_write *w)
{
    const struct record *claim = record_with_uid(json_string_at(w->before, "spec.claimRef.uid"));
    if (claim->gone_us == 0 && field_is(claim->json, "spec.volumeName", w->record->name))
        return TEXT("is taken from %s", claim->title);
    return NULL;
}

/* --- Services --- */

static const struct json *cluster_ip_of(const struct json *service) { return json_at(service, "spec.clusterIP"); }

static const struct json *node_port_of(const struct json *service)
{
    return json_get(json_element(json_at(service, "spec.ports"), 0), "nodePort");
}

static const struct json *external_ip_of(const struct json *service)
{
    return json_get(json_element(json_at(service, "status.loadBalancer.ingress"), 0), "ip");
}

static bool has_cluster_ip(const struct object_write *w) { return cluster_ip_of(w->after) != NULL; }
static bool has_node_port(const struct object_write *w) { return node_port_of(w->after) != NULL; }
static bool has_external_ip(const struct object_write *w) { return external_ip_of(w->after) != NULL; }

static const char *check_cluster_ip(const struct object_write *w) { return check_unique(w, "address", cluster_ip_of); }
static const char *check_node_port(const struct object_write *w) { return check_unique(w, "port", node_port_of); }
static const char *check_external_ip(const struct object_write *w)
{
    return check_unique(w, "address", external_ip_of);
}

const struct invariant holder_invariants[] = {
    {"a volume has one claim", "PersistentVolumeClaim", is_bound, check_claim},
    {"a claim keeps its volume", "PersistentVolume", leaves_claim, check_former_claim},
    {"a cluster IP has one Service", "Service", has_cluster_ip, check_cluster_ip},
    {"a node port has one Service", "Service", has_node_port, check_node_port},
    {"a load balancer address has one Service", "Service", has_external_ip, check_external_ip},
    {0},
};
