/* Connects to the API as the user of a kubeconfig, for commands that act with the caller's permissions. */
#ifndef TOOLS_KEELSON_CLUSTER_USER_API_H
#define TOOLS_KEELSON_CLUSTER_USER_API_H

#include "common/base.h"
#include "tools/keelson/cluster/api.h"

struct user_api {
    struct api *api;
    struct tls *tls;
    struct json_doc *doc;
    const char *server, *namespace; /* the current context's */
};

/* kubectl's order, with this host's cluster before the home directory. Both may be NULL. The caller frees it. */
char *user_api_find_kubeconfig(const char *given, const char *directory);
/* `token` replaces the user's credentials, and may be NULL. Close `ret` in any case. */
int user_api_open(const char *kubeconfig, const char *token, struct user_api *ret, struct err *reterr);
void user_api_close(struct user_api *u);

#endif
