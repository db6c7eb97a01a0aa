/* Claims (kind.h) as keys of the store, and what is to be mended where keys and objects differ: after a restore, or a
 * hand in the store. The comparison is pure; claims.c carries out what it finds. */
#ifndef APISERVER_CLAIMS_H
#define APISERVER_CLAIMS_H

#include "apiserver/fields/kind.h"
#include "common/buf.h"
#include "common/map.h"

#define CLAIM_KEYS "/registry/ranges/"
#define CLAIM_KEYS_END "/registry/ranges0"
/* A key whose owner does not claim it goes when so many comparisons in a row found it so, as in Kubernetes. */
#define CLAIM_LEAK_ROUNDS 3

/* The value of a claim's key: whose it is, by the object's key in its cache ("default/web"). Appended to `out`. */
void claim_owner(struct slice object, struct buf *out);

struct claim_key {
    struct slice key; /* below CLAIM_KEYS */
    struct slice value;
    int64_t revision;
};

enum claim_fault {
    CLAIM_UNHELD,   /* the object claims it and the key is not there, or is of somebody who does not claim it */
    CLAIM_TWICE,    /* the key is another object's that claims it too */
    CLAIM_UNUSABLE, /* the object says what cannot be claimed: claim.state tells */
    CLAIM_LEAKED,   /* the key's owner does not claim it, or is not there */
};
struct claim_finding {
    enum claim_fault fault;
    struct claim claim;   /* of CLAIM_LEAKED: only its key */
    int64_t key_revision; /* 0: there is no such key */
    size_t
        object; /* in the order of being added: who claims it, or (CLAIM_LEAKED) whose key it is; SIZE_MAX: nobody's */
    size_t rounds; /* CLAIM_LEAKED: comparisons in a row that found it, this one included */
};

/* A comparison is long where there are many Services: it is done piece by piece. First all objects are added, each with
 * its tree, which is not needed any more then; `key`s and `keys` stay the caller's until the end. `leaks` is what the
 * former comparison left (all zero before the first) and becomes what this one leaves. */
struct claims_comparison *claims_comparison_new(const struct kind *k, const struct service_networks *networks,
                                                const struct claim_key *keys, size_t key_count, struct map *leaks,
                                                size_t findings_max);
void claims_comparison_add(struct claims_comparison *c, struct slice key, const struct json *tree);
bool claims_comparison_go_on(struct claims_comparison *c); /* does one piece; false: there is none left */
/* In the order of objects, leaked ones last. */
const struct claim_finding *claims_comparison_findings(const struct claims_comparison *c, size_t *ret_count);
void claims_comparison_free(struct claims_comparison *c);

#endif
