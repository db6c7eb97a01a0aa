/* What the controllers of persistent volumes share: the names that Kubernetes writes on claims and volumes, storage
 * classes, and which volume satisfies which claim. */
#ifndef CONTROLLERS_STORAGE_VOLUMES_H
#define CONTROLLERS_STORAGE_VOLUMES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "controllers/framework/controller.h"
#include "controllers/framework/plan.h"

#define VOLUMES "persistentvolumes"
#define CLAIMS "persistentvolumeclaims"
#define CLASSES "storageclasses.storage.k8s.io"

/* Annotations. */
#define BIND_COMPLETED "pv.kubernetes.io/bind-completed"           /* of a claim: it has had its volume */
#define BOUND_BY_CONTROLLER "pv.kubernetes.io/bound-by-controller" /* of both: nobody had asked for the other one */
#define PROVISIONED_BY "pv.kubernetes.io/provisioned-by"
#define SELECTED_NODE "volume.kubernetes.io/selected-node" /* of a claim: where its first pod is to run */

#define LOCAL_PATH_PROVISIONER "keelson.io/local-path" /* also the finalizer of its volumes */
#define CLAIM_PROTECTION "kubernetes.io/pvc-protection"
#define VOLUME_PROTECTION "kubernetes.io/pv-protection"

struct slice volume_annotation(const struct json *object, const char *name); /* empty: it has none */
void volume_annotate(struct json_doc *d, struct json *object, const char *name, const char *value);

/* The class that a claim or a volume names, in either of the two ways; empty: none. */
struct slice volume_class_name(const struct json *object);
/* The class of a claim, or NULL. */
const struct json *volume_class(const struct view *v, struct plan *p, const struct json *claim);
/* Is the volume of a claim of this class chosen by whoever places its first pod? */
bool volume_class_waits(const struct json *class);

/* Is the volume kept for this claim, by its name, and by its uid if it tells one? */
bool volume_is_for(const struct json *volume, const struct json *claim);
/* Why the volume does not satisfy the claim, in Kubernetes' words; NULL: it does. */
const char *volume_mismatch(const struct json *volume, const struct json *claim);
/* The volume for a claim that names none: one that is kept for it, else, of those that are `free` to take, the smallest
 * that satisfies it. NULL: there is none. */
struct object *volume_for_claim(const struct view *v, const struct json *claim, bool free);

/* The finalizers of the object without this one; NULL: it does not have it. */
struct json *volume_finalizers_without(struct json_doc *d, const struct json *object, const char *name);

/* The pods that use the claim; one that it was made for, too. */
void claim_each_user(const struct view *v, const struct object *claim, cache_each_fn *each, void *arg);

/* Which phase a volume is in, and what becomes of it when its claim is gone. */
void volume_reconcile(const struct view *v, const struct object *volume, struct plan *plan);
/* Its claim has another volume, or will. Who had kept it for the claim by name still does. */
void volume_unbind(struct plan *plan, const struct object *o, const struct json *volume);

#endif
