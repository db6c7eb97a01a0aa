/* Who belongs to a controller owner: what names it and fits its selector. What fits and has no controller is adopted,
 * what fits no longer is released (Kubernetes' ControllerRefManager). */
#ifndef CONTROLLERS_CLAIM_H
#define CONTROLLERS_CLAIM_H

#include "common/base.h"
#include "common/kube/selector.h"
#include "controllers/framework/controller.h"
#include "controllers/framework/plan.h"

/* Calls `each` for every object of `resource` that `owner` has and `s` matches. The number of adoptions and releases it
 * planned instead: after these the key is reconciled again. */
size_t claim_owned(const struct view *v, struct plan *p, const char *resource, const struct json *owner,
                   const struct selector *s, cache_each_fn *each, void *arg);

/* The same of those for which `fits` holds: others are neither adopted nor kept. */
size_t claim_owned_if(const struct view *v, struct plan *p, const char *resource, const struct json *owner,
                      const struct selector *s, bool (*fits)(const struct json *owner, const struct object *o),
                      cache_each_fn *each, void *arg);

/* The same of pods, except those that have terminated or are being deleted: they keep their owner, or stay without one. */
size_t claim_active_pods(const struct view *v, struct plan *p, const struct json *owner, const struct selector *s,
                         cache_each_fn *each, void *arg);

/* As claim_owned of pods, but the write that adopts a pod also gives it `finalizer`. */
size_t claim_tracked_pods(const struct view *v, struct plan *p, const struct json *owner, const struct selector *s,
                          const char *finalizer, cache_each_fn *each, void *arg);

/* Calls `each` for the objects of `resource` whose controller is `owner`, whatever their labels are. */
void claim_each_controlled(const struct view *v, const char *resource, const struct object *owner, cache_each_fn *each, void *arg);

/* False, with an Event, if `s` rejects the labels that the controller has given to `created`. The owner would release
 * that object and create another one, without end. */
bool claim_would_keep(const struct view *v, struct plan *p, const struct json *owner, const struct selector *s,
                      const struct json *created);

/* The keys of those in `resource` that select `labelled` and are not going: same namespace, selector matching. */
void claim_keys(const struct view *v, const char *resource, const struct object *labelled, controller_add_fn *add,
                void *arg);

/* The same for the labels of the template that a workload makes its pods of. */
void claim_keys_of_template(const struct view *v, const char *resource, const struct object *workload,
                            controller_add_fn *add, void *arg);

#endif
