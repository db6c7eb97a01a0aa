/* A pool of keep-alive HTTP/1.1 connections, for http_client.c. Components use it for the API servers, thousands of
 * times a second, and also for webhooks and probes.
 *
 *   request:     waiting ──▶ on a connection ──▶ done
 *   connection:  opening ──▶ idle ◀──▶ busy ──▶ closed
 *
 * Requests to one server wait in order for the first idle connection. While requests wait, the pool opens more
 * connections, a few at a time. Sockets and TLS are the network's (uv_net.h), and http_response.h parses responses. */
#ifndef COMMON_UV_HTTP_POOL_H
#define COMMON_UV_HTTP_POOL_H

#include "common/base.h"
#include "common/env/http_client.h"
#include "common/uv/uv_env.h"

struct http_pool;

struct http_pool *http_pool_new(struct uv_env *uv);
void http_pool_free(struct http_pool *p); /* calls in flight get no callback */

bool http_pool_host_is_ip(const struct http_call *c); /* true if the call's host is an IP address */
void http_pool_start(struct http_pool *p, struct http_call *c);
void http_pool_cancel(struct http_call *c); /* `done` follows later; harmless after the end */

#endif
