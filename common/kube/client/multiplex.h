/* One connection for an API client, which is how a master holds thousands of nodes. client.c implements it. */
#ifndef COMMON_KUBE_CLIENT_MULTIPLEX_H
#define COMMON_KUBE_CLIENT_MULTIPLEX_H

#include "common/base.h"

struct kube_client;

/* Later lists and watches use the HTTP/2 connection of the other requests (common/http/http2/calls.h). There is one for
 * each `struct tls` and endpoint in use. An endpoint with a DNS name or without HTTP/2 still gets HTTP/1.1. */
void kube_client_multiplex(struct kube_client *c);

#endif
