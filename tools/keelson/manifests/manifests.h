/* The supervisor's task that keeps the manifests of a master's directory applied.
 *
 * Every master applies its own directory. Its report (health/report.h) names the objects that it declares, so that of
 * two masters that disagree only the one with the newer file applies, and none prunes what another one declares. */
#ifndef TOOLS_KEELSON_MANIFESTS_MANIFESTS_H
#define TOOLS_KEELSON_MANIFESTS_MANIFESTS_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

#define MANIFESTS_DIRECTORY "manifests" /* in the host's directory */

int64_t manifests_due_s(const struct cluster *c);
int manifests_run(const struct cluster *c, struct err *reterr);

#endif
