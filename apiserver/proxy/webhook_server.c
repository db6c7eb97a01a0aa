/* Resolves a webhook's clientConfig and prepares its call. */
#include "common/base.h"

#include "apiserver/proxy/proxy_target.h"
#include "apiserver/proxy/service_target.h"
#include "apiserver/proxy/webhook_server.h"
#include "common/crypto/tls.h"
#include "common/encoding/base64.h"
#include "common/mem.h"

#include <stdio.h>
#include <string.h>

static int find_endpoint(struct apiserver *a, struct basis *b, const struct json *where, struct webhook_server *s,
                         struct err *reterr)
{
    struct slice namespace = json_string_at(where, "namespace"), name = json_string_at(where, "name"), port;
    const int number = (int)json_int_at(where, "port", 443);
    char wanted[16];
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *service = cached_parse(api_find(a, b, &kind_service, namespace, name), d);
    const struct json **slices = NULL;
    struct pod_endpoint chosen;
    int code = 0;
    (void)snprintf(wanted, sizeof wanted, "%d", number); /* fits */
    if (service == NULL)
        code = err_set(reterr, ERR_NOT_FOUND, "service \"%.*s\" not found", SLICE_ARGS(name));
    const bool named = service_external_name(service, number, s->address);
    if (code == 0 && !named)
        code = proxy_service_port(service, slice_str(wanted), &port, reterr);
    size_t n = code != 0 || named ? 0 : service_slices(a, b, d, namespace, name, &slices);
    if (code == 0 && !named && service_choose(&a->env->random, slices, n, port, &chosen) == 0)
        code = err_set(reterr, ERR_UNAVAILABLE, "no endpoints available for service \"%.*s\"", SLICE_ARGS(name));
    if (code == 0 && !named)
        pod_endpoint_address(a, &chosen, s->address);
    mem_free(slices);
    return code;
}

/* Kubernetes cleans the path, so "//mutate" becomes "/mutate". Many servers, and all in Go, would redirect the
 * former. */
static void append_url(struct buf *out, struct slice url)
{
    const size_t scheme = MIN(url.size, strlen("https://"));
    buf_append(out, url.data, scheme);
    for (size_t i = scheme; i < url.size; i++)
        if (url.data[i] != '/' || url.data[i - 1] != '/' || i == scheme)
            buf_append_char(out, url.data[i]);
}

int webhook_server_find(struct apiserver *a, struct basis *basis, const struct json *client, unsigned timeout_s,
                        struct webhook_server *ret, struct err *reterr)
{
    const struct json *service = json_get(client, "service");
    struct slice path = json_string_at(service, "path"), url = json_string_at(client, "url");
    if (service == NULL) {
        append_url(&ret->url, url);
    } else {
        buf_printf(&ret->url, "https://%.*s.%.*s.svc:%d", SLICE_ARGS(json_string_at(service, "name")),
                   SLICE_ARGS(json_string_at(service, "namespace")), (int)json_int_at(service, "port", 443));
        buf_printf(&ret->url, "%s%.*s", slice_has_prefix(path, SLICE("/")) ? "" : "/", SLICE_ARGS(path));
    }
    buf_printf(&ret->url, "?timeout=%us", timeout_s);
    if (base64_decode(json_string_at(client, "caBundle"), &ret->ca_bundle) != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "its caBundle is not valid base64");
    struct basis read = {.count = 0};
    int code = service == NULL ? 0 : find_endpoint(a, &read, service, ret, reterr);
    if (basis_has_unknown(&read))
        code = err_set(reterr, ERR_UNAVAILABLE, "this apiserver has not loaded the Services and their endpoints yet");
    for (size_t i = 0; code != 0 && basis != NULL && i < read.count; i++)
        basis_add(basis, read.reads[i]);
    basis_release(&read);
    return code;
}

void webhook_server_call(struct webhook_server *s, struct slice body, unsigned timeout_s, struct http_call *ret)
{
    s->headers[0] = (struct http_header){SLICE("Content-Type"), SLICE("application/json")};
    s->headers[1] = (struct http_header){SLICE("Accept"), SLICE("application/json")};
    s->headers[2] = (struct http_header){SLICE("Authorization"), slice_str(s->authorization)};
    *ret = (struct http_call){.method = "POST",
                              .url = s->url.data,
                              .headers = s->headers,
                              .header_count = s->authorization == NULL ? 2 : 3,
                              .tls = s->tls,
                              .body = body,
                              .authorities = buf_slice(&s->ca_bundle),
                              .address = s->address[0] == '\0' ? NULL : s->address,
                              .external = true,
                              .timeout_ms = timeout_s * 1000};
}

void webhook_server_failure(const struct webhook_server *s, const struct err *why, struct buf *out)
{
    static const char unknown[] = "tls: failed to verify certificate: x509: certificate signed by unknown authority";
    const char *text = why->message, *url = strstr(text, s->url.data);
    if (url != NULL &&
        slice_has_prefix(slice_str(url + s->url.size), SLICE(": "))) /* the client's message begins with the request */
        text = url + s->url.size + 2;
    buf_printf(out, "Post \"%s\": ", s->url.data);
    if (why->code == ERR_CONNECT && s->address[0] != '\0')
        buf_printf(out, "dial tcp %s: ", s->address);
    if (why->code == ERR_TIMEOUT)
        text = "context deadline exceeded";
    else if (why->code == ERR_TLS &&
             (strstr(text, "issuer certificate") != NULL || strstr(text, "self-signed") != NULL))
        text = unknown;
    buf_append_str(out, text);
}

void webhook_server_release(struct webhook_server *s)
{
    tls_unref(s->tls);
    buf_release(&s->url);
    buf_release(&s->ca_bundle);
}
