/* The scheduler's decisions show Nodes and the load of all namespaces, which most readers of an event may not see. So
 * a decision is stored under a key of its own, which no get, list or watch returns. It is written and deleted in its
 * event's transaction, and expires with the same lease. */
#ifndef APISERVER_DECISION_H
#define APISERVER_DECISION_H

#include "common/base.h"
#include "common/buf.h"

struct api_request;

void decision_key(struct slice namespace, struct slice event, struct buf *out);

/* GET /keelson.io/v1/decision/…, by a caller who may get the event. */
void decision_begin(struct api_request *r);

#endif
