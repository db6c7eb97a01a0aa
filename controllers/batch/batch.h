/* The controllers for Jobs and CronJobs. engine/runtime.c lists and runs them. */
#ifndef CONTROLLERS_BATCH_BATCH_H
#define CONTROLLERS_BATCH_BATCH_H

#include "controllers/framework/controller.h"

extern const struct controller controller_cronjob, controller_job, controller_ttl_after_finished;

#endif
