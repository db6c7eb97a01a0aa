/* What the files write*.c share: a write under way. Private to them. */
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

/* What the object claims beyond its name (kind.h), and what else it claimed before. */
struct write_claims {
    struct claims fresh, gone;
    struct claims asked; /* by the client; others are ours to choose again */
    struct map taken;    /* keys that the store said are taken, after a lost race */
};

static inline struct write_claims *write_claims_new(void)
{
    struct write_claims *c = mem_alloc(sizeof *c); /* a hundred KiB, of which only what is counted is ever read */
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
    STAGE_DONE,  /* the next one's turn */
    STAGE_WAITS, /* whoever it waits for begins some stage again */
    STAGE_OVER,  /* the request is answered, or goes another way already */
};

#define CONDITIONS_MAX 8

/* Of a write in a version that only a webhook can convert (write_convert.c). */
struct foreign_write {
    struct conversion conversion;
    struct buf before, after;
    struct slice text;
    struct strict unread;     /* what could not be read of what the client sent */
    const struct json *patch; /* NULL: it is none */
    int64_t revision;         /* of the object that an apply was merged into; 0: there was none */
    bool retries;             /* it does not say which version it is for */
    int attempts;
};

struct write {
    enum write_kind kind;
    size_t stage;            /* of those in write.c */
    const struct json *tree; /* the object decided on; NULL: there is none */
    struct verb_facts facts; /* of the decision under way */
    struct admission_view view;
    struct cel_authorizer asks;    /* for expressions: what may the user do? */
    struct hooks *hooks;           /* webhooks that are called, or NULL */
    struct foreign_write *foreign; /* NULL: it is none */
    struct quota_queue *quota;     /* whose turns it takes, or NULL */
    struct list turn;
    struct api_request *turn_of;
    int quota_attempts;
    struct arena memory;           /* of what lives as long as the write */
    uint8_t looks[CONDITIONS_MAX]; /* what a condition's question has as its answer in the transaction's results, from 1
                                      on; 0: it asked nothing */
    const struct json *body;
    void (*connect)(struct api_request *r); /* WRITE_CONNECT, WRITE_UNSTORED: what follows when it is admitted */
    const char *options_kind;               /* and what its body is: "v1 PodExecOptions" */
    const struct kind *unstored;            /* WRITE_UNSTORED: the kind of result.draft */
    enum patch_type patch;
    struct delete_options options;
    struct buf manager; /* of managedFields: the query's fieldManager, or the first word of User-Agent */
    bool force;         /* of an apply */
    struct spent_budget budget;
    int64_t leads_by;       /* revision of the Lease that the sender leads by; 0: not looked for yet */
    bool dry_run, creating; /* creating: the object is not there, and the verb makes it */
    bool from_cache, strict;
    bool outdated;  /* as it is in the store, which would have it otherwise today: encrypted, or under another key */
    bool evicting;  /* the deletion that an Eviction asks for */
    bool explained; /* of a deletion that left its object there: whoever asked is told why */
    int attempts;
    uint64_t account_deadline_ms; /* of a new pod's wait for its account; 0: has not waited */
    int64_t revision;             /* of the object decided on */
    int64_t answered;             /* the revision that the answer has, once it is known */
    int64_t lease;                /* that the object hangs on; 0: it stays */
    struct slice decision;        /* the scheduler's, which came with an event; empty: none */
    struct expiry_wait expiry;
    struct buf key, old; /* store key; its stored bytes */
    struct buf name;
    struct verb_result result;
    struct write_claims *claims; /* NULL: of a kind that claims nothing */
    struct allocator allocator;
    const struct json **classes; /* the array that v->classes borrows */
    /* deletecollection: what is still to do */
    struct cached **targets;
    size_t target_count, target_next;
    int64_t list_revision;
    struct selection selection;
    int64_t limit;               /* of a deletecollection: only this page of the list; 0: none */
    struct buf start, next_page; /* key that the page begins at; token of the one behind it */
    int64_t remaining;           /* objects behind the page; 0: not said */
    bool collection;
};

/* write_parse.c: method, query and body into r->write. A status code with r->failure filled; all that is wrong with the
 * options is told at once. */
int write_parse(struct api_request *r);

/* write.c. Decides the verb on `old` (stored bytes, of `revision`; data NULL: there is nothing) and carries it out. */
void write_decide(struct api_request *r, struct slice old, int64_t revision);
/* The object of w->key, from the cache where that has it, then write_decide. */
void write_load(struct api_request *r);
void write_load_from_store(struct api_request *r);
/* A request_wait_fresh's: `status` 0 goes on with write_load_from_store. */
void write_load_fresh(struct api_request *r, int status);
/* The object's key in its kind's cache; borrows w->key. */
struct slice write_cache_key(const struct api_request *r);
void write_answer(struct api_request *r, int64_t revision);
/* The namespace was not there when the object was to be made, or (`terminating`) is going. */
void write_fail_namespace(struct api_request *r, bool terminating);

/* The stage under way once more; reserving once more for the same object; deciding once more on the same old one. */
void write_repeat(struct api_request *r);
void write_reserve_again(struct api_request *r);
void write_decide_again(struct api_request *r);
/* The stages of a connection, or of an object that is not stored. */
void write_connect(struct api_request *r);
/* Is there another try after a lost race? Else the request has failed. */
bool write_tries_again(struct api_request *r);

/* A write that is parsed, and whose body is of the version that is worked on. */
void write_start(struct api_request *r);

/* write_convert.c. True: its body is converted first, and write_start follows. */
bool foreign_begins(struct api_request *r);
int foreign_apply(struct api_request *r);        /* the verb of an apply, once the merged object is converted */
void foreign_note(struct api_request *r);        /* into r->strict, what was wrong with it as it came */
bool foreign_tries_again(struct api_request *r); /* a patch that lost a race is made anew */
void foreign_free(struct foreign_write *f);

/* write_commit.c: what was decided as one transaction; answers, fails or decides again. */
void write_commit(struct api_request *r);

/* expiry.c. Of a kind whose objects expire: true with w->lease set, or the stage is repeated when there is one. Of
 * others, true. */
bool expiry_join(struct api_request *r);
/* Did the transaction fail because its lease was revoked? Then it is worth another try. */
bool expiry_lost(struct api_request *r, int status);
void expiry_leave(struct write *w);

/* unserved_events.c: after a create, before its answer. Of anything else it does nothing. */
void unserved_events_tell(struct api_request *r);

/* The transaction while conditions add to it. Whatever they add lives in `memory`. */
struct write_txn {
    struct arena memory;
    struct kv_compare *compares;
    struct kv_op *done;
    struct kv_op look[CONDITIONS_MAX]; /* one question each, for when it does not go through */
    struct kv_txn txn;
    size_t room;  /* for compares and operations */
    bool dry_run; /* asks the same questions and writes nothing */
};
void txn_compare(struct write_txn *t, struct kv_compare compare);
void txn_do(struct write_txn *t, struct kv_op op);
void txn_look(struct write_txn *t, struct kv_range range);

/* Something that must be as it was decided on when the transaction is applied. */
struct write_condition {
    size_t (*size)(const struct api_request *r);              /* how much it may add; NULL: two at most */
    void (*join)(struct api_request *r, struct write_txn *t); /* nothing where it has nothing to say */
    /* The transaction did not go through; `seen` is the answer to its question, NULL where it asked none. True: that
     * was why, and the request has failed or goes on from an earlier stage. */
    bool (*lost)(struct api_request *r, const struct kv_range_result *seen);
};
extern const struct write_condition condition_budget, condition_claims, condition_decision, condition_leader,
    condition_quota;

/* write_decision.c: moves the scheduler's annotation from the body of an event's write into w->decision. */
void decision_take(struct api_request *r);

/* write_quota.c: the stage that finds out what is charged, or waits for its turn. */
enum stage_end quota_reserve(struct api_request *r);
/* The transaction went through, at `revision`. */
void quota_paid(struct api_request *r, int64_t revision);
void quota_leave(struct write *w);

/* write_claims.c: the keys that an object claims, in the transaction that writes it. For kinds that claim nothing all
 * of it does nothing. */
/* Which claims w->result makes that `old` (NULL: none) did not have, and which it gives up. */
void claims_update(struct api_request *r, const struct json *old);
/* struct allocator's `taken`; its data is the struct write. */
bool claim_is_taken(const struct allocator *a, const char *key);

/* write_review.c: the write as policies and webhooks see it, at the stage where it is; and 0, or a policy's refusal. */
void review_make(struct api_request *r, struct review *ret);
int policies_check(struct api_request *r);

/* webhooks.c: a stage, which waits while webhooks are called. */
enum stage_end webhooks_run(struct api_request *r, bool mutating);

/* webhook_own_pods.c: is the write about a pod of the webhook's own, which nobody is there to judge? That is told. */
bool webhook_spares_own_pod(struct api_request *r, const struct json *webhook);

/* write_view.c: fills w->view. */
void view_make(struct api_request *r);

/* write_account.c: fills v->account and v->mounts_tokens for a new pod. */
void account_find(struct api_request *r, struct verb_facts *v);
/* True: its account may be there in a moment; write_decide is called again then. */
bool account_waits(struct api_request *r, const struct verb_facts *v);

/* write_token.c: after a decision, the token that a Secret for one lacks; a write that changed nothing else does then.
 */
void token_fill(struct api_request *r);
/* Warns who makes such a Secret where no apiserver can sign. */
void token_note(struct api_request *r);

/* write_classes.c: fills v->classes for an object that may name a class. */
void classes_find(struct api_request *r, struct verb_facts *v);

/* write_collection.c: a request_wait_fresh's, and after each object of a deletecollection the next, or the answer. */
void collection_begin(struct api_request *r, int status);
void collection_next(struct api_request *r);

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

/* signers.c: 0, or ERR_FORBIDDEN when who approves or signs a certificate request may not for its signer. Of other
 * kinds, 0. */
int signers_check(struct api_request *r, const struct json *object, const struct json *old);

/* owners.c: 0, or ERR_FORBIDDEN when who changes the owners of an object lacks the rights that this takes. */
int owners_check(struct api_request *r, const struct json *object, const struct json *old);

/* write_evict.c: 0, or why the pod may not be evicted. Fills w->budget. */
int evict_decide(struct api_request *r, const struct json *pod);
/* The budgets' cache; NULL while no such kind is served. */
struct watch_cache *evict_cache(const struct api_request *r);

#endif
