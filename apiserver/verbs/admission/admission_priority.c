/* The admission plugin Priority: copies the value of a pod's PriorityClass into the pod. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"

#include <inttypes.h>

/* If a race has created several defaults, the one with the lowest value wins. */
static const struct json *default_class(const struct admission_view *view)
{
    const struct json *const *classes, *found = NULL;
    size_t n = view == NULL
                   ? 0
                   : view->list(view, &kind_priorityclass, (struct slice){NULL, 0}, "\"globalDefault\":true", &classes);
    for (size_t i = 0; i < n; i++)
        if (json_bool_at(classes[i], "globalDefault", false) &&
            (found == NULL || json_int_at(classes[i], "value", 0) < json_int_at(found, "value", 0)))
            found = classes[i];
    return found;
}

/* Keeps immutable fields that an update omits. */
static int keep(const struct admission *a)
{
    static const char *const fields[] = {"priority", "preemptionPolicy"};
    struct json *spec = json_get(a->object, "spec");
    const struct json *old = json_get(a->old, "spec");
    for (size_t i = 0; i < ARRAY_LEN(fields); i++)
        if (spec != NULL && json_get(spec, fields[i]) == NULL && json_get(old, fields[i]) != NULL)
            json_set(a->d, spec, fields[i], json_share(a->d, json_get(old, fields[i])));
    return 0;
}

int admission_priority_change(const struct admission *a, struct failure *f)
{
    const struct admission_view *view = a->v->view;
    if (a->v->kind != &kind_pod || view == NULL || a->v->subresource != NULL)
        return 0;
    if (a->old != NULL)
        return keep(a);
    struct json *spec = json_ensure_object(a->d, a->object, "spec");
    struct slice name = json_string_at(spec, "priorityClassName");
    const struct json *class =
        name.size == 0 ? default_class(view) : view->get(view, &kind_priorityclass, (struct slice){NULL, 0}, name);
    admission_uses(view, &kind_priorityclass, class);
    if (name.size > 0 && class == NULL)
        return admission_forbid(a, f, "no PriorityClass with name %.*s was found", SLICE_ARGS(name));
    if (name.size == 0 && class != NULL)
        json_set_string(a->d, spec, "priorityClassName", json_string_at(class, "metadata.name"));
    int64_t value = json_int_at(class, "value", 0);
    struct slice policy = json_string_at(class, "preemptionPolicy"), own = json_string_at(spec, "preemptionPolicy");
    policy = policy.size == 0 ? SLICE("PreemptLowerPriority") : policy;
    if (json_int_at(spec, "priority", value) != value)
        return admission_forbid(a, f,
                                "the integer value of priority (%" PRId64
                                ") must not be provided in pod spec; priority "
                                "admission controller computed %" PRId64 " from the given PriorityClass name",
                                json_int_at(spec, "priority", 0), value);
    if (json_get(spec, "preemptionPolicy") != NULL && !slice_equal(own, policy))
        return admission_forbid(
            a, f,
            "the string value of PreemptionPolicy (%.*s) must not be provided in pod spec; priority "
            "admission controller computed %.*s from the given PriorityClass name",
            SLICE_ARGS(own), SLICE_ARGS(policy));
    json_set_int(a->d, spec, "priority", value);
    json_set_string(a->d, spec, "preemptionPolicy", policy);
    return 0;
}

int admission_priority_validate(const struct admission *a, struct failure *f)
{
    if (a->v->kind != &kind_priorityclass || !json_bool_at(a->object, "globalDefault", false))
        return 0;
    const struct json *other = default_class(a->v->view);
    struct slice name = json_string_at(other, "metadata.name");
    if (other == NULL || (a->old != NULL && slice_equal(name, json_string_at(a->object, "metadata.name"))))
        return 0;
    return admission_forbid(a, f, "PriorityClass %.*s is already marked as default. Only one default can exist",
                            SLICE_ARGS(name));
}
