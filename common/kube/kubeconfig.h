/* Reads kubeconfigs, for the API server's webhooks and for keelson's commands. Errors are ERR_BAD_REQUEST with the
 * field's name, or those of text_file_read. */
#ifndef COMMON_KUBE_KUBECONFIG_H
#define COMMON_KUBE_KUBECONFIG_H

#include "common/base.h"
#include "common/encoding/json.h"

/* A kubeconfig or one of its entries. The paths in it are relative to the directory of `file`. */
struct kubeconfig_part {
    struct json *json; /* NULL: there is none */
    const char *file;
};

struct kubeconfig_context {
    struct kubeconfig_part cluster, user;
    struct slice server, namespace; /* may be empty */
};

/* As in kubectl, each entry comes from the first file that has its name. `name` NULL: the current context. */
int kubeconfig_select(const struct kubeconfig_part *files, size_t count, const char *name,
                      struct kubeconfig_context *ret, struct err *reterr);

/* Zero-initialised is none, for both structs. The caller releases them, also after an error. */
struct kubeconfig_pem {
    char *path;     /* NULL: none */
    bool in_memory; /* the kubeconfig has the content itself */
};

struct kubeconfig_user {
    char *authorization; /* a header's value; NULL: none */
    struct kubeconfig_pem certificate, key;
};

int kubeconfig_pem_take(struct kubeconfig_pem *to, const struct json *object, const char *name, const char *file,
                        struct err *reterr);
void kubeconfig_pem_release(struct kubeconfig_pem *p);

/* Takes a certificate, and a token or a password. `user` may be NULL. */
int kubeconfig_user_take(struct kubeconfig_user *u, const struct json *user, const char *file, struct err *reterr);
void kubeconfig_user_release(struct kubeconfig_user *u);

#endif
