/* Notifies a service manager as sd_notify(3) describes. It sends READY=1 once `ready` returns true, and WATCHDOG=1
 * from the event loop, so that a stuck process is restarted. Without NOTIFY_SOCKET it does nothing. */
#ifndef COMMON_UV_UV_NOTIFY_H
#define COMMON_UV_UV_NOTIFY_H

#include "common/base.h"

struct uv_env;

/* Call it once, before uv_env_run. It ends with uv_env_free and does not keep the loop alive. `ready` is not called
 * again after it returned true. The variables are removed from the environment, so that children do not inherit
 * them. */
void uv_notify_start(struct uv_env *uv, bool (*ready)(void *arg), void *arg);

#endif
