/* The state of a write in progress, and the functions that the files of write/ share. Private to them. */
#ifndef APISERVER_WRITE_PARTS_H
#define APISERVER_WRITE_PARTS_H

#include "apiserver/fields/patch/patch.h"
#include "apiserver/request/request.h"
#include "apiserver/verbs/admission/review.h"
#include "apiserver/verbs/verbs.h"
#include "common/map.h"

enum write_kind {
    WRITE_CREATE,
    WRITE_UPDATE,
    WRITE_PATCH,
    WRITE_DELETE,
    WRITE_BIND,
    WRITE_SCALE,
    WRITE_SCALE_PATCH,
    WRITE_CONNECT,
    WRITE_UNSTORED /* creates a TokenRequest or a review */
};

/* The object's allocations (struct claims in kind.h): the new ones and the released ones. */
struct write_claims {
    struct claims fresh, gone;
    struct claims asked;              /* requested by the client; the server may choose the others again */
    struct service_networks networks; /* a copy for the current attempt, because a job may allocate */
    struct map taken;                 /* keys that the store reported as taken, after a conflict */
};

static inline struct write_claims *write_claims_new(void)
{
    struct write_claims *c = mem_alloc(sizeof *c); /* 100 KiB, of which only the counted entries are read */
    c->fresh.count = c->gone.count = c->asked.count = 0;
    c->taken = (struct map){0};
    return c;
}

/* The disruption budget that pays for an eviction, in the same transaction. */
struct spent_budget {
    struct buf key, bytes; /* empty: none */
    int64_t revision;
};

/* A write that waits for a lease (expiry.c). */
struct expiry_wait {
    struct list link;
    struct api_request *request; /* NULL: never waited */
};

/* How a stage of a write (write.c) ends. */
enum stage_end {
    STAGE_DONE,    /* continue with the next stage */
    STAGE_WAITS,   /* a callback will restart a stage */
    STAGE_OVER,    /* the request has responded, or continues elsewhere */
    STAGE_AGAIN,   /* it has set w->stage, which runs next */
    STAGE_REFUSED, /* r->failure is set, or it needs a conversion or the objects of a kind */
};

#define CONDITIONS_MAX 10

struct snapshot;

struct write {
    enum write_kind kind;
    size_t stage;            /* index of the stage in write.c */
    enum stage_end job_end;  /* outcome of the last stage that a job ran */
    const struct json *tree; /* the old object; NULL: there is none, or it is still `unread` */
    struct buf unread;       /* its text, until the stage `change` has parsed it */
    bool unread_is_stored;   /* it lacks the pruning, defaults and conversion of a read */
    bool exists;             /* there is an old object */
    size_t body_bytes, old_bytes;
    struct work_budget granted, left; /* budget of the current row of pure stages */
    bool is_quick;                    /* it was granted less than the request has */
    struct json_doc *mutated;         /* holds the draft after a policy's mutation, or NULL */
    struct verb_facts facts;          /* inputs of the current attempt */
    struct admission_view view;
    struct cel_authorizer asks;      /* the authorizer for CEL expressions */
    struct hooks *hooks;             /* webhooks that are called, or NULL */
    struct versions versions;        /* conversions by the CRD's webhook, for the present old object */
    struct kept_snapshot *snapshots; /* write_view.c; the newest first */
    struct map lookups, opened;      /* write_view.c */
    struct registry_entry *lacks;    /* a kind of policy parameters whose cache is not loaded, or NULL */
    const struct cached *namespace;  /* write_view.c: the request's, borrowed while no job runs; NULL: not looked up */
    bool loading_failed;
    size_t authorized_reads;   /* the part of the request's basis that all attempts share */
    unsigned snapshot_reads;   /* a bit for each kind of the snapshot that is in the basis */
    struct quota_queue *quota; /* the queue that it is in, or NULL */
    struct list turn;
    struct api_request *turn_of;
    uint64_t queued_ms;
    int quota_attempts;
    uint64_t yields_until_ms; /* write_turn.c; 0: it has not yielded */
    int64_t lost_revision;    /* the store's revision when the last transaction failed */
    struct arena memory;      /* lives as long as the attempt */
    uint8_t looks
        [CONDITIONS_MAX]; /* for each condition, the index + 1 of its read in the transaction's results; 0: it reads nothing */
    const struct json *body;
    const struct json *patched_body; /* if review_body_type has one: after mutations; NULL: they changed nothing */
    void (*connect)(struct api_request *r); /* WRITE_CONNECT, WRITE_UNSTORED: called after admission */
    const char *options_kind;               /* the kind of its body: "v1 PodExecOptions" */
    const struct type *options_type;        /* the type of that body */
    void (*open)(struct api_request *r, struct slice options); /* admit_connection's `next` */
    const struct kind *unstored;                               /* WRITE_UNSTORED: the kind of result.draft */
    enum patch_type patch;
    bool ignores_read_error; /* a deletion that may remove a damaged object */
    struct delete_options options;
    struct buf manager; /* name in managedFields: the query's fieldManager, or the first word of User-Agent */
    bool force;         /* an apply overrides conflicts */
    struct spent_budget budget;
    struct {
        int64_t lease, created; /* revisions of the sender's Lease; 0: not looked up yet */
        int64_t marker;         /* revision of the marker that is compared (write_lease.h); 0: it is absent */
        unsigned conflicts;
    } fence;
    bool dry_run, creating; /* creating: the object does not exist, and the verb creates it */
    bool from_cache, strict;
    bool outdated;     /* the stored value needs a rewrite, such as with the current encryption key */
    bool evicting;     /* the deletion that an Eviction asks for */
    bool explained;    /* the blockers of a deletion that left its object in place have been reported */
    uint64_t began_ms; /* the start of the request, or of this object of a deletecollection */
    int conflicts, names_taken, leases_lost;
    uint64_t account_deadline_ms; /* end of a new pod's wait for its ServiceAccount; 0: it has not waited */
    int64_t revision;             /* mod revision of the old object */
    int64_t answered;             /* the revision of the response, once it is known */
    int64_t lease;                /* the object's lease; 0: none */
    struct slice decision;        /* the scheduler's decision that came with an Event; empty: none */
    struct expiry_wait expiry;
    struct buf key, old; /* store key; the stored bytes of a custom resource */
    struct buf name;
    struct verb_result result;
    struct write_claims *claims; /* NULL: the kind allocates nothing */
    struct allocator allocator;
    const struct json **classes; /* the array that v->classes borrows */
    /* deletecollection: the remaining objects */
    struct cached **targets;
    size_t target_count, target_next;
    int64_t list_revision;
    struct selection selection;
    int64_t limit;               /* for a deletecollection: only this page of the list; 0: none */
    struct buf start, next_page; /* the first key of the page; the continue token of the next one */
    int64_t remaining;           /* objects after the page; 0: unknown */
    bool collection;
    bool clears_definition; /* the API server deletes the objects of a terminating CRD */
};

/* write_parse.c: parses method, query and body into r->write. Returns an error with r->failure set, which lists all
 * invalid options. */
int write_parse(struct api_request *r);
int write_parse_eviction(struct api_request *r, const struct json *body); /* likewise, into w->options */

/* write.c. Runs the stages on `old`, the stored bytes at `revision`. Its data is NULL if there is no object. */
void write_decide(struct api_request *r, struct slice old, int64_t revision);
/* Loads the object of w->key, from the cache if possible, then calls write_decide. */
void write_load(struct api_request *r);
void write_load_from_store(struct api_request *r);
/* A callback for request_wait_fresh. With `status` 0 it calls write_load_from_store. */
void write_load_fresh(struct api_request *r, int status);
/* The object's key in its kind's cache; borrows w->key. */
struct slice write_cache_key(const struct api_request *r);
void write_response(struct api_request *r, int64_t revision);

/* Derives the pod from w->patched_body, a Binding or an Eviction. Pure. Sets the failure. */
void write_change_again(struct api_request *r);

/* Restart at the current stage, at the reserve stage, or at the first stage with the same old object. */
void write_repeat(struct api_request *r);
void write_reserve_again(struct api_request *r);
void write_decide_again(struct api_request *r);
/* Runs the stages of a connection, or of an object that is not stored. */
void write_connect(struct api_request *r);
/* Authorizes the request once more, with the verb create. Sets the failure. */
int write_authorize_create(struct api_request *r);

/* write_retry.c. True if the write may be retried after a conflict. Otherwise the request has failed. */
bool write_tries_again(struct api_request *r);
uint64_t write_left_ms(const struct api_request *r); /* until the parameter `timeout` ends; huge without it */
/* Frees the trees and lookups of the last attempt, and gives the next one its own r->doc, which uses no pool. */
void write_attempt_renew(struct api_request *r);
void write_attempt_release(struct api_request *r); /* r->doc is the request's first document again */

/* write_convert.c. True if the stage has wanted a conversion: its failure is void, and it is repeated with the result. */
bool conversion_waits(struct api_request *r);

/* write_commit.c: commits the result in one transaction, then responds, fails or retries. */
void write_commit(struct api_request *r);

/* expiry.c. True with w->lease set, or if the kind does not expire. False: the stage is repeated once a lease is
 * granted. */
bool expiry_join(struct api_request *r);
/* Did the transaction fail because its lease was revoked? The write is then retried. */
bool expiry_lost(struct api_request *r, int status);
void expiry_leave(struct write *w);

/* unsupported_events.c: called before each response. It acts only after a create. */
void unsupported_events_record(struct api_request *r);

/* The transaction while conditions add to it. Whatever they add lives in `memory`. */
struct write_txn {
    struct arena memory;
    struct kv_compare *compares;
    struct kv_op *done;
    struct kv_op look[CONDITIONS_MAX]; /* one read for each condition, which runs if the transaction fails */
    struct kv_txn txn;
    size_t compare_capacity, done_capacity;
    bool dry_run;     /* compares and reads the same, but writes nothing */
    bool unconfirmed; /* it does not compare a part of the basis, which must be confirmed first */
};
void txn_compare(struct write_txn *t, struct kv_compare compare);
void txn_do(struct write_txn *t, struct kv_op op);
void txn_else(struct write_txn *t, struct kv_op op); /* in place of a read */
void txn_look(struct write_txn *t, struct kv_range range);

/* A precondition that must still hold when the transaction is applied. */
struct write_condition {
    void (*join)(struct api_request *r, struct write_txn *t); /* adds nothing if it does not apply */
    /* Called after the transaction failed. `seen` is the result of its read, or NULL. True: this condition was the
     * cause, and the request has failed or restarts at an earlier stage. */
    bool (*lost)(struct api_request *r, const struct kv_range_result *seen);
};
extern const struct write_condition condition_budget, condition_claims, condition_decision, condition_guards,
    condition_leader, condition_quota, condition_turn;

/* write_author.c: adds the time and the user of the write to its transaction. */
void author_join(struct api_request *r, struct write_txn *t);
bool author_is_component(struct slice user); /* a node, the controllers, the scheduler or the API server itself */

/* write_purpose.c: for a store that is short of space. */
enum store_purpose write_purpose(const struct api_request *r);
/* These two are pure. The first is empty for an object of another namespace than kube-system. */
struct slice write_system_name(const struct api_request *r);
bool write_is_keelson_record(const struct api_request *r); /* a Lease or ConfigMap of a master's keelson commands */

/* write_repair.c */
bool repair_publishes_masters(
    const struct api_request *r); /* the API server writes the endpoints of the Service kubernetes */
bool repair_outlasts_webhook(const struct api_request *r); /* a webhook may deny the write, but its failure does not */

/* write_decision.c: moves the scheduler's annotation from the body of an event's write into w->decision. */
void decision_take(struct api_request *r);

/* write_quota.c: the stage that computes the charge, or waits in the namespace's queue. */
enum stage_end quota_reserve(struct api_request *r);
/* The transaction has committed at `revision`. */
void quota_paid(struct api_request *r, int64_t revision);
void quota_leave(struct write *w);

/* write_claims.c: the allocation keys of an object, in the transaction that writes it. These do nothing for other
 * kinds. */
/* Finds the allocations that w->result adds to those of `old` (may be NULL), and those that it releases. */
void claims_update(struct api_request *r, const struct json *old);
/* struct allocator's `taken`; its data is the struct write. */
bool claim_is_taken(const struct allocator *a, const char *key);

/* write_review.c: the write as policies and webhooks see it at the current stage. All are pure. policies_check returns 0 or a
 * denial, and also an error if conversion_waits or view_waits is due. */
void review_make(struct api_request *r, struct json_doc *d, struct review *ret); /* it lives as long as `d` */
/* The type of a Binding, an Eviction or a connection's options, which admission sees in place of a draft; else NULL. */
const struct type *review_body_type(const struct write *w);
bool review_is_of_bindings(const struct api_request *r); /* admission sees the resource `bindings` */
bool policies_possible(const struct api_request *r);     /* false: no validating policy can apply */
int policies_check(struct api_request *r);

/* webhooks.c: two stages. The first is pure: it applies policies and patches, and finds the webhooks that are due. The
 * second calls them, and then returns to the first. It has nothing to do while w->hooks is NULL. */
enum stage_end webhooks_decide(struct api_request *r, bool mutating);
enum stage_end webhooks_call(struct api_request *r);
bool webhooks_exist(const struct api_request *r, bool mutating); /* false: none can apply */
bool webhooks_spare_lease(const struct api_request *r);          /* is it a component's write of its own Lease? */

/* write_cost.c. The first grants the next row its budget, and returns the weight to use. The others enclose the row. */
size_t write_cost_plan(struct api_request *r, size_t weight);
void write_cost_begin(struct api_request *r);
void write_cost_end(struct api_request *r);
/* After w->left was exceeded, which voids the row's result. False: the request has failed. */
bool write_cost_allows_more(struct api_request *r);

/* write_weight.c: the weights (request/job.h) of parsing the body and of the pure stages. */
size_t weight_of_parsing(struct api_request *r);
size_t weight_of_change(struct api_request *r);
size_t weight_of_mutation(struct api_request *r);
size_t weight_of_validation(struct api_request *r);
size_t weight_of_policies(struct api_request *r);
size_t weight_of_warnings(struct api_request *r);
size_t weight_of_webhooks(struct api_request *r);
size_t weight_of_conversion(struct api_request *r);
/* Look up the parameters of the policies that may match, before a job evaluates them. */
void policies_prefetch(struct api_request *r);
void mutations_prefetch(struct api_request *r);

/* write_view.c: fills w->view. */
void view_make(struct api_request *r);
void view_refresh(struct api_request *r);  /* the view shows the caches as they are now; its labels become invalid */
void view_prefetch(struct api_request *r); /* before a job */
void view_release(struct write *w);
const struct snapshot *view_snapshot(const struct api_request *r);
/* False if there is no object of this kind of the snapshot. The write then rests on that. */
bool view_has(const struct api_request *r, const struct kind *k);
const struct cached *view_namespace(struct api_request *r); /* NULL: it is not cached; only on the loop */
void view_forget(struct api_request *r); /* a new attempt does not rest on what the earlier ones have read */
/* True if the stage has lacked the objects of a kind: its failure is void, and it is repeated once they are loaded. */
bool view_waits(struct api_request *r);

/* write_account.c: fills v->account and v->mounts_tokens for a new pod. */
void account_find(struct api_request *r, struct verb_facts *v);
/* True if its ServiceAccount may appear soon. write_decide is then called again. */
bool account_waits(struct api_request *r, const struct verb_facts *v);

/* write_token.c: adds the token to a ServiceAccount token Secret that lacks one. A no-op write then becomes a
 * change. */
void token_fill(struct api_request *r);
/* Warns the creator of such a Secret if this apiserver cannot sign tokens. */
void token_note(struct api_request *r);

/* write_classes.c: fills v->classes for an object that may name a class. */
void classes_find(struct api_request *r, struct verb_facts *v);

/* write_collection.c: the first lists the objects of a deletecollection. The second deletes the next one, or responds. */
void collection_begin(struct api_request *r);
void collection_next(struct api_request *r);
/* True if the target was replaced after the list, or no longer matches the selectors. This
 * function has then continued the request. */
bool collection_skips(struct api_request *r, struct slice current, int64_t revision, bool as_read);

/* write_unstored.c. Begins the write of an object of kind `k` that is not stored, and parses the body. Sets the failure. */
int unstored_parse(struct api_request *r, const struct kind *k);
/* The parsed object. A mutating webhook replaces it. */
struct json *unstored_object(const struct api_request *r);
/* Calls `next` if webhooks and policies admit the object, and otherwise fails the request. */
void unstored_admit(struct api_request *r, void (*next)(struct api_request *r));

/* node_restriction.c: 0, or ERR_FORBIDDEN if the user is a node and the object is not its own. `object` is NULL for a
 * deletion, `old` for a create. */
int node_restriction_check(struct api_request *r, const struct json *object, const struct json *old);
/* The same for a TokenRequest, which must be bound to a pod of that node. */
int node_restriction_token(struct api_request *r, const struct json *token_request);

/* signers.c: 0, or an error if the user may not approve, sign or attest for the object's signer. 0 for other kinds. */
int signers_check(struct api_request *r, const struct json *object, const struct json *old);

/* policy_rights.c: 0, or an error if the user may not read the parameters that a policy or binding names. */
int policy_rights_check(struct api_request *r, const struct json *object, const struct json *old);

/* owners.c: 0, or ERR_FORBIDDEN if the user lacks the permissions to change the object's owners. */
int owners_check(struct api_request *r, const struct json *object, const struct json *old);

/* write_evict.c: 0, or why the pod may not be evicted. Fills w->budget. Only on the loop. */
int evict_decide(struct api_request *r, const struct json *pod);
/* The budgets' cache; NULL while no such kind is served. */
struct watch_cache *evict_cache(const struct api_request *r);

/* write_damaged.c */
/* The stored object is unreadable, as r->failure says. Fails the request, or deletes the object if it asks for that. */
void write_damaged_target(struct api_request *r, int64_t revision);
void write_refuse_readable(struct api_request *r);        /* the unsafe deletion of an object that is not damaged */
enum stage_end write_check_guards(struct api_request *r); /* refuses if admission depends on a damaged object */
bool write_namespace_is_damaged(const struct api_request *r);
bool write_lacks_budget(struct api_request *r); /* a disruption budget of its namespace is damaged; sets r->failure */
/* Refuses to release or assign what a damaged object may hold, which the client could not see in its lists. */
enum stage_end write_check_holders(struct api_request *r);

#endif
