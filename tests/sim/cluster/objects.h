/* Every version of every API object, as the store has committed it. No cache or watch is involved. */
#ifndef TESTS_SIM_CLUSTER_OBJECTS_H
#define TESTS_SIM_CLUSTER_OBJECTS_H

#include "tests/sim/cluster/world.h"

#include "common/encoding/json.h"

struct version {
    struct json_doc *doc;
    const struct json *json;
    uint64_t at_us;
    struct version *previous; /* a Lease keeps only one */
};

/* One object, from its creation on. Another object of the same name has another record. */
struct record {
    const char *kind, *namespace, *name, *uid;
    const char *title;       /* "Pod a/db-0" */
    const struct json *json; /* of the newest version */
    struct version *newest;
    int64_t revision;
    uint64_t created_us, gone_us; /* 0: it exists */
    struct record *next;          /* of its kind */
    struct record *next_of_all;

    /* of a pod */
    uint64_t lost_us; /* when it last ceased to serve, unless its controller has deleted it */
    unsigned starts;
};

/* One object's part of a commit. */
struct object_write {
    struct record *record;
    const struct json *before, *after; /* NULL: it is created, or removed */
    struct slice author;               /* empty: one of the components */
};

/* These include the objects that are gone. */
struct record *records_of(const char *kind);
struct record *records_all(void);
struct record *record_with_uid(struct slice uid);
#define FOR_EACH_EVER(r, kind) for (struct record *r = records_of(kind); r != NULL; r = r->next)

struct record *record_next_existing(struct record *r);
#define FOR_EACH(r, kind)                                                                                              \
    for (struct record *r = record_next_existing(records_of(kind)); r != NULL; r = record_next_existing(r->next))

/* From the newest version back to the one that was current at that time. */
#define FOR_EACH_VERSION(v, r, since_us)                                                                               \
    for (const struct version *v = (r)->newest; v != NULL; v = v->at_us > (since_us) ? v->previous : NULL)

struct record *record_named(const char *kind, const char *namespace, struct slice name); /* NULL: none exists */
struct record *record_controller(const struct record *r);                                /* may be NULL, or gone */
bool record_belongs_to(const struct record *r, const struct record *controller);         /* also indirectly */
bool record_is(const struct record *r, const char *kind);                                /* false for NULL */
bool record_is_garbage(const struct record *r);                                          /* its owners are gone */
int64_t record_least(const struct record *r, const char *path, uint64_t since_us);
int64_t record_most(const struct record *r, const char *path, uint64_t since_us);

/* `value` is empty for a removal. False: it is no API object. */
bool objects_apply(struct slice key, struct slice value, struct object_write *ret);

bool field_is(const struct json *object, const char *path, const char *text);
bool has_condition(const struct json *object, const char *type);
bool is_terminating(const struct json *object);
bool begins_deletion(const struct object_write *w);

bool is_finished_pod(const struct json *pod);
bool is_active_pod(const struct json *pod); /* false for NULL, like the next */
bool is_serving_pod(const struct json *pod);
bool is_disrupted_by(const struct json *pod, const char *reason);
bool has_template_of(const struct json *pod, const struct json *workload);
int64_t ordinal_of(const struct record *pod);

#endif
