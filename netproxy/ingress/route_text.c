/* Prints the matches and filters of HTTPRoutes; see route_text.h. */
#include "common/base.h"

#include "netproxy/ingress/route_text.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."
#define NAME_BYTES_MAX 256 /* as in the Gateway API */
#define PAIRS_MAX 16       /* as in the Gateway API; each adds a word to a line, and HAProxy allows 64 */

bool route_quote(struct slice text, bool in_format, struct buf *out)
{
    buf_append_char(out, '\'');
    for (size_t i = 0; i < text.size; i++) {
        const char c = text.data[i];
        if ((unsigned char)c < ' ' || c == 0x7f)
            return false;
        if (c == '\'')
            buf_append_str(out, "'\\''");
        else if (c == '%' && in_format)
            buf_append_str(out, "%%");
        else
            buf_append_char(out, c);
    }
    buf_append_char(out, '\'');
    return true;
}

/* Names appear in parentheses, where HAProxy allows no quoting. */
static bool is_name(struct slice s)
{
    for (size_t i = 0; i < s.size; i++)
        if (strchr(NAME_CHARACTERS, s.data[i]) == NULL || s.data[i] == '\0')
            return false;
    return s.size > 0 && s.size <= NAME_BYTES_MAX;
}

static int cannot(struct err *reterr, const char *path, struct slice value)
{
    return err_set(reterr, ERR_INVALID, "%s: '%.*s' is not supported", path, (int)MIN(value.size, (size_t)100),
                   value.size == 0 ? "" : value.data);
}

int route_check_members(const struct json *object, const char *known, const char *path, struct err *reterr)
{
    struct json_iterator i = json_iterate(object);
    while (json_next(&i)) {
        struct slice rest = slice_str(known);
        bool is = false;
        while (rest.size > 0 && !is)
            is = slice_equal(slice_cut(&rest, ' '), i.key);
        if (!is)
            return err_set(reterr, ERR_INVALID, "%s.%.*s is not supported", path, SLICE_ARGS(i.key));
    }
    return 0;
}

/* --- matches --- */

struct tests {
    const char *name;
    struct buf *out;
    size_t count;
};

static int test(struct tests *t, const char *what, const char *how, struct slice value, const char *path,
                struct err *reterr)
{
    buf_printf(t->out, "    acl %s.%zu %s %s -- ", t->name, t->count++, what, how);
    if (!route_quote(value, false, t->out))
        return cannot(reterr, path, value);
    buf_append_char(t->out, '\n');
    return 0;
}

static int match_path(const struct json *path, struct tests *t, struct route_match *m, struct err *reterr)
{
    const struct slice type = json_string_at(path, "type");
    struct slice value = json_string_at(path, "value");
    m->exact = slice_is(type, "Exact");
    if (type.size > 0 && !m->exact && !slice_is(type, "PathPrefix"))
        return cannot(reterr, "path.type", type);
    if (m->exact)
        return test(t, "path", "-m str", value, "path.value", reterr);
    while (value.size > 0 && value.data[value.size - 1] == '/')
        value.size--;
    m->path_bytes = value.size;
    if (value.size == 0)
        return 0;
    struct buf slashed = {0};
    buf_printf(&slashed, "%.*s/", SLICE_ARGS(value));
    const int rv = test(t, "var(txn.prefix)", "-m beg", buf_slice(&slashed), "path.value", reterr);
    buf_release(&slashed);
    return rv;
}

/* Matches headers or query parameters. Of several with one name, the first counts. Only the names of headers ignore case. */
static int match_pairs(const struct json *pairs, const char *what, struct tests *t, size_t *ret_count,
                       struct err *reterr)
{
    const bool headers = strcmp(what, "headers") == 0;
    struct json_iterator i = json_iterate(pairs);
    int rv = 0;
    if (json_size(pairs) > PAIRS_MAX)
        return err_set(reterr, ERR_INVALID, "%s: at most %d are supported", what, PAIRS_MAX);
    while (rv == 0 && json_next(&i)) {
        const struct slice type = json_string_at(i.value, "type"), name = json_string_at(i.value, "name");
        struct buf fetch = {0};
        bool again = false;
        for (size_t before = 0; before + 1 < i.position && !again; before++) {
            const struct slice other = json_string_at(json_element(pairs, before), "name");
            again = name.size > 0 && other.size == name.size &&
                    (headers ? strncasecmp : strncmp)(other.data, name.data, name.size) == 0;
        }
        if (again)
            continue;
        buf_printf(&fetch, headers ? "req.fhdr(%.*s)" : "url_param(%.*s),url_dec", SLICE_ARGS(name));
        if (type.size > 0 && !slice_is(type, "Exact"))
            rv = cannot(reterr, headers ? "headers.type" : "queryParams.type", type);
        else if (!is_name(name))
            rv = cannot(reterr, headers ? "headers.name" : "queryParams.name", name);
        else
            rv = test(t, fetch.data, "-m str", json_string_at(i.value, "value"), what, reterr);
        ++*ret_count;
        buf_release(&fetch);
    }
    return rv;
}

int route_match(const struct json *match, const char *name, struct buf *out, size_t *ret_tests, struct route_match *ret,
                struct err *reterr)
{
    struct tests t = {.name = name, .out = out};
    const struct slice method = json_string_at(match, "method");
    *ret = (struct route_match){.method = method.size > 0};
    int rv = route_check_members(match, "path headers queryParams method", "matches", reterr);
    if (rv == 0)
        rv = match_path(json_get(match, "path"), &t, ret, reterr);
    if (rv == 0 && ret->method)
        rv = test(&t, "method", "-m str", method, "method", reterr);
    if (rv == 0)
        rv = match_pairs(json_get(match, "headers"), "headers", &t, &ret->headers, reterr);
    if (rv == 0)
        rv = match_pairs(json_get(match, "queryParams"), "queryParams", &t, &ret->parameters, reterr);
    *ret_tests = t.count;
    return rv;
}

/* --- filters --- */

static int modify_headers(const struct json *modifier, const char *side, struct buf *out, struct err *reterr)
{
    static const char *const verbs[][2] = {{"set", "set-header"}, {"add", "add-header"}, {"remove", "del-header"}};
    int rv = route_check_members(modifier, "set add remove", "HeaderModifier", reterr);
    for (size_t v = 0; v < ARRAY_LEN(verbs); v++) {
        const bool removes = strcmp(verbs[v][0], "remove") == 0;
        struct json_iterator i = json_iterate(json_get(modifier, verbs[v][0]));
        while (rv == 0 && json_next(&i)) {
            const struct slice name = removes ? json_string(i.value) : json_string_at(i.value, "name");
            buf_printf(out, "    http-%s %s %.*s", side, verbs[v][1], SLICE_ARGS(name));
            if (!removes)
                buf_append_char(out, ' ');
            if (!is_name(name))
                rv = cannot(reterr, "the header's name", name);
            else if (!removes && (json_string_at(i.value, "value").size == 0 || /* HAProxy would crash */
                                  !route_quote(json_string_at(i.value, "value"), true, out)))
                rv = cannot(reterr, "the header's value", json_string_at(i.value, "value"));
            buf_append_char(out, '\n');
        }
    }
    return rv;
}

/* Sets `txn.new` to the new path: the new prefix, followed by the rest after the matched prefix. */
static int modify_path(const struct json *path, size_t prefix_bytes, struct buf *out, struct err *reterr)
{
    const struct slice type = json_string_at(path, "type");
    const bool whole = slice_is(type, "ReplaceFullPath");
    struct slice value = json_string_at(path, whole ? "replaceFullPath" : "replacePrefixMatch");
    if (!whole && !slice_is(type, "ReplacePrefixMatch"))
        return cannot(reterr, "path.type", type);
    if (value.size > 0 && value.data[0] != '/')
        return cannot(reterr, "path", value);
    while (!whole && value.size > 0 && value.data[value.size - 1] == '/')
        value.size--;
    if (whole && value.size == 0)
        value = SLICE("/"); /* HAProxy crashes on an empty format */
    buf_append_str(out, "    http-request set-var-fmt(txn.new) ");
    if (!route_quote(value, true, out))
        return cannot(reterr, "path", value);
    if (!whole)
        buf_printf(out, "%%[path,bytes(%zu)]", prefix_bytes);
    buf_append_str(out, "\n    http-request set-var(txn.new) str(/) if !{ var(txn.new) -m len 1: }\n");
    return 0;
}

static int rewrite(const struct json *f, size_t prefix_bytes, struct buf *out, struct err *reterr)
{
    const struct slice host = json_string_at(f, "hostname");
    int rv = route_check_members(f, "hostname path", "urlRewrite", reterr);
    if (rv == 0 && host.size > 0 && !is_name(host))
        rv = cannot(reterr, "urlRewrite.hostname", host);
    if (rv == 0 && host.size > 0)
        buf_printf(out, "    http-request set-header host %.*s\n", SLICE_ARGS(host));
    if (rv == 0 && json_get(f, "path") != NULL) {
        rv = modify_path(json_get(f, "path"), prefix_bytes, out, reterr);
        buf_append_str(out, "    http-request set-path %[var(txn.new)]\n");
    }
    return rv;
}

/* The default port is that of the new scheme, or the request's if the scheme is unchanged. */
static int redirect(const struct json *f, size_t prefix_bytes, struct buf *out, struct err *reterr)
{
    const struct slice scheme = json_string_at(f, "scheme"), host = json_string_at(f, "hostname");
    const int64_t port = json_int_at(f, "port", 0), status = json_int_at(f, "statusCode", 302);
    int rv = route_check_members(f, "scheme hostname path port statusCode", "requestRedirect", reterr);
    if (rv == 0 && scheme.size > 0 && !slice_is(scheme, "http") && !slice_is(scheme, "https"))
        rv = cannot(reterr, "requestRedirect.scheme", scheme);
    if (rv == 0 && host.size > 0 && !is_name(host))
        rv = cannot(reterr, "requestRedirect.hostname", host);
    if (rv == 0 && status != 301 && status != 302 && status != 303 && status != 307 && status != 308)
        rv = err_set(reterr, ERR_INVALID, "requestRedirect.statusCode: %d is not supported", (int)status);
    if (rv != 0)
        return rv;
    buf_append_str(out, "    http-request set-var(txn.new) path\n");
    if (json_get(f, "path") != NULL)
        rv = modify_path(json_get(f, "path"), prefix_bytes, out, reterr);
    const bool usual =
        port == 0 || (port == 80 && slice_is(scheme, "http")) || (port == 443 && slice_is(scheme, "https"));
    if (!usual)
        buf_printf(out, "    http-request set-var(txn.port) str(:%d)\n", (int)port);
    else if (scheme.size == 0)
        buf_append_str(out, "    http-request set-var-fmt(txn.port) :%[dst_port] if !{ dst_port 80 443 }\n");
    buf_append_str(out, "    http-request set-var-fmt(txn.query) ?%[query] if { query -m found }\n"
                        "    http-request redirect location ");
    if (scheme.size > 0)
        buf_printf(out, "%.*s://", SLICE_ARGS(scheme));
    else
        buf_append_str(out, "%[req.hdr(x-forwarded-proto)]://");
    if (host.size > 0)
        buf_printf(out, "%.*s", SLICE_ARGS(host));
    else
        buf_append_str(out, "%[var(txn.host)]");
    buf_printf(out, "%%[var(txn.port)]%%[var(txn.new)]%%[var(txn.query)] code %d\n", (int)status);
    return rv;
}

int route_filters(const struct json *filters, size_t prefix_bytes, struct buf *out, bool *ret_responds,
                  struct err *reterr)
{
    struct json_iterator i = json_iterate(filters);
    int rv = 0;
    *ret_responds = false;
    while (rv == 0 && json_next(&i)) {
        const struct slice type = json_string_at(i.value, "type");
        if (slice_is(type, "RequestHeaderModifier")) {
            rv = modify_headers(json_get(i.value, "requestHeaderModifier"), "request", out, reterr);
        } else if (slice_is(type, "ResponseHeaderModifier")) {
            /* http-response would miss what HAProxy generates, such as redirects. */
            rv = modify_headers(json_get(i.value, "responseHeaderModifier"), "after-response", out, reterr);
        } else if (slice_is(type, "URLRewrite")) {
            rv = rewrite(json_get(i.value, "urlRewrite"), prefix_bytes, out, reterr);
        } else if (slice_is(type, "RequestRedirect")) {
            rv = redirect(json_get(i.value, "requestRedirect"), prefix_bytes, out, reterr);
            *ret_responds = true;
        } else {
            rv = cannot(reterr, "filters.type", type);
        }
    }
    return rv;
}
