/* A kind is a table. One engine (schema.h) reads it for decoding, unknown fields, defaults, validation, patches,
 * canonical bytes, discovery and columns. Adding a kind is one file under kinds/ and one row in kinds/kinds.c. Facts:
 * the Kubernetes API of common/kube/version.h; field numbers are those of its protobuf messages. */
#ifndef APISERVER_KIND_H
#define APISERVER_KIND_H

#include "common/base.h"
#include "common/err.h"
#include "common/encoding/json.h"

enum field_type {
    FIELD_STRING,
    FIELD_BOOL,
    FIELD_INT32,
    FIELD_INT64,
    FIELD_DOUBLE,
    FIELD_BYTES,  /* base64 in JSON */
    FIELD_OBJECT, /* `object` says which */
    FIELD_QUANTITY,
    FIELD_INT_OR_STRING,
    FIELD_TIME,
    FIELD_MICRO_TIME,
    FIELD_DURATION,
    FIELD_RAW, /* any JSON: RawExtension, FieldsV1 */
    FIELD_FREE, /* any JSON, too, but of an object each member has its owner; `object` is type_free */
};
enum field_shape { FIELD_ONE, FIELD_LIST, FIELD_MAP /* of string to type */ };
enum list_kind { LIST_ATOMIC, LIST_SET, LIST_MAP };
/* By default a patch replaces a list and merges an object. PATCH_WHOLE replaces an object too. */
enum patch_strategy { PATCH_REPLACE = 0, PATCH_MERGE = 1, PATCH_RETAIN_KEYS = 2, PATCH_WHOLE = 4 };

enum field_flags {
    FIELD_REQUIRED = 1, /* absent or empty is an error */
    FIELD_ALWAYS = 2,   /* printed even when absent, as Go's zero value: {}, "", 0; times, lists and maps as null, also when empty */
    FIELD_INLINE = 4,   /* its members stand in the parent in JSON, in a nested message in protobuf */
    FIELD_POINTER = 8,  /* an explicit zero differs from absent: kept when it arrives by protobuf */
    FIELD_IMMUTABLE = 16,
    FIELD_TOLD = 64,    /* with FIELD_REQUIRED: a rule across fields says what is missing, in words of its own */
    FIELD_ZERO = 32,    /* an empty value that arrives is kept, but nobody insists on one (status fields) */
    FIELD_OPTIONAL = 256, /* with FIELD_REQUIRED or FIELD_ZERO: published as optional all the same */
    FIELD_REPEATS = 512, /* of a keyed list: Kubernetes takes elements with one key, and warns */
    FIELD_JUDGED = 1024, /* `one_of` and `check` see a missing one too, as what Go has then: they get NULL or "" */
    /* Of FIELD_RAW in a JSON schema: in protobuf a message with a schema or a list of schemas, or with a boolean or a schema. */
    FIELD_SCHEMA_OR_LIST = 2048,
    FIELD_SCHEMA_OR_BOOL = 4096,
    FIELD_KEEPS_NULL = 8192, /* a null that the server has set is stored (verbs/release.h) */
    FIELD_OMITTED = 16384, /* with FIELD_REQUIRED: Go omits it when it is empty, so to set it adds it */
    FIELD_GRANULAR = 32768, /* its members have their own managers, although its type is atomic */
    FIELD_UNEDITED = 65536, /* a write may replace the value but never edits it, so decoding needs no copy */
    FIELD_ATOMIC = 128, /* of an object or a map: one owner has all of it (x-kubernetes-map-type: atomic) */
};

#define SINCE_DISABLED 255 /* as `since`: the feature is off by default, so the field is decoded but never stored */

struct user;  /* user.h */
struct strict; /* what a decoder notes: schema.h */
struct check; /* what a validation hook gets: where it is and where errors go; check.h */

struct field {
    const char *name; /* in JSON */
    enum field_type type;
    enum field_shape shape;
    const struct type *object;                                    /* FIELD_OBJECT */
    uint16_t proto;                                               /* field number */
    uint32_t flags;                                               /* of enum field_flags */
    const char *fallback;                                         /* default, as JSON text; NULL: none */
    void (*check)(struct check *check, const struct json *value); /* beyond the type; NULL: nothing */
    void (*each)(struct check *check, const struct json *value);  /* of a list: the same for every element */
    const char *required;                                         /* what a missing one is told; NULL: no more */
    const char *told_at; /* the path, from the root, that its errors are told under where Kubernetes names another; NULL: its own */
    const char *const *one_of;                                    /* allowed strings, NULL-terminated */
    const char *const *published; /* the enum in OpenAPI, which validates nothing; NULL: `one_of` */
    enum list_kind list;
    const char *list_keys; /* of LIST_MAP: "containerPort,protocol" */
    uint8_t patch;         /* of enum patch_strategy */
    uint8_t since;         /* the minor version from which it is served (verbs/release.h); 0: always */
    const char *merge_key; /* of PATCH_MERGE on lists of objects */
    const struct field *element; /* of lists and maps whose elements are lists or maps; NULL: what `type` says */
    const char *doc;       /* one line in our own words */
    size_t sorted_rows;    /* in the first row of a table that is sorted by name (custom/): how many it has; else 0 */
};

/* How objects are read whose type is no table of ours but made of a schema (custom/). Of such a type the fields say only who may
 * own what. */
struct type_rules {
    const struct field *(*fields)(const struct type *t); /* made when somebody first asks */
    int (*decode)(const struct type *t, struct json_doc *d, const struct json *in, struct strict *strict, struct json **ret,
                  struct err *reterr); /* as schema_decode */
    void (*fill)(const struct type *t, struct json_doc *d, struct json *v);
    void (*drop_nulls)(const struct type *t, struct json *v); /* as `fill` does, but sets no defaults */
    void (*check)(const struct type *t, struct check *check, const struct json *v, const struct json *old); /* old: may be NULL */
    /* Notes the rules that unchanged values break, which `check` lets pass. */
    void (*warn)(const struct type *t, struct strict *notes, const struct json *v, const struct json *old);
    struct json *(*publish)(const struct type *t, struct json_doc *d, bool v3); /* its schema for OpenAPI */
};

struct type {
    const char *name;       /* "PodSpec" */
    const char *doc;        /* one line in our own words */
    const char *definition; /* its name in the published schemas, "io.k8s.api.apps.v1.DeploymentSpec", where the group
                               of the kind that uses it does not tell (openapi.c); NULL: it does */
    const struct type *shown_as; /* the twin that is published in its place: only what is asked of values differs; NULL: itself */
    bool atomic;            /* every field of this type is FIELD_ATOMIC */
    const struct field *fields; /* in canonical (storage) order; ends with a NULL name. NULL: type_fields knows them */
    void (*fill)(struct json_doc *d, struct json *value); /* defaults that depend on other fields */
    void (*check)(struct check *check, const struct json *value); /* rules across fields */
    void (*begin)(struct check *check, const struct json *value); /* what rules further in have to know */
    const struct field *rest;       /* members that have no row; NULL: there may be none */
    const struct type_rules *rules; /* NULL: the table is all there is */
};

static inline const struct field *type_fields(const struct type *t)
{
    return t->fields != NULL ? t->fields : t->rules->fields(t);
}

struct column {
    const char *name, *type, *format, *doc;
    int priority; /* 0: always, 1: only in wide output */
    const char *path; /* a JSON path (json_path.h) to the value, of kinds without a `row` hook */
};

struct cells;      /* what a row hook fills in; columns.h */
struct column_now; /* the time ages are counted to */

struct subresource {
    const char *name;                   /* "status", "scale", "binding", "log" */
    const char *group, *version, *kind; /* of its body: autoscaling/v1 Scale */
    const char *verbs;                  /* "get,patch,update" */
    /* Its requests are connected to somebody else and have no body of ours: to the pod's node, with an upgrade (connect.c);
     * or to what the object stands for, whatever the path behind (proxy.c). */
    enum connects { CONNECTS_NOT, CONNECTS_NODE, CONNECTS_PROXY } connects;
};

#define PROXY_VERBS "create,delete,get,patch,update" /* and `options`, which discovery has no word for */

/* Where the Scale of an object stands in it, as paths of fields. The selector is a label selector, a map of labels or a text. */
struct scale_paths {
    const char *replicas, *status_replicas, *selector; /* selector: NULL: it has none */
};

/* A field that field selectors may name. */
struct selectable {
    const char *label;  /* "spec.nodeName" */
    const char *path;   /* in the object; NULL: same as label */
    const char *absent; /* its value when the object has none; NULL: "" */
    const char *instead; /* the label whose value it then has; NULL: none */
    /* Finds the value in the object's text, as it stands there, data NULL when there is none. NULL: it is what `path` leads to. */
    struct slice (*find)(struct slice object);
};

/* Keys of its own that an object holds while it exists: a cluster address, a node port. They stand in the store beside
 * the object and change in the same transaction, so no two objects hold one. */
#define CLAIMS_MAX 120
#define CLAIM_KEY_MAX 64
/* What values of one sort are called in keys and events. */
struct claim_range {
    const char *prefix;    /* of keys: "serviceips/" */
    const char *word;      /* of reasons and actions: "ClusterIP" in ClusterIPNotAllocated */
    const char *shown;     /* before the value in messages: "Cluster IP [IPv4]:" */
    char outside[96];      /* "the port range 30000-32767" */
    const char *component; /* who reports */
};
struct claim {
    char key[CLAIM_KEY_MAX]; /* below /registry/ranges/: "serviceips/10.96.0.1" */
    char field[64];          /* where it was asked for, for a 422; "": an internal error is all that is told */
    char value[104];         /* as it is shown there, as JSON */
    char taken[112];         /* "provided port is already allocated" */
    const struct claim_range *range;
    /* A stored object may say a value that nobody can hold; then there is no key. */
    enum { CLAIM_GOOD, CLAIM_OUTSIDE, CLAIM_NO_VALUE } state;
};
struct claims {
    struct claim list[CLAIMS_MAX];
    size_t count; /* claims beyond the bound are dropped; validation keeps objects below it */
};

/* What `allocate` chooses free values by. */
struct service_networks; /* kinds/service_networks.h */
struct allocator {
    const struct service_networks *networks; /* that Services have addresses of */
    uint64_t seed;
    bool (*taken)(const struct allocator *a, const char *key); /* NULL: nothing is known to be */
    void *data;
    struct claims *asked; /* what the object claimed before anything was chosen is put here; NULL: nobody asks */
};

/* A field that has another name in what is stored, both as "f:spec f:metrics". */
struct renamed_field {
    const char *own, *stored;
};

/* The metadata that a write of the status cannot change. */
enum kept_metadata {
    KEPT_LABELS = 1,
    KEPT_OWNERS = 2,
    KEPT_FINALIZERS = 4,
    KEPT_ALL = KEPT_LABELS | KEPT_OWNERS | KEPT_FINALIZERS,
};

struct kind {
    const char *group, *version, *name, *plural, *singular; /* "" is the core group */
    const char *list_name; /* kind of a list; NULL: the name with "List" behind it */
    const char *const *short_names, *const *categories;     /* NULL-terminated, or NULL */
    bool namespaced;
    uint8_t since; /* as that of a field */
    const char *storage_prefix; /* below /registry: "pods", "minions", "services/specs" */
    /* Another version of a kind shares that one's storage: its objects are kept as `stored_as` has them. NULL: as they
     * are. The hooks turn a tree of the one into a tree of the other; apiVersion and kind are set by the caller. */
    const struct kind *stored_as;
    void (*from_stored)(struct json_doc *d, struct json *object);
    void (*to_stored)(struct json_doc *d, struct json *object);
    const struct json *webhook; /* of a custom resource, which has no hooks: clientConfig of its conversion webhook, or NULL */
    const struct kind *const *versions;  /* of a custom resource: all that its CRD has, NULL-terminated; else NULL */
    const struct renamed_field *renamed; /* whose owners are noted by its name here; ends with a NULL `own`; NULL: none */
    const char *deprecated; /* Warning of every answer: "batch/v1beta1 CronJob is deprecated in …"; NULL: none */
    uint64_t definition;    /* hash of the definition that makes it; 0: it is built in */
    const char *verbs;      /* "create,delete,deletecollection,get,list,patch,update,watch" */
    const struct type *type;
    const struct subresource *subresources; /* ends with a NULL name */
    const struct scale_paths *scale; /* of a kind with a subresource `scale`; NULL: spec.replicas, status.replicas, spec.selector */
    const struct selectable *selectable;    /* beyond metadata.name and metadata.namespace; ends with a NULL label */
    const struct column *columns;           /* ends with a NULL name */
    void (*row)(const struct json *object, const struct column_now *now, struct cells *out);
    int (*check_name)(struct slice name, struct err *reterr); /* NULL: DNS-1123 subdomain (names.h) */
    /* Hooks; each may be NULL. */
    void (*stamp_user)(struct json_doc *d, struct json *object, const struct user *user); /* who makes it is part of it */
    void (*prepare_create)(struct json_doc *d, struct json *object);
    void (*prepare_update)(struct json_doc *d, struct json *object, const struct json *old);
    /* Of a write through a subresource: takes from `old` all that it may not change; NULL: it changes the status alone.
     * `now` is the time, for what is stamped. Such kinds have check_update run for subresources too. */
    void (*keep)(struct json_doc *d, struct json *object, const struct json *old, const char *subresource, const char *now);
    void (*check_create)(struct check *check, const struct json *object); /* what only new objects must fulfil */
    void (*check_update)(struct check *check, const struct json *object, const struct json *old);
    /* Validates a write to /status beyond the table's rules. subresource.c says who is exempt. */
    void (*check_status)(struct check *check, const struct json *object, const struct json *old);
    /* The last change before validation, after all mutating admission. `old` is NULL for a new object. */
    void (*complete)(struct json_doc *d, struct json *object, const struct json *old, int64_t now_us);
    /* Validates the metadata of a write to a subresource that can change it. */
    void (*check_subresource_metadata)(struct check *check, const struct json *object, const struct json *old);
    /* Whether an update of this subresource (NULL: of the object) can use more quota. NULL: only a create can. */
    bool (*update_uses_quota)(const char *subresource);
    void (*claim)(const struct service_networks *n, const struct json *object, struct claims *out);
    /* Fills in free values of a new object (`old` NULL) or a changed one. What was asked for and cannot be is a failure of
     * `check`; an error is internal: nothing is free. */
    int (*allocate)(struct json_doc *d, struct json *object, const struct json *old, const struct allocator *a,
                    struct check *check, struct err *reterr);
    void (*prepare_delete)(struct json_doc *d, struct json *object); /* of an object that is marked as deleted */
    const char *own_finalizers; /* path of a list that delays a deletion as metadata.finalizers does; NULL: none */
    const char *const *permanent; /* names of objects that may not be deleted, NULL-terminated; NULL: none */
    const char *generation_path; /* metadata whose changes count like those of the spec; NULL: none */
    const char *pod_spec;       /* path of the pod spec in an object: "spec.template.spec"; NULL: it has none */
    const char *former_version; /* an apiVersion that a body may still name, with the same meaning; NULL: none */
    const char *cleanup;        /* finalizer that a deletion sets: the apiserver has to clean up; NULL: none */
    bool update_needs_version;  /* an update without resourceVersion is refused */
    bool update_creates;        /* PUT on a missing object makes it */
    bool create_keeps_status;   /* a new object may bring its status along (Node) */
    uint8_t status_keeps;       /* of enum kept_metadata */
    bool has_go_escapes;        /* it is stored as Go prints it, because clients compare its bytes */
    bool update_needs_classes;  /* admission reads the classes for an update too (PersistentVolumeClaim) */
    bool create_needs_account;  /* admission reads the ServiceAccount of a new object (Pod) */
    bool spec_has_no_manager;   /* no update can change the spec (CertificateSigningRequest) */
    bool no_generation;         /* kinds without metadata.generation */
    bool never_stored;          /* a body of subresources only: Binding, Scale */
    bool expires;               /* its objects go some time after their last write (expiry.c): Event */
    bool cached_on_demand;      /* its cache is filled at the first list or watch, and emptied when unused: Event */
    bool orphans_dependents;    /* a deletion that says nothing leaves them (ReplicationController, Job) */
    bool delete_answers_object; /* an immediate deletion answers with the object instead of a Status */
    /* Seconds an object of this kind needs to end after a DELETE that asks for `asked` (-1: does not say); 0: goes at
     * once. */
    int64_t (*grace_seconds)(const struct json *object, int64_t asked);
};

#define API_VERSION_MAX 384 /* a group and a version */

int kind_name_check(struct slice name, struct err *reterr); /* ERR_INVALID unless it is an RFC 1035 label in any case */
const struct kind *kinds_stored(const struct kind *k); /* the storage version, usually `k` itself */
const struct subresource *kinds_subresource(const struct kind *k, struct slice name);
bool kinds_has_verb(const char *verbs, const char *verb);                        /* in a comma-separated list */
const char *kinds_api_version(const struct kind *k, char text[API_VERSION_MAX]); /* "v1", "apps/v1" */

/* The version in which a write of `k` is decided: the client's for a custom resource, else the storage version. */
static inline const struct kind *kind_hub(const struct kind *k) { return k->versions != NULL ? k : kinds_stored(k); }

/* For "%s%s": the kind of a list. */
#define KIND_LIST_ARGS(k) ((k)->list_name != NULL ? (k)->list_name : (k)->name), ((k)->list_name != NULL ? "" : "List")

#endif
