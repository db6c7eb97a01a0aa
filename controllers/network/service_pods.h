/* The pods behind a Service, as endpoints and endpointslice controllers both see them. */
#ifndef CONTROLLERS_SERVICE_PODS_H
#define CONTROLLERS_SERVICE_PODS_H

#include "common/base.h"
#include "common/ip.h"
#include "controllers/framework/controller.h"
#include "controllers/framework/plan.h"

#define SERVICE_TRIGGER_TIME "endpoints.kubernetes.io/last-change-trigger-time"
#define ENDPOINTS_MANAGER_LABEL "endpoints.kubernetes.io/managed-by"
#define ENDPOINTS_LEADER_ANNOTATION "control-plane.alpha.kubernetes.io/leader" /* marks those that are only a lock */

struct service_pod {
    const struct object *object;
    size_t ports; /* index of the list of what the Service's ports are on this pod */
    /* For the caller. */
    bool placed[IP_FAMILIES];
    struct slice hint;
};

/* Pods that name their ports alike have one list. */
struct service_pods {
    struct service_pod *pods; /* by key */
    size_t count, capacity;
    struct json **ports; /* [{name, port, protocol, appProtocol}], in the plan's doc */
    size_t ports_count;
    struct service_shape *shapes;
    size_t shape_count;
};

/* Pods with an address that have not ended; those being deleted only with `terminating`. `o` is the Service, `service`
 * its tree. */
void service_pods_collect(struct service_pods *l, const struct view *v, struct plan *plan, const struct object *o,
                          const struct json *service, bool terminating);
void service_pods_release(struct service_pods *l);

/* True if a new Service without pods gets no empty Endpoints or slice yet, because its namespace is crowded and its pods
 * are probably among the waiting. The plan is then repeated later. */
bool service_awaits_pods(const struct view *v, struct plan *plan, const struct object *o, const struct service_pods *l);

/* {kind, namespace, name, uid} of a pod. */
struct json *service_pod_reference(struct json_doc *d, const struct object *pod);
/* The name that a pod has in the Service's domain; empty: none. */
struct slice service_pod_hostname(const struct object *service, const struct object *pod);

/* The pod's address of that family; empty: it has none. */
struct slice service_pod_address(const struct object *pod, enum ip_family f);

/* Of which families the endpoints of a Service are. */
struct service_families {
    bool has[IP_FAMILIES];
    bool said;            /* by the Service itself; else they are what there may be */
    enum ip_family first; /* what older readers, who know one address, are told of */
};
struct service_families service_families(const struct json *service);

/* Has a selector, so that its endpoints are made here; and is not a mere alias of a name. */
bool service_selects(const struct json *service);
bool service_is_headless(const struct json *service);

/* Adds the keys of the Services that select the pod by its labels. */
void service_keys_of_pod(const struct view *v, struct object *pod, controller_add_fn *add, void *arg);
/* Does what an endpoint shows differ? */
bool service_pod_matters(const struct object *old, const struct object *new);

/* Sets the annotation by which proxies measure how long a change takes to reach them: the Service's creation for a new object,
 * else the earliest change of a pod's readiness since `old` was written. Without such a change it is removed. */
void service_set_trigger_time(const struct view *v, struct json_doc *d, struct json *metadata, const struct object *service, const struct service_pods *l,
                              const struct object *old);

/* Adds the key that an EndpointSlice names in its label, if it has no owner. */
void service_key_of_orphan(const struct object *slice, controller_add_fn *add, void *arg);
/* Deletes the slices that `manager` has made for the Service `key`, and that have lost their owner, as after a restore or
 * a deletion with the policy Orphan. Nothing would update them, but proxies would use them. */
void service_delete_orphans(const struct view *v, struct plan *plan, struct slice key, const char *manager);

/* Equal lists of ports: name, port, protocol and appProtocol, absent as good as empty. */
bool service_ports_equal(const struct json *a, const struct json *b);

#endif
