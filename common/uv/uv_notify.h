/* Tells a service manager how the process is, as sd_notify(3) describes: READY=1 once `ready` says so, and WATCHDOG=1
 * from its loop, so that a process whose loop is stuck is started again. Without NOTIFY_SOCKET it does nothing. */
#ifndef COMMON_UV_UV_NOTIFY_H
#define COMMON_UV_UV_NOTIFY_H

#include "common/base.h"

struct uv_env;

/* Called once, before uv_env_run; ends with uv_env_free, and does not keep the loop awake. `ready` is not asked any
 * more after it has said yes. The variables are taken out of the environment: children are others. */
void uv_notify_start(struct uv_env *uv, bool (*ready)(void *arg), void *arg);

#endif
