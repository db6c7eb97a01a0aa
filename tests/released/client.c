/* A user's program for the first release of the store's client library. It uses only that release's headers and
 * functions, so do not adapt it to a later interface. tests/e2e/operations/released_interface.sh builds and runs it.
 *
 *   client ENDPOINT CA CERTIFICATE PRIVATE_KEY KEY VALUE      puts the key, gets it, and prints its value */
#include "common/env.h"
#include "common/tls.h"
#include "common/uv_env.h"
#include "raftstore/client.h"

#include <stdio.h>

struct program {
    struct uv_env *uv;
    struct store_client *client;
    struct store_call put, get;
    struct slice key;
    int exit_code;
};

static void closed(void *arg) { uv_env_stop(arg); }

static void finish(struct program *p, const char *error)
{
    if (error != NULL)
        (void)fprintf(stderr, "client: %s\n", error);
    p->exit_code = error != NULL;
    store_client_close(p->client, closed, p->uv);
}

static void get_done(struct store_call *call, int status, const struct err *why)
{
    if (status != 0 || call->range.kv_count != 1) {
        finish(call->data, status != 0 ? why->message : "the key is missing");
        return;
    }
    (void)printf("%.*s\n", SLICE_ARGS(call->range.kvs[0].value));
    finish(call->data, NULL);
}

static void put_done(struct store_call *call, int status, const struct err *why)
{
    struct program *p = call->data;
    if (status != 0) {
        finish(p, why->message);
        return;
    }
    p->get = (struct store_call){.done = get_done, .data = p};
    store_range(p->client, &p->get, &(struct kv_range){.span.key = p->key}, 0);
}

int main(int argc, char **argv)
{
    if (argc != 7) {
        (void)fputs("usage: client ENDPOINT CA CERTIFICATE PRIVATE_KEY KEY VALUE\n", stderr);
        return 2;
    }
    const char *endpoint = argv[1];
    const struct tls_options files = {.ca_file = argv[2], .certificate_file = argv[3], .key_file = argv[4]};
    struct store_client_options options = {.endpoints = &endpoint, .endpoint_count = 1};
    struct err why;
    if (tls_new(&files, &options.tls, &why) != 0) {
        (void)fprintf(stderr, "client: %s\n", why.message);
        return 1;
    }
    struct program p = {.uv = uv_env_new("client", LOG_WARN), .key = slice_str(argv[5]), .exit_code = 1};
    const struct kv_op put = {.kind = KV_OP_PUT, .put = {.key = p.key, .value = slice_str(argv[6])}};
    p.client = store_client_new(uv_env_env(p.uv), &options);
    p.put = (struct store_call){.done = put_done, .data = &p};
    store_txn(p.client, &p.put, &(struct kv_txn){.success = &put, .success_count = 1}, 0);
    uv_env_run(p.uv, NULL, NULL);
    uv_env_free(p.uv);
    tls_unref(options.tls);
    return p.exit_code;
}
