/* The history of a StatefulSet's or DaemonSet's template: one ControllerRevision for each that was in use, numbered in
 * the order in which they came into use. `kubectl rollout history` and `undo` read them. */
#ifndef CONTROLLERS_APPS_REVISIONS_H
#define CONTROLLERS_APPS_REVISIONS_H

#include "common/base.h"
#include "common/kube/selector.h"
#include "controllers/framework/plan.h"
#include "controllers/framework/view.h"

struct revision {
    struct object *object; /* borrowed from the view */
    struct json *tree;     /* in the plan's document */
    int64_t number;
};

struct revisions {
    struct revision *list; /* in the plan's arena; oldest first */
    size_t count;
    struct revision *update; /* that of today's template, and the newest; NULL: it is on its way, come again then */
    int64_t collisions;      /* what status.collisionCount shall say */
};

/* Finds the revisions of `set`, and plans what is missing: one for today's template, or a new number for an old one
 * that is in use again. `hash_label` names the label that holds a revision's hash. */
void revisions_sync(const struct view *v, struct plan *p, const struct json *set, const struct selector *s,
                    const char *hash_label, struct revisions *ret);
/* The one of that name; NULL: none. */
struct revision *revisions_find(const struct revisions *r, struct slice name);
/* The pod template that it stands for, in the plan's document. */
struct json *revision_template(struct plan *p, const struct revision *r);
/* Removes the oldest beyond the set's revisionHistoryLimit, of those that `used` says nothing of. */
void revisions_clean_up(const struct revisions *r, struct plan *p, const struct json *set,
                        bool (*used)(const void *arg, const struct revision *one), const void *arg);

#endif
