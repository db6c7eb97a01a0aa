/* Asks each installed master's API server about its host: whether its processes respond, whether its responses are
 * steady, and what time it is. A store that responds shows none of this. */
#ifndef TOOLS_KEELSON_HEALTH_MASTER_CHECKS_H
#define TOOLS_KEELSON_HEALTH_MASTER_CHECKS_H

#include "common/base.h"
#include "tools/keelson/health/verdict.h"

void master_checks_collect(const struct cluster *c, struct health_probe *f); /* fills f->checks */

#endif
