/* Kubernetes' warnings about valid but suspicious settings in pods, templates and volumes. object_warnings.c calls
 * this. Pure. */
#ifndef APISERVER_POD_WARNINGS_H
#define APISERVER_POD_WARNINGS_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/schema.h"
#include "common/base.h"
#include "common/encoding/json.h"

/* The messages are Kubernetes'. */
void pod_spec_warnings(const struct json *object, const char *pod_spec, struct strict *notes); /* pod_spec: its path */
void claim_warnings(const struct json *claim, struct strict *notes);
void volume_warnings(const struct json *volume, struct strict *notes);

#endif
