/* The address and credentials of a webhook, in Kubernetes' kubeconfig format: the cluster is the remote service, and
 * the user is this apiserver. They are read with the configuration that names the file. */
#ifndef APISERVER_ENDPOINT_H
#define APISERVER_ENDPOINT_H

#include "common/base.h"
#include "common/env/http_client.h"
#include "common/err.h"
#include "common/kube/kubeconfig.h"

struct tls;

struct endpoint {
    char *url;
    struct tls *tls; /* NULL: plain HTTP, or https with the system's CAs */
    bool unverified; /* the server's certificate is not verified */
    struct kubeconfig_user user;
};

/* Reads the current context of the file. ERR_BAD_REQUEST names a missing or unsupported setting; also the errors of
 * text_file_read and tls_new. */
int endpoint_read(const char *file, struct endpoint *ret, struct err *reterr);
void endpoint_release(struct endpoint *e);

#define ENDPOINT_HEADERS_MAX 3
/* A POST of JSON. It borrows all arguments. */
struct http_call endpoint_post(const struct endpoint *e, struct http_header headers[ENDPOINT_HEADERS_MAX],
                               struct slice body);

/* `user` is from the kubeconfig `file`, and may be NULL. The caller releases `u`, also after an error. */
int endpoint_user_take(struct kubeconfig_user *u, struct json *user, const char *file, struct err *reterr);

#endif
