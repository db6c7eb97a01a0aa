/* Reads the store itself, because the API does not show how an object is stored; see encrypted_values.h. */
#include "common/base.h"
#include "tools/keelson/install/encrypted_values.h"

#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "raftstore/client.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/state/files.h"

#define FLAG "encryption-provider-config"
#define SCAN_MS 60000

struct scan {
    struct store_call call;
    struct uv_env *uv;
    struct err result;
};

static void on_part(struct store_call *call, const struct kv *kvs, size_t count)
{
    struct scan *s = container_of(call, struct scan, call);
    for (size_t i = 0; i < count && s->result.code == 0; i++)
        if (slice_has_prefix(kvs[i].value, SLICE("k8s:enc:")))
            (void)err_set(&s->result, ERR_CONFLICT, "%.*s is still encrypted, so rewrite the objects of its kind first",
                          SLICE_ARGS(kvs[i].key));
}

static void on_closed(void *uv) { uv_env_stop(uv); }

static void on_done(struct store_call *call, int status, const struct err *why)
{
    struct scan *s = container_of(call, struct scan, call);
    if (status == 0)
        on_part(call, call->range.kvs, call->range.kv_count);
    else
        (void)err_set(&s->result, status, "the store does not show whether there are any: %s", why->message);
    uv_env_stop(s->uv);
}

int encrypted_values_check(const struct cluster *c, const struct cluster *wanted, struct err *reterr)
{
    if (!list_has_flag(c->apiserver_arguments, FLAG) || list_has_flag(wanted->apiserver_arguments, FLAG))
        return 0;

    char own[80];
    const char *address = own;
    plan_store_address(&c->members[0], own, sizeof own);
    const struct store_client_options o = {
        .endpoints = &address, .endpoint_count = 1, .tls = cluster_identity(c, "store-ca", "store-client", reterr)};
    if (o.tls == NULL)
        return ERR_TLS;

    struct scan s = {.call = {.done = on_done, .part = on_part}, .uv = uv_env_new("keelson", LOG_ERROR + 1)};
    struct store_client *client = store_client_new(uv_env_env(s.uv), &o);
    store_range(client, &s.call, &(struct kv_range){.span = {SLICE("/registry/"), SLICE("/registry0")}}, SCAN_MS);
    uv_env_run(s.uv, NULL, NULL);
    store_client_close(client, on_closed, s.uv);
    uv_env_run(s.uv, NULL, NULL);
    uv_env_free(s.uv);
    tls_unref(o.tls);

    if (s.result.code == 0)
        return 0;
    return err_set(reterr, s.result.code, "without --" FLAG ", encrypted objects become unreadable: %s",
                   s.result.message);
}
