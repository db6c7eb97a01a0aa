/* Validates the users, groups, security profiles and sysctls of pods and containers. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/go_text.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

#define SYSCTL_BYTES_MAX 253
#define PROFILE_BYTES_MAX 4095

void check_id(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < 0 || json_int_or(v, 0) > INT32_MAX)
        check_fail(c, CHECK_INVALID, v, "must be between 0 and %d, inclusive", INT32_MAX);
}

void check_seccomp(struct check *c, const struct json *v)
{
    const struct json *profile = json_get(v, "localhostProfile");
    struct slice type = json_string_at(v, "type");
    size_t mark = check_enter(c, "localhostProfile");
    if (slice_is(type, "Localhost") && profile == NULL) {
        check_fail(c, CHECK_REQUIRED, NULL, "must be set when seccomp type is Localhost");
    } else if (slice_is(type, "Localhost")) {
        check_inner_path(c, profile);
    } else if (profile != NULL) {
        check_fail_struct(c, "", CHECK_INVALID, &type_seccomp_profile, v,
                          "can only be set when seccomp type is Localhost");
    }
    check_leave(c, mark);
}

void check_app_armor(struct check *c, const struct json *v)
{
    const struct json *profile = json_get(v, "localhostProfile");
    struct slice name = json_string(profile);
    if (!slice_is(json_string_at(v, "type"), "Localhost")) {
        if (profile != NULL && is_one_of(json_string_at(v, "type"), WORDS("RuntimeDefault", "Unconfined")))
            check_fail_at(c, "localhostProfile", CHECK_INVALID, profile,
                          "can only be set when AppArmor type is Localhost");
        return;
    }
    if (is_blank(name) && slice_trim(name).size == name.size)
        check_fail_at(c, "localhostProfile", CHECK_REQUIRED, NULL, "must be set when AppArmor type is Localhost");
    else if (slice_trim(name).size != name.size)
        check_fail_at(c, "localhostProfile", CHECK_INVALID, profile, "must not be padded with whitespace");
    if (name.size > PROFILE_BYTES_MAX)
        check_fail_at(c, "localhostProfile", CHECK_TOO_LONG, NULL, "may not be more than %d bytes", PROFILE_BYTES_MAX);
}

void check_rights(struct check *c, const struct json *v)
{
    if (slice_is(json_string_at(v, "procMount"), "Unmasked") && json_bool_at(c->pod_spec, "hostUsers", true))
        check_fail_at(c, "procMount", CHECK_INVALID, json_get(v, "procMount"),
                      "`hostUsers` must be false to use `Unmasked`");
    if (json_bool_at(v, "allowPrivilegeEscalation", true))
        return;
    if (json_bool_at(v, "privileged", false))
        check_fail_struct(c, "", CHECK_INVALID, &type_security_context, v,
                          "cannot set `allowPrivilegeEscalation` to false and `privileged` to true");
    if (json_has(json_at(v, "capabilities.add"), "CAP_SYS_ADMIN"))
        check_fail_struct(c, "", CHECK_INVALID, &type_security_context, v,
                          "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN");
}

/* --- kernel parameters --- */

/* Segments of lower-case letters, digits, '-' and '_', separated by '.' or '/'. */
static bool is_sysctl(struct slice name)
{
    bool inside = false, ends = false; /* inside a segment; it ends with a letter or digit */
    for (size_t i = 0; i < name.size; i++) {
        char c = name.data[i];
        bool letter = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9');
        if (c == '.' || c == '/' ? !ends : !letter && !(inside && (c == '-' || c == '_')))
            return false;
        inside = ends = letter;
        inside |= c == '-' || c == '_';
    }
    return ends && name.size <= SYSCTL_BYTES_MAX;
}

/* A name may have slashes in place of the dots. */
static bool sysctl_begins(struct slice name, const char *prefix)
{
    for (size_t i = 0; prefix[i] != '\0'; i++)
        if (i == name.size || (name.data[i] == '/' ? '.' : name.data[i]) != prefix[i])
            return false;
    return true;
}

/* In a host namespace, the pod would change these for the whole node. */
static void check_shared_sysctl(struct check *c, const struct json *name)
{
    static const char *const shared[] = {"kernel.shm", "kernel.msg", "kernel.sem", "fs.mqueue."};
    if (json_bool_at(c->pod_spec, "hostNetwork", false) && sysctl_begins(json_string(name), "net."))
        check_fail(c, CHECK_INVALID, name, "may not be specified when 'hostNetwork' is true");
    for (size_t i = 0; i < ARRAY_LEN(shared) && json_bool_at(c->pod_spec, "hostIPC", false); i++)
        if (sysctl_begins(json_string(name), shared[i]))
            check_fail(c, CHECK_INVALID, name, "may not be specified when 'hostIPC' is true");
}

void check_sysctls(struct check *c, const struct json *v)
{
    struct seen seen = {0};
    struct json_iterator i = json_iterate(v);
    while (json_next(&i)) {
        const struct json *name = json_get(i.value, "name");
        size_t mark = check_enter_index(c, i.position - 1);
        (void)check_enter(c, "name"); /* check_leave(mark) undoes it */
        if (json_string(name).size > 0 && !is_sysctl(json_string(name)))
            check_fail(c, CHECK_INVALID, name,
                       "must have at most %d characters and match regex "
                       "^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$",
                       SYSCTL_BYTES_MAX);
        else if (json_string(name).size > 0 && seen_before(&seen, name))
            check_fail(c, CHECK_DUPLICATE, name, "%s", "");
        check_shared_sysctl(c, name);
        check_leave(c, mark);
    }
    seen_release(&seen);
}
