/* What a pod's spec names of other objects in its namespace: Secrets, ConfigMaps and claims. Pure. */
#ifndef APISERVER_POD_USES_H
#define APISERVER_POD_USES_H

#include "common/base.h"
#include "common/encoding/json.h"

enum pod_use { POD_USES_SECRET, POD_USES_CONFIG_MAP, POD_USES_CLAIM, POD_USES_ACCOUNT };

/* Calls `see` for each place that names one, so that an object may be told of several times. Not for the account. */
void pod_uses(const struct json *spec, struct slice pod, void (*see)(void *arg, enum pod_use use, struct slice name),
              void *arg);

#endif
