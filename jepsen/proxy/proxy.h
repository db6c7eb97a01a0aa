/* A proxy between the replicas of one program and an API server, which can delay and lose what passes through it. It
 * decides nothing itself: its owner, the runner of scenarios, does that in the hooks. It reads no object, so it works
 * with JSON and protobuf, and over HTTP/1.1 and HTTP/2.
 *
 * Replica N has a certificate for the user program-N. The API server gets its requests from an administrator who
 * impersonates that user, so the store records the replica as their author. */
#ifndef JEPSEN_PROXY_PROXY_H
#define JEPSEN_PROXY_PROXY_H

#include "common/base.h"
#include "common/err.h"
#include "jepsen/proxy/request.h"

#define FAULT_PROXY_USER_PREFIX "program-" /* followed by the client's index plus 1 */

struct fault_proxy;
struct tls;
struct uv_env;

/* No hook may call the proxy. */
struct fault_proxy_hooks {
    /* Returns the revision at which to serve a list that may be stale; 0: the request stays as it is. */
    int64_t (*on_request)(void *owner, const struct proxied_request *r);
    /* True keeps a request from the server, or a watch's events from the client. fault_proxy_resume asks again. */
    bool (*holds)(void *owner, const struct proxied_request *r);
    /* The server has responded. False loses the response, and the client gets 504. */
    bool (*on_response)(void *owner, const struct proxied_request *r, int status);
};

struct fault_proxy_options {
    const char *upstream; /* HOST:PORT; borrowed for good, like the rest */
    struct tls *upstream_tls;
    struct tls *tls; /* its own certificate, and the CA of its clients */
    unsigned client_count;
    const struct fault_proxy_hooks *hooks;
    void *owner;
};

/* It listens on a free port of 127.0.0.1. `uv` needs its HTTP client. */
int fault_proxy_new(struct uv_env *uv, const struct fault_proxy_options *o, struct fault_proxy **ret,
                    struct err *reterr);
int fault_proxy_port(const struct fault_proxy *p);
/* Calls `closed` when it has been freed. */
void fault_proxy_close(struct fault_proxy *p, void (*closed)(void *arg), void *arg);

void fault_proxy_resume(struct fault_proxy *p);
/* The next three act on the watches of a resource that have held events, and return their number. NULL is any. */
size_t fault_proxy_count_behind(struct fault_proxy *p, const char *resource);
size_t fault_proxy_deliver_one(struct fault_proxy *p, const char *resource);
size_t fault_proxy_expire(struct fault_proxy *p, const char *resource); /* drops the events, and ends them with 410 */
bool fault_proxy_is_busy(const struct fault_proxy *p);                  /* a plain request awaits the server */
/* A bit for each client that waits with a held write. */
unsigned fault_proxy_held_writers(const struct fault_proxy *p);

#endif
