/* The endpoints of a Service by what the replica's cache shows. */
#ifndef APISERVER_SERVICE_TARGET_H
#define APISERVER_SERVICE_TARGET_H

#include "apiserver/proxy/extension.h"
#include "apiserver/proxy/pod_target.h"
#include "apiserver/request/request.h"

/* Its slices, parsed into `d`: an array for mem_free. */
size_t service_slices(const struct apiserver *a, struct json_doc *d, struct slice namespace, struct slice name,
                      const struct json ***ret);
/* One of the ready endpoints that have a port of this name, each as likely as any other, whatever slice it stands in.
 * Returns how many there are. */
size_t service_choose(struct random *random, const struct json *const *slices, size_t n, struct slice port,
                      struct slice *ret_ip, int *ret_port);
/* The same, but only an endpoint whose targetRef is a pod of the slice's namespace that has this address. The author
 * of an EndpointSlice must not reach other addresses through the apiserver. False: none was found. */
bool service_choose_pod(const struct apiserver *a, const struct json *const *slices, size_t n, struct slice port,
                        struct slice *ret_ip, int *ret_port);
/* Where an aggregated server is: one of its endpoints. False: there is none, and why. */
bool extension_address(const struct apiserver *a, const struct extension *e, char ret_address[POD_TARGET_ADDRESS_MAX],
                       struct verdict *ret);

#endif
