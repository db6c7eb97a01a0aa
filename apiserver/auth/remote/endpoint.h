/* The address and credentials of a webhook, in Kubernetes' kubeconfig format: the cluster is the remote service, and
 * the user is this apiserver. settings.c reads them. */
#ifndef APISERVER_ENDPOINT_H
#define APISERVER_ENDPOINT_H

#include "common/base.h"
#include "common/err.h"

struct tls;

struct endpoint {
    char *url;
    struct tls *tls;     /* NULL: plain HTTP, or https with the system's CAs */
    bool unverified;     /* the server's certificate is not verified */
    char *authorization; /* a header's value; NULL: none */
};

/* Reads the current context of the file. ERR_BAD_REQUEST names a missing or unsupported setting; also the errors of
 * text_file_read and tls_new. */
int endpoint_read(const char *file, struct endpoint *ret, struct err *reterr);
void endpoint_release(struct endpoint *e);

#endif
