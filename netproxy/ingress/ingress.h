/* The ingress controller, which configures an HAProxy from Ingresses and Gateways. One runs on each node that
 * accepts external requests. main.c creates it. */
#ifndef NETPROXY_INGRESS_INGRESS_H
#define NETPROXY_INGRESS_INGRESS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "netproxy/ingress/haproxy/config.h"

struct ingress;

#define INGRESS_SETTLE_MS 25     /* changes within this time are batched */
#define INGRESS_LOAD_REST_MS 500 /* minimum between two starts of HAProxy */
#define INGRESS_RETRY_MIN_MS 1000
#define INGRESS_RETRY_MAX_MS 30000
#define INGRESS_DIRECTORY_MAX 80 /* bytes of its path, because a socket's path has at most 108 */

struct ingress_options {
    struct kube_client *client; /* outlives it */
    struct disk durable;        /* the directory of env's disk, with synced writes */
    const char *node_name;
    const char *program; /* HAProxy's */
    const char *hidden;  /* a file that HAProxy must not read (confined.h); NULL: it is not confined */
    struct config_options config;
    const char *node_selector; /* selects the nodes that run it; "": all */
    const char *addresses;     /* "203.0.113.7,lb.example.com", for the status; "": those nodes' addresses */
    const char *certificate;   /* "namespace/name" of the default TLS Secret; "": self-signed */
};

/* Strings are copied. ERR_BAD_REQUEST names the invalid option. ERR_IO: the directory is not writable. */
int ingress_new(struct env *env, const struct ingress_options *o, struct ingress **ret, struct err *reterr);
bool ingress_ready(const struct ingress *n); /* HAProxy runs with a configuration from complete lists */
void ingress_waits(const struct ingress *n, struct buf *out);
void ingress_metrics(const struct ingress *n, struct buf *out);
/* HAProxy keeps running until the next controller adopts it. */
void ingress_close(struct ingress *n, void (*closed)(void *arg), void *arg);

#endif
