/* Serves NodeMetrics and PodMetrics. Each read queries the node agents, whose /stats/summary has the current rates, so
 * no replica keeps any metrics.
 *
 *   select from the caches ──▶ call each node ──all responded, or READER_MS passed──▶ respond
 *
 * All requests share ASKS_MAX calls round robin, so a request for one pod does not wait behind one for all pods. The
 * pods of an unresponsive agent are omitted. Only the selected metrics are kept, already printed. A call outlives a
 * client that disconnects, and delays the apiserver's shutdown by at most READER_MS. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/proxy/pod_target.h"
#include "apiserver/proxy/reverse/node_route.h"
#include "apiserver/request/computed_response.h"
#include "common/kube/client/adaptive_timeout.h"
#include "common/kube/condition.h"
#include "common/map.h"
#include "common/mem.h"

#include <inttypes.h>

#define ASKS_MAX 64         /* concurrent calls to agents */
#define AGENT_MS 2000       /* timeout of one call, which lengthens for a slow node */
#define TUNNEL_MS 4000      /* the same through a reverse tunnel, which the node may have to open first */
#define READER_MS 10000     /* timeout of one request; the autoscaler reads every 15 s */
#define SLOW_NODES_MAX 5000 /* then all are forgotten, with those that were deleted */
#define SUMMARY_BYTES_MAX (4 * 1024 * 1024)

/* A call to one node agent. */
struct usage_ask {
    struct usages *owner;
    struct http_call call;
    struct slice node; /* a key of `nodes` */
    struct node_route route;
    char *url;
    struct adaptive_timeout timeout;
    uint64_t called_ms;
};

/* A node or pod that the request selects. */
struct usage_subject {
    struct cached *object; /* a reference */
    char *members;         /* JSON members of its metrics; NULL: none were reported */
};

struct usages {
    struct apiserver *api;
    struct api_request *request;    /* NULL: the client has disconnected */
    struct usage_subject *subjects; /* in order */
    size_t count;
    struct map by_key; /* key → struct usage_subject */
    struct map nodes;  /* name → struct usage_ask *, NULL before the call */
    size_t next, open;
    uint64_t deadline_ms;
    struct list turn;     /* in the apiserver's usage_readers; unlinked once all calls are made */
    struct deferred over; /* the HTTP client owns the calls' memory until `done` has returned */
};

void usages_leave(struct usages *u)
{
    if (u != NULL)
        u->request = NULL;
}

/* --- answers --- */

static void print_metadata(const struct cached *o, struct buf *out)
{
    buf_printf(out, "\"metadata\":{\"name\":\"%.*s\"", SLICE_ARGS(o->name));
    if (o->namespace.size > 0)
        buf_printf(out, ",\"namespace\":\"%.*s\"", SLICE_ARGS(o->namespace));
    buf_append_str(out, "");
    for (size_t i = 0; i < o->label_count; i++) {
        buf_append_str(out, i == 0 ? ",\"labels\":{" : ",");
        json_print_string(cached_label_at(o, i).key, out);
        buf_append_char(out, ':');
        json_print_string(cached_label_at(o, i).value, out);
    }
    buf_append_str(out, o->label_count > 0 ? "}}" : "}");
}

static void print_moment(const struct json *measured, int64_t window_ms, struct buf *out)
{
    int64_t at_us = 0;
    char time[TIME_TEXT_MAX];
    (void)time_parse(json_string_at(measured, "cpu.time"), &at_us); /* our agent wrote it */
    time_format(at_us, 0, time);
    buf_printf(out, ",\"timestamp\":\"%s\",\"window\":\"%" PRId64 ".%03" PRId64 "s\"", time, window_ms / 1000,
               window_ms % 1000);
}

static void print_use(const struct json *measured, struct buf *out)
{
    buf_printf(out, "\"usage\":{\"cpu\":\"%" PRId64 "n\",\"memory\":\"%" PRId64 "Ki\"}",
               json_int_at(measured, "cpu.usageNanoCores", 0),
               json_int_at(measured, "memory.workingSetBytes", 0) / 1024);
}

static int64_t window_of(const struct json *measured) { return json_int_at(measured, "cpu.windowMilliseconds", 0); }

static bool print_node(const struct json *node, const struct cached *o, struct buf *out)
{
    if (window_of(node) <= 0)
        return false;
    print_metadata(o, out);
    print_moment(node, window_of(node), out);
    buf_append_char(out, ',');
    print_use(node, out);
    return true;
}

/* A pod is reported only if all its containers have a rate, because a partial sum would look complete. */
static bool print_pod(const struct json *pod, const struct cached *o, struct buf *out)
{
    const struct json *containers = json_get(pod, "containers");
    struct json_iterator i = json_iterate(containers);
    int64_t window_ms = INT64_MAX;
    while (json_next(&i))
        window_ms = MIN(window_ms, window_of(i.value));
    if (json_size(containers) == 0 || window_ms <= 0)
        return false;
    print_metadata(o, out);
    print_moment(json_element(containers, 0), window_ms, out);
    buf_append_str(out, ",\"containers\":[");
    for (i = json_iterate(containers); json_next(&i);) {
        buf_append_str(out, i.position == 1 ? "{\"name\":" : ",{\"name\":");
        json_print_string(json_string_at(i.value, "name"), out);
        buf_append_char(out, ',');
        print_use(i.value, out);
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
    return true;
}

static void answer(struct api_request *r, const struct usages *u)
{
    bool one = r->route.verb == ROUTE_GET, found = false;
    struct computed_list list = {0};
    if (!one)
        computed_list_begin(&list, r);
    for (size_t i = 0; i < u->count; i++) {
        const char *members = u->subjects[i].members;
        if (members == NULL)
            continue;
        found = true;
        if (one)
            computed_respond(r, slice_str(members));
        else
            computed_list_add(&list, slice_str(members));
    }
    if (!one) {
        computed_list_respond(&list);
    } else if (!found) {
        failure_not_found(&r->failure, r->route.kind, r->route.name);
        request_fail(r);
    }
}

static void usages_free(struct usages *u)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&u->nodes, &i)) != NULL;) {
        struct usage_ask *ask = e->value;
        if (ask != NULL)
            mem_free(ask->url);
        mem_free(ask);
    }
    for (size_t i = 0; i < u->count; i++) {
        cached_unref(u->subjects[i].object);
        mem_free(u->subjects[i].members);
    }
    mem_free(u->subjects);
    map_release(&u->by_key);
    map_release(&u->nodes);
    mem_free(u);
}

static void finish(struct deferred *d)
{
    struct usages *u = container_of(d, struct usages, over);
    struct apiserver *a = u->api;
    struct api_request *r = u->request;
    if (r != NULL)
        r->usages = NULL;
    if (r != NULL && r->x != NULL)
        answer(r, u);
    usages_free(u);
    api_op_end(a);
}

/* --- questions --- */

static void dispatch_calls(struct apiserver *a);

static void keep(struct usages *u, struct slice key, struct slice node, const struct json *measured)
{
    struct usage_subject *s = map_get(&u->by_key, key);
    struct buf members = {0};
    if (s == NULL || s->members != NULL)
        return;
    bool is_node = s->object->namespace.size == 0;
    if (!is_node && !slice_equal(cached_field(&kind_pod, s->object, SLICE("spec.nodeName")), node))
        return; /* an agent is trusted only about its own pods */
    if ((is_node ? print_node : print_pod)(measured, s->object, &members))
        s->members = mem_slice_dup(buf_slice(&members));
    buf_release(&members);
}

static void keep_all(struct usages *u, struct slice node, const struct json *summary)
{
    struct json_iterator i = json_iterate(json_get(summary, "pods"));
    SCOPED(buf_release) struct buf key = {0};
    keep(u, node, node, json_get(summary, "node"));
    while (json_next(&i)) {
        buf_reset(&key);
        buf_printf(&key, "%.*s/%.*s", SLICE_ARGS(json_string_at(i.value, "podRef.namespace")),
                   SLICE_ARGS(json_string_at(i.value, "podRef.name")));
        keep(u, buf_slice(&key), node, i.value);
    }
}

static void call_agent(struct usage_ask *ask)
{
    struct apiserver *a = ask->owner->api;
    const struct adaptive_timeout *known = map_get(&a->usage_slow_nodes, ask->node);
    ask->timeout = known != NULL ? *known : (struct adaptive_timeout){0};
    ask->timeout.base_ms = ask->route.tunnels ? TUNNEL_MS : AGENT_MS;
    ask->called_ms = clock_monotonic_ms(&a->env->clock);

    ask->call.timeout_ms = MIN(adaptive_timeout_ms(&ask->timeout), (unsigned)READER_MS);
    ask->call.silence_ms = known != NULL ? ask->call.timeout_ms : 0; /* gives its handshake more time too */
    node_route_apply(a, &ask->route, &ask->call);
    http_call_start(&a->env->http, &ask->call);
}

void usages_forget_speeds(struct apiserver *a)
{
    MAP_RELEASE_WITH(&a->usage_slow_nodes, mem_free);
    a->usage_slow_nodes = (struct map){0};
}

static void note_speed(struct usage_ask *ask, int status)
{
    struct apiserver *a = ask->owner->api;
    if (status == 0)
        adaptive_timeout_responded(&ask->timeout, clock_monotonic_ms(&a->env->clock) - ask->called_ms);
    else if (status == ERR_TIMEOUT)
        adaptive_timeout_expired(&ask->timeout, adaptive_timeout_factor(&ask->timeout));

    mem_free(map_remove(&a->usage_slow_nodes, ask->node));
    if (adaptive_timeout_factor(&ask->timeout) == 1)
        return;

    if (a->usage_slow_nodes.size >= SLOW_NODES_MAX)
        usages_forget_speeds(a);
    struct adaptive_timeout *kept = NEW(struct adaptive_timeout);
    *kept = ask->timeout;
    (void)map_put(&a->usage_slow_nodes, ask->node, kept);
}

static void requested(struct http_call *call, int status, const struct err *why)
{
    struct usage_ask *ask = container_of(call, struct usage_ask, call);
    struct usages *u = ask->owner;
    if (status != 0 && node_route_failed(u->api, &ask->route, call->http_status == 0, status, why)) {
        call_agent(ask);
        return;
    }
    note_speed(ask, status);
    struct json_doc *d = json_doc_new();
    struct json *summary = NULL;
    struct err bad = {0};
    if (status != 0)
        bad = ask->route.failure;
    else if (call->http_status != 200)
        status = err_set(&bad, ERR_UNAVAILABLE, "it responded with status %d", call->http_status);
    else
        status = json_parse(d, buf_slice(&call->response), &summary, &bad);
    if (status == 0)
        keep_all(u, ask->node, summary);
    else
        log_debug(u->api->env->log, "cannot read the resource usage of a node", "agent=%s why=\"%s\"", ask->route.agent,
                  bad.message);
    json_doc_free(d);
    buf_release(&call->response);
    buf_release(&call->content_type);
    u->open--;
    u->api->usage_asks--;
    if (u->open == 0 && list_empty(&u->turn))
        loop_defer(&u->api->env->loop, &u->over);
    dispatch_calls(u->api);
}

/* A node that is known to be unresponsive would delay every request. */
static bool is_unresponsive(const struct json *node)
{
    return slice_is(json_string_at(condition_find(json_get(node, "status"), "Ready"), "status"), "Unknown");
}

static bool find_agent(struct apiserver *a, struct slice name, char ret_address[POD_TARGET_ADDRESS_MAX])
{
    static const char *const paths[] = {"status.addresses", "status.daemonEndpoints", "status.conditions",
                                        "status.nodeInfo"};
    struct cached *node;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    return watch_cache_get(api_cache_of(a, &kind_node), name, &node) == CACHE_FOUND && /* it was waited for */
           json_parse_paths(d, bytes_slice(node->json), paths, ARRAY_LEN(paths), &tree, NULL) == 0 &&
           !is_unresponsive(tree) && pod_target_agent(tree, ret_address);
}

static void ask_agent(struct usages *u, struct map_entry *node, const struct node_route *route)
{
    struct apiserver *a = u->api;
    struct usage_ask *ask = NEW(struct usage_ask);
    ask->owner = u;
    ask->node = map_key(node);
    ask->route = *route;
    ask->url = mem_printf("%s://%s/stats/summary?only_cpu_and_memory=true", a->kubelet_tls != NULL ? "https" : "http",
                          route->agent);
    ask->call = (struct http_call){.method = "GET",
                                   .url = ask->url,
                                   .tls = a->kubelet_tls,
                                   .body_bytes_max = SUMMARY_BYTES_MAX,
                                   .done = requested};
    node->value = ask;
    u->open++;
    a->usage_asks++;
    call_agent(ask);
}

/* Returns false if this request has no more nodes to call. */
static bool ask_next(struct usages *u)
{
    char address[POD_TARGET_ADDRESS_MAX];
    struct node_route route;
    struct map_entry *e;
    if (u->request == NULL || u->api->closing || clock_monotonic_ms(&u->api->env->clock) >= u->deadline_ms)
        return false;
    while ((e = map_next(&u->nodes, &u->next)) != NULL)
        if (find_agent(u->api, map_key(e), address) &&
            node_route_begin(u->api, &route, map_key(e), address, NULL) == 0) {
            ask_agent(u, e, &route);
            return true;
        }
    return false;
}

/* Makes one call for each request, round robin. A request leaves the queue after its last call, and responds when
 * that completes. */
static void dispatch_calls(struct apiserver *a)
{
    struct usages *u;
    while (a->usage_asks < ASKS_MAX && (u = LIST_FIRST(&a->usage_readers, struct usages, turn)) != NULL) {
        list_remove(&u->turn);
        if (ask_next(u))
            list_push_back(&a->usage_readers, &u->turn);
        else if (u->open == 0)
            loop_defer(&a->env->loop, &u->over);
    }
}

static void select_all(struct usages *u, const struct kind *measured, const struct selection *s)
{
    struct cache_page page;
    basis_list(&u->request->basis, api_cache_of(u->api, measured), s, &page);
    u->subjects = mem_zalloc(MAX(page.count, (size_t)1) * sizeof *u->subjects);
    for (; u->count < page.count; u->count++)
        u->subjects[u->count].object = page.objects[u->count];
    mem_free(page.objects);
}

static void select_one(struct usages *u, const struct kind *measured)
{
    struct cached *o = request_find(u->request, measured, u->request->route.namespace, u->request->route.name);
    if (o != NULL) {
        u->subjects = mem_zalloc(sizeof *u->subjects);
        u->subjects[u->count++].object = cached_ref(o);
    }
}

static void find_nodes(struct usages *u)
{
    for (size_t i = 0; i < u->count; i++) {
        const struct cached *o = u->subjects[i].object;
        struct slice node = o->namespace.size == 0 ? o->name : cached_field(&kind_pod, o, SLICE("spec.nodeName"));
        (void)map_put(&u->by_key, cached_key(o), &u->subjects[i]); /* keys of a cache are unique */
        if (node.size > 0)
            (void)map_put(&u->nodes, node, NULL); /* most nodes have several pods */
    }
}

static const struct kind *measured_by(const struct kind *metrics)
{
    return metrics->namespaced ? &kind_pod : &kind_node;
}

static void begin(struct api_request *r)
{
    const struct kind *measured = measured_by(r->route.kind);
    struct apiserver *a = r->api;
    struct selection s = {0};
    if (request_selection(r, &s) != 0) {
        request_fail(r);
        return;
    }
    struct usages *u = NEW(struct usages);
    u->api = a;
    u->request = r;
    u->deadline_ms = clock_monotonic_ms(&a->env->clock) + READER_MS;
    deferred_init(&u->over, finish);
    list_init(&u->turn);
    r->usages = u;
    a->ops_open++;
    if (r->route.verb == ROUTE_GET)
        select_one(u, measured);
    else
        select_all(u, measured, &s);
    selection_release(&s);
    find_nodes(u);
    list_push_back(&a->usage_readers, &u->turn);
    dispatch_calls(a);
}

void usages_begin(struct api_request *r)
{
    basis_range(&r->basis, api_cache_of(r->api, &kind_node), SLICE(""), BASIS_WIDE);
    basis_range(&r->basis, api_cache_of(r->api, measured_by(r->route.kind)), r->route.namespace, BASIS_WIDE);
    request_confirm(r, begin); /* before the node agents are called */
}
