/* The template history of a StatefulSet or DaemonSet: one ControllerRevision for each template, numbered in the
 * order of use. `kubectl rollout history` and `undo` read them. */
#ifndef CONTROLLERS_APPS_REVISIONS_H
#define CONTROLLERS_APPS_REVISIONS_H

#include "common/base.h"
#include "common/kube/selector.h"
#include "controllers/framework/controller.h"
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
    struct revision *update; /* the current template's, and the newest; NULL: being written, retry later */
    int64_t collisions;      /* the new status.collisionCount */
};

/* Finds the revisions of `set`. Plans a new one for the current template, or a new number for an old one that is in
 * use again. `hash_label` is the label that holds a revision's hash. */
void revisions_sync(const struct view *v, struct plan *p, const struct json *set, const struct selector *s,
                    const char *hash_label, struct revisions *ret);
/* The one of that name; NULL: none. */
struct revision *revisions_find(const struct revisions *r, struct slice name);
/* The revision's pod template, in the plan's document. */
struct json *revision_template(struct plan *p, const struct revision *r);
/* Adds the key of the revision's owner of that kind, or the keys of those that would adopt it. */
void revisions_keys(const struct view *v, struct object *revision, const char *kind, const char *resource,
                    controller_add_fn *add, void *arg);
/* Deletes the oldest revisions beyond revisionHistoryLimit, except those that are `used`. With `used_count` these count
 * towards the limit, as for a DaemonSet. */
void revisions_clean_up(const struct revisions *r, struct plan *p, const struct json *set, bool used_count,
                        bool (*used)(const void *arg, const struct revision *one), const void *arg);

#endif
