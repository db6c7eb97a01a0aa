/* Selects and merges ClusterTrustBundles; see trust_anchors.h. */
#include "common/base.h"
#include "nodeagent/volume/trust_anchors.h"

#include <stdlib.h>

#include "common/crypto/sha256.h"
#include "common/encoding/pem.h"
#include "common/kube/selector.h"
#include "common/mem.h"

struct anchor {
    uint8_t rank[SHA256_SIZE];
    struct slice der;
};

struct anchors {
    struct arena arena;
    struct anchor *list;
    size_t count, capacity;
};

static void anchors_release(struct anchors *all) { arena_clear(&all->arena); }

static void add_bundle(struct anchors *all, const struct json *bundle, const char *seed)
{
    SCOPED(pem_block_release) struct pem_block block = {0};
    for (struct slice rest = json_string_at(bundle, "spec.trustBundle"); pem_next(&rest, &block);) {
        ARENA_GROW(&all->arena, all->list, all->count, all->capacity, 4);
        struct anchor *a = &all->list[all->count++];
        a->der = arena_slice(&all->arena, buf_slice(&block.bytes));
        sha256_hmac(slice_str(seed), a->der, a->rank);
    }
}

static int by_rank(const void *a, const void *b)
{
    return memcmp(((const struct anchor *)a)->rank, ((const struct anchor *)b)->rank, SHA256_SIZE);
}

static int report_none(const struct json *source, struct err *reterr)
{
    if (json_bool_at(source, "optional", false))
        return 0;
    if (json_get(source, "name") != NULL)
        return err_set(reterr, ERR_NOT_FOUND, "clustertrustbundle.certificates.k8s.io \"%.*s\" not found",
                       SLICE_ARGS(json_string_at(source, "name")));
    return err_set(reterr, ERR_NOT_FOUND,
                   "combination of signerName and labelSelector matched zero ClusterTrustBundles");
}

int trust_anchors_print(const struct json *source, const struct json *bundles, const char *seed, struct buf *out,
                        struct err *reterr)
{
    const struct json *labels = json_get(source, "labelSelector");
    SCOPED(selector_release) struct selector selector = {0};
    if (labels == NULL && json_get(source, "name") == NULL)
        return report_none(source, reterr);
    if (labels != NULL && selector_from_json(labels, &selector, reterr) < 0)
        return ERR_INVALID;

    SCOPED(anchors_release) struct anchors all = {0};
    for (struct json_iterator i = json_iterate(bundles); json_next(&i);)
        if (selector_matches_json(&selector, json_at(i.value, "metadata.labels")))
            add_bundle(&all, i.value, seed);
    if (all.count == 0)
        return report_none(source, reterr);

    qsort(all.list, all.count, sizeof *all.list, by_rank);
    for (size_t i = 0; i < all.count; i++)
        if (i == 0 || by_rank(&all.list[i - 1], &all.list[i]) != 0)
            pem_append(out, PEM_CERTIFICATE, all.list[i].der);
    return 0;
}
