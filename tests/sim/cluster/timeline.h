/* What a person reads of a history, and its verdict. */
#ifndef TESTS_SIM_CLUSTER_TIMELINE_H
#define TESTS_SIM_CLUSTER_TIMELINE_H

#include "tests/sim/cluster/objects.h"

void timeline_add(const char *actor, const char *format, ...) PRINTF_ARGS(2, 3);
void timeline_write(const struct object_write *w);               /* if it is in focus, or changes a leader */
void timeline_log(void *process, const char *line, size_t size); /* the sink of each process's log */
/* Ends the history. `object` names what the timeline of a replay should follow, or is empty. */
void timeline_violation(const char *invariant, const char *object, const char *format, ...) PRINTF_ARGS(3, 4);

#endif
