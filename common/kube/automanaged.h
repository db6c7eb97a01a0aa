/* The APIServices that the API server keeps for the groups of CRDs. */
#ifndef COMMON_KUBE_AUTOMANAGED_H
#define COMMON_KUBE_AUTOMANAGED_H

#include "common/base.h"
#include "common/encoding/json.h"

#define AUTOMANAGED_LABEL "kube-aggregator.kubernetes.io/automanaged"

static inline bool api_service_is_automanaged(const struct json *service)
{
    return slice_is(json_string(json_get(json_at(service, "metadata.labels"), AUTOMANAGED_LABEL)), "true") &&
           json_at(service, "spec.service") == NULL;
}

#endif
