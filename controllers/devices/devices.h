/* The controllers of dynamic resource allocation. engine/runtime.c lists and runs them. */
#ifndef CONTROLLERS_DEVICES_DEVICES_H
#define CONTROLLERS_DEVICES_DEVICES_H

#include "controllers/framework/controller.h"

extern const struct controller controller_claim_template, controller_device_taint_eviction,
    controller_device_taint_rule, controller_resource_claim;

#endif
