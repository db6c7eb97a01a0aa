/* The credentials of a client, for requests to one chosen API server. client.c implements it. */
#ifndef COMMON_KUBE_CLIENT_CLIENT_TLS_H
#define COMMON_KUBE_CLIENT_CLIENT_TLS_H

#include "common/kube/client/client.h"

struct tls *kube_client_tls(const struct kube_client *c); /* borrowed; NULL with plain HTTP */

#endif
