/* Pod annotations that have a meaning: the mirror annotation, the deletion cost, and the deprecated AppArmor and seccomp profiles. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "common/map.h"

#include <stdlib.h>

#define MIRROR "kubernetes.io/config.mirror"
#define APP_ARMOR "container.apparmor.security.beta.kubernetes.io/"
#define SECCOMP_POD "seccomp.security.alpha.kubernetes.io/pod"
#define SECCOMP "container.seccomp.security.alpha.kubernetes.io/"
#define DELETION_COST "controller.kubernetes.io/pod-deletion-cost"
#define LOCALHOST "localhost/"

static const char *const container_lists[] = {"containers", "initContainers", "ephemeralContainers"};

static void collect_container_names(const struct json *spec, struct map *ret)
{
    for (size_t l = 0; l < ARRAY_LEN(container_lists); l++) {
        struct json_iterator i = json_iterate(json_get(spec, container_lists[l]));
        while (json_next(&i))
            (void)map_put(ret, json_string_at(i.value, "name"), i.value); /* another rule reports duplicates */
    }
}

/* The `type` of the field that an annotation's value stands for; NULL: there is none. */
static const char *profile_type(struct slice value, bool seccomp)
{
    if (slice_is(value, "runtime/default") || (seccomp && slice_is(value, "docker/default")))
        return "RuntimeDefault";
    return slice_is(value, "unconfined")               ? "Unconfined"
           : slice_has_prefix(value, SLICE(LOCALHOST)) ? "Localhost"
                                                       : NULL;
}

/* The member of `profile` that contradicts the annotation's value; NULL: none does. */
static const char *contradiction(const struct json *profile, struct slice value, bool seccomp)
{
    const char *type = profile_type(value, seccomp);
    if (type == NULL || !slice_is(json_string_at(profile, "type"), type))
        return "type";
    const bool named = strcmp(type, "Localhost") == 0;
    return named && !slice_equal(json_string_at(profile, "localhostProfile"), slice_from(value, strlen(LOCALHOST)))
               ? "localhostProfile"
               : NULL;
}

static void check_agreement(struct check *c, const struct json *profile, const struct json *value, bool seccomp)
{
    const char *member = profile == NULL || value == NULL ? NULL : contradiction(profile, json_string(value), seccomp);
    if (member == NULL)
        return;
    const size_t mark = check_enter(c, seccomp ? "securityContext.seccompProfile" : "securityContext.appArmorProfile");
    check_fail_at(c, member, CHECK_FORBIDDEN, NULL, "%s %s in annotation and field must match",
                  seccomp ? "seccomp" : "apparmor", strcmp(member, "type") == 0 ? "type" : "profile");
    check_leave(c, mark);
}

/* The annotations with this prefix, by the rest of their keys. */
static void collect_annotations(const struct json *pod, const char *prefix, struct map *ret)
{
    for (struct json_iterator i = json_iterate(json_at(pod, "metadata.annotations")); json_next(&i);)
        if (slice_has_prefix(i.key, slice_str(prefix)))
            (void)map_put(ret, slice_from(i.key, strlen(prefix)), i.value); /* keys are unique */
}

static bool is_windows(const struct json *spec) { return slice_is(json_string_at(spec, "os.name"), "windows"); }

void check_profiles_agree(struct check *c, const struct json *pod)
{
    const struct json *spec = json_get(pod, "spec"), *shared = json_at(spec, "securityContext.appArmorProfile");
    SCOPED(map_release) struct map seccomp = {0}, app_armor = {0};
    const size_t outer = check_enter(c, "spec");
    collect_annotations(pod, SECCOMP, &seccomp);
    if (!is_windows(spec))
        collect_annotations(pod, APP_ARMOR, &app_armor);
    check_agreement(c, json_at(spec, "securityContext.seccompProfile"),
                    json_get(json_at(pod, "metadata.annotations"), SECCOMP_POD), true);
    for (size_t l = 0; l < ARRAY_LEN(container_lists) && seccomp.size + app_armor.size > 0; l++) {
        for (struct json_iterator i = json_iterate(json_get(spec, container_lists[l])); json_next(&i);) {
            const struct slice name = json_string_at(i.value, "name");
            const struct json *own = json_at(i.value, "securityContext.appArmorProfile");
            const size_t mark = check_enter_item(c, container_lists[l], i.position - 1);
            check_agreement(c, json_at(i.value, "securityContext.seccompProfile"), map_get(&seccomp, name), true);
            check_agreement(c, own != NULL ? own : shared, map_get(&app_armor, name), false);
            check_leave(c, mark);
        }
    }
    check_leave(c, outer);
}

/* A name that the field would refuse stays in the annotation alone. */
static void copy_profile(struct json_doc *d, struct json *container, struct slice value, const struct json *shared)
{
    const char *type = profile_type(value, false);
    if (type == NULL || json_at(container, "securityContext.appArmorProfile") != NULL ||
        contradiction(shared, value, false) == NULL)
        return;
    struct json *profile = json_new_object(d);
    struct check wrong = {0};
    json_set_str(d, profile, "type", type);
    if (strcmp(type, "Localhost") == 0)
        json_set_string(d, profile, "localhostProfile", slice_from(value, strlen(LOCALHOST)));
    check_app_armor(&wrong, profile);
    if (wrong.count == 0)
        json_set(d, json_ensure_object(d, container, "securityContext"), "appArmorProfile", profile);
    check_clear(&wrong);
}

void copy_app_armor_annotations(struct json_doc *d, struct json *pod)
{
    const struct json *spec = json_get(pod, "spec");
    SCOPED(map_release) struct map values = {0};
    if (!is_windows(spec))
        collect_annotations(pod, APP_ARMOR, &values);
    for (size_t l = 0; l < ARRAY_LEN(container_lists) && values.size > 0; l++)
        for (struct json_iterator i = json_iterate(json_get(spec, container_lists[l])); json_next(&i);)
            copy_profile(d, i.value, json_string(map_get(&values, json_string_at(i.value, "name"))),
                         json_at(spec, "securityContext.appArmorProfile"));
}

static void check_seccomp_annotation(struct check *c, const char *path, struct slice key, const struct json *value)
{
    const size_t mark = check_enter(c, path);
    (void)check_enter(c, key.data); /* `mark` undoes it; Kubernetes' path has no brackets here */
    if (profile_type(json_string(value), true) == NULL)
        check_fail(c, CHECK_INVALID, value, "must be a valid seccomp profile");
    else if (slice_has_prefix(json_string(value), SLICE(LOCALHOST "/")))
        check_fail(c, CHECK_INVALID, value, "must be a relative path");
    else
        check_no_way_up(c, value);
    check_leave(c, mark);
}

/* Without a plus sign or leading zeros. */
static void check_deletion_cost(struct check *c, const char *path, const struct json *value)
{
    const struct slice text = json_string(value);
    char *end = NULL;
    const bool begins =
        slice_is(text, "0") || (text.size > 0 && (text.data[0] == '-' || (text.data[0] >= '1' && text.data[0] <= '9')));
    const long long cost = begins ? strtoll(text.data, &end, 10) : 0;
    const size_t mark = check_enter_entry(c, path, SLICE(DELETION_COST));
    if (!begins || end != text.data + text.size || cost < INT32_MIN || cost > INT32_MAX)
        check_fail(c, CHECK_INVALID, value, "must be a 32bit integer");
    check_leave(c, mark);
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
    SCOPED(map_release) struct map containers = {0};
    while (json_next(&i)) {
        const bool mirror = slice_is(i.key, MIRROR);
        if (slice_is(i.key, SECCOMP_POD) || slice_has_prefix(i.key, SLICE(SECCOMP)))
            check_seccomp_annotation(c, path, i.key, i.value);
        if (slice_is(i.key, DELETION_COST))
            check_deletion_cost(c, path, i.value);
        if (!mirror && !slice_has_prefix(i.key, SLICE(APP_ARMOR)))
            continue;
        const size_t mark = check_enter_entry(c, path, i.key);
        if (mirror && json_string_at(pod, "spec.nodeName").size == 0)
            check_fail(c, CHECK_INVALID, i.value, "must set spec.nodeName if mirror pod annotation is set");
        if (!mirror && containers.size == 0)
            collect_container_names(json_get(pod, "spec"), &containers);
        if (!mirror)
            check_app_armor_annotation(c, &containers, slice_from(i.key, strlen(APP_ARMOR)), i.value);
        check_leave(c, mark);
    }
}

void check_pod_annotations(struct check *c, const struct json *pod)
{
    check_annotations_at(c, pod, "metadata.annotations");
}

/* Kubernetes' paths into a template's metadata lack that word. */
static void report_at_template(struct check *c, const char *own, const char *reported)
{
    SCOPED_TEXT char *path = mem_printf("%.*s.%s", SLICE_ARGS(buf_slice(&c->path)), reported);
    check_move(c, own, path);
}

void check_template_annotations(struct check *c, const struct json *template)
{
    if (c->count > 0) {
        report_at_template(c, "metadata.labels", "labels");
        report_at_template(c, "metadata.annotations", "annotations");
    }
    check_annotations_at(c, template, "annotations");
    check_profiles_agree(c, template);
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
    const size_t mark = check_enter_entry(c, "metadata.annotations", key);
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
