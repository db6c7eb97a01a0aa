/* Applies and validates an in-place resize. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/resize.h"
#include "common/kube/quantity.h"

#define MIRROR_ANNOTATION "kubernetes.io/config.mirror"

static const char *const lists[] = {"containers", "initContainers"};

/* --- what is taken --- */

static bool same_names(const struct json *a, const struct json *b)
{
    struct json_iterator i = json_iterate(a), k = json_iterate(b);
    while (json_next(&i))
        if (!json_next(&k) || !slice_equal(json_string_at(i.value, "name"), json_string_at(k.value, "name")))
            return false;
    return !json_next(&k);
}

static bool take_list(struct json_doc *d, struct json *to, const struct json *from)
{
    static const char *const fields[] = {"resources", "resizePolicy"};
    struct json_iterator i = json_iterate(to), k = json_iterate(from);
    bool changed = false;
    while (json_next(&i) && json_next(&k)) {
        changed |= !json_equal(json_get(i.value, "resources"), json_get(k.value, "resources"));
        for (size_t f = 0; f < ARRAY_LEN(fields); f++) {
            if (json_get(k.value, fields[f]) != NULL)
                json_set(d, i.value, fields[f], json_share(d, json_get(k.value, fields[f])));
            else
                (void)json_remove(i.value, fields[f]); /* it may be absent */
        }
    }
    return changed;
}

/* The status marks the resize as pending until the node has seen it. The scheduler relies on that. */
static bool has_running_node(const struct json *pod)
{
    struct slice phase = json_string_at(pod, "status.phase");
    return json_string_at(pod, "spec.nodeName").size > 0 && !slice_is(phase, "Succeeded") && !slice_is(phase, "Failed");
}

void resize_take(struct json_doc *d, struct json *to, const struct json *from)
{
    struct json *spec = json_ensure_object(d, to, "spec");
    const struct json *requested = json_get(from, "spec");
    bool changed = false;
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        const struct json *new = json_get(requested, lists[l]);
        if (same_names(json_get(spec, lists[l]), new))
            changed |= take_list(d, json_get(spec, lists[l]), new);
        else
            json_set(d, spec, lists[l], new == NULL ? json_new_array(d) : json_share(d, new));
    }
    if (changed && has_running_node(to))
        json_set_str(d, json_ensure_object(d, to, "status"), "resize", "Proposed");
}

/* --- what is refused --- */

static bool only_compute_differs(const struct json *a, const struct json *b)
{
    struct json_iterator i = json_iterate(a);
    bool same = true;
    while (same && json_next(&i)) {
        bool compute = slice_is(i.key, "cpu") || slice_is(i.key, "memory");
        same = compute || json_equal(i.value, json_get_slice(b, i.key));
    }
    return same;
}

static bool lacks_some(const struct json *now, const struct json *was)
{
    struct json_iterator i = json_iterate(was);
    while (json_next(&i))
        if (json_get_slice(now, i.key) == NULL)
            return true;
    return false;
}

static bool memory_shrinks(const struct json *now, const struct json *was)
{
    struct quantity a, b;
    return quantity_parse(json_string_at(now, "resources.limits.memory"), &a, NULL) == 0 &&
           quantity_parse(json_string_at(was, "resources.limits.memory"), &b, NULL) == 0 && quantity_compare(a, b) < 0;
}

static bool memory_restarts(const struct json *container)
{
    const struct json *policy = json_find(json_get(container, "resizePolicy"), "resourceName", SLICE("memory"));
    return slice_is(json_string_at(policy, "restartPolicy"), "RestartContainer");
}

static void check_container_resize(struct check *c, const struct json *now, const struct json *was)
{
    if (lacks_some(json_at(now, "resources.requests"), json_at(was, "resources.requests")))
        check_fail_at(c, "resources.requests", CHECK_FORBIDDEN, NULL, "resource requests cannot be removed");
    if (lacks_some(json_at(now, "resources.limits"), json_at(was, "resources.limits")))
        check_fail_at(c, "resources.limits", CHECK_FORBIDDEN, NULL, "resource limits cannot be removed");
    if (memory_shrinks(now, was) && !memory_restarts(now))
        check_fail_at(c, "resources.limits[memory]", CHECK_FORBIDDEN, NULL,
                      "memory limits cannot be decreased unless resizePolicy is RestartContainer");
}

/* Compares the containers without the fields that a resize may change. */
static const char *immutable(const struct json *now, const struct json *was, bool init)
{
    static const char *const members[] = {"resources.limits", "resources.requests"};
    const bool sidecar = slice_is(json_string_at(was, "restartPolicy"), "Always");
    if (init && !sidecar)
        return json_equal(json_get(now, "resources"), json_get(was, "resources"))
                   ? NULL
                   : "resources for non-sidecar init containers are immutable";
    for (size_t n = 0; n < ARRAY_LEN(members); n++) {
        const struct json *a = json_at(was, members[n]), *b = json_at(now, members[n]);
        if (!only_compute_differs(a, b) || !only_compute_differs(b, a))
            return init ? "only cpu and memory resources for sidecar containers are mutable"
                        : "only cpu and memory resources are mutable";
    }
    return NULL;
}

static void check_list(struct check *c, const char *list, const struct json *now, const struct json *was)
{
    const bool init = strcmp(list, "initContainers") == 0;
    struct json_iterator i = json_iterate(now), k = json_iterate(was);
    if (json_size(now) != json_size(was)) {
        check_fail_at(c, list, CHECK_FORBIDDEN, NULL, "%s may not be added or removed on resize", list);
        return;
    }
    while (json_next(&i) && json_next(&k)) {
        size_t mark = check_enter(c, list);
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        const bool same = slice_equal(json_string_at(i.value, "name"), json_string_at(k.value, "name"));
        const char *why = same ? immutable(i.value, k.value, init) : NULL;
        if (!same)
            check_fail_at(c, "name", CHECK_FORBIDDEN, NULL, "%s may not be renamed or reordered on resize", list);
        else if (why == NULL)
            check_container_resize(c, i.value, k.value);
        check_leave(c, mark);
        if (why != NULL)
            check_fail(c, CHECK_FORBIDDEN, NULL, "%s", why);
    }
}

/* A node agent that supports resize reports the containers' resources. */
static bool node_resizes(const struct json *pod)
{
    struct json_iterator i = json_iterate(json_at(pod, "status.containerStatuses"));
    while (json_next(&i))
        if (json_at(i.value, "state.running") != NULL && json_get(i.value, "resources") == NULL)
            return false;
    return true;
}

void resize_check(struct check *c, const struct json *o, const struct json *old)
{
    const char *class = pod_qos_class(json_get(o, "spec"));
    struct slice old_class = json_string_at(old, "status.qosClass");
    if (json_get(json_at(old, "metadata.annotations"), MIRROR_ANNOTATION) != NULL) {
        check_fail(c, CHECK_FORBIDDEN, NULL, "static pods cannot be resized");
        return;
    }
    size_t mark = check_enter(c, "spec");
    if (old_class.size > 0 && !slice_is(old_class, class))
        check_fail_text(c, CHECK_INVALID, slice_str(class), "Pod QOS Class may not change as a result of resizing");
    if (!node_resizes(old))
        check_fail(c, CHECK_FORBIDDEN, NULL, "Pod running on node without support for resize");
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        check_list(c, lists[l], json_at(o, l == 0 ? "spec.containers" : "spec.initContainers"),
                   json_at(old, l == 0 ? "spec.containers" : "spec.initContainers"));
    check_leave(c, mark);
}
