/* What a reconcile asks for, as values: the runtime carries it out in order, or learns from the first failure. */
#ifndef CONTROLLERS_PLAN_H
#define CONTROLLERS_PLAN_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/work_budget.h"
#include "controllers/framework/preconditions.h"

struct pki_signing;
struct resources;
struct rewrite;

#define PLAN_ACTIONS_MAX 1024
#define PLAN_EVENTS_MAX 100 /* and one more for each write */
#define PLAN_BYTES_MAX ((size_t)4 << 20) /* that a plan may grow after its first write */
#define PLAN_FAILURES_BYTES_MAX 4096
#define PLAN_TOLD_MAX 10 /* events of one reason that each say their own; what is told beyond that is counted in one */

enum plan_kind {
    PLAN_CREATE,          /* POST `body` to the collection */
    PLAN_UPDATE,          /* PUT `body`, whose resourceVersion guards it */
    PLAN_PATCH,           /* merge patch */
    PLAN_PATCH_STATUS,    /* strategic merge patch of the status subresource */
    PLAN_DELETE,          /* of the version that was judged; background propagation unless told */
    PLAN_DELETE_COLLECTION, /* all objects of a resource in a namespace; fine when the cluster does not serve it */
    PLAN_FINALIZE,        /* PUT `body` to the finalize subresource, once a look at the server shows `empty` so */
    PLAN_REWRITE,         /* the requests of a storage migration */
    PLAN_EVENT,           /* POST of an event: best effort, never a reason to fail */
};

struct plan_owner {
    const char *path, *uid; /* uid NULL: whatever has that name */
};

/* A SubjectAccessReview, and the body that is sent when its answer is yes. */
struct plan_review {
    struct json *question, *body;
};

/* The event that follows an action when it has ended. */
struct plan_told {
    const struct json *about;
    const char *component, *reason, *text;
    bool names;                              /* the text ends with the name that the new object got */
    const char *failed_reason, *failed_text; /* the text ends with the error; NULL: a failure is not told */
};

struct plan_action {
    enum plan_kind kind;
    const char *resource;   /* "pods", "replicasets.apps": whose cache must show the effect */
    const char *path;       /* the request's path */
    const char *key;        /* "namespace/name" of the object, NULL for creates */
    struct preconditions preconditions; /* after a conflict, the action is sent again while they hold */
    const struct plan_owner *owners; /* who must be gone; in the plan's arena */
    size_t owner_count;
    const struct plan_review *reviews; /* asked one after the other until one allows it; else nothing is done */
    size_t review_count;
    const struct pki_signing *signing; /* its certificate is made first, and put into the body's status */
    struct rewrite *rewrite;           /* of PLAN_REWRITE */
    struct json *body;
    const struct plan_told *told; /* NULL: nothing is said */
    const char *const *empty;     /* paths of collections that must be empty; ends with NULL */
    bool generates_name;          /* of creates: the body has a generateName and no name */
    bool waits;                   /* not begun before all earlier ones have ended */
    bool always;                  /* carried out even after another action failed */
};

/* How often one reason was told. */
struct plan_tally {
    const char *reason;
    unsigned count;
    size_t rest; /* the event that stands for those without one of their own */
};

struct plan {
    const struct resources *resources; /* that it may name (resource.h); NULL: those of the table */
    struct arena arena;
    struct json_doc *doc; /* bodies live here */
    struct plan_action *actions;
    size_t count, capacity, event_count;
    struct plan_tally tallies[4]; /* more reasons than these are not counted together */
    bool is_terse;        /* its namespace is crowded: it merges events, and omits states that will not last */
    bool cut;             /* more was wanted than fits: the key is reconciled again after these */
    bool overflowed;      /* an action was dropped, so the last one is not the one that was planned last */
    struct work_budget budget;
    uint64_t again_ms;    /* reconcile once more after so long; 0: no */
    bool is_ahead_of_cache; /* set by the executor: an object of plan_if_gone exists */
    struct preconditions premise; /* see plan_premise */
    const char *premise_path;
    const char *lagging;  /* a built-in resource whose cache must catch up with `lagging_version`; "*": all; NULL: none */
    uint64_t lagging_version;
    struct buf failures;  /* of those carried out: why, one a line, as far as PLAN_FAILURES_BYTES_MAX reach */
};

struct plan *plan_new(void);
void plan_free(struct plan *p);
/* Every loop that builds bodies asks before each one. False: the plan has `actions_max` actions or has spent its budget, and is
 * cut. The first write always fits, so that every reconcile makes progress. */
bool plan_has_capacity(struct plan *p, size_t actions_max);

/* The path of a collection or of an object of a resource the runtime knows (resource.h); in the plan's arena. */
void plan_create(struct plan *p, const char *resource, struct slice namespace, struct json *body);
/* The action planned last has an event follow it; nothing when the plan was full. */
void plan_told(struct plan *p, const struct plan_told *told);
/* Appends the event of a create that has ended: `error` NULL, or why it failed. */
void plan_tell(struct plan *p, const struct plan_told *told, struct slice name, const char *error, int64_t wall_us);
/* The server's own words in the error of a request, without the method, path and status before them. */
struct slice plan_error_text(struct slice error);
/* The deletion planned last gives no grace. */
void plan_without_grace(struct plan *p);
/* The patch planned last, one of `o`, fails when `o` is no longer the version that was judged. */
void plan_exact(struct plan *p, const struct object *o);
/* The same, but the patch also applies to a later version with the same `fields` (preconditions.h). */
void plan_while_same(struct plan *p, const struct object *o, const char *fields);
/* The whole plan fails unless the server shows the same `fields` of `o`. It is for a plan that can destroy other objects because
 * of `o`. A plan has one such object, and the fields of all calls count. */
void plan_premise(struct plan *p, const char *resource, const struct object *o, const char *fields);
void plan_update(struct plan *p, const char *resource, struct slice namespace, struct slice name, const char *subresource,
                 struct json *body);
void plan_patch(struct plan *p, const char *resource, struct slice namespace, struct slice name, struct json *body);
/* Sets how many pods a workload shall have, through its subresource `scale`, or fails when somebody has changed it: he may
 * have chosen a number. */
void plan_scale(struct plan *p, const char *resource, const struct object *o, int64_t replicas);
/* Sets one member of the metadata (NULL takes it away), or fails when the object is another one by now. */
void plan_patch_metadata(struct plan *p, const char *resource, const struct object *o, const char *member, struct json *value);
/* Takes an owner out of the object's references. */
void plan_disown(struct plan *p, const char *resource, const struct object *o, struct slice owner_uid);
/* Merges into the status, lists by their keys. */
void plan_patch_status(struct plan *p, const char *resource, const struct object *o, struct json *status);
/* Deletes the version `o`, or a later one with the same owners and the same `fields` (preconditions.h). */
void plan_delete(struct plan *p, const char *resource, const struct object *o, const char *fields);
void plan_delete_with(struct plan *p, const char *resource, const struct object *o, const char *fields, const char *propagation);
/* The same of an object that `workload` selects: the labels of its selector must be the same too. */
void plan_delete_member(struct plan *p, const char *resource, const struct object *o, const char *fields,
                        const struct json *workload);
/* The plan's premise must be the terminating namespace. It deletes the first `limit` objects, one by one if the
 * server lacks the verb deletecollection. */
void plan_delete_collection(struct plan *p, const char *resource, struct slice namespace, size_t limit);
/* Executes `rewrite` (rewrite.h) for an object of `resource`, after all earlier actions. */
void plan_rewrite(struct plan *p, const char *resource, struct rewrite *rewrite);
/* Takes the namespace controller's hold off: `body` is the namespace without it. */
void plan_finalize(struct plan *p, struct slice name, struct json *body, const char *const *empty);
/* The action planned last is carried out only if a look at the server shows that each of these is gone; else nothing is done
 * and nothing has failed. The key is then retried with a back-off, because a relist can skip that object's whole life. */
void plan_if_gone(struct plan *p, const struct plan_owner *owners, size_t owner_count);
/* The same if the server shows that these collections are empty. The list ends with NULL, and outlives the plan. */
void plan_if_empty(struct plan *p, const char *const *collections);
/* The action planned last is carried out with the body of the first review that allows it, or not at all. */
void plan_if_allowed(struct plan *p, const struct plan_review *reviews, size_t review_count);
/* The action planned last brings a certificate, made when its turn has come. What `signing` points to outlives the plan or is of
 * its arena. */
void plan_signed(struct plan *p, const struct pki_signing *signing);
/* The action planned last is not begun before all earlier ones have ended. */
void plan_waits(struct plan *p);

/* The action planned last is carried out even after another one has failed. */
void plan_always(struct plan *p);

/* What events need to know of an object, whatever of it is cached. */
struct json *plan_about(struct plan *p, const char *resource, const struct object *o);
/* Its owner references as a tree in `d`. */
struct json *object_owners(const struct object *o, struct json_doc *d);

/* An event about `object`. `type` "Normal" or "Warning". `wall_us`: now. */
void plan_event(struct plan *p, const struct json *object, const char *component, const char *type, const char *reason,
                const char *message, int64_t wall_us);
/* The same for what stays as it is: told once as long as the event itself is kept, however often it is planned. */
void plan_event_once(struct plan *p, const struct json *object, const char *component, const char *type, const char *reason,
                     const char *message, int64_t wall_us);

#endif
