/* Pods that a node hears of without the API: the text of a manifest → the pods as the node runs them, and what the API
 * shows in their place. Pure. */
#ifndef NODEAGENT_NODE_MANIFEST_H
#define NODEAGENT_NODE_MANIFEST_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

#define MANIFEST_BYTES_MAX (1024 * 1024)
#define MANIFEST_MIRROR "kubernetes.io/config.mirror" /* on what the API shows: the uid of the pod that runs */

struct manifest_source {
    const char *node;  /* its name ends the pods' names */
    const char *kind;  /* "file", "http" or "api", for an annotation */
    const char *where; /* a path or URL: the same manifest elsewhere is another pod */
    int64_t now_us;
};

/* `key`: "namespace/name". Another `uid` is another pod, though it may have the same key. Borrowed. */
typedef void manifest_pod_fn(void *arg, const char *key, const char *uid, struct slice json);

/* YAML or JSON: one Pod, or a list of them. ERR_INVALID or ERR_BAD_REQUEST: none of them was told. */
int manifest_read(struct slice text, const struct manifest_source *s, manifest_pod_fn *each, void *arg,
                  struct err *reterr);

/* What is asked of the API, for the pod that was told of. */
void manifest_mirror(struct slice json, const char *node, struct slice node_uid, struct buf *out);
/* The pod as it is when its manifest is gone: it ends as a deleted one does. */
void manifest_ended(struct slice json, int64_t now_us, struct buf *out);

#endif
