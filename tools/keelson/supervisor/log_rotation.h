/* The supervisor's task that limits the processes' log files on a host without systemd. */
#ifndef TOOLS_KEELSON_SUPERVISOR_LOG_ROTATION_H
#define TOOLS_KEELSON_SUPERVISOR_LOG_ROTATION_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

int64_t log_rotation_due_s(const struct cluster *c);
bool log_rotation_is_needed(const struct cluster *c);
/* Moves the end of each long NAME.log to NAME.log.1, and keeps only its last lines. Returns the last error after trying all. */
int log_rotation_run(const struct cluster *c, struct err *reterr);

#endif
