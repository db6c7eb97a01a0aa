/* Reductions for netproxy.c's informers. Of a Service or EndpointSlice they keep what the model and the DNS zone read,
 * about a third of the text. Of this Node they keep the labels and addresses. */
#ifndef NETPROXY_REDUCE_H
#define NETPROXY_REDUCE_H

#include "common/base.h"
#include "common/buf.h"

void reduce_own_node(struct slice json, struct buf *out);
void reduce_service(struct slice json, struct buf *out);
void reduce_endpoint_slice(struct slice json, struct buf *out);

#endif
