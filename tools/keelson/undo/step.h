/* What a plan does with one object, and what came of it. */
#ifndef TOOLS_KEELSON_UNDO_STEP_H
#define TOOLS_KEELSON_UNDO_STEP_H

#include "common/base.h"
#include "common/encoding/json.h"

struct undo_change;
struct undo_object;

enum undo_action {
    UNDO_NOTHING,
    UNDO_REPAIR, /* only its field managers */
    UNDO_CREATE,
    UNDO_UPDATE,
    UNDO_REPLACE,
    UNDO_DELETE,
};

/* Why a step is not taken. A later one overrides an earlier one. */
enum undo_hold {
    HOLD_NONE,
    HOLD_CONFLICT,  /* --force lifts it */
    HOLD_DEPENDENT, /* on a step that --force does not help */
    HOLD_REFUSED,   /* it would override an earlier undo */
    HOLD_BLOCKED,   /* it cannot succeed */
};

struct undo_list {
    struct undo_object **items;
    size_t count, capacity;
};

struct undo_step {
    bool is_planned;             /* the object should become `wanted` */
    bool is_left_out;            /* the mistake has touched it, but the cluster rebuilds it */
    bool is_lost;                /* the mistake has deleted it */
    struct json *wanted;         /* a desired state; NULL: it should not exist */
    const struct json *original; /* the stored version that this comes from, with its status and managers */
    struct undo_object *claim;   /* for a volume: the lost claim that it served */

    const struct undo_change *first;    /* the first undone change; each of these four may be NULL */
    const struct undo_change *foreign;  /* the last one since then that is neither undone nor an undo */
    const struct undo_change *creation; /* the live object's; NULL: it is older, or a controller made it */
    const struct undo_change *undo;     /* the last write of an undo since the last undone change */

    enum undo_action action;
    struct json *target;  /* `wanted`, with what the cluster has given to the live object */
    struct json *interim; /* written first, until the status is the original's; NULL: not needed */
    bool orphans;         /* its replacement keeps the dependents */
    bool is_stranded;     /* see undo_is_stranded */
    bool restores_managers;
    struct undo_list dependents; /* the live objects that would go directly with this one */
    struct undo_list takes;      /* all that the step deletes besides its object */

    bool may_open;                 /* it changes how an Ingress or a route is served, other than by a further guard */
    bool adds_guard, drops_guard;  /* possibly, and for some paths */
    bool gains_paths, loses_paths; /* possibly */
    int precedence;                /* among such steps; a higher one comes first */
    bool awaits_guard;             /* it is held together with a guard of its host */

    enum undo_hold hold;
    const char *reason;                    /* why it is held */
    const struct undo_object *unconsented; /* a namespace, CRD or claim that it may not delete */
    const char *note;
    const char *shortfall; /* how the result will differ from the original */
};

/* It outlasts a new plan. */
struct undo_attempt {
    enum { ATTEMPT_NONE, ATTEMPT_WRITTEN, ATTEMPT_OVERTAKEN, ATTEMPT_FAILED } result;
    const char *reason; /* why it was overtaken, or has failed */
};

#endif
