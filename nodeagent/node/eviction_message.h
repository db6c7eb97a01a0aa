/* Words an eviction for a node's shortage as a kubelet does. Pure. evictor.c calls it. */
#ifndef NODEAGENT_NODE_EVICTION_MESSAGE_H
#define NODEAGENT_NODE_EVICTION_MESSAGE_H

#include "common/base.h"
#include "common/buf.h"
#include "nodeagent/node/eviction.h"

struct eviction_case {
    const struct eviction_threshold *threshold;
    struct eviction_reading reading;
    const struct pod *pod;
    struct eviction_pod rank;
    const uint64_t *container_usage; /* for each of the pod's own containers; 0: not known */
};

const char *eviction_resource_name(enum eviction_resource r);
/* Appends the message to `out`, and returns the annotations of the Event. */
struct json *eviction_message(const struct eviction_case *c, struct json_doc *d, struct buf *out);

#endif
