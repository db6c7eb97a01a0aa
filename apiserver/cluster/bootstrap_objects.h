/* The objects that every cluster has from its first moment, as tables. */
#ifndef APISERVER_BOOTSTRAP_OBJECTS_H
#define APISERVER_BOOTSTRAP_OBJECTS_H

#include "apiserver/auth/authn/front_proxy.h"
#include "common/base.h"
#include "common/buf.h"

struct bootstrap_object {
    const char *path; /* of the collection */
    const char *kind, *name;
};

/* In the order in which they are made; false: there are no more. */
bool bootstrap_object_at(size_t at, struct bootstrap_object *ret);
struct bootstrap_facts {
    unsigned port;            /* at which the apiserver listens */
    const char *address;      /* of the Service `kubernetes` */
    const char *client_ca;    /* PEM of who vouches for clients; NULL: nobody */
    const char *proxy_ca;     /* the same for front proxies */
    struct front_proxy proxy; /* what they say, and how */
};
/* Appends the object as JSON. */
void bootstrap_object_print(size_t at, const struct bootstrap_facts *facts, struct buf *out);
/* Of them, the Service `kubernetes`, which is made again when it was deleted (masters.c). */
void bootstrap_service_print(const char *address, unsigned port, struct buf *out);

#endif
