/* Dispatches a request: route, authenticate, flow control, authorize, handler. A request lives until its response is
 * complete and none of its calls is in flight. */
#include "common/base.h"

#include "apiserver/apiserver.h"
#include "apiserver/audit/audit.h"
#include "apiserver/auth/auth.h"
#include "apiserver/auth/authn/authn.h"
#include "apiserver/core.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/migration.h"
#include "apiserver/discovery/discovery.h"
#include "apiserver/explain/archive.h"
#include "apiserver/explain/decision.h"
#include "apiserver/explain/explain.h"
#include "apiserver/flow/flow.h"
#include "apiserver/flow/shares.h"
#include "apiserver/proxy/proxy.h"
#include "apiserver/proxy/reverse/tunnels.h"
#include "apiserver/read/read.h"
#include "apiserver/request/damaged.h"
#include "apiserver/request/request.h"
#include "apiserver/ui/ui.h"
#include "apiserver/write/write.h"
#include "common/duration.h"
#include "common/encoding/gzip.h"
#include "common/kube/host_names.h"
#include "common/mem.h"

#include <stdio.h>

static void handlers_free(struct api_request *r)
{
    list_free(r->list);
    watch_stream_free(r->watch);
    log_free(r->log);
    connection_free(r->connection);
    proxy_free(r->proxy);
    components_leave(r->components);
    usages_leave(r->usages);
    blockers_free(r->blockers);
    changes_free(r->changes);
    archive_query_free(r->archive);
    metadata_free(r->metadata);
    r->list = NULL;
    r->watch = NULL;
    r->log = NULL;
    r->connection = NULL;
    r->proxy = NULL;
    r->components = NULL;
    r->usages = NULL;
    r->blockers = NULL;
    r->changes = NULL;
    r->archive = NULL;
    r->metadata = NULL;
    request_drop_held(r);
}

static void request_release(struct deferred *d)
{
    struct api_request *r = container_of(d, struct api_request, over);
    struct apiserver *a = r->api;
    audit_over(r);
    list_remove(&r->link);
    a->request_count--;
    fair_leave(&r->share);
    write_free(r->write);
    handlers_free(r);
    basis_release(&r->basis);
    gzip_free(r->gzip);
    mem_free(r->pretty);
    failure_release(&r->failure);
    strict_release(&r->strict);
    strict_release(&r->notes);
    strict_release(&r->advice);
    pending_webhooks_release(&r->asked);
    browser_token_release(&r->browser_token);
    flow_forget(r);
    json_doc_free(r->doc);
    json_doc_free(r->first_doc);
    registry_unref(r->entry);
    mem_free(r);
    if (a->closing)
        loop_defer(&a->env->loop, &a->finish);
}

static void on_gone(struct http_exchange *x)
{
    struct api_request *r = x->data;
    r->x = NULL;
    request_settle(r);
}

static void not_found_path(struct api_request *r)
{
    request_answer(r, 404, "text/plain; charset=utf-8", SLICE("404 page not found\n"));
}

static bool verb_allowed(const struct route *r)
{
    if (r->sub != NULL && r->sub->connects == CONNECTS_PROXY && r->verb == ROUTE_OPTIONS)
        return true;
    if (r->subresource.size > 0)
        return r->sub != NULL && kinds_has_verb(r->sub->verbs, route_verb_name(r));
    return kinds_has_verb(r->kind->verbs, route_verb_name(r));
}

/* POST to a name and the like: the path exists, the verb does not. */
static bool shape_fits(const struct route *r)
{
    bool named = r->name.size > 0;
    if (r->verb == ROUTE_CREATE)
        return named == (r->subresource.size > 0);
    if (r->verb == ROUTE_UPDATE || r->verb == ROUTE_PATCH)
        return named;
    return true;
}

/* Kinds whose requests are not reads and writes of what is stored, nor reviews. */
void api_set_begins(struct registry *registry)
{
    static const struct {
        const struct kind *kind;
        void (*begin)(struct api_request *r);
    } begins[] = {{&kind_binding, write_begin},
                  {&kind_componentstatus, components_begin},
                  {&kind_nodemetrics, usages_begin},
                  {&kind_nodemetrics_v1, usages_begin},
                  {&kind_podmetrics, usages_begin},
                  {&kind_podmetrics_v1, usages_begin}};
    for (size_t i = 0; i < ARRAY_LEN(begins); i++)
        registry_of(registry, begins[i].kind)->begin = begins[i].begin;
}

/* About an object that is stored, as who may get it asks. */
static void explain(struct api_request *r)
{
    const struct route *route = &r->route;
    if (route->verb != ROUTE_GET || route->sub != NULL || route->kind->never_stored || r->entry->begin != NULL) {
        failure_generic(&r->failure, ERR_METHOD);
        request_fail(r);
    } else if (route->about == ABOUT_BLOCKERS) {
        blockers_begin(r);
    } else if (route->about == ABOUT_DECISION) {
        decision_begin(r);
    } else {
        changes_begin(r);
    }
}

static void resource_request(struct api_request *r)
{
    struct route *route = &r->route;
    bool hidden = r->entry != NULL && r->entry->hidden && !slice_is(r->user.name, SELF_USER);
    bool known =
        route->kind != NULL && !hidden && *route->kind->plural != '\0' && (route->subresource.size == 0 || route->sub != NULL) &&
        (!route->nested || route->kind->namespaced) &&
        (route->name.size == 0 || route->namespace.size > 0 || !route->kind->namespaced);
    if (route->kind == NULL && damaged_check_crd(r) != 0) {
        request_fail(r);
        return;
    }
    if (!known && !registry_serves(r->api->registry, route->group, route->version)) {
        not_found_path(r);
        return;
    }
    if (!known) {
        failure_generic(&r->failure, ERR_NOT_FOUND);
        request_fail(r);
        return;
    }
    if (route->about != ABOUT_NOTHING) {
        explain(r);
        return;
    }
    if (!verb_allowed(route) || !shape_fits(route) ||
        (route->kind->namespaced && route->namespace.size == 0 && route->verb != ROUTE_LIST &&
         route->verb != ROUTE_WATCH)) {
        failure_generic(&r->failure, ERR_METHOD);
        request_fail(r);
        return;
    }
    bool reads = route_reads(route);
    if (route->sub != NULL && strcmp(route->sub->name, "log") == 0)
        log_begin(r);
    else if (route->sub != NULL && route->sub->connects == CONNECTS_PROXY)
        admit_connection(r, proxy_begin);
    else if (route->sub != NULL && route->sub->connects == CONNECTS_NODE)
        admit_connection(r, connect_begin);
    else if (route->sub != NULL && strcmp(route->sub->name, "token") == 0)
        token_begin(r);
    else if (r->entry->begin != NULL)
        r->entry->begin(r);
    else if (!reads && route->kind->never_stored)
        review_begin(r);
    else if (!reads)
        write_begin(r);
    else if (route->verb == ROUTE_GET)
        read_get(r);
    else if (route->verb == ROUTE_LIST)
        read_list(r);
    else
        watch_begin(r);
}

/* Reviews and tokens are answers to a question, not objects with columns. */
static bool has_rows(const struct route *r)
{
    bool question = r->kind != NULL && r->kind->never_stored && r->verb == ROUTE_CREATE;
    return !question && (r->sub == NULL || strcmp(r->sub->name, "token") != 0);
}

static int negotiate(struct api_request *r)
{
    const struct http_request *q = &r->x->request;
    struct buf include = {0};
    (void)request_query(r, "includeObject", &include); /* absent is empty */
    /* Logs are text whatever the client would like, and a connection is no document. */
    bool any = r->route.sub != NULL && (r->route.sub->connects || strcmp(r->route.sub->name, "log") == 0);
    const struct slice header = http_header_get(q->headers, q->header_count, "Accept");
    const bool built_in = r->route.kind != NULL && r->route.kind->type->rules == NULL;
    int code = 0;
    if (!any && r->route.is_resource && !accept_protobuf(header, built_in, &r->accept))
        code = accept_parse(header, buf_slice(&include), has_rows(&r->route), &r->accept, &r->failure);
    if (!r->route.is_resource)
        (void)accept_protobuf(header, true, &r->accept); /* a document without a message stays JSON */
    if (r->pod_network) /* a Table or metadata would show more */
        r->accept = (struct accepted){.format = EVENT_POD_NETWORK};
    buf_release(&include);
    return code;
}

static void members_begin(struct api_request *r)
{
    if (r->route.verb != ROUTE_LIST) {
        failure_generic(&r->failure, ERR_METHOD);
        request_fail(r);
    } else if (!authorizer_may_read(r->api->authorizer, &r->user, "list", &kind_componentstatus, SLICE(""), SLICE(""))) {
        /* The request was authorized for the name in its field selector, but the response has all members. */
        request_fail_with(r, ERR_FORBIDDEN, "listing the store's members requires permission to list all componentstatuses");
    } else {
        components_begin(r);
    }
}

static void discover(struct api_request *r)
{
    if (!ui_answer(r) && !discovery_answer(r))
        not_found_path(r);
}

static bool is_read(const struct http_request *q) { return slice_is(q->method, "GET") || slice_is(q->method, "HEAD"); }

/* Long-running requests ignore the parameter. */
static bool timeout_is_invalid(const struct api_request *r)
{
    struct buf scratch = {0};
    struct slice text;
    int64_t ns;
    const bool invalid = http_query_get(r->x->request.query, "timeout", &scratch, &text) && text.size > 0 &&
                         !duration_parse_ns(text, &ns);
    buf_release(&scratch);
    return invalid && r->route.verb != ROUTE_WATCH && !flow_lasts(&r->route);
}

/* Paths that show no object's content. */
static bool describes_server(struct slice path)
{
    static const char *const roots[] = {"", "api", "apis", "openapi", "version", "healthz", "livez", "readyz", "metrics",
                                        "debug", "ui", ".well-known", "openid"};
    (void)slice_cut(&path, '/'); /* the leading one */
    const struct slice root = slice_cut(&path, '/');
    for (size_t i = 0; i < ARRAY_LEN(roots); i++)
        if (slice_is(root, roots[i]))
            return true;
    return false;
}

/* Nodes and ingress controllers must be able to start while the store has no quorum. */
static bool is_host(const struct user *u)
{
    return slice_has_prefix(u->name, SLICE("system:node:")) || slice_has_prefix(u->name, SLICE(HOST_INGRESS ":")) ||
           slice_is(u->name, "keelson-ingress");
}

/* As in Kubernetes, these are served from memory while the store is unreachable, so old rights may allow them. */
static bool accepts_old_state(const struct api_request *r)
{
    const struct route *o = &r->route;
    struct buf version = {0};
    if (!o->is_resource)
        return describes_server(r->x->request.path);
    if (o->kind == &kind_componentstatus)
        return true;
    if (o->kind == &kind_secret && !is_host(&r->user))
        return false;
    const bool any = (o->verb == ROUTE_GET || o->verb == ROUTE_LIST) && o->kind != NULL && o->subresource.size == 0 &&
                     o->about == ABOUT_NOTHING && r->x->request.query.size > 0 &&
                     request_query(r, "resourceVersion", &version) && strcmp(version.data, "0") == 0;
    buf_release(&version);
    return any && !basis_has_paused(&r->basis); /* that cache misses revocations, although the store accepts them */
}

/* True if the handler has no effect before its transaction or its response, which both confirm the basis. */
static bool confirms_later(const struct route *o)
{
    return o->kind != NULL && o->about == ABOUT_NOTHING &&
           (route_reads(o) ? o->verb == ROUTE_GET && o->sub == NULL && !o->kind->never_stored : true);
}

/* Brings the CRDs and APIServices that decide the route up to their caches, and adds them to the basis. */
static void consult_routes(struct api_request *r)
{
    const struct slice path = r->x->request.path;
    const bool is_built_in = r->entry != NULL && r->entry->custom == NULL;
    if (is_built_in ? r->entry->begin != usages_begin
                    : !r->route.is_resource && !slice_has_prefix(path, SLICE("/apis")) && !slice_has_prefix(path, SLICE("/openapi")))
        return;
    definitions_consult(r);
    if (r->entry == NULL || r->entry->custom == NULL)
        extensions_consult(r);
}

static const struct extension *extension_of(const struct api_request *r)
{
    return slice_is(r->user.name, SELF_USER) ? NULL : extensions_find(r->api, r->x->request.path);
}

static void dispatch(struct api_request *r)
{
    const struct extension *e = extension_of(r);
    if (e != NULL)
        extension_begin(r, e);
    else if (negotiate(r) != 0)
        request_fail(r);
    else if (r->route.about == ABOUT_ALL)
        metadata_begin(r);
    else if (r->route.about == ABOUT_MEMBERS)
        members_begin(r);
    else if (r->route.is_resource)
        resource_request(r);
    else if (!reverse_tunnels_serve(r) && !archive_changes_serve(r) && !archive_files_serve(r))
        discover(r);
}

/* A selector or dryRun that cannot be decoded must not count as absent. A proxy's query is left to its target. */
static bool query_is_unreadable(const struct api_request *r)
{
    const struct subresource *sub = r->route.sub;
    return !http_query_is_readable(r->x->request.query) && (sub == NULL || sub->connects != CONNECTS_PROXY) &&
           extension_of(r) == NULL;
}

static void serve(struct api_request *r)
{
    consult_routes(r);
    if (r->head_only && !is_read(&r->x->request)) /* it was allowed only after its body had been dropped */
        request_fail_crowded(r, LIMIT_BODY_SHARE);
    else if (query_is_unreadable(r))
        request_fail_with(r, ERR_BAD_REQUEST, "the query has a malformed escape or a NUL character; write %% as %%25");
    else if (timeout_is_invalid(r))
        request_fail_with(r, ERR_BAD_REQUEST, "invalid timeout specified in the request URL - use a duration such as 30s");
    else if (r->basis.count == 0 || (confirms_later(&r->route) && extension_of(r) == NULL))
        dispatch(r);
    else
        request_confirm(r, dispatch);
}

static int authorize_request(struct api_request *r)
{
    struct ruling ruling = {.brief = r->audit == NULL};
    int code = authorize(r->api->authorizer, &r->user, &r->route, &r->x->request, &ruling, &r->failure);
    r->pod_network = ruling.pod_network;
    audit_decided(r, code == 0, buf_slice(&ruling.reason));
    ruling_release(&ruling);
    return code;
}

static void decide(struct api_request *r)
{
    if (r->restarts == 0)
        r->excused_ms = clock_monotonic_ms(&r->api->env->clock) - r->began_ms;
    if (authorize_request(r) != 0) {
        request_fail(r);
        return;
    }
    if (r->basis.count > 0 && !r->pod_network && accepts_old_state(r))
        r->basis.count = 0;
    serve(r);
}

static struct share_holder holder_of(const struct api_request *r, bool authenticated)
{
    return authenticated ? share_holder_of(&r->user)
                         : (struct share_holder){SLICE(SHARE_PENDING_NAME), SHARE_PENDING_PERCENT};
}

static bool take_share(struct api_request *r, bool authenticated)
{
    const struct share_holder h = holder_of(r, authenticated);
    const bool exempt = authenticated && share_exempts(&r->route, r->x->request.path);
    struct fair_pool *pool = flow_lasts(&r->route) ? &r->api->node_stream_shares : &r->api->request_shares;
    return fair_take(pool, h.name, exempt ? FAIR_EXEMPT : h.percent, &r->share);
}

static void refuse_credential(struct api_request *r)
{
    authn_log_rejection(r);
    audit_received(r);
    request_fail(r);
}

static void authenticate(struct api_request *r)
{
    int code = authn_request(r);
    const bool authenticated = code == 0;
    if (authenticated)
        audit_received(r);
    if (authenticated && (code = impersonate(r)) == 0)
        audit_acts_as(r);
    if ((code == 0 || r->asked.missing != NULL || r->basis.count > 0) && !take_share(r, authenticated)) {
        failure_release(&r->failure);
        request_fail_crowded(r, flow_lasts(&r->route) ? LIMIT_NODE_STREAMS : LIMIT_REQUESTS);
    } else if (code == 0) {
        flow_enter(r, decide);
    } else if (!authenticated && r->asked.missing == NULL) {
        request_confirm(r, refuse_credential); /* first, because the audit policy depends on the user */
    } else {
        request_fail(r);
    }
}

/* Nothing was done yet, except by a deletecollection, which continues where it was. */
static void begin_again(struct answer_wait *w)
{
    struct api_request *r = container_of(w, struct api_request, answer_wait);
    ASSERT(r->ops == 0 && !r->streaming);
    failure_release(&r->failure);
    strict_release(&r->strict);
    strict_release(&r->notes);
    strict_release(&r->advice);
    write_interrupt(r);
    handlers_free(r);
    r->x->drained = NULL;
    r->basis.count = 0;
    r->asked.missing = NULL;
    r->detached = NULL;
    r->accept = (struct accepted){0};
    memset(&r->cache, 0, sizeof r->cache);
    route_parse(&r->x->request, &r->route);
    request_find_kind(r);
    authenticate(r);
}

/* A log's reader may be a pager. */
bool api_is_patient(const struct http_exchange *x)
{
    const struct api_request *r = x->data;
    return r->log != NULL && flow_lasts(&r->route);
}

/* An anonymous caller's body is read only for a write that RBAC grants to everybody. */
static enum http_caller_trust anonymous_trust(struct api_request *r)
{
    if (is_read(&r->x->request))
        return HTTP_CALLER_REFUSED;
    route_parse(&r->x->request, &r->route);
    if (authorize_request(r) == 0)
        return HTTP_CALLER_ANONYMOUS;
    return r->asked.missing != NULL ? HTTP_CALLER_PENDING : HTTP_CALLER_REFUSED;
}

void api_identify(struct apiserver *a, const struct http_request *head, struct http_caller *ret)
{
    struct http_exchange x = {.request = *head};
    struct api_request r = {.api = a, .x = &x, .doc = json_doc_new()};
    const int code = a->closing ? ERR_UNAVAILABLE : authn_request(&r);
    if (code != 0)
        ret->trust = r.asked.missing != NULL || r.basis.count > 0 ? HTTP_CALLER_PENDING : HTTP_CALLER_REFUSED;
    else
        ret->trust = slice_is(r.user.name, "system:anonymous") ? anonymous_trust(&r) : HTTP_CALLER_AUTHENTICATED;
    const struct share_holder h = holder_of(&r, code == 0 && ret->trust != HTTP_CALLER_PENDING);
    ret->percent = h.percent;
    (void)snprintf(ret->name, sizeof ret->name, "%.*s", SLICE_ARGS(h.name)); /* longer names share by their prefix */
    failure_release(&r.failure);
    basis_release(&r.basis);
    pending_webhooks_release(&r.asked);
    browser_token_release(&r.browser_token);
    json_doc_free(r.doc);
}

static void handle(struct apiserver *a, struct http_exchange *x, bool head_only)
{
    struct api_request *r = NEW(struct api_request);
    r->head_only = head_only;
    r->api = a;
    r->x = x;
    /* A pool's block is large, and a watch keeps its document for as long as it lasts. */
    r->doc = x->request.body.size > 0 ? json_doc_new_in(&a->blocks) : json_doc_new();
    r->began_ms = clock_monotonic_ms(&a->env->clock);
    deferred_init(&r->over, request_release);
    list_init(&r->answer_wait.link);
    list_push_back(&a->requests, &r->link);
    a->request_count++;
    x->data = r;
    x->gone = on_gone;
    route_parse(&x->request, &r->route);
    request_find_kind(r);
    if (a->closing)
        request_fail_with(r, ERR_UNAVAILABLE, "the apiserver is shutting down");
    else
        authenticate(r);
}

void api_handle(struct apiserver *a, struct http_exchange *x) { handle(a, x, false); }
void api_handle_head(struct apiserver *a, struct http_exchange *x) { handle(a, x, true); }

static void response_ids(const struct api_request *r, struct response_ids *ret)
{
    *ret = (struct response_ids){audit_id(r), flow_schema_uid(r), flow_level_uid(r)};
}

static void start_background_work(struct apiserver *a)
{
    service_cidrs_start(a); /* first, because the repair needs its ranges */
    ip_addresses_start(a);
    identity_start(a);
    claims_start(a);
    crd_services_start(a);
    flow_status_start(a);
    policy_status_start(a);
    old_events_start(a);
    migration_start(a->migration);
}

const struct api_hooks core_hooks = {
    .ids = response_ids,
    .responded = audit_answered,
    .stream_began = audit_started,
    .stream_wrote = flow_sends,
    .release_seats = flow_leave,
    .wants_job = flow_wants_job,
    .queue_job = flow_queue_job,
    .restart = begin_again,
    .handle = api_handle,
    .bootstrapped = start_background_work,
    .definitions_changed = metadata_definitions_changed,
};
