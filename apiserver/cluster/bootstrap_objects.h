/* Tables of the objects that bootstrap.c creates in every cluster. */
#ifndef APISERVER_BOOTSTRAP_OBJECTS_H
#define APISERVER_BOOTSTRAP_OBJECTS_H

#include "apiserver/auth/authn/front_proxy.h"
#include "common/base.h"
#include "common/buf.h"

struct bootstrap_object {
    const char *path; /* URL path of the collection */
    const char *kind, *name;
    bool restored; /* a running API server creates it again if it is deleted */
};

/* In the order of creation. False: past the end. */
bool bootstrap_object_at(size_t at, struct bootstrap_object *ret);
struct bootstrap_facts {
    unsigned port;            /* at which the apiserver listens */
    const char *address;      /* cluster IP of the Service `kubernetes` */
    const char *client_ca;    /* PEM; NULL: none */
    const char *proxy_ca;     /* the front-proxy CA, likewise */
    struct front_proxy proxy; /* the headers and allowed names of front proxies */
};
/* Appends the object as JSON. */
void bootstrap_object_print(size_t at, const struct bootstrap_facts *facts, struct buf *out);
/* The Service `kubernetes`, which masters.c re-creates if it is deleted. */
void bootstrap_service_print(const char *address, unsigned port, struct buf *out);

#endif
