/* The devices of pods: those of device plugins, and those of ResourceClaims (dynamic resource allocation). The pod
 * workers call it, and nodeagent.c puts its resources into the Node's status. It also serves the pod resources API.
 * What a pod holds is recorded on disk before it is used, so it survives restarts of the agent and of the plugins. */
#ifndef NODEAGENT_DEVICE_DEVICES_H
#define NODEAGENT_DEVICE_DEVICES_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "nodeagent/host/plugin_registry.h"
#include "nodeagent/pod/pod_spec.h"

struct devices;

struct devices_options { /* all of it outlives the devices */
    struct env *env;
    struct kube_client *client;
    struct plugin_registry *registry; /* is closed before devices_close */
    const char *node, *root, *self;
    /* Resources, health or drivers have changed, or devices became free. Never inside a call. */
    void (*changed)(void *arg);
    bool (*is_leaving)(void *arg, const char *uid);          /* the pod will soon release its devices */
    const struct pod *(*next_pod)(void *arg, size_t *index); /* iterates over the active pods, from 0 */
    void *arg;
};

struct devices_call {
    const struct pod *pod;                                                   /* borrowed until `done` */
    size_t index;                                                            /* for devices_edit: of the container */
    bool runtime_has_cdi;                                                    /* for devices_edit */
    void (*done)(struct devices_call *c, int status, const struct err *why); /* once, never inside a call */
    void *data;                                                              /* for the caller's use */

    const char *reason;   /* a literal, for the Event of a failure */
    struct json_doc *doc; /* holds `edits`; the caller frees it */
    /* The result of devices_edit. Every member is optional:
     *   "env": ["NAME=value"], "annotations": {}   from device plugins
     *   "mounts", "devices"                        likewise, as in ContainerAllocateResponse
     *   "cdi_devices": ["vendor.com/class=name"]   for a runtime with CDI
     *   "cdi": {}                                  for any other: the `containerEdits` of those devices */
    struct json *edits;
    void *impl;
};

struct devices *devices_new(const struct devices_options *o);
void devices_close(struct devices *d, void (*closed)(void *arg), void *arg); /* after the last `done`; frees it */

/* Before the sandbox: allocates from device plugins and prepares claims. ERR_INVALID: the pod must be rejected. Retry
 * after any other error. What has succeeded is held until devices_unprepare. */
void devices_prepare(struct devices *d, struct devices_call *c);
/* Before each start of a container. ERR_INVALID: a plugin or a claim is not ready for it. */
void devices_edit(struct devices *d, struct devices_call *c);
void devices_unprepare(struct devices *d, struct devices_call *c); /* after the pod's processes have exited */
void devices_cancel(struct devices_call *c);                       /* `done` follows soon */

bool devices_holds(const struct devices *d, const char *uid);
const char *devices_next_holder(const struct devices *d, size_t *index); /* UIDs; start with 0; NULL at the end */

/* {"capacity": {RESOURCE: "2"}, "allocatable": {…}} for all resources of device plugins. */
struct json *devices_resources(const struct devices *d, struct json_doc *doc);
/* {CONTAINER: its allocatedResourcesStatus}. NULL: the pod holds nothing. */
struct json *devices_health(const struct devices *d, const struct pod *p, struct json_doc *doc);

#endif
