/* The pure half of every write: old object and request in, what to store out. No I/O, clock or randomness: the facts a
 * decision needs stand in struct verb_facts. */
#ifndef APISERVER_VERBS_H
#define APISERVER_VERBS_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/schema.h"
#include "apiserver/fields/status.h"
#include "common/base.h"
#include "apiserver/verbs/admission/facts.h"
#include "common/encoding/json.h"

enum verb_action { VERB_NOTHING, VERB_PUT, VERB_DELETE };

struct verb_result {
    struct json *draft; /* with `drafts`: the object before it is judged, and nothing else is filled in yet */
    enum verb_action action;
    struct buf bytes;          /* VERB_PUT: canonical, without resourceVersion. Else: what to answer with */
    const struct json *object; /* the tree of `bytes` before verb_store_converted, in the request's document */
    const struct json *labels; /* of a write to a subresource: as requested, though the old ones may be kept */
    bool answer_status;        /* a deletion that answers with a Status */
    bool name_generated;       /* from generateName: another attempt gets another name */
    bool had_version;          /* the object of a POST came with a resourceVersion */
    bool applied;              /* the object must keep its managedFields */
    char uid[64];
};

/* Object metadata and canonical bytes of a new object. `body` is decoded JSON. */
int verb_create(const struct verb_facts *v, struct json_doc *d, const struct json *body, struct verb_result *ret,
                struct failure *f);

/* Judges the draft `ret` holds, and makes of it what is stored. `old` NULL: it is new. */
int verb_finish(const struct verb_facts *v, struct json_doc *d, const struct json *old, struct verb_result *ret,
                struct failure *f);

/* PUT: `body` takes the place of `old` (tree without resourceVersion, of revision `old_revision`). */
int verb_update(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
                const struct json *body, struct verb_result *ret, struct failure *f);

enum patch_type { PATCH_TYPE_MERGE, PATCH_TYPE_STRATEGIC, PATCH_TYPE_JSON, PATCH_TYPE_APPLY };

/* Any but PATCH_TYPE_APPLY, on a tree of type `t`. The failure is set. */
int patch_tree(struct json_doc *d, enum patch_type type, const struct type *t, const struct json *target,
               const struct json *patch, struct json **ret, struct failure *f);
int verb_patch(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
               enum patch_type type, const struct json *patch, struct verb_result *ret, struct failure *f);

/* Server-side apply; `old` NULL: there is none, and the object is made. */
int verb_apply(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
               const struct json *config, bool force, struct verb_result *ret, struct failure *f);

struct delete_options {
    int64_t grace_seconds; /* -1: not said */
    struct slice uid, resource_version; /* preconditions; data NULL: none */
    const struct json *owners; /* OWNER_PRECONDITION; NULL: none */
    bool evicts;   /* an Eviction asks for it: the pod gets the condition DisruptionTarget */
    bool cascades; /* orphanDependents was false: a deletion that is not over is answered 202 */
    enum { PROPAGATE_DEFAULT, PROPAGATE_BACKGROUND, PROPAGATE_FOREGROUND, PROPAGATE_ORPHAN } propagation;
};
int verb_delete(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
                const struct delete_options *o, struct verb_result *ret, struct failure *f);

/* What subresources are made with, subresource.c. The whole of replacing: `o` is decoded and may carry resourceVersion
 * and uid as preconditions; `applied`: its managedFields are done. */
int verb_replace(const struct verb_facts *v, struct json_doc *d, const struct json *old, int64_t old_revision,
                 struct json *o, bool applied, struct verb_result *ret, struct failure *f);
/* The resourceVersion of a request's object. Empty if it has none, or "0", which asks for no precondition either. */
struct slice verb_revision_of(const struct json *o);
/* `old` NULL: a PUT has found no object. */
int verb_preconditions(const struct verb_facts *v, const struct json *old, int64_t old_revision, struct slice uid,
                       struct slice revision, struct failure *f);
/* `o`, of `old`, as bytes to store; nothing to do when they are the same. */
int verb_store(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old,
               struct verb_result *ret, struct failure *f);

/* Converts the result of a write of a custom resource to the storage version. `stored` is the old object as the store
 * has it (empty: none), which decides whether there is something to write. */
int verb_store_converted(const struct verb_facts *v, struct json_doc *d, struct slice stored, struct verb_result *ret,
                         struct failure *f);

/* After mutating webhooks have changed the draft `o`: restores what the endpoint may not write, runs the admission
 * plugins again, and sets the defaults of what was added. */
int verb_mutated(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old,
                 struct failure *f);

/* 422 ` "" is invalid: patch: Invalid value: "…": <text>`: what a patch made of an object cannot be read. `bad` is that, or of a
 * strategic patch the patch itself. */
int patch_failure(struct failure *f, enum patch_type type, const struct json *bad, const char *text);

/* "Pod in version "v1" cannot be handled as a Pod: …" */
int decode_failure(struct failure *f, const struct kind *k, const struct err *why);

#endif
