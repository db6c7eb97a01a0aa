/* A Service has one rule on each node for every pair of port and external address, and each rule repeats the source
 * ranges. These limits keep the products small. The API server refuses a spec beyond them, and netproxy serves only the
 * first entries of a stored Service or a status that has more. */
#ifndef COMMON_KUBE_SERVICE_LIMITS_H
#define COMMON_KUBE_SERVICE_LIMITS_H

#include "common/base.h"

#define SERVICE_ADDRESS_RULES_MAX 4096 /* ports times addresses */
#define SERVICE_RANGE_RULES_MAX 32768  /* ports times source ranges */

static inline size_t service_addresses_max(size_t ports) { return SERVICE_ADDRESS_RULES_MAX / MAX(ports, (size_t)1); }
static inline size_t service_ranges_max(size_t ports) { return SERVICE_RANGE_RULES_MAX / MAX(ports, (size_t)1); }

#endif
