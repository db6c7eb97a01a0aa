/* Proxy selection and redirect targets; see http_route.h. */
#include "common/base.h"

#include "common/http/http_route.h"
#include "common/ip.h"

#include <strings.h>

static bool has_suffix_in_any_case(struct slice text, struct slice suffix)
{
    return text.size >= suffix.size && strncasecmp(text.data + text.size - suffix.size, suffix.data, suffix.size) == 0;
}

/* Cuts ":port" and brackets off an entry. False if it names another port. */
static bool cut_port(struct slice *entry, uint16_t port)
{
    char room[DECIMAL_TEXT_SIZE];
    struct ip bare;
    if (ip_read(*entry, &bare))
        return true;
    struct slice rest = *entry;
    if (slice_has_prefix(rest, SLICE("["))) {
        rest = slice_from(rest, 1);
        *entry = slice_cut(&rest, ']');
        (void)slice_cut(&rest, ':'); /* nothing precedes it */
    } else {
        *entry = slice_cut(&rest, ':');
    }
    return rest.size == 0 || slice_equal(rest, decimal_text(port, room));
}

/* `address` has size 0 if the host is a name. */
static bool entry_matches(struct slice entry, const struct http_target *t, const struct ip *address)
{
    const struct slice host = slice_str(t->host);
    struct ip_range network;
    struct ip one;
    if (slice_is(entry, "*"))
        return true;
    if (ip_network_read(entry, &network))
        return address->size > 0 && ip_range_has(&network, address);
    if (!cut_port(&entry, t->port) || entry.size == 0)
        return false;
    if (address->size > 0)
        return ip_read(entry, &one) && ip_order(&one, address) == 0;
    if (slice_has_prefix(entry, SLICE("*.")))
        entry = slice_from(entry, 1);
    return has_suffix_in_any_case(host, entry) &&
           (entry.data[0] == '.' || host.size == entry.size || host.data[host.size - entry.size - 1] == '.');
}

bool http_route_is_direct(const struct http_target *t, struct slice no_proxy)
{
    struct ip address = {0};
    if (!ip_read(slice_str(t->host), &address))
        address.size = 0;
    bool direct = strcmp(t->host, "localhost") == 0 || entry_matches(SLICE("127.0.0.0/8"), t, &address) ||
                  entry_matches(SLICE("::1"), t, &address);
    while (!direct && no_proxy.size > 0)
        direct = entry_matches(slice_trim(slice_cut(&no_proxy, ',')), t, &address);
    return direct;
}

/* Appends a relative path to `out`, whose path begins at `root` and ends in '/'. */
static void append_segments(struct slice path, size_t root, struct buf *out)
{
    while (path.data != NULL) {
        const struct slice segment = slice_cut(&path, '/');
        if (slice_is(segment, "..") && out->size > root + 1) {
            for (out->size--; out->data[out->size - 1] != '/';)
                out->size--;
        } else if (!slice_is(segment, ".") && !slice_is(segment, "..")) {
            buf_append_slice(out, segment);
            buf_append_str(out, path.data != NULL ? "/" : "");
        }
    }
    out->data[out->size] = '\0';
}

void http_route_resolve(const struct http_target *from, struct slice location, struct buf *out)
{
    struct slice query = slice_cut(&location, '#'), old_query = from->path;
    const struct slice reference = query, path = slice_cut(&query, '?'), old_path = slice_cut(&old_query, '?');
    if (slice_find(path, ':') < slice_find(path, '/')) { /* it has a scheme */
        buf_append_slice(out, reference);
        return;
    }
    buf_append_str(out, from->secure ? "https:" : "http:");
    if (slice_has_prefix(path, SLICE("//"))) {
        buf_append_slice(out, reference);
        return;
    }
    buf_printf(out, "//%.*s/", SLICE_ARGS(from->authority));
    const size_t root = out->size - 1;
    const bool absolute = slice_has_prefix(path, SLICE("/"));
    struct slice base = absolute || old_path.size == 0 ? SLICE("") : slice_from(old_path, 1);
    while (path.size > 0 && base.size > 0 && base.data[base.size - 1] != '/')
        base.size--;
    buf_append_slice(out, base);
    append_segments(slice_from(path, absolute), root, out);
    if (query.data != NULL)
        buf_printf(out, "?%.*s", SLICE_ARGS(query));
}
