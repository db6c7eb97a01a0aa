/* Shared by the controllers of persistent volumes: Kubernetes' annotations on claims and volumes, storage classes,
 * and the matching of volumes to claims. */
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
#define BIND_COMPLETED "pv.kubernetes.io/bind-completed"           /* on a claim: it was bound once */
#define BOUND_BY_CONTROLLER "pv.kubernetes.io/bound-by-controller" /* on both: the user did not choose the other side */
#define PROVISIONED_BY "pv.kubernetes.io/provisioned-by"
#define BETA_CLASS "volume.beta.kubernetes.io/storage-class"
#define SELECTED_NODE "volume.kubernetes.io/selected-node" /* on a claim: the node of its first pod */

#define LOCAL_PATH_PROVISIONER "keelson.io/local-path" /* also the finalizer of its volumes */
#define CLAIM_PROTECTION "kubernetes.io/pvc-protection"
#define VOLUME_PROTECTION "kubernetes.io/pv-protection"

struct slice volume_annotation(const struct json *object, const char *name); /* empty if absent */
void volume_annotate(struct json_doc *d, struct json *object, const char *name, const char *value);

/* The class of a claim or a volume, from the field or the beta annotation; empty if none. */
struct slice volume_class_name(const struct json *object);
struct slice volume_attributes_class(const struct json *object); /* takes a claim or a volume; empty if none */
/* The class of a claim, or NULL. */
const struct json *volume_class(const struct view *v, struct plan *p, const struct json *claim);
/* True for the binding mode WaitForFirstConsumer, in which the scheduler chooses the volume. */
bool volume_class_waits(const struct json *class);

/* True if the volume's claimRef has the claim's name, and its uid if the reference has one. */
bool volume_is_for(const struct json *volume, const struct json *claim);
/* Why the volume does not satisfy the claim, in Kubernetes' words; NULL: it does. */
const char *volume_mismatch(const struct json *volume, const struct json *claim);
/* The volume for a claim that names none: one that is reserved for it, or else a `free` one that satisfies
 * it: the smallest of those with the fewest access modes. NULL if there is none. */
struct object *volume_for_claim(const struct view *v, const struct json *claim, bool free);

/* The finalizers of the object without this one; NULL: it does not have it. */
struct json *volume_finalizers_without(struct json_doc *d, const struct json *object, const char *name);

/* True if the claim is that of one of the pod's ephemeral volumes. A pod may also own claims that only others use. */
bool claim_is_ephemeral_of(const struct object *claim, const struct object *pod);
/* Visits the pods that use the claim, also as an ephemeral volume. */
void claim_each_user(const struct view *v, const struct object *claim, cache_each_fn *each, void *arg);

/* Adds the keys of the claims that a pod or a volume names. */
void volume_add_claim_keys(const struct object *o, controller_add_fn *add, void *arg);

/* Sets a volume's phase, and reclaims it when its claim is gone. */
void volume_reconcile(const struct view *v, const struct object *volume, struct plan *plan);
/* Unbinds a volume whose claim has or will get another one. A user's reservation by name stays. */
void volume_unbind(struct plan *plan, const struct object *o, const struct json *volume);

#endif
