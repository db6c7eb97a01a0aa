/* Validates and converts matches and filters; see route_rules.h. */
#include "common/base.h"

#include "netproxy/ingress/gateway/route_rules.h"

#include "common/kube/ingress_nginx.h"
#include "netproxy/ingress/model/model.h"
#include "netproxy/ingress/model/rule_parts.h"

#define PAIRS_MAX 16 /* these two are limits of the Gateway API, which a CRD may lack */
#define FILTERS_MAX 16
#define CORS_MAX_AGE_S 5

/* The router tries a regular expression before a prefix of lower rank. */
enum { RANK_GRPC_METHOD = 1, RANK_PREFIX, RANK_PATTERN };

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

static int set_pattern(const struct route_context *c, struct json *object, struct slice text, const char *path,
                       struct err *reterr)
{
    if (!nginx_is_regex(text))
        return cannot(reterr, path, text);
    json_set(c->d, object, "pattern", rule_pattern(c->d, text, "whole", false, c->route));
    return 0;
}

static void set_prefix(struct json_doc *d, struct json *rule, struct slice prefix)
{
    SCOPED_TEXT char *slashed = mem_printf("%.*s/", SLICE_ARGS(prefix));
    json_set_str(d, rule, "prefix", slashed);
    rule_number(d, rule, "rank", prefix.size > 0 ? RANK_PREFIX : 0);
}

static int match_path(const struct route_context *c, const struct json *path, struct json *rule, struct err *reterr)
{
    const struct slice type = json_string_at(path, "type");
    struct slice value = json_string_at(path, "value");
    if (!nginx_is_text(value) || value.size > INGRESS_PATH_BYTES_MAX)
        return cannot(reterr, "path.value", value);
    if (slice_is(type, "Exact")) {
        json_set_string(c->d, rule, "exact", value.size > 0 ? value : SLICE("/"));
        return 0;
    }
    if (slice_is(type, "RegularExpression")) {
        rule_number(c->d, rule, "rank", RANK_PATTERN);
        return set_pattern(c, rule, value, "path.value", reterr);
    }
    if (type.size > 0 && !slice_is(type, "PathPrefix"))
        return cannot(reterr, "path.type", type);
    while (value.size > 0 && value.data[value.size - 1] == '/')
        value.size--;
    set_prefix(c->d, rule, value);
    return 0;
}

/* A call is a request for /SERVICE/METHOD. */
static int match_call(const struct route_context *c, const struct json *call, struct json *rule, struct err *reterr)
{
    const struct slice type = json_string_at(call, "type"), service = json_string_at(call, "service"),
                       method = json_string_at(call, "method");
    const bool is_pattern = slice_is(type, "RegularExpression");
    bool (*is_valid)(struct slice) = is_pattern ? nginx_is_regex : nginx_is_token;
    struct buf path = {0};
    int rv = 0;
    if (type.size > 0 && !is_pattern && !slice_is(type, "Exact"))
        return cannot(reterr, "method.type", type);
    if (service.size > 0 && !is_valid(service))
        return cannot(reterr, "method.service", service);
    if (method.size > 0 && (!is_valid(method) || (!is_pattern && strpbrk(method.data, "$*+.^|") != NULL)))
        return cannot(reterr, "method.method", method);
    if (is_pattern || (service.size == 0 && method.size > 0)) {
        buf_printf(&path, "/(?:%s)/(?:%s)", service.size > 0 ? service.data : "[^/]+",
                   method.size > 0 ? method.data : ".+");
        rule_number(c->d, rule, "rank", is_pattern ? RANK_PATTERN : RANK_GRPC_METHOD);
        rv = set_pattern(c, rule, buf_slice(&path), "method", reterr);
    } else if (method.size > 0) {
        buf_printf(&path, "/%s/%s", service.data, method.data);
        rule_text(c->d, rule, "exact", buf_slice(&path));
    } else {
        buf_printf(&path, "%s%.*s", service.size > 0 ? "/" : "", SLICE_ARGS(service));
        set_prefix(c->d, rule, buf_slice(&path));
    }
    buf_release(&path);
    return rv;
}

static bool has_name(const struct json *list, const struct json *name)
{
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        if (json_equal(json_get(i.value, "name"), name))
            return true;
    return false;
}

/* Matches headers or query parameters. Of several with one name, the first counts. Only the names of headers ignore case. */
static int match_pairs(const struct route_context *c, const struct json *pairs, bool headers, struct json *rule,
                       struct err *reterr)
{
    const char *what = headers ? "headers" : "queryParams", *key = headers ? "headers" : "parameters";
    int rv = 0;
    if (json_size(pairs) > PAIRS_MAX)
        return err_set(reterr, ERR_INVALID, "%s: at most %d are supported", what, PAIRS_MAX);
    for (struct json_iterator i = json_iterate(pairs); rv == 0 && json_next(&i);) {
        const struct slice type = json_string_at(i.value, "type"), name = json_string_at(i.value, "name"),
                           value = json_string_at(i.value, "value");
        if (!nginx_is_token(name))
            return cannot(reterr, headers ? "headers.name" : "queryParams.name", name);
        struct json *own_name = headers ? rule_lower(c->d, name) : json_new_string(c->d, name);
        if (has_name(json_get(rule, key), own_name))
            continue;
        struct json *wanted = rule_element(c->d, rule, key);
        json_set(c->d, wanted, "name", own_name);
        if (slice_is(type, "RegularExpression"))
            rv = set_pattern(c, wanted, value, what, reterr);
        else if (type.size > 0 && !slice_is(type, "Exact"))
            rv = cannot(reterr, headers ? "headers.type" : "queryParams.type", type);
        else if (!nginx_is_text(value))
            rv = cannot(reterr, what, value);
        else
            json_set_string(c->d, wanted, "value", value.size > 0 ? value : SLICE(""));
    }
    return rv;
}

int route_match(const struct route_context *c, const struct json *match, struct json *rule, struct err *reterr)
{
    int rv = route_check_members(match, c->is_grpc ? "method headers" : "path headers queryParams method", "matches",
                                 reterr);
    if (rv == 0 && c->is_grpc)
        rv = match_call(c, json_get(match, "method"), rule, reterr);
    else if (rv == 0)
        rv = match_path(c, json_get(match, "path"), rule, reterr);
    rule_text(c->d, rule, "method", json_string_at(match, "method"));
    if (rv == 0)
        rv = match_pairs(c, json_get(match, "headers"), true, rule, reterr);
    return rv != 0 ? rv : match_pairs(c, json_get(match, "queryParams"), false, rule, reterr);
}

/* --- filters --- */

static int modify_headers(const struct route_context *c, const struct json *f, struct json *step, struct err *reterr)
{
    static const char *const verbs[] = {"set", "add", "remove"};
    for (size_t v = 0; v < ARRAY_LEN(verbs); v++)
        for (struct json_iterator i = json_iterate(json_get(f, verbs[v])); json_next(&i);) {
            const bool removes = strcmp(verbs[v], "remove") == 0;
            const struct slice name = removes ? json_string(i.value) : json_string_at(i.value, "name");
            const struct slice value = json_string_at(i.value, "value");
            if (!nginx_is_token(name))
                return cannot(reterr, "the header's name", name);
            if (!removes && (value.size == 0 || !nginx_is_text(value)))
                return cannot(reterr, "the header's value", value);
            rule_header(c->d, step, verbs[v], name, value);
        }
    return 0;
}

static int modify_url(const struct route_context *c, const struct json *f, struct json *step, struct err *reterr)
{
    const struct slice type = json_string_at(f, "path.type"), host = json_string_at(f, "hostname");
    const bool whole = slice_is(type, "ReplaceFullPath");
    struct slice path = json_string_at(f, whole ? "path.replaceFullPath" : "path.replacePrefixMatch");
    if (host.size > 0 && !nginx_is_token(host))
        return cannot(reterr, "hostname", host);
    rule_text(c->d, step, "host", host);
    if (json_get(f, "path") == NULL)
        return 0;
    if (!whole && !slice_is(type, "ReplacePrefixMatch"))
        return cannot(reterr, "path.type", type);
    if (path.size > 0 && (path.data[0] != '/' || !nginx_is_text(path) || slice_find(path, ' ') < path.size))
        return cannot(reterr, "path", path);
    while (!whole && path.size > 0 && path.data[path.size - 1] == '/')
        path.size--;
    json_set_string(c->d, step, whole ? "path" : "prefix", path.size > 0 ? path : SLICE(""));
    return 0;
}

static int redirect(const struct route_context *c, const struct json *f, struct json *step, struct err *reterr)
{
    const struct slice scheme = json_string_at(f, "scheme");
    const int64_t status = json_int_at(f, "statusCode", 302);
    if (scheme.size > 0 && !slice_is(scheme, "http") && !slice_is(scheme, "https"))
        return cannot(reterr, "requestRedirect.scheme", scheme);
    if (status != 301 && status != 302 && status != 303 && status != 307 && status != 308)
        return err_set(reterr, ERR_INVALID, "requestRedirect.statusCode: %d is not supported", (int)status);
    rule_text(c->d, step, "scheme", scheme);
    rule_number(c->d, step, "port", json_int_at(f, "port", 0));
    rule_number(c->d, step, "status", status);
    return modify_url(c, f, step, reterr);
}

static int join_tokens(struct json_doc *d, const struct json *f, const char *member, struct json *step, const char *key,
                       struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    bool has_all = false;
    int rv = 0;
    for (struct json_iterator i = json_iterate(json_get(f, member)); rv == 0 && json_next(&i);) {
        rv = nginx_is_token(json_string(i.value)) ? 0 : cannot(reterr, member, json_string(i.value));
        has_all |= slice_is(json_string(i.value), "*");
        buf_printf(&text, "%s%.*s", text.size > 0 ? ", " : "", SLICE_ARGS(json_string(i.value)));
    }
    rule_text(d, step, key, has_all ? SLICE("*") : buf_slice(&text));
    return rv;
}

static int cors(const struct route_context *c, const struct json *f, struct json *step, struct err *reterr)
{
    struct json *origins = rule_list(c->d, step, "origins");
    for (struct json_iterator i = json_iterate(json_get(f, "allowOrigins")); json_next(&i);) {
        struct slice origin = json_string(i.value);
        const struct slice usual_port = slice_has_prefix(origin, SLICE("https:")) ? SLICE(":443") : SLICE(":80");
        origin.size -= slice_has_suffix(origin, usual_port) ? usual_port.size : 0; /* browsers omit it */
        json_append(origins, rule_lower(c->d, origin));
    }
    rule_flag(c->d, step, "credentials", json_bool_at(f, "allowCredentials", false));
    json_set_int(c->d, step, "max_age", json_int_at(f, "maxAge", CORS_MAX_AGE_S));
    int rv = join_tokens(c->d, f, "allowMethods", step, "methods", reterr);
    if (rv == 0)
        rv = join_tokens(c->d, f, "allowHeaders", step, "headers", reterr);
    return rv != 0 ? rv : join_tokens(c->d, f, "exposeHeaders", step, "exposed", reterr);
}

/* A mirror without a backend gets no share of the requests. */
static int mirror(const struct route_context *c, const struct json *f, struct json *step, struct err *reterr)
{
    const int64_t numerator = json_int_at(f, "fraction.numerator", json_int_at(f, "percent", 100));
    const int64_t denominator = json_int_at(f, "fraction.denominator", 100);
    if (numerator < 0 || numerator > denominator || denominator < 1 || denominator > INT32_MAX)
        return err_set(reterr, ERR_INVALID, "requestMirror: the share must be between 0 and 1");
    if (c->is_grpc)
        return cannot(reterr, "filters.type", SLICE("RequestMirror"));
    const char *backend = c->mirror_backend(c->arg, json_get(f, "backendRef"));
    if (backend != NULL)
        json_set_str(c->d, json_ensure_object(c->d, step, "to"), "backend", backend);
    json_set_int(c->d, step, "numerator", backend == NULL ? 0 : numerator);
    json_set_int(c->d, step, "denominator", denominator);
    return 0;
}

/* The phases let a response of the router, such as a redirect, have the headers of later filters too. */
static const struct filter_row {
    const char *type, *member, *known, *step;
    int phase;
    int (*convert)(const struct route_context *c, const struct json *f, struct json *step, struct err *reterr);
} filter_rows[] = {
    {"ResponseHeaderModifier", "responseHeaderModifier", "set add remove", "response_headers", 0, modify_headers},
    {"CORS", "cors", "allowOrigins allowCredentials allowMethods allowHeaders exposeHeaders maxAge", "cors", 1, cors},
    {"RequestHeaderModifier", "requestHeaderModifier", "set add remove", "request_headers", 2, modify_headers},
    {"URLRewrite", "urlRewrite", "hostname path", "rewrite", 2, modify_url},
    {"RequestRedirect", "requestRedirect", "scheme hostname path port statusCode", "redirect", 2, redirect},
    {"RequestMirror", "requestMirror", "backendRef percent fraction", "mirror", 2, mirror},
};

static const struct filter_row *row_of(struct slice type)
{
    for (size_t i = 0; i < ARRAY_LEN(filter_rows); i++)
        if (slice_is(type, filter_rows[i].type))
            return &filter_rows[i];
    return NULL;
}

int route_filters(const struct route_context *c, const struct json *filters, struct json *object, bool *ret_responds,
                  struct err *reterr)
{
    int rv = 0;
    *ret_responds = false;
    if (json_size(filters) > FILTERS_MAX)
        return err_set(reterr, ERR_INVALID, "filters: at most %d are supported", FILTERS_MAX);
    for (int phase = 0; phase <= 2; phase++)
        for (struct json_iterator i = json_iterate(filters); rv == 0 && json_next(&i);) {
            const struct filter_row *row = row_of(json_string_at(i.value, "type"));
            if (row == NULL)
                return cannot(reterr, "filters.type", json_string_at(i.value, "type"));
            if (row->phase != phase)
                continue;
            const struct json *f = json_get(i.value, row->member);
            *ret_responds |= row->convert == redirect;
            rv = route_check_members(f, row->known, row->member, reterr);
            if (rv == 0)
                rv = row->convert(c, f, rule_step(c->d, object, "steps", row->step), reterr);
        }
    return rv;
}
