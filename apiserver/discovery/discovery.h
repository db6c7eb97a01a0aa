/* The handlers of discovery, health, metrics and OpenAPI paths. core.c calls them. */
#ifndef APISERVER_DISCOVERY_DISCOVERY_H
#define APISERVER_DISCOVERY_DISCOVERY_H

#include "common/base.h"

struct api_request;
struct openapi_cache;

bool discovery_answer(struct api_request *r); /* false: an unknown path */

struct openapi_cache *openapi_cache_new(void);
void openapi_cache_free(struct openapi_cache *c);
bool openapi_answer(struct api_request *r, struct slice path); /* false: no such document */

#endif
