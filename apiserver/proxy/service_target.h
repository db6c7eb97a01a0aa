/* Finds the endpoints of a Service in the replica's cache, for proxies, webhooks and aggregated servers. */
#ifndef APISERVER_SERVICE_TARGET_H
#define APISERVER_SERVICE_TARGET_H

#include "apiserver/proxy/extension.h"
#include "apiserver/proxy/pod_target.h"
#include "apiserver/request/request.h"

/* Its EndpointSlices, parsed into `d`. The caller frees the array with mem_free. */
size_t service_slices(const struct apiserver *a, struct basis *b, struct json_doc *d, struct slice namespace,
                      struct slice name, const struct json ***ret);
struct pod_endpoint {
    struct slice ip, node; /* node: empty if it is unknown */
    int port;
};
/* Prints IP:PORT, and prepares the route of a connection to it (pod_routes.h). */
void pod_endpoint_address(const struct apiserver *a, const struct pod_endpoint *e, char ret[POD_TARGET_ADDRESS_MAX]);
/* Chooses uniformly among the ready endpoints of all slices that have a port of this name. Returns their number. */
size_t service_choose(struct random *random, const struct json *const *slices, size_t n, struct slice port,
                      struct pod_endpoint *ret);
/* The same, but only an endpoint whose targetRef is a pod of the slice's namespace that has this address. The author
 * of an EndpointSlice must not reach other addresses through the apiserver. False: none was found. */
bool service_choose_pod(struct api_request *r, const struct json *const *slices, size_t n, struct slice port,
                        struct pod_endpoint *ret);
/* Prints NAME:PORT for an ExternalName Service, whose own ports do not count. False: it has another type, or is NULL.
 * The server's certificate must still be for the Service's name. */
bool service_external_name(const struct json *service, int port, char ret[NET_NAMED_ADDRESS_MAX]);

/* The fields of http_dial that say where to connect. */
struct dial_target {
    char address[NET_NAMED_ADDRESS_MAX];
    bool (*allows)(struct slice ip);
};
/* Chooses an endpoint or the ExternalName of an aggregated server. False: there is none, and the verdict has the
 * reason, which is NULL if the endpoints are unknown. */
bool extension_address(const struct apiserver *a, const struct extension *e, struct dial_target *ret_target,
                       struct verdict *ret);

#endif
