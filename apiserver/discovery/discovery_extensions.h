/* Adds the resources of aggregated servers to the discovery documents of this server's own kinds. If both serve a
 * version, the aggregated server wins, because its requests are proxied there. Pure. */
#ifndef APISERVER_DISCOVERY_EXTENSIONS_H
#define APISERVER_DISCOVERY_EXTENSIONS_H

#include "apiserver/proxy/extension.h"

/* For an APIGroupList, an APIGroupDiscoveryList and the OpenAPI 3 index. The servers are in the order of
 * extensions_list. */
void extensions_into_groups(struct json_doc *d, struct json *document, const struct extension *const *list, size_t n);
void extensions_into_aggregated(struct json_doc *d, struct json *document, const struct extension *const *list,
                                size_t n);
void extensions_into_openapi(struct json_doc *d, struct json *document, const struct extension *const *list, size_t n);
/* For the OpenAPI 2 document. */
void extensions_into_openapi_v2(struct json_doc *d, struct json *document, const struct extension *const *list,
                                size_t n);

#endif
