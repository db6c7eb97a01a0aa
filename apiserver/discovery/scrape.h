/* Serves /metrics, for discovery.c. With several processes, the response has the series of the whole server. */
#ifndef APISERVER_DISCOVERY_SCRAPE_H
#define APISERVER_DISCOVERY_SCRAPE_H

#include "common/base.h"

struct api_request;
struct apiserver;
struct scrapes;

#define SCRAPE_WAIT_MS 2000 /* for the other processes; Prometheus' default timeout is 10 seconds */

struct scrapes *scrapes_new(struct apiserver *a); /* NULL if it has no siblings */
void scrapes_free(struct scrapes *s);             /* after the last request; accepts NULL */

void scrape_begin(struct api_request *r);
void scrape_report(struct apiserver *a); /* publishes this process's metrics if a sibling waits for them */

#endif
