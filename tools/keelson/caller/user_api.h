/* Connects to the API as the user of a kubeconfig, for commands that act with the caller's permissions. */
#ifndef TOOLS_KEELSON_CALLER_USER_API_H
#define TOOLS_KEELSON_CALLER_USER_API_H

#include "common/base.h"
#include "common/kube/kubeconfig.h"
#include "tools/keelson/api/api.h"

/* Each may be NULL. Without the first two, kubectl's order applies, with this host's cluster before the home directory. */
struct user_api_options {
    const char *kubeconfig;
    const char *directory; /* the user is the administrator of the cluster in it */
    const char *context;
    const char *token; /* replaces the kubeconfig's user */
};

struct user_api {
    struct api *api;
    const char *server, *namespace; /* the context's */

    struct json_doc *doc;
    struct arena memory;
    struct kubeconfig_context context;
    struct kubeconfig_user credentials;
    struct kubeconfig_pem ca;
    struct tls *tls;
    struct api_user user;
    size_t header_capacity;
};

/* Close `ret` in any case. It must not move. */
int user_api_open(const struct user_api_options *o, struct user_api *ret, struct err *reterr);
void user_api_close(struct user_api *u);

#endif
