/* keelson kubeconfig: on a master, prints a new kubeconfig for an administrator or a user, with the API's public
 * address. */
#include "common/base.h"
#include "tools/keelson/pki/certificates.h"

#include <ctype.h>
#include <stdio.h>

#include "common/duration.h"
#include "common/env/net.h"
#include "common/process/flags.h"
#include "tools/keelson/caller/environment.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cmd/commands.h"
#include "tools/keelson/membership/clocks.h"

/* The name is written into YAML unescaped, so it must not contain special characters. */
static bool is_plain(const char *name)
{
    for (const char *at = name; *at != '\0'; at++)
        if (!isalnum((unsigned char)*at) && strchr("-_.@:+", *at) == NULL)
            return false;
    return isalnum((unsigned char)name[0]) && strlen(name) < 64;
}

static int print(const struct cluster *c, const char *user, const char *const *groups, int64_t valid_s,
                 struct err *reterr)
{
    SCOPED(buf_release) struct buf ca = {0}, certificate = {0}, key = {0}, text = {0};
    char endpoint[320];
    clocks_warn(c);
    plan_public_endpoint(c, endpoint, sizeof endpoint);
    int rv = pki_read(c, "ca.crt", &ca, reterr);
    if (rv == 0)
        rv = user_certificate_issue(c, user, groups, valid_s, &certificate, &key, reterr);
    if (rv == 0) {
        plan_kubeconfig(&(struct kubeconfig){endpoint, user, buf_slice(&ca), buf_slice(&certificate), buf_slice(&key)},
                        &text);
        (void)printf("%s", text.data);
    }
    return rv;
}

/* Splits `list`, which may be NULL, at its commas. Returns the exit code. */
static int check_and_print(const struct cluster *c, const char *user, char *list, const char *valid)
{
    const char *groups[NET_PEER_GROUPS_MAX + 1] = {0}; /* an API server ignores further ones */
    bool are_plain = user == NULL || is_plain(user);
    for (size_t i = 0; list != NULL && i < NET_PEER_GROUPS_MAX; i++) {
        groups[i] = strsep(&list, ",");
        are_plain &= is_plain(groups[i]);
    }

    const int64_t valid_s = valid == NULL ? CERTIFICATE_S_DEFAULT : duration_parse_s(valid, CERTIFICATE_S_MAX);
    if (valid_s < CERTIFICATE_S_MIN || !are_plain)
        return complain_usage(KEELSON_KUBECONFIG_USAGE
                              " (names consist of letters, digits and -_.@:+; the validity is from 1m to 87600h)");

    static const char *const administrators[] = {"system:masters", NULL};
    struct err err;
    int rv;
    if (!cluster_has_master(c))
        rv = err_set(&err, ERR_BAD_REQUEST, "this host is not a master: run this command on a master");
    else if (list != NULL)
        rv = err_set(&err, ERR_BAD_REQUEST, "--group: give at most %d groups", NET_PEER_GROUPS_MAX);
    else if (user != NULL)
        rv = print(c, user, groups, valid_s, &err);
    else if (groups[0] != NULL)
        rv = err_set(&err, ERR_BAD_REQUEST, "--group requires --user");
    else
        rv = print(c, "kubernetes-admin", administrators, valid_s, &err);
    return rv == 0 ? 0 : complain(&err);
}

int keelson_kubeconfig(struct keelson_args a)
{
    const char *directory = environment_directory_or(KEELSON_STATE_DIR), *user = NULL, *valid = NULL;
    SCOPED(buf_release) struct buf groups = {0};
    const struct flag flags[] = {
        {.name = "user",
         .type = FLAG_TEXT,
         .target = &user,
         .help = "user name, whose permissions come from RBAC; default: an administrator"},
        {.name = "group", .type = FLAG_LIST, .target = &groups, .help = "group of the user; repeat it for more groups"},
        {.name = "valid",
         .type = FLAG_TEXT,
         .target = &valid,
         .help = "validity of the certificate, which cannot be revoked; default: 8760h"},
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "state directory of this host"},
        {0},
    };
    struct cluster c = {0};
    int rv = cluster_open(a, flags, KEELSON_KUBECONFIG_USAGE, &directory, &c, NULL);
    if (rv < 0)
        rv = check_and_print(&c, user, groups.data, valid);
    return rv;
}
