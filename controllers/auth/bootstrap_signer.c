/* The bootstrap-signer controller signs the kubeconfig in kube-public/cluster-info with each bootstrap token that is
 * meant for signing. `kubeadm join` verifies that signature before it trusts the cluster's CA. */
#include "common/base.h"

#include "common/crypto/sha256.h"
#include "common/encoding/base64.h"
#include "common/env/clock.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

#define CLUSTER_INFO "kube-public/cluster-info"
#define TOKEN_PREFIX "bootstrap-token-"
#define SIGNATURE_PREFIX "jws-kubeconfig-"
#define TOKEN_ID_SIZE 6

static void token_keys(const struct view *v, struct object *token, controller_add_fn *add, void *arg)
{
    (void)v;
    if (slice_is(token->namespace, "kube-system"))
        add(arg, SLICE(CLUSTER_INFO));
}

static void map_keys(const struct view *v, struct object *map, controller_add_fn *add, void *arg)
{
    (void)v;
    if (slice_is(map->namespace, "kube-public") && slice_is(map->name, "cluster-info"))
        add(arg, SLICE(CLUSTER_INFO));
}

static const struct controller_watch signer_watches[] = {
    {.resource = BOOTSTRAP_TOKENS, .keys = token_keys},
    {.resource = "configmaps", .keys = map_keys},
    {0},
};

struct signing {
    const struct view *view;
    struct plan *plan;
    struct slice kubeconfig;
    struct json *signatures; /* by their keys in the ConfigMap */
};

/* A JWS with a detached payload (RFC 7515, appendix F). kubeadm compares the whole text with its own. */
static void sign(struct slice id, struct slice secret, struct slice payload, struct buf *out)
{
    SCOPED(buf_release) struct buf header = {0}, input = {0};
    uint8_t mac[SHA256_SIZE];
    buf_printf(&header, "{\"alg\":\"HS256\",\"kid\":\"%.*s\"}", SLICE_ARGS(id));
    base64url_append(out, buf_slice(&header));
    buf_printf(&input, "%s.", out->data);
    base64url_append(&input, payload);
    sha256_hmac(secret, buf_slice(&input), mac);
    buf_append_str(out, "..");
    base64url_append(out, slice_of(mac, sizeof mac));
}

/* Empty if the key is absent or not base64. */
static struct slice field(struct plan *plan, const struct json *secret, const char *key)
{
    SCOPED(buf_release) struct buf text = {0};
    const bool good = base64_decode(json_string(json_get(json_get(secret, "data"), key)), &text) == 0 && text.size > 0;
    return good ? slice_of(arena_strdup(&plan->arena, buf_slice(&text)), text.size) : SLICE("");
}

static bool is_token_id(struct slice id)
{
    return id.size == TOKEN_ID_SIZE && strspn(id.data, "abcdefghijklmnopqrstuvwxyz0123456789") == TOKEN_ID_SIZE;
}

static void add_signature(void *arg, struct object *o)
{
    const struct signing *s = arg;
    const struct json *token = object_tree(o, s->plan->doc);
    const struct slice id = field(s->plan, token, "token-id"), secret = field(s->plan, token, "token-secret"),
                       expiration = field(s->plan, token, "expiration");
    int64_t until_us = INT64_MAX;
    if (!slice_is(field(s->plan, token, "usage-bootstrap-signing"), "true") || !is_token_id(id) || secret.size == 0 ||
        !slice_is(o->name, arena_printf(&s->plan->arena, TOKEN_PREFIX "%s", id.data)))
        return;
    if ((expiration.size > 0 && time_parse(expiration, &until_us) != 0) ||
        view_until_us(s->view, o, until_us) <= s->view->wall_us)
        return;
    SCOPED(buf_release) struct buf signature = {0};
    sign(id, secret, s->kubeconfig, &signature);
    json_set_string(s->plan->doc, s->signatures, arena_printf(&s->plan->arena, SIGNATURE_PREFIX "%s", id.data),
                    buf_slice(&signature));
}

/* The token cleaner deletes a token when it expires, which removes its signature here. */
static void signer_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct json_doc *d = plan->doc;
    struct object *map = view_get(v, "configmaps", key);
    const struct json *data = map == NULL ? NULL : json_get(object_tree(map, d), "data");
    struct signing s = {v, plan, json_string(json_get(data, "kubeconfig")), json_new_object(d)};
    struct json *changes = json_new_object(d), *patch = json_new_object(d);
    if (json_get(data, "kubeconfig") == NULL)
        return;
    view_in(v, BOOTSTRAP_TOKENS, SLICE("kube-system"), add_signature, &s);
    for (struct json_iterator i = json_iterate(s.signatures); json_next(&i);)
        if (!slice_equal(json_string(json_get_slice(data, i.key)), json_string(i.value)))
            json_set_slice(d, changes, i.key, json_new_string(d, json_string(i.value)));
    for (struct json_iterator i = json_iterate(data); json_next(&i);)
        if (slice_has_prefix(i.key, SLICE(SIGNATURE_PREFIX)) && json_get_slice(s.signatures, i.key) == NULL)
            json_set_slice(d, changes, i.key, json_new_null(d));
    if (json_size(changes) == 0)
        return;
    json_set(d, patch, "data", changes);
    plan_patch(plan, "configmaps", map->namespace, map->name, patch);
}

const struct controller controller_bootstrap_signer = {
    .name = "bootstrap-signer",
    .watches = signer_watches,
    .reconcile = signer_reconcile,
};
