/* The API load balancer, which is the process of `keelson balance`. */
#ifndef TOOLS_KEELSON_BALANCER_BALANCER_H
#define TOOLS_KEELSON_BALANCER_BALANCER_H

#include "common/base.h"
#include "common/err.h"

/* The command's flags, whose help describes them. */
struct balancer_options {
    const char *listen, *listen_http, *targets, *ca;
    const char *cert, *key, *learned, *resting; /* may be NULL */
    bool one_master;
};

/* Returns after a signal, or with an error at startup. The process must then exit. */
int balancer_run(const struct balancer_options *o, struct err *reterr);

struct env;
struct tls;
/* Only the forwarding and probing of fixed targets, on the caller's event loop. It lasts as long as that loop. */
int balancer_start(struct env *env, struct tls *tls, const struct balancer_options *o, struct err *reterr);

#endif
