/* The Accept header of a watch whose events omit metadata.managedFields, which are almost half of a pod. The API server
 * removes them once for all such watches. Lists and older API servers keep them. */
#ifndef COMMON_KUBE_LEAN_WATCH_H
#define COMMON_KUBE_LEAN_WATCH_H

#include "common/base.h"

#define LEAN_WATCH_TYPE "application/json;keelson-omit=managedFields"
#define LEAN_WATCH_ACCEPT LEAN_WATCH_TYPE ", application/json"

#endif
