/* Parses URLs and checks requests before they are sent; see http_target.h. */
#include "common/base.h"

#include "common/http/http_target.h"

static bool port_parse(struct slice text, uint16_t fallback, uint16_t *ret)
{
    unsigned long port = 0;
    *ret = fallback;
    if (text.size == 0)
        return true;
    for (size_t i = 1; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || i > 5)
            return false;
        port = port * 10 + (unsigned long)(text.data[i] - '0');
    }
    *ret = (uint16_t)port;
    return text.data[0] == ':' && port > 0 && port <= UINT16_MAX;
}

bool http_target_parse(const char *url, struct http_target *ret)
{
    struct slice rest = slice_str(url);
    ret->secure = slice_has_prefix(rest, SLICE("https://"));
    if (!ret->secure && !slice_has_prefix(rest, SLICE("http://")))
        return false;
    rest = slice_from(rest, ret->secure ? strlen("https://") : strlen("http://"));
    const size_t end = strcspn(rest.data, "/?#");
    ret->path = slice_of(rest.data + end, strcspn(rest.data + end, "#"));
    const char *at = memrchr(rest.data, '@', end);
    ret->user = at == NULL ? (struct slice){NULL, 0} : slice_of(rest.data, (size_t)(at - rest.data));
    const size_t before = at == NULL ? 0 : ret->user.size + 1;
    const struct slice authority = slice_of(rest.data + before, end - before);
    ret->authority = authority;
    const bool brackets = authority.size > 0 && authority.data[0] == '[';
    const size_t size = slice_find(slice_from(authority, brackets), brackets ? ']' : ':');
    if (size == 0 || size >= sizeof ret->host || size + 2 * brackets > authority.size)
        return false;
    memcpy(ret->host, authority.data + brackets, size);
    ret->host[size] = '\0';
    return port_parse(slice_from(authority, size + 2 * brackets), ret->secure ? 443 : 80, &ret->port);
}

static bool is_printable(struct slice text, bool spaces)
{
    for (size_t i = 0; i < text.size; i++) {
        const unsigned char c = (unsigned char)text.data[i];
        if ((c <= ' ' || c == 0x7f) && !(spaces && (c == ' ' || c == '\t')))
            return false;
    }
    return true;
}

bool http_request_is_sendable(struct slice target, const struct http_header *headers, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!is_printable(headers[i].name, false) || !is_printable(headers[i].value, true))
            return false;
    return is_printable(target, false);
}
