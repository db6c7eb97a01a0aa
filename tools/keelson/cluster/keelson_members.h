/* The store's members as they are now, and one who leaves for good. */
#ifndef TOOLS_KEELSON_MEMBERS_H
#define TOOLS_KEELSON_MEMBERS_H

#include "common/base.h"
#include "raftstore/api/kv.h"
#include "tools/keelson/cluster/keelson_plan.h"

#define STORE_MEMBERS_MAX 9

struct member_state {
    uint64_t id;
    char name[64], address[64]; /* address: for clients */
    bool responds, leads, is_learner;
    bool witness;          /* it votes and stores the log, keeps no state, and runs nothing but a store */
    uint64_t applied, lag; /* entries; lag: behind the one that has most */
    uint64_t formats;      /* the newest generation that its log may hold (docs/internals/formats.md) */
};

struct members_state {
    struct member_state list[STORE_MEMBERS_MAX];
    size_t count;
    uint64_t term;
    uint64_t needed; /* the one without which nobody can go on; 0: none */
};

/* ERR_UNAVAILABLE: the master on this host does not answer. */
int members_fetch(const struct cluster *c, struct members_state *ret, struct err *reterr);
const char *member_role(const struct member_state *m);    /* "leader", … */
const char *member_needed(const struct members_state *s); /* its name; NULL: nobody is */
int members_remove(const struct cluster *c, uint64_t id, struct err *reterr);
/* One operation on the store's own keys, where a witness finds what no API tells it. *ret_value, which may be NULL, is
 * what a range has found: nothing, or the first value. */
int members_do(const struct cluster *c, const struct kv_op *op, struct buf *ret_value, struct err *reterr);

#endif
