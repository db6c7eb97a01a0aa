/* One page of the archive's changes while it is made. Private to archive_changes.c, which serves it, and
 * archive_select.c, archive_state.c and archive_owners.c, which fill it. */
#ifndef APISERVER_EXPLAIN_ARCHIVE_QUERY_H
#define APISERVER_EXPLAIN_ARCHIVE_QUERY_H

#include "common/base.h"
#include "common/map.h"
#include "raftstore/archive.h"

struct api_request;

/* What a store key says about its object. It borrows from the key and from the kinds' tables. */
struct object_key {
    struct slice group, resource, namespace, name;
};

struct archive_item {
    struct change change; /* a copy */
    struct object_key key;
    struct slice head; /* that of its file; empty: it came from the store, whose client has decrypted it */

    struct slice owner; /* not empty: the item is only the owner with this UID of the item `dependent` */
    size_t dependent;
};

struct archive_query {
    struct api_request *request;
    const char *directory, *key_file;
    struct buf cluster;

    struct buf selectors, user; /* the parameters; empty: any */
    struct buf owners;          /* the UIDs whose hidden dependents are reported, separated by commas */
    struct buf owner_resource;  /* "GROUP/RESOURCE" of one of them, which authorizes the search of a state */
    int64_t after, since_ms;    /* `after` -1: the page begins at `since_ms` */
    bool wants_objects, wants_deliberate, wants_predecessor;

    int64_t at;          /* the page has the state at this revision instead of changes; 0: it has changes */
    struct kv_span span; /* the keys of that state */
    struct slice next;   /* the name after which its next page begins; empty: there is none */

    struct archive_scan scan;
    struct store_tail tail;
    int64_t position; /* the last revision on the page */
    int64_t time_ms;  /* the archive's end; 0: there is none */
    bool waits;       /* for a KMS plugin */
    bool is_last;     /* the page ends at the store's current revision */
    struct err failure;

    struct arena memory;
    struct archive_item *items;
    size_t count, capacity, bytes, seen_bytes;
    struct buf gaps;   /* JSON objects, separated by commas */
    struct buf hidden; /* likewise */
    struct map asked;  /* the UIDs in `owners` */

    struct map access;  /* "GROUP/RESOURCE/NAMESPACE" → enum access */
    struct map created; /* namespace → its create revision, in `memory` */
    size_t judged;      /* items whose entries in these two exist */

    struct slice awaited; /* the namespace whose creation is being read */
    void (*resume)(struct archive_query *q);
};

/* Adds the change to the page if the query selects it. False: the page is full. On any thread. */
bool archive_query_take(struct archive_query *q, const struct change *c, struct slice head);
void archive_query_note_gap(struct archive_query *q, int64_t after, int64_t last, const char *why);
/* Fills the page from the archive's files. It blocks. */
void archive_query_read_files(struct archive_query *q);
/* Adds the change if its key is selected. */
void archive_query_add(struct archive_query *q, const struct change *c, struct slice head);
int archive_query_read_key(const struct archive_query *q, struct archive *a, struct err *reterr);

bool archive_query_has_collection(const struct object_key *k); /* its keys cannot be those of another resource */
/* The same for a state. The page begins after the name `from`. */
void archive_query_set_span(struct archive_query *q, const struct object_key *collection, struct slice from);
void archive_query_take_versions(struct archive_query *q, const struct kv *sorted, size_t count, bool has_more,
                                 struct slice head);
void archive_query_read_state(struct archive_query *q);

/* Adds an item for each owner of an object whose UID is in `asked`, so that it is authorized like the others. */
void archive_query_add_owners(struct archive_query *q, size_t dependent, struct slice object);

#endif
