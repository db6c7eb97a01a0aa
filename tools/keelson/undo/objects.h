/* What an undo knows about kinds: which objects the cluster rebuilds, in which order objects are created, and what a
 * new one must not inherit. Pure. */
#ifndef TOOLS_KEELSON_UNDO_OBJECTS_H
#define TOOLS_KEELSON_UNDO_OBJECTS_H

#include "common/base.h"
#include "common/encoding/json.h"

/* The resource is PLURAL or PLURAL.GROUP in all of these. */
#define NAMESPACES "namespaces"
#define CRDS "customresourcedefinitions.apiextensions.k8s.io"
#define CLAIMS "persistentvolumeclaims"
#define VOLUMES "persistentvolumes"
#define INGRESSES "ingresses.networking.k8s.io"
#define STATEFULSETS "statefulsets.apps"

/* An object has this label between the first and the last write of an undo that needs several. */
#define UNFINISHED_LABEL "keelson.io/undo-unfinished"

enum object_role {
    ROLE_ORDINARY,
    ROLE_REBUILT,  /* the cluster makes it again */
    ROLE_REVISION, /* a workload's earlier template: it returns, and its controller then maintains it */
    ROLE_MEMBER,   /* a pod that is rebuilt, unless its controller is in the middle of a rollout */
};

enum object_role object_role(const char *resource, const struct json *object);

#define RANK_GUARDS 4 /* for Ingresses that restrict access: before Services, routes and other Ingresses */
#define RANK_LAST 10
int resource_rank(const char *resource);    /* lower ones are created first */
bool resource_admits(const char *resource); /* its objects can decide whether another write is accepted */
bool resource_is_custom(const char *resource);
bool resource_is_collected(const struct json *resource); /* from discovery; its objects go with an owner or namespace */

/* --- fields; each accepts NULL --- */

static inline struct slice object_uid(const struct json *object) { return json_string_at(object, "metadata.uid"); }
static inline struct json *object_owners(const struct json *object)
{
    return json_at(object, "metadata.ownerReferences");
}

const struct json *controller_of(const struct json *object);     /* its owner reference, or NULL */
bool object_is_same(const struct json *a, const struct json *b); /* both exist, and have one UID */
int64_t object_revision(const struct json *object);
bool object_is_terminating(const struct json *object);
bool object_has_condition(const struct json *object, const char *type); /* with the status True */
bool object_is_unfinished(const struct json *object);
bool object_is_managed_by_undo(const struct json *object);
bool object_is_older_than(const struct json *object, int64_t time_ms);     /* by whole seconds */
bool object_has_finished(const char *resource, const struct json *object); /* a Job or a pod, which would run again */
bool workload_is_rolling(const struct json *set); /* some pods of a StatefulSet or DaemonSet have an older template */
bool workload_is_observed(const struct json *workload); /* its controller has seen its spec, or it has none */
bool workload_mounts(const struct json *workload, const char *claim); /* a pod, or a built-in controller */

/* The ServiceAccount of a token Secret. Both are empty for other objects. */
struct slice token_account_name(const struct json *secret);
struct slice token_account_uid(const struct json *secret);
/* The one external IP address that a load balancer has given to this Service alone, or empty. */
struct slice service_external_address(const struct json *service);

bool volume_is_local(const struct json *volume);
bool volume_is_released(const struct json *volume);
bool volume_is_retained(const struct json *volume);

int64_t statefulset_claim_ordinal(const struct json *set, const char *claim); /* -1: the claim is not one of its own */
/* `when` is "whenDeleted" or "whenScaled". */
bool statefulset_deletes_claims(const struct json *set, const char *when);
/* True if the change removes replicas whose claims are then deleted. */
bool statefulset_drops_claims(const struct json *from, const struct json *to);
bool claim_is_condemned(const struct json *claim); /* a scale-down has left it to its pod */

/* --- copies; NULL gives NULL --- */

/* Without the type, the status, and what the server writes into the metadata. */
struct json *object_desired_state(struct json_doc *d, const struct json *object);
/* The desired state, without what belonged only to the deleted object, such as its binding to a node. It keeps the owners. */
struct json *object_reborn(struct json_doc *d, const char *resource, const struct json *object);
/* The desired state, without the notes that controllers keep up to date by themselves. */
struct json *object_comparable(struct json_doc *d, const struct json *object);
/* Only what relates it to other objects. */
struct json *object_outline(struct json_doc *d, const struct json *object);

/* --- edits --- */

/* Removes the top-level fields and annotations of a custom resource that both `after` and `start` lack: its controller
 * may have taken them as requests. Returns whether there was one. */
bool object_drop_requests(struct json *before, const struct json *after, const struct json *start);
void object_remove(struct json *object, const char *names); /* separated by spaces; anything may be absent */
void object_set_unfinished(struct json_doc *d, struct json *object, bool is_unfinished);
void object_set_owners(struct json_doc *d, struct json *object, const struct json *owners); /* copies them */
void token_drop(struct json *secret);

/* --- fields that change. A list is one field, unless all its versions have the same names in the same order --- */

static inline bool object_is_equal(const struct json *a, const struct json *b) /* accepts NULL */
{
    return a == NULL || b == NULL ? a == b : json_equal(a, b);
}

/* Sets in `object` each field back that changed from `before` to `after`. */
void object_revert(struct json_doc *d, struct json *object, const struct json *before, const struct json *after);
struct json *object_merge_patch(struct json_doc *d, const struct json *from, const struct json *to);

#endif
