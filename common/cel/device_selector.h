/* CEL expressions that select the devices of ResourceSlices. Pure. The API server compiles them when a DeviceClass or
 * a claim is written, and the scheduler evaluates them. */
#ifndef COMMON_CEL_DEVICE_SELECTOR_H
#define COMMON_CEL_DEVICE_SELECTOR_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/err.h"

#define DEVICE_SELECTOR_SIZE_MAX 10240
#define DEVICE_SELECTOR_COST_MAX 1000000

struct device_selector;

/* ERR_INVALID with Kubernetes' message, "compilation failed: …" or "must evaluate to bool…". */
int device_selector_compile(struct slice expression, struct device_selector **ret, struct err *reterr);
void device_selector_free(struct device_selector *s); /* takes NULL */

/* The estimated cost of the worst evaluation. */
uint64_t device_selector_cost(const struct device_selector *s);

/* `device` is an element of spec.devices of a ResourceSlice of `driver`. An evaluation that fails is an error. */
int device_selector_matches(const struct device_selector *s, struct slice driver, const struct json *device, bool *ret,
                            struct err *reterr);

#endif
