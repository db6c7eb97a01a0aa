/* Decides whether this API server has lost the store, and sets `store_lost`. apiserver.c starts and stops it. */
#ifndef APISERVER_CLUSTER_STORE_MONITOR_H
#define APISERVER_CLUSTER_STORE_MONITOR_H

#include "common/base.h"

struct apiserver;
struct store_monitor;

/* `on_lost` runs after each loss, and again in each event-loop iteration until it returns true or the store is back. */
void store_monitor_start(struct apiserver *a, bool (*on_lost)(struct apiserver *a));
void store_monitor_stop(struct apiserver *a);
void store_monitor_free(struct store_monitor *m);

#endif
