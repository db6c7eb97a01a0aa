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
    HOLD_REFUSED,   /* it would override an earlier undo, or restore a value that came after the mistake */
    HOLD_BLOCKED,   /* it cannot succeed */
};

/* What a step does to an Ingress or a route. Steps with a guard are written in this order. */
enum undo_routing {
    ROUTING_NONE,
    ROUTING_OPEN,     /* it changes rules that have no guard */
    ROUTING_TIGHTENS, /* it only adds a guard to existing rules */
    ROUTING_CREATES,
    ROUTING_SWAPS,   /* the same rules get another guard */
    ROUTING_MOVES,   /* it changes rules that end with a guard */
    ROUTING_LOOSENS, /* it only removes a guard. This and the next two come after all other steps */
    ROUTING_OPENS,   /* it changes rules, and removes their guard */
    ROUTING_DELETES,
};

struct undo_list {
    struct undo_object **items;
    size_t count, capacity;
};

struct undo_step {
    bool is_planned;             /* the object should become `wanted` */
    bool is_left_out;            /* the mistake has touched it, but the cluster rebuilds it */
    bool is_lost;                /* the mistake has deleted it */
    struct json *wanted;         /* an essence; NULL: it should not exist */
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

    enum undo_routing routing;
    bool is_early; /* it is written, or deleted with another object, before the place of its kind */

    enum undo_hold hold;
    bool has_later_value;                  /* that is why it is refused */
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
