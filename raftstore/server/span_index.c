/* An interval tree of key spans; see span_index.h. It is an AVL tree by first key, so clients cannot unbalance it, and
 * its recursion is shallow. */
#include "common/base.h"
#include "raftstore/server/span_index.h"

#include "raftstore/state/mvcc_internal.h"

/* Whether the span ends behind `key`, wherever it begins. */
static bool reaches(const struct kv_span *span, struct slice key)
{
    if (!span_is_range(span))
        return slice_compare(key, span->key) <= 0;
    return span_open_end(span) || slice_compare(key, span->end) < 0;
}

static const struct kv_span *farther(const struct kv_span *a, const struct kv_span *b)
{
    if (span_open_end(a) || span_open_end(b))
        return span_open_end(a) ? a : b;
    const int order = slice_compare(span_is_range(a) ? a->end : a->key, span_is_range(b) ? b->end : b->key);
    return order > 0 || (order == 0 && !span_is_range(a)) ? a : b; /* a range excludes its end */
}

static int height_of(const struct span_node *n) { return n == NULL ? 0 : n->height; }

static struct span_node *summarize(struct span_node *n)
{
    n->height = 1 + MAX(height_of(n->child[0]), height_of(n->child[1]));
    n->farthest = n->span;
    for (size_t side = 0; side < 2; side++)
        if (n->child[side] != NULL)
            n->farthest = farther(n->farthest, n->child[side]->farthest);
    return n;
}

/* The child on `side` takes the node's place. */
static struct span_node *rotate(struct span_node *n, bool side)
{
    struct span_node *up = n->child[side];
    n->child[side] = up->child[!side];
    up->child[!side] = summarize(n);
    return summarize(up);
}

static struct span_node *balance(struct span_node *n)
{
    const int lean = height_of(n->child[1]) - height_of(n->child[0]);
    if (lean >= -1 && lean <= 1)
        return summarize(n);
    const bool side = lean > 0;
    struct span_node *taller = n->child[side];
    if (height_of(taller->child[!side]) > height_of(taller->child[side]))
        n->child[side] = rotate(taller, !side);
    return rotate(n, side);
}

static bool is_after(const struct span_node *a, const struct span_node *b)
{
    const int order = slice_compare(a->span->key, b->span->key);
    return order != 0 ? order > 0 : a->number > b->number;
}

/* These three return the subtree's new root. */
static struct span_node *with(struct span_node *root, struct span_node *node)
{
    if (root == NULL)
        return summarize(node);
    const bool side = is_after(node, root);
    root->child[side] = with(root->child[side], node);
    return balance(root);
}

static struct span_node *without_first(struct span_node *root, struct span_node **ret_first)
{
    if (root->child[0] == NULL) {
        *ret_first = root;
        return root->child[1];
    }
    root->child[0] = without_first(root->child[0], ret_first);
    return balance(root);
}

static struct span_node *without(struct span_node *root, struct span_node *node)
{
    ASSERT(root != NULL);
    if (root != node) {
        const bool side = is_after(node, root);
        root->child[side] = without(root->child[side], node);
        return balance(root);
    }
    if (node->child[1] == NULL)
        return node->child[0];
    struct span_node *successor = NULL, *rest = without_first(node->child[1], &successor);
    successor->child[0] = node->child[0];
    successor->child[1] = rest;
    return balance(successor);
}

void span_index_add(struct span_index *index, struct span_node *node, const struct kv_span *span)
{
    *node = (struct span_node){.span = span, .number = index->added++};
    index->root = with(index->root, node);
}

void span_index_remove(struct span_index *index, struct span_node *node) { index->root = without(index->root, node); }

static size_t find_below(struct span_node *n, struct slice key, void (*found)(struct span_node *n, void *arg),
                         void *arg)
{
    size_t visited = 0;
    for (; n != NULL && reaches(n->farthest, key); n = n->child[1]) {
        visited += 1 + find_below(n->child[0], key, found, arg);
        if (slice_compare(key, n->span->key) < 0)
            break;
        if (reaches(n->span, key))
            found(n, arg);
    }
    return visited;
}

size_t span_index_find(const struct span_index *index, struct slice key, void (*found)(struct span_node *n, void *arg),
                       void *arg)
{
    return find_below(index->root, key, found, arg);
}
