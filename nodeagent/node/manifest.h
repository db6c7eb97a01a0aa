/* Converts a manifest into the static pods that the node runs, and builds their mirror pods. Pure. static_pods.c
 * calls this. */
#ifndef NODEAGENT_NODE_MANIFEST_H
#define NODEAGENT_NODE_MANIFEST_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define MANIFEST_BYTES_MAX (1024 * 1024)
#define MANIFEST_MIRROR "kubernetes.io/config.mirror" /* annotation of a mirror pod: the static pod's UID */

struct manifest_source {
    const char *node;  /* the suffix of the pods' names */
    const char *kind;  /* "file", "http" or "api", for an annotation */
    const char *where; /* a path or URL; it is part of the pod's UID */
    int64_t now_us;
};

/* `key` is "namespace/name". A different `uid` means a different pod, even with the same key. Arguments are
 * borrowed. */
typedef void manifest_pod_fn(void *arg, const char *key, const char *uid, struct slice json);

/* Reads one Pod or a list, in YAML or JSON. After ERR_INVALID or ERR_BAD_REQUEST the callback has not run. */
int manifest_read(struct slice text, const struct manifest_source *s, manifest_pod_fn *each, void *arg,
                  struct err *reterr);

/* Appends the mirror pod for a pod from manifest_read. */
void manifest_mirror(struct slice json, const char *node, struct slice node_uid, struct buf *out);
/* Appends the pod with a deletion timestamp, so that it terminates like a deleted pod when its manifest is gone. */
void manifest_ended(struct slice json, int64_t now_us, struct buf *out);

#endif
