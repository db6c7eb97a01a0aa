/* The handlers that connect a request to another server, which core.c calls, and calls of conversion webhooks. */
#ifndef APISERVER_PROXY_PROXY_H
#define APISERVER_PROXY_PROXY_H

#include "common/base.h"
#include "common/buf.h"

struct api_request;
struct apiserver;
struct connection;
struct conversion;
struct extension;
struct log_stream;
struct proxying;

void log_begin(struct api_request *r);
/* Any text from a plain HTTP server. */
void log_relay(struct api_request *r, struct slice address, const char *path, unsigned timeout_ms);
void log_free(struct log_stream *l);

void connect_begin(struct api_request *r, struct slice query); /* exec, attach, portforward */
void connection_free(struct connection *c);

void proxy_begin(struct api_request *r, struct slice path); /* `path` is the one on the server, and is borrowed */
/* The same for a path that an aggregated server serves (extension.h). */
void extension_begin(struct api_request *r, const struct extension *e);
void proxy_free(struct proxying *p);

/* Calls the conversion webhook of `c->from`. */
void conversion_start(struct apiserver *a, struct conversion *c);
void conversions_cancel(struct apiserver *a); /* the calls in flight complete soon afterwards */

#endif
