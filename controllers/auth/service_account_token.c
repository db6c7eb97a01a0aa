/* The serviceaccount-token controller completes Secrets of type kubernetes.io/service-account-token, and deletes
 * them with their ServiceAccount. The API server has the key and adds the token in the same write, so this
 * controller never sees a token. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

#define ACCOUNT_ANNOTATION "kubernetes.io/service-account.name"
#define UID_ANNOTATION "kubernetes.io/service-account.uid"
#define LOOK_MIN_MS 500
#define LOOK_MAX_MS 60000

static struct slice annotation(const struct json *secret, const char *name)
{
    return json_string(json_get(json_at(secret, "metadata.annotations"), name));
}

struct looking {
    const struct object *account;
    controller_add_fn *add;
    void *arg;
};

static void add_own(void *arg, struct object *secret)
{
    const struct looking *l = arg;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    if (slice_equal(annotation(object_tree(secret, d), ACCOUNT_ANNOTATION), l->account->name))
        l->add(l->arg, slice_str(secret->key));
}

static void account_keys(const struct view *v, struct object *account, controller_add_fn *add, void *arg)
{
    struct looking l = {account, add, arg};
    view_in(v, ACCOUNT_TOKENS, account->namespace, add_own, &l);
}

static const struct controller_watch token_watches[] = {
    {.resource = ACCOUNT_TOKENS},
    {.resource = "serviceaccounts", .keys = account_keys, .matters = controller_never},
    {0},
};

/* Caches fill one after the other, so the Secret is deleted only if the server confirms that its ServiceAccount is
 * gone. */
static void remove_orphan(struct plan *plan, const struct object *o, struct slice account, struct slice uid)
{
    const struct resource *r = resource_find("serviceaccounts");
    struct plan_owner *owner = arena_alloc(&plan->arena, sizeof *owner);
    *owner = (struct plan_owner){.path = resource_path(&plan->arena, r, o->namespace, account, NULL),
                                 .uid = uid.size == 0 ? NULL : arena_strdup(&plan->arena, uid)};
    plan_delete(plan, ACCOUNT_TOKENS, o, "metadata.annotations");
    plan_if_gone(plan, owner, 1);
}

/* Sets the missing fields of the Secret `name`. True if any was missing. */
static bool complete(struct json_doc *d, const struct json *secret, struct json *data, const char *name,
                     struct slice value)
{
    SCOPED(buf_release) struct buf text = {0};
    base64_append(&text, value);
    bool lacks =
        value.size > 0 && !slice_equal(json_string(json_get(json_get(secret, "data"), name)), buf_slice(&text));
    if (lacks)
        json_set_string(d, data, name, buf_slice(&text));
    return lacks;
}

/* An API server that does not know the ServiceAccount yet, or has no key, omits the token. The write is retried with
 * backoff. */
static uint64_t next_look_ms(const struct view *v, const struct object *o)
{
    return (uint64_t)MAX(MIN((v->wall_us - view_since_us(v, o, o->created_us)) / 4000, (int64_t)LOOK_MAX_MS),
                         (int64_t)LOOK_MIN_MS);
}

static void token_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, ACCOUNT_TOKENS, key);
    if (o == NULL || o->deleting)
        return;
    struct json_doc *d = plan->doc;
    const struct json *secret = object_tree(o, d);
    struct slice name = annotation(secret, ACCOUNT_ANNOTATION), uid = annotation(secret, UID_ANNOTATION);
    if (name.size == 0)
        return;
    char *account_key = arena_printf(&plan->arena, "%.*s/%.*s", SLICE_ARGS(o->namespace), SLICE_ARGS(name));
    const struct object *account = view_get(v, "serviceaccounts", slice_str(account_key));
    if (account == NULL || (uid.size > 0 && !slice_is(uid, account->uid))) {
        remove_orphan(plan, o, name, uid);
        return;
    }
    struct json *body = json_new_object(d), *metadata = json_ensure_object(d, body, "metadata");
    struct json *data = json_ensure_object(d, body, "data");
    bool lacks = uid.size == 0 || json_string_at(secret, "data.token").size == 0;
    lacks = complete(d, secret, data, "ca.crt", v->root_ca) || lacks;
    lacks = complete(d, secret, data, "namespace", o->namespace) || lacks;
    if (!lacks || json_bool_at(secret, "immutable", false))
        return;
    json_set_str(d, metadata, "resourceVersion", o->resource_version);
    json_set_str(d, json_ensure_object(d, metadata, "annotations"), UID_ANNOTATION, account->uid);
    plan_patch(plan, ACCOUNT_TOKENS, o->namespace, o->name, body);
    plan->again_ms = next_look_ms(v, o);
}

const struct controller controller_service_account_token = {
    .name = "serviceaccount-token",
    .watches = token_watches,
    .reconcile = token_reconcile,
};
