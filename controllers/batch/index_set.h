/* Sets of completion indexes in the format of a Job's status, "1,3-5,7". The job controller uses them. */
#ifndef CONTROLLERS_BATCH_INDEX_SET_H
#define CONTROLLERS_BATCH_INDEX_SET_H

#include "common/base.h"
#include "common/buf.h"

struct index_range {
    int64_t first, last;
};

/* Ascending ranges that do not touch. A zeroed set is empty. */
struct index_set {
    struct index_range *ranges;
    size_t count, capacity;
};

/* Stops at malformed text, because only this controller writes the status. Indexes from `end` on are left out. */
void index_set_parse(struct slice text, int64_t end, struct index_set *ret);
void index_set_print(const struct index_set *s, struct buf *out);
void index_set_release(struct index_set *s);

bool index_set_has(const struct index_set *s, int64_t index);
void index_set_add(struct index_set *s, int64_t index);
int64_t index_set_size(const struct index_set *s);

#endif
