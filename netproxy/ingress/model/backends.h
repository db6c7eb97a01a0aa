/* Converts Service ports to HAProxy backends. Requests go directly to the pods and bypass the cluster IP. Pure.
 * The model and the routes call this. */
#ifndef NETPROXY_INGRESS_MODEL_BACKENDS_H
#define NETPROXY_INGRESS_MODEL_BACKENDS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"
#include "common/mem.h"
#include "netproxy/ingress/model/view.h"

#define BACKEND_VARIANT_SERVERS_MAX 65536 /* for one namespace, with four for each backend */
#define BACKEND_TIMEOUT_MS_MAX (24u * 86400 * 1000)
#define BACKEND_BUFFERING_ANNOTATION "keelson.io/request-buffering"
#define BACKEND_COOKIE "keelson.server"

enum backend_protocol {
    BACKEND_OF_SERVICE,
    BACKEND_HTTP,
    BACKEND_HTTPS,
    BACKEND_HTTP2,
    BACKEND_HTTP2_TLS,
    BACKEND_TCP,
};

/* A TCP port of a Service. */
struct service_port {
    const char *name;       /* "NAMESPACE_SERVICE_PORT": no object name contains '_' */
    struct slice port_name; /* in the Service */
    enum backend_protocol protocol;
    unsigned proxy_protocol; /* PROXY protocol version towards the pods; 0: none */
    bool sticky;             /* session affinity */
    bool streams;            /* its pods get a body of unknown length as it arrives */
    unsigned timeout_s;      /* response timeout; 0: the default */
    const char *wrong;       /* the message about an invalid annotation, or NULL */
    const char **servers;    /* "10.244.1.2:8080" of ready pods; sorted and unique */
    size_t server_count;
    const char *cluster_server; /* the same for its cluster IP, or NULL */
};

/* How a rule wants to reach the pods. Zeroes and NULL leave it to the Service. */
struct backend_variant {
    enum backend_protocol protocol;
    unsigned connect_ms, response_ms, tries;
    const char *retry_on; /* in HAProxy's words */
    bool has_cookie, is_hashed, uses_cluster_ip;
    const char *ca_file, *certificate_file, *server_name; /* for TLS; a CA needs a name */
};

struct backend {
    const char *name;
    const char *section;        /* its lines in the configuration, without the servers */
    const char *server_options; /* the words of the section's default-server, each after a space */
    bool is_tcp, is_http2, streams;
    bool has_certificate; /* for its servers to show */
    const char *const *servers;
    size_t server_count;
};

struct backends {
    struct arena *arena;
    struct map ports;   /* name → struct service_port * */
    struct map by_name; /* → struct backend *, in the order of first use */
    struct map spent;   /* namespace → size_t *, the servers of its variants */
};

/* `port` is {"number": 80} or {"name": "http"}. NULL: there is none, and `*ret_why` has the reason, in the arena.
 * Otherwise `*ret_why` may name an ignored annotation. */
const struct service_port *backends_find(struct backends *b, const struct view *view, struct slice namespace,
                                         struct slice service, const struct json *port, const char **ret_why);
/* Returns the backend's name. `variant` may be NULL. `user` is the object that is charged for it. NULL: its namespace
 * has too many variants, and `*ret_why` says so. */
const char *backends_use(struct backends *b, const struct service_port *port, const struct backend_variant *variant,
                         const struct json *user, const char **ret_why);
/* Sets the backend of a router's target, and how that takes bodies. `name` is a result of backends_use. */
void backends_set_target(const struct backends *b, const char *name, struct json_doc *d, struct json *target);
void backends_release(struct backends *b);

#endif
