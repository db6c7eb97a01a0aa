/* The csr-cleaner controller deletes certificate requests: an hour after they were issued, denied or failed, after a
 * day without a decision or a certificate, or when their certificate expires. A node's issued server certificate stays until it expires,
 * because `keelson` compares it with the names and addresses of new masters. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/env/clock.h"
#include "common/kube/host_names.h"
#include "controllers/auth/csr.h"
#include "controllers/framework/shared.h"

#define HOUR_US (3600 * INT64_C(1000000))

static const struct controller_watch cleaner_watches[] = {{.resource = CSRS}, {0}};

/* How long a request stays after it got this condition. 0: the condition sets no limit. */
static int64_t kept_us(const struct json *csr, struct slice type)
{
    if (slice_is(type, "Approved"))
        return csr_is_issued(csr) ? HOUR_US : 24 * HOUR_US;
    return slice_is(type, "Denied") || slice_is(type, "Failed") ? HOUR_US : 0;
}

static int64_t decided_until_us(const struct view *v, const struct object *o, const struct json *csr)
{
    struct json_iterator i = json_iterate(json_at(csr, "status.conditions"));
    int64_t until_us = INT64_MAX, since_us;
    while (json_next(&i)) {
        const int64_t kept = kept_us(csr, json_string_at(i.value, "type"));
        if (kept > 0 && time_parse(json_string_at(i.value, "lastUpdateTime"), &since_us) == 0)
            until_us = MIN(until_us, view_since_us(v, o, since_us) + kept);
    }
    return until_us;
}

static int64_t certificate_until_us(const struct json *csr)
{
    SCOPED(buf_release) struct buf pem = {0};
    int64_t until_s = 0;
    bool known = base64_decode(json_string_at(csr, "status.certificate"), &pem) == 0 &&
                 pki_certificate_until(buf_slice(&pem), &until_s, NULL) == 0;
    return known ? until_s * 1000000 : INT64_MAX;
}

static int64_t until_us(const struct view *v, const struct object *o, const struct json *csr)
{
    if (json_size(json_at(csr, "status.conditions")) == 0)
        return view_since_us(v, o, o->created_us) + 24 * HOUR_US;
    const int64_t expires_us = view_until_us(v, o, certificate_until_us(csr));
    if (expires_us != INT64_MAX && json_get(json_at(csr, "spec.extra"), HOST_SOURCE_EXTRA) != NULL)
        return expires_us;
    return MIN(decided_until_us(v, o, csr), expires_us);
}

static void cleaner_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, CSRS, key);
    if (o == NULL || o->deleting)
        return;
    int64_t until = until_us(v, o, object_tree(o, plan->doc));
    if (until > v->wall_us) {
        plan->again_ms = until == INT64_MAX ? 0 : (uint64_t)(until - v->wall_us) / 1000 + 1;
        return;
    }
    plan_delete(plan, CSRS, o, "status");
}

const struct controller controller_csr_cleaner = {
    .name = "csr-cleaner",
    .watches = cleaner_watches,
    .reconcile = cleaner_reconcile,
};
