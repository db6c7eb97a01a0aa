/* Responses to a request: whole, failed, streamed or upgraded. Every handler of a request calls these. */
#ifndef APISERVER_REQUEST_RESPONSE_H
#define APISERVER_REQUEST_RESPONSE_H

#include "apiserver/fields/kind.h"
#include "apiserver/fields/limits.h"
#include "common/buf.h"
#include "common/env/http.h"

struct api_request;
struct store_call;

/* Each of these completes the response. A job may still encode a large one. */
void request_answer(struct api_request *r, int status, const char *content_type, struct slice body);
void request_answer_bytes(struct api_request *r, int status, struct bytes *json);
/* 200 with an entity tag made of `hash`, or 304 if the client has that tag. */
void request_answer_tagged(struct api_request *r, const char *content_type, struct slice body, uint64_t hash);
void request_answer_tagged_bytes(struct api_request *r, const char *content_type, struct bytes *body, uint64_t hash);
/* Only the 304. False: the client lacks the tag, and the request has no response yet. */
bool request_answer_if_unchanged(struct api_request *r, const char *content_type, uint64_t hash);
/* respond_object.c. `stored` has no resourceVersion. It is sent in the version of `k` and in the requested format. */
void request_answer_object(struct api_request *r, int status, const struct kind *k, struct slice stored,
                           int64_t revision);
/* The same for an object as the cache of the route's kind has it. */
void request_answer_cached(struct api_request *r, struct bytes *json);
void request_drop_held(struct api_request *r); /* frees the response that waited for its confirmation, if any */
void request_abort(struct api_request *r);     /* the server is closing; also of a stream */
void request_fail(struct api_request *r);      /* from r->failure */
void request_advise(struct api_request *r, struct slice text); /* a warning that is sent even if the request fails */
int request_fail_with(struct api_request *r, int code, const char *format, ...) PRINTF_ARGS(3, 4);
/* 429. Nothing was done, so the client may repeat the request in a second. */
void request_fail_crowded(struct api_request *r, enum limit which);
void request_fail_store(struct api_request *r, int status, const struct err *why);
/* A cache did not reach the required revision, because the store does not respond. */
void request_fail_wait(struct api_request *r, int status);
void request_fail_too_new(struct api_request *r, int64_t wanted, int64_t have);

/* True if the last authentication or authorization lacked a webhook's response. The request then restarts when that
 * arrives. request_fail calls this itself. */
bool request_decides_again(struct api_request *r);
/* Sets the failure of a denial by admission and returns its code, but does not respond. */
int request_forbid(struct api_request *r, struct slice name, const char *format, ...) PRINTF_ARGS(3, 4);
/* True if the store returned the requested object. Otherwise the request has failed. */
bool request_found(struct api_request *r, const struct store_call *call, int status, const struct err *why,
                   struct slice name);

/* request_convert.c. Calls `then` with the stored objects as the client reads them in the route's version: at once,
 * unless the conversion webhook is needed. If the conversion fails, the request fails instead. */
struct kv;
typedef void request_converted_fn(struct api_request *r, const struct kv *objects, size_t count);
void request_convert(struct api_request *r, const struct kv *stored, size_t count, request_converted_fn *then);

/* Streamed responses. Each is completed with request_end_stream. */
void request_begin_stream(struct api_request *r, const char *content_type);
bool request_takes_gzip(const struct api_request *r);
void request_begin_coded(struct api_request *r, const char *content_type, bool is_gzip); /* the caller compresses */
/* Relays another server's status and headers unchanged. */
void request_begin_relay(struct api_request *r, int status, const struct http_header *headers, size_t n);
/* A long response, which is compressed if the client accepts that. Each piece of its body passes request_encode,
 * which a job may call, and then request_write. */
void request_begin_long(struct api_request *r, const char *content_type);
size_t request_encoding_weight(const struct api_request *r, size_t bytes);
/* Replaces `out`, which may hold `piece`. If r->pretty and r->gzip are NULL, it does nothing. */
void request_encode(struct api_request *r, struct slice piece, bool last, struct buf *out);
void request_write(struct api_request *r, struct slice encoded);
void request_end_stream(struct api_request *r, bool clean);

/* As http_upgrade. On success the request is complete, and the tunnel owns the connection. */
int request_upgrade(struct api_request *r, const struct http_header *headers, size_t n, struct http_tunnel *t);
/* The same, but the request continues as a stream over `next`, whose ops must be set. */
int request_upgrade_to(struct api_request *r, const struct http_header *headers, size_t n, struct http_tunnel *t,
                       struct http_exchange *next);

#endif
