/* Fields that a pod with spec.os may not have. Pod Security skips its Linux checks for Windows pods and relies on this.
 */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/pod_rules.h"

struct os_rules {
    const char *name, *message;
    const char *const *of_pod, *const *of_container; /* paths, NULL-terminated */
};

static const char *const linux_pod_fields[] = {"securityContext.appArmorProfile",
                                               "securityContext.seLinuxOptions",
                                               "hostUsers",
                                               "hostPID",
                                               "hostIPC",
                                               "securityContext.seccompProfile",
                                               "securityContext.fsGroup",
                                               "securityContext.fsGroupChangePolicy",
                                               "securityContext.sysctls",
                                               "shareProcessNamespace",
                                               "securityContext.runAsUser",
                                               "securityContext.runAsGroup",
                                               "securityContext.supplementalGroups",
                                               "securityContext.supplementalGroupsPolicy",
                                               "securityContext.seLinuxChangePolicy",
                                               NULL};
static const char *const linux_container_fields[] = {"securityContext.appArmorProfile",
                                                     "securityContext.seLinuxOptions",
                                                     "securityContext.seccompProfile",
                                                     "securityContext.capabilities",
                                                     "securityContext.readOnlyRootFilesystem",
                                                     "securityContext.privileged",
                                                     "securityContext.allowPrivilegeEscalation",
                                                     "securityContext.procMount",
                                                     "securityContext.runAsUser",
                                                     "securityContext.runAsGroup",
                                                     NULL};
static const char *const windows_fields[] = {"securityContext.windowsOptions", NULL};

static const struct os_rules systems[] = {
    {"windows", "cannot be set for a windows pod", linux_pod_fields, linux_container_fields},
    {"linux", "windows options cannot be set for a linux pod", windows_fields, windows_fields},
};

/* The object is canonical, so a zero value that Go omits is absent. */
static void forbid(struct check *c, const struct json *v, const char *const *paths, const char *message)
{
    for (; *paths != NULL; paths++)
        if (json_at(v, *paths) != NULL)
            check_fail_at(c, *paths, CHECK_FORBIDDEN, NULL, "%s", message);
}

static void check_system(struct check *c, const struct json *spec, const struct os_rules *rules)
{
    static const char *const lists[] = {"initContainers", "containers", "ephemeralContainers"};
    forbid(c, spec, rules->of_pod, rules->message);
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        struct json_iterator i = json_iterate(json_get(spec, lists[l]));
        while (json_next(&i)) {
            const size_t mark = check_enter(c, lists[l]);
            (void)check_enter_index(c, i.position - 1); /* check_leave(mark) undoes it */
            forbid(c, i.value, rules->of_container, rules->message);
            check_leave(c, mark);
        }
    }
}

void check_pod_os(struct check *c, const struct json *spec)
{
    const struct slice name = json_string_at(spec, "os.name");
    for (size_t i = 0; i < ARRAY_LEN(systems); i++)
        if (slice_is(name, systems[i].name))
            check_system(c, spec, &systems[i]);
}
