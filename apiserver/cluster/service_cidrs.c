/* Gives the allocator the ranges of the ServiceCIDRs, and maintains these objects: the default one, the finalizer and
 * the Ready condition. Every API server does so, and each write is conditional on the revision that it read. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/reconciler.h"
#include "apiserver/cluster/self.h"
#include "apiserver/request/request.h"
#include "common/kube/fields.h"
#include "common/kube/condition.h"
#include "common/mem.h"

#define COLLECTION "/apis/networking.k8s.io/v1/servicecidrs"
#define DEFAULT_NAME "kubernetes"
#define FINALIZER "networking.k8s.io/service-cidr-finalizer"
#define IN_USE "There are still IPAddresses referencing the ServiceCIDR, please remove them or create a new ServiceCIDR"
#define GRACE_MS 10000 /* until every API server has stopped allocating from a deleted range */

struct service_cidrs {
    struct apiserver *api;
    struct reconciler reconciler;
    struct self_call call;
    uint64_t seen; /* watch_cache_changes when nothing was left to do */
    bool told_mismatch;
};

static struct watch_cache *cache_of(const struct service_cidrs *s, const struct kind *k)
{
    return s->api->caches[kinds_index(k)];
}

static void send(struct service_cidrs *s, const struct json *object, const char *subresource)
{
    buf_reset(&s->call.path);
    buf_printf(&s->call.path, COLLECTION "/%.*s%s", SLICE_ARGS(json_string_at(object, "metadata.name")), subresource);
    buf_reset(&s->call.body);
    json_print(object, &s->call.body);
    self_send(&s->call, "PUT");
}

static struct json *flag_ranges(const struct service_networks *n, struct json_doc *d)
{
    struct json *list = json_new_array(d);
    for (size_t i = 0; i < n->count; i++)
        json_append(list, json_new_str(d, n->list[i].text));
    return list;
}

/* Returns true if it has begun a write, as the following functions do. */
static bool ensure_default(struct service_cidrs *s, struct json_doc *d, const struct json *objects)
{
    struct json *object = json_find(objects, "metadata.name", SLICE(DEFAULT_NAME));
    struct json *wanted = flag_ranges(&s->api->service_networks, d);
    const struct json *stored = json_at(object, "spec.cidrs");
    if (object == NULL) {
        buf_reset(&s->call.path);
        buf_append_str(&s->call.path, COLLECTION);
        buf_reset(&s->call.body);
        buf_append_str(&s->call.body, "{\"metadata\":{\"name\":\"" DEFAULT_NAME "\",\"finalizers\":[\"" FINALIZER
                                      "\"]},\"spec\":{\"cidrs\":");
        json_print(wanted, &s->call.body);
        buf_append_str(&s->call.body, "}}");
        self_send(&s->call, "POST");
        return true;
    }
    if (json_size(stored) < json_size(wanted) && json_equal(json_element(stored, 0), json_element(wanted, 0))) {
        json_set(d, json_get(object, "spec"), "cidrs", wanted);
        send(s, object, "");
        return true;
    }
    if (!json_equal(stored, wanted) && !s->told_mismatch)
        log_warn(s->api->env->log,
                 "--service-cluster-ip-range differs from the ServiceCIDR " DEFAULT_NAME
                 ", and both are in use; delete the ServiceCIDR to retire its ranges",
                 "flag=%s", s->api->service_networks.list[0].text);
    s->told_mismatch = !json_equal(stored, wanted);
    return false;
}

/* True if a Service has an address that no other range would cover. */
static bool is_needed(const struct service_cidrs *s, const struct json *object)
{
    struct cache_page page;
    bool needed =
        !watch_cache_select(cache_of(s, &kind_ipaddress), &(struct selection){0}, (struct slice){0}, 0, &page);
    for (struct json_iterator i = json_iterate(json_at(object, "spec.cidrs")); json_next(&i);) {
        struct ip_range range;
        struct ip address;
        for (size_t at = 0; !needed && at < page.count && ip_network_read(json_string(i.value), &range); at++)
            needed = ip_read(page.objects[at]->name, &address) && ip_range_has(&range, &address) &&
                     ip_address_is_managed(page.objects[at]) &&
                     !service_networks_offer(&s->api->service_networks, &address);
    }
    cache_page_release(&page);
    return needed;
}

static bool set_ready(struct service_cidrs *s, struct json_doc *d, struct json *object, bool ready)
{
    struct json *status = json_ensure_object(d, object, "status");
    if (slice_is(json_string_at(condition_find(status, "Ready"), "status"), ready ? "True" : "False"))
        return false;
    condition_set(d, status, "Ready", ready ? "True" : "False", ready ? "Available" : "Terminating",
                  ready ? "Kubernetes Service CIDR is ready" : IN_USE, clock_wall_ms(&s->api->env->clock) * 1000);
    send(s, object, "/status");
    return true;
}

static bool set_finalizer(struct service_cidrs *s, struct json_doc *d, struct json *object, bool wanted)
{
    struct json *metadata = json_get(object, "metadata"), *list = json_new_array(d);
    for (struct json_iterator i = json_iterate(json_get(metadata, "finalizers")); json_next(&i);)
        if (!slice_is(json_string(i.value), FINALIZER))
            json_append(list, json_copy(d, i.value));
    if (wanted)
        json_append(list, json_new_str(d, FINALIZER));
    if (json_size(list) == json_size(json_get(metadata, "finalizers")))
        return false;
    json_set(d, metadata, "finalizers", list);
    send(s, object, "");
    return true;
}

static bool maintain(struct service_cidrs *s, struct json_doc *d, struct json *object)
{
    int64_t deleted_us;
    if (time_parse(json_string_at(object, "metadata.deletionTimestamp"), &deleted_us) != 0)
        return set_finalizer(s, d, object, true) || set_ready(s, d, object, true);
    if (is_needed(s, object))
        return set_ready(s, d, object, false);
    return clock_wall_ms(&s->api->env->clock) - deleted_us / 1000 >= GRACE_MS && set_finalizer(s, d, object, false);
}

/* Gives the allocator the ranges of all cached ServiceCIDRs, and returns these objects. */
static struct json *take_ranges(struct apiserver *a, const struct cache_page *all, struct json_doc *d)
{
    struct json *objects = json_new_array(d);
    for (size_t i = 0; i < all->count; i++)
        json_append(objects, json_copy(d, cached_parse(all->objects[i], d)));
    service_networks_extend(&a->service_networks, objects);
    a->service_cidr_changes = watch_cache_changes(api_cache_of(a, &kind_servicecidr));
    return objects;
}

void service_cidrs_consult(struct api_request *r)
{
    struct watch_cache *cache = api_cache_of(r->api, &kind_servicecidr);
    struct cache_page all;
    basis_list(&r->basis, cache, &(struct selection){0}, &all);
    if (r->api->service_cidr_changes != watch_cache_changes(cache))
        (void)take_ranges(r->api, &all, r->doc); /* pass() maintains the objects */
    cache_page_release(&all);
}

static void pass(struct deferred *deferred)
{
    struct service_cidrs *s = container_of(deferred, struct service_cidrs, reconciler.pass);
    struct watch_cache *cache = cache_of(s, &kind_servicecidr);
    if (!reconciler_watch(&s->reconciler, 0, cache) || !watch_cache_synced(cache_of(s, &kind_ipaddress))) {
        reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
        return;
    }
    struct cache_page all;
    if (s->seen == watch_cache_changes(cache) || !watch_cache_select(cache, &(struct selection){0}, SLICE(""), 0, &all))
        return;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *objects = take_ranges(s->api, &all, d);
    bool terminating = false;
    for (size_t i = 0; i < all.count; i++)
        terminating |= all.objects[i]->deleting;
    cache_page_release(&all);
    bool busy =
        s->call.open || !release_serves(&s->api->release, kind_servicecidr.since) || ensure_default(s, d, objects);
    for (struct json_iterator i = json_iterate(objects); !busy && json_next(&i);)
        busy = maintain(s, d, i.value);
    if (terminating)
        reconciler_wake_after(&s->reconciler, GRACE_MS / 2);
    else if (!busy)
        s->seen = watch_cache_changes(cache);
}

static void written(struct self_call *call, int status, struct slice body)
{
    struct service_cidrs *s = container_of(call, struct service_cidrs, call);
    if (status >= 300 && status != 404 && status != 409) /* those two: another API server was first */
        log_warn(s->api->env->log, "cannot write a ServiceCIDR", "path=%s code=%d why=%.*s", call->path.data, status,
                 (int)MIN(body.size, (size_t)200), body.data);
    reconciler_wake_after(&s->reconciler, status < 300 ? 0 : CACHE_RETRY_MS);
}

void service_cidrs_start(struct apiserver *a)
{
    struct service_cidrs *s = a->service_cidrs = NEW(struct service_cidrs);
    s->api = a;
    s->seen = UINT64_MAX;
    self_init(&s->call, a, written);
    reconciler_start(&s->reconciler, &a->env->loop, pass);
}

void service_cidrs_wake(struct apiserver *a)
{
    if (a->service_cidrs != NULL)
        reconciler_wake(&a->service_cidrs->reconciler);
}

void service_cidrs_stop(struct apiserver *a)
{
    if (a->service_cidrs != NULL)
        reconciler_stop(&a->service_cidrs->reconciler);
}

void service_cidrs_free(struct service_cidrs *s)
{
    if (s == NULL)
        return;
    self_release(&s->call);
    mem_free(s);
}
