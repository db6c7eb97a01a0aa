/* The gRPC methods of the kubelet's APIs for devices: deviceplugin/v1beta1, dra/v1 and v1beta1, dra-health/v1 and
 * v1alpha1, and podresources/v1. Messages are JSON trees. A map is a list of {"key", "value"}, which is read in linear
 * time. */
#ifndef NODEAGENT_DEVICE_DEVICE_MESSAGES_H
#define NODEAGENT_DEVICE_DEVICE_MESSAGES_H

#include "common/base.h"
#include "nodeagent/host/grpc_query.h"

struct dra_service {
    const char *name; /* among a driver's supported versions */
    struct grpc_method prepare, unprepare;
};

extern const struct dra_service dra_services[2];
extern const struct grpc_method device_register, device_options, device_watch, device_preference, device_allocate,
    device_pre_start, dra_watch_health, dra_watch_health_alpha, pod_resources_list, pod_resources_list_alpha,
    pod_resources_allocatable, pod_resources_get;

#endif
