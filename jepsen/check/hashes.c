/* Compares the members' hashes by revision; see hashes.h. */
#include "common/base.h"

#include "jepsen/check/hashes.h"

#include "common/mem.h"

enum verdict hash_comparison_add(struct hash_comparison *c, struct hash_sample s)
{
    ASSERT(s.member < c->members && c->members <= HASHES_MEMBERS_MAX);
    if (c->agrees[s.member] == 0) {
        c->agrees[s.member] = 1u << s.member;
        c->responded++;
        c->revision_min = MAX(c->revision_min, s.revision);
    }

    const struct slice key = slice_of(&s.revision, sizeof s.revision);
    struct hash_sample *first = map_get(&c->samples, key);
    if (first == NULL) {
        first = NEW(struct hash_sample);
        *first = s;
        map_put(&c->samples, key, first);
    }
    if (first->hash != s.hash) {
        c->different[0] = *first;
        c->different[1] = s;
        return VERDICT_INVALID;
    }
    if (c->responded < c->members || s.revision < c->revision_min)
        return VERDICT_UNKNOWN;

    const unsigned group = c->agrees[first->member] | c->agrees[s.member];
    for (size_t i = 0; i < c->members; i++)
        if (group & 1u << i)
            c->agrees[i] = group;
    return group == (1u << c->members) - 1 ? VERDICT_VALID : VERDICT_UNKNOWN;
}

void hash_comparison_release(struct hash_comparison *c) { MAP_RELEASE_WITH(&c->samples, mem_free); }
