/* Remembers how the lists, maps and raw values of the previous object were translated to protobuf. The replicas of a
 * workload are neighbors in a list, and have most of these in common. proto_encode.c fills it. Pure. */
#ifndef APISERVER_FIELDS_PROTO_MEMO_H
#define APISERVER_FIELDS_PROTO_MEMO_H

#include "common/base.h"
#include "common/buf.h"

#define PROTO_MEMO_VALUES 48

struct field;

struct proto_memo_value {
    const struct field *field;
    size_t element;  /* the index in the innermost list around it */
    struct buf json; /* empty: none yet */
    struct buf encoded;
};

/* Zeroed, it is empty. */
struct proto_memo {
    struct proto_memo_value values[PROTO_MEMO_VALUES];
    size_t count;
};

/* Adds an empty value if there is none. NULL: the memo is full. */
struct proto_memo_value *proto_memo_at(struct proto_memo *m, const struct field *f, size_t element);
void proto_memo_set(struct proto_memo_value *v, struct slice json, struct slice encoded);
void proto_memo_release(struct proto_memo *m);

#endif
