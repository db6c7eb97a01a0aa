/* Records slow calls of webhooks of every type as metrics, from which `keelson status` names them. */
#ifndef APISERVER_AUTH_REMOTE_SLOW_CALLS_H
#define APISERVER_AUTH_REMOTE_SLOW_CALLS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/metrics.h"

/* For a call that has just ended, in any way. `began_ms` is monotonic. */
void slow_calls_note(struct env *env, struct metrics *m, struct slice webhook, uint64_t began_ms);

#endif
