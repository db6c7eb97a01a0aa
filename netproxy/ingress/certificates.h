/* Secrets of type kubernetes.io/tls as HAProxy reads them: certificate, chain and key in one text. Each is judged once,
 * when it comes: one that HAProxy would refuse must not keep it from starting. */
#ifndef NETPROXY_INGRESS_CERTIFICATES_H
#define NETPROXY_INGRESS_CERTIFICATES_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "common/map.h"

/* Zero-initialised is empty. */
struct certificates {
    struct map by_secret; /* "namespace/name" → struct certificate * */
};

void certificates_put(struct certificates *c, struct slice key, const struct json *secret); /* NULL: it is gone */
/* 0, or why it cannot serve: ERR_NOT_FOUND, ERR_TLS. */
int certificates_check(const struct certificates *c, struct slice key, struct err *reterr);
struct slice certificates_pem(const struct certificates *c, struct slice key);  /* of one that is good; borrowed */
void certificates_copy(const struct certificates *c, struct certificates *ret); /* into an empty one */
void certificates_release(struct certificates *c);

#endif
