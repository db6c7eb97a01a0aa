/* Names on which the ingress controller agrees with `keelson`, the API server and the controllers. */
#ifndef COMMON_KUBE_INGRESS_NAMES_H
#define COMMON_KUBE_INGRESS_NAMES_H

#define INGRESS_NODE_LABEL "keelson.io/ingress"     /* on Nodes whose hosts run an ingress controller */
#define INGRESS_CLAIMS_NAME "keelson-ingress-hosts" /* the ConfigMap in kube-system with the claims to hosts */
#define INGRESS_SLICE_MANAGER "ingress.keelson.io"  /* manages the EndpointSlices of dedicated Gateways */

#endif
