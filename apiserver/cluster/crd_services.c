/* Keeps a local APIService for each served version of a CRD's group, with the label that Kubernetes gives it. Nothing
 * is routed by these objects: they are for clients that list APIServices. core.c starts this after the bootstrap.
 *
 * An APIService without that label, or with a Service, belongs to a user and is left alone. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/reconciler.h"
#include "apiserver/cluster/self.h"
#include "apiserver/request/request.h"
#include "common/kube/automanaged.h"
#include "common/kube/path.h"

#include <inttypes.h>

#define PATH "/apis/apiregistration.k8s.io/v1/apiservices"
#define GATHER_MS 200 /* a chart brings many CRDs at once */
#define RETRY_MS 10000
#define GROUP_PRIORITY 1000
#define VERSION_PRIORITY 100

struct crd_services {
    struct apiserver *api;
    struct reconciler reconciler;
    struct self_call call;
    struct map tried;   /* the names of this round, so that one which is refused holds up no other */
    bool has_failed;    /* in this round */
    uint64_t begins_ms; /* the next round; 0: none is due */
};

static void send(struct crd_services *s, const char *method, struct slice name)
{
    (void)map_put(&s->tried, name, s); /* the name is new */
    buf_reset(&s->call.path);
    buf_append_str(&s->call.path, PATH);
    if (strcmp(method, "POST") != 0)
        kube_path_append(&s->call.path, "/%.*s", SLICE_ARGS(name));
    self_send(&s->call, method);
}

/* `revision` 0: it is new. Groups and versions need no escapes. */
static void write_service(struct crd_services *s, struct slice name, const struct kind *k, int64_t revision)
{
    struct buf *body = &s->call.body;
    buf_reset(body);
    buf_printf(body, "{\"metadata\":{\"name\":\"%s.%s\",", k->version, k->group);
    if (revision != 0)
        buf_printf(body, "\"resourceVersion\":\"%" PRId64 "\",", revision);
    buf_printf(body,
               "\"labels\":{\"" AUTOMANAGED_LABEL "\":\"true\"}},\"spec\":{\"group\":\"%s\",\"version\":\"%s\","
               "\"groupPriorityMinimum\":%d,\"versionPriority\":%d}}",
               k->group, k->version, GROUP_PRIORITY, VERSION_PRIORITY);
    s->call.content_type = revision == 0 ? NULL : "application/merge-patch+json";
    send(s, revision == 0 ? "POST" : "PATCH", name);
}

/* `k` is a kind of its version; NULL: none is served. True if a request was sent. */
static bool mend(struct crd_services *s, const struct cached *o, const struct kind *k)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *service = cached_parse(o, d);
    if (!api_service_is_automanaged(service))
        return false;

    if (k == NULL) {
        buf_reset(&s->call.body);
        buf_printf(&s->call.body, "{\"preconditions\":{\"resourceVersion\":\"%" PRId64 "\"}}", o->revision);
        s->call.content_type = NULL;
        send(s, "DELETE", o->name);
        return true;
    }
    const bool is_right = json_int_at(service, "spec.groupPriorityMinimum", 0) == GROUP_PRIORITY &&
                          json_int_at(service, "spec.versionPriority", 0) == VERSION_PRIORITY;
    if (!is_right)
        write_service(s, o->name, k, o->revision);
    return !is_right;
}

/* Sends at most one request. */
static bool step(struct crd_services *s, const struct cache_page *existing, const struct kind *const *kinds)
{
    SCOPED(map_release) struct map wanted = {0};
    for (const struct kind *const *k = kinds; *k != NULL; k++) {
        SCOPED_TEXT char *name = mem_printf("%s.%s", (*k)->version, (*k)->group);
        if ((*k)->definition != 0)
            (void)map_put(&wanted, slice_str(name), (void *)(uintptr_t)*k); /* any kind of the version will do */
    }

    for (size_t i = 0; i < existing->count; i++) {
        const struct cached *o = existing->objects[i];
        const struct kind *k = map_remove(&wanted, o->name);
        if (!o->deleting && map_get(&s->tried, o->name) == NULL && mend(s, o, k))
            return true;
    }

    const struct map_entry *e;
    for (size_t at = 0; (e = map_next(&wanted, &at)) != NULL;) {
        if (map_get(&s->tried, slice_str(e->key)) == NULL) {
            write_service(s, slice_str(e->key), e->value, 0);
            return true;
        }
    }
    return false;
}

static void look(struct deferred *deferred)
{
    struct crd_services *s = container_of(deferred, struct crd_services, reconciler.pass);
    struct watch_cache *services = api_cache_of(s->api, &kind_apiservice);
    const uint64_t now_ms = clock_monotonic_ms(&s->api->env->clock);
    const bool has_crds = reconciler_watch(&s->reconciler, 0, api_cache_of(s->api, &kind_customresourcedefinition));
    const bool has_services = reconciler_watch(&s->reconciler, 1, services);
    if (s->call.open)
        return;
    if (s->begins_ms == 0)
        s->begins_ms = now_ms + GATHER_MS;
    if (now_ms < s->begins_ms) {
        reconciler_wake_after(&s->reconciler, s->begins_ms - now_ms);
        return;
    }

    struct cache_page page;
    const struct kind *const *kinds = definitions_kinds(s->api);
    if (!has_crds || !has_services || definitions_served(s->api) == 0 ||
        !watch_cache_page(services, &(struct selection){.namespace = {NULL, 0}}, SLICE(""), 0, &page)) {
        reconciler_wake_after(&s->reconciler, CACHE_RETRY_MS);
        return;
    }
    const bool has_sent = step(s, &page, kinds);
    cache_page_release(&page);
    if (has_sent)
        return;

    s->begins_ms = s->has_failed ? now_ms + RETRY_MS : 0;
    if (s->tried.size > 0) /* those may have changed again meanwhile */
        reconciler_wake(&s->reconciler);
    s->has_failed = false;
    map_release(&s->tried);
    s->tried = (struct map){0};
}

/* With 404 and 409, another API server was first. */
static void written(struct self_call *call, int http_status, struct slice body)
{
    struct crd_services *s = container_of(call, struct crd_services, call);
    if (http_status >= 300 && http_status != 404 && http_status != 409) {
        s->has_failed = true;
        log_warn(s->api->env->log, "cannot write the APIService of a CRD", "path=%s code=%d why=%.*s", call->path.data,
                 http_status, (int)MIN(body.size, (size_t)200), body.data);
    }
    reconciler_wake(&s->reconciler);
}

void crd_services_start(struct apiserver *a)
{
    struct crd_services *s = a->crd_services = NEW(struct crd_services);
    s->api = a;
    self_init(&s->call, a, written);
    reconciler_start(&s->reconciler, &a->env->loop, look);
}

void crd_services_stop(struct apiserver *a)
{
    if (a->crd_services != NULL)
        reconciler_stop(&a->crd_services->reconciler);
}

void crd_services_free(struct crd_services *s)
{
    if (s == NULL)
        return;
    map_release(&s->tried);
    self_release(&s->call);
    mem_free(s);
}
