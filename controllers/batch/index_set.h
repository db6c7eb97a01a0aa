/* Sets of completion indexes as Jobs write them: "1,3-5,7". */
#ifndef CONTROLLERS_BATCH_INDEX_SET_H
#define CONTROLLERS_BATCH_INDEX_SET_H

#include "common/base.h"
#include "common/buf.h"

struct index_range {
    int64_t first, last;
};

/* Ranges that grow and do not touch. Zero-initialised is empty. */
struct index_set {
    struct index_range *ranges;
    size_t count, capacity;
};

/* What cannot be read ends it: the status is the controller's own. Indexes from `end` on are left out. */
void index_set_parse(struct slice text, int64_t end, struct index_set *ret);
void index_set_print(const struct index_set *s, struct buf *out);
void index_set_release(struct index_set *s);

bool index_set_has(const struct index_set *s, int64_t index);
void index_set_add(struct index_set *s, int64_t index);
int64_t index_set_size(const struct index_set *s);

#endif
