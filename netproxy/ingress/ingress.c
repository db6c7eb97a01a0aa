/* The driver of the ingress controller: informers → model → files or commands → engine. Passes run one at a time,
 * at most every INGRESS_SETTLE_MS.
 *
 *   changed ──▶ settle ──▶ pass ──▶ engine: update, if only rules, pods or servers' certificates changed
 *                                           load, for other changes
 *
 * A pass reads all Ingresses, and the Services and EndpointSlices that they refer to. Changes of other objects start
 * no pass. If HAProxy rejects a load, passes check parts of a snapshot (quarantine.h) until it can be loaded.
 *
 * Guards do not wait for a load. The running process gets them before it, between failed loads, and during a search. */
#include "common/base.h"

#include "common/backoff.h"
#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/informer.h"
#include "common/crypto/pki.h"
#include "common/crypto/tls.h"
#include "netproxy/ingress/haproxy/certificate_lists.h"
#include "netproxy/ingress/haproxy/engine.h"
#include "netproxy/ingress/gateway/gateway_caches.h"
#include "netproxy/ingress/ingress.h"
#include "netproxy/ingress/haproxy/last_good.h"
#include "netproxy/ingress/status/nodes.h"
#include "netproxy/ingress/pass.h"
#include "netproxy/ingress/quarantine.h"
#include "netproxy/ingress/status/reports.h"
#include "netproxy/ingress/status/status_writer.h"

#include <stdio.h>

#define RESUME_RETRY_MS 5000
#define RECHECK_MIN_MS 1000 /* until refused objects are checked again; it doubles with each check */
#define RECHECK_MAX_MS 300000
#define COMMAND_BYTES_MAX (1 << 20) /* beyond it, a load is faster */

enum watched {
    WATCHED_INGRESSES,
    WATCHED_CLASSES,
    WATCHED_SERVICES,
    WATCHED_SLICES,
    WATCHED_SECRETS,
    WATCHED_NODES,
    WATCHED_CLAIMS,
    WATCHED_NAMESPACES,
    WATCHED_COUNT
};

struct ingress {
    struct env *env;
    struct kube_client *client;
    struct config_options config; /* it owns the strings */
    char *node_name, *default_secret;
    char secret[TLS_SHA256_TEXT];
    struct informer *caches[WATCHED_COUNT];
    unsigned unsynced, open; /* open: informers, engine, status writer, a running pass */
    struct timer settle;
    struct timer rest;    /* no load starts while it runs */
    struct timer recheck; /* for the refused objects */
    unsigned recheck_ms;
    bool is_recheck_due;
    struct timer resume;  /* HAProxy must serve even while no pass can run, because the API is unreachable */
    struct mem_pool pool; /* memory for the documents of passes */
    struct pass pass;
    struct work job;
    bool is_passing;
    bool is_live;          /* the latest pass has read the caches, and not the snapshot of a search */
    bool has_changes;      /* since the last such pass began */
    bool lacks_references; /* the pass began before all of them were listed */
    struct map touched;    /* keys that have changed during the pass, and that it may look up */
    struct certificates certificates;
    struct buf own_certificate; /* for hosts without a certificate */
    struct map referenced;      /* Services and Secrets that the last pass looked up */
    struct buf addresses;       /* JSON: the addresses for the status of Ingresses */
    struct buf endpoints;       /* JSON: the nodes, for the Services of Gateways */
    bool addresses_given;
    size_t rank;      /* the number of nodes before this one */
    struct buf frame; /* the loaded main file without backends; empty: the next pass loads */
    struct servers servers;
    struct route_map table;                                    /* as HAProxy has it */
    struct route_map guards;                                   /* from the last complete pass over the caches */
    struct route_map sent_guards;                              /* as HAProxy has them; empty: they are unknown */
    enum { GUARDS_UNSENT, GUARDS_SENDING, GUARDS_SENT } ahead; /* guards that precede the next load */
    struct certificate_lists lists;
    struct references *references;
    struct record_keeper *keeper;
    struct engine *engine;
    struct quarantine quarantine;
    struct status_writer *writer;
    struct gateway_caches *gateway_caches;
    bool again;   /* something changed during a pass, or while the engine was busy */
    bool applied; /* HAProxy runs with a configuration from complete lists */
    unsigned retry_ms;
    struct err last; /* why it does not */
    size_t routes, backends, problems;
    uint64_t loads, reports, failures;
    struct closing close;
};

static void settle_in(struct ingress *n, unsigned ms)
{
    if (!n->close.begun && n->unsynced == 0 && gateway_caches_settled(n->gateway_caches) && !timer_armed(&n->settle))
        loop_timer_start(&n->env->loop, &n->settle, ms);
}

static void note_change(struct ingress *n)
{
    n->has_changes = true;
    settle_in(n, INGRESS_SETTLE_MS);
}

static const struct json *tree_of(const struct buf *text, struct json_doc *d)
{
    struct json *ret = NULL;
    const int rv = json_parse(d, buf_slice(text), &ret, NULL);
    ASSERT(rv == 0); /* we printed it ourselves */
    return ret;
}

static struct input live_input(const struct ingress *n)
{
    static const struct map none;
    struct input in = {.objects = {[INPUT_INGRESSES] = informer_objects(n->caches[WATCHED_INGRESSES]),
                                   [INPUT_INGRESS_CLASSES] = informer_objects(n->caches[WATCHED_CLASSES]),
                                   [INPUT_NAMESPACES] = informer_objects(n->caches[WATCHED_NAMESPACES]),
                                   [INPUT_CLAIMS] = informer_objects(n->caches[WATCHED_CLAIMS]),
                                   [INPUT_SERVICES] = informer_objects(n->caches[WATCHED_SERVICES]),
                                   [INPUT_SLICES] = informer_objects(n->caches[WATCHED_SLICES])},
                       .certificates = &n->certificates};
    for (unsigned k = 0; k < GATEWAY_KINDS; k++)
        in.objects[pass_gateway_kinds[k]] = gateway_caches_of(n->gateway_caches, k);
    for (size_t k = 0; k < INPUT_KINDS; k++)
        in.objects[k] = in.objects[k] == NULL ? &none : in.objects[k];
    return in;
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
        .claims_record = p->claims_record,
        .replaces_queue = p->replaces_queue,
        .classes = informer_objects(n->caches[WATCHED_CLASSES]),
        .gateway_classes = gateway_caches_of(n->gateway_caches, GATEWAY_CLASSES),
    };
    reports_write(&f, p->model.doc);
}

/* --- loading and updating HAProxy --- */

static void add_changing_files(const struct pass *p, const struct route_map *guards, const struct servers *servers,
                               struct map *ret)
{
    config_main(&p->model, &p->gateways, p->config, servers, files_add(ret, SLICE(CONFIG_MAIN)));
    route_map_print(&p->model.table, files_add(ret, SLICE(ROUTE_MAP_FILE)));
    route_map_print(guards, files_add(ret, SLICE(GUARD_MAP_FILE)));
}

static void load(struct ingress *n, struct pass *p)
{
    n->loads++;
    n->ahead = GUARDS_UNSENT;
    loop_timer_start(&n->env->loop, &n->rest, INGRESS_LOAD_REST_MS);
    buf_append_slice(&n->frame, buf_slice(&p->frame));
    servers_lay(&n->servers, &p->model.backends);
    certificate_lists_lay(&n->lists, &p->files);
    add_changing_files(p, &n->guards, &n->servers, &p->files);
    route_map_move(&p->model.table, &n->table);
    engine_load(n->engine, &p->files);
}

static void check(struct ingress *n, struct pass *p)
{
    struct servers servers = {.rows = {.entries = NULL}};
    servers_lay(&servers, &p->model.backends);
    add_changing_files(p, &p->model.guards, &servers, &p->files);
    engine_check(n->engine, &p->files);
    servers_release(&servers);
}

static bool is_confirmed(void *arg, struct slice line, struct slice response)
{
    return certificate_lists_confirms(&((struct ingress *)arg)->lists, line, response);
}

/* False: the change needs a load. Certificates and new servers come before the rules that lead to them, and former
 * servers go after those. */
static bool update(struct ingress *n, struct pass *p)
{
    SCOPED(buf_release) struct buf commands = {0}, others = {0};
    bool is_possible =
        certificate_lists_change(&n->lists, engine_files(n->engine), &p->files, n->config.directory, &commands) &&
        servers_enable(&n->servers, &p->model.backends, &others);
    const bool has_certificates = commands.size > 0;
    if (is_possible) {
        route_map_changes(GUARD_MAP_FILE, &n->sent_guards, &n->guards, &others);
        route_map_changes(ROUTE_MAP_FILE, &n->table, &p->model.table, &others);
        is_possible = servers_disable(&n->servers, &p->model.backends, &others);
    }
    buf_append_slice(&commands, buf_slice(&others));
    is_possible &= commands.size <= COMMAND_BYTES_MAX;
    if (is_possible && commands.size > 0) {
        n->reports++;
        if (!has_certificates)
            files_release(&p->files);
        add_changing_files(p, &n->guards, &n->servers, &p->files);
        route_map_move(&p->model.table, &n->table);
        engine_update(n->engine, buf_slice(&commands), &p->files, has_certificates);
    }
    return is_possible;
}

/* Gives the newest guards to the running process and to its stored files. False: there is nothing to send. */
static bool send_guards(struct ingress *n)
{
    struct buf commands = {0};
    struct map files = {0};

    if (engine_serves(n->engine))
        route_map_overwrite(GUARD_MAP_FILE, &n->sent_guards, &n->guards, &commands);
    if (commands.size == 0)
        return false;

    n->ahead = GUARDS_SENDING;
    buf_reset(&n->frame); /* only a load removes the entries that are left over */
    route_map_print(&n->guards, files_add(&files, SLICE(GUARD_MAP_FILE)));
    engine_update(n->engine, buf_slice(&commands), &files, false);
    buf_release(&commands);
    return true;
}

/* Reloads are rate-limited, because each leaves an old process running for a while. Guards that change constantly do
 * not delay a load that is due. */
static void apply(struct ingress *n, struct pass *p)
{
    const bool may_load = !timer_armed(&n->rest);
    if (slice_equal(buf_slice(&p->frame), buf_slice(&n->frame)) && update(n, p))
        return;

    buf_reset(&n->frame); /* HAProxy has not received the new servers */
    if (!(may_load && n->ahead == GUARDS_SENT) && send_guards(n))
        return;
    if (may_load)
        load(n, p);
}

static void rested(struct timer *t)
{
    struct ingress *n = container_of(t, struct ingress, rest);
    if (n->frame.size == 0)
        settle_in(n, 0);
}

/* --- refused objects --- */

static void recheck(struct timer *t)
{
    struct ingress *n = container_of(t, struct ingress, recheck);
    n->is_recheck_due = true;
    n->recheck_ms = backoff_next_ms(n->recheck_ms, 0, RECHECK_MAX_MS);
    settle_in(n, 0);
}

/* The cause of a refusal may be on the host, where no watch reports its end. */
static void plan_recheck(struct ingress *n)
{
    if (n->quarantine.refused.size == 0)
        n->recheck_ms = RECHECK_MIN_MS;
    else if (!timer_armed(&n->recheck))
        loop_timer_start(&n->env->loop, &n->recheck, n->recheck_ms);
}

static void hasten_recheck(struct ingress *n)
{
    if (n->close.begun || n->recheck_ms == RECHECK_MIN_MS)
        return;
    n->recheck_ms = RECHECK_MIN_MS;
    loop_timer_stop(&n->env->loop, &n->recheck);
    plan_recheck(n);
}

/* --- passes --- */

static void continue_search(struct ingress *n, struct pass *p)
{
    if (n->is_live)
        n->again |= !send_guards(n);
    else if (n->quarantine.state == QUARANTINE_CHECKING)
        check(n, p);
    else
        apply(n, p);
}

static void use_pass(struct ingress *n, struct pass *p)
{
    const bool is_idle = n->quarantine.state == QUARANTINE_IDLE;
    struct map_entry *e;
    map_release(&n->referenced);
    n->referenced = p->referenced;
    p->referenced = (struct map){.entries = NULL};
    for (size_t at = 0; (e = map_next(&n->touched, &at)) != NULL;)
        n->again |= map_get(&n->referenced, map_key(e)) != NULL;
    n->routes = p->model.route_count + p->gateways.match_count;
    n->backends = p->model.backends.by_name.size;
    n->problems = p->model.problem_count;
    references_watch(n->references, &p->referents);
    /* A Secret that has only not been listed yet must not close its Ingress. */
    const bool is_complete = !n->lacks_references && !references_are_pending(n->references);
    if (n->is_live && is_complete)
        route_map_move(&p->model.guards, &n->guards);

    if (!is_idle) {
        continue_search(n, p);
        return;
    }
    if (is_complete) {
        record_keeper_confirm(n->keeper, &p->missing_namespaces);
        report(n, p);
        if (!p->lacks_record || n->applied)
            apply(n, p);
        else if (p->bad_record != NULL) /* HAProxy keeps the hosts of its last good configuration */
            (void)err_set(&n->last, ERR_INVALID, "%s", p->owners.record_fault);
        else
            (void)err_set(&n->last, ERR_BUSY, "the ConfigMap " INGRESS_CLAIMS_NAME " has not been written yet%s",
                          p->lacks_gateways ? ", because the Gateway API has not been listed" : "");
    }
    references_sweep(n->references);
    plan_recheck(n);
}

static void part_closed(void *arg);

static void run_pass(struct work *job) { pass_run(&container_of(job, struct ingress, job)->pass); }

static void passed(struct work *job)
{
    struct ingress *n = container_of(job, struct ingress, job);
    n->is_passing = false;
    if (n->close.begun || engine_busy(n->engine)) /* HAProxy has exited meanwhile, and is being restarted */
        n->again = n->has_changes = true;
    else
        use_pass(n, &n->pass);
    pass_release(&n->pass);
    map_release(&n->touched);
    if (n->again && !n->close.begun && !engine_busy(n->engine)) {
        n->again = false;
        settle_in(n, INGRESS_SETTLE_MS);
    }
    part_closed(n);
}

/* While objects change during a search, every second pass reads the caches for their guards. A recheck waits for a
 * pass over the caches, so that slow searches cannot follow each other without one. */
static struct input choose_input(struct ingress *n, struct map *ret_excluded)
{
    struct quarantine *q = &n->quarantine;
    const struct input live = live_input(n);

    if (q->state == QUARANTINE_IDLE && n->is_recheck_due && n->is_live) {
        n->is_recheck_due = false;
        if (q->refused.size > 0)
            quarantine_retry(q, &live);
    }

    const bool is_idle = q->state == QUARANTINE_IDLE;
    const bool waits_for_load = q->state == QUARANTINE_FOUND && timer_armed(&n->rest);
    n->is_live = is_idle || (n->has_changes && (!n->is_live || waits_for_load));
    n->has_changes &= !n->is_live;
    if (n->is_live && !is_idle)
        quarantine_exclude_refused(q, ret_excluded);
    else
        quarantine_exclude(q, &live, ret_excluded);
    return n->is_live ? live : quarantine_input(q, &live);
}

static void settle(struct timer *t)
{
    struct ingress *n = container_of(t, struct ingress, settle);
    struct pass *p = &n->pass;
    if (n->is_passing || engine_busy(n->engine)) {
        n->again = true;
        return;
    }
    if (!gateway_caches_settled(n->gateway_caches))
        return;
    struct map excluded = {0};
    const struct input in = choose_input(n, &excluded);
    const struct slice usual = certificates_pem(in.certificates, slice_str(n->default_secret));
    *p = (struct pass){.config = &n->config,
                       .excluded = excluded,
                       .doc = json_doc_new_in(&n->pool),
                       .default_certificate = usual.size > 0 ? usual : buf_slice(&n->own_certificate)};
    p->addresses = tree_of(&n->addresses, p->doc);
    p->nodes = tree_of(&n->endpoints, p->doc);
    p->lacks_gateways = !gateway_caches_complete(n->gateway_caches);
    record_keeper_copy(n->keeper, &p->memory);
    snapshot_take(&in, &p->snapshot);
    references_copy(n->references, &p->referents);
    n->lacks_references = references_are_pending(n->references);
    n->is_passing = true;
    n->open++;
    n->job = (struct work){.run = run_pass, .done = passed};
    env_submit(n->env, &n->job);
}

/* --- the engine's results --- */

/* True if the next pass checks another configuration, or loads the one that has passed. */
static bool search_continues(struct ingress *n, int status, const struct err *why)
{
    struct quarantine *q = &n->quarantine;
    if (q->state == QUARANTINE_IDLE && status == ERR_INVALID) {
        const struct input live = live_input(n);
        log_warn(n->env->log, "searching for the objects that HAProxy refuses", "reason=\"%s\"", why->message);
        n->failures++;
        buf_reset(&n->frame);
        quarantine_begin(q, &live);
        return true;
    }
    if (q->state == QUARANTINE_CHECKING && (status == 0 || status == ERR_INVALID)) {
        const bool continues = quarantine_checked(q, status == 0 ? NULL : why->message);
        if (q->state == QUARANTINE_FOUND && q->retried.size > 0) /* no load has failed, so none needs to follow */
            quarantine_end(q);
        return continues;
    }
    n->again |= q->state != QUARANTINE_IDLE; /* the snapshot is old, and its problems are not reported yet */
    quarantine_end(q);
    return false;
}

static void note_guards_sent(struct ingress *n)
{
    if (route_map_is_same(&n->guards, &n->sent_guards))
        return;
    route_map_release(&n->sent_guards);
    route_map_copy(&n->guards, &n->sent_guards);
}

static void guards_done(struct ingress *n, int status, const struct err *why)
{
    n->ahead = GUARDS_SENT;
    if (status == 0) {
        note_guards_sent(n);
        settle_in(n, 0);
        return;
    }

    n->failures++;
    route_map_release(&n->sent_guards);
    log_error(n->env->log, "cannot send the guards to the running HAProxy", "reason=\"%s\" retry_ms=%d", why->message,
              INGRESS_RETRY_MIN_MS);
    settle_in(n, INGRESS_RETRY_MIN_MS);
}

static void engine_done(void *arg, int status, const struct err *why)
{
    struct ingress *n = arg;
    if (n->ahead == GUARDS_SENDING) {
        guards_done(n, status, why);
        return;
    }
    if (search_continues(n, status, why)) {
        settle_in(n, 0);
        return;
    }
    if (status == 0) {
        note_guards_sent(n);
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
    if (status != ERR_INVALID) /* a part of the commands may have arrived */
        route_map_release(&n->sent_guards);
    loop_timer_start(&n->env->loop, &n->rest, n->retry_ms);
    settle_in(n, 0); /* for the guards */
    n->retry_ms = backoff_next_ms(n->retry_ms, 0, INGRESS_RETRY_MAX_MS);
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
    if (n->again || why == NULL) /* the stored guards may be old */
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
    struct ingress *n = arg;
    if (!is_our_doing(n, old, new))
        note_change(n);
}

static void changed(void *arg, struct object *old, struct object *new)
{
    (void)old, (void)new;
    note_change(arg);
}

static void record_changed(void *arg, UNUSED struct object *old, struct object *new)
{
    struct ingress *n = arg;
    record_keeper_see(n->keeper, new);
    note_change(n);
}

static void others_changed(void *arg) { note_change(arg); }

static void reference_changed(void *arg)
{
    hasten_recheck(arg);
    note_change(arg);
}

static void touch(struct ingress *n, struct slice key)
{
    if (map_get(&n->referenced, key) != NULL)
        note_change(n);
    else if (n->is_passing)
        map_put(&n->touched, key, n);
}

static void service_changed(void *arg, struct object *old, struct object *new)
{
    struct ingress *n = arg;
    const struct object *service = new != NULL ? new : old;

    if (quarantine_has_namespace(&n->quarantine, service->namespace))
        hasten_recheck(n);
    touch(n, slice_str(service->key));
}

static void slice_changed(void *arg, struct object *old, struct object *new)
{
    SCOPED(buf_release) struct buf text = {0};
    touch(arg, pass_service_of(old, &text));
    touch(arg, pass_service_of(new, &text));
}

static void secret_put(struct ingress *n, struct slice key, const struct json *secret)
{
    certificates_put(&n->certificates, key, secret);
    touch(n, key);
    if (slice_is(key, n->default_secret) || n->quarantine.refused.size > 0)
        settle_in(n, INGRESS_SETTLE_MS);
}

static void secret_changed(void *arg, struct object *old, struct object *new)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    (void)old; /* the cache keeps no Secrets */
    secret_put(arg, slice_str(new->key), object_tree(new, d));
}

static void secret_gone(void *arg, struct slice key) { secret_put(arg, key, NULL); }

static bool keeps_none(const struct object *secret)
{
    (void)secret;
    return true;
}

static void learn_addresses(struct ingress *n)
{
    SCOPED(buf_release) struct buf addresses = {0};
    nodes_addresses(informer_objects(n->caches[WATCHED_NODES]), n->node_name, &addresses, &n->rank);
    buf_reset(&n->endpoints);
    nodes_endpoints(informer_objects(n->caches[WATCHED_NODES]), &n->endpoints);
    if (!n->addresses_given) {
        buf_reset(&n->addresses);
        buf_append_slice(&n->addresses, buf_slice(&addresses));
    }
}

/* Ignores the frequent status updates of Nodes that change nothing relevant. */
static void node_changed(void *arg, struct object *old, struct object *new)
{
    struct ingress *n = arg;
    if (n->unsynced > 0 || (old != NULL && new != NULL && nodes_same(old, new)))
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
        [WATCHED_CLAIMS] = {.path = CLAIMS_COLLECTION,
                            .field_selector = "metadata.name=" INGRESS_CLAIMS_NAME,
                            .changed = record_changed},
        [WATCHED_NAMESPACES] = {.path = "/api/v1/namespaces", .metadata_only = true, .changed = changed},
    };
    for (size_t i = 0; i < WATCHED_COUNT; i++) {
        struct informer_options o = rows[i];
        o.synced = synced;
        n->unsynced++;
        o.arg = n;
        n->caches[i] = informer_new(n->client, &o);
    }
    n->gateway_caches = gateway_caches_new(n->env, n->client, others_changed, n);
    n->references = references_new(n->client, &n->certificates, reference_changed, n);
    n->keeper = record_keeper_new(n->env, n->client, others_changed, n);
    n->open += WATCHED_COUNT + 3;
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
    SCOPED_TEXT char *certificate = mem_printf("%s/own.crt", n->config.directory),
                     *key = mem_printf("%s/own.key", n->config.directory);
    int rv = read_own_certificate(certificate, key, &n->own_certificate, reterr);
    if (rv != 0 && (rv = pki_make_ca("keelson ingress", clock_wall_ms(&n->env->clock) / 1000, 3650, certificate, key,
                                     reterr)) == 0)
        rv = read_own_certificate(certificate, key, &n->own_certificate, reterr);
    tls_sha256_text(buf_slice(&n->own_certificate), n->secret);
    n->config.secret = n->secret;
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
    servers_release(&n->servers);
    route_map_release(&n->table);
    route_map_release(&n->guards);
    route_map_release(&n->sent_guards);
    certificate_lists_release(&n->lists);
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
    n->recheck_ms = RECHECK_MIN_MS;
    const int rv = own_certificate(n, reterr);
    if (rv != 0) {
        free_all(n);
        return rv;
    }
    give_addresses(n, slice_str(o->addresses));
    timer_init(&n->settle, settle);
    timer_init(&n->rest, rested);
    timer_init(&n->recheck, recheck);
    timer_init(&n->resume, resume);
    n->engine = engine_new(&(struct engine_options){.env = env,
                                                    .durable = o->durable,
                                                    .program = o->program,
                                                    .hidden = o->hidden,
                                                    .user = n->config.user,
                                                    .directory = n->config.directory,
                                                    .main_file = CONFIG_MAIN,
                                                    .socket = CONFIG_SOCKET,
                                                    .confirms = is_confirmed,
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
        buf_append_str(out, "Ingresses, Services, Secrets, Namespaces and the ConfigMap " INGRESS_CLAIMS_NAME
                            " have not been listed yet");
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
               n->routes, n->backends, n->problems, MAX(n->quarantine.refused.size, n->quarantine.retried.size),
               (unsigned long long)n->loads, (unsigned long long)n->reports, (unsigned long long)n->failures);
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
    loop_timer_stop(&n->env->loop, &n->rest);
    loop_timer_stop(&n->env->loop, &n->recheck);
    loop_timer_stop(&n->env->loop, &n->resume);
    engine_close(n->engine, part_closed, n);
    status_writer_close(n->writer, part_closed, n);
    gateway_caches_close(n->gateway_caches, part_closed, n);
    references_close(n->references, part_closed, n);
    record_keeper_close(n->keeper, part_closed, n);
    for (size_t i = 0; i < WATCHED_COUNT; i++)
        informer_close(n->caches[i], part_closed, n);
}
