/* Shared by the files of this directory: the state behind devices.h, and the task that carries out one call. */
#ifndef NODEAGENT_DEVICE_DEVICES_PARTS_H
#define NODEAGENT_DEVICE_DEVICES_PARTS_H

#include "common/closing.h"
#include "nodeagent/device/device_messages.h"
#include "nodeagent/device/device_plugins.h"
#include "nodeagent/device/device_records.h"
#include "nodeagent/device/device_rules.h"
#include "nodeagent/device/devices.h"
#include "nodeagent/device/dra_drivers.h"
#include "nodeagent/host/grpc_listener.h"

struct devices {
    struct devices_options o;
    struct device_records records;
    struct device_plugins *plugins;
    struct dra_drivers *drivers;
    struct grpc_listener *pod_resources; /* NULL: it could not be opened */
    struct map prepared;                 /* UIDs of the claims that this process has prepared */
    struct list tasks;
    struct timer notice; /* limits the rate of `changed` */
    uint64_t noticed_ms;
    struct closing close;
    unsigned open_parts; /* while closing */
};

enum device_wait { DEVICE_RUNS, DEVICE_FOR_LOCK, DEVICE_FOR_API, DEVICE_FOR_PLUGIN, DEVICE_FOR_HELPER };

struct device_task {
    struct devices *devices;
    struct devices_call *call;
    const struct pod *pod;
    struct list link;
    struct deferred deferred;
    void (*next)(struct device_task *t); /* the step after the current wait */
    enum device_wait waits_for;
    const char *lock; /* a resource or a claim's UID, which it holds or waits for; NULL: none */
    bool canceled;
    int status; /* result of the last request, and finally of the call */
    struct err why;
    const struct json *response; /* result of the last request */

    struct json_doc *doc; /* holds the trees and texts of the task */
    struct json *work;    /* what is left to do: a list */
    struct json *item;    /* the current element of it */
    size_t driver;        /* index in the current claim's drivers */
    struct device_choice choice;
    struct kube_call kube;
    struct grpc_query query;
    struct proc_run run;
};

typedef void device_step_fn(struct device_task *t);

/* Each step ends with one of these calls. `next` is skipped after a cancellation. */
void device_task_then(struct device_task *t, device_step_fn *next);
void device_task_lock(struct device_task *t, const char *key, device_step_fn *next); /* gives up any other lock */
void device_task_query(struct device_task *t, const char *socket, const struct grpc_method *method,
                       const struct json *request, unsigned timeout_ms, device_step_fn *next);
void device_task_get(struct device_task *t, const char *path, device_step_fn *next);
void device_task_run(struct device_task *t, const char *const *argv, device_step_fn *next); /* which prints JSON */
void device_task_finish(struct device_task *t, int status);                                 /* an error is in `why` */

void device_task_unlock(struct device_task *t);
bool device_task_take(struct device_task *t); /* moves the first of `work` to `item`; false: there is none */
const struct json *device_task_record(const struct device_task *t); /* NULL: the pod holds nothing */
void devices_changed(void *devices);

/* The first steps, in plugin_steps.c and claim_steps.c. */
device_step_fn plugin_steps_allocate, plugin_steps_edit, plugin_steps_release, claim_steps_prepare, claim_steps_release;

extern const struct grpc_handler pod_resources_handlers[]; /* device_status.c; their argument is the devices */

#endif
