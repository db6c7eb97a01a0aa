/* Where a webhook is and how to come to it, in the form of a kubeconfig file, as Kubernetes has it: the cluster is the
 * remote service, the user is this apiserver. */
#ifndef APISERVER_ENDPOINT_H
#define APISERVER_ENDPOINT_H

#include "common/base.h"
#include "common/err.h"

struct tls;

struct endpoint {
    char *url;
    struct tls *tls;     /* NULL: plain HTTP, or https to whoever the system trusts */
    bool unverified;     /* whoever answers is taken */
    char *authorization; /* a header's value; NULL: none */
};

/* The current context of the file. ERR_BAD_REQUEST names what is missing or what we do not honour; errors of
 * text_file_read and tls_new. */
int endpoint_read(const char *file, struct endpoint *ret, struct err *reterr);
void endpoint_release(struct endpoint *e);

#endif
