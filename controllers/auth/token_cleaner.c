/* The token-cleaner controller deletes expired bootstrap tokens. An expired token is invalid even before it is
 * deleted. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/env/clock.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/shared.h"

static const struct controller_watch cleaner_watches[] = {{.resource = BOOTSTRAP_TOKENS}, {0}};

/* INT64_MAX if the expiration is absent, or is malformed and needs an administrator. */
static int64_t until_us(const struct json *secret)
{
    SCOPED(buf_release) struct buf text = {0};
    int64_t until = INT64_MAX, read;
    if (base64_decode(json_string_at(secret, "data.expiration"), &text) == 0 &&
        time_parse(buf_slice(&text), &read) == 0)
        until = read;
    return until;
}

static void cleaner_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, BOOTSTRAP_TOKENS, key);
    if (o == NULL || o->deleting || !slice_is(o->namespace, "kube-system"))
        return;
    int64_t until = view_until_us(v, o, until_us(object_tree(o, plan->doc)));
    if (until > v->wall_us) {
        plan->again_ms = until == INT64_MAX ? 0 : (uint64_t)(until - v->wall_us) / 1000 + 1;
        return;
    }
    plan_delete(plan, BOOTSTRAP_TOKENS, o, "data.expiration");
}

const struct controller controller_token_cleaner = {
    .name = "token-cleaner",
    .watches = cleaner_watches,
    .reconcile = cleaner_reconcile,
};
