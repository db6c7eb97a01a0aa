/* The state of one API server, which apiserver.c creates and all directories above this one use. */
#ifndef APISERVER_REQUEST_SERVER_H
#define APISERVER_REQUEST_SERVER_H

#include "apiserver/cache/converter.h"
#include "apiserver/cache/kept_items.h"
#include "apiserver/cache/registry.h"
#include "apiserver/fields/limits.h"
#include "apiserver/kinds/network/service_networks.h"
#include "apiserver/request/counts.h"
#include "apiserver/verbs/admission/facts.h"
#include "common/closing.h"
#include "common/env/env.h"
#include "common/env/http.h"
#include "common/env/loop_calls.h"
#include "common/fair_share.h"
#include "common/mem.h"
#include "common/metrics.h"
#include "common/rate_limit.h"
#include "raftstore/client.h"

#define SELF_USER "system:apiserver" /* sender of the API server's requests to itself */

struct answer_wait;
struct api_request;
struct apiserver;

/* Sent as response headers; each may be NULL. */
struct response_ids {
    const char *audit, *flow_schema, *priority_level;
};

/* The only calls that go up the order of the directories, besides `converter`. core.c implements them. */
struct api_hooks {
    /* For the audit log and flow control. */
    void (*ids)(const struct api_request *r, struct response_ids *ret);
    void (*responded)(struct api_request *r, int status, struct slice body);
    void (*stream_began)(struct api_request *r, int status);
    void (*stream_wrote)(struct api_request *r, size_t bytes);
    void (*release_seats)(struct api_request *r); /* may be repeated */
    bool (*wants_job)(struct api_request *r, size_t weight);
    void (*queue_job)(struct api_request *r, size_t weight);
    /* Starts a request again: the webhook response that it lacked has arrived, or its basis has changed. */
    void (*restart)(struct answer_wait *w);

    void (*handle)(struct apiserver *a, struct http_exchange *x); /* api_handle */
    void (*bootstrapped)(struct apiserver *a);
    void (*definitions_changed)(struct apiserver *a);
};

struct api_metrics {
    struct metric *seconds, *watches, *watch_events, *watch_cuts, *store_seconds, *conflicts, *webhooks, *restarts;
    struct limit_metrics limits;
};

struct apiserver {
    struct env *env;
    struct loop_calls calls;
    const struct api_hooks *hooks;
    struct siblings *siblings; /* the processes of this server (common/siblings.h); NULL: there is only one */
    struct scrapes *scrapes;   /* requests for /metrics that wait for them; NULL likewise */
    struct store_client *store;
    struct tls *kubelet_tls, *unverified_kubelet_tls, *store_tls;
    struct pod_routes *pod_routes; /* NULL: pods are reached directly */
    struct reverse_tunnels *reverse_tunnels;
    struct tls *any_tls; /* for proxied https requests, whose certificates are not verified */
    const char *advertise, *client_ca;
    const char *issuer, *audiences, *jwks_uri; /* as in apiserver_options */
    bool extends_tokens;
    const struct default_tolerations *tolerations;
    const char *component_metrics;                    /* apiserver/proxy/component_metrics.h */
    const char *archive_directory, *archive_key_file; /* NULL: writes record no author */
    struct rate_limit automatic_authors;              /* write/write_author.c */
    struct rate_limit rejection_lines;                /* auth/credentials.c */
    size_t unlogged_rejections;                       /* since the last such line */
    struct service_networks service_networks;
    uint64_t service_cidr_changes;      /* change count of the ServiceCIDR cache when its ranges were read */
    const struct jwt_key *token_key;    /* NULL: no tokens */
    const struct auth_settings *auth;   /* NULL: the defaults */
    struct auth_servers *auth_servers;  /* external token issuers and authorization webhooks */
    struct webhook *token_webhook;      /* NULL: none */
    uint64_t plugins;                   /* the enabled admission plugins */
    struct admission_config *admission; /* their settings; NULL: the defaults */
    unsigned bookmark_ms, repair_ms;
    struct fair_pool request_shares, node_stream_shares, term_shares;
    size_t delete_collection_max;
    struct registry *registry;             /* every kind that is served, and its cache */
    struct watch_cache *caches[KINDS_MAX]; /* one for each of the built-in kinds, by kinds_index; NULL: never stored */
    struct definitions *definitions;       /* CRDs */
    struct extensions *extensions;         /* aggregated servers */
    const char *proxy_certificate_file, *proxy_key_file; /* the client certificate for them; NULL: none */
    const char *proxy_ca;                                /* the front-proxy CA in PEM; NULL: none */
    struct mem_pool blocks;                              /* memory for requests' documents */
    struct list requests, ops;
    struct list quota_queues;     /* write_quota.c */
    struct list hook_calls;       /* admission webhook calls in flight */
    struct list conversions;      /* conversion webhook calls in flight */
    struct list metadata_streams; /* read/metadata.c */
    struct converter converter;
    struct snapshot *snapshot;           /* write/snapshot.h; NULL: no write has needed one */
    const struct map *damaged_guards[9]; /* write/write_damaged.c looks them up once */
    size_t request_count;
    struct metrics *metrics;
    struct bytes *event_heads[EVENT_TYPES], *event_end; /* around an object in a watch: watch_frames_make */
    struct kept_items kept_items;
    struct api_metrics count;
    struct request_counts request_counts;
    struct bootstrap *bootstrap;         /* NULL after the bootstrap */
    struct crd_services *crd_services;   /* NULL: not yet bootstrapped */
    struct flow_status *flow_status;     /* NULL: not yet bootstrapped */
    struct policy_status *policy_status; /* likewise */
    struct cluster_release release;
    struct release_record *release_record; /* cluster/release.c */
    struct migration *migration;
    struct service_cidrs *service_cidrs; /* NULL until the bootstrap is complete, as the next two */
    struct ip_addresses *ip_addresses;
    struct identity *identity;
    struct masters *masters; /* NULL: no address to advertise */
    unsigned event_ttl_ms;
    struct expiry *expiry;         /* store leases that Events are attached to */
    struct old_events *old_events; /* NULL until the bootstrap is complete */
    struct repair *repair;         /* repairs Service allocations; NULL until the bootstrap is complete */
    struct unsupported_events *unsupported_events;
    struct compaction *compaction; /* compacts the store's history; NULL: disabled */
    struct authorizer *authorizer;
    struct audit *audit; /* NULL: nothing is logged */
    struct flow *flow;   /* priority and fairness */
    struct openapi_cache *openapi;
    bool bootstrapped;
    struct vault *vault; /* NULL: nothing is encrypted */
    struct store_monitor *store_monitor;
    uint64_t store_seen_ms; /* when a quorum last responded */
    int64_t store_revision; /* at the last probe; 0: none has succeeded */
    bool store_lost;        /* no member with a leader is reachable, so the caches may miss changes */
    bool closing, leaving;
    struct list usage_readers;   /* usage.c: requests that still have agents to call, served round robin */
    size_t usage_asks;           /* their calls in flight */
    struct map usage_slow_nodes; /* name → struct adaptive_timeout */
    size_t caches_open, ops_open;
    int64_t events_room; /* the bytes that are left for the caches' recent events */
    struct deferred finish;
    struct closing close;
};

#endif
