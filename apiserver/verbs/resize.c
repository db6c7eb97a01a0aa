/* Applies and validates an in-place resize. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/resize.h"

#define MIRROR_ANNOTATION "kubernetes.io/config.mirror"

static const char *const lists[] = {"containers", "initContainers"};

/* --- accepted changes --- */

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
    const struct json *own = json_get(requested, "resources");
    bool changed = own != NULL && !json_same(json_get(spec, "resources"), own);
    if (changed)
        member_keep(d, spec, requested, "resources");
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

/* --- refused changes --- */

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

/* For a container, or for the pod's spec with the prefix "pod-level ". */
static void check_none_removed(struct check *c, const struct json *now, const struct json *was, const char *prefix)
{
    if (lacks_some(json_at(now, "resources.requests"), json_at(was, "resources.requests")))
        check_fail_at(c, "resources.requests", CHECK_FORBIDDEN, NULL, "%sresource requests cannot be removed", prefix);
    if (lacks_some(json_at(now, "resources.limits"), json_at(was, "resources.limits")))
        check_fail_at(c, "resources.limits", CHECK_FORBIDDEN, NULL, "%sresource limits cannot be removed", prefix);
}

static bool same_member(const struct json *now, const struct json *was, const char *path)
{
    return json_at(now, path) == NULL ? json_at(was, path) == NULL : json_equal(json_at(now, path), json_at(was, path));
}

static bool changes_only_compute(const struct json *now, const struct json *was)
{
    static const char *const members[] = {"resources.limits", "resources.requests"};
    for (size_t n = 0; n < ARRAY_LEN(members); n++) {
        const struct json *a = json_at(was, members[n]), *b = json_at(now, members[n]);
        if (!only_compute_differs(a, b) || !only_compute_differs(b, a))
            return false;
    }
    return same_member(now, was, "resources.claims");
}

static void check_pod_level(struct check *c, const struct json *now, const struct json *was)
{
    check_none_removed(c, now, was, "pod-level ");
    if (!changes_only_compute(now, was))
        check_fail(c, CHECK_FORBIDDEN, NULL, "only cpu and memory resources are mutable at pod-level");
}

static void check_mutable(struct check *c, const struct json *now, const struct json *was, const char *text)
{
    if (!changes_only_compute(now, was) || !same_member(now, was, "resizePolicy"))
        check_fail(c, CHECK_FORBIDDEN, NULL, "%s", text);
}

static void check_init_container(struct check *c, const struct json *now, const struct json *was)
{
    check_mutable(c, now, was, "only cpu and memory resources for init or sidecar containers are mutable");
    if (!slice_is(json_string_at(was, "restartPolicy"), "Always") && !same_member(now, was, "resources") &&
        json_find(json_get(now, "resizePolicy"), "restartPolicy", SLICE("RestartContainer")) != NULL)
        check_fail(c, CHECK_FORBIDDEN, NULL,
                   "non-sidecar init containers with a resize policy of RestartContainer cannot be resized");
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
        const size_t mark = check_enter_item(c, list, i.position - 1);
        const bool same = slice_equal(json_string_at(i.value, "name"), json_string_at(k.value, "name"));
        if (same)
            check_none_removed(c, i.value, k.value, "");
        else
            check_fail_at(c, "name", CHECK_FORBIDDEN, NULL, "%s may not be renamed or reordered on resize", list);
        if (same && init)
            check_init_container(c, i.value, k.value);
        check_leave(c, mark);
        if (same && !init)
            check_mutable(c, i.value, k.value, "only cpu and memory resources are mutable");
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
    if (slice_is(json_string_at(old, "spec.os.name"), "windows")) {
        check_fail(c, CHECK_FORBIDDEN, NULL, "windows pods cannot be resized");
        return;
    }
    size_t mark = check_enter(c, "spec");
    if (old_class.size > 0 && !slice_is(old_class, class))
        check_fail_text(c, CHECK_INVALID, old_class, "Pod QOS Class may not change as a result of resizing");
    if (!node_resizes(old))
        check_fail(c, CHECK_FORBIDDEN, NULL, "Pod running on node without support for resize");
    check_pod_level(c, json_get(o, "spec"), json_get(old, "spec"));
    for (size_t l = 0; l < ARRAY_LEN(lists); l++)
        check_list(c, lists[l], json_at(o, l == 0 ? "spec.containers" : "spec.initContainers"),
                   json_at(old, l == 0 ? "spec.containers" : "spec.initContainers"));
    check_leave(c, mark);
}
