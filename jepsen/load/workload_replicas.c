/* The workload replicas: do several API servers behave like one? This file assigns the roles and sends the requests.
 * Each server has its own processes in every role, so a server that hangs does not stop the load on the others. */
#include "common/base.h"

#include "jepsen/load/replicas.h"

/* A turn that a process declines goes to the next one, so the rechecks also get those of the roles before them.
 * When they all wait for a server without its store, the cached lists get their turns. */
static bool (*const roles[LOAD_REPLICAS_ROLES])(struct process *p) = {
    replicas_watch_directly, replicas_watch_balancer, replicas_change_guard,  replicas_change_guard,
    replicas_change_guard,   replicas_recheck_guard,  replicas_recheck_guard, replicas_recheck_guard,
    replicas_recheck_guard,  replicas_list_cached,    replicas_list,          replicas_write,
};

struct edn replicas_value(struct process *p, struct edn a, struct edn b, struct edn c, struct edn d)
{
    const struct edn items[] = {a, b, c, d};
    return edn_vector(arena_dup(&p->arena, items, sizeof items), ARRAY_LEN(items));
}

int64_t replicas_other_server(const struct process *p)
{
    const struct replicas *s = p->load->shared;
    const size_t count = p->load->options.endpoint_count;
    size_t best = (p->seat.endpoint + 1) % count;
    for (size_t i = 0; i < count; i++)
        if (i != p->seat.endpoint && s->last_write_ms[i] > s->last_write_ms[best])
            best = i;
    return (int64_t)best;
}

void replicas_prepare_call(struct process *p, int64_t server, const struct replica_request *r)
{
    const struct load_options *o = &p->load->options;
    struct replica_client *c = p->own;
    struct tls *const identities[] = {
        [AS_ADMINISTRATOR] = o->tls, [AS_USER] = o->principals[0], [AS_TOKEN] = o->anonymous};
    const char *type = "application/json";
    if (strcmp(r->method, "PATCH") == 0)
        type =
            strstr(r->path, "fieldManager=") != NULL ? "application/apply-patch+yaml" : "application/merge-patch+json";
    c->headers[0] = (struct http_header){SLICE("Content-Type"), slice_str(type)};
    c->headers[1] = (struct http_header){SLICE("Authorization"), slice_str(c->guard.authorization)};
    c->server = server;
    c->sent_ms = load_now_ms(p->load);
    buf_release(&c->call.response);
    buf_release(&c->call.content_type);
    c->call = (struct http_call){
        .method = r->method,
        .url =
            arena_printf(&p->arena, "%s%s", server == REPLICAS_BALANCER ? o->balancer : o->endpoints[server], r->path),
        .headers = c->headers,
        .header_count = r->identity == AS_TOKEN ? 2 : 1,
        .body = slice_str(r->body),
        .tls = identities[r->identity],
        .data = p,
    };
}

static void on_response(struct http_call *call, int status, const struct err *why)
{
    struct process *p = call->data;
    struct replica_client *c = p->own;
    struct json_doc *d = json_doc_new();
    struct json *body = NULL;
    const char *error = NULL;
    if (status != 0 || json_parse(d, buf_slice(&call->response), &body, NULL) != 0)
        body = NULL;
    if (status != 0)
        error = why->message;
    else if (call->http_status / 100 != 2)
        error = arena_printf(&p->arena, "%d: %.*s", call->http_status, SLICE_ARGS(json_string_at(body, "message")));
    c->done(p, body, error);
    json_doc_free(d);
}

void replicas_send(struct process *p, int64_t server, const struct replica_request *r, replica_response_fn *done)
{
    struct replica_client *c = p->own;
    replicas_prepare_call(p, server, r);
    c->done = done;
    c->call.done = on_response;
    c->call.shares = true; /* with HTTP/1.1, timeouts and early refusals cost a TLS handshake each */
    c->call.timeout_ms = load_timeout_ms(p);
    http_call_start(&p->load->env->http, &c->call);
}

static struct seat seat(const struct load *l, size_t slot)
{
    return (struct seat){.endpoint = slot / ARRAY_LEN(roles) % l->options.endpoint_count, .pinned = true};
}

static void open(struct load *l)
{
    struct replicas *s = NEW(struct replicas);
    for (size_t i = 0; i < ARRAY_LEN(s->standing); i++) {
        s->standing[i].guard.kind = (enum guard_kind)(i / 2);
        s->standing[i].effect = i % 2 == 0 ? EFFECT_ADMITS : EFFECT_REFUSES;
    }
    l->shared = s;
    for (int64_t i = 0; i < l->options.concurrency; i++)
        l->processes[i].own = NEW(struct replica_client);
}

static void close(struct load *l)
{
    for (int64_t i = 0; i < l->options.concurrency; i++) {
        struct replica_client *c = l->processes[i].own;
        buf_release(&c->call.response);
        buf_release(&c->call.content_type);
        buf_release(&c->line);
        mem_free(c->items);
        mem_free(c);
    }
    mem_free(l->shared);
}

static bool begin(struct process *p) { return roles[p->slot % ARRAY_LEN(roles)](p); }

/* Every process gets one index at once, so every server must serve lists after the healing. */
static bool final(struct process *p, size_t index)
{
    return (int64_t)index < p->load->options.concurrency && roles[p->slot % ARRAY_LEN(roles)] == replicas_list &&
           replicas_list(p);
}

const struct workload workload_replicas = {
    .name = "replicas",
    .help = "guards changed through one API server and probed through another; lists and watches on all",
    .kube = true,
    .own_calls = true,
    .open = open,
    .close = close,
    .begin = begin,
    .final = final,
    .principals = 1,
    .seat = seat,
};
