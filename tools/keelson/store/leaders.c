/* Queries each store for its role, and the API for the Leases of the controllers and the scheduler, in parallel. */
#include "common/base.h"
#include "tools/keelson/store/leaders.h"

#include <stdio.h>

#include "common/encoding/json.h"
#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "raftstore/client.h"
#include "tools/keelson/state/files.h"

#define REQUEST_MS 2000

struct batch;

struct store_request {
    struct batch *batch;
    const struct member *member;
    struct store_client *client;
    struct store_call call;
    uint64_t term; /* the term in which it leads; 0: not the leader */
};

struct lease_request {
    struct batch *batch;
    struct http_call call;
    char url[192], *name; /* name: receives the holder's identity */
    size_t name_size;
};

struct batch {
    struct uv_env *uv;
    unsigned open; /* pending requests, and later the clients that are closing */
    struct store_request stores[KEELSON_MASTERS_MAX];
    struct lease_request leases[2];
};

static void over(struct batch *a)
{
    if (--a->open == 0)
        uv_env_stop(a->uv);
}

static void client_closed(void *arg) { over(arg); }

static void store_responded(struct store_call *call, int status, const struct err *why)
{
    struct store_request *q = container_of(call, struct store_request, call);
    (void)why; /* a member that does not respond is not the leader */
    if (status == 0 && call->status.role == STORE_LEADER)
        q->term = call->header.term;
    over(q->batch);
}

static void ask_store(struct batch *a, struct store_request *q, const struct member *m, struct tls *tls)
{
    char address[64];
    const char *endpoint = address;
    plan_store_address(m, address, sizeof address);
    *q = (struct store_request){.batch = a, .member = m, .call = {.done = store_responded}};
    q->client = store_client_new(
        uv_env_env(a->uv),
        &(struct store_client_options){.endpoints = &endpoint, .endpoint_count = 1, .pinned = true, .tls = tls});
    a->open++;
    store_status(q->client, &q->call, REQUEST_MS);
}

static void lease_responded(struct http_call *call, int status, const struct err *why)
{
    struct lease_request *q = call->data;
    struct json_doc *d = json_doc_new();
    struct json *lease;
    (void)why;
    if (status == 0 && call->http_status == 200 && json_parse(d, buf_slice(&call->response), &lease, NULL) == 0)
        (void)snprintf(q->name, q->name_size, "%.*s", SLICE_ARGS(json_string_at(lease, "spec.holderIdentity")));
    json_doc_free(d);
    buf_release(&call->response);
    buf_release(&call->content_type);
    over(q->batch);
}

static void ask_lease(struct batch *a, struct lease_request *q, const struct cluster *c, const char *lease,
                      struct tls *tls)
{
    char endpoint[64];
    plan_endpoint(c, endpoint, sizeof endpoint);
    (void)snprintf(q->url, sizeof q->url, "https://%s/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/%s",
                   endpoint, lease);
    q->batch = a;
    q->call = (struct http_call){
        .method = "GET", .url = q->url, .tls = tls, .timeout_ms = REQUEST_MS, .done = lease_responded, .data = q};
    a->open++;
    http_call_start(&uv_env_env(a->uv)->http, &q->call);
}

static void close_clients(struct batch *a)
{
    for (size_t i = 0; i < ARRAY_LEN(a->stores); i++) {
        if (a->stores[i].client == NULL)
            continue;
        a->open++;
        store_client_close(a->stores[i].client, client_closed, a);
    }
    if (a->open > 0)
        uv_env_run(a->uv, NULL, NULL);
}

void leaders_find(const struct cluster *c, struct leaders *ret)
{
    struct batch a = {.uv = uv_env_new("keelson", LOG_ERROR + 1)};
    struct tls *store = cluster_identity(c, "store-ca", "store-client", NULL),
               *admin = cluster_identity(c, "ca", "admin", NULL);
    uint64_t term = 0;
    *ret = (struct leaders){0};
    uv_env_add_http(a.uv);
    for (unsigned i = 0; i < c->masters && store != NULL; i++)
        ask_store(&a, &a.stores[i], &c->members[i], store);
    a.leases[0].name = ret->controllers;
    a.leases[0].name_size = sizeof ret->controllers;
    a.leases[1].name = ret->scheduler;
    a.leases[1].name_size = sizeof ret->scheduler;
    if (admin != NULL) {
        ask_lease(&a, &a.leases[0], c, "kube-controller-manager", admin);
        ask_lease(&a, &a.leases[1], c, "kube-scheduler", admin);
    }
    if (a.open > 0)
        uv_env_run(a.uv, NULL, NULL);
    close_clients(&a);
    for (unsigned i = 0; i < c->masters; i++) {
        if (a.stores[i].term <= term)
            continue; /* a partitioned member may still believe that it leads, in an older term */
        term = a.stores[i].term;
        (void)snprintf(ret->store, sizeof ret->store, "%s", a.stores[i].member->name);
    }
    uv_env_free(a.uv);
    tls_unref(store);
    tls_unref(admin);
}
