/* An API object as caches keep it: immutable encoded bytes, reference-counted, with the few facts at hand that
 * decisions ask for. They are read once, when it arrives, and most of them are pieces of its bytes; no tree is kept.
 * Decode with object_tree where more is wanted, and throw the tree away after. */
#ifndef COMMON_KUBE_OBJECT_H
#define COMMON_KUBE_OBJECT_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct arena;
struct packed_text;
struct selector;

/* A taint of a Node that says no time by itself. */
struct object_taint {
    uint64_t hash;    /* of what the taint is */
    int64_t since_us; /* when a cache first saw it */
};

struct object_label {
    struct slice key, value;
};

struct object_owner {
    struct slice api_version, kind, name, uid;
    bool controller, blocks; /* blocks: its foreground deletion waits for this dependent */
};

/* A PersistentVolumeClaim that a Pod uses, or that a PersistentVolume is for. */
struct object_claim {
    struct slice namespace, name;
};

enum object_ready { OBJECT_READY_UNSAID, OBJECT_READY, OBJECT_NOT_READY, OBJECT_READY_UNKNOWN };

struct object {
    uint32_t references;
    uint32_t list;                /* of the informer: the last list that showed it */
    struct bytes *json;           /* the whole object, or what its cache keeps of it */
    struct packed_text *packed;   /* NULL, or the whole object, of which `json` is then only an outline */
    char *key;                    /* "namespace/name", or "name" for cluster-scoped ones */
    struct slice namespace, name; /* into key */
    char *uid, *resource_version;
    char *controller_uid; /* of the owner reference with controller: true; NULL when there is none */
    uint64_t labels_hash; /* differs when the labels do */
    int64_t seen_us;      /* when a cache got this version, by the monotonic clock; 0: in no cache */
    int64_t created_us;
    void *place; /* of the cache (cache.h) */
    struct object_label *labels;
    struct object_owner *owners;
    struct object_taint *taints; /* of a Node: those without timeAdded */
    struct object_claim *claims;
    uint16_t label_count, owner_count, taint_count, claim_count;
    bool deleting;           /* has a deletionTimestamp */
    bool finalizers;         /* has any */
    bool foreground;         /* the one by which its dependents go first */
    bool orphan;             /* the one by which its dependents stay */
    bool no_execute;         /* of a Node: has a taint that evicts */
    int64_t silenced_us;     /* of a Node: when it got the one that evicts because it is not ready; 0: it has none */
    bool ended;              /* of a Pod: Succeeded or Failed */
    bool succeeded;          /* of a Pod */
    bool running;            /* of a Pod: its phase is Running */
    enum object_ready ready; /* the condition Ready */
    int64_t ready_since_us;  /* its lastTransitionTime */
    struct slice selector;   /* spec.selector as it stands there */
    struct slice node;       /* spec.nodeName */
    struct slice containers; /* of a Pod: spec.containers as they stand there */
    struct slice ip, hostname, subdomain; /* of a Pod */
    struct slice second_ip;               /* of a Pod with one of each family; empty: it has none */
    int32_t deletion_cost, restarts;      /* of a Pod */
};

/* Takes the JSON text of one object. ERR_BAD_REQUEST when it is none. One reference, the caller's. */
int object_new(struct slice json, struct object **ret, struct err *reterr);
/* A cache got it at `now_us` in the place of `before` (NULL: there was none), whose knowledge of times it takes over.
 */
void object_seen(struct object *o, const struct object *before, int64_t now_us);
/* When the taint, one of this Node's, was first seen. It is for one without timeAdded. */
int64_t object_taint_since(const struct object *o, const struct json *taint);
struct object *object_ref(struct object *o);
void object_unref(struct object *o); /* NULL is fine */

/* The value of a label; data NULL when it has none of that key. */
struct slice object_label(const struct object *o, struct slice key);
/* Do its labels match? */
bool object_matches(const struct object *o, const struct selector *s);
/* The same of one object after the other by one selector: many have the labels of the one before. `last` begins as zeros. */
struct object_match {
    uint64_t labels_hash;
    bool known, matches;
};
bool object_matches_next(const struct object *o, const struct selector *s, struct object_match *last);
/* The owner reference with controller: true; NULL when there is none. */
const struct object_owner *object_controller(const struct object *o);

/* The text of the whole object, or of what its cache keeps. It lasts as long as both the object and the arena. */
struct slice object_text(const struct object *o, struct arena *a);
/* The tree of an object in a doc of its own; NULL doc never. Free the doc after. */
struct json *object_tree(const struct object *o, struct json_doc *d);

/* Appends `json` without metadata.managedFields, which are a third of most objects and of no use to who only reads
 * them; an update without them leaves them as they are. */
void object_without_managers(struct slice json, struct buf *out);
void metadata_without_managers(struct slice metadata, struct buf *out); /* the same of its metadata alone */

#endif
