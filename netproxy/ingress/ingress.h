/* The component, one on each node that takes requests from outside: Ingresses into the configuration of an HAProxy. */
#ifndef NETPROXY_INGRESS_INGRESS_H
#define NETPROXY_INGRESS_INGRESS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "netproxy/ingress/config.h"

struct ingress;

#define INGRESS_SETTLE_MS 50     /* changes that come together are one */
#define INGRESS_LOAD_REST_MS 500 /* between two starts of HAProxy */
#define INGRESS_RETRY_MIN_MS 1000
#define INGRESS_RETRY_MAX_MS 30000
#define INGRESS_FOLDER_MAX 80 /* bytes of its name: the socket in it has a name of 108 at most */

struct ingress_options {
    struct kube_client *client; /* outlives it */
    struct disk durable;        /* the directory of env's disk, with synced writes */
    const char *node_name;
    const char *program; /* HAProxy's */
    const char *hidden;  /* a file that HAProxy must not read (confined.h); NULL: it is not confined */
    struct config_options config;
    const char *node_selector; /* labels of the nodes that have one; "": all */
    const char *addresses;     /* "203.0.113.7,lb.example.com": where Ingresses are reached; "": at those nodes */
    const char *certificate;   /* "namespace/name" of the Secret for hosts that have none; "": one of its own */
};

/* Texts are copied. ERR_BAD_REQUEST names what is wrong; ERR_IO where the folder cannot be written to. */
int ingress_new(struct env *env, const struct ingress_options *o, struct ingress **ret, struct err *reterr);
bool ingress_ready(const struct ingress *n); /* HAProxy runs with what complete lists say */
void ingress_waits(const struct ingress *n, struct buf *out);
void ingress_metrics(const struct ingress *n, struct buf *out);
/* HAProxy goes on, until the next one takes over. */
void ingress_close(struct ingress *n, void (*closed)(void *arg), void *arg);

#endif
