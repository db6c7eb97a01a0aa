/* REST verbs against the apiserver tier, over the HTTP seam. Endpoints rotate on a connect error or 503; a read or a
 * delete is tried again, a write only where the answer proves that it was not carried out. */
#ifndef COMMON_KUBE_CLIENT_H
#define COMMON_KUBE_CLIENT_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/encoding/json.h"

struct kube_client;
struct tls;

#define KUBE_ENDPOINTS_MAX 9

struct kube_client_options {
    const char *const *endpoints; /* "https://10.0.0.1:6443" */
    size_t endpoint_count;
    struct tls *tls;              /* a reference is taken */
    const char *user_agent;       /* "keelson-scheduler" */
    size_t calls_max;             /* in flight for one namespace, without watches (call_queue.h); 0: any number */
};

struct kube_client *kube_client_new(struct env *env, const struct kube_client_options *o);
void kube_client_close(struct kube_client *c, void (*closed)(void *arg), void *arg); /* open calls end with ERR_CANCELED */
struct env *kube_client_env(struct kube_client *c);
/* Later writes commit only while the Lease has this holder and the acquireTime `since`. Writes of the Lease are exempt. */
void kube_client_lead(struct kube_client *c, const char *namespace, const char *lease, const char *holder, struct slice since);
/* `fenced` is called when a write of the current term is refused for that reason. NULL: nothing is called. */
void kube_client_on_fenced(struct kube_client *c, void (*fenced)(void *arg), void *arg);

/* Informers count themselves here, so that the elector knows whether this process sees changes. */
struct kube_informer_counts {
    size_t all, failing;
};
struct kube_informer_counts *kube_client_informers(struct kube_client *c);
/* Whether the API server on this process's host has lost the store (own_server.h). The elector then yields. */
void kube_client_set_cut_off(struct kube_client *c, bool is_cut_off);
bool kube_client_is_cut_off(const struct kube_client *c);

enum kube_patch { KUBE_PATCH_MERGE, KUBE_PATCH_STRATEGIC, KUBE_PATCH_JSON, KUBE_PATCH_APPLY };

/* Answers with no more of each object than its metadata. */
#define KUBE_METADATA "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
#define KUBE_METADATA_LIST "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1"

struct kube_call {
    /* status: 0 for 2xx, else the ERR_* of the answer's Status reason, with its message in `why`; ERR_CONNECT, ERR_TIMEOUT.
     * `body` is the answer's JSON text, borrowed for the call. */
    void (*done)(struct kube_call *call, int status, struct slice body, const struct err *why);
    void *data;
    const char *accept;    /* borrowed; NULL: application/json */
    unsigned timeout_ms;   /* of each attempt; 0: it waits while its server shows signs of life */
    bool gives_up;         /* a time-out is told at once, not tried again */
    bool is_urgent;        /* it waits in no queue, and if it fails, watches without heartbeats leave that server */
    unsigned attempts_max; /* 0: 20 */
    size_t body_bytes_max; /* of the answer, else ERR_TOO_LARGE; 0: HTTP_BODY_MAX */
    struct buf *answer;    /* while `done` runs: what `body` is in, which may be taken away whole */
    const char *as_node;   /* "system:node:NAME": asks as that node, for who may impersonate it; borrowed; NULL: as itself */
    void *impl;
};

/* `path` is the whole path with query ("/api/v1/namespaces/default/pods/web-0"); path and body are copied. */
void kube_get(struct kube_client *c, struct kube_call *call, const char *path);
void kube_create(struct kube_client *c, struct kube_call *call, const char *path, struct slice body);
void kube_update(struct kube_client *c, struct kube_call *call, const char *path, struct slice body);
void kube_patch(struct kube_client *c, struct kube_call *call, const char *path, enum kube_patch type, struct slice body);
void kube_delete(struct kube_client *c, struct kube_call *call, const char *path, struct slice options);
void kube_cancel(struct kube_client *c, struct kube_call *call); /* done follows with ERR_CANCELED */

/* A watch stream: lines of JSON events. Ends with `closed`; the caller decides what to do then (see informer.h).
 * A refused watch is tried on each endpoint. One whose server is silent ends with ERR_TIMEOUT (common/kube/heartbeat.h). */
struct kube_stream {
    /* `object` is JSON text that nobody has checked yet. */
    void (*on_event)(struct kube_stream *s, struct slice type, struct slice object);
    void (*accepted)(struct kube_stream *s); /* once, before any event; up to 12 s late without heartbeats; may be NULL */
    void (*closed)(struct kube_stream *s, int status, const struct err *why);
    void *data;
    const char *accept; /* borrowed; NULL: application/json */
    void *impl;
};
void kube_watch(struct kube_client *c, struct kube_stream *s, const char *path);
void kube_watch_stop(struct kube_client *c, struct kube_stream *s);

#endif
