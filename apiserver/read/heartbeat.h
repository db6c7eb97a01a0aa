/* Sends the heartbeats of a JSON watch stream whose client asks for them (common/kube/heartbeat.h). */
#ifndef APISERVER_READ_HEARTBEAT_H
#define APISERVER_READ_HEARTBEAT_H

#include "common/base.h"
#include "common/env/loop.h"

struct api_request;

/* Zero-initialised is stopped. */
struct heartbeat {
    struct api_request *request;
    struct timer timer;
    unsigned phase_ms;
    void (*beats)(struct heartbeat *h); /* may add to the same write; NULL, or set after heartbeat_start */
};

void heartbeat_start(struct heartbeat *h, struct api_request *r); /* before the stream's first event */
void heartbeat_stop(struct heartbeat *h);

#endif
