/* What a pod takes from the API beside itself: ConfigMaps, Secrets, tokens of its ServiceAccount, the services of its
 * namespace, its claims with their volumes. Fetched whole before containers start; read by environment.c, volume_files.c and
 * volume_claim.c. */
#ifndef NODEAGENT_POD_DATA_H
#define NODEAGENT_POD_DATA_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "nodeagent/pod/pod_certificates.h"
#include "nodeagent/pod/pod_spec.h"
#include "nodeagent/pod/shared_objects.h"
#include "common/work_budget.h"

#define POD_REFS_MAX 256
/* The budget of a pod in the agent. Its ConfigMaps and Secrets may take half of the bytes. Files and keyrings are built
 * from the rest. */
#define POD_BUDGET_BYTES ((size_t)32 * 1024 * 1024)
#define POD_BUDGET_WORK (2 * POD_BUDGET_BYTES)
#define POD_FETCH_MAX_MS 10000 /* then what was known before is used */
#define POD_FETCH_STATIC_MS 1000 /* a static pod starts without the API's Service then, because it may be the API server */

enum pod_ref_kind {
    POD_REF_CONFIG_MAP,
    POD_REF_SECRET,
    POD_REF_TOKEN,
    POD_REF_SERVICES,
    POD_REF_MASTER,
    POD_REF_CLAIM,
    POD_REF_VOLUME, /* that a claim names: known only when that is there */
    POD_REF_NODE,   /* its own: a volume may be for some nodes only */
    POD_REF_RUNTIME_CLASS,
    POD_REF_ACCOUNT, /* its ServiceAccount, for image credential providers */
    /* Lists of ClusterTrustBundles. An empty one means that there is none; 404 means that the kind is not served. */
    POD_REF_NAMED_BUNDLE,
    POD_REF_SIGNER_BUNDLES,
};

struct pod_ref {
    enum pod_ref_kind kind;
    const char *name;     /* of the object; the audience of a token, "" for the API's own */
    int64_t expiration_s; /* of a token */
    int status;           /* of the fetch */
    struct err why;
    struct shared_object *source; /* held; NULL: none */
    struct object_copy *copy;     /* owns the tree, unless `doc` does */
    struct json_doc *doc;
    struct json *tree;    /* NULL when it could not be had */
    size_t bytes;         /* of a ConfigMap, a Secret or bundles, in the budget */
    uint64_t renew_at_ms; /* of a token: monotonic */
};

struct pod_data {
    struct pod_ref *refs;
    size_t count, capacity;
    uint64_t first_ticket; /* of the pod's first fetch: it never uses an older copy */
    struct pod_certificates *certificates; /* the worker's; NULL: none */
    struct arena arena;
};

/* What `p` refers to, each once; nothing fetched yet. ERR_TOO_LARGE beyond POD_REFS_MAX. */
int pod_data_new(const struct pod *p, struct pod_data **ret, struct err *reterr);
void pod_data_add_account(struct pod_data *d, const struct pod *p, const char *audience); /* and a token of it */
void pod_data_free(struct pod_data *d); /* NULL is fine */
/* Replaces an object with its version in `before`, which must have one. */
void pod_data_revert(struct pod_data *d, const struct pod_data *before, enum pod_ref_kind kind, const char *name);
/* Who starts no container has no use for the namespace's Services, which may be thousands. */
void pod_data_drop_services(struct pod_data *d); /* NULL is fine */
struct pod_ref *pod_data_find(const struct pod_data *d, enum pod_ref_kind kind, const char *name);

struct work_budget pod_data_budget(const struct pod_data *d); /* what its objects leave; NULL has none */
/* It has a token or a certificate. Such volumes draw from the budget first, so that no other volume can make those expire. */
bool pod_volume_expires(const struct pod_volume *v);

/* The bytes under a key of a fetched ConfigMap (also binaryData) or Secret, in `arena` or in its tree; false when there are none. */
bool pod_data_value(const struct pod_ref *r, struct slice key, struct arena *arena, struct slice *ret);
/* The same for a member of its `data`, without a lookup. */
bool pod_data_decode(const struct pod_ref *r, const struct json *member, struct arena *arena, struct slice *ret);
/* Why a reference cannot be used, as people know it from the kubelet. 0 when it can. */
int pod_data_check(const struct pod_data *d, enum pod_ref_kind kind, const char *name, struct err *reterr);
/* The token with the audience and lifetime of `s`. The two functions that take a kind do not find tokens. */
int pod_data_token(const struct pod_data *d, const struct pod_source *s, struct slice *ret, struct err *reterr);
/* The ClusterTrustBundles with the name or the signer of `s`, and their size in the budget. */
int pod_data_bundles(const struct pod_data *d, const struct pod_source *s, const struct json **ret, size_t *ret_bytes, struct err *reterr);
/* The handler of the pod's RuntimeClass, which pod_data_check has accepted; "": the default one. */
const char *pod_data_handler(const struct pod_data *d, const struct pod *p);

/* A token of the pod's account that ends with the pod; `audience` "" is the API's own. */
void pod_token_ask(struct kube_client *client, struct kube_call *call, const struct pod *p, const char *audience, int64_t expiration_s);

/* One fetch of everything, through the node's shared copies. */
struct pod_fetch {
    void (*done)(struct pod_fetch *f); /* once, never inside start; `result` is complete, refs say how each went */
    /* Called each second after POD_FETCH_MAX_MS, for an object of which nothing is known. False: it fails with
     * ERR_TIMEOUT. NULL counts as false. */
    bool (*keeps_waiting)(struct pod_fetch *f, const char *kind, const char *name);
    void *data;                        /* of the caller */
    struct pod_data *result;           /* the caller's from `done` on */
    /* Namespace → JSON text of the heap: what was heard last of its Services, of all pods together. A container may start anew while the
     * API cannot be asked. */
    struct map *services;

    struct env *env; /* this and what follows is of pod_data.c */
    struct shared_objects *objects;
    const struct pod *pod;
    struct pod_data *before;
    uint64_t ticket; /* the caller sets 0 for a new one, or leaves the last fetch's to accept its results again */
    struct object_waiter waiter;
    struct timer timer;
    size_t next;
    struct work_budget budget; /* of ConfigMaps and Secrets */
    bool late, canceled;
};

/* `d` becomes the result; `before` (NULL: none) gives tokens that are still fresh, and what cannot be reached now; it and
 * `p` stay until done. */
void pod_fetch_start(struct pod_fetch *f, struct env *env, struct shared_objects *objects, const struct pod *p, struct pod_data *d,
                     struct pod_data *before);
void pod_fetch_cancel(struct pod_fetch *f); /* done follows soon */

#endif
