/* Defaults and rules that deployments and replica sets share. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/selector.h"

#include <stdlib.h>

/* apps/v1 has no default selector; the object's own labels follow the template's when there are none, as upstream does
 * for extensions only. Nothing to do but the strategy, which has a hook of its own. */
void fill_deployment_strategy(struct json_doc *d, struct json *v)
{
    if (!slice_is(json_string_at(v, "type"), "RollingUpdate"))
        return;
    struct json *rolling = json_ensure_object(d, v, "rollingUpdate");
    if (json_get(rolling, "maxUnavailable") == NULL)
        json_set_str(d, rolling, "maxUnavailable", "25%");
    if (json_get(rolling, "maxSurge") == NULL)
        json_set_str(d, rolling, "maxSurge", "25%");
}

void check_fail_int_or_string(struct check *c, const char *field, const struct json *v, const char *text)
{
    if (v == NULL)
        check_fail_shown(c, field, CHECK_INVALID, "0", "%s", text);
    else
        check_fail_at(c, field, CHECK_INVALID, v, "%s", text);
}

void label_selector_text(const struct json *v, struct buf *out)
{
    if (v == NULL)
        buf_append_str(out, "null");
    else
        json_print(v, out);
}

void check_deployment_strategy(struct check *c, const struct json *v)
{
    if (slice_is(json_string_at(v, "type"), "Recreate") && json_get(v, "rollingUpdate") != NULL)
        check_fail_at(c, "rollingUpdate", CHECK_FORBIDDEN, NULL,
                      "may not be specified when strategy `type` is 'Recreate'");
    static const char *const parts[] = {"rollingUpdate.maxUnavailable", "rollingUpdate.maxSurge"};
    bool zero = json_get(v, "rollingUpdate") != NULL;
    for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
        const struct json *part = json_at(v, parts[i]);
        (i == 0 ? check_part : check_int_or_percent)(c, parts[i], part);
        zero &= is_int_or_percent_zero(part);
    }
    if (zero)
        check_fail_int_or_string(c, parts[0], json_at(v, parts[0]), "may not be 0 when `maxSurge` is 0");
}

void check_int_or_percent(struct check *c, const char *field, const struct json *v)
{
    struct slice text = json_string(v);
    bool percent = text.size > 1 && text.data[text.size - 1] == '%';
    for (size_t i = 0; percent && i + 1 < text.size; i++)
        percent = text.data[i] >= '0' && text.data[i] <= '9';
    if (json_type(v) == JSON_STRING && !percent)
        check_fail_int_or_string(c, field, v,
                                 "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%', "
                                 " or '93%', regex used for validation is '[0-9]+%')");
    if (json_type(v) == JSON_NUMBER && json_int_or(v, 0) < 0)
        check_fail_at(c, field, CHECK_INVALID, v, "must be greater than or equal to 0");
}

void check_part(struct check *c, const char *field, const struct json *v)
{
    struct slice text = json_string(v);
    size_t zeros = 0, before = c->count;
    check_int_or_percent(c, field, v);
    while (zeros < text.size && text.data[zeros] == '0')
        zeros++;
    struct slice digits = slice_from(text, zeros);
    if (c->count == before && digits.size >= 4 && !slice_is(digits, "100%"))
        check_fail_int_or_string(c, field, v, "must not be greater than 100%");
}

bool is_int_or_percent_zero(const struct json *v)
{
    struct slice text = json_string(v);
    while (slice_has_prefix(text, SLICE("00")))
        text = slice_from(text, 1);
    return json_type(v) == JSON_NUMBER ? json_int_or(v, 1) == 0 : slice_is(text, "0%");
}

void labels_text(const struct json *labels, struct buf *out)
{
    struct json_iterator i = json_iterate(labels);
    while (json_next(&i))
        buf_printf(out, "%s%.*s=%.*s", i.position > 1 ? "," : "", SLICE_ARGS(i.key), SLICE_ARGS(json_string(i.value)));
}

/* One that could select: with a name or value that no label can have, none does. */
static bool usable_selector(const struct json *v, struct selector *ret)
{
    struct check wrong = {.count = 0};
    if (selector_from_json(v, ret, NULL) == 0)
        check_labels(&wrong, json_get(v, "matchLabels"));
    else
        return false;
    bool usable = wrong.count == 0;
    check_clear(&wrong);
    return usable;
}

void check_selects_template(struct check *c, const struct json *spec, const char *at)
{
    const struct json *selector = json_get(spec, "selector"), *labels = json_at(spec, "template.metadata.labels");
    struct selector parsed = {0};
    size_t mark = check_enter(c, at);
    bool usable = selector != NULL && usable_selector(selector, &parsed);
    if (selector == NULL || (usable && !selector_matches_json(&parsed, labels)))
        check_fail_at(c, "template.metadata.labels", CHECK_INVALID, labels,
                      "`selector` does not match template `labels`");
    selector_release(&parsed);
    check_leave(c, mark);
}

void check_pods_spec(struct check *c, const struct json *v, const char *lower, const char *name)
{
    const struct json *selector = json_get(v, "selector");
    struct selector parsed = {0};
    struct buf shown = {0};
    bool usable = selector != NULL && usable_selector(selector, &parsed);
    label_selector_text(selector, &shown);
    if (selector != NULL && json_size(json_get(selector, "matchLabels")) == 0 &&
        json_size(json_get(selector, "matchExpressions")) == 0)
        check_fail_shown(c, "selector", CHECK_INVALID, shown.data, "empty selector is invalid for %s", lower);
    else if (selector != NULL && !usable && strcmp(name, "DaemonSet") != 0)
        check_fail_shown(c, "selector", CHECK_INVALID, shown.data, "%s", strcmp(name, "StatefulSet") == 0 ? "" : "invalid label selector");
    check_selects_template(c, v, "");
    selector_release(&parsed);
    buf_release(&shown);
    const struct json *policy = json_at(v, "template.spec.restartPolicy");
    if (json_string(policy).size > 0 && !slice_is(json_string(policy), "Always")) {
        static const char *const allowed[] = {"Always", NULL};
        size_t mark = check_enter(c, "template.spec.restartPolicy");
        check_fail_one_of(c, policy, allowed);
        check_leave(c, mark);
    }
    if (json_get(json_at(v, "template.spec"), "activeDeadlineSeconds") != NULL)
        check_fail_at(c, "template.spec.activeDeadlineSeconds", CHECK_FORBIDDEN, NULL,
                      "activeDeadlineSeconds in %s is not Supported", name);
}

void check_replica_counts(struct check *c, const struct json *v)
{
    static const char *const parts[] = {"fullyLabeledReplicas", "updatedReplicas", "currentReplicas", "readyReplicas", "availableReplicas"};
    int64_t ready = json_int_at(v, "readyReplicas", 0), available = json_int_at(v, "availableReplicas", 0);
    check_member(c, v, "observedGeneration", check_not_negative);
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        if (json_int_at(v, parts[i], 0) > MAX(json_int_at(v, "replicas", 0), 0))
            check_fail_at(c, parts[i], CHECK_INVALID, json_get(v, parts[i]), "cannot be greater than status.replicas");
    if (available > ready)
        check_fail_at(c, "availableReplicas", CHECK_INVALID, json_get(v, "availableReplicas"), "cannot be greater than readyReplicas");
}

void check_collisions(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *now = json_at(object, "status.collisionCount"), *was = json_at(old, "status.collisionCount");
    if (was != NULL && json_int_or(now, -1) < json_int_or(was, 0))
        check_fail_at(c, "status.collisionCount", CHECK_INVALID, now, "cannot be decremented");
}

void check_workload_spec(struct check *c, const struct json *v)
{
    check_pods_spec(c, v, "deployment", "ReplicaSet");
    int64_t deadline = json_int_at(v, "progressDeadlineSeconds", INT32_MAX),
            ready = json_int_at(v, "minReadySeconds", 0);
    if (deadline <= ready)
        check_fail_at(c, "progressDeadlineSeconds", CHECK_INVALID, json_get(v, "progressDeadlineSeconds"),
                      "must be greater than minReadySeconds");
}

static int by_key(const void *a, const void *b)
{
    const struct selector_term *x = a, *y = b;
    return strcmp(x->key, y->key);
}

void selector_text(const struct json *label_selector, struct buf *out)
{
    struct selector s = {0};
    if (selector_from_json(label_selector, &s, NULL) == 0 && s.count > 0) {
        qsort(s.terms, s.count, sizeof *s.terms, by_key);
        selector_print(&s, out);
    } else {
        buf_append_str(out, "<none>");
    }
    selector_release(&s);
}

void check_workload_update(struct check *c, const struct json *object, const struct json *old)
{
    const struct json *now = json_at(object, "spec.selector"), *was = json_at(old, "spec.selector");
    if (now == NULL || was == NULL || json_equal(now, was))
        return;
    struct buf shown = {0};
    label_selector_text(now, &shown);
    check_fail_shown(c, "spec.selector", CHECK_INVALID, shown.data, "field is immutable");
    buf_release(&shown);
}

void workload_container_cells(const struct json *o, struct cells *out)
{
    static const char *const fields[] = {"name", "image"};
    struct buf text = {0};
    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        containers_text(json_at(o, "spec.template.spec"), fields[i], &text);
        cells_add(out, buf_slice(&text));
        buf_reset(&text);
    }
    buf_release(&text);
}

void workload_wide_cells(const struct json *o, struct cells *out)
{
    struct buf text = {0};
    workload_container_cells(o, out);
    selector_text(json_at(o, "spec.selector"), &text);
    cells_add(out, buf_slice(&text));
    buf_release(&text);
}
