/* The controllers for endpoints and load balancers. engine/runtime.c lists and runs them. */
#ifndef CONTROLLERS_NETWORK_NETWORK_H
#define CONTROLLERS_NETWORK_NETWORK_H

#include "controllers/framework/controller.h"

extern const struct controller controller_endpoints, controller_endpointslice, controller_endpointslice_mirror,
    controller_dns_endpoints, controller_load_balancer, controller_node_balancer, controller_node_port_conflicts;

#endif
