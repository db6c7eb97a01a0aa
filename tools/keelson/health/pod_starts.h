/* Finds the Ready nodes that do not start their pods, for health_probe.c and verdict.c. */
#ifndef TOOLS_KEELSON_HEALTH_POD_STARTS_H
#define TOOLS_KEELSON_HEALTH_POD_STARTS_H

#include "tools/keelson/health/verdict.h"

/* Sets f->late_pods, f->sandbox_events, f->accounts and f->pods. It sends one request unless a pod is late. */
void pod_starts_collect(struct api *a, struct health_probe *f);
void pod_starts_judge(const struct health_probe *f, const struct verdict *v); /* without I/O */

#endif
