/* url() and its accessors, with the percent-encoding of RFC 3986. */
#include "common/base.h"

#include "common/cel/functions.h"
#include "common/cel/url.h"
#include "common/hex.h"

#include <stdio.h>
#include <strings.h>

static bool is_alnum(char c) { return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z'); }

/* True if every percent sign is followed by two hexadecimal digits. */
static bool escapes_good(struct slice s)
{
    for (size_t i = 0; i < s.size; i++)
        if (s.data[i] == '%' && (i + 2 >= s.size || hex_digit(s.data[i + 1]) < 0 || hex_digit(s.data[i + 2]) < 0))
            return false;
    return true;
}

/* Takes the scheme and its colon from the front of `rest`. */
static struct slice scheme_take(struct slice *rest)
{
    size_t n = 0;
    while (n < rest->size && (is_alnum(rest->data[n]) || (n > 0 && strchr("+-.", rest->data[n]) != NULL)))
        n++;
    if (n == 0 || n == rest->size || rest->data[n] != ':' || (rest->data[0] >= '0' && rest->data[0] <= '9'))
        return (struct slice){0};
    struct slice scheme = {rest->data, n};
    *rest = slice_from(*rest, n + 1);
    return scheme;
}

static bool port_good(struct slice s) /* with its colon, or nothing */
{
    for (size_t i = 0; i < s.size; i++)
        if (i == 0 ? s.data[0] != ':' : s.data[i] < '0' || s.data[i] > '9')
            return false;
    return true;
}

/* The offset of the port's colon, or the size of `host` if it has no port. */
static size_t port_at(struct slice host)
{
    size_t at = host.size;
    while (at > 0 && host.data[at - 1] != ':' && host.data[at - 1] != ']')
        at--;
    return at == 0 || host.data[at - 1] == ']' ? host.size : at - 1;
}

/* A host name may escape only the percent sign and bytes outside ASCII. Its escapes must be well formed. */
static bool escapes_ascii(struct slice s)
{
    for (size_t i = 0; i < s.size; i++)
        if (s.data[i] == '%' && hex_digit(s.data[i + 1]) < 8 && !slice_has_prefix(slice_from(s, i), SLICE("%25")))
            return true;
    return false;
}

static const char *host_check(struct slice host)
{
    bool bracket = host.size > 0 && host.data[0] == '[';
    size_t end = bracket ? slice_find(host, ']') : port_at(host);
    if (bracket && end == host.size)
        return "missing ']' in host";
    if (!port_good(slice_from(host, end + bracket)))
        return "invalid port after host";
    for (size_t i = 0; i < host.size; i++)
        if ((unsigned char)host.data[i] <= ' ' || strchr("<>\"\\^`{|}#", host.data[i]) != NULL)
            return "invalid character in host name";
    return escapes_good(host) && (bracket || !escapes_ascii(host)) ? NULL : "invalid URL escape";
}

/* In "https://a#@b" a client would connect to a, while a rule would see the host b. */
static const char *user_check(struct slice user)
{
    for (size_t i = 0; i < user.size; i++)
        if (!is_alnum(user.data[i]) && strchr("-._~!$&'()*+,;=:%@", user.data[i]) == NULL)
            return "net/url: invalid userinfo";
    return escapes_good(user) ? NULL : "invalid URL escape";
}

/* Moves the host from the front of the path, which begins with two slashes. */
static const char *authority_take(struct url *u)
{
    const struct slice rest = slice_from(u->path, 2);
    const size_t end = slice_find(rest, '/');
    u->path = slice_from(rest, end);
    u->host = slice_of(rest.data, end);
    for (size_t at; (at = slice_find(u->host, '@')) != u->host.size;)
        u->host = slice_from(u->host, at + 1);

    const char *wrong = host_check(u->host);
    return wrong != NULL ? wrong : user_check(slice_of(rest.data, end - u->host.size));
}

const char *url_parse(struct slice text, struct url *ret)
{
    struct slice rest = text;
    for (size_t i = 0; i < text.size; i++)
        if ((unsigned char)text.data[i] < ' ' || text.data[i] == 0x7f)
            return "net/url: invalid control character in URL";
    if (text.size == 0)
        return "empty url";
    if (text.data[0] == ':')
        return "missing protocol scheme";
    *ret = (struct url){.scheme = scheme_take(&rest)};
    ret->path = slice_cut(&rest, '?');
    ret->query = rest;
    bool rooted = ret->path.size > 0 && ret->path.data[0] == '/';
    if (!rooted && ret->scheme.size == 0)
        return "invalid URI for request";
    if (!rooted) { /* "mailto:someone": neither host nor path */
        ret->path = (struct slice){0};
        return NULL;
    }
    if (ret->scheme.size > 0 && slice_has_prefix(ret->path, SLICE("//"))) {
        const char *wrong = authority_take(ret);
        if (wrong != NULL)
            return wrong;
    }
    return escapes_good(ret->path) ? NULL : "invalid URL escape";
}

/* A value must be valid as a request's target, but is read as a reference: it has a fragment, and "//a" has a host. */
static const char *reference_parse(struct slice text, struct url *ret)
{
    struct slice fragment = text;
    const char *wrong = url_parse(text, ret);
    if (wrong == NULL)
        wrong = url_parse(slice_cut(&fragment, '#'), ret);
    if (wrong != NULL)
        return wrong;

    ret->whole = text;
    if (ret->scheme.size == 0 && slice_has_prefix(text, SLICE("//")) && !slice_has_prefix(text, SLICE("///")))
        wrong = authority_take(ret);
    return wrong != NULL || escapes_good(fragment) ? wrong : "invalid URL escape";
}

static struct slice decoded(struct cel_run *r, struct slice s, bool plus)
{
    char *out = arena_alloc(r->arena, s.size + 1);
    size_t n = 0;
    for (size_t i = 0; i < s.size; i++, n++) {
        out[n] = plus && s.data[i] == '+' ? ' ' : s.data[i];
        if (s.data[i] == '%') {
            out[n] = (char)(hex_digit(s.data[i + 1]) << 4 | hex_digit(s.data[i + 2]));
            i += 2;
        }
    }
    return slice_of(out, n);
}

/* The kind of value. */

static bool equal(const void *a, const void *b)
{
    const struct url *x = a, *y = b;
    return x->scheme.size == y->scheme.size && strncasecmp(x->whole.data, y->whole.data, x->scheme.size) == 0 &&
           slice_equal(slice_from(x->whole, x->scheme.size), slice_from(y->whole, y->scheme.size));
}

static const struct cel_opaque class = {.type = {.kind = CEL_OPAQUE, .name = "kubernetes.URL"}, .equal = equal};

static const struct url *get(const struct cel_value *v) { return v->opaque.data; }

static struct cel_value url(struct cel_run *r, const struct cel_value *a)
{
    struct url v;
    const char *wrong = reference_parse(a[0].text, &v);
    if (wrong != NULL)
        return cel_error_of(r, "URL parse error during conversion from string: parse \"%.*s\": %s",
                            SLICE_ARGS(a[0].text), wrong);
    return (struct cel_value){.kind = CEL_OPAQUE, .opaque = {&class, arena_dup(r->arena, &v, sizeof v)}};
}

static struct cel_value is_url(struct cel_run *r UNUSED, const struct cel_value *a)
{
    struct url v;
    return cel_bool(url_parse(a[0].text, &v) == NULL);
}

static struct cel_value scheme(struct cel_run *r, const struct cel_value *a)
{
    struct slice s = get(&a[0])->scheme;
    char *out = arena_strdup(r->arena, s);
    for (size_t i = 0; i < s.size; i++)
        out[i] = (char)(out[i] >= 'A' && out[i] <= 'Z' ? out[i] | 0x20 : out[i]);
    return cel_string(slice_of(out, s.size));
}

static struct cel_value host(struct cel_run *r, const struct cel_value *a)
{
    return cel_string(decoded(r, get(&a[0])->host, false));
}

static struct cel_value host_name(struct cel_run *r, const struct cel_value *a)
{
    struct slice s = get(&a[0])->host;
    s.size = port_at(s);
    if (s.size > 1 && s.data[0] == '[')
        s = (struct slice){s.data + 1, s.size - 2};
    return cel_string(decoded(r, s, false));
}

static struct cel_value port(struct cel_run *r UNUSED, const struct cel_value *a)
{
    struct slice s = get(&a[0])->host;
    size_t at = port_at(s);
    return cel_string(slice_from(s, MIN(at + 1, s.size)));
}

/* Keeps a path that is validly encoded. Any other path is encoded again. */
static struct cel_value escaped_path(struct cel_run *r, const struct cel_value *a)
{
    struct slice path = get(&a[0])->path;
    struct buf out = {0};
    bool good = true;
    for (size_t i = 0; i < path.size; i++)
        good = good && (is_alnum(path.data[i]) || strchr("-_.~!$&'()*+,;=:@/[]%", path.data[i]) != NULL);
    if (good)
        return cel_string(path);
    path = decoded(r, path, false);
    for (size_t i = 0; i < path.size; i++) {
        char c = path.data[i];
        if (is_alnum(c) || (c != '\0' && strchr("-_.~$&+,/:;=@", c) != NULL))
            buf_append_char(&out, c);
        else
            buf_printf(&out, "%%%02X", (unsigned char)c);
    }
    return cel_string_take(r, &out);
}

/* The values of one parameter, in their order. */
static struct cel_value query_values(struct cel_run *r, const struct cel_entry *parameters, size_t n, size_t first)
{
    size_t count = 0, kept = 0;
    for (size_t i = first; i < n; i++)
        count += slice_equal(parameters[i].key.text, parameters[first].key.text);
    struct cel_value *items = arena_alloc(r->arena, count * sizeof *items);
    for (size_t i = first; i < n; i++)
        if (slice_equal(parameters[i].key.text, parameters[first].key.text))
            items[kept++] = parameters[i].value;
    return cel_list_of(r, items, kept);
}

/* "a=1&a=2&b" is {'a': ['1', '2'], 'b': ['']}; what cannot be decoded is left out. */
static struct cel_value query(struct cel_run *r, const struct cel_value *a)
{
    struct slice rest = get(&a[0])->query;
    size_t n = 0, names = 0, most = 1;
    for (size_t i = 0; i < rest.size; i++)
        most += rest.data[i] == '&';
    if (!cel_reserve(r, most * 2 * sizeof(struct cel_entry)) || !cel_charge(r, most))
        return cel_ended();
    struct cel_entry *parameters = arena_alloc(r->arena, most * sizeof *parameters);
    struct cel_entry *entries = arena_alloc(r->arena, most * sizeof *entries);
    while (rest.size > 0) {
        struct slice value = slice_cut(&rest, '&');
        if (value.size == 0 || slice_find(value, ';') != value.size || !escapes_good(value))
            continue;
        struct slice name = slice_cut(&value, '=');
        parameters[n++] = (struct cel_entry){cel_string(decoded(r, name, true)), cel_string(decoded(r, value, true))};
    }
    for (size_t i = 0; i < n; i++) {
        size_t seen = 0;
        if (!cel_charge(r, names / 10)) /* each is compared with those before it */
            return cel_ended();
        while (seen < names && !slice_equal(entries[seen].key.text, parameters[i].key.text))
            seen++;
        if (seen == names)
            entries[names++] = (struct cel_entry){parameters[i].key, query_values(r, parameters, n, i)};
    }
    return cel_map_of(r, entries, names);
}

const struct cel_function cel_urls[] = {
    {"url", "(string) kubernetes.URL", url, COST_TEXT},
    {"isURL", "(string) bool", is_url, COST_TEXT},
    {"getScheme", ".(kubernetes.URL) string", scheme, COST_ONE},
    {"getHost", ".(kubernetes.URL) string", host, COST_ONE},
    {"getHostname", ".(kubernetes.URL) string", host_name, COST_ONE},
    {"getPort", ".(kubernetes.URL) string", port, COST_ONE},
    {"getEscapedPath", ".(kubernetes.URL) string", escaped_path, COST_ONE},
    {"getQuery", ".(kubernetes.URL) map(string, list(string))", query, COST_ONE},
    {0},
};
