/* Validates a pod's node affinity, pod affinity and topology spread constraints. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/list_limits.h"

/* The only selectable field of a node is its name. */
void check_node_fields(struct check *c, const struct json *v)
{
    struct slice operator= json_string_at(v, "operator");
    struct err why;
    if (!slice_is(operator, "In") && !slice_is(operator, "NotIn"))
        check_fail_text_at(c, "operator", CHECK_INVALID, operator, "not a valid selector operator");
    else if (json_size(json_get(v, "values")) != 1)
        check_fail_at(c, "values", CHECK_REQUIRED, NULL,
                      "must be only one value when `operator` is 'In' or 'NotIn' for node field selector");
    if (!slice_is(json_string_at(v, "key"), "metadata.name")) {
        check_fail_text_at(c, "key", CHECK_INVALID, json_string_at(v, "key"), "not a valid field selector key");
        return;
    }
    struct json_iterator i = json_iterate(json_get(v, "values"));
    while (json_next(&i)) {
        size_t mark = check_enter(c, "values");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        if (name_check_subdomain(json_string(i.value), &why) != 0)
            check_fail(c, CHECK_INVALID, i.value, "%s", why.message);
        check_leave(c, mark);
    }
}

static bool selects_by(const struct json *selector, const struct json *key)
{
    struct json_iterator i = json_iterate(json_get(selector, "matchExpressions"));
    while (json_next(&i))
        if (slice_equal(json_string_at(i.value, "key"), json_string(key)))
            return true;
    return json_get_slice(json_get(selector, "matchLabels"), json_string(key)) != NULL;
}

void check_affinity_term(struct check *c, const struct json *v)
{
    static const char *const lists[] = {"matchLabelKeys", "mismatchLabelKeys"};
    struct err why;
    struct json_iterator i = json_iterate(json_get(v, "namespaces"));
    while (json_next(&i)) /* Kubernetes reports this path without an index */
        if (name_check_label(json_string(i.value), &why) != 0)
            check_fail_at(c, "namespace", CHECK_INVALID, i.value, "%s", why.message);
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        if (json_size(json_get(v, lists[l])) > 0 && json_get(v, "labelSelector") == NULL)
            check_fail_at(c, lists[l], CHECK_FORBIDDEN, NULL, "must not be specified when labelSelector is not set");
    i = json_iterate(json_get(v, lists[0]));
    while (json_next(&i)) {
        size_t mark = check_enter(c, lists[0]);
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        if (json_has(json_get(v, lists[1]), json_string(i.value).data))
            check_fail(c, CHECK_INVALID, i.value, "exists in both matchLabelKeys and mismatchLabelKeys");
        check_leave(c, mark);
    }
}

/* --- spreading --- */

void check_skew(struct check *c, const struct json *v)
{
    if (v == NULL)
        check_fail_shown(c, "", CHECK_INVALID, "0", "must be greater than zero");
    else if (json_int_or(v, 0) <= 0)
        check_fail(c, CHECK_INVALID, v, "must be greater than zero");
}

void check_spread(struct check *c, const struct json *v)
{
    const struct json *domains = json_get(v, "minDomains"), *selector = json_get(v, "labelSelector");
    struct slice action = json_string_at(v, "whenUnsatisfiable");
    struct json_iterator i = json_iterate(json_get(v, "matchLabelKeys"));
    if (domains != NULL && !slice_is(action, "DoNotSchedule"))
        check_fail_at(c, "minDomains", CHECK_INVALID, domains,
                      "can only use minDomains if whenUnsatisfiable=DoNotSchedule, not %.*s", SLICE_ARGS(action));
    if (json_size(json_get(v, "matchLabelKeys")) > 0 && selector == NULL)
        check_fail_at(c, "matchLabelKeys", CHECK_FORBIDDEN, NULL,
                      "must not be specified when labelSelector is not set");
    while (json_next(&i)) {
        size_t mark = check_enter(c, "matchLabelKeys");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        if (selects_by(selector, i.value))
            check_fail(c, CHECK_INVALID, i.value, "exists in both matchLabelKeys and labelSelector");
        check_leave(c, mark);
    }
}

/* Reports the first of two constraints with the same key and action. */
void check_spreads(struct check *c, const struct json *v)
{
    struct seen seen = {0};
    struct buf text = {0};
    const struct json **all = mem_alloc((json_size(v) + 1) * sizeof(struct json *));
    struct json_iterator i = json_iterate(v);
    check_at_most(c, v, SPREAD_CONSTRAINTS_MAX);
    while (json_next(&i))
        all[i.position - 1] = i.value;
    for (size_t at = json_size(v); at-- > 0;) {
        const struct json *one = all[at];
        buf_reset(&text);
        buf_printf(&text, "{%.*s, %.*s}", SLICE_ARGS(json_string_at(one, "topologyKey")),
                   SLICE_ARGS(json_string_at(one, "whenUnsatisfiable")));
        size_t mark = check_enter_index(c, at);
        if (seen_text_before(&seen, buf_slice(&text)))
            check_fail_text_at(c, "{topologyKey, whenUnsatisfiable}", CHECK_DUPLICATE, buf_slice(&text), "%s", "");
        check_leave(c, mark);
    }
    seen_release(&seen);
    buf_release(&text);
    mem_free(all);
}
