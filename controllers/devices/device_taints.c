/* Taints of allocated devices; see device_taints.h. */
#include "common/base.h"

#include "controllers/devices/device_taints.h"

#include "common/kube/resource_claim.h"
#include "common/kube/taint.h"
#include "controllers/framework/references.h"

/* A toleration without a limit wins, and else the shortest one. */
int64_t device_tolerated_s(const struct json *result, const struct json *taint)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int64_t seconds = -1;
    for (struct json_iterator i = json_iterate(json_get(result, "tolerations")); json_next(&i);) {
        struct json *one = json_new_array(d);
        json_append(one, json_alias(d, i.value));
        if (taint_tolerated_by(taint, one) == NULL)
            continue;
        if (json_get(i.value, "tolerationSeconds") == NULL)
            return -1;
        const int64_t own = MAX(json_int_at(i.value, "tolerationSeconds", 0), (int64_t)0);
        seconds = seconds < 0 ? own : MIN(seconds, own);
    }
    return MAX(seconds, (int64_t)0);
}

bool device_rule_selects_result(const struct json *spec, const struct json *result)
{
    return device_rule_selects_pool(spec, json_string_at(result, "driver"), json_string_at(result, "pool")) &&
           device_rule_selects_name(spec, json_string_at(result, "device"));
}

void device_each_evicting_rule(const struct view *v, const struct json *result, cache_each_fn *each, void *arg)
{
    SCOPED_TEXT char *pool = result_pool(result);
    view_referring(v, DEVICE_TAINT_RULES, TO_TAINTED_POOL, pool, each, arg);
    view_referring(v, DEVICE_TAINT_RULES, TO_TAINTED_POOL, ANY_POOL, each, arg);
}

static void see_generation(void *newest, struct object *slice)
{
    *(int64_t *)newest = MAX(*(int64_t *)newest, slice_generation(slice));
}

int64_t device_pool_generation(const struct view *v, const char *pool)
{
    int64_t newest = INT64_MIN;
    view_referring(v, RESOURCE_SLICES, TO_POOL, pool, see_generation, &newest);
    return newest;
}
