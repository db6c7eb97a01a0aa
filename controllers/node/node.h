/* The controllers for nodes and the pods on them. engine/runtime.c lists and runs them. */
#ifndef CONTROLLERS_NODE_NODE_H
#define CONTROLLERS_NODE_NODE_H

#include "controllers/framework/controller.h"

extern const struct controller controller_node_ipam, controller_node_lifecycle, controller_node_ttl, controller_pod_gc,
    controller_taint_eviction, controller_terminated_pod_gc;

#endif
