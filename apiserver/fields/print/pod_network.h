/* What a NetworkPolicy needs of a pod: its name, labels, node, phase, addresses and container ports. A caller that may
 * list or watch only pods/network gets pods in this form. Pure. */
#ifndef APISERVER_POD_NETWORK_H
#define APISERVER_POD_NETWORK_H

#include "common/base.h"
#include "common/buf.h"

#define POD_NETWORK_SUBRESOURCE "network"

/* `json` is a pod that the apiserver has stored. */
void pod_network_print(struct slice json, struct buf *out);

#endif
