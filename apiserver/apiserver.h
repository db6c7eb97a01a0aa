/* The apiserver as a component: a request core over watch caches and the store. Knows no sockets: whoever has an
 * exchange (the HTTP front, a test, a simulated client) hands it to api_handle. */
#ifndef APISERVER_APISERVER_H
#define APISERVER_APISERVER_H

#include "apiserver/fields/limits.h"
#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/env/http.h"
#include "common/env/loop_calls.h"
#include "common/uv/http_server.h"

#define ISSUER_DEFAULT "https://kubernetes.default.svc.cluster.local"

struct apiserver;
struct default_tolerations;
struct store_client;
struct tls;
struct jwt_key;
struct pod_routes;
struct admission_config;
struct audit;
struct auth_settings;
struct siblings;
struct vault;

struct apiserver_options {
    struct store_client *store;      /* borrowed; outlives the apiserver */
    struct siblings *siblings;       /* common/siblings.h: the processes of this server; NULL: it has one; borrowed */
    struct tls *store_tls;           /* how to reach each member of the store; NULL: plain TCP (tests); borrowed */
    struct tls *kubelet_tls;         /* how to reach node agents; NULL: plain HTTP (tests) */
    struct tls *unverified_kubelet_tls; /* the same for a log with insecureSkipTLSVerifyBackend */
    struct pod_routes *pod_routes;   /* apiserver/proxy/pod_routes.h; NULL: pods are reached directly; borrowed */
    const struct jwt_key *token_key; /* signs and proves tokens of service accounts; NULL: none; borrowed */
    const struct auth_settings *auth; /* apiserver/auth/settings.h; NULL: all as it is by default; borrowed */
    struct vault *vault;             /* apiserver/encryption/vault.h, of the store's client; NULL: nothing is encrypted; borrowed */
    struct audit *audit;             /* apiserver/audit/audit.h; NULL: nothing is logged; borrowed */
    const char *issuer;              /* of tokens, with commas; the first is for new ones; NULL: ISSUER_DEFAULT; borrowed */
    const char *audiences;           /* of this API, with commas; NULL: the issuers; borrowed */
    const char *jwks_uri;            /* NULL: below the first issuer; borrowed */
    bool exact_token_lifetime;       /* a pod's default token is not extended to a year */
    const char *node_ports;          /* "30000-32767"; NULL: that */
    const struct default_tolerations *tolerations; /* NULL: TOLERATION_SECONDS; borrowed */
    const char *advertise;           /* "host:port" that others reach this replica by; NULL: unknown; borrowed */
    const char *component_metrics;   /* apiserver/proxy/component_metrics.h; NULL: none; borrowed */
    const char *archive_directory, *archive_key_file; /* NULL: writes record no author; borrowed */
    const char *service_networks;    /* "10.96.0.0/16,fd00:10:96::/112": of the addresses of Services; NULL: the first */
    const char *client_ca;           /* PEM of who vouches for clients, told to extension servers; NULL: nobody; borrowed */
    const char *proxy_ca;            /* the same, of who vouches for front proxies */
    /* What aggregated servers know this one by, with a key; NULL: it shows nothing; borrowed. */
    const char *proxy_certificate_file, *proxy_key_file;
    unsigned bookmark_ms;            /* 0: once a minute */
    struct loop_calls calls;         /* required if the env has worker threads */
    size_t job_weight_min;           /* request/job.h: from which work always goes to a worker; 0: the default; 1: all */
    size_t events_bytes_max;         /* for the recent events of all resources together; 0: each has only its own limit */
    bool unfair;                     /* no priority levels: only these bounds */
    unsigned reads_max, mutations_max; /* under way, as Kubernetes' --max-requests-inflight; 0: 400 and 200; UINT32_MAX: none */
    size_t requests_max, delete_collection_max; /* other bounds than those of limits.h, for tests; 0: those */
    unsigned emulated_minor;         /* the version to serve; 0: that of the oldest master */
    bool strict_data;                /* the migration accepts no plaintext (cluster/migration.h) */
    unsigned event_ttl_ms;           /* events live so long after their last write; 0: an hour */
    unsigned repair_ms;              /* between two comparisons of claims with their objects; 0: three minutes */
    const char *enabled_plugins, *disabled_plugins; /* of admission, as Kubernetes' flags have them; NULL: the usual ones */
    struct admission_config *admission; /* apiserver/write/admission_config.h; NULL: the defaults; borrowed */
    unsigned compaction_ms;          /* how long the store keeps old versions of objects; 0: for ever */
    int64_t history_versions;        /* so many newest ones stay longer than twice that, while the store is small */
};

/* ERR_INTERNAL: the table of kinds is broken (named). ERR_BAD_REQUEST: an unknown plugin, or no networks. Begins to fill its caches at once. */
int apiserver_new(struct env *env, const struct apiserver_options *o, struct apiserver **ret, struct err *reterr);
/* Ends every open exchange, then calls `closed`; the memory is gone before it. */
void apiserver_close(struct apiserver *a, void (*closed)(void *arg), void *arg);

/* The request core: answers `x` once, now or later. */
void api_handle(struct apiserver *a, struct http_exchange *x);
/* struct http_server_options' `identify` and `on_head_only`. */
void api_identify(struct apiserver *a, const struct http_request *head, struct http_caller *ret);
void api_handle_head(struct apiserver *a, struct http_exchange *x);
bool api_is_patient(const struct http_exchange *x); /* its `is_patient` */
void api_front_limit(struct apiserver *a, enum http_server_limit which); /* met before a request is whole: counts it */

/* All caches are whole, the system namespaces exist and the store has answered lately. */
bool apiserver_ready(const struct apiserver *a);
/* Extension servers are told of these from now on, as of apiserver_options; borrowed. */
void apiserver_trust(struct apiserver *a, const char *client_ca, const char *proxy_ca);
void apiserver_wake(struct apiserver *a); /* a sibling has woken this process */
void apiserver_leave(struct apiserver *a); /* is ready no more, and serves on: clients go over to others meanwhile */

#endif
