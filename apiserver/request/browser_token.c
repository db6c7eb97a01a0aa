/* Extracts a bearer token from the WebSocket subprotocols. */
#include "common/base.h"

#include "apiserver/request/browser_token.h"
#include "common/encoding/base64.h"
#include "common/mem.h"

#define PREFIX "base64url.bearer.authorization.k8s.io."
#define PROTOCOLS "Sec-WebSocket-Protocol"

/* Splits the offered subprotocols into the token and the rest. */
static size_t sort(struct browser_token *t, struct slice offered)
{
    size_t tokens = 0;
    while (offered.size > 0) {
        struct slice one = slice_trim(slice_cut(&offered, ','));
        if (slice_has_prefix(one, SLICE(PREFIX))) {
            tokens++;
            buf_append_str(&t->authorization, "Bearer ");
            t->bad |= tokens > 1 || one.size == strlen(PREFIX) ||
                      base64_decode(slice_from(one, strlen(PREFIX)), &t->authorization) != 0;
        } else if (one.size > 0) {
            buf_printf(&t->protocols, "%s%.*s", t->protocols.size > 0 ? ", " : "", SLICE_ARGS(one));
        }
    }
    return tokens;
}

void browser_token_take(struct browser_token *t, struct http_request *q)
{
    size_t n = 0;
    if (t->headers != NULL || http_upgrade_wanted(q).size == 0)
        return;
    if (sort(t, http_header_get(q->headers, q->header_count, PROTOCOLS)) == 0) {
        browser_token_release(t);
        return;
    }
    t->bad |= t->protocols.size == 0;
    t->headers = mem_zalloc((q->header_count + 1) * sizeof *t->headers);
    for (size_t i = 0; i < q->header_count; i++)
        if (!http_header_is(&q->headers[i], PROTOCOLS))
            t->headers[n++] = q->headers[i];
    if (t->protocols.size > 0)
        t->headers[n++] = (struct http_header){SLICE(PROTOCOLS), buf_slice(&t->protocols)};
    if (http_header_get(q->headers, q->header_count, "Authorization").data == NULL)
        t->headers[n++] = (struct http_header){SLICE("Authorization"), buf_slice(&t->authorization)};
    q->headers = t->headers;
    q->header_count = n;
}

void browser_token_release(struct browser_token *t)
{
    mem_free(t->headers);
    buf_release(&t->authorization);
    buf_release(&t->protocols);
    *t = (struct browser_token){.headers = NULL};
}
