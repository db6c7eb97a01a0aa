/* The home of libcurl; see transfer.h. */
#include "common/base.h"
#include "nodeagent/pull/transfer.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include <curl/curl.h>

#include "common/http/http_route.h"
#include "common/mem.h"
#include "common/text_file.h"
#include "nodeagent/image/image_layout.h"
#include "nodeagent/pull/token.h"

#define REDIRECTS_MAX 10
#define CONNECT_TIMEOUT_S 30L
#define OTHER_BODY_BYTES_MAX (1024 * 1024) /* for an error or a redirect; the rest is not read */

/* libcurl refuses an option only without memory, or if it was built without that feature. */
#define SET(curl, option, value)                                                                                       \
    do {                                                                                                               \
        const CURLcode set = curl_easy_setopt(curl, option, value);                                                    \
        ASSERT(set == CURLE_OK);                                                                                       \
    } while (0)

/* The request to one server. */
struct hop {
    const struct transfer_client *client;
    struct transfer *t;
    bool has_body, is_cut;
    curl_off_t progress_bytes, progress_us;
    struct err err; /* why a callback has stopped it */
};

static int response_code(CURL *curl)
{
    long code = 0;
    (void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &code);
    return (int)code;
}

/* --- callbacks --- */

static int body_store(struct hop *h, int code, struct slice bytes)
{
    struct transfer *t = h->t;
    if (!h->has_body && code != 206 && t->received_bytes > 0) { /* the server ignores ranges */
        if (ftruncate(t->fd, 0) != 0)
            return err_set_errno(&h->err, errno, "restart the download");
        t->received_bytes = 0;
    }
    h->has_body = true;
    if (t->bytes_max > 0 && t->received_bytes + t->body.size + bytes.size > t->bytes_max)
        return err_set(&h->err, ERR_TOO_LARGE, "the response has more than %" PRIu64 " bytes", t->bytes_max);
    if (t->fd <= 0) {
        buf_append_slice(&t->body, bytes);
        return 0;
    }

    const int failure = fd_write_all(t->fd, bytes);
    t->received_bytes += bytes.size;
    return failure == 0 ? 0 : err_set_errno(&h->err, failure, "write the download");
}

static size_t on_body(char *data, size_t, size_t size, void *arg)
{
    struct hop *h = arg;
    const int code = response_code(h->client->handle);
    if (code / 100 == 2)
        return body_store(h, code, slice_of(data, size)) == 0 ? size : 0;

    h->is_cut = h->t->body.size + size > OTHER_BODY_BYTES_MAX;
    buf_append(&h->t->body, data, h->is_cut ? 0 : size);
    return h->is_cut ? 0 : size;
}

/* libcurl's own limit is on an average, and its error is that of a slow connect. */
static int on_progress(void *arg, curl_off_t, curl_off_t bytes, curl_off_t, curl_off_t)
{
    struct hop *h = arg;
    curl_off_t now_us = 0;
    (void)curl_easy_getinfo(h->client->handle, CURLINFO_TOTAL_TIME_T, &now_us);
    if (bytes != h->progress_bytes)
        h->progress_us = now_us;
    h->progress_bytes = bytes;

    const uint64_t stall_ms = h->client->stall_ms;
    if ((uint64_t)(now_us - h->progress_us) / 1000 < stall_ms)
        return 0;
    return err_set(&h->err, ERR_TIMEOUT, "no progress for %" PRIu64 " s", stall_ms / 1000);
}

/* --- the client --- */

static void trust_set(const struct transfer_client *c, CURL *curl)
{
    const char *file = getenv("SSL_CERT_FILE"), *directory = getenv("SSL_CERT_DIR");
    struct curl_blob cas = {c->cas.data, c->cas.size, CURL_BLOB_NOCOPY};
    struct curl_blob certificate = {c->certificate.data, c->certificate.size, CURL_BLOB_NOCOPY};
    SET(curl, CURLOPT_SSL_VERIFYPEER, c->insecure ? 0L : 1L);
    SET(curl, CURLOPT_SSL_VERIFYHOST, c->insecure ? 0L : 2L);

    if (slice_str(file).size > 0)
        SET(curl, CURLOPT_CAINFO, file);
    if (slice_str(directory).size > 0)
        SET(curl, CURLOPT_CAPATH, directory);
    if (cas.len > 0)
        SET(curl, CURLOPT_CAINFO_BLOB, &cas);
    if (certificate.len > 0)
        SET(curl, CURLOPT_SSLCERT_BLOB, &certificate);
}

static CURL *handle_new(const struct transfer_client *c)
{
    CURL *curl = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK ? curl_easy_init() : NULL; /* takes a lock */
    if (curl == NULL)
        PANIC("libcurl cannot start");

    SET(curl, CURLOPT_NOSIGNAL, 1L);
    SET(curl, CURLOPT_USERAGENT, "keelson");
    SET(curl, CURLOPT_CONNECTTIMEOUT, CONNECT_TIMEOUT_S);
    SET(curl, CURLOPT_TCP_KEEPALIVE, 1L);
    SET(curl, CURLOPT_BUFFERSIZE, 128 * 1024L);
    SET(curl, CURLOPT_WRITEFUNCTION, on_body);
    SET(curl, CURLOPT_XFERINFOFUNCTION, on_progress);
    SET(curl, CURLOPT_NOPROGRESS, 0L);
    trust_set(c, curl);
    return curl;
}

void transfer_client_release(struct transfer_client *c)
{
    if (c->handle != NULL) {
        SET(c->handle, CURLOPT_NOPROGRESS, 1L); /* its callback's argument is gone */
        curl_easy_cleanup(c->handle);
    }
    buf_release(&c->cas);
    buf_release(&c->certificate);
}

/* --- one server --- */

/* Unlike containerd, libcurl knows neither ports nor "*." in no_proxy. */
static bool is_direct(const char *url)
{
    struct http_target target;
    const char *exceptions = getenv(getenv("NO_PROXY") != NULL ? "NO_PROXY" : "no_proxy");
    return http_target_parse(url, &target) && http_route_is_direct(&target, slice_str(exceptions));
}

static struct curl_slist *header_add(struct curl_slist *list, const char *name, const char *value)
{
    SCOPED_TEXT char *line = slice_str(value).size == 0 ? NULL : mem_printf("%s: %s", name, value);
    return line == NULL ? list : curl_slist_append(list, line);
}

static void response_read(CURL *curl, struct transfer *t)
{
    struct curl_header *header;
    curl_off_t retry_after_s = 0;
    (void)curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &retry_after_s);
    t->retry_after_s = (uint64_t)MAX(retry_after_s, 0);
    t->code = response_code(curl);

    const bool has_digest = curl_easy_header(curl, "Docker-Content-Digest", 0, CURLH_HEADER, -1, &header) == 0 &&
                            image_digest_valid(slice_str(header->value));
    (void)snprintf(t->digest, sizeof t->digest, "%s", has_digest ? header->value : "");

    buf_reset(&t->challenge);
    for (size_t i = 0; !token_is_wanted(buf_slice(&t->challenge)) &&
                       curl_easy_header(curl, "WWW-Authenticate", i, CURLH_HEADER, -1, &header) == 0;
         i++)
        if (token_is_wanted(slice_str(header->value)) || strncasecmp(header->value, "Basic", strlen("Basic")) == 0) {
            buf_reset(&t->challenge);
            buf_append_str(&t->challenge, header->value);
        }
}

static int failure_of(const struct hop *h, CURLcode code, const char *text, struct err *reterr)
{
    if (h->err.code < 0)
        return err_set(reterr, h->err.code, "%s", h->err.message);

    long of_proxy = 0;
    (void)curl_easy_getinfo(h->client->handle, CURLINFO_HTTP_CONNECTCODE, &of_proxy);
    if (of_proxy >= 400)
        return err_set(reterr, of_proxy < 500 ? ERR_CONNECT : ERR_EOF, "the proxy responded with %ld", of_proxy);
    if (strchr(text, '@') != NULL && (code == CURLE_COULDNT_RESOLVE_PROXY || code == CURLE_COULDNT_CONNECT))
        /* libcurl quotes it with its login, and the pod's owner reads the error */
        return err_set(reterr, ERR_CONNECT, "the proxy's URL is invalid: check its scheme, and encode its login");

    switch (code) {
    case CURLE_PEER_FAILED_VERIFICATION:
        return err_set(reterr, ERR_TLS, "%s (put a private CA into /etc/containers/certs.d)", text);
    case CURLE_SSL_CONNECT_ERROR: /* also a connection that ends during the handshake */
        return err_set(reterr, ERR_EOF, "%s%s", text,
                       h->client->insecure ? "" : " (for plain HTTP, add the registry to registries.insecure)");
    case CURLE_GOT_NOTHING:
    case CURLE_PARTIAL_FILE:
    case CURLE_SEND_ERROR:
    case CURLE_RECV_ERROR:
    case CURLE_HTTP2:
    case CURLE_HTTP2_STREAM: return err_set(reterr, ERR_EOF, "%s", text);
    default: return err_set(reterr, ERR_CONNECT, "%s", text);
    }
}

static int hop_run(const struct transfer_client *c, struct transfer *t, struct err *reterr)
{
    CURL *curl = c->handle;
    struct hop h = {.client = c, .t = t};
    char text[CURL_ERROR_SIZE] = "";
    SCOPED_TEXT char *range = t->received_bytes == 0 ? NULL : mem_printf("%" PRIu64 "-", t->received_bytes);
    struct curl_slist *headers = header_add(NULL, "Accept", t->accept);
    if (!t->is_elsewhere)
        headers = header_add(headers, "Authorization", t->authorization);

    SET(curl, CURLOPT_URL, t->last_url.data);
    SET(curl, CURLOPT_PROTOCOLS_STR, t->needs_tls ? "https" : "http,https");
    SET(curl, CURLOPT_NOPROXY, is_direct(t->last_url.data) ? "*" : NULL);
    SET(curl, CURLOPT_HTTPGET, 1L);
    SET(curl, CURLOPT_NOBODY, t->is_head ? 1L : 0L);
    if (t->form != NULL && !t->is_elsewhere)
        SET(curl, CURLOPT_POSTFIELDS, t->form);
    SET(curl, CURLOPT_HTTPHEADER, headers);
    SET(curl, CURLOPT_RANGE, range);
    SET(curl, CURLOPT_WRITEDATA, &h);
    SET(curl, CURLOPT_XFERINFODATA, &h);
    SET(curl, CURLOPT_ERRORBUFFER, text);

    buf_reset(&t->body);
    const CURLcode code = curl_easy_perform(curl);
    SET(curl, CURLOPT_ERRORBUFFER, NULL);
    curl_slist_free_all(headers);
    response_read(curl, t);
    if (code == CURLE_OK || h.is_cut)
        return 0;
    return failure_of(&h, code, text[0] != '\0' ? text : curl_easy_strerror(code), reterr);
}

/* --- redirects --- */

/* libcurl's own parser decides, so the server that is judged is the one that it contacts. */
static bool is_same_origin(const char *a, const char *b)
{
    static const CURLUPart parts[] = {CURLUPART_SCHEME, CURLUPART_HOST, CURLUPART_PORT};
    CURLU *x = curl_url(), *y = curl_url();
    bool is_same = curl_url_set(x, CURLUPART_URL, a, 0) == 0 && curl_url_set(y, CURLUPART_URL, b, 0) == 0;
    for (size_t i = 0; is_same && i < ARRAY_LEN(parts); i++) {
        char *of_x = NULL, *of_y = NULL;
        is_same = curl_url_get(x, parts[i], &of_x, CURLU_DEFAULT_PORT) == 0 &&
                  curl_url_get(y, parts[i], &of_y, CURLU_DEFAULT_PORT) == 0 && strcasecmp(of_x, of_y) == 0;
        curl_free(of_x);
        curl_free(of_y);
    }

    curl_url_cleanup(x);
    curl_url_cleanup(y);
    return is_same;
}

/* If libcurl followed the redirects, it would send the form to any server, and hide a detour. */
int transfer_run(struct transfer_client *c, struct transfer *t, struct err *reterr)
{
    const struct http_header secret = {SLICE("Authorization"), slice_str(t->authorization)};
    if (c->handle == NULL)
        c->handle = handle_new(c);
    t->is_elsewhere = false;
    t->code = 0;

    const char *next = t->url;
    for (unsigned redirects = 0; redirects <= REDIRECTS_MAX; redirects++) {
        buf_reset(&t->last_url);
        buf_append_str(&t->last_url, next);
        if (!http_request_is_sendable(SLICE("/"), &secret, 1))
            return err_set(reterr, ERR_INVALID, "the token contains a control character");

        const int rv = hop_run(c, t, reterr);
        if (rv < 0 || curl_easy_getinfo(c->handle, CURLINFO_REDIRECT_URL, &next) != CURLE_OK || next == NULL)
            return rv;
        t->is_elsewhere |= !is_same_origin(t->url, next);
    }
    return err_set(reterr, ERR_CONNECT, "there are more than %d redirects", REDIRECTS_MAX);
}

void transfer_release(struct transfer *t)
{
    buf_release(&t->last_url);
    buf_release(&t->body);
    buf_release(&t->challenge);
}
