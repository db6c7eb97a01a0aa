/* The requests of an undo: it reads the archive's changes and the live objects, and writes the plan. All go through the
 * API with the caller's credentials. cmd/undo.c calls these in their order. */
#ifndef TOOLS_KEELSON_UNDO_SESSION_H
#define TOOLS_KEELSON_UNDO_SESSION_H

#include "common/base.h"
#include "tools/keelson/cluster/api.h"
#include "tools/keelson/undo/plan.h"

struct undo_session {
    struct api *api;
    struct undo_plan plan;
    struct json *resources; /* discovery, in the plan's document; NULL: not read yet */
    struct buf gaps;        /* a line for each gap that may hide a part of the scope */
    bool overwrites;        /* objects with a conflict are written too */
};

/* --- discovery.c --- */

/* Finds PLURAL or PLURAL.GROUP by any name that kubectl accepts. A full name needs no discovery, because its CRD may be
 * gone; *ret_namespaced is then left as it is. */
int undo_find_resource(struct undo_session *s, const char *word, const char **ret, bool *ret_namespaced,
                       struct err *reterr);
/* Returns the UID of the live object that an owner reference of `o` names; empty: there is none. */
struct slice undo_find_owner(struct undo_session *s, const struct undo_object *o, const struct json *reference);
/* The path of the object, or of its collection. The caller frees it. */
char *undo_object_path(const struct undo_object *o, bool is_collection);

/* --- read.c --- */

/* Narrows the scope of one object to its last change, or that of a namespace to its last deletion. */
int undo_find_last_change(struct undo_session *s, struct undo_scope *scope, struct err *reterr);
/* Makes the plan. It waits so long for deletions that are in progress. */
int undo_read(struct undo_session *s, const struct undo_scope *scope, unsigned wait_ms, struct err *reterr);
/* The store's revision now; 0: unknown. */
int64_t undo_current_revision(struct undo_session *s);

/* --- write.c --- */

struct undo_outcome {
    size_t written, conflicts, failures;
    bool is_interrupted;
};

/* Prints each conflict and failure, and continues with the other objects. */
struct undo_outcome undo_write(struct undo_session *s, struct undo_object **steps, size_t count);

#endif
