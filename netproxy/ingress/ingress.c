/* The driver of the ingress controller: informers → model → files or commands → engine. Passes run one at a time,
 * at most every INGRESS_SETTLE_MS.
 *
 *   changed ──▶ settle ──▶ pass ──▶ engine: load, if backends, ports or certificates changed, or slots ran out
 *                                           update, if only rules or pods changed
 *
 * A pass reads all Ingresses, and the Services and EndpointSlices that they refer to. Changes of other objects start
 * no pass. If HAProxy rejects a load, passes check parts of a snapshot (quarantine.h) until it can be loaded. */
#include "common/base.h"

#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/informer.h"
#include "common/crypto/pki.h"
#include "common/crypto/tls.h"
#include "netproxy/ingress/certificates.h"
#include "netproxy/ingress/engine.h"
#include "netproxy/ingress/gateway_caches.h"
#include "netproxy/ingress/ingress.h"
#include "netproxy/ingress/last_good.h"
#include "netproxy/ingress/nodes.h"
#include "netproxy/ingress/quarantine.h"
#include "netproxy/ingress/references.h"
#include "netproxy/ingress/reports.h"
#include "netproxy/ingress/sites.h"
#include "netproxy/ingress/status_writer.h"

#include <stdio.h>

#define RESUME_RETRY_MS 5000
#define COMMAND_BYTES_MAX (1 << 20) /* beyond it, a load is faster */
#define SERVICE_LABEL SLICE("kubernetes.io/service-name")

enum watched {
    WATCHED_INGRESSES,
    WATCHED_CLASSES,
    WATCHED_SERVICES,
    WATCHED_SLICES,
    WATCHED_SECRETS,
    WATCHED_NODES,
    WATCHED_COUNT
};

/* EndpointSlices of one Service, for one pass. */
struct sliced {
    struct object **slices;
    size_t count;
};

struct ingress {
    struct env *env;
    struct kube_client *client;
    struct config_options config; /* it owns the strings */
    char *node_name, *default_secret;
    char secret[TLS_SHA256_TEXT];
    struct informer *caches[WATCHED_COUNT];
    unsigned unsynced, open; /* open: informers, engine, status writer */
    struct timer settle;
    struct timer resume;  /* HAProxy must serve even while no pass can run, because the API is unreachable */
    struct mem_pool pool; /* memory for documents */
    struct certificates certificates;
    struct buf own_certificate; /* for hosts without a certificate */
    struct map referenced;      /* Services and Secrets that the last pass looked up */
    struct buf addresses;       /* JSON: the addresses for the status of Ingresses */
    struct buf endpoints;       /* JSON: the nodes, for the Services of Gateways */
    bool addresses_given;
    size_t rank;      /* the number of nodes before this one */
    struct buf frame; /* the loaded main file without backends; empty: the next pass loads */
    struct slots slots;
    struct route_map table; /* as HAProxy has it */
    struct references *references;
    struct engine *engine;
    struct quarantine quarantine;
    struct status_writer *writer;
    struct gateway_caches *gateway_caches;
    bool again;   /* something changed while the engine was busy */
    bool applied; /* HAProxy runs with a configuration from complete lists */
    unsigned retry_ms;
    struct err last; /* why it does not */
    size_t routes, backends, problems;
    uint64_t loads, reports, failures, loaded_ms;
    struct closing close;
};

struct pass {
    struct ingress *owner;
    struct json_doc *doc;
    struct quarantine_input input;
    struct map excluded;
    struct map slices; /* Service → struct sliced * */
    struct model model;
    struct gateways gateways;
};

static void settle_in(struct ingress *n, unsigned ms)
{
    if (!n->close.begun && n->unsynced == 0 && gateway_caches_settled(n->gateway_caches) && !timer_armed(&n->settle))
        loop_timer_start(&n->env->loop, &n->settle, ms);
}

/* --- the model's lookups --- */

static const struct json *view_service(void *arg, struct slice key)
{
    const struct pass *p = arg;
    const struct object *o = map_get(p->input.objects[QUARANTINE_SERVICES], key);
    map_put(&p->owner->referenced, key, p->owner);
    return o == NULL ? NULL : object_tree(o, p->doc);
}

static const struct json *view_slice_next(void *arg, struct slice key, size_t *at)
{
    const struct pass *p = arg;
    const struct sliced *s = map_get(&p->slices, key);
    return s == NULL || *at == s->count ? NULL : object_tree(s->slices[(*at)++], p->doc);
}

/* A Secret may have the same key as a Service, which only causes an extra pass. */
static int view_certificate(void *arg, struct slice key, struct err *reterr)
{
    const struct pass *p = arg;
    map_put(&p->owner->referenced, key, p->owner);
    const int rv = certificates_check(p->input.certificates, key, reterr);
    struct reference other_type;
    if (rv == ERR_NOT_FOUND || references_watch_secret(p->owner->references, key))
        (void)references_get(p->owner->references, REFERENCE_SECRET, key, p->doc, &other_type,
                             NULL); /* for the next pass */
    return rv;
}

static int view_reference(void *arg, enum reference_kind kind, struct slice key, struct reference *ret,
                          struct err *reterr)
{
    const struct pass *p = arg;
    map_put(&p->owner->referenced, key, p->owner);
    return references_get(p->owner->references, kind, key, p->doc, ret, reterr);
}

/* Returns "namespace/name" of the slice's Service; empty: it has none. */
static struct slice service_of(const struct object *slice, struct buf *out)
{
    const struct slice name = slice == NULL ? (struct slice){NULL, 0} : object_label(slice, SERVICE_LABEL);
    buf_reset(out);
    if (name.size > 0)
        buf_printf(out, "%.*s/%.*s", SLICE_ARGS(slice->namespace), SLICE_ARGS(name));
    return buf_slice(out);
}

static void index_slices(struct pass *p)
{
    struct buf text = {0};
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(informer_objects(p->owner->caches[WATCHED_SLICES]), &at)) != NULL;) {
        const struct slice key = service_of(e->value, &text);
        struct sliced *s = map_get(&p->slices, key);
        if (key.size == 0)
            continue;
        if (s == NULL) {
            s = NEW(struct sliced);
            map_put(&p->slices, key, s);
        }
        if ((s->count & (s->count - 1)) == 0) /* full: the capacity is a power of two */
            s->slices = mem_realloc(s->slices, MAX(s->count * 2, (size_t)1) * sizeof(struct object *));
        s->slices[s->count++] = e->value;
    }
    buf_release(&text);
}

static const struct json **trees_of(const struct map *objects, struct json_doc *d, size_t *ret_count)
{
    const struct json **list = mem_alloc((objects->size + 1) * sizeof *list);
    struct map_entry *e;
    *ret_count = 0;
    for (size_t at = 0; (e = map_next(objects, &at)) != NULL;)
        list[(*ret_count)++] = object_tree(e->value, d);
    return list;
}

static const struct json *tree_of(const struct buf *text, struct json_doc *d)
{
    struct json *ret = NULL;
    const int rv = json_parse(d, buf_slice(text), &ret, NULL);
    ASSERT(rv == 0); /* we printed it ourselves */
    return ret;
}

static const enum quarantine_kind quarantine_kinds[GATEWAY_KINDS] = {
    [GATEWAY_CLASSES] = QUARANTINE_GATEWAY_CLASSES,   [GATEWAY_GATEWAYS] = QUARANTINE_GATEWAYS,
    [GATEWAY_HTTP_ROUTES] = QUARANTINE_HTTP_ROUTES,   [GATEWAY_GRPC_ROUTES] = QUARANTINE_GRPC_ROUTES,
    [GATEWAY_TLS_ROUTES] = QUARANTINE_TLS_ROUTES,     [GATEWAY_GRANTS] = QUARANTINE_GRANTS,
    [GATEWAY_TLS_POLICIES] = QUARANTINE_TLS_POLICIES,
};

static void add_gateways(const struct ingress *n, struct pass *p, const struct view *view)
{
    struct gateway_input in = {.addresses = tree_of(&n->addresses, p->doc),
                               .nodes = tree_of(&n->endpoints, p->doc),
                               .http_port = n->config.http_port,
                               .https_port = n->config.https_port,
                               .view = *view,
                               .namespaces = p->input.objects[QUARANTINE_NAMESPACES],
                               .certificates = p->input.certificates,
                               .excluded = &p->excluded};
    for (size_t k = 0; k < GATEWAY_KINDS; k++)
        in.of[k].all = trees_of(p->input.objects[quarantine_kinds[k]], p->doc, &in.of[k].count);
    gateways_make(&in, &p->model, &p->gateways);
    for (size_t k = 0; k < GATEWAY_KINDS; k++)
        mem_free((void *)(uintptr_t)in.of[k].all);
}

static struct quarantine_input live_input(const struct ingress *n)
{
    static const struct map none;
    struct quarantine_input in = {
        .objects = {[QUARANTINE_INGRESSES] = informer_objects(n->caches[WATCHED_INGRESSES]),
                    [QUARANTINE_INGRESS_CLASSES] = informer_objects(n->caches[WATCHED_CLASSES]),
                    [QUARANTINE_NAMESPACES] = gateway_caches_namespaces(n->gateway_caches),
                    [QUARANTINE_SERVICES] = informer_objects(n->caches[WATCHED_SERVICES])},
        .certificates = &n->certificates};
    for (unsigned k = 0; k < GATEWAY_KINDS; k++)
        in.objects[quarantine_kinds[k]] = gateway_caches_of(n->gateway_caches, k);
    for (size_t k = 0; k < QUARANTINE_KINDS; k++)
        in.objects[k] = in.objects[k] == NULL ? &none : in.objects[k];
    return in;
}

static void pass_begin(struct ingress *n, struct pass *p)
{
    struct model_input in = {.view = {view_service, view_slice_next, view_certificate, p, view_reference},
                             .excluded = &p->excluded};
    const struct quarantine_input live = live_input(n);
    *p = (struct pass){.owner = n, .doc = json_doc_new_in(&n->pool), .input = quarantine_input(&n->quarantine, &live)};
    quarantine_exclude(&n->quarantine, &p->input, clock_monotonic_ms(&n->env->clock), &p->excluded);
    map_release(&n->referenced);
    index_slices(p);
    in.ingresses = trees_of(p->input.objects[QUARANTINE_INGRESSES], p->doc, &in.ingress_count);
    in.classes = trees_of(p->input.objects[QUARANTINE_INGRESS_CLASSES], p->doc, &in.class_count);
    model_make(&in, &p->model);
    add_gateways(n, p, &in.view);
    sites_make(&p->model, &p->gateways);
    mem_free((void *)in.ingresses);
    mem_free((void *)in.classes);
    n->routes = p->model.route_count + p->gateways.match_count;
    n->backends = p->model.backends.by_name.size;
    n->problems = p->model.problem_count;
}

static void pass_end(struct pass *p)
{
    struct map_entry *e;
    model_release(&p->model);
    gateways_release(&p->gateways);
    for (size_t at = 0; (e = map_next(&p->slices, &at)) != NULL;) {
        mem_free(((struct sliced *)e->value)->slices);
        mem_free(e->value);
    }
    map_release(&p->slices);
    map_release(&p->excluded);
    json_doc_free(p->doc);
}

static void report(struct ingress *n, const struct pass *p)
{
    const struct findings f = {
        .env = n->env,
        .writer = n->writer,
        .node_name = n->node_name,
        .rank = n->rank,
        .addresses = n->addresses.data,
        .model = &p->model,
        .gateways = &p->gateways,
        .classes = informer_objects(n->caches[WATCHED_CLASSES]),
        .gateway_classes = gateway_caches_of(n->gateway_caches, GATEWAY_CLASSES),
    };
    reports_write(&f, p->model.doc);
}

/* --- loading and updating HAProxy --- */

/* Builds all files that can change only with a load, except the main one. */
static void make_files(const struct pass *p, struct map *ret)
{
    const struct ingress *n = p->owner;
    const struct model *m = &p->model;
    const struct slice usual = certificates_pem(p->input.certificates, slice_str(n->default_secret));
    struct buf name = {0};
    config_files(m, &p->gateways, ret);
    for (size_t i = 0; i < m->certificate_count; i++) {
        const struct slice secret = slice_str(m->certificates[i].secret);
        buf_reset(&name);
        config_certificate_name(secret, &name);
        buf_append_slice(files_add(ret, buf_slice(&name)), certificates_pem(p->input.certificates, secret));
    }
    buf_append_slice(files_add(ret, SLICE(CONFIG_DEFAULT_CERTIFICATE)),
                     usual.size > 0 ? usual : buf_slice(&n->own_certificate));
    buf_release(&name);
}

static void add_changing_files(const struct pass *p, const struct slots *slots, struct map *ret)
{
    config_main(&p->model, &p->gateways, &p->owner->config, slots, files_add(ret, SLICE(CONFIG_MAIN)));
    route_map_print(&p->model.table, files_add(ret, SLICE(ROUTE_MAP_FILE)));
}

static bool runs_with(const struct ingress *n, const struct map *files)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(files, &at)) != NULL;)
        if (!engine_has(n->engine, e->key, buf_slice(e->value)))
            return false;
    return true;
}

static void take_table(struct ingress *n, struct pass *p)
{
    route_map_release(&n->table);
    n->table = p->model.table;
    p->model.table = (struct route_map){.entries = {.entries = NULL}};
}

static void load(struct ingress *n, struct pass *p, struct map *files)
{
    n->loads++;
    n->loaded_ms = clock_monotonic_ms(&n->env->clock);
    slots_lay(&n->slots, &p->model.backends);
    add_changing_files(p, &n->slots, files);
    take_table(n, p);
    engine_load(n->engine, files);
}

static void check(struct ingress *n, const struct pass *p)
{
    struct map files = {.entries = NULL};
    struct slots slots = {.rows = {.entries = NULL}};
    make_files(p, &files);
    slots_lay(&slots, &p->model.backends);
    add_changing_files(p, &slots, &files);
    engine_check(n->engine, &files);
    slots_release(&slots);
}

/* False: the change needs a load. Servers change before the rules that lead to them. */
static bool update(struct ingress *n, struct pass *p)
{
    struct buf commands = {0};
    bool is_possible = slots_change(&n->slots, &p->model.backends, n->config.directory, &commands);
    if (is_possible)
        route_map_changes(&n->table, &p->model.table, n->config.directory, &commands);
    is_possible &= commands.size <= COMMAND_BYTES_MAX;
    if (is_possible && commands.size > 0) {
        struct map files = {.entries = NULL};
        n->reports++;
        add_changing_files(p, &n->slots, &files);
        take_table(n, p);
        engine_update(n->engine, buf_slice(&commands), &files, slots_accepted);
    }
    buf_release(&commands);
    return is_possible;
}

/* Reloads are rate-limited, because each leaves an old process running for a while. */
static void apply(struct ingress *n, struct pass *p)
{
    const uint64_t since_ms = clock_monotonic_ms(&n->env->clock) - n->loaded_ms;
    struct map files = {.entries = NULL};
    struct buf frame = {0};
    config_main(&p->model, &p->gateways, &n->config, NULL, &frame);
    make_files(p, &files);
    if (!slice_equal(buf_slice(&frame), buf_slice(&n->frame)) || !runs_with(n, &files) || !update(n, p)) {
        buf_reset(&n->frame); /* HAProxy has not received the new slots */
        if (n->loads > 0 && since_ms < INGRESS_LOAD_REST_MS) {
            settle_in(n, (unsigned)(INGRESS_LOAD_REST_MS - since_ms));
        } else {
            load(n, p, &files);
            buf_append_slice(&n->frame, buf_slice(&frame));
        }
    }
    files_release(&files);
    buf_release(&frame);
}

static void settle(struct timer *t)
{
    struct ingress *n = container_of(t, struct ingress, settle);
    struct pass p;
    if (engine_busy(n->engine)) {
        n->again = true;
        return;
    }
    if (!gateway_caches_settled(n->gateway_caches))
        return;
    pass_begin(n, &p);
    const bool is_idle = n->quarantine.state == QUARANTINE_IDLE;
    /* A Secret that has only not been listed yet must not close its Ingress. */
    const bool is_complete = !is_idle || !references_are_pending(n->references);
    if (is_idle && is_complete)
        report(n, &p);
    if (n->quarantine.state == QUARANTINE_CHECKING)
        check(n, &p);
    else if (is_complete)
        apply(n, &p);
    pass_end(&p);
    if (is_idle)
        references_sweep(n->references);
}

/* True if the next pass checks another configuration, or loads the one that has passed. */
static bool search_continues(struct ingress *n, int status, const struct err *why)
{
    struct quarantine *q = &n->quarantine;
    if (q->state == QUARANTINE_IDLE && status == ERR_INVALID) {
        const struct quarantine_input live = live_input(n);
        log_warn(n->env->log, "searching for the objects that HAProxy refuses", "reason=\"%s\"", why->message);
        n->failures++;
        buf_reset(&n->frame);
        quarantine_begin(q, &live);
        return true;
    }
    if (q->state == QUARANTINE_CHECKING && (status == 0 || status == ERR_INVALID))
        return quarantine_checked(q, status == 0 ? NULL : why->message, clock_monotonic_ms(&n->env->clock));
    n->again |= q->state != QUARANTINE_IDLE; /* the snapshot is old, and its problems are not reported yet */
    quarantine_end(q);
    return false;
}

static void engine_done(void *arg, int status, const struct err *why)
{
    struct ingress *n = arg;
    if (search_continues(n, status, why)) {
        settle_in(n, 0);
        return;
    }
    if (status == 0) {
        n->applied = true;
        n->last = (struct err){.code = 0};
        n->retry_ms = INGRESS_RETRY_MIN_MS;
        if (n->again)
            settle_in(n, INGRESS_SETTLE_MS);
        n->again = false;
        return;
    }
    n->failures++;
    n->last = *why;
    buf_reset(&n->frame);
    log_error(n->env->log, "cannot update HAProxy; it keeps its previous configuration", "reason=\"%s\" retry_ms=%u",
              why->message, n->retry_ms);
    settle_in(n, n->retry_ms);
    n->retry_ms = MIN(n->retry_ms * 2, (unsigned)INGRESS_RETRY_MAX_MS);
}

static void resume(struct timer *t) { engine_resume(container_of(t, struct ingress, resume)->engine); }

static void engine_resumed(void *arg, const struct err *why)
{
    struct ingress *n = arg;
    if (why == NULL) {
        log_info(n->env->log, "HAProxy serves the last good configuration", "directory=%s", n->config.directory);
    } else {
        n->failures++;
        log_error(n->env->log, "HAProxy failed to start with the last good configuration", "reason=\"%s\" retry_ms=%d",
                  why->message, RESUME_RETRY_MS);
        loop_timer_start(&n->env->loop, &n->resume, RESUME_RETRY_MS);
    }
    if (n->again)
        settle_in(n, 0);
    n->again = false;
}

static void engine_died(void *arg)
{
    struct ingress *n = arg;
    log_error(n->env->log, "HAProxy exited unexpectedly", "retry_ms=%d", INGRESS_RETRY_MIN_MS);
    n->failures++;
    n->applied = false;
    loop_timer_start(&n->env->loop, &n->resume, INGRESS_RETRY_MIN_MS);
    buf_reset(&n->frame);
    settle_in(n, 0);
}

/* --- caches --- */

/* True if only an Ingress's status has changed, to the value that this controller wants. */
static bool is_our_doing(const struct ingress *n, const struct object *old, const struct object *new)
{
    static const char *const paths[] = {"spec", "metadata.annotations", "metadata.deletionTimestamp",
                                        "status.loadBalancer.ingress"};
    struct slice a[ARRAY_LEN(paths)], b[ARRAY_LEN(paths)];
    if (old == NULL || new == NULL || json_pick(bytes_slice(old->json), paths, ARRAY_LEN(paths), a, NULL) != 0 ||
        json_pick(bytes_slice(new->json), paths, ARRAY_LEN(paths), b, NULL) != 0)
        return false;
    for (size_t i = 0; i < 3; i++)
        if (!slice_equal(a[i], b[i]))
            return false;
    return slice_equal(b[3], buf_slice(&n->addresses));
}

static void ingress_changed(void *arg, struct object *old, struct object *new)
{
    if (!is_our_doing(arg, old, new))
        settle_in(arg, INGRESS_SETTLE_MS);
}

static void changed(void *arg, struct object *old, struct object *new)
{
    (void)old, (void)new;
    settle_in(arg, INGRESS_SETTLE_MS);
}

static void others_changed(void *arg) { settle_in(arg, INGRESS_SETTLE_MS); }

static void service_changed(void *arg, struct object *old, struct object *new)
{
    struct ingress *n = arg;
    if (map_get(&n->referenced, slice_str(new != NULL ? new->key : old->key)) != NULL)
        settle_in(n, INGRESS_SETTLE_MS);
}

static void slice_changed(void *arg, struct object *old, struct object *new)
{
    struct ingress *n = arg;
    struct buf text = {0};
    if (map_get(&n->referenced, service_of(old, &text)) != NULL ||
        map_get(&n->referenced, service_of(new, &text)) != NULL)
        settle_in(n, INGRESS_SETTLE_MS);
    buf_release(&text);
}

static void secret_put(struct ingress *n, struct slice key, const struct json *secret)
{
    certificates_put(&n->certificates, key, secret);
    if (map_get(&n->referenced, key) != NULL || slice_is(key, n->default_secret) || n->quarantine.refused.size > 0)
        settle_in(n, INGRESS_SETTLE_MS);
}

static void secret_changed(void *arg, struct object *old, struct object *new)
{
    struct json_doc *d = json_doc_new();
    (void)old; /* the cache keeps no Secrets */
    secret_put(arg, slice_str(new->key), object_tree(new, d));
    json_doc_free(d);
}

static void secret_gone(void *arg, struct slice key) { secret_put(arg, key, NULL); }

static bool keeps_none(const struct object *secret)
{
    (void)secret;
    return true;
}

static void learn_addresses(struct ingress *n)
{
    struct buf addresses = {0};
    nodes_addresses(informer_objects(n->caches[WATCHED_NODES]), n->node_name, &addresses, &n->rank);
    buf_reset(&n->endpoints);
    nodes_endpoints(informer_objects(n->caches[WATCHED_NODES]), &n->endpoints);
    if (!n->addresses_given) {
        buf_reset(&n->addresses);
        buf_append_slice(&n->addresses, buf_slice(&addresses));
    }
    buf_release(&addresses);
}

/* Ignores the frequent status updates of Nodes that change nothing relevant. */
static void node_changed(void *arg, struct object *old, struct object *new)
{
    struct ingress *n = arg;
    if (n->unsynced > 0 || (old != NULL && new != NULL &&nodes_same(old, new)))
        return;
    learn_addresses(n);
    settle_in(n, INGRESS_SETTLE_MS);
}

static void synced(void *arg)
{
    struct ingress *n = arg;
    if (--n->unsynced > 0)
        return;
    learn_addresses(n);
    settle_in(n, 0);
}

static void watch_api(struct ingress *n, const char *node_selector)
{
    const struct informer_options rows[WATCHED_COUNT] = {
        [WATCHED_INGRESSES] = {.path = "/apis/networking.k8s.io/v1/ingresses", .changed = ingress_changed},
        [WATCHED_CLASSES] = {.path = INGRESS_CLASSES, .changed = changed},
        [WATCHED_SERVICES] = {.path = "/api/v1/services", .changed = service_changed},
        [WATCHED_SLICES] = {.path = "/apis/discovery.k8s.io/v1/endpointslices", .changed = slice_changed},
        [WATCHED_SECRETS] = {.path = "/api/v1/secrets",
                             .field_selector = "type=kubernetes.io/tls",
                             .passes = keeps_none,
                             .gone = secret_gone,
                             .changed = secret_changed},
        [WATCHED_NODES] = {.path = "/api/v1/nodes",
                           .label_selector = node_selector[0] == '\0' ? NULL : node_selector,
                           .reduce = nodes_reduce,
                           .changed = node_changed},
    };
    n->unsynced = WATCHED_COUNT;
    for (size_t i = 0; i < WATCHED_COUNT; i++) {
        struct informer_options o = rows[i];
        o.synced = synced;
        o.arg = n;
        n->caches[i] = informer_new(n->client, &o);
    }
    n->gateway_caches = gateway_caches_new(n->env, n->client, others_changed, n);
    n->references = references_new(n->client, &n->certificates, others_changed, n);
    n->open += WATCHED_COUNT + 2;
}

/* --- the component --- */

static int read_own_certificate(const char *certificate, const char *key, struct buf *out, struct err *reterr)
{
    struct buf texts[2] = {{0}};
    int rv = tls_read_pem(certificate, &texts[0], reterr);
    if (rv == 0)
        rv = tls_read_pem(key, &texts[1], reterr);
    if (rv == 0)
        rv = tls_check_own(buf_slice(&texts[0]), buf_slice(&texts[1]), out, reterr);
    buf_release(&texts[0]);
    buf_release(&texts[1]);
    return rv;
}

/* The secret follows from the key, which a restart keeps. So a process that is being replaced still reaches its
 * successor's internal sockets. */
static int own_certificate(struct ingress *n, struct err *reterr)
{
    char *certificate = mem_printf("%s/own.crt", n->config.directory),
         *key = mem_printf("%s/own.key", n->config.directory);
    int rv = read_own_certificate(certificate, key, &n->own_certificate, reterr);
    if (rv != 0 && (rv = pki_make_ca("keelson ingress", clock_wall_ms(&n->env->clock) / 1000, 3650, certificate, key,
                                     reterr)) == 0)
        rv = read_own_certificate(certificate, key, &n->own_certificate, reterr);
    tls_sha256_text(buf_slice(&n->own_certificate), n->secret);
    n->config.secret = n->secret;
    mem_free(certificate);
    mem_free(key);
    return rv;
}

/* Converts "203.0.113.7,lb.example.com" to status.loadBalancer.ingress. */
static void give_addresses(struct ingress *n, struct slice text)
{
    n->addresses_given = text.size > 0;
    buf_append_char(&n->addresses, '[');
    while (text.size > 0) {
        const struct slice one = slice_cut(&text, ',');
        bool is_name = false;
        for (size_t i = 0; i < one.size; i++)
            is_name |= strchr("0123456789.", one.data[i]) == NULL;
        buf_printf(&n->addresses, "%s{\"%s\":", n->addresses.size > 1 ? "," : "", is_name ? "hostname" : "ip");
        json_print_string(one, &n->addresses);
        buf_append_char(&n->addresses, '}');
    }
    buf_append_char(&n->addresses, ']');
}

static void own_texts(struct config_options *c)
{
    const char **const texts[] = {&c->directory,      &c->address,    &c->user,    &c->proxies,
                                  &c->proxy_protocol, &c->access_log, &c->metrics, &c->chroot};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        *texts[i] = mem_strdup(*texts[i]);
}

static void free_all(struct ingress *n)
{
    const struct config_options *c = &n->config;
    const char *const texts[] = {c->directory,      c->address,    c->user,    c->proxies,
                                 c->proxy_protocol, c->access_log, c->metrics, c->chroot};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        mem_free((void *)(uintptr_t)texts[i]);
    certificates_release(&n->certificates);
    quarantine_release(&n->quarantine);
    slots_release(&n->slots);
    route_map_release(&n->table);
    buf_release(&n->endpoints);
    map_release(&n->referenced);
    mem_pool_release(&n->pool);
    buf_release(&n->own_certificate);
    buf_release(&n->addresses);
    buf_release(&n->frame);
    mem_free(n->node_name);
    mem_free(n->default_secret);
    mem_free(n);
}

int ingress_new(struct env *env, const struct ingress_options *o, struct ingress **ret, struct err *reterr)
{
    struct ingress *n = NEW(struct ingress);
    n->env = env;
    n->client = o->client;
    n->config = o->config;
    own_texts(&n->config);
    n->node_name = mem_strdup(o->node_name);
    n->default_secret = mem_strdup(o->certificate);
    n->retry_ms = INGRESS_RETRY_MIN_MS;
    const int rv = own_certificate(n, reterr);
    if (rv != 0) {
        free_all(n);
        return rv;
    }
    give_addresses(n, slice_str(o->addresses));
    timer_init(&n->settle, settle);
    timer_init(&n->resume, resume);
    n->engine = engine_new(&(struct engine_options){.env = env,
                                                    .durable = o->durable,
                                                    .program = o->program,
                                                    .hidden = o->hidden,
                                                    .user = n->config.user,
                                                    .directory = n->config.directory,
                                                    .main_file = CONFIG_MAIN,
                                                    .socket = CONFIG_SOCKET,
                                                    .done = engine_done,
                                                    .resumed = engine_resumed,
                                                    .died = engine_died,
                                                    .arg = n});
    engine_resume(n->engine);
    n->writer = status_writer_new(env, o->client);
    n->open = 2;
    watch_api(n, o->node_selector);
    *ret = n;
    return 0;
}

bool ingress_ready(const struct ingress *n) { return n->applied; }

void ingress_waits(const struct ingress *n, struct buf *out)
{
    if (n->unsynced > 0)
        buf_append_str(out, "Ingresses, Services and Secrets have not been listed yet");
    else
        buf_printf(out, "HAProxy is not running yet%s%s", n->last.code == 0 ? "" : ": ",
                   n->last.code == 0 ? "" : n->last.message);
}

void ingress_metrics(const struct ingress *n, struct buf *out)
{
    buf_printf(out,
               "# TYPE keelson_ingress_routes gauge\nkeelson_ingress_routes %zu\n"
               "# TYPE keelson_ingress_backends gauge\nkeelson_ingress_backends %zu\n"
               "# TYPE keelson_ingress_problems gauge\nkeelson_ingress_problems %zu\n"
               "# TYPE keelson_ingress_refused_objects gauge\nkeelson_ingress_refused_objects %zu\n"
               "# TYPE keelson_ingress_loads_total counter\nkeelson_ingress_loads_total %llu\n"
               "# TYPE keelson_ingress_pod_changes_total counter\nkeelson_ingress_pod_changes_total %llu\n"
               "# TYPE keelson_ingress_failures_total counter\nkeelson_ingress_failures_total %llu\n",
               n->routes, n->backends, n->problems, n->quarantine.refused.size, (unsigned long long)n->loads,
               (unsigned long long)n->reports, (unsigned long long)n->failures);
}

static void part_closed(void *arg)
{
    struct ingress *n = arg;
    if (--n->open > 0)
        return;
    const struct closing closing = n->close;
    free_all(n);
    closing_end(closing);
}

void ingress_close(struct ingress *n, void (*closed)(void *arg), void *arg)
{
    closing_begin(&n->close, closed, arg);
    loop_timer_stop(&n->env->loop, &n->settle);
    loop_timer_stop(&n->env->loop, &n->resume);
    engine_close(n->engine, part_closed, n);
    status_writer_close(n->writer, part_closed, n);
    gateway_caches_close(n->gateway_caches, part_closed, n);
    references_close(n->references, part_closed, n);
    for (size_t i = 0; i < WATCHED_COUNT; i++)
        informer_close(n->caches[i], part_closed, n);
}
