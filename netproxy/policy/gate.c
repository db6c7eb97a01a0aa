/* Holds the node agent's questions until they can be answered; see gate.h.
 *
 *   list the policies ─▶ compare ─▶ list the Namespace ─▶ compare ─▶ check the pod ─▶ 200
 *                           └─▶ no policy exists: 200        └─▶ it has no address yet: 202
 *
 * A question that brings the body of a 202 begins at the check. Each comparison and the check wait for WAIT_MS. */
#include "common/base.h"
#include "netproxy/policy/gate.h"

#include "common/closing.h"
#include "common/encoding/json_scan.h"
#include "common/kube/client/reduce.h"
#include "common/kube/path.h"
#include "common/kube/policy_gate.h"
#include "common/list.h"
#include "common/map.h"
#include "common/mem.h"
#include "netproxy/services/view.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define QUESTIONS_MAX 100 /* the agent's probe of /readyz needs one of HTTP_THREAD_CLIENT_CONNECTIONS_MAX too */
#define WAIT_MS 2000
#define LIST_MS 20000
#define LIST_WITHOUT_API_MS 2000

enum stage { STAGE_POLICIES, STAGE_NAMESPACE, STAGE_POD };

struct question {
    struct list link;
    struct gate *gate;
    struct http_exchange *x; /* NULL: it has its response, or its client is gone */
    const struct policy_gate_key *signer;
    char *key;
    struct pod_port_owner pod;
    bool works_without_api;
    enum stage stage;
    bool is_listing;
    struct kube_call call;
    struct map objects;
    uint64_t version;
    char problem[ERR_MESSAGE_MAX];
    struct timer deadline;
};

struct gate {
    struct env *env;
    struct kube_client *client;
    const struct gate_source *source;
    void *arg;
    char listed[POLICY_GATE_LISTED_BYTES]; /* random, because the caches of a successor may be older */
    struct list questions;
    size_t count;
    struct deferred end;
    struct closing close;
};

static void free_if_over(struct question *q)
{
    struct gate *g = q->gate;
    if (q->is_listing)
        return;

    list_remove(&q->link);
    MAP_RELEASE_WITH(&q->objects, object_unref);
    mem_free(q->key);
    mem_free(q);
    if (--g->count == 0 && g->close.begun)
        loop_defer(&g->env->loop, &g->end);
}

static void abandon(struct question *q)
{
    q->x = NULL;
    loop_timer_stop(&q->gate->env->loop, &q->deadline);
    if (q->is_listing)
        kube_cancel(q->gate->client, &q->call);
    free_if_over(q);
}

static void respond(struct question *q, int status, const char *body)
{
    if (status == 503)
        http_respond(q->x, status, NULL, 0, slice_str(body), NULL);
    else
        policy_gate_respond(q->signer, q->x, status, body);
    abandon(q);
}

static void wait_for(struct question *q, const char *problem)
{
    (void)snprintf(q->problem, sizeof q->problem, "%s", problem);
}

/* --- stages --- */

static void on_listed(struct kube_call *call, int status, struct slice body, const struct err *why);

static void list(struct question *q, enum stage stage)
{
    const char *namespace = q->pod.namespace;
    SCOPED_TEXT char *path = stage == STAGE_POLICIES
                                 ? kube_path("/apis/networking.k8s.io/v1/namespaces/%s/networkpolicies", namespace)
                                 : kube_path("/api/v1/namespaces?fieldSelector=metadata.name%%3D%s", namespace);
    q->stage = stage;
    q->is_listing = true;
    MAP_RELEASE_WITH(&q->objects, object_unref);
    wait_for(q, "the API does not respond to netproxy");
    loop_timer_start(&q->gate->env->loop, &q->deadline, q->works_without_api ? LIST_WITHOUT_API_MS : LIST_MS);

    q->call = (struct kube_call){.done = on_listed, .data = q, .accept = NETPROXY_VIEW_ACCEPT};
    kube_get(q->gate->client, &q->call, path);
}

static bool has_address(const struct question *q)
{
    return q->pod.addresses[IP_V4].size > 0 || q->pod.addresses[IP_V6].size > 0;
}

static void begin_check(struct question *q)
{
    q->stage = STAGE_POD;
    loop_timer_start(&q->gate->env->loop, &q->deadline, WAIT_MS);
    if (has_address(q))
        q->gate->source->look_for_ports(q->gate->arg);
}

static const char *stage_problem(struct question *q)
{
    const struct gate *g = q->gate;
    const struct gate_list listed = {q->pod.namespace, &q->objects, q->version};
    const char *problem = g->source->problem(g->arg);
    if (problem != NULL)
        return problem;

    if (q->stage == STAGE_POLICIES)
        return g->source->knows_policies(g->arg, &listed) ? NULL : "netproxy's watch of NetworkPolicies is behind";
    if (!g->source->has_policies(g->arg))
        return NULL;
    if (q->stage == STAGE_NAMESPACE)
        return g->source->knows_namespace(g->arg, &listed) ? NULL : "netproxy's watch of Namespaces is behind";
    return has_address(q) ? g->source->pod_problem(g->arg, slice_str(q->key), &q->pod) : NULL;
}

/* May free the question. */
static void advance(struct question *q)
{
    const struct gate *g = q->gate;
    const char *problem;
    while ((problem = stage_problem(q)) == NULL && q->stage == STAGE_NAMESPACE)
        begin_check(q);

    if (problem != NULL)
        wait_for(q, problem);
    else if (!g->source->has_policies(g->arg) || (q->stage == STAGE_POD && has_address(q)))
        respond(q, 200, "ok");
    else if (q->stage == STAGE_POD)
        respond(q, POLICY_GATE_ASK_AGAIN, g->listed);
    else
        list(q, STAGE_NAMESPACE);
}

static int read_list(struct question *q, struct slice body, struct err *reterr)
{
    static const char *const paths[] = {"items", "metadata.resourceVersion"};
    struct slice item, v[ARRAY_LEN(paths)];
    SCOPED(buf_release) struct buf scratch = {0};
    int rv = json_pick(body, paths, ARRAY_LEN(paths), v, reterr);
    if (rv == 0 && (v[0].size == 0 || v[1].size < 2))
        rv = err_set(reterr, ERR_BAD_REQUEST, "the response is no list");
    if (rv == 0)
        q->version = strtoull(v[1].data + 1, NULL, 10); /* its closing quote ends it */

    for (size_t at = 0; rv == 0 && json_pick_element(v[0], &at, &item);) {
        struct object *o;
        rv = reduce_object(q->stage == STAGE_POLICIES ? netproxy_reduce_policy : netproxy_reduce_namespace, item,
                           &scratch, &o, reterr);
        if (rv == 0)
            object_unref(map_put(&q->objects, slice_str(o->key), o));
    }
    return rv;
}

static void on_listed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct question *q = call->data;
    struct err err = status == 0 ? (struct err){0} : *why;
    q->is_listing = false;
    if (q->x == NULL) {
        free_if_over(q);
        return;
    }

    if (status == 0 && read_list(q, body, &err) == 0) {
        loop_timer_start(&q->gate->env->loop, &q->deadline, WAIT_MS);
        advance(q);
    } else if (q->works_without_api) {
        begin_check(q);
        advance(q);
    } else {
        (void)snprintf(q->problem, sizeof q->problem, "netproxy cannot list them: %.200s", err.message);
        respond(q, 503, q->problem);
    }
}

static void on_deadline(struct timer *t)
{
    struct question *q = container_of(t, struct question, deadline);
    if (q->is_listing && q->works_without_api)
        kube_cancel(q->gate->client, &q->call);
    else
        respond(q, 503, q->problem);
}

/* --- questions --- */

static struct slice parameter(const struct http_exchange *x, const char *name, struct arena *arena)
{
    SCOPED(buf_release) struct buf scratch = {0};
    struct slice value;
    const bool is_there = http_query_get(x->request.query, name, &scratch, &value);
    const char *text = is_there ? arena_strdup(arena, value) : "";
    return slice_str(text);
}

static void on_gone(struct http_exchange *x) { abandon(x->data); }

void gate_ask(struct gate *g, struct http_exchange *x, const struct policy_gate_key *signer)
{
    if (g->count == QUESTIONS_MAX) {
        http_respond(x, 503, NULL, 0, SLICE("too many pods wait for netproxy"), NULL);
        return;
    }

    struct arena a = {0};
    const struct slice namespace = parameter(x, POLICY_GATE_NAMESPACE, &a), name = parameter(x, POLICY_GATE_NAME, &a);
    const bool is_listed = slice_is(parameter(x, POLICY_GATE_LISTED, &a), g->listed);
    struct question *q = NEW(struct question);
    *q = (struct question){.gate = g,
                           .x = x,
                           .signer = signer,
                           .key = mem_printf("%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name)),
                           .works_without_api = slice_is(parameter(x, POLICY_GATE_WITHOUT_API, &a), "true")};
    pod_port_owner_init(&q->pod, namespace, name, parameter(x, POLICY_GATE_UID, &a),
                        parameter(x, POLICY_GATE_ADDRESSES, &a));
    arena_clear(&a);

    timer_init(&q->deadline, on_deadline);
    list_push_back(&g->questions, &q->link);
    g->count++;
    x->data = q;
    x->gone = on_gone;

    if (!is_listed) {
        list(q, STAGE_POLICIES);
        return;
    }
    begin_check(q);
    advance(q);
}

void gate_review(struct gate *g)
{
    LIST_FOR_EACH(at, &g->questions)
    {
        struct question *q = container_of(at, struct question, link);
        if (!q->is_listing)
            advance(q);
    }
}

bool gate_waits(const struct gate *g) { return g->count > 0; }

/* --- life cycle --- */

static void end(struct deferred *d)
{
    struct gate *g = container_of(d, struct gate, end);
    closing_free(g->close, g);
}

struct gate *gate_new(struct kube_client *client, const struct gate_source *source, void *arg)
{
    struct gate *g = NEW(struct gate);
    *g = (struct gate){.env = kube_client_env(client), .client = client, .source = source, .arg = arg};
    (void)snprintf(g->listed, sizeof g->listed, "%" PRIx64, (uint64_t)random_below(&g->env->random, UINT32_MAX));
    list_init(&g->questions);
    deferred_init(&g->end, end);
    return g;
}

void gate_close(struct gate *g, void (*closed)(void *arg), void *arg)
{
    closing_begin(&g->close, closed, arg);
    if (g->count == 0)
        loop_defer(&g->env->loop, &g->end);

    LIST_FOR_EACH(at, &g->questions)
    {
        struct question *q = container_of(at, struct question, link);
        if (q->x != NULL)
            respond(q, 503, "netproxy is stopping");
    }
}
