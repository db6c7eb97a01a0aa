/* Converts Service ports to HAProxy backends. Requests go directly to the pods and bypass the cluster IP. Pure.
 * model.c and gateway.c call this. */
#ifndef NETPROXY_INGRESS_BACKENDS_H
#define NETPROXY_INGRESS_BACKENDS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "common/mem.h"

/* Looks up referenced objects by "namespace/name". The results are borrowed and live as long as the input. */
struct view {
    const struct json *(*service)(void *arg, struct slice key); /* NULL: not found */
    /* Iterates over a Service's EndpointSlices. Start with `*at` 0. Returns NULL at the end. */
    const struct json *(*slice_next)(void *arg, struct slice service_key, size_t *at);
    /* Returns 0 if the Secret is a usable certificate, or an error with the reason. */
    int (*certificate)(void *arg, struct slice key, struct err *reterr);
    void *arg;
};

enum backend_protocol { BACKEND_HTTP, BACKEND_HTTPS, BACKEND_HTTP2 };

struct backend {
    const char *name; /* "NAMESPACE_SERVICE_PORT": no object name contains '_' */
    enum backend_protocol protocol;
    unsigned proxy_protocol; /* PROXY protocol version towards the pods; 0: none */
    bool sticky;             /* session affinity */
    unsigned timeout_s;      /* response timeout; 0: the default */
    const char *wrong;       /* the message about an invalid annotation, or NULL */
    const char *lines;       /* extra lines of its section, or NULL */
    const char **servers;    /* "10.244.1.2:8080" of ready pods; sorted and unique */
    size_t server_count;
};

#define BACKEND_UNAVAILABLE "unavailable" /* for an Ingress without a usable Service: 503 */
#define BACKEND_INVALID "invalid"         /* the same for an HTTPRoute: 500 */
#define BACKEND_FORBIDDEN "forbidden"     /* for an Ingress whose access restrictions cannot be enforced: 403 */

struct backends {
    struct arena *arena;
    struct map by_name; /* → struct backend *, in the order of first use */
};

/* Returns the name of the backend for `port`, which is {"number": 80} or {"name": "http"}. If there is none, it
 * returns BACKEND_UNAVAILABLE and sets `*ret_why` to the reason, in the arena. For an existing backend, `*ret_why`
 * may name an ignored annotation. */
const char *backends_find(struct backends *b, const struct view *view, struct slice namespace, struct slice service,
                          const struct json *port, const char **ret_why);
/* Adds a separate backend with `lines` in its section. It copies the backend `like`, or has no servers if that is
 * NULL. `name` and `lines` must be in the arena. */
void backends_add(struct backends *b, const char *like, const char *name, const char *lines);

#endif
