/* Prepares and releases a pod's devices.
 * It is a part of the pod worker (worker.h). */
#ifndef NODEAGENT_WORKER_WORKER_DEVICES_H
#define NODEAGENT_WORKER_WORKER_DEVICES_H

#include "common/base.h"
#include "nodeagent/device/devices.h"

struct pod_worker;

void worker_devices_call(struct pod_worker *w, void (*ask)(struct devices *d, struct devices_call *c));

#endif
