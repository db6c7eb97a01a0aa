/* Secrets of type kubernetes.io/tls in HAProxy's format: certificate, chain and key in one PEM text. Each is
 * validated once when it arrives, so that an invalid one cannot keep HAProxy from starting. ingress.c owns them. */
#ifndef NETPROXY_INGRESS_MODEL_CERTIFICATES_H
#define NETPROXY_INGRESS_MODEL_CERTIFICATES_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "common/map.h"

/* A zeroed struct is empty. */
struct certificates {
    struct map by_secret; /* "namespace/name" → struct certificate * */
};

void certificates_put(struct certificates *c, struct slice key, const struct json *secret); /* NULL: it was deleted */
/* Returns 0, or why the Secret is unusable: ERR_NOT_FOUND, ERR_TLS. */
int certificates_check(const struct certificates *c, struct slice key, struct err *reterr);
struct slice certificates_pem(const struct certificates *c, struct slice key);   /* needs a valid one; borrowed */
struct slice certificates_names(const struct certificates *c, struct slice key); /* the same; a line for each */
void certificates_copy(const struct certificates *c, struct certificates *ret);  /* into an empty one */
void certificates_release(struct certificates *c);

#endif
