/* How the pure parts of the controller look up the objects that Ingresses and routes refer to. */
#ifndef NETPROXY_INGRESS_MODEL_VIEW_H
#define NETPROXY_INGRESS_MODEL_VIEW_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/err.h"

enum reference_kind { REFERENCE_SECRET, REFERENCE_CONFIG_MAP };

/* A Secret or a ConfigMap. The texts are valid PEM, or empty. */
struct reference {
    const struct json *data;
    struct slice authorities, revocations; /* from ca.crt and ca.crl */
    struct slice own;                      /* from tls.crt and tls.key */
};

/* Keys are "namespace/name". The results are borrowed and live as long as the input. */
struct view {
    const struct json *(*service)(void *arg, struct slice key); /* NULL: not found */
    /* Iterates over a Service's EndpointSlices. Start with `*at` 0. Returns NULL at the end. */
    const struct json *(*slice_next)(void *arg, struct slice service_key, size_t *at);
    /* Returns 0 if the Secret is a usable certificate, or an error with the reason. */
    int (*certificate)(void *arg, struct slice key, struct err *reterr);
    void *arg;
    int (*reference)(void *arg, enum reference_kind kind, struct slice key, struct reference *ret, struct err *reterr);
};

#endif
