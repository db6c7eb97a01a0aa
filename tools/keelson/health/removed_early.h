/* Collects the early removals of all hosts from their reports, for `keelson status` and `keelson doctor`. They are
 * warnings instead of problems, because no remedy brings the data back. */
#ifndef TOOLS_KEELSON_HEALTH_REMOVED_EARLY_H
#define TOOLS_KEELSON_HEALTH_REMOVED_EARLY_H

#include "common/base.h"
#include "tools/keelson/health/verdict.h"

/* Returns objects with "host", "time" and "text". Without the API, it has only this host's. */
struct json *removed_early_collect(const struct cluster *c, const struct health_probe *f);
void removed_early_print(const struct cluster *c, const struct health_probe *f);
void removed_early_print_here(const struct cluster *c); /* only this host's, which needs no running cluster */

#endif
