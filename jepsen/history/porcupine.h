/* Exports a history as logs for the linearizability checker Porcupine. jepsen/external.md has the format. */
#ifndef JEPSEN_PORCUPINE_H
#define JEPSEN_PORCUPINE_H

#include "common/base.h"
#include "jepsen/history/history.h"

typedef int porcupine_write_fn(void *arg, const char *name, struct slice text, struct err *reterr);

/* Calls `write_log` once for each independent object, and stops at its first error. Before any call, returns
 * ERR_INVALID if the workload has no model, and ERR_BAD_REQUEST if the history is malformed. */
int porcupine_export(const struct history *h, const char *workload, porcupine_write_fn *write_log, void *arg,
                     struct err *reterr);

#endif
