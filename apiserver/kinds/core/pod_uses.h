/* The Secrets, ConfigMaps and PVCs that a pod spec refers to, for the Node authorizer, admission and deletion
 * blockers. Pure. */
#ifndef APISERVER_POD_USES_H
#define APISERVER_POD_USES_H

#include "common/base.h"
#include "common/encoding/json.h"

enum pod_use { POD_USES_SECRET, POD_USES_CONFIG_MAP, POD_USES_CLAIM, POD_USES_ACCOUNT };

/* Calls `see` for each reference, so an object may be reported several times. The ServiceAccount is not reported. */
void pod_uses(const struct json *spec, struct slice pod, void (*see)(void *arg, enum pod_use use, struct slice name),
              void *arg);
/* Names one type of API object that the pod refers to, such as "secrets"; NULL: none. A static pod may use none. */
const char *pod_uses_any(const struct json *pod);

#endif
