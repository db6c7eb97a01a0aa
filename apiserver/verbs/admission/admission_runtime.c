/* The admission plugin RuntimeClass: applies the overhead and scheduling constraints of a pod's class. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"
#include "common/kube/amounts.h"

static int find(const struct admission *a, const struct json **ret, struct failure *f)
{
    const struct admission_view *view = a->v->view;
    struct slice name = json_string_at(a->object, "spec.runtimeClassName");
    *ret = NULL;
    if (name.size == 0 || view == NULL)
        return 0;
    *ret = view->get(view, &kind_runtimeclass, (struct slice){NULL, 0}, name);
    admission_uses(view, &kind_runtimeclass, *ret);
    if (*ret == NULL)
        return admission_forbid(a, f, "pod rejected: RuntimeClass \"%.*s\" not found", SLICE_ARGS(name));
    return 0;
}

/* By value: 1 and 1000m are one amount. */
static bool same_amounts(const struct json *x, const struct json *y)
{
    struct arena memory = {0};
    struct amounts a = amounts_from_json(&memory, x), b = amounts_from_json(&memory, y);
    bool same = a.count == b.count;
    for (size_t i = 0; i < a.count && same; i++) {
        const struct quantity *other = amounts_get(&b, a.list[i].name);
        same = other != NULL && quantity_compare(*other, a.list[i].is) == 0;
    }
    arena_clear(&memory);
    return same;
}

static int select_nodes(const struct admission *a, struct json *spec, const struct json *selector, struct failure *f)
{
    struct json_iterator i = json_iterate(selector);
    while (json_next(&i)) {
        const struct json *own = json_get_slice(json_get(spec, "nodeSelector"), i.key);
        if (own != NULL && !json_equal(own, i.value))
            return admission_forbid(
                a, f, "conflict: runtimeClass.scheduling.nodeSelector[%.*s] = %.*s; pod.spec.nodeSelector[%.*s] = %.*s",
                SLICE_ARGS(i.key), SLICE_ARGS(json_string(i.value)), SLICE_ARGS(i.key), SLICE_ARGS(json_string(own)));
        json_set_slice(a->d, json_ensure_object(a->d, spec, "nodeSelector"), i.key, json_copy(a->d, i.value));
    }
    return 0;
}

/* True if `wide` tolerates all that `narrow` does, and for as long. */
static bool covers(const struct json *wide, const struct json *narrow)
{
    const struct slice key = json_string_at(wide, "key"), effect = json_string_at(wide, "effect");
    const bool any_value = slice_is(json_string_at(wide, "operator"), "Exists");
    if (json_equal(wide, narrow))
        return true;

    if (!slice_equal(key, json_string_at(narrow, "key")) && !(key.size == 0 && any_value))
        return false;
    if (effect.size > 0 && !slice_equal(effect, json_string_at(narrow, "effect")))
        return false;
    if (json_int_at(narrow, "tolerationSeconds", INT64_MAX) > json_int_at(wide, "tolerationSeconds", INT64_MAX))
        return false;
    return any_value || (slice_is(json_string_at(narrow, "operator"), "Equal") &&
                         slice_equal(json_string_at(wide, "value"), json_string_at(narrow, "value")));
}

static bool any_covers(const struct json *tolerations, const struct json *narrow, bool counts_equal)
{
    for (struct json_iterator i = json_iterate(tolerations); json_next(&i);)
        if (covers(i.value, narrow) && (counts_equal || !json_equal(i.value, narrow)))
            return true;
    return false;
}

/* The first toleration that matches a taint sets the time of eviction, so a narrower one must not precede the class's. */
static void tolerate(const struct admission *a, struct json *spec, const struct json *tolerations)
{
    for (struct json_iterator own = json_iterate(json_get(spec, "tolerations")); json_next(&own);)
        if (any_covers(tolerations, own.value, false))
            json_iterator_remove(&own);

    for (struct json_iterator i = json_iterate(tolerations); json_next(&i);)
        if (!any_covers(json_get(spec, "tolerations"), i.value, true))
            member_append(a->d, spec, "tolerations", json_copy(a->d, i.value));
}

int admission_runtime_change(const struct admission *a, struct failure *f)
{
    const struct json *class;
    if (a->v->kind != &kind_pod || a->old != NULL || find(a, &class, f) != 0)
        return f->code;
    if (class == NULL)
        return 0;
    struct json *spec = json_ensure_object(a->d, a->object, "spec");
    const struct json *overhead = json_at(class, "overhead.podFixed"), *own = json_get(spec, "overhead");
    if (overhead != NULL && own != NULL && !same_amounts(overhead, own))
        return admission_forbid(a, f, "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead");
    if (overhead != NULL)
        json_set(a->d, spec, "overhead", json_copy(a->d, overhead));
    int code = select_nodes(a, spec, json_at(class, "scheduling.nodeSelector"), f);
    if (code == 0)
        tolerate(a, spec, json_at(class, "scheduling.tolerations"));
    return code;
}

int admission_runtime_validate(const struct admission *a, struct failure *f)
{
    const struct json *class;
    if (a->v->kind != &kind_pod || a->old != NULL || a->v->view == NULL || find(a, &class, f) != 0)
        return f->code;
    const struct json *overhead = json_at(class, "overhead.podFixed"), *own = json_at(a->object, "spec.overhead");
    if (overhead != NULL && !same_amounts(overhead, own))
        return admission_forbid(a, f, "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead");
    if (overhead == NULL && own != NULL)
        return admission_forbid(a, f,
                                "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead");
    return 0;
}
