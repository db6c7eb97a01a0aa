/* Authenticates and authorizes requests; see server_auth.h.
 *
 *   bearer token ──▶ TokenReview ──▶ SubjectAccessReview for each subresource, until one is allowed ──▶ served
 *   other client certificate ──────────▲
 *   certificate of an API server or an administrator ──▶ served, even while no API server is reachable */
#include "common/base.h"
#include "nodeagent/server/server_auth.h"
#include "nodeagent/server/respond.h"

#include "common/fair_share.h"
#include "common/list.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/crypto/tls.h"

#include <strings.h>

#define APISERVER_NAME "kube-apiserver-kubelet-client"
#define REVIEW_BYTES_MAX (64 * 1024)

struct review_kind {
    const char *path, *grants;
    unsigned granted_ms, refused_ms; /* how long a verdict is cached */
};

static const struct review_kind token_review = {"/apis/authentication.k8s.io/v1/tokenreviews", "authenticated", 120000,
                                                30000};
static const struct review_kind access_review = {"/apis/authorization.k8s.io/v1/subjectaccessreviews", "allowed",
                                                 300000, 30000};

struct verdict {
    uint64_t until_ms;
    char status[]; /* the review's status, as JSON */
};

struct server_auth {
    struct server_auth_options options;
    /* Keyed by the hash of the review, so that no token is stored. They are separate, so that invalid tokens cannot
     * evict a grant. */
    struct map granted, refused;
    struct list waiting;
    size_t waiting_count;
};

struct check {
    struct server_auth *auth; /* NULL: it was freed */
    struct http_exchange *x;  /* NULL: the client has disconnected */
    struct list link;
    struct json_doc *doc;
    const struct json *user; /* a UserInfo; NULL: not authenticated yet */
    const char *verb, *subresources[3];
    size_t tried; /* number of denied subresources */
    const struct review_kind *kind;
    char key[TLS_SHA256_TEXT];
    struct kube_call call;
};

/* --- required permissions --- */

static bool is_apiserver(const struct net_peer *peer)
{
    return peer != NULL && strcmp(peer->common_name, APISERVER_NAME) == 0;
}

static bool is_privileged(const struct net_peer *peer)
{
    bool found = is_apiserver(peer);
    for (size_t i = 0; peer != NULL && i < peer->organization_count; i++)
        found |= strcmp(peer->organizations[i], "system:masters") == 0;
    return found;
}

static bool is_below(struct slice path, const char *root)
{
    return slice_has_prefix(path, slice_str(root)) && (path.size == strlen(root) || path.data[strlen(root)] == '/');
}

static bool changes_static_pods(const struct http_request *r)
{
    return is_below(r->path, "/pods") && !slice_is(r->method, "GET");
}

static void attributes_read(struct check *c, const struct http_request *r)
{
    /* A WebSocket opens with GET. So on a kubelet, "get" on nodes/proxy, which monitoring tools have, allows running
     * commands. */
    const bool connects =
        is_below(r->path, "/exec") || is_below(r->path, "/attach") || is_below(r->path, "/portForward");
    c->verb = connects || slice_is(r->method, "POST") ? "create" : "get";
    static const struct {
        const char *root, *subresources[2];
    } rows[] = {
        {"/metrics", {"metrics"}},
        {"/stats", {"stats"}},
        {"/logs", {"log"}},
        {"/pods", {"pods", "proxy"}},
        {"/runningpods", {"pods", "proxy"}},
        {"/configz", {"configz", "proxy"}},
        {"/healthz", {"healthz", "proxy"}},
        {"/livez", {"healthz", "proxy"}},
        {"/readyz", {"healthz", "proxy"}},
    };
    c->subresources[0] = "proxy";
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (is_below(r->path, rows[i].root))
            memcpy(c->subresources, rows[i].subresources, sizeof rows[i].subresources);
}

static const struct json *user_of_certificate(struct json_doc *d, const struct net_peer *peer)
{
    if (peer == NULL || peer->common_name[0] == '\0' || !json_utf8(slice_str(peer->common_name)))
        return NULL;
    struct json *user = json_new_object(d), *groups = json_new_array(d);
    for (size_t i = 0; i < peer->organization_count; i++)
        if (json_utf8(slice_str(peer->organizations[i])))
            json_append(groups, json_new_str(d, peer->organizations[i]));
    json_append(groups, json_new_str(d, "system:authenticated"));
    json_set_str(d, user, "username", peer->common_name);
    json_set(d, user, "groups", groups);
    return user;
}

static struct slice bearer_token(const struct http_request *r)
{
    struct slice token = http_header_get(r->headers, r->header_count, "Authorization");
    const struct slice scheme = slice_cut(&token, ' ');
    const bool bearer = scheme.size == 6 && strncasecmp(scheme.data, "Bearer", 6) == 0;
    return bearer && json_utf8(token) ? slice_trim(token) : (struct slice){0};
}

static struct json *access_spec(const struct check *c)
{
    static const char *const copied[][2] = {
        {"username", "user"}, {"uid", "uid"}, {"groups", "groups"}, {"extra", "extra"}};
    struct json *spec = json_new_object(c->doc), *about = json_ensure_object(c->doc, spec, "resourceAttributes");
    for (size_t i = 0; i < ARRAY_LEN(copied); i++)
        if (json_get(c->user, copied[i][0]) != NULL)
            json_set(c->doc, spec, copied[i][1], json_copy(c->doc, json_get(c->user, copied[i][0])));
    json_set_str(c->doc, about, "verb", c->verb);
    json_set_str(c->doc, about, "version", "v1");
    json_set_str(c->doc, about, "resource", "nodes");
    json_set_str(c->doc, about, "subresource", c->subresources[c->tried]);
    json_set_str(c->doc, about, "name", c->auth->options.node);
    return spec;
}

/* --- the cache --- */

static const struct json *cache_get(struct server_auth *s, const char *key, struct json_doc *d)
{
    struct map *m = map_get(&s->granted, slice_str(key)) != NULL ? &s->granted : &s->refused;
    const struct verdict *v = map_get(m, slice_str(key));
    struct json *status = NULL;
    if (v != NULL && clock_monotonic_ms(&s->options.env->clock) >= v->until_ms)
        mem_free(map_remove(m, slice_str(key)));
    else if (v != NULL)
        (void)json_parse(d, slice_str(v->status), &status, NULL); /* it was printed from a tree */
    return status;
}

static void cache_put(struct server_auth *s, const struct check *c, const struct json *status)
{
    const bool granted = json_bool_at(status, c->kind->grants, false);
    struct map *m = granted ? &s->granted : &s->refused;
    struct buf text = {0};
    size_t oldest = 0;
    json_print(status, &text);
    struct verdict *v = mem_alloc(sizeof *v + text.size + 1);
    v->until_ms = clock_monotonic_ms(&s->options.env->clock) + (granted ? c->kind->granted_ms : c->kind->refused_ms);
    memcpy(v->status, text.data, text.size + 1);
    buf_release(&text);
    mem_free(map_remove(granted ? &s->refused : &s->granted, slice_str(c->key)));
    mem_free(map_put(m, slice_str(c->key), v));
    if (m->size > SERVER_AUTH_CACHE_MAX)
        mem_free(map_remove(m, map_key(map_next(m, &oldest))));
}

/* --- one request --- */

/* Frees the check and returns its exchange, which may be NULL. */
static struct http_exchange *check_end(struct check *c)
{
    struct http_exchange *x = c->x;
    if (x != NULL)
        x->gone = NULL;
    json_doc_free(c->doc);
    mem_free(c);
    return x;
}

static void forbid(struct check *c)
{
    SCOPED_TEXT char *text = mem_printf("Forbidden (user=%.*s, verb=%s, resource=nodes, subresource(s)=[%s%s])\n",
                                        SLICE_ARGS(json_string_at(c->user, "username")), c->verb, c->subresources[0],
                                        c->subresources[1] == NULL ? "" : " proxy");
    server_respond(check_end(c), 403, text);
}

static void review(struct check *c, const struct review_kind *kind, struct json *spec);

static void decide(struct check *c, const struct json *status)
{
    const struct server_auth_options *o = &c->auth->options;
    const bool granted = json_bool_at(status, c->kind->grants, false);
    if (c->kind == &token_review && granted) {
        c->user = json_get(status, "user");
        review(c, &access_review, access_spec(c));
    } else if (c->kind == &token_review) {
        server_respond(check_end(c), 401, "Unauthorized");
    } else if (granted) {
        o->allowed(o->arg, check_end(c));
    } else if (c->subresources[++c->tried] != NULL) {
        review(c, &access_review, access_spec(c));
    } else {
        forbid(c);
    }
}

static void reviewed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct check *c = call->data;
    struct json *response = NULL;
    if (c->auth == NULL) {
        (void)check_end(c); /* the response was sent */
        return;
    }
    list_remove(&c->link);
    c->auth->waiting_count--;
    if (status == 0)
        (void)json_parse(c->doc, body, &response, NULL); /* on failure there is no verdict */
    const struct json *verdict = json_get(response, "status");
    if (verdict != NULL)
        cache_put(c->auth, c, verdict);
    else
        log_warn(c->auth->options.env->log, "cannot review a request", "path=%s why=\"%s\"", c->kind->path,
                 status != 0 ? why->message : "the response has no status");
    if (c->x == NULL)
        (void)check_end(c); /* the client has disconnected */
    else if (verdict == NULL)
        server_respond(check_end(c), 500, "Authorization error: the apiserver did not review the request\n");
    else
        decide(c, verdict);
}

static void review(struct check *c, const struct review_kind *kind, struct json *spec)
{
    struct server_auth *s = c->auth;
    struct json *object = json_new_object(c->doc);
    SCOPED(buf_release) struct buf body = {0};
    json_set(c->doc, object, "spec", spec);
    json_print(object, &body);
    c->kind = kind;
    tls_sha256_text(buf_slice(&body), c->key);
    const struct json *cached = cache_get(s, c->key, c->doc);
    if (cached != NULL) {
        decide(c, cached);
    } else if (s->waiting_count == SERVER_AUTH_REVIEWS_MAX) {
        server_respond(check_end(c), 429, "too many requests are waiting for authorization; try again later\n");
    } else {
        s->waiting_count++;
        list_push_back(&s->waiting, &c->link);
        c->call = (struct kube_call){.done = reviewed, .data = c, .gives_up = true, .body_bytes_max = REVIEW_BYTES_MAX};
        kube_create(s->options.client, &c->call, kind->path, buf_slice(&body));
    }
}

static void on_gone(struct http_exchange *x) { ((struct check *)x->data)->x = NULL; }

static void check_begin(struct server_auth *s, struct http_exchange *x)
{
    const struct slice token = bearer_token(&x->request);
    struct check *c = NEW(struct check);
    c->auth = s;
    c->x = x;
    c->doc = json_doc_new();
    c->user = user_of_certificate(c->doc, x->request.peer);
    x->data = c;
    x->gone = on_gone;
    attributes_read(c, &x->request);
    if (c->user == NULL && token.size == 0) {
        server_respond(check_end(c), 401, "Unauthorized");
    } else if (changes_static_pods(&x->request)) {
        /* A kubelet accepts no static pods on this port, so no existing role is meant to allow it. */
        server_respond(check_end(c), 403, "Forbidden: static pods need an administrator's client certificate\n");
    } else if (c->user != NULL) {
        review(c, &access_review, access_spec(c));
    } else {
        struct json *spec = json_new_object(c->doc);
        json_set_string(c->doc, spec, "token", token);
        review(c, &token_review, spec);
    }
}

void server_auth_check(struct server_auth *s, struct http_exchange *x)
{
    /* An API server presents its certificate for every user of nodes/proxy. */
    if (is_privileged(x->request.peer) && !(is_apiserver(x->request.peer) && changes_static_pods(&x->request)))
        s->options.allowed(s->options.arg, x);
    else
        check_begin(s, x);
}

void server_auth_identify(void *unused, const struct http_request *head, struct http_caller *ret)
{
    (void)unused;
    *ret = is_privileged(head->peer) ? (struct http_caller){.trust = HTTP_CALLER_AUTHENTICATED, .percent = FAIR_EXEMPT}
                                     : (struct http_caller){.trust = HTTP_CALLER_REFUSED, .percent = FAIR_HALF};
}

struct server_auth *server_auth_new(const struct server_auth_options *o)
{
    struct server_auth *s = NEW(struct server_auth);
    s->options = *o;
    list_init(&s->waiting);
    return s;
}

void server_auth_free(struct server_auth *s)
{
    if (s == NULL)
        return;
    LIST_FOR_EACH(node, &s->waiting)
    {
        struct check *c = container_of(node, struct check, link);
        if (c->x != NULL)
            server_respond(c->x, 503, "the node agent is shutting down\n");
        c->x = NULL;
        c->auth = NULL;
        kube_cancel(s->options.client, &c->call);
    }
    MAP_RELEASE_WITH(&s->granted, mem_free);
    MAP_RELEASE_WITH(&s->refused, mem_free);
    mem_free(s);
}
