/* Reads the paths of the Kubernetes API, and frames its watch events. */
#include "common/base.h"
#include "jepsen/proxy/request.h"

#include <inttypes.h>

#include "common/kube/query.h"

#define EXPIRY_MESSAGE "too old resource version"

static bool has_parameter(struct slice query, const char *name, const char *value)
{
    SCOPED(buf_release) struct buf scratch = {};
    struct slice found;
    return http_query_get(query, name, &scratch, &found) && slice_is(found, value);
}

/* Returns what follows the group and the version. */
static struct slice below_version(struct slice path)
{
    (void)slice_cut(&path, '/');
    const struct slice root = slice_cut(&path, '/');
    if (slice_is(root, "apis"))
        (void)slice_cut(&path, '/');
    else if (!slice_is(root, "api"))
        return (struct slice){};

    (void)slice_cut(&path, '/');
    return path;
}

static struct slice below_namespace(struct slice path)
{
    struct slice rest = path;
    if (!slice_is(slice_cut(&rest, '/'), "namespaces"))
        return path;

    (void)slice_cut(&rest, '/');
    return rest.size == 0 || slice_is(rest, "status") || slice_is(rest, "finalize") ? path : rest;
}

static const char *write_action(struct slice method)
{
    static const char *const rows[][2] = {
        {"POST", "create"}, {"PUT", "update"}, {"PATCH", "patch"}, {"DELETE", "delete"}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (slice_is(method, rows[i][0]))
            return rows[i][1];
    return NULL;
}

static bool reaches_pod(struct slice subresource)
{
    static const char *const subresources[] = {"exec", "attach", "portforward", "proxy", "log"};
    for (size_t i = 0; i < ARRAY_LEN(subresources); i++)
        if (slice_is(subresource, subresources[i]))
            return true;
    return false;
}

static bool stores_nothing(const struct http_request *q, const struct proxied_request *r)
{
    return !r->is_plain || slice_is(r->subresource, "token") || has_parameter(q->query, "dryRun", "All") ||
           slice_has_prefix(q->path, SLICE("/apis/authentication.k8s.io/")) ||
           slice_has_prefix(q->path, SLICE("/apis/authorization.k8s.io/"));
}

struct proxied_request proxied_request_of(const struct http_request *q)
{
    struct slice rest = below_version(q->path);
    const bool has_watch_path = slice_has_prefix(rest, SLICE("watch/"));
    rest = below_namespace(has_watch_path ? slice_from(rest, strlen("watch/")) : rest);

    struct proxied_request r = {.action = "get", .path = q->path, .resource = slice_cut(&rest, '/')};
    const bool is_list = slice_cut(&rest, '/').size == 0 && r.resource.size > 0;
    r.subresource = slice_cut(&rest, '/');
    r.is_plain = r.resource.size > 0 && !reaches_pod(r.subresource);

    const char *action = write_action(q->method);
    if (action != NULL) {
        r.action = action;
        r.verb = stores_nothing(q, &r) ? PROXIED_READ : PROXIED_WRITE;
    } else if (has_watch_path || (is_list && query_bool(q->query, "watch"))) {
        r.verb = PROXIED_WATCH;
        r.is_plain = false;
    } else {
        r.may_be_stale = is_list && has_parameter(q->query, "resourceVersion", "0");
    }
    return r;
}

void proxied_target(const struct http_request *q, int64_t revision, struct buf *out)
{
    for (size_t i = 0; i < q->path.size; i++) {
        if (q->path.data[i] == '/' || q->path.data[i] == ':')
            buf_append_char(out, q->path.data[i]);
        else
            http_percent_encode(slice_of(q->path.data + i, 1), out);
    }

    if (revision == 0) {
        buf_printf(out, "%s%.*s", q->query.size > 0 ? "?" : "", SLICE_ARGS(q->query));
        return;
    }

    /* A server's cache ignores the limit of such a list. */
    buf_printf(out, "?resourceVersion=%" PRId64 "&resourceVersionMatch=Exact", revision);
    for (struct slice rest = q->query; rest.size > 0;) {
        const struct slice parameter = slice_cut(&rest, '&');
        if (!slice_has_prefix(parameter, SLICE("resourceVersion")) && !slice_has_prefix(parameter, SLICE("limit=")))
            buf_printf(out, "&%.*s", SLICE_ARGS(parameter));
    }
}

size_t proxied_event_size(struct slice stream, bool is_protobuf)
{
    if (is_protobuf && stream.size < 4)
        return 0;

    const size_t size = is_protobuf ? (size_t)be32_at(stream.data) + 4 : slice_find(stream, '\n') + 1;
    return size <= stream.size ? size : 0;
}

/* Appends a field that has fewer than 128 bytes. */
static void append_field(struct buf *out, unsigned number, struct slice bytes)
{
    ASSERT(bytes.size < 128);
    buf_append_char(out, (char)(number << 3 | 2));
    buf_append_char(out, (char)bytes.size);
    buf_append_slice(out, bytes);
}

void proxied_expiry(bool is_protobuf, struct buf *out)
{
    if (!is_protobuf) {
        buf_append_str(out, "{\"type\":\"ERROR\",\"object\":{\"kind\":\"Status\",\"apiVersion\":\"v1\",\"metadata\":{},"
                            "\"status\":\"Failure\",\"message\":\"" EXPIRY_MESSAGE "\",\"reason\":\"Expired\","
                            "\"code\":410}}\n");
        return;
    }

    SCOPED(buf_release) struct buf status = {}, type = {}, unknown = {}, raw = {}, event = {};
    append_field(&status, 2, SLICE("Failure"));
    append_field(&status, 3, SLICE(EXPIRY_MESSAGE));
    append_field(&status, 4, SLICE("Expired"));
    buf_append_slice(&status, SLICE("\x30\x9a\x03")); /* field 6: 410 */

    append_field(&type, 1, SLICE("v1"));
    append_field(&type, 2, SLICE("Status"));
    buf_append_slice(&unknown, SLICE("k8s\0"));
    append_field(&unknown, 1, buf_slice(&type));
    append_field(&unknown, 2, buf_slice(&status));

    append_field(&raw, 1, buf_slice(&unknown));
    append_field(&event, 1, SLICE("ERROR"));
    append_field(&event, 2, buf_slice(&raw));
    buf_append_be32(out, (uint32_t)event.size);
    buf_append_slice(out, buf_slice(&event));
}
