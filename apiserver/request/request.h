/* One request inside the core: what it asks, where it stands, and the helpers that answer it. Private to apiserver/. */
#ifndef APISERVER_REQUEST_H
#define APISERVER_REQUEST_H

#include "apiserver/apiserver.h"
#include "apiserver/auth/authn/authn.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/auth/authz/rbac.h"
#include "apiserver/cache/converter.h"
#include "apiserver/cache/registry.h"
#include "apiserver/cache/watch_cache.h"
#include "apiserver/fields/limits.h"
#include "apiserver/fields/schema.h"
#include "apiserver/fields/status.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/network/service_networks.h"
#include "apiserver/request/browser_token.h"
#include "apiserver/request/counts.h"
#include "apiserver/request/pretty.h"
#include "apiserver/request/route.h"
#include "apiserver/verbs/subresource.h"
#include "apiserver/verbs/verbs.h"
#include "common/fair_share.h"
#include "common/metrics.h"
#include "raftstore/api/client.h"

struct api_metrics {
    struct metric *seconds, *watches, *watch_events, *watch_cuts, *store_seconds, *conflicts, *webhooks;
    struct limit_metrics limits;
};

struct apiserver {
    struct env *env;
    struct store_client *store;
    struct tls *kubelet_tls, *store_tls;
    struct tls *any_tls; /* to whom a proxy is asked for by https: nobody's certificate is known there */
    const char *advertise, *issuer, *client_ca;
    struct service_networks service_networks;
    const struct jwt_key *token_key; /* NULL: no tokens */
    const struct auth_settings *auth; /* NULL: all as by default */
    struct oidc **issuers; /* of tokens, beside this cluster */
    size_t issuer_count;
    struct webhook *token_webhook; /* NULL: none */
    uint64_t plugins; /* of admission that run */
    unsigned bookmark_ms, repair_ms;
    struct fair_pool request_shares, node_stream_shares;
    size_t delete_collection_max;
    struct registry *registry;             /* every kind that is served, and its cache */
    struct watch_cache *caches[KINDS_MAX]; /* those of built-in kinds by kinds_index, for who names one; NULL: never stored */
    struct definitions *definitions;       /* of custom resources */
    struct extensions *extensions;         /* aggregated servers */
    const char *proxy_certificate_file, *proxy_key_file; /* that they know this one by; NULL: nothing */
    const char *proxy_ca;                  /* PEM of who vouches for front proxies, of which this is one; NULL: nobody */
    struct mem_pool blocks; /* of requests' documents */
    struct list requests, ops;
    struct list quota_queues; /* write_quota.c */
    struct list hook_calls;   /* of webhooks, under way */
    struct list conversions;  /* the same of those that convert */
    struct list metadata_streams; /* read/metadata.c */
    struct converter converter;
    struct expressions *expressions;
    size_t request_count;
    struct metrics *metrics;
    struct bytes *event_heads[EVENT_TYPES], *event_end; /* around an object in a watch: watch_frames_make */
    struct api_metrics count;
    struct request_counts request_counts;
    struct bootstrap *bootstrap;     /* NULL once what every cluster has exists */
    struct flow_status *flow_status; /* NULL: not yet bootstrapped */
    struct masters *masters;         /* NULL: no address to advertise */
    unsigned event_ttl_ms;
    struct expiry *expiry;           /* leases that events hang on */
    struct old_events *old_events;   /* NULL until what every cluster has exists */
    struct repair *repair;           /* of claims; NULL until what every cluster has exists */
    struct unserved_events *unserved_events;
    struct compaction *compaction;   /* of the store's history; NULL: nobody asked for it */
    struct authorizer authorizer;
    struct audit *audit;             /* NULL: nothing is logged */
    struct flow *flow;               /* priority and fairness */
    struct openapi_cache *openapi;
    bool bootstrapped;
    const struct vault *vault; /* NULL: nothing is encrypted */
    struct timer probe; /* asks the store whether it answers */
    uint64_t store_seen_ms;
    int64_t store_revision; /* the newest that it told then */
    struct probe *probe_call; /* under way, or NULL */
    bool closing, leaving;
    struct list usage_readers; /* usage.c: who still has agents to ask; they take turns */
    size_t usage_asks;         /* under way for all of them */
    size_t caches_open, ops_open;
    struct deferred finish;
    void (*closed)(void *arg);
    void *closed_arg;
};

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
struct metadata_stream;

struct api_request {
    struct apiserver *api;
    struct http_exchange *x; /* NULL: answered, or the client left */
    struct list link;
    struct route route;
    struct registry_entry *entry; /* of route.kind; NULL: there is none */
    bool looked;                  /* definitions of other replicas were waited for */
    void (*after_look)(struct api_request *r);
    struct user user;
    struct asked asked;             /* what others were asked about it */
    struct browser_token browser_token;
    struct answer_wait answer_wait; /* for the one that a decision lacked */
    struct audit_event *audit;      /* what is logged of it; NULL: nothing */
    struct flow_ticket *flow;   /* its place among the others; NULL: it has not come to that, or has none */
    struct fair_claim share;    /* of the open requests */
    bool head_only;             /* the HTTP server has not waited for its body */
    struct accepted accept;
    bool pod_network; /* of struct ruling */
    struct failure failure;
    struct json_doc *doc;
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
    struct metadata_stream *metadata;
};

/* Finds the kind that the route names, as it is served now. */
void request_find_kind(struct api_request *r);
void api_set_begins(struct registry *registry); /* struct registry_entry's `begin` */
void request_set_kind(struct api_request *r, const struct kind *k); /* a built-in one, whatever the path says */
struct watch_cache *api_cache(struct apiserver *a, struct registry_entry *e); /* begins when somebody asks for it */
struct watch_cache *request_cache(const struct api_request *r); /* in the version asked for */
struct watch_cache *
stored_cache(const struct api_request *r); /* in the version that is stored: what writes decide on */

/* Answers. Each ends the request's part in the exchange. */
void request_answer(struct api_request *r, int status, const char *content_type, struct slice body);
void request_answer_bytes(struct api_request *r, int status, struct bytes *json);
/* 200 with an entity tag made of `hash`, or 304 when the client has that one. */
void request_answer_tagged(struct api_request *r, const char *content_type, struct slice body, uint64_t hash);
void request_fail(struct api_request *r); /* from r->failure */
/* The latest decision about who this is or may what lacked an answer: the request begins anew once it has come, and true is
 * returned. Whoever refuses through request_fail need not ask. */
bool request_decides_again(struct api_request *r);
/* There are too many: nothing was done yet, so the client may ask the same again in a second. */
void request_fail_crowded(struct api_request *r, enum limit which);
int request_fail_with(struct api_request *r, int code, const char *format, ...) PRINTF_ARGS(3, 4);
/* Admission refuses what the request does to the object: sets the failure and returns its code, but answers nothing yet. */
int request_forbid(struct api_request *r, struct slice name, const char *format, ...) PRINTF_ARGS(3, 4);
void request_fail_store(struct api_request *r, int status, const struct err *why);
/* Whether the store has given the object that was asked for; if not, the request has failed. */
bool request_found(struct api_request *r, const struct store_call *call, int status, const struct err *why, struct slice name);
/* A cache that did not become as new as it had to be: the store does not answer. */
void request_fail_wait(struct api_request *r, int status);
void request_fail_too_new(struct api_request *r, int64_t wanted, int64_t have);
/* Stored bytes without resourceVersion, in the version of `k` and the format asked for. */
void request_answer_object(struct api_request *r, int status, const struct kind *k, struct slice stored,
                           int64_t revision);
/* Calls `then` with the stored object, at once unless the conversion webhook first has to turn it into version `k`.
 * If that fails, the request fails instead. */
typedef void request_converted_fn(struct api_request *r, struct slice object, int64_t revision);
void request_convert(struct api_request *r, const struct kind *k, struct slice stored, int64_t revision,
                     request_converted_fn *then);
void request_begin_stream(struct api_request *r, const char *content_type);
/* Another server's answer begins: its status and headers as they are given. Ended with request_end_stream. */
void request_begin_relay(struct api_request *r, int status, const struct http_header *headers, size_t n);
/* As above, for a long answer: compressed when the client takes it so. It is then written with request_write. */
void request_begin_long(struct api_request *r, const char *content_type);
void request_write(struct api_request *r, struct slice piece, bool last);
void request_end_stream(struct api_request *r, bool clean);
/* As http_upgrade: with 0 the request is over, and the connection is the tunnel's. */
int request_upgrade(struct api_request *r, const struct http_header *headers, size_t n, struct http_tunnel *t);

/* The same, but the request goes on, over `next`, whose ops are set: its stream has begun. */
int request_upgrade_to(struct api_request *r, const struct http_header *headers, size_t n, struct http_tunnel *t,
                       struct http_exchange *next);

/* Value of a query parameter, copied into `out` (terminated); false when absent. */
bool request_query(const struct api_request *r, const char *name, struct buf *out);
/* A decimal parameter: absent gives `fallback`; ERR_BAD_REQUEST is set in the failure. */
int request_query_int(struct api_request *r, const char *name, int64_t fallback, int64_t *ret);
/* timeoutSeconds of a watch. Without it they end at different times, so that not all clients come back at once. */
int request_query_watch_timeout(struct api_request *r, uint64_t *ret_ms);

/* resourceVersion: absent gives 0; a read and a watch refuse what is no number in different words. */
int request_query_revision(struct api_request *r, bool watch, int64_t *ret);

/* Something else is over for which r->ops was raised, so that the request stayed. */
void request_let_go(struct api_request *r);
struct store_op *request_op(struct api_request *r,
                            void (*done)(struct api_request *, struct store_call *, int, const struct err *));
/* On nobody's behalf; not called when the apiserver closes. */
struct store_op *own_op(struct apiserver *a,
                        void (*own)(struct apiserver *, struct store_call *, int, const struct err *));
void request_wait(struct api_request *r, struct watch_cache *c, int64_t revision, uint64_t timeout_ms,
                  void (*after)(struct api_request *, int));
void request_wait_fresh(struct api_request *r, struct watch_cache *c, void (*after)(struct api_request *, int));

/* namespace/name of the route as the cache and, with its prefix, the store know it. */
void request_key(const struct api_request *r, struct slice name, struct buf *out);
void store_key(const struct kind *k, struct slice namespace, struct slice name, struct buf *out);

/* The verbs: read.c, watch.c, write*.c, log.c, discovery.c. */
void read_get(struct api_request *r);
void read_list(struct api_request *r);
int list_options_invalid(struct api_request *r, const char *field,
                         const char *detail); /* 422 of ListOptions: Forbidden */
void watch_begin(struct api_request *r);
/* metadata.c: that of all custom resources, in one stream. */
void metadata_begin(struct api_request *r);
void metadata_free(struct metadata_stream *s);
void metadata_definitions_changed(struct apiserver *a);
void watch_frames_make(struct apiserver *a);
void watch_frames_free(struct apiserver *a);
void write_begin(struct api_request *r);
/* write_connect.c: goes on with `next` if policies and webhooks let the connection be made. */
void admit_connection(struct api_request *r, void (*next)(struct api_request *r));
void log_begin(struct api_request *r);
void components_begin(struct api_request *r); /* components.c: how the parts of the control plane are */
void usages_begin(struct api_request *r);     /* usage.c: what nodes and pods use */
void connect_begin(struct api_request *r);    /* connect.c: exec, attach, portforward */
void proxy_begin(struct api_request *r);      /* proxy.c */
/* The same, for a path that an aggregated server is in charge of (proxy/extension.h). */
struct extension;
struct extensions;
void extensions_print_metrics(const struct apiserver *a, struct buf *out); /* their availability */
void extension_begin(struct api_request *r, const struct extension *e);
void review_begin(struct api_request *r);     /* bodies that are answered and never stored */
/* Questions about an object (route.about): blockers.c, changes.c. */
void blockers_begin(struct api_request *r);
void changes_begin(struct api_request *r);
/* The request has left `object` (of its document) there, though it is to be deleted: notes why, if that will not pass by
 * itself, then calls `after`, perhaps at once. `again`: it was being deleted before, and everything is told. */
void blockers_warn(struct api_request *r, const struct json *object, bool again, void (*after)(struct api_request *r));
void blockers_free(struct blockers *b);
void changes_free(struct changes *c);
bool discovery_answer(struct api_request *r); /* false: not its path */
/* openapi_serve.c: documents made once, the first time they are asked for or a moment after the start. */
struct openapi_cache *openapi_cache_new(struct env *env);
void openapi_cache_free(struct openapi_cache *c);
bool openapi_answer(struct api_request *r, struct slice path); /* false: no such document */
void list_free(struct list_stream *l);
void watch_free(struct watch_stream *w);
void write_free(struct write *w);
void webhooks_cancel(struct apiserver *a); /* webhooks.c: the calls under way end soon */
void log_free(struct log_stream *l);
void connection_free(struct connection *c);
void proxy_free(struct proxying *p);
void components_leave(struct components *c); /* the request goes; what is under way ends by itself */
void usages_leave(struct usages *u);         /* the same */

struct slice request_content_type(const struct api_request *r); /* without parameters; empty when there is none */
/* proxy/converter.c: asks the webhook of `c->from`. */
void conversion_start(struct apiserver *a, struct conversion *c);
void conversions_cancel(struct apiserver *a); /* those under way end soon */
/* body.c: the body by its content type, as a tree in r->doc; the failure is set. The first only reads it, `t` for
 * protobuf and the complaint; the second also wants it to be of that kind. */
int request_body_tree(struct api_request *r, const struct type *t, struct json **ret);
int request_parse_body(struct api_request *r, const struct kind *k, struct json **ret);

#define SELF_USER "system:apiserver"
/* A request of the apiserver to itself, as SELF_USER. One at a time per struct; `done` runs exactly once unless
 * the apiserver closes first. Embedded; self_release at the end. */
struct self_call {
    struct http_exchange exchange;
    struct apiserver *api;
    struct net_peer peer;
    struct http_header headers[2];
    struct buf path, body;
    const char *query, *content_type; /* NULL: none, and JSON */
    bool open;
    void (*done)(struct self_call *c, int http_status, struct slice body);
};
void self_init(struct self_call *c, struct apiserver *a, void (*done)(struct self_call *, int, struct slice));
void self_send(struct self_call *c, const char *method); /* path and body are set */
void self_release(struct self_call *c);

/* bootstrap.c: namespaces, roles and bindings that every cluster has, and the Service `kubernetes`. */
void bootstrap_start(struct apiserver *a);
void bootstrap_stop(struct apiserver *a);
void bootstrap_free(struct bootstrap *b);
/* masters.c: which apiservers are alive, and the endpoints of the Service `kubernetes`. */
void masters_start(struct apiserver *a);
void masters_service_address(const struct apiserver *a, char ret[IP_TEXT_MAX]); /* of that Service */
/* flow_status.c: the condition Dangling of flow schemas, from when what every cluster has is there. */
void flow_status_start(struct apiserver *a);
void flow_status_stop(struct apiserver *a);
void flow_status_free(struct flow_status *s);
/* escalation.c: 0, or ERR_FORBIDDEN when a role or binding would grant what the user does not hold. */
int escalation_check(struct api_request *r, const struct json *object, const struct json *old);
/* node_restriction.c: 0, or ERR_FORBIDDEN when a node writes what is not its own. `object` NULL: `old` is deleted; `old` NULL:
 * `object` is made. Of other users, 0. */
int node_restriction_check(struct api_request *r, const struct json *object, const struct json *old);
/* Whether a node may have the token that it asks for: it is bound to a pod of its own. */
int node_restriction_token(struct api_request *r, const struct json *token_request);
/* definitions.c: definitions of custom resources, what they serve and what is done for them. */
void definitions_start(struct apiserver *a);
void definitions_stop(struct apiserver *a);
void definitions_free(struct definitions *s);
/* True: what the request asks for may have been defined through another replica a moment ago; `after` is called once that is known.
 * False: there is nothing to wait for. */
bool definitions_may_have(struct api_request *r, void (*after)(struct api_request *r));
/* Every definition up to this revision is served as it says; 0: that is being done. */
int64_t definitions_served(const struct apiserver *a);
/* extensions.c: aggregated servers, whether they are available, and what they serve. */
void extensions_start(struct apiserver *a);
void extensions_stop(struct apiserver *a);
void extensions_free(struct extensions *s);
/* Who is in charge of a path, borrowed; NULL: this server. */
const struct extension *extensions_find(const struct apiserver *a, struct slice path);
/* All of them, the highest rank first, borrowed: at most EXTENSIONS_MAX. */
size_t extensions_list(const struct apiserver *a, const struct extension **ret);
/* expiry.c */
void expiry_start(struct apiserver *a);
void expiry_free(struct apiserver *a);
/* old_events.c: removes events that hang on no lease when their time is over. */
void old_events_start(struct apiserver *a);
void old_events_stop(struct apiserver *a);
void old_events_free(struct old_events *o);
/* compaction.c: has the store forget versions of objects that are older than `age_ms` (0: none), but for the newest `keeps`
 * of a small store. */
void compaction_start(struct apiserver *a, unsigned age_ms, int64_t keeps);
void compaction_stop(struct apiserver *a);
void compaction_free(struct compaction *c);
/* claims.c: compares claims with their objects, from when the caches are whole. */
void claims_start(struct apiserver *a);
void claims_stop(struct apiserver *a);
void claims_free(struct repair *p);
/* unserved_events.c: of a new object that has no effect yet an event tells so. */
void unserved_events_start(struct apiserver *a);
void unserved_events_free(struct unserved_events *u);
void masters_stop(struct apiserver *a);
void masters_free(struct masters *m);

/* Query of lists and watches: namespace, selectors. Released by the caller. */
int request_selection(struct api_request *r, struct selection *ret);
void selection_release(struct selection *s);

/* format.c: an object's bytes (with resourceVersion) in a format; one row of a Table. */
void format_object(const struct kind *k, enum event_format format, struct slice json, int64_t wall_ms, bool columns,
                   struct buf *out);
void format_row(const struct kind *k, enum event_format format, struct slice json, int64_t wall_ms, struct buf *out);
void format_partial(struct slice json, const struct json *tree, struct buf *out);

#endif
