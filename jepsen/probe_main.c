/* jepsen-probe: writes a Lease through each of several URLs five times a second until SIGTERM, and prints the results
 * as history/probes.h describes. jepsen/run starts it beside the load.
 *   jepsen-probe --cacert ca.crt --cert admin.crt --key admin.key NAME=https://HOST:PORT…
 *
 * A write does not wait for the one before it, so the client's timeout is no part of a measured outage. Each client
 * keeps its connection, as a controller does. */
#include "common/base.h"

#include "jepsen/history/probes.h"

#include "common/crypto/tls.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/process/flags.h"
#include "common/text_file.h"
#include "common/uv/uv_env.h"

#include <stdio.h>

#define EVERY_MS 200
#define SHARED_EVERY_MS 500 /* with several connections for each URL */
#define TIMEOUT_MS 10000
#define CALLS_MAX (TIMEOUT_MS / EVERY_MS + 1)
#define CONNECTIONS_MAX 16
#define LEASES "/apis/coordination.k8s.io/v1/namespaces/%s/leases/"

struct request {
    struct http_call call; /* its `data` is set while it is in flight */
    char url[512], body[256];
    struct buf authorization;
    struct http_header headers[2];
};

struct connection {
    struct client *client;
    struct tls *tls; /* its own, because calls with the same one share a connection */
    bool has_succeeded;
    struct request requests[CALLS_MAX];
};

/* It succeeds when each of its connections has. */
struct client {
    struct program *program;
    struct slice name;
    const char *url;
    const char *lease; /* NULL: it writes; otherwise it reads this Lease, and succeeds when that was renewed */
    char renewed[40];
    struct connection *connections;
};

struct program {
    struct uv_env *uv;
    struct tls_options files;
    const char *namespace, *token_file, *leaders;
    int64_t connection_count;
    struct buf token;
    struct timer next;
    struct client clients[PROBES_MAX];
    size_t count, in_flight;
    bool is_closing;
};

static int64_t now_ms(const struct program *p) { return clock_wall_ms(&uv_env_env(p->uv)->clock); }

static void print(const struct client *c, const char *result, const char *why)
{
    (void)printf("%.3f\t%.*s\t%s\t%.*s\n", (double)now_ms(c->program) / 1000, SLICE_ARGS(c->name), result,
                 (int)MIN(strcspn(why, "\n"), (size_t)200), why);
    (void)fflush(stdout); /* call_all and main check for errors */
}

/* --- responses --- */

static void note_write(struct connection *k)
{
    struct client *c = k->client;
    k->has_succeeded = true;
    for (int64_t i = 0; i < c->program->connection_count; i++)
        if (!c->connections[i].has_succeeded)
            return;

    for (int64_t i = 0; i < c->program->connection_count; i++)
        c->connections[i].has_succeeded = false;
    print(c, "ok", "");
}

/* The first response shows only what a leader did at some time. */
static void note_lease(struct client *c, struct slice response)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *lease = NULL;
    (void)json_parse(d, response, &lease, NULL); /* invalid JSON has no renewal */
    const struct slice renewed = json_string_at(lease, "spec.renewTime");
    if (renewed.size == 0 || slice_is(renewed, c->renewed))
        return;

    if (c->renewed[0] != '\0')
        print(c, "ok", "");
    (void)snprintf(c->renewed, sizeof c->renewed, "%.*s", SLICE_ARGS(renewed));
}

static void note_response(struct connection *k, const struct http_call *call, int status, const struct err *why)
{
    if (status != 0)
        print(k->client, "failed", why->message);
    else if (call->http_status / 100 != 2)
        print(k->client, "failed", call->response.size > 0 ? call->response.data : "an empty response");
    else if (k->client->lease != NULL)
        note_lease(k->client, buf_slice(&call->response));
    else
        note_write(k);
}

static void on_response(struct http_call *call, int status, const struct err *why)
{
    struct connection *k = call->data;
    struct program *p = k->client->program;
    if (!p->is_closing)
        note_response(k, call, status, why);

    buf_release(&call->response);
    buf_release(&call->content_type);
    buf_release(&container_of(call, struct request, call)->authorization);
    call->data = NULL;
    if (--p->in_flight == 0 && p->is_closing)
        uv_env_stop(p->uv);
}

/* --- requests --- */

/* Each write in flight has its own Lease, so that none conflicts. Each has a new value, so that it needs a commit. */
static void write_prepare(const struct connection *k, struct request *r)
{
    const struct client *c = k->client;
    const struct program *p = c->program;
    char name[96];
    (void)snprintf(name, sizeof name, "jepsen-probe-%s%td-%td-%td", p->token_file != NULL ? "pod-" : "", c - p->clients,
                   k - c->connections, r - k->requests);
    (void)snprintf(r->url, sizeof r->url, "%.200s" LEASES "%s?fieldManager=jepsen", c->url, p->namespace, name);
    (void)snprintf(r->body, sizeof r->body,
                   "{\"apiVersion\":\"coordination.k8s.io/v1\",\"kind\":\"Lease\",\"metadata\":{\"name\":\"%s\"},"
                   "\"spec\":{\"holderIdentity\":\"%lld\"}}",
                   name, (long long)now_ms(p));
    r->call.method = "PATCH";
    r->call.body = slice_str(r->body);
}

static void call_next(struct connection *k)
{
    struct program *p = k->client->program;
    struct request *r = k->requests;
    while (r < k->requests + CALLS_MAX && r->call.data != NULL)
        r++;
    if (r == k->requests + CALLS_MAX)
        return;

    buf_printf(&r->authorization, "Bearer %.*s", SLICE_ARGS(slice_trim(buf_slice(&p->token))));
    r->headers[0] = (struct http_header){SLICE("Content-Type"), SLICE("application/apply-patch+yaml")};
    r->headers[1] = (struct http_header){SLICE("Authorization"), buf_slice(&r->authorization)};
    r->call = (struct http_call){.method = "GET",
                                 .url = r->url,
                                 .headers = r->headers,
                                 .header_count = p->token_file != NULL ? 2 : 1,
                                 .tls = k->tls,
                                 .timeout_ms = TIMEOUT_MS,
                                 .shares = true,
                                 .done = on_response,
                                 .data = k};
    if (k->client->lease == NULL)
        write_prepare(k, r);
    else
        (void)snprintf(r->url, sizeof r->url, "%.200s" LEASES "%s", k->client->url, "kube-system", k->client->lease);

    p->in_flight++;
    http_call_start(&uv_env_env(p->uv)->http, &r->call);
}

static void stop(void *arg)
{
    struct program *p = arg;
    if (p->is_closing)
        return;

    p->is_closing = true;
    loop_timer_stop(&uv_env_env(p->uv)->loop, &p->next);
    for (struct client *c = p->clients; c < p->clients + p->count; c++) {
        print(c, "ended", "");
        for (struct connection *k = c->connections; k < c->connections + p->connection_count; k++)
            for (struct request *r = k->requests; r < k->requests + CALLS_MAX; r++)
                if (r->call.data != NULL)
                    http_call_cancel(&uv_env_env(p->uv)->http, &r->call);
    }
    if (p->in_flight == 0)
        uv_env_stop(p->uv);
}

/* A pod's token is renewed. Its file is out of reach after the container's end, and the last token then stays. */
static void token_read(struct program *p)
{
    SCOPED(buf_release) struct buf text = {0};
    if (p->token_file == NULL || text_file_read(p->token_file, &text, NULL) != 0)
        return;
    buf_reset(&p->token);
    buf_append_slice(&p->token, buf_slice(&text));
}

static void call_all(struct timer *t)
{
    struct program *p = container_of(t, struct program, next);
    if (ferror(stdout)) {
        stop(p);
        return;
    }

    token_read(p);
    for (struct client *c = p->clients; c < p->clients + p->count; c++)
        for (int64_t i = 0; i < p->connection_count; i++)
            call_next(&c->connections[i]);
    loop_timer_start(&uv_env_env(p->uv)->loop, t, p->connection_count > 1 ? SHARED_EVERY_MS : EVERY_MS);
}

/* --- the program --- */

static int client_add(struct program *p, struct slice name, const char *url, const char *lease, struct err *reterr)
{
    if (p->count == PROBES_MAX || !slice_has_prefix(slice_str(url), SLICE("https://")))
        return err_set(reterr, ERR_BAD_REQUEST, "give up to %d arguments of the form NAME=https://HOST:PORT",
                       PROBES_MAX);

    struct client *c = &p->clients[p->count++];
    *c = (struct client){.program = p, .name = name, .url = url, .lease = lease};
    c->connections = mem_zalloc((size_t)p->connection_count * sizeof *c->connections);

    int rv = 0;
    for (int64_t i = 0; rv == 0 && i < p->connection_count; i++) {
        c->connections[i].client = c;
        rv = tls_new(&p->files, &c->connections[i].tls, reterr);
    }
    return rv;
}

static int clients_add(struct program *p, const struct flags_result *parsed, struct err *reterr)
{
    if (parsed->argument_count == 0 || p->files.ca_file == NULL || strlen(p->namespace) > 63 ||
        p->connection_count < 1 || p->connection_count > CONNECTIONS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "give --cacert, a URL, and 1 to %d --connections: see --help",
                       CONNECTIONS_MAX);

    int rv = 0;
    for (size_t i = 0; rv == 0 && i < parsed->argument_count; i++) {
        struct slice rest = slice_str(parsed->arguments[i]);
        const struct slice name = slice_cut(&rest, '=');
        rv = client_add(p, name, rest.data, NULL, reterr);
    }
    if (rv == 0 && p->leaders != NULL)
        rv = client_add(p, SLICE(PROBE_CONTROLLERS), p->leaders, "kube-controller-manager", reterr);
    if (rv == 0 && p->leaders != NULL)
        rv = client_add(p, SLICE(PROBE_SCHEDULER), p->leaders, "kube-scheduler", reterr);
    return rv;
}

static void program_release(struct program *p)
{
    for (struct client *c = p->clients; c < p->clients + p->count; c++) {
        for (int64_t i = 0; i < p->connection_count; i++)
            tls_unref(c->connections[i].tls);
        mem_free(c->connections);
    }
    buf_release(&p->token);
}

static void run(struct program *p)
{
    p->uv = uv_env_new("jepsen-probe", LOG_ERROR + 1);
    uv_env_add_http(p->uv);
    for (size_t i = 0; i < p->count; i++)
        print(&p->clients[i], "began", "");

    timer_init(&p->next, call_all);
    loop_timer_start(&uv_env_env(p->uv)->loop, &p->next, 0);
    while (!p->is_closing || p->in_flight > 0)
        uv_env_run(p->uv, stop, p);
    uv_env_free(p->uv);
}

int main(int argc, char **argv)
{
    struct program p = {.namespace = "default", .connection_count = 1};
    const struct flag flags[] = {
        {.name = "cacert", .type = FLAG_TEXT, .target = &p.files.ca_file, .help = "CA certificate of the API servers"},
        {.name = "cert", .type = FLAG_TEXT, .target = &p.files.certificate_file, .help = "client certificate"},
        {.name = "key", .type = FLAG_TEXT, .target = &p.files.key_file, .help = "private key of --cert"},
        {.name = "token-file", .type = FLAG_TEXT, .target = &p.token_file, .help = "bearer token, instead of --cert"},
        {.name = "namespace", .type = FLAG_TEXT, .target = &p.namespace, .help = "namespace of the Leases"},
        {.name = "connections",
         .type = FLAG_INT,
         .target = &p.connection_count,
         .help = "connections to each URL, all of which must succeed; several write twice a second"},
        {.name = "leaders",
         .type = FLAG_TEXT,
         .target = &p.leaders,
         .help = "URL through which to follow the Leases of the controllers and the scheduler"},
        {0},
    };
    SCOPED(flags_release) struct flags_result parsed = {0};
    struct err err;
    int rv = flags_parse(flags, argc, argv, NULL, &parsed, &err);
    if (rv == 0 && parsed.help) {
        SCOPED(buf_release) struct buf help = {0};
        flags_help(flags, "Usage: jepsen-probe --cacert FILE --cert FILE --key FILE NAME=https://HOST:PORT…", &help);
        return fputs(help.data, stdout) < 0 ? 2 : 0;
    }

    if (rv == 0)
        rv = clients_add(&p, &parsed, &err);
    if (rv == 0)
        run(&p);
    else
        (void)fprintf(stderr, "jepsen-probe: %s\n", err.message);
    program_release(&p);
    return rv == 0 && !ferror(stdout) ? 0 : 2;
}
