#include "common/base.h"

#include "common/err.h"
#include "common/env/http.h"
#include "common/hex.h"

#include <strings.h>

bool http_header_is(const struct http_header *h, const char *name)
{
    size_t size = strlen(name);
    return h->name.size == size && strncasecmp(h->name.data, name, size) == 0;
}

struct slice http_header_get(const struct http_header *headers, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (http_header_is(&headers[i], name))
            return headers[i].value;
    return (struct slice){0};
}

/* The byte of the escape that begins at `i`; 0 or less: it is malformed or NUL. */
static int escaped_at(struct slice s, size_t i)
{
    const int high = i + 2 < s.size ? hex_digit(s.data[i + 1]) : -1, low = high < 0 ? -1 : hex_digit(s.data[i + 2]);
    return low < 0 ? -1 : high << 4 | low;
}

int http_percent_decode(struct slice s, bool plus_is_space, struct buf *out)
{
    for (size_t i = 0; i < s.size; i++) {
        char c = s.data[i];
        if (c == '+' && plus_is_space)
            c = ' ';
        if (c == '%') {
            const int byte = escaped_at(s, i);
            if (byte <= 0)
                return ERR_BAD_REQUEST;
            c = (char)(uint8_t)byte;
            i += 2;
        }
        buf_append_char(out, c);
    }
    return 0;
}

void http_percent_encode(struct slice s, struct buf *out)
{
    for (size_t i = 0; i < s.size; i++) {
        unsigned char c = (unsigned char)s.data[i];
        bool unreserved = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
                          c == '.' || c == '_' || c == '~';
        if (unreserved)
            buf_append_char(out, (char)c);
        else
            buf_printf(out, "%%%02X", c);
    }
}

bool http_query_is_readable(struct slice query)
{
    for (size_t i = slice_find(query, '%'); i < query.size; i++)
        if (query.data[i] == '%' && escaped_at(query, i) <= 0)
            return false;
    return true;
}

bool http_query_key_is(struct slice key, const char *name)
{
    for (size_t i = 0; i < key.size; name++) {
        const bool is_escape = key.data[i] == '%';
        if (*name == '\0' || (is_escape ? escaped_at(key, i) : key.data[i]) != *name)
            return false;
        i += is_escape ? 3 : 1;
    }
    return *name == '\0';
}

bool http_query_get(struct slice query, const char *name, struct buf *scratch, struct slice *ret)
{
    while (query.data != NULL && query.size > 0) {
        struct slice value = slice_cut(&query, '&');
        struct slice key = slice_cut(&value, '=');
        if (!http_query_key_is(key, name))
            continue;
        buf_reset(scratch);
        buf_reserve(scratch, value.size);
        scratch->data[0] = '\0';
        if (value.data != NULL && http_percent_decode(value, true, scratch) != 0)
            return false;
        *ret = buf_slice(scratch);
        return true;
    }
    return false;
}

bool http_token_listed(struct slice list, const char *token)
{
    size_t size = strlen(token);
    while (list.data != NULL) {
        struct slice one = slice_trim(slice_cut(&list, ','));
        if (one.size == size && strncasecmp(one.data, token, size) == 0)
            return true;
    }
    return false;
}

struct slice http_upgrade_wanted(const struct http_request *r)
{
    for (size_t i = 0; i < r->header_count; i++)
        if (http_header_is(&r->headers[i], "Connection") && http_token_listed(r->headers[i].value, "upgrade"))
            return slice_trim(http_header_get(r->headers, r->header_count, "Upgrade"));
    return (struct slice){0};
}

int http_upgrade(struct http_exchange *x, const struct http_header *headers, size_t n, struct http_tunnel *t)
{
    if (x->ops->upgrade == NULL || http_upgrade_wanted(&x->request).size == 0)
        return ERR_BAD_REQUEST;
    return x->ops->upgrade(x, headers, n, t);
}

void http_write_all(struct http_exchange *x, struct bytes *const *parts, size_t n)
{
    if (x->ops->write_all != NULL) {
        x->ops->write_all(x, parts, n);
        return;
    }
    struct buf all = {0};
    for (size_t i = 0; i < n; i++)
        buf_append_slice(&all, bytes_slice(parts[i]));
    struct bytes *one = bytes_new(buf_slice(&all));
    x->ops->write(x, one);
    bytes_unref(one);
    buf_release(&all);
}
