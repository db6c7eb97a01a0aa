/* The state and functions that the files of cri/ share. */
#ifndef NODEAGENT_CRI_PARTS_H
#define NODEAGENT_CRI_PARTS_H

#include "common/closing.h"
#include "common/list.h"
#include "nodeagent/runtime/runtime_counts.h"
#include "nodeagent/cri/cri.h"
#include "nodeagent/cri/messages.h"
#include "nodeagent/runtime/runtime_work.h"

#define CRI_RETRY_MS 1000

struct cri_monitor;
struct cri_images;

/* A background request: no caller waits for it, and closing the runtime cancels it. */
struct cri_query {
    void (*done)(struct cri_query *q, int status, const struct err *why); /* as in grpc_query; never after close */
    struct grpc_query query;
    struct runtime_cri *rt; /* set while in flight; node.c owns the fields from here on */
    struct list link;
};

struct runtime_cri {
    struct env *env;
    struct runtime_place place;
    char *socket, *image_socket, *node;
    char *default_handler; /* "": the runtime's own default */
    char *cgroupfs_root, *slice_root;
    const char *cgroup_root; /* one of these two, by the runtime's cgroup driver */
    struct credential_providers *providers;
    struct runtime_events events;
    void (*changed)(void *arg);
    unsigned request_ms; /* timeout of requests that should return immediately */
    struct list watches, calls, streams, questions;
    struct runtime_counts counts;
    struct cri_monitor *monitor;
    struct cri_images *images;
    struct cri_query layers;
    uint64_t layers_age_ms; /* the age of the oldest measurement in the last response */
    uint64_t layers_at_ms;  /* monotonic time of the last request for them */
    struct closing close;
    struct deferred closing;
};

/* A container or sandbox that is believed to be running. */
struct cri_watch {
    struct runtime_cri *rt;
    struct list link;
    char *uid, *container; /* container NULL: the sandbox */
    char *id, *directory, *image;
    unsigned attempt;
    struct proc_watch process; /* pid 0: not watched */
    bool gone;                 /* its process has exited */
    struct timer timer;
    struct cri_query status, stop;
    int wanted, sent;                   /* signals; 0: none */
    bool over;                          /* the exit was reported; it is being removed */
    uint64_t layer_bytes, layer_inodes; /* last reported size of the writable layer */
    struct runtime_usage usage;         /* as last reported */
};

/* watch.c */
/* `pid` 0: not known. Texts are copied. */
struct cri_watch *cri_watch_new(struct runtime_cri *rt, const struct runtime_found *f, const char *id,
                                const char *directory, int pid);
struct cri_watch *cri_watch_find(const struct runtime_cri *rt, const char *uid, const char *container);
bool cri_watch_any(const struct runtime_cri *rt, const char *uid);
void cri_watch_stop(struct cri_watch *w, int signal); /* retries until the container has exited */
void cri_watch_poll(struct cri_watch *w);             /* queries the status now, because an exit is expected */
void cri_watch_free(struct cri_watch *w);
/* Operations of struct runtime_ops. */
int runtime_cri_recover(void *impl, void (*found)(void *arg, const struct runtime_found *f), void *arg,
                        struct err *reterr);

/* In cri.c. Completes the calls that wait for a pod's containers to exit, if none is watched any more. */
void runtime_cri_stop_waits_check(struct runtime_cri *rt, const char *uid);

/* node.c */
void cri_query_start(struct runtime_cri *rt, struct cri_query *q, const struct grpc_method *method,
                     const struct json *request, unsigned timeout_ms);
static inline bool cri_query_open(const struct cri_query *q) { return q->rt != NULL; }
void cri_query_cancel(struct cri_query *q); /* harmless if it is not in flight */
const char *runtime_cri_socket(const struct runtime_cri *rt, const struct grpc_method *method);
struct cri_monitor *cri_monitor_new(struct runtime_cri *rt, const struct netns_options *network);
void cri_monitor_free(struct cri_monitor *m);
bool cri_monitor_knows(const struct cri_monitor *m);                    /* the runtime's status is known */
bool cri_monitor_is_starting(const struct cri_monitor *m);              /* it has no result yet, not even a failure */
bool cri_monitor_heard(const struct cri_monitor *m, uint64_t since_ms); /* it has responded since that monotonic time */
const char *cri_monitor_sandbox_image(const struct cri_monitor *m);     /* "": the runtime pins it */
/* The process ID in the `info` of a status; 0: the runtime does not report it. */
int cri_info_pid(const struct json *response);
struct json *cri_by_id(struct json_doc *d, const char *id); /* {"id": id, "verbose": true} */

/* images.c */
struct cri_images *cri_images_new(struct runtime_cri *rt, unsigned high_percent, unsigned low_percent);
void cri_images_free(struct cri_images *i);
void cri_images_used(struct cri_images *i, const char *id); /* marks the image as used now */
/* Formats "REPOSITORY@sha256:…" for an image from ImageStatus that a container refers to as `name`; "": it was not
 * pulled. */
void cri_image_digest_ref(const struct json *image, const char *name, char ret[IMAGE_DIGEST_REF_SIZE]);
void cri_images_changed(struct cri_images *i); /* schedules a new listing */

/* stream.c */
void runtime_cri_stream_start(void *impl, struct runtime_stream *s);
void runtime_cri_stream_write(struct runtime_stream *s, struct slice bytes);
void runtime_cri_stream_input_end(struct runtime_stream *s);
void runtime_cri_stream_pause(struct runtime_stream *s, bool paused);
void runtime_cri_stream_resize(struct runtime_stream *s, unsigned width, unsigned height);
void runtime_cri_stream_cancel(struct runtime_stream *s);

#endif
