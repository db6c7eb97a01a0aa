/* Pod annotations that change what a node does: the mirror annotation and the deprecated AppArmor profiles. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "common/map.h"

#define MIRROR "kubernetes.io/config.mirror"
#define APP_ARMOR "container.apparmor.security.beta.kubernetes.io/"

static size_t enter_annotation(struct check *c, const char *path, struct slice key)
{
    const size_t mark = check_enter(c, path);
    (void)check_enter_key(c, key); /* check_leave(mark) undoes it */
    return mark;
}

static void collect_container_names(const struct json *spec, struct map *ret)
{
    static const char *const lists[] = {"containers", "initContainers", "ephemeralContainers"};
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(spec, lists[l]));
        while (json_next(&i))
            (void)map_put(ret, json_string_at(i.value, "name"), i.value); /* another rule reports duplicates */
    }
}

static void check_app_armor_annotation(struct check *c, const struct map *containers, struct slice container,
                                       const struct json *value)
{
    const struct slice profile = json_string(value);
    if (map_get(containers, container) == NULL)
        check_fail_text(c, CHECK_INVALID, container, "container not found");
    if (profile.size > 0 && !slice_is(profile, "runtime/default") && !slice_is(profile, "unconfined") &&
        !slice_has_prefix(profile, SLICE("localhost/")))
        check_fail(c, CHECK_INVALID, value, "invalid AppArmor profile name: \"%.*s\"", SLICE_ARGS(profile));
}

/* `path`: where Kubernetes reports the errors. */
static void check_annotations_at(struct check *c, const struct json *pod, const char *path)
{
    struct json_iterator i = json_iterate(json_at(pod, "metadata.annotations"));
    struct map containers = {0};
    while (json_next(&i)) {
        const bool mirror = slice_is(i.key, MIRROR);
        if (!mirror && !slice_has_prefix(i.key, SLICE(APP_ARMOR)))
            continue;
        const size_t mark = enter_annotation(c, path, i.key);
        if (mirror && json_string_at(pod, "spec.nodeName").size == 0)
            check_fail(c, CHECK_INVALID, i.value, "must set spec.nodeName if mirror pod annotation is set");
        if (!mirror && containers.size == 0)
            collect_container_names(json_get(pod, "spec"), &containers);
        if (!mirror)
            check_app_armor_annotation(c, &containers, slice_from(i.key, strlen(APP_ARMOR)), i.value);
        check_leave(c, mark);
    }
    map_release(&containers);
}

void check_pod_annotations(struct check *c, const struct json *pod)
{
    check_annotations_at(c, pod, "metadata.annotations");
}

void check_template_annotations(struct check *c, const struct json *template)
{
    check_annotations_at(c, template, "annotations");
}

/* NULL: the annotation may change. */
static const char *fixed_annotation(struct slice key)
{
    if (slice_is(key, MIRROR))
        return "mirror pod annotation";
    return slice_has_prefix(key, SLICE(APP_ARMOR)) ? "AppArmor annotations" : NULL;
}

static void forbid(struct check *c, struct slice key, const char *action)
{
    const size_t mark = enter_annotation(c, "metadata.annotations", key);
    check_fail(c, CHECK_FORBIDDEN, NULL, "may not %s %s", action, fixed_annotation(key));
    check_leave(c, mark);
}

void check_pod_annotation_changes(struct check *c, const struct json *pod, const struct json *old)
{
    const struct json *now = json_at(pod, "metadata.annotations"), *was = json_at(old, "metadata.annotations");
    struct json_iterator i = json_iterate(was);
    while (json_next(&i))
        if (fixed_annotation(i.key) != NULL && !json_equal(i.value, json_get_slice(now, i.key)))
            forbid(c, i.key, "remove or update");
    i = json_iterate(now);
    while (json_next(&i))
        if (fixed_annotation(i.key) != NULL && json_get_slice(was, i.key) == NULL)
            forbid(c, i.key, "add");
}
