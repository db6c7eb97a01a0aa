/* The controllers for garbage collection, namespaces, quotas and migrations. engine/runtime.c lists and runs them. */
#ifndef CONTROLLERS_LIFECYCLE_LIFECYCLE_H
#define CONTROLLERS_LIFECYCLE_LIFECYCLE_H

#include "controllers/framework/controller.h"

extern const struct controller controller_garbage, controller_namespace, controller_resourcequota,
    controller_storage_migration;

#endif
