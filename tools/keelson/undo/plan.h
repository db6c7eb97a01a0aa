/* Plans an undo: a pure function from the graph's facts to a step for each object.
 *
 *   the wanted state ──▶ what can still be had of it ──▶ its difference to the live state ──▶ checks between steps
 *       (plan.c)              (plan_kinds.c)                       (plan.c)                      (relations.c)
 *
 * The wanted state does not depend on how far an earlier run has come. So the same function continues an interrupted
 * undo, and verifies a finished one (report.c). */
#ifndef TOOLS_KEELSON_UNDO_PLAN_H
#define TOOLS_KEELSON_UNDO_PLAN_H

#include "common/base.h"
#include "tools/keelson/undo/mistake.h"

struct undo_plan {
    struct undo_graph *graph; /* after undo_find_mistake */
    struct undo_scope scope;
    int64_t now_ms;
    bool overwrites;   /* --force */
    bool deletes_data; /* --delete-data */
    bool names_all;    /* --dry-run: the printed plan shortens no list */

    struct undo_list steps; /* the result, in the order of writing */
    bool has_failed;        /* a step, since the relations were checked */
    bool changes_guards;    /* some step does */
};

void undo_plan_make(struct undo_plan *p);

bool undo_is_held(const struct undo_plan *p, const struct undo_object *o);
bool undo_is_due(const struct undo_plan *p, const struct undo_object *o); /* it has an action, and is not held */
/* Both do nothing if the step has such a hold or a stronger one. The second appends the title of `cause`. */
void undo_hold(struct undo_object *o, enum undo_hold hold, const char *reason);
void undo_hold_for(struct undo_plan *p, struct undo_object *o, enum undo_hold hold, const char *text,
                   const struct undo_object *cause);
#define UNDO_PASSED_HOLD(o) MIN((o)->step.hold, (enum undo_hold)HOLD_DEPENDENT) /* to a step that needs `o` */
void undo_list_add(struct undo_graph *g, struct undo_list *list, struct undo_object *o);
#define UNDO_TEXT(p, ...) arena_printf(&(p)->graph->memory, __VA_ARGS__)
#define UNDO_NUMBER(p, number) UNDO_TEXT(p, "%" PRId64, number)

/* The live object, with the fields changed in which `now` differs from the wanted state of a lost object. */
struct json *undo_overlay(struct undo_graph *g, const struct undo_object *o, const struct json *now);

/* --- plan_kinds.c: the rules for claims, volumes, Services, tokens and rollouts --- */

void undo_limit_wanted(struct undo_plan *p);
void undo_refine_actions(struct undo_plan *p);
/* Gives the step an interim state with the policy Retain. A CSI provisioner deletes a volume that is Released and has
 * the policy Delete, even if it is reserved for a claim. */
void undo_retain_meanwhile(struct undo_graph *g, struct undo_object *volume);
/* Whether the step gives a volume the policy Retain, which must precede the deletion of its claim. Accepts NULL. */
bool undo_saves_volume(const struct undo_object *o);
/* Whether a retained volume's step lets its data go with its present claim. Accepts NULL. */
bool undo_exposes_volume(const struct undo_object *o);
bool undo_has_original_status(const struct undo_object *o); /* as far as a step's `interim` brings it back */
/* A StatefulSet or DaemonSet that is as before, after a change of its template. */
bool undo_has_reverted_template(const struct undo_object *set);
/* A pod of such a set that has the undone template, and that its controller does not replace. */
bool undo_is_stale_pod(const struct undo_object *set, const struct undo_object *pod);

/* --- rules.c and guards.c --- */

bool undo_has_guard(const struct undo_object *o, const struct json *version);
void undo_compare_guards(struct undo_object *o); /* once its action is known */
void undo_check_guards(struct undo_plan *p);     /* holds the steps that may open a guarded path */

/* --- relations.c --- */

/* Finds what each deletion takes along, and holds the steps that would harm another object or that need a held one.
 * It lifts no hold, and may be repeated after a step has failed or more live objects are known. */
void undo_check_relations(struct undo_plan *p);
/* Repeats that check if a failure may affect `o`. `previous` is the step before it, or NULL. */
bool undo_is_still_due(struct undo_plan *p, const struct undo_object *o, const struct undo_object *previous);

/* --- report.c --- */

struct undo_tally {
    size_t due;
    size_t conflicts, unconsented, refusals, failures; /* held steps, by what could help */
    size_t differences; /* all objects that are or will be other than before, also those */
};

/* The changes of one object around the chosen one, which has a mark. A controller's reports are left out. */
void undo_print_history(struct undo_graph *g, const struct undo_object *o, const struct undo_change *chosen,
                        struct buf *out);
struct undo_tally undo_print_plan(struct undo_plan *p, struct buf *out);
/* For a plan that was made after the writes: a line for each object that is not as before. */
struct undo_tally undo_print_differences(struct undo_plan *p, struct buf *out);
/* What the controllers have yet to do for the object, or NULL. */
const char *undo_find_pending(struct undo_plan *p, const struct undo_object *o);

#endif
