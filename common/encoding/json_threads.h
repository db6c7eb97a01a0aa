/* What a JSON document needs before another thread uses it. json.c implements it. */
#ifndef COMMON_ENCODING_JSON_THREADS_H
#define COMMON_ENCODING_JSON_THREADS_H

#include "common/encoding/json.h"

/* The first lookup in a large object writes its index. After this, any number of threads may read the tree, as long as
 * none changes it. */
void json_freeze(const struct json *v);

/* A pool belongs to one thread at a time. A document of json_doc_new_in uses this one from now on; others stay as they
 * are. */
void json_doc_move(struct json_doc *d, struct mem_pool *pool);

#endif
