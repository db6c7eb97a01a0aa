/* Converts what a kube-apiserver has stored to keelson's format, for rsctl's import. The keys are the same, but most
 * values are protobuf there. Pure. */
#ifndef APISERVER_KUBERNETES_STORAGE_H
#define APISERVER_KUBERNETES_STORAGE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

enum kubernetes_value {
    KUBERNETES_SAME,     /* the value needs no change */
    KUBERNETES_CHANGED,  /* `out` replaces the value */
    KUBERNETES_OWN,      /* internal state that this apiserver rebuilds; omit the key */
    KUBERNETES_UNSERVED, /* its kind is not served; `out` is its name and version */
};

/* Appends to `out`. Returns one of the above, ERR_CORRUPT, or ERR_FORMAT for an encrypted value. The message does
 * not name the key. */
int kubernetes_stored(struct slice key, struct slice value, struct buf *out, struct err *reterr);

#endif
