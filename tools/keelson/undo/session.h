/* The requests of an undo: it reads the archive's changes and the live objects, and writes the plan. All go through the
 * API with the caller's credentials. cmd/undo.c calls these in their order. */
#ifndef TOOLS_KEELSON_UNDO_SESSION_H
#define TOOLS_KEELSON_UNDO_SESSION_H

#include "common/base.h"
#include "tools/keelson/cluster/api.h"
#include "tools/keelson/undo/guards.h"

struct undo_session {
    struct api *api;
    struct undo_plan plan;
    struct json *resources;    /* discovery, in the plan's document; NULL: not read yet */
    struct json *undiscovered; /* for each group version whose discovery has failed: "status" and "message" */
    struct undo_neighbors neighbors;
    struct buf gaps; /* a line for each gap that may hide a part of the scope */
    bool overwrites; /* objects with a conflict are written too */
};

/* --- discovery.c --- */

/* Sets `resources` and `undiscovered`, once. Each resource gets "groupVersion", and PLURAL.GROUP as "fullName". */
int undo_discover(struct undo_session *s, struct err *reterr);
/* Finds PLURAL or PLURAL.GROUP by any name that kubectl accepts. A full name needs no discovery, because its CRD may be
 * gone; *ret_namespaced is then left as it is. */
int undo_find_resource(struct undo_session *s, const char *word, const char **ret, bool *ret_namespaced,
                       struct err *reterr);
/* Finds the UID of the live object that an owner reference of `o` names. It is empty only if there is none. */
int undo_find_owner(struct undo_session *s, const struct undo_object *o, const struct json *reference,
                    struct slice *ret_uid, struct err *reterr);
/* The collection of a discovered resource; `namespace` may be empty. The caller frees it. */
char *undo_resource_path(const struct json *resource, const char *namespace);
/* The path of the object, or of its collection. The caller frees it. */
char *undo_object_path(const struct undo_object *o, bool is_collection);

/* --- neighbors.c --- */

/* Lists the live objects that may depend on what the chosen changes have created or deleted, into `neighbors`. */
int undo_list_neighbors(struct undo_session *s, struct err *reterr);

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
