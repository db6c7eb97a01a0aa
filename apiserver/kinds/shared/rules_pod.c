/* Rules across the containers, volumes and settings of one pod. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/list_limits.h"
#include "common/map.h"

#define HOSTNAME_BYTES_MAX 64

void begin_pod_spec(struct check *c, const struct json *v) { c->pod_spec = v; }
void begin_pod(struct check *c, const struct json *v)
{
    (void)v;
    c->pod = true;
}

static void check_length(struct check *c, const struct json *v, const char *list, size_t most)
{
    const size_t mark = check_enter(c, list);
    check_at_most(c, json_get(v, list), most);
    check_leave(c, mark);
}

static void check_mounts(struct check *c, const struct json *container, const struct map *volumes)
{
    SCOPED(map_release) struct map paths = {0};
    check_length(c, container, "volumeMounts", CONTAINER_MOUNTS_MAX);
    check_length(c, container, "volumeDevices", CONTAINER_MOUNTS_MAX);
    size_t mark = check_enter(c, "volumeMounts");
    struct json_iterator m = json_iterate(json_get(container, "volumeMounts"));
    while (json_next(&m)) {
        size_t index = check_enter_index(c, m.position - 1);
        const struct json *name = json_get(m.value, "name"), *path = json_get(m.value, "mountPath");
        if (json_string(name).size == 0 || map_get(volumes, json_string(name)) == NULL)
            check_fail_text_at(c, "name", CHECK_NOT_FOUND, json_string(name), "%s", "");
        if (json_string(path).size > 0 && map_put(&paths, json_string(path), c) != NULL)
            check_fail_at(c, "mountPath", CHECK_INVALID, path, "must be unique");
        check_leave(c, index);
    }
    check_leave(c, mark);
}

static void check_port_names(struct check *c, const struct json *container)
{
    SCOPED(map_release) struct map names = {0};
    size_t mark = check_enter(c, "ports");
    struct json_iterator p = json_iterate(json_get(container, "ports"));
    while (json_next(&p)) {
        const struct json *name = json_get(p.value, "name");
        size_t index = check_enter_index(c, p.position - 1);
        if (json_string(name).size > 0 && map_put(&names, json_string(name), c) != NULL)
            check_fail_at(c, "name", CHECK_DUPLICATE, name, "%s", "");
        check_leave(c, index);
    }
    check_leave(c, mark);
}

/* A raw block device must come from a PVC, and must not also be mounted. */
static void check_devices(struct check *c, const struct json *container, const struct map *volumes)
{
    SCOPED(map_release) struct map names = {0}, paths = {0};
    struct json_iterator i = json_iterate(json_get(container, "volumeDevices"));
    while (json_next(&i)) {
        const struct json *name = json_get(i.value, "name"), *path = json_get(i.value, "devicePath");
        const struct json *volume = map_get(volumes, json_string(name));
        size_t mark = check_enter(c, "volumeDevices");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        if (json_string(name).size > 0 && map_put(&names, json_string(name), c) != NULL)
            check_fail_at(c, "name", CHECK_INVALID, name, "must be unique");
        if (volume == NULL)
            check_fail_text_at(c, "name", CHECK_NOT_FOUND, json_string(name), "%s", "");
        else if (json_get(volume, "persistentVolumeClaim") == NULL && json_get(volume, "ephemeral") == NULL &&
                 json_get(volume, "metadata") == NULL)
            check_fail_at(c, "name", CHECK_INVALID, name,
                          "can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode");
        if (json_string(path).size > 0 && map_put(&paths, json_string(path), c) != NULL)
            check_fail_at(c, "devicePath", CHECK_INVALID, path, "must be unique");
        check_leave(c, mark);
    }
    i = json_iterate(json_get(container, "volumeMounts"));
    while (json_next(&i)) {
        const struct json *name = json_get(i.value, "name");
        size_t mark = check_enter(c, "volumeMounts");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        if (json_string(name).size > 0 && map_get(&names, json_string(name)) != NULL)
            check_fail_at(c, "name", CHECK_INVALID, name, "must not already exist in volumeDevices");
        if (map_get(&paths, json_string_at(i.value, "mountPath")) != NULL)
            check_fail_at(c, "mountPath", CHECK_INVALID, json_get(i.value, "mountPath"),
                          "must not already exist as a path in volumeDevices");
        check_leave(c, mark);
    }
}

/* A container that never restarts cannot restart for a resize. */
static void check_resize_policies(struct check *c, const struct json *container)
{
    struct json_iterator i = json_iterate(json_get(container, "resizePolicy"));
    struct names seen = {.count = 0};
    while (json_next(&i)) {
        const struct json *resource = json_get(i.value, "resourceName");
        size_t mark = check_enter_item(c, "resizePolicy", i.position - 1);
        if (!names_add(&seen, json_string(resource)))
            check_fail(c, CHECK_DUPLICATE, resource, "%s", "");
        check_leave(c, mark);
        mark = check_enter(c, "resizePolicy");
        if (slice_is(json_string_at(c->pod_spec, "restartPolicy"), "Never") &&
            slice_is(json_string_at(i.value, "restartPolicy"), "RestartContainer"))
            check_fail_text(c, CHECK_INVALID, SLICE("RestartContainer"),
                            "must be 'NotRequired' when pod `restartPolicy` is 'Never'");
        check_leave(c, mark);
    }
    names_release(&seen);
}

static void check_init_resize_policy(struct check *c, const struct json *v)
{
    if (slice_is(json_string_at(v, "restartPolicy"), "RestartContainer"))
        check_fail_at(c, "restartPolicy", CHECK_INVALID, json_get(v, "restartPolicy"),
                      "must not be set to 'RestartContainer' for non-sidecar initContainers");
}

/* An init container that is not a sidecar runs to its end, so some fields do not apply to it. */
static void check_role(struct check *c, const struct json *container, bool init)
{
    static const char *const lasting[] = {"lifecycle", "livenessProbe", "readinessProbe", "startupProbe"};
    check_resize_policies(c, container);
    check_recursive_mounts(c, container);
    check_container_restart(c, container);
    if (!init || slice_is(json_string_at(container, "restartPolicy"), "Always"))
        return;
    for (size_t i = 0; i < ARRAY_LEN(lasting); i++)
        if (json_get(container, lasting[i]) != NULL)
            check_forbid(c, lasting[i], "may not be set for init containers without restartPolicy=Always");
    check_items(c, container, "resizePolicy", check_init_resize_policy);
}

#define NOT_EPHEMERAL "cannot be set for an Ephemeral Container"

/* Nothing may depend on an ephemeral container. A subPath is a bind mount that would stay until the pod is gone. */
static void check_ephemeral_fields(struct check *c, const struct json *container)
{
    static const char *const fields[] = {"ports",         "resources",      "resizePolicy",
                                         "livenessProbe", "readinessProbe", "startupProbe",
                                         "lifecycle",     "restartPolicy",  "restartPolicyRules"};
    static const char *const sub_paths[] = {"subPath", "subPathExpr"};
    static const char *const unread[] = {"livenessProbe", "readinessProbe", "startupProbe", "lifecycle",
                                         "restartPolicyRules"};
    for (size_t k = 0; k < ARRAY_LEN(unread); k++)
        check_supersede(c, unread[k]);
    for (size_t k = 0; k < ARRAY_LEN(fields); k++) {
        const struct json *v = json_get(container, fields[k]);
        if (v != NULL && (strcmp(fields[k], "resources") != 0 || json_size(v) > 0))
            check_fail_at(c, fields[k], CHECK_FORBIDDEN, NULL, NOT_EPHEMERAL);
    }
    struct json_iterator m = json_iterate(json_get(container, "volumeMounts"));
    while (json_next(&m)) {
        const size_t mark = check_enter(c, "volumeMounts");
        (void)check_enter_index(c, m.position - 1); /* check_leave(mark) undoes it */
        for (size_t k = 0; k < ARRAY_LEN(sub_paths); k++)
            if (json_string_at(m.value, sub_paths[k]).size > 0)
                check_fail_at(c, sub_paths[k], CHECK_FORBIDDEN, NULL, NOT_EPHEMERAL);
        check_leave(c, mark);
    }
}

static void check_ephemeral_volumes(struct check *c, const struct json *container)
{
    check_recursive_mounts(c, container);
    if (json_get(container, "volumeDevices") != NULL && !json_bool_at(c->pod_spec, "hostUsers", true))
        check_fail_at(c, "volumeDevices", CHECK_FORBIDDEN, NULL, "when `hostUsers` is false");
}

/* `others`: the names of the containers and init containers. */
static void check_ephemeral_containers(struct check *c, const struct json *v, const struct map *volumes,
                                       const struct map *others)
{
    struct json_iterator i = json_iterate(json_get(v, "ephemeralContainers"));
    while (json_next(&i)) {
        const struct json *name = json_get(i.value, "name"), *target = json_get(i.value, "targetContainerName");
        const size_t mark = check_enter(c, "ephemeralContainers");
        (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
        check_mounts(c, i.value, volumes);
        check_devices(c, i.value, volumes);
        check_env_files(c, i.value, volumes);
        if (json_string(name).size > 0 && map_get(others, json_string(name)) != NULL)
            check_fail_at(c, "name", CHECK_DUPLICATE, name, "%s", "");
        if (json_string(target).size > 0 && map_get(others, json_string(target)) == NULL)
            check_fail_at(c, "targetContainerName", CHECK_NOT_FOUND, target, "%s", "");
        check_ephemeral_fields(c, i.value);
        check_ephemeral_volumes(c, i.value);
        check_leave(c, mark);
    }
}

static void check_containers(struct check *c, const struct json *v, const struct map *volumes)
{
    static const char *const lists[] = {"containers", "initContainers"};
    SCOPED(map_release) struct map names = {0};
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        size_t list = check_enter(c, lists[l]);
        struct json_iterator i = json_iterate(json_get(v, lists[l]));
        while (json_next(&i)) {
            size_t index = check_enter_index(c, i.position - 1);
            check_mounts(c, i.value, volumes);
            check_devices(c, i.value, volumes);
            check_env_files(c, i.value, volumes);
            check_port_names(c, i.value);
            check_role(c, i.value, l == 1);
            /* The generic validation has already reported duplicates within one list. */
            struct slice name = json_string_at(i.value, "name");
            if (name.size > 0 && map_get(&names, name) != NULL && map_get(&names, name) != lists[l])
                check_fail_at(c, "name", CHECK_DUPLICATE, json_get(i.value, "name"), "%s", "");
            map_put(&names, name, (void *)(uintptr_t)lists[l]);
            check_leave(c, index);
        }
        check_leave(c, list);
    }
    check_ephemeral_containers(c, v, volumes, &names);
}

/* A pod in a user namespace may not share host namespaces or use block devices. The field names are spelled as in
 * Kubernetes. */
static void check_own_users(struct check *c, const struct json *v)
{
    static const struct {
        const char *field, *shown;
    } shared[] = {{"hostNetwork", "hostNetwork"}, {"hostPID", "HostPID"}, {"hostIPC", "HostIPC"}};
    static const char *const lists[] = {"containers", "initContainers"};
    for (size_t i = 0; i < ARRAY_LEN(shared); i++)
        if (json_bool_at(v, shared[i].field, false))
            check_fail_at(c, shared[i].shown, CHECK_FORBIDDEN, NULL, "when `hostUsers` is false");
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(v, lists[l]));
        while (json_next(&i)) {
            size_t mark = check_enter(c, lists[l]);
            (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
            if (json_size(json_get(i.value, "volumeDevices")) > 0)
                check_fail_at(c, "volumeDevices", CHECK_FORBIDDEN, NULL, "when `hostUsers` is false");
            check_leave(c, mark);
        }
    }
}

static void check_hostname_override(struct check *c, const struct json *name)
{
    if (json_bool_at(c->pod_spec, "setHostnameAsFQDN", false))
        check_fail(c, CHECK_FORBIDDEN, NULL, "may not be specified when setHostnameAsFQDN is true");
    if (json_bool_at(c->pod_spec, "hostNetwork", false))
        check_fail(c, CHECK_FORBIDDEN, NULL, "may not be specified when hostNetwork is true");
    check_text_size(c, name, "", HOSTNAME_BYTES_MAX);
    check_dns_subdomain(c, name);
}

void check_pod_spec(struct check *c, const struct json *v)
{
    struct map volumes = {0}; /* by name: a volume, or the template of a claim */
    struct json_iterator i = json_iterate(json_get(v, "volumes"));
    while (json_next(&i))
        map_put(&volumes, json_string_at(i.value, "name"), i.value);
    i = json_iterate(c->claim_templates);
    while (json_next(&i))
        map_put(&volumes, json_string_at(i.value, "metadata.name"), i.value);
    check_length(c, v, "volumes", POD_VOLUMES_MAX);
    check_containers(c, v, &volumes);
    map_release(&volumes);
    check_container_claims(c, v);
    check_pod_resources(c, v);
    check_member(c, v, "hostnameOverride", check_hostname_override);
    check_pod_ports(c, v);
    check_pod_dns(c, v);
    check_pod_os(c, v);
    check_host_processes(c, v);
    if (json_bool_at(v, "shareProcessNamespace", false) && json_bool_at(v, "hostPID", false))
        check_fail_at(c, "shareProcessNamespace", CHECK_INVALID, json_get(v, "shareProcessNamespace"),
                      "ShareProcessNamespace and HostPID cannot both be enabled");
    if (!json_bool_at(v, "hostUsers", true))
        check_own_users(c, v);
    if (!c->pod && json_size(json_get(v, "ephemeralContainers")) > 0)
        check_fail_at(c, "ephemeralContainers", CHECK_FORBIDDEN, NULL,
                      "ephemeral containers not allowed in pod template");
}
