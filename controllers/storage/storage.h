/* The controllers for persistent volumes. engine/runtime.c lists and runs them. */
#ifndef CONTROLLERS_STORAGE_STORAGE_H
#define CONTROLLERS_STORAGE_STORAGE_H

#include "controllers/framework/controller.h"

extern const struct controller controller_attach_detach, controller_attributes_class_protection,
    controller_ephemeral_volume, controller_local_path, controller_persistentvolume_binder,
    controller_persistentvolume_expander, controller_storage_protection;

#endif
