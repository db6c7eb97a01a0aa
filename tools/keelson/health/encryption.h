/* Finds the API servers whose KMS plugin fails, or that cannot decrypt stored objects. For health_probe.c and verdict.c. */
#ifndef TOOLS_KEELSON_HEALTH_ENCRYPTION_H
#define TOOLS_KEELSON_HEALTH_ENCRYPTION_H

#include "tools/keelson/health/verdict.h"

void encryption_collect(const struct cluster *c, struct health_probe *f);     /* sets f->encryption */
void encryption_judge(const struct health_probe *f, const struct verdict *v); /* without I/O */

#endif
