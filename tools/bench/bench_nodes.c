/* The load api-nodes of bench.c: nodes that use the API as a kubelet does. Each has its own certificate and HTTP/2
 * connection, renews its Lease, and lists and watches its pods.
 *
 * When all are connected the load prints a line, and the caller restarts the API servers. The load measures the time
 * from the first lost connection until every node has renewed its Lease and watches again. It ends --seconds later. */
#include "common/base.h"

#include "tools/bench/bench_http.h"

#include "common/crypto/pki.h"
#include "common/env/clock.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#define RENEW_MS 10000
#define RETRY_MS 800 /* and up to as much again, as client-go's first backoff */
#define CHECK_MS 50
#define JOINS_PER_S 1000

enum ask { REGISTER, CREATE_LEASE, READ_LEASE, RENEW_LEASE };

struct node {
    struct fleet *fleet;
    char name[24];
    struct tls *tls;
    struct bench_http lease, pods; /* two streams; the first has the connection */
    struct timer lease_timer, pods_timer;
    size_t endpoint;
    enum ask next;
    int64_t lease_revision, pods_revision;
    uint64_t renewed_ns;
    bool renewed, watches; /* on this connection; `watches`: the request has been sent */
};

struct fleet {
    struct bench *b;
    struct node *nodes;
    const char *endpoints[STORE_ENDPOINTS_MAX];
    size_t endpoint_count;
    enum { JOINING, STEADY, RETURNING, HOLDING, OVER } phase;
    struct timer check;
    uint64_t lost_ns, longest_gap_ns;
    int64_t retries;
};

static struct loop *loop_of(const struct node *n) { return &n->fleet->b->env->loop; }

static void retry(struct node *n, struct timer *t)
{
    loop_timer_start(loop_of(n), t, RETRY_MS + random_u64(&n->fleet->b->env->random) % RETRY_MS);
}

/* A server that is starting or busy is asked again. Any other error means that this load is wrong. */
static void refused(struct node *n, const struct bench_http *h, struct timer *t)
{
    struct err why;
    n->fleet->retries++;
    retry(n, t);
    if (h->status < 400 || h->status >= 500 || h->status == 429 || h->status == 410)
        return;
    (void)err_set(&why, ERR_INTERNAL, "a request of %s returned %d", n->name, h->status);
    bench_failed(h->b, &why);
}

/* --- the Lease --- */

static void send_lease(struct node *n)
{
    static const char *const methods[] = {
        [REGISTER] = "POST", [CREATE_LEASE] = "POST", [READ_LEASE] = "GET", [RENEW_LEASE] = "PUT"};
    struct buf path = {0}, body = {0};
    char now[TIME_TEXT_MAX];
    buf_append_str(&path, n->next == REGISTER ? "/api/v1/nodes" : BENCH_LEASES);
    if (n->next == READ_LEASE || n->next == RENEW_LEASE)
        buf_printf(&path, "/%s", n->name);
    if (n->next == REGISTER) {
        time_format(clock_wall_ms(&n->fleet->b->env->clock) * 1000, 0, now);
        buf_printf(&body,
                   "{\"apiVersion\":\"v1\",\"kind\":\"Node\",\"metadata\":{\"name\":\"%s\"},\"status\":{\"conditions\":"
                   "[{\"type\":\"Ready\","
                   "\"status\":\"True\",\"lastHeartbeatTime\":\"%s\",\"lastTransitionTime\":\"%s\"}]}}",
                   n->name, now, now);
    } else if (n->next != READ_LEASE) {
        bench_lease_body(n->fleet->b, n->name, n->lease_revision, &body);
    }
    bench_http_send(&n->lease, methods[n->next], buf_slice(&path), buf_slice(&body));
    buf_release(&path);
    buf_release(&body);
}

static void saw_lease(struct bench_http *h, struct slice piece)
{
    struct node *n = h->data;
    if (n->next != REGISTER)
        n->lease_revision = MAX(n->lease_revision, bench_revision_in(piece));
}

static void lease_responded(struct bench_http *h)
{
    struct node *n = h->data;
    const uint64_t now_ns = bench_now_ns(h->b);
    if (h->status != 200 && h->status != 201 && h->status != 409) {
        refused(n, h, &n->lease_timer);
    } else if (n->next == REGISTER || n->next == READ_LEASE || h->status == 409) { /* 409: a response was lost */
        n->next = n->next == REGISTER ? CREATE_LEASE : n->next == READ_LEASE ? RENEW_LEASE : READ_LEASE;
        send_lease(n);
    } else {
        if (n->renewed_ns != 0)
            n->fleet->longest_gap_ns = MAX(n->fleet->longest_gap_ns, now_ns - n->renewed_ns);
        n->renewed_ns = now_ns;
        n->renewed = true;
        n->next = RENEW_LEASE;
        loop_timer_start(loop_of(n), &n->lease_timer, RENEW_MS);
    }
}

/* --- the pods --- */

static void send_pods(struct node *n, bool watch)
{
    struct buf path = {0};
    n->watches = watch;
    n->pods_revision = watch ? n->pods_revision : 0;
    buf_printf(&path, "/api/v1/pods?fieldSelector=spec.nodeName%%3D%s&resourceVersion=%" PRId64 "%s", n->name,
               n->pods_revision, watch ? "&watch=1" : "");
    bench_http_send(&n->pods, "GET", buf_slice(&path), (struct slice){NULL, 0});
    buf_release(&path);
}

static void list_pods(struct timer *t) { send_pods(container_of(t, struct node, pods_timer), false); }

static void saw_pods(struct bench_http *h, struct slice piece)
{
    struct node *n = h->data;
    if (n->pods_revision == 0)
        n->pods_revision = bench_revision_in(piece);
}

static void pods_responded(struct bench_http *h)
{
    struct node *n = h->data;
    const bool listed = !n->watches && h->status == 200;
    n->watches = false;
    if (listed)
        send_pods(n, true);
    else
        refused(n, h, &n->pods_timer);
}

/* --- the connection --- */

static void opened(struct bench_http *h)
{
    struct node *n = h->data;
    send_lease(n);
    send_pods(n, false);
}

static void closed(struct bench_http *h)
{
    struct node *n = h->data;
    struct fleet *f = n->fleet;
    buf_release(&n->pods.sent);
    n->renewed = n->watches = false;
    loop_timer_stop(loop_of(n), &n->pods_timer);
    loop_timer_stop(loop_of(n), &n->lease_timer);
    if (f->phase == STEADY) {
        f->phase = RETURNING;
        f->lost_ns = bench_now_ns(f->b);
        f->retries = 0;
    }
    if (f->phase != OVER)
        retry(n, &n->lease_timer);
}

static void renew_or_connect(struct timer *t)
{
    struct node *n = container_of(t, struct node, lease_timer);
    struct fleet *f = n->fleet;
    if (!n->lease.closed) {
        send_lease(n);
        return;
    }
    const char *host = f->endpoints[n->endpoint++ % f->endpoint_count];
    n->lease = (struct bench_http){.b = f->b,
                                   .host = host,
                                   .tls = n->tls,
                                   .data = n,
                                   .on_open = opened,
                                   .on_body = saw_lease,
                                   .on_end = lease_responded,
                                   .on_close = closed};
    n->pods = (struct bench_http){
        .b = f->b, .host = host, .shares = &n->lease, .data = n, .on_body = saw_pods, .on_end = pods_responded};
    bench_http_open(&n->lease);
}

/* --- all nodes --- */

static bool all_work(const struct fleet *f)
{
    for (int64_t i = 0; i < f->b->clients; i++)
        if (!f->nodes[i].renewed || !f->nodes[i].watches || f->nodes[i].pods.status != 200)
            return false;
    return true;
}

static void check(struct timer *t)
{
    struct fleet *f = container_of(t, struct fleet, check);
    struct bench *b = f->b;
    if (f->phase == HOLDING || b->failed > 0) {
        f->phase = OVER;
        uv_env_stop(b->uv);
        return;
    }
    if (f->phase == JOINING && all_work(f)) {
        f->phase = STEADY;
        printf("api-nodes: %" PRId64 " nodes are connected\n", b->clients);
    } else if (f->phase == RETURNING && all_work(f)) {
        f->phase = HOLDING;
        printf("api-nodes: all are back after %.1f s, with %" PRId64 " repeated requests\n",
               (double)(bench_now_ns(b) - f->lost_ns) / 1e9, f->retries);
    }
    (void)fflush(stdout); /* a script waits for these lines */
    loop_timer_start(&b->env->loop, t, f->phase == HOLDING ? (uint64_t)b->seconds * 1000 : CHECK_MS);
}

/* The nodes do not verify the server, because real ones do that on their own machines. */
static int make_credentials(const struct bench *b, struct node *n, struct err *reterr)
{
    static const char *const groups[] = {"system:nodes", NULL};
    char *user = mem_printf("system:node:%s", n->name), *certificate = mem_printf("%s/%s.crt", b->data, n->name),
         *key = mem_printf("%s/%s.key", b->data, n->name);
    int rv = pki_issue(&(struct pki_request){.ca_certificate_file = b->ca,
                                             .ca_key_file = b->ca_key,
                                             .common_name = user,
                                             .organizations = groups,
                                             .client = true,
                                             .now_s = clock_wall_ms(&b->env->clock) / 1000,
                                             .days = 1,
                                             .certificate_file = certificate,
                                             .key_file = key},
                       reterr);
    if (rv == 0)
        rv = tls_new(&(struct tls_options){.certificate_file = certificate, .key_file = key, .verify = TLS_VERIFY_NONE},
                     &n->tls, reterr);
    (void)unlink(certificate); /* they may not exist */
    (void)unlink(key);
    mem_free(user);
    mem_free(certificate);
    mem_free(key);
    return rv;
}

static void run_fleet(struct fleet *f)
{
    struct bench *b = f->b;
    timer_init(&f->check, check);
    loop_timer_start(&b->env->loop, &f->check, CHECK_MS);
    for (int64_t i = 0; i < b->clients; i++)
        loop_timer_start(&b->env->loop, &f->nodes[i].lease_timer, (uint64_t)i * 1000 / JOINS_PER_S);
    while (f->phase != OVER)
        uv_env_run(b->uv, NULL, NULL);
    for (int64_t i = 0; i < b->clients; i++) {
        struct node *n = &f->nodes[i];
        if (n->renewed_ns != 0)
            f->longest_gap_ns = MAX(f->longest_gap_ns, bench_now_ns(b) - n->renewed_ns);
        loop_timer_stop(&b->env->loop, &n->lease_timer);
        loop_timer_stop(&b->env->loop, &n->pods_timer);
        bench_http_close(&n->lease);
    }
    while (b->open > 0)
        uv_env_run(b->uv, NULL, NULL);
    printf("api-nodes: the oldest Lease reached %.1f s\n", (double)f->longest_gap_ns / 1e9);
}

int bench_api_nodes(struct bench *b, const struct bench_load *load)
{
    struct err why;
    if (b->ca == NULL || b->ca_key == NULL) {
        fprintf(stderr, "bench: %s requires --cacert and --cakey\n", load->name);
        return 2;
    }
    char *text = mem_strdup(b->endpoints);
    struct fleet f = {.b = b, .nodes = mem_zalloc((size_t)b->clients * sizeof f.nodes[0])};
    f.endpoint_count = bench_endpoints(text, f.endpoints);
    b->http2 = true;
    for (int64_t i = 0; i < b->clients && b->failed == 0; i++) {
        struct node *n = &f.nodes[i];
        *n = (struct node){.fleet = &f, .endpoint = (size_t)i, .lease = {.closed = true}};
        (void)snprintf(n->name, sizeof n->name, "bench-%06d", (int)i); /* fits */
        timer_init(&n->lease_timer, renew_or_connect);
        timer_init(&n->pods_timer, list_pods);
        if (make_credentials(b, n, &why) != 0)
            bench_failed(b, &why);
    }
    if (b->failed == 0)
        run_fleet(&f);
    for (int64_t i = 0; i < b->clients; i++)
        tls_unref(f.nodes[i].tls);
    mem_free(f.nodes);
    mem_free(text);
    return bench_verdict(b);
}
