/* Decides what an undo writes, from the archive's changes and the objects as they are now. Pure.
 *
 *   undo_plan_add ──▶ undo_plan_choose ──▶ the caller gets each wanted object ──▶ undo_plan_decide ──▶ guards.h
 *
 * The chosen changes are those in the scope, and the deletions that followed from them: of a namespace's objects, a CRD's
 * objects, an owner's dependents and a claim's volume. Each object is then taken back through its chosen changes, newest
 * first. An undo that is run again finds its own writes, and plans only the rest. */
#ifndef TOOLS_KEELSON_UNDO_PLAN_H
#define TOOLS_KEELSON_UNDO_PLAN_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

#define UNDO_CHANGES_MAX 200000

/* An empty text selects any. */
struct undo_scope {
    const char *resource, *namespace, *name, *user;
    bool has_contents;          /* it is a namespace with all objects in it */
    int64_t after, until;       /* revisions */
    int64_t since_ms, until_ms; /* times */
    int64_t age_ms;             /* the age that `since_ms` was given as; 0: it was not */
};

/* An item of /keelson.io/v1/archive/changes. */
struct undo_change {
    enum undo_event { EVENT_CREATED, EVENT_CHANGED, EVENT_DELETED, EVENT_GONE, EVENT_OTHER } event;
    int64_t revision, time_ms;
    const char *user;
    bool is_automatic, is_undo, is_unreadable, is_chosen;
    const struct json *object, *previous; /* each may be NULL */
};

enum undo_action { UNDO_NOTHING, UNDO_CREATE, UNDO_UPDATE, UNDO_DELETE, UNDO_REPAIR };

struct undo_object {
    const char *resource, *namespace, *name;
    struct undo_change *changes;
    size_t count, capacity;

    bool is_wanted;            /* the caller sets the next two */
    const struct json *live;   /* NULL: it does not exist */
    const char *unavailable;   /* why `live` is unknown; NULL: it is known */
    struct undo_object *claim; /* for a volume: the deleted claim that it served */

    enum undo_action action;
    struct json *target;         /* without a UID */
    const struct json *original; /* the stored version that it comes from, with the UID and the managed fields */
    const char *conflict;        /* the action needs --force */
    bool is_refused;             /* the conflict is with an earlier undo, so --force does not help */
    const char *note;
    bool is_written;
    bool stays_deleted; /* its deletion is chosen, but a conflict or an error keeps it from returning */
};

struct undo_plan {
    struct json_doc *doc;
    struct arena memory;
    struct map objects; /* "RESOURCE/NAMESPACE/NAME" → struct undo_object */
    size_t change_count, chosen_count;
    int64_t first_revision; /* the first chosen change has it */
    bool is_by_time;        /* the span may move between two runs, so the writes of earlier undos stay */
    bool skips_undo;        /* the scope's times include the write of an undo, which is not chosen */
};

void undo_plan_init(struct undo_plan *p);
void undo_plan_release(struct undo_plan *p);

/* Items come in order of revisions. Those that no undo needs are dropped, and the others are copied. */
void undo_plan_add(struct undo_plan *p, const struct json *item);
/* The revision of the object's last change that is not an undo, or of the namespace's last deletion. 0: none. */
int64_t undo_plan_last_change(const struct undo_plan *p, const struct undo_scope *s);
/* If the change with this revision has created an object: the revision of its predecessor's deletion, or 0 if none is
 * known. -1 for any other change. */
int64_t undo_plan_replaced_at(const struct undo_plan *p, int64_t revision);
/* If the step's first chosen change has created the object at most `within_ms` after a deletion that `past` has: the
 * time of that deletion, in milliseconds. Otherwise 0. */
int64_t undo_plan_deleted_before(const struct undo_plan *past, const struct undo_object *step, int64_t within_ms);
/* NULL: the plan knows no such object. */
struct undo_object *undo_plan_find(const struct undo_plan *p, const char *resource, const char *namespace,
                                   struct slice name);
/* True if a chosen change before `revision` has removed the StatefulSet's replica that this claim served. */
bool undo_plan_scaled_away(const struct undo_plan *p, const char *namespace, const struct json *claim,
                           int64_t revision);
/* It may be repeated after more items were added. */
void undo_plan_choose(struct undo_plan *p, const struct undo_scope *s);
/* An object whose deletion has to end before it can be restored, or NULL. */
struct undo_object *undo_plan_awaited(const struct undo_plan *p);
void undo_plan_decide(struct undo_plan *p, int64_t now_ms);

/* The objects that have an action or a note, in the order in which they are written. It lives as long as the plan. */
size_t undo_plan_steps(struct undo_plan *p, struct undo_object ***ret);
bool undo_step_is_held(const struct undo_object *o, bool is_forced);
const char *undo_object_version(const struct undo_object *o); /* its apiVersion */
void undo_object_print_name(const struct undo_object *o, struct buf *out);
void undo_step_print(const struct undo_object *o, struct buf *out); /* as a diff */

#endif
