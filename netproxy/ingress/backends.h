/* Ports of Services as HAProxy's backends: pure. Requests go to the pods themselves, past the Service's address. */
#ifndef NETPROXY_INGRESS_BACKENDS_H
#define NETPROXY_INGRESS_BACKENDS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "common/mem.h"

/* What others name, by "namespace/name". Answers are borrowed and live as long as the input. */
struct view {
    const struct json *(*service)(void *arg, struct slice key); /* NULL: there is none */
    /* The next EndpointSlice of a Service; `*at` begins at 0. NULL: no more. */
    const struct json *(*slice_next)(void *arg, struct slice service_key, size_t *at);
    /* May the Secret serve as a certificate? 0, or an error that says why not. */
    int (*certificate)(void *arg, struct slice key, struct err *reterr);
    void *arg;
};

enum backend_protocol { BACKEND_HTTP, BACKEND_HTTPS, BACKEND_HTTP2 };

struct backend {
    const char *name; /* "NAMESPACE_SERVICE_PORT": no name of an object has a '_' */
    enum backend_protocol protocol;
    unsigned proxy_protocol; /* 1 or 2: pods are told the client's address by it, too; 0: by headers alone */
    bool sticky;             /* a client stays with its pod */
    unsigned timeout_s;      /* so long a pod may say nothing; 0: the usual time */
    const char *wrong;       /* an annotation whose value has no effect; NULL: none */
    const char *lines;       /* more of its section, whole lines; NULL: none */
    const char **servers;    /* "10.244.1.2:8080", of ready pods, in byte order, each once */
    size_t server_count;
};

#define BACKEND_UNAVAILABLE "unavailable" /* where requests go whose Service cannot have them: 503 */
#define BACKEND_INVALID "invalid"         /* the same of an HTTPRoute: 500 */

struct backends {
    struct arena *arena;
    struct map by_name; /* → struct backend *, in the order in which they were asked for */
};

/* The name of the backend of one port: `port` is {"number": 80} or {"name": "http"}. When there is none it is
 * BACKEND_UNAVAILABLE, and `*ret_why` says why, in the arena; of one that is there it may name what of it has no
 * effect. */
const char *backends_find(struct backends *b, const struct view *view, struct slice namespace, struct slice service,
                          const struct json *port, const char **ret_why);
/* One of its own, with `lines` in its section: like the backend `like`, or, where that is NULL, without servers. `name`
 * and `lines` are the arena's. */
void backends_add(struct backends *b, const char *like, const char *name, const char *lines);

#endif
