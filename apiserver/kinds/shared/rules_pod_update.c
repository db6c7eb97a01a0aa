/* Validates pod updates. Images may change, tolerations may be added, the deadline may be shortened, and scheduling
 * gates may be removed. While a gate remains, the placement may change too. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

#define REQUIRED_NODES "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution"

static void take(struct json_doc *d, struct json *to, const struct json *from, const char *field)
{
    if (json_get(from, field) != NULL)
        json_set(d, to, field, json_copy(d, json_get(from, field)));
    else
        (void)json_remove(to, field); /* it may be absent */
}

static void take_images(struct json_doc *d, struct json *to, const struct json *from, const char *list)
{
    struct json_iterator i = json_iterate(json_get(to, list)), other = json_iterate(json_get(from, list));
    while (json_next(&i) && json_next(&other))
        take(d, i.value, other.value, "image");
}

/* The new spec, with every mutable field reset to its old value. */
static struct json *munged(struct json_doc *d, const struct json *now, const struct json *was)
{
    static const char *const free_fields[] = {"activeDeadlineSeconds", "tolerations", "schedulingGates"};
    struct json *spec = json_copy(d, now);
    take_images(d, spec, was, "containers");
    take_images(d, spec, was, "initContainers");
    for (size_t i = 0; i < ARRAY_LEN(free_fields); i++)
        take(d, spec, was, free_fields[i]);
    if (json_int_at(was, "terminationGracePeriodSeconds", 0) < 0 &&
        json_int_at(now, "terminationGracePeriodSeconds", 0) == 1)
        take(d, spec, was, "terminationGracePeriodSeconds");
    if (json_size(json_get(was, "schedulingGates")) == 0)
        return spec;
    take(d, spec, was, "nodeSelector");
    struct json *affinity = json_ensure_object(d, spec, "affinity");
    take(d, affinity, json_get(was, "affinity"), "nodeAffinity");
    if (json_size(affinity) == 0 && json_get(was, "affinity") == NULL)
        (void)json_remove(spec, "affinity"); /* it exists */
    return spec;
}

static void check_selector(struct check *c, const struct json *now, const struct json *was)
{
    bool kept = true;
    for (struct json_iterator i = json_iterate(json_get(was, "nodeSelector")); json_next(&i);)
        kept &= json_equal(json_get_slice(json_get(now, "nodeSelector"), i.key), i.value);

    if (json_size(json_get(was, "schedulingGates")) > 0 && !kept)
        check_fail_at(c, "spec.nodeSelector", CHECK_INVALID, json_get(now, "nodeSelector"),
                      "only additions to spec.nodeSelector are allowed (no mutations or deletions)");
}

static bool begins_with(const struct json *list, const struct json *first)
{
    struct json_iterator i = json_iterate(list), old = json_iterate(first);
    while (json_next(&old))
        if (!json_next(&i) || !json_equal(i.value, old.value))
            return false;
    return true;
}

/* The required terms of a gated pod may only become narrower. An empty term matches no node, so it must stay empty. */
static void check_node_terms(struct check *c, const struct json *now, const struct json *was)
{
    const struct json *terms = json_at(now, REQUIRED_NODES ".nodeSelectorTerms"),
                      *before = json_at(was, REQUIRED_NODES ".nodeSelectorTerms");
    if (json_size(json_get(was, "schedulingGates")) == 0 || json_size(before) == 0)
        return;
    const size_t list = check_enter(c, "spec." REQUIRED_NODES ".nodeSelectorTerms");
    if (json_size(terms) != json_size(before))
        check_fail_struct(c, "", CHECK_INVALID, &type_node_selector_term, terms,
                          "no additions/deletions to non-empty NodeSelectorTerms list are allowed");
    struct json_iterator i = json_iterate(terms), old = json_iterate(before);
    while (json_size(terms) == json_size(before) && json_next(&i) && json_next(&old)) {
        const size_t mark = check_enter_index(c, i.position - 1);
        if ((json_size(old.value) == 0 && json_size(i.value) > 0) ||
            !begins_with(json_get(i.value, "matchExpressions"), json_get(old.value, "matchExpressions")) ||
            !begins_with(json_get(i.value, "matchFields"), json_get(old.value, "matchFields")))
            check_fail_struct(c, "", CHECK_INVALID, &type_node_selector_term, i.value,
                              "only additions are allowed (no mutations or deletions)");
        check_leave(c, mark);
    }
    check_leave(c, list);
}

static void check_gates(struct check *c, const struct json *now, const struct json *was)
{
    struct elements before;
    struct json_iterator i = json_iterate(json_get(now, "schedulingGates"));
    elements_init(&before, json_get(was, "schedulingGates"), "name");
    while (json_next(&i)) {
        struct slice name = json_string_at(i.value, "name");
        size_t mark = check_enter(c, "spec.schedulingGates");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        if (elements_get(&before, name) == NULL)
            check_fail_at(c, "name", CHECK_FORBIDDEN, NULL,
                          "only deletion is allowed, but found new scheduling gate '%.*s'", SLICE_ARGS(name));
        check_leave(c, mark);
    }
    elements_release(&before);
}

static void check_pod_deadline(struct check *c, const struct json *now, const struct json *was)
{
    const struct json *new = json_get(now, "activeDeadlineSeconds"), *old = json_get(was, "activeDeadlineSeconds");
    if (old != NULL && new == NULL)
        check_fail_at(c, "spec.activeDeadlineSeconds", CHECK_INVALID, NULL,
                      "must not update from a positive integer to nil value");
    else if (old != NULL && json_int_or(new, 0) > json_int_or(old, 0))
        check_fail_at(c, "spec.activeDeadlineSeconds", CHECK_INVALID, new,
                      "must be less than or equal to previous value");
}

/* The toleration without tolerationSeconds, which may change. */
static struct slice toleration_text(const struct json *v, struct buf *out)
{
    static const char *const fields[] = {"key", "operator", "value", "effect"};
    buf_reset(out);
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        buf_printf(out, "%.*s\n", SLICE_ARGS(json_string_at(v, fields[i])));
    return buf_slice(out);
}

static bool keeps_tolerations(const struct json *object, const struct json *old)
{
    struct json_iterator now = json_iterate(json_at(object, "spec.tolerations")),
                         was = json_iterate(json_at(old, "spec.tolerations"));
    struct seen seen = {0};
    SCOPED(buf_release) struct buf text = {0};
    bool kept = true;
    while (json_next(&now))
        (void)seen_text_before(&seen, toleration_text(now.value, &text)); /* a duplicate is harmless */
    while (kept && json_next(&was))
        kept = seen_text_before(&seen, toleration_text(was.value, &text));
    seen_release(&seen);
    return kept;
}

/* Prints the old and new value of each changed field as a diff. */
static void difference(const struct json *was, const struct json *now, struct buf *out)
{
    struct json_iterator i = json_iterate(was);
    while (json_next(&i)) {
        const struct json *other = json_get_slice(now, i.key);
        if (json_equal(i.value, other))
            continue;
        buf_printf(out, "\n- %.*s: ", SLICE_ARGS(i.key));
        json_print(i.value, out);
        if (other == NULL)
            continue;
        buf_printf(out, "\n+ %.*s: ", SLICE_ARGS(i.key));
        json_print(other, out);
    }
    i = json_iterate(now);
    while (json_next(&i)) {
        if (json_get_slice(was, i.key) != NULL)
            continue;
        buf_printf(out, "\n+ %.*s: ", SLICE_ARGS(i.key));
        json_print(i.value, out);
    }
}

static bool keeps_containers(struct check *c, const struct json *object, const struct json *old)
{
    static const char *const lists[] = {"containers", "initContainers"};
    bool kept = true;
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        size_t mark = check_enter(c, "spec");
        bool same = json_size(json_get(json_get(object, "spec"), lists[l])) ==
                    json_size(json_get(json_get(old, "spec"), lists[l]));
        if (!same)
            check_fail_at(c, lists[l], CHECK_FORBIDDEN, NULL, "pod updates may not add or remove containers");
        check_leave(c, mark);
        kept &= same;
    }
    return kept;
}

void check_pod_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *spec = json_get(object, "spec"), *was = json_get(old, "spec");
    check_pod_annotation_changes(c, object, old);
    if (json_same(spec, was) || !keeps_containers(c, object, old))
        return;
    check_pod_deadline(c, spec, was);
    check_gates(c, spec, was);
    check_selector(c, spec, was);
    check_node_terms(c, spec, was);
    if (!keeps_tolerations(object, old))
        check_fail_at(c, "spec.tolerations", CHECK_FORBIDDEN, NULL,
                      "existing toleration can not be modified except its tolerationSeconds");
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {0};
    const struct json *now = munged(d, spec, was);
    if (!json_equal(now, was)) {
        difference(was, now, &text);
        check_fail_at(
            c, "spec", CHECK_FORBIDDEN, NULL,
            "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,"
            "`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),"
            "`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)%s",
            text.data);
    }
}
