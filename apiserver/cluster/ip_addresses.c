/* Repairs the IPAddress objects of Services. A Service's transaction writes them, so they differ only after an upgrade,
 * a rollback or a manual change.
 *
 *   idle ──timer, or the kind is served──▶ IPAddresses (delete stale ones) ──▶ Services (create missing ones) ──▶ idle */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/reconciler.h"
#include "apiserver/cluster/self.h"
#include "apiserver/request/request.h"
#include "common/kube/client/share.h"
#include "common/mem.h"

#include <inttypes.h>

#define COLLECTION "/apis/networking.k8s.io/v1/ipaddresses"

struct ip_addresses {
    struct apiserver *api;
    struct reconciler reconciler;
    struct self_call call;
    const struct kind *walking;
    struct buf next; /* the key from which the walk continues */
    size_t family;   /* index into clusterIPs of the Service at `next` */
};

static struct watch_cache *cache_of(const struct ip_addresses *s, const struct kind *k)
{
    return s->api->caches[kinds_index(k)];
}

bool ip_address_is_managed(const struct cached *o)
{
    return slice_is(cached_label(o, SLICE(IP_MANAGED_BY)), IP_ALLOCATOR);
}

/* Returns false if the Service has no valid address at that index. */
static bool cluster_ip(const struct json *service, size_t at, char text[IP_TEXT_MAX])
{
    struct ip address;
    if (!ip_read(json_string(json_element(json_at(service, "spec.clusterIPs"), at)), &address))
        return false;
    ip_print(&address, text);
    return true;
}

static bool is_stale(const struct ip_addresses *s, const struct cached *o, struct json_doc *d)
{
    if (!ip_address_is_managed(o) || o->revision > watch_cache_revision(cache_of(s, &kind_service)))
        return false;
    const struct json *parent = json_at(cached_parse(o, d), "spec.parentRef");
    char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(json_string_at(parent, "namespace")),
                           SLICE_ARGS(json_string_at(parent, "name")));
    struct cached *found;
    const enum cache_result result = watch_cache_get(cache_of(s, &kind_service), slice_str(key), &found);
    const struct json *service = cached_parse(found, d);
    mem_free(key);
    char text[IP_TEXT_MAX];
    for (size_t i = 0; i < IP_FAMILIES; i++)
        if (cluster_ip(service, i, text) && slice_is(o->name, text))
            return false;
    return result == CACHE_FOUND ||
           (result == CACHE_ABSENT && watch_cache_damaged(cache_of(s, &kind_service))->size == 0);
}

static void delete_if_stale(struct ip_addresses *s, const struct cached *o, struct json_doc *d)
{
    if (!is_stale(s, o, d))
        return;
    buf_printf(&s->call.path, COLLECTION "/%.*s", SLICE_ARGS(o->name));
    buf_printf(&s->call.body, "{\"preconditions\":{\"resourceVersion\":\"%" PRId64 "\"}}", o->revision);
    self_send(&s->call, "DELETE");
}

static void create_if_missing(struct ip_addresses *s, const struct cached *service, struct json_doc *d)
{
    char text[IP_TEXT_MAX];
    struct cached *address;
    if (!cluster_ip(cached_parse(service, d), s->family, text) ||
        watch_cache_get(cache_of(s, &kind_ipaddress), slice_str(text), &address) != CACHE_ABSENT)
        return;
    buf_append_str(&s->call.path, COLLECTION);
    ip_address_print(&(struct service_address){slice_str(text), service->namespace, service->name}, NULL, 0,
                     &s->call.body);
    self_send(&s->call, "POST");
}

/* Checks one address. Returns false at the end of the walked kind. */
static bool step(struct ip_addresses *s)
{
    struct cache_page page;
    if (!watch_cache_page(cache_of(s, s->walking), &(struct selection){0}, buf_slice(&s->next), 1, &page) ||
        page.count == 0) {
        mem_free(page.objects);
        return false;
    }
    struct cached *o = page.objects[0];
    struct json_doc *d = json_doc_new();
    buf_reset(&s->call.path);
    buf_reset(&s->call.body);
    (s->walking == &kind_service ? create_if_missing : delete_if_stale)(s, o, d);
    s->family = s->walking == &kind_service ? (s->family + 1) % IP_FAMILIES : 0;
    buf_reset(&s->next);
    buf_append_slice(&s->next, cached_key(o));
    if (s->family == 0)
        buf_append_char(&s->next, '\1'); /* sorts before every longer key */
    json_doc_free(d);
    cached_unref(o);
    mem_free(page.objects);
    return true;
}

static void pass(struct deferred *deferred)
{
    struct ip_addresses *s = container_of(deferred, struct ip_addresses, reconciler.pass);
    if (s->call.open || !release_serves(&s->api->release, kind_ipaddress.since))
        return;
    if (!watch_cache_synced(cache_of(s, &kind_service)) || !watch_cache_synced(cache_of(s, &kind_ipaddress))) {
        reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
        return;
    }
    for (const struct share share = share_begin(s->api->env); !s->call.open;) {
        if (share_is_over(&share)) {
            reconciler_wake(&s->reconciler);
            return;
        }
        if (step(s))
            continue;
        buf_reset(&s->next);
        s->family = 0;
        s->walking = s->walking == &kind_service ? &kind_ipaddress : &kind_service;
        if (s->walking == &kind_ipaddress) {
            reconciler_wake_after(&s->reconciler, s->api->repair_ms);
            return;
        }
    }
}

static void written(struct self_call *call, int status, struct slice body)
{
    struct ip_addresses *s = container_of(call, struct ip_addresses, call);
    if (status >= 300 && status != 404 && status != 409) /* those two: another API server was first */
        log_warn(s->api->env->log, "cannot repair an IPAddress", "path=%s code=%d why=%.*s", call->path.data, status,
                 (int)MIN(body.size, (size_t)200), body.data);
    reconciler_wake(&s->reconciler);
}

void ip_addresses_start(struct apiserver *a)
{
    struct ip_addresses *s = a->ip_addresses = NEW(struct ip_addresses);
    s->api = a;
    s->walking = &kind_ipaddress;
    self_init(&s->call, a, written);
    reconciler_start(&s->reconciler, &a->env->loop, pass);
}

void ip_addresses_wake(struct apiserver *a)
{
    if (a->ip_addresses != NULL)
        reconciler_wake(&a->ip_addresses->reconciler);
}

void ip_addresses_stop(struct apiserver *a)
{
    if (a->ip_addresses != NULL)
        reconciler_stop(&a->ip_addresses->reconciler);
}

void ip_addresses_free(struct ip_addresses *s)
{
    if (s == NULL)
        return;
    self_release(&s->call);
    buf_release(&s->next);
    mem_free(s);
}
