/* Validates a pod's node affinity, pod affinity and topology spread constraints. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/shared.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/list_limits.h"

/* The only selectable field of a node is its name. */
void check_node_fields(struct check *c, const struct json *v)
{
    struct slice operator = json_string_at(v, "operator");
    struct err why;
    if (!slice_is(operator, "In") && !slice_is(operator, "NotIn"))
        check_fail_text_at(c, "operator", CHECK_INVALID, operator, "not a valid selector operator");
    else if (json_size(json_get(v, "values")) != 1)
        check_fail_at(c, "values", CHECK_REQUIRED, NULL,
                      "must be only one value when `operator` is 'In' or 'NotIn' for node field selector");
    if (!slice_is(json_string_at(v, "key"), "metadata.name")) {
        check_supersede(c, "key");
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

/* In a pod, such a key has become a second requirement. */
static void check_keys_once(struct check *c, const struct json *term)
{
    const struct json *selector = json_get(term, "labelSelector");
    struct names used = {.count = 0}, twice = {.count = 0};
    for (struct json_iterator i = json_iterate(json_get(selector, "matchLabels")); json_next(&i);)
        (void)names_add(&used, i.key); /* keys are unique */
    for (struct json_iterator i = json_iterate(json_get(selector, "matchExpressions")); json_next(&i);)
        if (!names_add(&used, json_string_at(i.value, "key")))
            (void)names_add(&twice, json_string_at(i.value, "key")); /* it may be there */
    for (struct json_iterator i = json_iterate(json_get(term, "matchLabelKeys")); json_next(&i);) {
        const size_t mark = check_enter_index(c, i.position - 1); /* Kubernetes' path lacks the list's name */
        if (names_have(&twice, json_string(i.value)))
            check_fail(c, CHECK_INVALID, i.value, "exists in both matchLabelKeys and labelSelector");
        check_leave(c, mark);
    }
    names_release(&used);
    names_release(&twice);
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
            check_forbid(c, lists[l], "must not be specified when labelSelector is not set");
    if (json_string_at(v, "topologyKey").size == 0) {
        const size_t mark = check_enter(c, "topologyKey");
        check_qualified(c, NULL);
        check_leave(c, mark);
    }
    check_keys_once(c, v);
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
    if (domains != NULL && !slice_is(action, "DoNotSchedule"))
        check_fail_at(c, "minDomains", CHECK_INVALID, domains,
                      "can only use minDomains if whenUnsatisfiable=DoNotSchedule, not %.*s", SLICE_ARGS(action));
    if (json_size(json_get(v, "matchLabelKeys")) > 0 && selector == NULL)
        check_forbid(c, "matchLabelKeys", "must not be specified when labelSelector is not set");
    check_keys_once(c, v);
}

/* Reports the first of two constraints with the same key and action. */
void check_spreads(struct check *c, const struct json *v)
{
    struct seen seen = {0};
    SCOPED(buf_release) struct buf text = {0};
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
    mem_free(all);
}

/* A preferred term may have invalid values, which only never match. */
void check_node_selector_values(struct check *c, const struct json *v)
{
    for (struct json_iterator t = json_iterate(json_get(v, "nodeSelectorTerms")); json_next(&t);) {
        const size_t term = check_enter_item(c, "nodeSelectorTerms", t.position - 1);
        for (struct json_iterator e = json_iterate(json_get(t.value, "matchExpressions")); json_next(&e);) {
            const size_t expression = check_enter_item(c, "matchExpressions", e.position - 1);
            for (struct json_iterator i = json_iterate(json_get(e.value, "values")); json_next(&i);) {
                const size_t mark = check_enter_item(c, "values", i.position - 1);
                check_label_value(c, i.value);
                check_leave(c, mark);
            }
            check_leave(c, expression);
        }
        check_leave(c, term);
    }
}

/* --- a new pod's labels in its selectors --- */

static void add_requirements(struct json_doc *d, struct json *term, const char *list, const char *operator,
                             const struct map *labels)
{
    struct json *selector = json_get(term, "labelSelector");
    for (struct json_iterator i = json_iterate(json_get(term, list)); selector != NULL && json_next(&i);) {
        const struct json *value = map_get(labels, json_string(i.value));
        if (value == NULL)
            continue;
        struct json *made = json_new_object(d);
        json_set_string(d, made, "key", json_string(i.value));
        json_set_str(d, made, "operator", operator);
        member_append(d, made, "values", json_copy(d, value));
        member_append(d, selector, "matchExpressions", made);
    }
}

void merge_label_keys(struct json_doc *d, struct json *pod)
{
    static const char *const lists[] = {"affinity.podAffinity.requiredDuringSchedulingIgnoredDuringExecution",
                                        "affinity.podAffinity.preferredDuringSchedulingIgnoredDuringExecution",
                                        "affinity.podAntiAffinity.requiredDuringSchedulingIgnoredDuringExecution",
                                        "affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution",
                                        "topologySpreadConstraints"};
    const struct json *spec = json_get(pod, "spec");
    struct map labels = {0};
    if (json_get(spec, "affinity") == NULL && json_get(spec, "topologySpreadConstraints") == NULL)
        return;
    for (struct json_iterator i = json_iterate(json_at(pod, "metadata.labels")); json_next(&i);)
        (void)map_put(&labels, i.key, i.value); /* keys are unique */
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        for (struct json_iterator i = json_iterate(json_at(spec, lists[l])); json_next(&i);) {
            struct json *weighted = json_get(i.value, "podAffinityTerm"), *term = weighted != NULL ? weighted : i.value;
            add_requirements(d, term, "matchLabelKeys", "In", &labels);
            add_requirements(d, term, "mismatchLabelKeys", "NotIn", &labels);
        }
    }
    map_release(&labels);
}

/* --- deprecated node labels --- */

static const struct old_label {
    const char *label, *since, *successor;
} old_labels[] = {
    {"beta.kubernetes.io/arch", "v1.14", "kubernetes.io/arch"},
    {"beta.kubernetes.io/os", "v1.14", "kubernetes.io/os"},
    {"failure-domain.beta.kubernetes.io/region", "v1.17", "topology.kubernetes.io/region"},
    {"failure-domain.beta.kubernetes.io/zone", "v1.17", "topology.kubernetes.io/zone"},
    {"beta.kubernetes.io/instance-type", "v1.17", "node.kubernetes.io/instance-type"},
    {NULL, NULL, NULL},
};

static const struct old_label *old_label(struct slice label)
{
    const struct old_label *found = old_labels;
    while (found->label != NULL && !slice_is(label, found->label))
        found++;
    return found;
}

const char *node_label_successor(struct slice label) { return old_label(label)->successor; }
const char *node_label_deprecated_since(struct slice label) { return old_label(label)->since; }
