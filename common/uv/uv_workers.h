/* Workers for a process that rarely has a job. */
#ifndef COMMON_UV_UV_WORKERS_H
#define COMMON_UV_UV_WORKERS_H

#include "common/uv/uv_env.h"

/* Instead of uv_env_add_workers. Jobs run on libuv's default pool, and TLS handshakes stay on the loop, so the process
 * has no further thread until its first job. */
void uv_env_add_idle_workers(struct uv_env *uv);

#endif
