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
bool kubernetes_is_internal(struct slice key); /* the result is KUBERNETES_OWN for any value */
/* Appends a line for each field that is set in the value, and that the conversion drops. */
void kubernetes_lost_fields(struct slice value, struct buf *out);
/* Appends the value of RELEASE_KEY for a cluster that is imported from this minor version. */
void kubernetes_release_record(int64_t minor, struct buf *out);

#endif
