/* What an undo knows about objects: which ones the cluster makes by itself, in which order they are created, and what
 * a new one must not inherit. Pure. */
#ifndef TOOLS_KEELSON_UNDO_OBJECTS_H
#define TOOLS_KEELSON_UNDO_OBJECTS_H

#include "common/base.h"
#include "common/encoding/json.h"

/* The resource is PLURAL or PLURAL.GROUP in all of these. */
#define NAMESPACES "namespaces"
#define CRDS "customresourcedefinitions.apiextensions.k8s.io"
#define CLAIMS "persistentvolumeclaims"
#define VOLUMES "persistentvolumes"
#define STATEFULSETS "statefulsets.apps"

/* True if a controller makes the object again, or if it only records a moment. */
bool object_is_derived(const char *resource, const struct json *object);
bool object_has_finished(const char *resource, const struct json *object); /* a Job or a pod, which would run again */
int resource_rank(const char *resource);                                   /* lower ones are created first */
const struct json *controller_of(const struct json *object);               /* its owner reference, or NULL */

/* For a StatefulSet's claim that a scale-down has left to its pod: the pod's name. Otherwise it is empty. */
struct slice claim_condemned_with(const struct json *claim);
bool statefulset_has_ordinal(const struct json *set, int64_t ordinal);
/* `when` is "whenDeleted" or "whenScaled". */
bool statefulset_deletes_claims(const struct json *set, const char *when);
/* True if the change removes replicas whose claims are then deleted. */
bool statefulset_drops_claims(const struct json *from, const struct json *to);

/* A copy without the status and without what the server writes into the metadata. NULL gives NULL. */
struct json *object_essence(struct json_doc *d, const struct json *object);
/* The same, without what belonged only to the deleted object, such as its binding to a node. It keeps the owners. */
struct json *object_reborn(struct json_doc *d, const char *resource, const struct json *object);
/* Takes from a Service what another one may have now. False: it asks for nothing of the kind. */
bool service_drop_addresses(struct json *service);
bool service_drop_node_ports(struct json *service);

/* Sets in `object` each field back that changed from `before` to `after`. A list is one field. */
void object_revert(struct json_doc *d, struct json *object, const struct json *before, const struct json *after);
struct json *object_merge_patch(struct json_doc *d, const struct json *from, const struct json *to);

#endif
