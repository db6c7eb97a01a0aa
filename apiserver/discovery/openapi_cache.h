/* Keeps the OpenAPI documents, and has workers build them. openapi_serve.c calls it. */
#ifndef APISERVER_DISCOVERY_OPENAPI_CACHE_H
#define APISERVER_DISCOVERY_OPENAPI_CACHE_H

#include "apiserver/request/request.h"

struct openapi_key {
    struct slice group, version; /* an empty version means OpenAPI 2, which has all groups */
    bool protobuf;
};

struct openapi_text {
    struct bytes *bytes;
    bool protobuf; /* false despite the key if a CRD is nested too deeply */
    uint64_t hash; /* in OpenAPI 3 that of the URL, which is the same for both encodings */
};

/* A hash of the CRDs in the group version of `*first`, which is that version's first kind in registry_kinds. It is the
 * hash of their document. 0: the version has only built-in kinds. */
uint64_t openapi_definitions_hash(const struct kind *const *first);
/* The place of a version's first kind in registry_kinds; NULL: the version is not served. */
const struct kind *const *openapi_version_find(struct registry *registry, struct slice group, struct slice version);

/* The document, borrowed until the next call. NULL: it is being built, and the request starts again afterwards.
 * An OpenAPI 3 version must be served. */
const struct openapi_text *openapi_cache_get(struct api_request *r, const struct openapi_key *key);

#endif
