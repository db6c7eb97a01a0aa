/* The controllers for long-running workloads and their disruption budgets. engine/runtime.c lists and runs them. */
#ifndef CONTROLLERS_APPS_APPS_H
#define CONTROLLERS_APPS_APPS_H

#include "controllers/framework/controller.h"

extern const struct controller controller_daemonset, controller_deployment, controller_disruption,
    controller_overlapping_budgets, controller_replicaset, controller_replication_controller,
    controller_stale_disruption, controller_statefulset;

/* Adds the paths of the Scales that budgets need to `paths`, a set. They belong to custom resources that control pods. */
void disruption_scales(const struct view *v, struct map *paths);

#endif
