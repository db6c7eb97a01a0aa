/* Posts Events about pods and the node. An event that repeats raises the count of the one posted before, or creates
 * that one again if it has expired. Losing one is allowed: the queue is bounded, and what the API refuses is dropped
 * with a log line. The Events of one subject are sent in order. Each namespace has its share of the calls and of the
 * queue, because its webhook may hang. */
#ifndef NODEAGENT_EVENTS_H
#define NODEAGENT_EVENTS_H

#include "common/base.h"
#include "common/kube/client/client.h"

#define EVENTS_QUEUED_MAX 512 /* a namespace gets half */
#define EVENTS_CALLS_MAX 8    /* of one namespace */
#define EVENTS_REMEMBERED_MAX 2048
/* A failing probe must not write to the API every second. These limit the repeats of one Event, and separately the new
 * messages with one subject and reason. */
#define EVENTS_BURST 25
#define EVENTS_REFILL_MS 300000

struct events;

struct events_subject {
    const char *kind; /* "Pod", "Node" */
    const char *namespace, *name, *uid; /* namespace "" for a Node */
    const char *field_path; /* "spec.containers{web}", or NULL */
};

struct events *events_new(struct env *env, struct kube_client *client, const char *component, const char *host);
void events_post(struct events *e, const struct events_subject *s, bool warning, const char *reason, const char *format, ...)
    PRINTF_ARGS(5, 6);
/* `annotations` is an object, or NULL. */
void events_post_annotated(struct events *e, const struct events_subject *s, bool warning, const char *reason,
                           const char *message, const struct json *annotations);
/* The Node as a subject. Its name stands for the UID until that is set; `kubectl describe` looks for both. */
struct events_subject events_node(const struct events *e);
void events_set_node_uid(struct events *e, struct slice uid);
/* No call is open any more (the client is closed). */
void events_free(struct events *e);

#endif
