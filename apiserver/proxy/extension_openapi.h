/* Merges the OpenAPI 2 documents of aggregated servers with this server's, for discovery. Pure. */
#ifndef APISERVER_EXTENSION_OPENAPI_H
#define APISERVER_EXTENSION_OPENAPI_H

#include "apiserver/proxy/extension.h"

/* Keeps the paths of this group version and everything that they refer to. ERR_FORMAT: an invalid document. */
int extension_take_openapi_v2(struct extension *e, struct slice answer);

/* Merges `more` into `document`, which modifies and takes it. An existing path stays unchanged. A different
 * definition or parameter with an existing name is added as NAME_v2, NAME_v3 and so on. */
void openapi_v2_add(struct json_doc *d, struct json *document, struct json *more);

#endif
