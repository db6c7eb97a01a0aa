/* An interval tree: finds the spans that hold a key. The server keeps its live watches in one, so that a write costs
 * the same however many watches are on other keys. */
#ifndef RAFTSTORE_SPAN_INDEX_H
#define RAFTSTORE_SPAN_INDEX_H

#include "common/base.h"
#include "raftstore/api/kv.h"

/* Embedded in the caller's struct. */
struct span_node {
    const struct kv_span *span;     /* borrowed while the node is in an index */
    const struct kv_span *farthest; /* the span of this subtree that ends last */
    struct span_node *child[2];
    uint64_t number; /* orders spans with the same first key */
    int height;
};

/* Zero-initialized is empty. */
struct span_index {
    struct span_node *root;
    uint64_t added;
};

void span_index_add(struct span_index *index, struct span_node *node, const struct kv_span *span);
void span_index_remove(struct span_index *index, struct span_node *node); /* it must be in the index */
/* Calls `found` for each span that holds `key`, and returns the number of nodes that it visited. `found` must not
 * change the index. */
size_t span_index_find(const struct span_index *index, struct slice key, void (*found)(struct span_node *n, void *arg),
                       void *arg);

#endif
