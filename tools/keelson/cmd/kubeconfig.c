/* keelson kubeconfig: on a master, prints a new kubeconfig for an administrator or a user, with the API's public
 * address. */
#include "common/base.h"
#include "tools/keelson/pki/certificates.h"

#include <ctype.h>
#include <stdio.h>

#include "common/duration.h"
#include "common/process/flags.h"
#include "common/mem.h"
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

static int print(const struct cluster *c, const char *user, const char *group, int64_t valid_s, struct err *reterr)
{
    struct buf ca = {0}, certificate = {0}, key = {0}, text = {0};
    char endpoint[320];
    clocks_warn(c);
    plan_public_endpoint(c, endpoint, sizeof endpoint);
    int rv = pki_read(c, "ca.crt", &ca, reterr);
    if (rv == 0)
        rv = user_certificate_issue(c, user, group, valid_s, &certificate, &key, reterr);
    if (rv == 0) {
        plan_kubeconfig(&(struct kubeconfig){endpoint, user, buf_slice(&ca), buf_slice(&certificate), buf_slice(&key)},
                        &text);
        (void)printf("%s", text.data);
    }
    buf_release(&ca);
    buf_release(&certificate);
    buf_release(&key);
    buf_release(&text);
    return rv;
}

int keelson_kubeconfig(struct keelson_args a)
{
    const char *directory = KEELSON_STATE_DIR, *user = NULL, *group = NULL, *valid = NULL;
    const struct flag flags[] = {
        {.name = "user",
         .type = FLAG_TEXT,
         .target = &user,
         .help = "user name, whose permissions come from RBAC; default: an administrator"},
        {.name = "group", .type = FLAG_TEXT, .target = &group, .help = "group of the user"},
        {.name = "valid",
         .type = FLAG_TEXT,
         .target = &valid,
         .help = "validity of the certificate, which cannot be revoked; default: 8760h"},
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "state directory of this host"},
        {0},
    };
    struct cluster c = {0};
    struct err err;
    int rv = cluster_open(a, flags, KEELSON_KUBECONFIG_USAGE, &directory, &c, NULL);
    if (rv >= 0)
        return rv;
    const int64_t valid_s = valid == NULL ? CERTIFICATE_S_DEFAULT : duration_parse_s(valid, CERTIFICATE_S_MAX);
    if (valid_s < CERTIFICATE_S_MIN || (user != NULL && !is_plain(user)) || (group != NULL && !is_plain(group)))
        return complain_usage(KEELSON_KUBECONFIG_USAGE
                              " (names consist of letters, digits and -_.@:+; the validity is from 1m to 87600h)");
    rv = c.masters == 0 ? err_set(&err, ERR_BAD_REQUEST, "this host is not a master: run this command on a master")
         : user == NULL && group != NULL ? err_set(&err, ERR_BAD_REQUEST, "--group requires --user")
         : user == NULL                  ? print(&c, "kubernetes-admin", "system:masters", valid_s, &err)
                                         : print(&c, user, group, valid_s, &err);
    return rv == 0 ? 0 : complain(&err);
}
