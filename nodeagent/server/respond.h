/* The plain-text response of the node's HTTP handlers. */
#ifndef NODEAGENT_SERVER_RESPOND_H
#define NODEAGENT_SERVER_RESPOND_H

#include "common/env/http.h"

static inline void server_respond(struct http_exchange *x, int status, const char *text)
{
    const struct http_header type = {SLICE("Content-Type"), SLICE("text/plain; charset=utf-8")};
    http_respond(x, status, &type, 1, slice_str(text), NULL);
}

#endif
