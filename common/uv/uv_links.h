/* HTTP/1.1 connections that are kept from one call to the next: how components reach the apiservers, thousands of times
 * a second, and now and then a webhook or a container that is probed.
 *
 *   call:  waits ──▶ rides a link ──▶ over        link:  opening ──▶ idle ◀──▶ ridden ──▶ closed
 *
 * Calls to one server wait in the order of their starts, for the first link that is free. More links are opened while
 * somebody waits, a few at a time. */
#ifndef COMMON_UV_UV_LINKS_H
#define COMMON_UV_UV_LINKS_H

#include "common/base.h"
#include "common/env/http_client.h"
#include "common/uv/uv_env.h"
#include "common/uv/uv_share.h"

struct uv_links;

struct uv_links *uv_links_new(struct uv_env *uv, struct uv_share *share);
void uv_links_free(struct uv_links *l); /* calls that are under way are never heard of again */

bool uv_links_is_number(const struct http_call *c); /* its host, which needs no looking up */
void uv_links_start(struct uv_links *l, struct http_call *c);
void uv_links_cancel(struct http_call *c); /* `done` follows, later; harmless when it is over */

#endif
