/* SIGPWR, by which a service manager announces that the host is about to go down. */
#ifndef COMMON_UV_UV_POWER_H
#define COMMON_UV_UV_POWER_H

#include "common/base.h"

struct uv_env;

/* Calls `announced` from the loop, for each signal. It ends with uv_env_free and does not keep the loop alive. */
void uv_power_watch(struct uv_env *uv, void (*announced)(void *arg), void *arg);

#endif
