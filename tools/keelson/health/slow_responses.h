/* Names the disks, links and webhooks that have been slow recently, for `keelson status` and `keelson doctor`. They
 * are warnings instead of problems, because the cluster works. */
#ifndef TOOLS_KEELSON_HEALTH_SLOW_RESPONSES_H
#define TOOLS_KEELSON_HEALTH_SLOW_RESPONSES_H

#include "common/base.h"
#include "tools/keelson/health/verdict.h"

#define SLOW_LINK_REQUEST_MS 30000 /* the timeout of a request from a host whose link is slow */

bool slow_responses_here(const struct cluster *c); /* by this host's API load balancer */
/* Returns a list of texts. Only a master can ask the API servers for their webhooks. */
struct json *slow_responses_collect(const struct cluster *c, const struct health_probe *f);
void slow_responses_print(const struct cluster *c, const struct health_probe *f);

#endif
