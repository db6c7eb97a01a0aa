/* Compares the hashes of a store's members while it keeps writing. Pure; jepsen-hashes feeds it.
 *
 * A member reports only the hash of its current revision, which covers all events up to it. So two members agree if
 * they have reported the same hash for one revision, at whatever times, and all agree once such pairs connect them. */
#ifndef JEPSEN_HASHES_H
#define JEPSEN_HASHES_H

#include "common/base.h"
#include "common/map.h"
#include "jepsen/check/check.h"

#define HASHES_MEMBERS_MAX 9

struct hash_sample {
    size_t member;
    int64_t revision;
    uint64_t hash;
};

/* Set `members`, and zero the rest. */
struct hash_comparison {
    size_t members;
    unsigned
        agrees[HASHES_MEMBERS_MAX]; /* a bit for each member that this one agrees with; 0 before its first sample */
    size_t responded;
    int64_t revision_min; /* the latest first sample: agreement before it would leave writes unchecked */
    struct map samples;   /* revision → its first sample */
    struct hash_sample different[2];
};

/* Returns VERDICT_UNKNOWN while it needs more samples. VERDICT_INVALID sets `different`. */
enum verdict hash_comparison_add(struct hash_comparison *c, struct hash_sample s);
void hash_comparison_release(struct hash_comparison *c);

#endif
