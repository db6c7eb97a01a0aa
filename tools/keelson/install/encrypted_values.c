/* Reads the store itself, because the API does not show how an object is stored; see encrypted_values.h. */
#include "common/base.h"
#include "tools/keelson/install/encrypted_values.h"

#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "raftstore/client.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/state/files.h"

#define FLAG "encryption-provider-config"
#define PAGE_MS 15000
#define PAGE_OBJECTS 16 /* a member holds a whole page in memory, and an object may have 1.5 MB */

struct scan {
    struct store_call call;
    struct uv_env *uv;
    struct buf next_key;
    bool has_more;
    struct err result;
};

static void on_part(struct store_call *call, const struct kv *kvs, size_t count)
{
    struct scan *s = container_of(call, struct scan, call);
    for (size_t i = 0; i < count && s->result.code == 0; i++)
        if (slice_has_prefix(kvs[i].value, SLICE("k8s:enc:")))
            (void)err_set(&s->result, ERR_CONFLICT, "%.*s is still encrypted, so rewrite the objects of its kind first",
                          SLICE_ARGS(kvs[i].key));

    if (count > 0) {
        buf_reset(&s->next_key);
        buf_append_slice(&s->next_key, kvs[count - 1].key);
        buf_append_char(&s->next_key, '\0');
    }
}

static void on_closed(void *uv) { uv_env_stop(uv); }

static void on_done(struct store_call *call, int status, const struct err *why)
{
    struct scan *s = container_of(call, struct scan, call);
    s->has_more = status == 0 && call->range.more;
    if (status == 0)
        on_part(call, call->range.kvs, call->range.kv_count);
    else
        (void)err_set(&s->result, status, "the store does not show whether there are any: %s", why->message);
    uv_env_stop(s->uv);
}

static void read_pages(struct store_client *client, struct scan *s)
{
    SCOPED(buf_release) struct buf from = {0};
    buf_append_str(&s->next_key, "/registry/");
    do {
        buf_reset(&from);
        buf_append_slice(&from, buf_slice(&s->next_key));
        const struct kv_range page = {.span = {buf_slice(&from), SLICE("/registry0")}, .limit = PAGE_OBJECTS};
        s->call = (struct store_call){.done = on_done, .part = on_part};
        store_range(client, &s->call, &page, PAGE_MS);
        uv_env_run(s->uv, NULL, NULL);
    } while (s->has_more && s->result.code == 0);

    buf_release(&s->next_key);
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

    struct scan s = {.uv = uv_env_new("keelson", LOG_ERROR + 1)};
    struct store_client *client = store_client_new(uv_env_env(s.uv), &o);
    read_pages(client, &s);
    store_client_close(client, on_closed, s.uv);
    uv_env_run(s.uv, NULL, NULL);
    uv_env_free(s.uv);
    tls_unref(o.tls);

    if (s.result.code == 0)
        return 0;
    return err_set(reterr, s.result.code, "without --" FLAG ", encrypted objects become unreadable: %s",
                   s.result.message);
}
