/* The metrics by which the API server and the API load balancer tell `keelson status` what is slow. Each has the time
 * of the last slow response. */
#ifndef COMMON_KUBE_SLOWNESS_H
#define COMMON_KUBE_SLOWNESS_H

#include "common/base.h"

#define SLOW_RESPONSE_MS 1000
#define SLOW_WEBHOOK_METRIC "apiserver_webhook_slow_call_timestamp_seconds"
#define SLOW_LINK_METRIC "keelson_balance_slow_probe_timestamp_seconds"

#endif
