/* Probes aggregated servers. Every replica calls each server as its proxy would, writes the APIService's Available
 * condition, and keeps the server's discovery documents.
 *
 *   idle ──probe is due──▶ resources ──▶ OpenAPI 3 ──once a minute──▶ OpenAPI 2 ──▶ idle
 *
 * A probe needs an endpoint or an ExternalName. The Service, its port and its endpoints are checked every second, which
 * takes microseconds. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/reconciler.h"
#include "apiserver/cluster/self.h"
#include "apiserver/kinds/custom_kinds.h"
#include "apiserver/proxy/extension_openapi.h"
#include "apiserver/proxy/service_target.h"
#include "apiserver/request/request.h"
#include "common/env/clock.h"
#include "common/http/http_dial.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/crypto/tls.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PATH "/apis/apiregistration.k8s.io/v1/apiservices/"
#define LOOK_MS 1000
#define ASK_AGAIN_MS 10000 /* for an available server */
#define ASK_SOON_MS 2000   /* for an unavailable server */
#define ASK_TIMEOUT_MS 5000
#define PROBE_TRIES 5             /* as in Kubernetes; each chooses an endpoint, so one bad replica is no outage */
#define OPENAPI_V2_AGAIN_MS 60000 /* the document is large, and few read it */

enum requesting { ASKS_NOTHING, ASKS_RESOURCES, ASKS_OPENAPI, ASKS_OPENAPI_V2 };

/* The state of one aggregated server. */
struct probed {
    struct extension e;
    struct extensions *all;
    int64_t revision;       /* mod revision of the object as it was read */
    uint64_t round;         /* the last scan that saw it */
    bool gone;              /* deleted; the call in flight must complete first */
    struct verdict verdict; /* without a reason: no result yet */
    bool counted_down;      /* the latest change to unavailable is counted */
    unsigned failures;      /* consecutive failed probes that have not changed the verdict */
    uint64_t due_ms;        /* when to probe again; 0: at once */
    enum requesting requesting;
    enum requesting next; /* the call to make at the next scan */
    uint64_t openapi_v2_due_ms;
    struct dial_target to;
    char *path;
    struct http_dial dial;
};

struct extensions {
    struct apiserver *api;
    struct reconciler reconciler;
    struct self_call call;
    struct probed *list[EXTENSIONS_MAX];
    size_t count;
    uint64_t seen, round; /* watch_cache_changes at the last scan */
    bool stopped;
};

static struct watch_cache *cache_of(const struct extensions *s)
{
    return s->api->caches[kinds_index(&kind_apiservice)];
}

/* --- registered APIServices --- */

static void probed_free(struct probed *t)
{
    extension_release(&t->e);
    mem_free(t->path);
    mem_free(t);
}

static struct probed *find(const struct extensions *s, struct slice name)
{
    for (size_t i = 0; i < s->count; i++)
        if (slice_is(name, s->list[i]->e.name))
            return s->list[i];
    return NULL;
}

static void make_tls(struct probed *t)
{
    const struct apiserver *a = t->all->api;
    struct err why;
    const struct tls_options o = {
        .certificate_file = a->proxy_certificate_file,
        .key_file = a->proxy_key_file,
        .authorities = buf_slice(&t->e.ca_bundle),
        .system_authorities = t->e.ca_bundle.size == 0,
        .verify = t->e.insecure ? TLS_VERIFY_NONE : TLS_VERIFY_PEER,
    };
    if (tls_new(&o, &t->e.tls, &why) != 0)
        log_warn(a->env->log, "an aggregated server is unreachable", "name=%s why=\"%s\"", t->e.name, why.message);
}

/* Keeps the server's discovery documents, because every condition update changes the APIService. */
static void take(struct probed *t, struct extension *now)
{
    struct extension old = t->e;
    t->e = *now;
    t->e.resources = old.resources;
    t->e.openapi = old.openapi;
    t->e.openapi_v2 = old.openapi_v2;
    t->e.openapi_v2_hash = old.openapi_v2_hash;
    old.resources = old.openapi = (struct buf){0};
    old.openapi_v2 = NULL;
    extension_release(&old);
    make_tls(t);
}

static void see(struct extensions *s, const struct cached *o)
{
    struct probed *t = find(s, o->name);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    struct extension e;
    if (t == NULL && memmem(o->json->data, o->json->size, "\"service\"", strlen("\"service\"")) == NULL)
        return; /* a local one, of which there may be hundreds */
    if (t != NULL && (t->revision == o->revision || t->requesting != ASKS_NOTHING)) {
        t->round = s->round; /* a call in flight still uses it, so it is read again after the call */
    } else if (json_parse(d, bytes_slice(o->json), &tree, NULL) == 0 && extension_read(tree, &e)) {
        if (t == NULL && s->count == EXTENSIONS_MAX) {
            log_warn(s->api->env->log, "too many aggregated servers", "name=%s served=%d", e.name, EXTENSIONS_MAX);
            extension_release(&e);
        } else {
            if (t == NULL)
                t = s->list[s->count++] = NEW(struct probed);
            t->all = s;
            take(t, &e);
            t->revision = o->revision;
            t->round = s->round;
        }
    }
}

static void forget_gone(struct extensions *s)
{
    size_t n = 0;
    for (size_t i = 0; i < s->count; i++) {
        struct probed *t = s->list[i];
        t->gone = t->round != s->round;
        if (t->gone && t->requesting == ASKS_NOTHING)
            probed_free(t);
        else
            s->list[n++] = t;
    }
    s->count = n;
}

static void see_all(struct extensions *s)
{
    struct selection all = {.namespace = {NULL, 0}};
    struct cache_page page;
    uint64_t changes = watch_cache_changes(cache_of(s));
    if (changes == s->seen || !watch_cache_page(cache_of(s), &all, SLICE(""), 0, &page))
        return;
    s->seen = changes;
    s->round++;
    for (size_t i = 0; i < page.count; i++)
        see(s, page.objects[i]);
    cache_page_release(&page);
    forget_gone(s);
}

void extensions_consult(struct api_request *r)
{
    see_all(r->api->extensions);
    basis_range(&r->basis, cache_of(r->api->extensions), SLICE(""), BASIS_WIDE);
}

const struct extension *extensions_find(const struct apiserver *a, struct slice path)
{
    const struct extensions *s = a->extensions;
    for (size_t i = 0; i < s->count; i++)
        if (!s->list[i]->gone && extension_has(&s->list[i]->e, path))
            return &s->list[i]->e;
    return NULL;
}

static int version_order(const struct extension *p, const struct extension *q)
{
    SCOPED_TEXT char *a = mem_slice_dup(p->version), *b = mem_slice_dup(q->version);
    return custom_version_order(a, b);
}

static int by_rank(const void *a, const void *b)
{
    const struct extension *p = *(const struct extension *const *)a, *q = *(const struct extension *const *)b;
    if (p->group_rank != q->group_rank)
        return p->group_rank > q->group_rank ? -1 : 1;
    int order = slice_compare(p->group, q->group);
    if (order == 0 && p->version_rank != q->version_rank)
        return p->version_rank > q->version_rank ? -1 : 1;
    return order != 0 ? order : version_order(p, q);
}

size_t extensions_list(const struct apiserver *a, const struct extension **ret)
{
    const struct extensions *s = a->extensions;
    size_t n = 0;
    for (size_t i = 0; i < s->count; i++)
        if (!s->list[i]->gone)
            ret[n++] = &s->list[i]->e;
    qsort(ret, n, sizeof *ret, by_rank);
    return n;
}

/* --- its server is asked --- */

/* Omits and logs a document that is too large, alone or together with the others. */
static void take_openapi_v2(struct probed *t, struct slice document)
{
    size_t all = 0;
    uint64_t hash = hash_bytes(document);
    const char *why = NULL;
    if (t->e.openapi_v2_hash == hash)
        return;
    if (document.size >= EXTENSION_OPENAPI_BYTES_MAX)
        why = "it is too large";
    else if (extension_take_openapi_v2(&t->e, document) != 0)
        why = "it is not a valid OpenAPI document";
    for (size_t i = 0; i < t->all->count; i++)
        all += t->all->list[i]->e.openapi_v2 == NULL ? 0 : t->all->list[i]->e.openapi_v2->size;
    if (why == NULL && all > EXTENSIONS_OPENAPI_BYTES_MAX)
        why = "the documents of all aggregated servers together are too large";
    if (why != NULL) {
        bytes_unref(t->e.openapi_v2);
        t->e.openapi_v2 = NULL;
        log_warn(t->all->api->env->log, "omitting the OpenAPI 2 document of an aggregated server", "name=%s why=\"%s\"",
                 t->e.name, why);
    }
    t->e.openapi_v2_hash = hash;
}

static enum requesting after(const struct probed *t, enum requesting requested, bool good, uint64_t now)
{
    if (requested == ASKS_RESOURCES && good)
        return ASKS_OPENAPI;
    return requested == ASKS_OPENAPI && now >= t->openapi_v2_due_ms ? ASKS_OPENAPI_V2 : ASKS_NOTHING;
}

static void answered(struct http_dial *dial, int status, const struct err *why)
{
    struct probed *t = dial->data;
    struct extensions *s = t->all;
    enum requesting requested = t->requesting;
    bool good = status == 0 && dial->http_status >= 200 && dial->http_status < 300;
    uint64_t now = clock_monotonic_ms(&s->api->env->clock);
    t->requesting = ASKS_NOTHING;
    s->api->ops_open--;
    if (s->stopped) {
        loop_defer(&s->api->env->loop, &s->api->finish);
        return;
    }
    s->seen = UINT64_MAX; /* its object may have changed meanwhile */
    const bool retries = requested == ASKS_RESOURCES && !good && t->e.available && t->failures + 1 < PROBE_TRIES;
    t->failures = retries ? t->failures + 1 : 0;
    if (retries) { /* the probe stays due */
        reconciler_wake(&s->reconciler);
        return;
    }
    if (requested == ASKS_OPENAPI) {
        if (!good || extension_take_openapi(&t->e, dial->body) != 0)
            buf_reset(&t->e.openapi);
    } else if (requested == ASKS_OPENAPI_V2) {
        if (good)
            take_openapi_v2(t, dial->body);
        t->openapi_v2_due_ms = now + (good ? OPENAPI_V2_AGAIN_MS : 0);
    } else if (good) {
        verdict_set(&t->verdict, "Passed", "all checks passed");
        if (extension_take_resources(&t->e, dial->body) != 0)
            log_warn(s->api->env->log, "cannot read the discovery document of an aggregated server", "name=%s",
                     t->e.name);
    } else if (status == 0) {
        verdict_set(&t->verdict, "FailedDiscoveryCheck",
                    "failing or missing response from https://%s%s: bad status from https://%s%s: %d", t->to.address,
                    t->path, t->to.address, t->path, dial->http_status);
    } else {
        verdict_set(&t->verdict, "FailedDiscoveryCheck", "failing or missing response from https://%s%s: %s",
                    t->to.address, t->path, why->message);
    }
    t->next = after(t, requested, good, now);
    t->due_ms = now + (t->verdict.available ? ASK_AGAIN_MS : ASK_SOON_MS);
    reconciler_wake(&s->reconciler);
}

static void ask(struct probed *t, enum requesting what)
{
    /* Uses a user with all permissions, so that the server's authorizer does not reject the probe. */
    static const struct http_header headers[] = {{SLICE("Accept"), SLICE("application/json")},
                                                 {SLICE("Connection"), SLICE("close")},
                                                 {SLICE("X-Remote-User"), SLICE("system:kube-aggregator")},
                                                 {SLICE("X-Remote-Group"), SLICE("system:masters")}};
    struct apiserver *a = t->all->api;
    mem_free(t->path);
    t->path = what == ASKS_OPENAPI ? mem_strdup("/openapi/v3")
              : what == ASKS_OPENAPI_V2
                  ? mem_strdup("/openapi/v2")
                  : mem_printf("/apis/%.*s/%.*s", SLICE_ARGS(t->e.group), SLICE_ARGS(t->e.version));
    (void)tls_refresh(t->e.tls, NULL); /* after an error the previous certificates stay in use */
    t->requesting = what;
    t->next = ASKS_NOTHING;
    t->dial = (struct http_dial){.env = a->env,
                                 .address = t->to.address,
                                 .allows = t->to.allows,
                                 .tls = t->e.tls,
                                 .server_name = t->e.server_name,
                                 .method = "GET",
                                 .target = slice_str(t->path),
                                 .headers = headers,
                                 .header_count = ARRAY_LEN(headers),
                                 .body_max = what == ASKS_OPENAPI_V2 ? EXTENSION_OPENAPI_BYTES_MAX : 0,
                                 .timeout_ms = ASK_TIMEOUT_MS,
                                 .answered = answered,
                                 .data = t};
    a->ops_open++;
    http_dial_start(&t->dial);
}

static void check_availability(struct probed *t)
{
    struct verdict v;
    if (t->requesting != ASKS_NOTHING)
        return;
    if (t->e.tls == NULL) {
        verdict_set(&t->verdict, "FailedDiscoveryCheck",
                    "cannot load the APIService's caBundle or this apiserver's proxy client certificate");
    } else if (!extension_address(t->all->api, &t->e, &t->to, &v)) {
        t->verdict = v.reason == NULL ? t->verdict : v;
        t->due_ms = 0;
    } else if (t->next != ASKS_NOTHING) {
        ask(t, t->next);
    } else if (clock_monotonic_ms(&t->all->api->env->clock) >= t->due_ms) {
        ask(t, ASKS_RESOURCES);
    }
}

/* --- its condition --- */

static void write_condition(struct probed *t)
{
    struct extensions *s = t->all;
    struct cached *o;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL, *conditions = NULL;
    char version[24];
    if (t->verdict.reason != NULL && !s->call.open && s->api->bootstrapped &&
        watch_cache_get(cache_of(s), slice_str(t->e.name), &o) == CACHE_FOUND &&
        json_parse(d, bytes_slice(o->json), &tree, NULL) == 0 && json_at(tree, "spec.service") != NULL)
        conditions = verdict_conditions(d, tree, &t->verdict, clock_wall_ms(&s->api->env->clock));
    if (conditions != NULL) {
        struct json *patch = json_new_object(d);
        (void)snprintf(version, sizeof version, "%" PRId64, o->revision); /* fits */
        json_set_str(d, json_ensure_object(d, patch, "metadata"), "resourceVersion", version);
        json_set(d, json_ensure_object(d, patch, "status"), "conditions", conditions);
        buf_reset(&s->call.path);
        buf_printf(&s->call.path, PATH "%s/status", t->e.name);
        buf_reset(&s->call.body);
        json_print(patch, &s->call.body);
        s->call.content_type = "application/merge-patch+json";
        self_send(&s->call, "PATCH");
    }
}

static void written(struct self_call *call, int http_status, struct slice body)
{
    struct extensions *s = container_of(call, struct extensions, call);
    if (http_status != 200 && http_status != 404 && http_status != 409) /* 409: another apiserver was first */
        log_warn(s->api->env->log, "cannot write the condition of an APIService", "path=%.*s code=%d why=%.*s",
                 SLICE_ARGS(buf_slice(&s->call.path)), http_status, (int)MIN(body.size, (size_t)200), body.data);
    /* The next scan sees the result. */
}

/* --- metrics --- */

static void count_outage(struct probed *t)
{
    const bool down = t->verdict.reason != NULL && !t->verdict.available;
    if (down && !t->counted_down) {
        SCOPED_TEXT char *name = mem_printf("aggregator_unavailable_apiservice_total{name=\"%s\",reason=\"%s\"}",
                                            t->e.name, t->verdict.reason);
        metric_add(metrics_counter(t->all->api->metrics, name, "Times that an APIService became unavailable."), 1);
    }
    t->counted_down = down;
}

void extensions_print_metrics(const struct apiserver *a, struct buf *out)
{
    const struct extensions *s = a->extensions;
    buf_append_str(out,
                   "# HELP aggregator_unavailable_apiservice 1 if the APIService's server is unavailable, else 0.\n"
                   "# TYPE aggregator_unavailable_apiservice gauge\n");
    for (size_t i = 0; i < s->count; i++)
        if (!s->list[i]->gone && s->list[i]->verdict.reason != NULL)
            buf_printf(out, "aggregator_unavailable_apiservice{name=\"%s\"} %d\n", s->list[i]->e.name,
                       !s->list[i]->verdict.available);
}

/* --- looks --- */

static void look(struct deferred *deferred)
{
    struct extensions *s = container_of(deferred, struct extensions, reconciler.pass);
    bool joined = reconciler_watch(&s->reconciler, 0, cache_of(s));
    see_all(s);
    for (size_t i = 0; i < s->count; i++) {
        if (s->list[i]->gone)
            continue;
        check_availability(s->list[i]);
        count_outage(s->list[i]);
        write_condition(s->list[i]);
    }
    if (s->count > 0 || !joined) /* else the watcher wakes us */
        reconciler_wake_after(&s->reconciler, LOOK_MS);
}

void extensions_start(struct apiserver *a)
{
    struct extensions *s = NEW(struct extensions);
    s->api = a;
    s->seen = UINT64_MAX;
    self_init(&s->call, a, written);
    a->extensions = s;
    reconciler_start(&s->reconciler, &a->env->loop, look);
}

void extensions_stop(struct apiserver *a)
{
    struct extensions *s = a->extensions;
    s->stopped = true;
    reconciler_stop(&s->reconciler);
    for (size_t i = 0; i < s->count; i++)
        if (s->list[i]->requesting != ASKS_NOTHING)
            http_dial_cancel(&s->list[i]->dial);
}

void extensions_free(struct extensions *s)
{
    for (size_t i = 0; i < s->count; i++)
        probed_free(s->list[i]);
    self_release(&s->call);
    mem_free(s);
}
