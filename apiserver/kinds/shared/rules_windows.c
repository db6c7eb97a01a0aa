/* Validates the windowsOptions of pods and containers, for the rows of pod_types.c. No node runs Windows, but a
 * manifest that passes here must pass in Kubernetes too. */
#include "common/base.h"

#include "apiserver/fields/check.h"
#include "apiserver/fields/names.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"

#include <ctype.h>

#define CREDENTIAL_KIB_MAX 64
#define DOMAIN_BYTES_LIMIT 256
#define NETBIOS_BYTES_MAX 15
#define USER_BYTES_MAX 104
#define HOST_PROCESS "securityContext.windowsOptions.hostProcess"

static size_t count_of(struct slice text, const char *characters)
{
    size_t n = 0;
    for (size_t i = 0; i < text.size; i++)
        n += text.data[i] != '\0' && strchr(characters, text.data[i]) != NULL ? 1 : 0;
    return n;
}

static bool has_control(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if (iscntrl((unsigned char)text.data[i]))
            return true;
    return false;
}

static bool is_dns_label_in_any_case(struct slice label)
{
    for (size_t i = 0; i < label.size; i++)
        if (!isalnum((unsigned char)label.data[i]) && (label.data[i] != '-' || i == 0 || i + 1 == label.size))
            return false;
    return label.size > 0 && label.size <= NAME_LABEL_MAX;
}

/* A NetBIOS name or a DNS name. */
static bool is_domain(struct slice domain)
{
    if (domain.size > 0 && domain.size <= NETBIOS_BYTES_MAX && domain.data[0] != '.' &&
        count_of(domain, "/:*?\"<>|") == 0)
        return true;
    while (domain.data != NULL)
        if (!is_dns_label_in_any_case(slice_cut(&domain, '.')))
            return false;
    return true;
}

/* USER or DOMAIN\USER. */
static void check_user_name(struct check *c, const struct json *v)
{
    struct slice user = json_string(v);
    const size_t backslashes = count_of(user, "\\");
    if (user.size == 0 || has_control(user) || backslashes > 1) {
        check_fail(c, CHECK_INVALID, v, "runAsUserName cannot %s",
                   user.size == 0      ? "be an empty string"
                   : has_control(user) ? "contain control characters"
                                       : "contain more than one backslash");
        return;
    }
    const struct slice domain = backslashes == 0 ? SLICE("") : slice_cut(&user, '\\');
    if (domain.size >= DOMAIN_BYTES_LIMIT)
        check_fail(c, CHECK_INVALID, v, "runAsUserName's Domain length must be under %d characters",
                   DOMAIN_BYTES_LIMIT);
    if (backslashes > 0 && !is_domain(domain))
        check_fail(c, CHECK_INVALID, v, "runAsUserName's Domain doesn't match the NetBios nor the DNS format");
    if (user.size == 0)
        check_fail(c, CHECK_INVALID, v, "runAsUserName's User cannot be empty");
    else if (user.size > USER_BYTES_MAX)
        check_fail(c, CHECK_INVALID, v, "runAsUserName's User length must not be longer than %d characters",
                   USER_BYTES_MAX);
    else if (count_of(user, ". ") == user.size)
        check_fail(c, CHECK_INVALID, v, "runAsUserName's User cannot contain only periods or spaces");
    if (count_of(user, "\"/:;|=,+*?<>@[]") > 0)
        check_fail(c, CHECK_INVALID, v,
                   "runAsUserName's User cannot contain the following characters: \"/\\:;|=,+*?<>@[]");
}

static void check_credential_name(struct check *c, const struct json *v)
{
    struct err why;
    if (name_check_subdomain(json_string(v), &why) != 0)
        check_fail(c, CHECK_INVALID, v, "%s", why.message);
}

static void check_credential(struct check *c, const struct json *v)
{
    if (json_string(v).size == 0)
        check_fail(c, CHECK_INVALID, v, "gmsaCredentialSpec cannot be an empty string");
    if (json_string(v).size > (size_t)CREDENTIAL_KIB_MAX * 1024)
        check_fail(c, CHECK_INVALID, v, "gmsaCredentialSpec size must be under %d KiB", CREDENTIAL_KIB_MAX);
}

void check_windows_options(struct check *c, const struct json *v)
{
    check_member(c, v, "gmsaCredentialSpecName", check_credential_name);
    check_member(c, v, "gmsaCredentialSpec", check_credential);
    check_member(c, v, "runAsUserName", check_user_name);
}

/* Either all containers are host processes, in the host's network, or none is. */
void check_host_processes(struct check *c, const struct json *spec)
{
    static const char *const lists[] = {"initContainers", "containers", "ephemeralContainers"};
    const struct json *of_pod = json_at(spec, HOST_PROCESS);
    const bool inherited = json_bool(of_pod, false);
    size_t all = 0, on_host = 0;
    for (size_t l = 0; l < ARRAY_LEN(lists); l++) {
        for (struct json_iterator i = json_iterate(json_get(spec, lists[l])); json_next(&i); all++) {
            const bool own = json_bool_at(i.value, HOST_PROCESS, inherited);
            on_host += own ? 1 : 0;
            if (of_pod == NULL || own == inherited)
                continue;
            const size_t mark = check_enter_item(c, lists[l], i.position - 1);
            check_fail_at(c, HOST_PROCESS, CHECK_INVALID, json_at(i.value, HOST_PROCESS),
                          "pod hostProcess value must be identical if both are specified, was %s",
                          inherited ? "true" : "false");
            check_leave(c, mark);
        }
    }
    if (on_host > 0 && on_host != all)
        check_fail_text(
            c, CHECK_INVALID, SLICE(""),
            "If pod contains any hostProcess containers then all containers must be HostProcess containers");
    if (on_host > 0 && !json_bool_at(spec, "hostNetwork", false))
        check_fail_shown(c, "hostNetwork", CHECK_INVALID, "false",
                         "hostNetwork must be true if pod contains any hostProcess containers");
}
