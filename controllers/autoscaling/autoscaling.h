/* The controllers for horizontal pod autoscaling. engine/runtime.c lists and runs them. */
#ifndef CONTROLLERS_AUTOSCALING_AUTOSCALING_H
#define CONTROLLERS_AUTOSCALING_AUTOSCALING_H

#include "controllers/framework/controller.h"

extern const struct controller controller_horizontalpodautoscaler;

#endif
