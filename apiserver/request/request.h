/* One request inside the core: its state, its query and body, and its calls of the store. Private to apiserver/. */
#ifndef APISERVER_REQUEST_H
#define APISERVER_REQUEST_H

#include "apiserver/cache/basis.h"
#include "apiserver/cache/watch_cache.h"
#include "apiserver/fields/limits.h"
#include "apiserver/fields/schema.h"
#include "apiserver/fields/status.h"
#include "apiserver/fields/user.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/request/pending_webhooks.h"
#include "apiserver/request/browser_token.h"
#include "apiserver/request/job.h"
#include "apiserver/request/pretty.h"
#include "apiserver/request/response.h"
#include "apiserver/request/route.h"
#include "apiserver/request/server.h"

/* A call of the store on behalf of a request, which may be gone when it returns. */
struct api_request;
struct store_op {
    struct store_call call;
    struct apiserver *api;
    struct api_request *request; /* NULL: the apiserver's own */
    void (*done)(struct api_request *r, struct store_call *call, int status, const struct err *why);
    void (*own)(struct apiserver *a, struct store_call *call, int status, const struct err *why);
    struct list link;
    struct deferred over; /* the library owns the call's arena until done has returned */
    uint64_t began_ms;
    bool is_current; /* its response has the store's current revision */
};

struct write;
struct audit_event;
struct flow;
struct flow_ticket;
struct list_stream;
struct watch_stream;
struct log_stream;
struct connection;
struct proxying;
struct components;
struct usages;
struct blockers;
struct changes;
struct archive_query;
struct metadata_stream;

struct api_request {
    struct apiserver *api;
    struct http_exchange *x; /* NULL: answered, or the client left, or a job has the request */
    struct job *job;         /* job.h; NULL: none */
    struct http_request *detached; /* request_detach; NULL: not yet */
    struct list link;
    struct route route;
    struct registry_entry *entry; /* of route.kind; NULL: there is none */
    struct basis basis;           /* what its decisions have read from caches */
    bool is_final;                /* it has had an effect, so it responds without a confirmation and never restarts */
    unsigned restarts;
    size_t work_spent, bytes_spent; /* of its budget (write/write_cost.c) */
    bool is_slow;                   /* its pure stages have needed more than their weight */
    const struct verb_facts *same_identity; /* the next attempt generates this name and UID again; NULL: new ones */
    void (*after_confirm)(struct api_request *r);
    struct reply *held; /* a response that waits for its confirmation, or NULL */
    struct user user;
    const char *impersonation; /* the verb of the constrained mode that gave `user`; NULL: none */
    struct pending_webhooks asked;             /* what others were asked about it */
    struct browser_token browser_token;
    struct slice token_rejection;   /* why its bearer token is invalid; only for the log */
    struct answer_wait answer_wait; /* for the one that a decision lacked, or for an OpenAPI document */
    uint64_t openapi_build_min;     /* discovery/openapi_cache.c: the first build that began after it; 0: not known yet */
    struct audit_event *audit;      /* what is logged of it; NULL: nothing */
    struct flow_ticket *flow;   /* its place among the others; NULL: it has not come to that, or has none */
    struct fair_claim share;    /* of the open requests */
    bool head_only;             /* the HTTP server has not waited for its body */
    struct accepted accept;
    bool pod_network; /* of struct ruling */
    struct failure failure;
    struct json_doc *doc;
    struct json_doc *first_doc; /* holds the user and the body while `doc` is that of a write's later attempt; or NULL */
    struct strict strict; /* what could not be read */
    struct strict notes;  /* what else is to be told in Warning headers */
    struct {
        char etag[24];        /* with its quotes; empty: none */
        const char *control;  /* NULL: not to be kept */
        const char *location; /* of a redirect; borrowed until answered */
        const char *policy;   /* Content-Security-Policy of what a browser shows; NULL: none */
    } cache;
    bool streaming;    /* begin was called */
    struct pretty *pretty; /* of a streamed answer for people; NULL: as it is */
    struct gzip *gzip; /* of a streamed answer that the client takes compressed; NULL: as it is */
    bool warn;         /* unknown fields become Warning headers */
    size_t ops;        /* store calls in flight */
    struct cache_wait wait;
    void (*after_wait)(struct api_request *r, int status);
    struct deferred over;
    uint64_t began_ms;
    uint64_t excused_ms;  /* in its priority queue and in webhooks, which the SLI duration leaves out */
    int converted_status; /* of the response that waits for the conversion webhook */
    struct write *write;
    struct list_stream *list;
    struct watch_stream *watch;
    struct log_stream *log;
    struct connection *connection;
    struct proxying *proxy;
    struct components *components;
    struct usages *usages;
    struct blockers *blockers;
    struct changes *changes;
    struct archive_query *archive;
    struct metadata_stream *metadata;
    struct strict advice; /* those `notes` of webhooks and policies that a refusal has too */
};

/* The document that lives as long as the request. */
static inline struct json_doc *request_lasting_doc(const struct api_request *r)
{
    return r->first_doc != NULL ? r->first_doc : r->doc;
}

/* Finds the kind that the route names, as it is served now. */
void request_find_kind(struct api_request *r);
void request_set_kind(struct api_request *r, const struct kind *k); /* a built-in one, whatever the path says */
struct watch_cache *api_cache(struct apiserver *a, struct registry_entry *e); /* begins when somebody asks for it */
/* The cache of a built-in kind, or of a served one whose cache has begun. */
struct watch_cache *api_cache_of(const struct apiserver *a, const struct kind *k);
/* An object of such a kind, as basis_get. A kind that is not namespaced ignores `namespace`. */
struct cached *api_find(const struct apiserver *a, struct basis *b, const struct kind *k, struct slice namespace,
                        struct slice name);
struct cached *request_find(struct api_request *r, const struct kind *k, struct slice namespace, struct slice name);
struct json *request_find_tree(struct api_request *r, const struct kind *k, struct slice namespace, struct slice name);
void api_op_end(struct apiserver *a); /* of one that `ops_open` counts; the last one lets a closing server finish */
struct watch_cache *request_cache(const struct api_request *r); /* in the version asked for */
struct watch_cache *
stored_cache(const struct api_request *r); /* in the version that is stored: what writes decide on */

/* Value of a query parameter, copied into `out` (terminated); false when absent. */
bool request_query(const struct api_request *r, const char *name, struct buf *out);
/* A decimal parameter: absent gives `fallback`; ERR_BAD_REQUEST is set in the failure. */
int request_query_int(struct api_request *r, const char *name, int64_t fallback, int64_t *ret);
/* timeoutSeconds of a watch. Without it they end at different times, so that not all clients come back at once. */
int request_query_watch_timeout(struct api_request *r, uint64_t *ret_ms);

/* resourceVersion: absent gives 0; a read and a watch refuse what is no number in different words. */
int request_query_revision(struct api_request *r, bool watch, int64_t *ret);

/* Leaves flow control and cancels the waits. Once the response is complete and no call is in flight, the request is freed in
 * the next event-loop iteration, so the caller may still read it. While a job has the request, it only cancels the waits. */
void request_settle(struct api_request *r);
/* Something else is over for which r->ops was raised, so that the request stayed. */
void request_let_go(struct api_request *r);
struct store_op *request_op(struct api_request *r,
                            void (*done)(struct api_request *, struct store_call *, int, const struct err *));
/* On nobody's behalf; not called when the apiserver closes. */
struct store_op *own_op(struct apiserver *a,
                        void (*own)(struct apiserver *, struct store_call *, int, const struct err *));
void request_wait(struct api_request *r, struct watch_cache *c, int64_t revision, uint64_t timeout_ms,
                  void (*after)(struct api_request *, int));
/* Until the cache has everything that was acknowledged before the request arrived. */
void request_wait_fresh(struct api_request *r, struct watch_cache *c, void (*after)(struct api_request *, int));

/* confirm.c. Calls `next`, perhaps at once, if the request's basis is current. Otherwise the request starts again, or
 * fails with 503. */
void request_confirm(struct api_request *r, void (*next)(struct api_request *r));
void request_restart(struct api_request *r, int status); /* a callback for request_wait */
bool request_is_confirmed(struct api_request *r); /* true: request_confirm would continue at once */
bool request_refuse_if_lost(struct api_request *r); /* true: the store is lost, and it has told the client to try again */

/* namespace/name of the route as the cache and, with its prefix, the store know it. */
void request_key(const struct api_request *r, struct slice name, struct buf *out);
/* Reads the object of the route's kind and namespace from the store, whose revision also confirms the basis. */
void request_get(struct api_request *r, struct slice name,
                 void (*done)(struct api_request *r, struct store_call *call, int status, const struct err *why));
void store_key(const struct kind *k, struct slice namespace, struct slice name, struct buf *out);

struct slice request_content_type(const struct api_request *r); /* without parameters; empty when there is none */
/* body.c: the body by its content type, as a tree in r->doc; the failure is set. The first only reads it, `t` for
 * protobuf and the complaint; the second also wants it to be of that kind. */
int request_body_tree(struct api_request *r, const struct type *t, struct json **ret);
/* Parses into r->doc. As in Kubernetes, each byte that is not UTF-8 becomes U+FFFD: clients cut messages anywhere. */
int request_parse_json(struct api_request *r, struct slice text, struct json **ret, struct err *reterr);
int request_parse_body(struct api_request *r, const struct kind *k, struct json **ret);

/* Query of lists and watches: namespace, selectors. Released by the caller. */
int request_selection(struct api_request *r, struct selection *ret);
void selection_release(struct selection *s);


#endif
