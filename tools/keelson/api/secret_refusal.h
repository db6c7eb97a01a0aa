/* Keeps the values of Secrets out of errors, which reach logs and reports. api_request calls it. Pure. */
#ifndef TOOLS_KEELSON_API_SECRET_REFUSAL_H
#define TOOLS_KEELSON_API_SECRET_REFUSAL_H

#include "common/base.h"
#include "common/encoding/json.h"

bool secret_is_path(const char *path); /* it names a Secret, or a namespace's Secrets */
/* Returns `response` if its message cannot quote a value. Otherwise returns a Status whose message names only fields.
 * `sent` is the request's body. */
struct json *secret_refusal(struct json_doc *d, int status, struct json *response, const struct json *sent);

#endif
