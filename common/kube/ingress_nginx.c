/* The table of ingress-nginx's annotations; see ingress_nginx.h. */
#include "common/base.h"

#include "common/kube/ingress_nginx.h"

#include "common/ip.h"
#include "common/separated.h"

#include <ctype.h>
#include <stdio.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

#define VALUE_BYTES_MAX 65536
#define NUMBER_MAX 1000000000
#define SECONDS_MAX (24 * 86400) /* HAProxy's timeouts have 31 bits of milliseconds */

/* --- values --- */

static bool is_among(struct slice text, const char *words) { return separated_has(slice_str(words), ' ', text); }

static bool consists_of(struct slice text, const char *besides_alphanumerics)
{
    for (size_t i = 0; i < text.size; i++)
        if (!isalnum((unsigned char)text.data[i]) &&
            (text.data[i] == '\0' || strchr(besides_alphanumerics, text.data[i]) == NULL))
            return false;
    return text.size > 0;
}

struct slice nginx_next_item(struct slice *rest)
{
    struct slice item = {0};
    while (item.size == 0 && rest->size > 0)
        item = slice_trim(slice_cut(rest, ','));
    return item;
}

static bool all_items(struct slice list, bool (*is_valid)(struct slice item))
{
    size_t count = 0;
    for (struct slice item; (item = nginx_next_item(&list)).size > 0; count++)
        if (!is_valid(item))
            return false;
    return count > 0;
}

/* These are the spellings of Go's strconv.ParseBool. */
bool nginx_is_true(struct slice value) { return is_among(value, "true True TRUE t T 1"); }
static bool is_bool(struct slice value) { return nginx_is_true(value) || is_among(value, "false False FALSE f F 0"); }

static int64_t digits(struct slice value, int64_t max)
{
    int64_t number = value.size == 0 ? -1 : 0;
    for (size_t i = 0; number >= 0 && i < value.size; i++)
        number = isdigit((unsigned char)value.data[i]) && number <= max ? number * 10 + (value.data[i] - '0') : -1;
    return number > max ? -1 : number;
}

int64_t nginx_number(struct slice value) { return digits(value, NUMBER_MAX); }
int64_t nginx_seconds(struct slice value) { return MIN(digits(value, INT32_MAX), (int64_t)SECONDS_MAX); }

int64_t nginx_size(struct slice value)
{
    const int unit = value.size == 0 ? 0 : tolower((unsigned char)value.data[value.size - 1]);
    const int shift = unit == 'k' ? 10 : unit == 'm' ? 20 : unit == 'g' ? 30 : 0;
    const int64_t number = digits(slice_of(value.data, value.size - (shift > 0)), INT64_C(1) << (52 - shift));
    return number < 0 ? -1 : number << shift;
}

bool nginx_is_token(struct slice text) { return text.size <= 256 && consists_of(text, "!#$%&'*+-.^_`|~"); }

bool nginx_is_text(struct slice text)
{
    for (size_t i = 0; i < text.size; i++)
        if ((unsigned char)text.data[i] < ' ' || text.data[i] == 0x7f)
            return false;
    return true;
}

static bool is_variable(struct slice name)
{
    return (name.size > 0 && name.data[0] >= '1' && name.data[0] <= '9') || slice_has_prefix(name, SLICE("http_")) ||
           slice_has_prefix(name, SLICE("cookie_")) || slice_has_prefix(name, SLICE("arg_")) ||
           is_among(name, "args best_http_host binary_remote_addr escaped_request_uri host ingress_name is_args "
                          "namespace pass_access_scheme query_string remote_addr req_id request_id request_method "
                          "request_uri scheme server_name server_port service_name service_port uri");
}

bool nginx_is_template(struct slice text)
{
    for (size_t at = 0; at < text.size; at++) {
        if (text.data[at] != '$')
            continue;
        const struct slice rest = slice_from(text, at + 1 + (at + 1 < text.size && text.data[at + 1] == '{'));
        size_t size = 0;
        while (size < rest.size && consists_of(slice_of(rest.data + size, 1), "_"))
            size++;
        if (!is_variable(slice_of(rest.data, size)))
            return false;
    }
    return nginx_is_text(text);
}

/* Returns the offset of the "]" that ends the class at `at`, or the text's size. */
static size_t class_end(struct slice text, size_t at)
{
    at += at + 1 < text.size && text.data[at + 1] == '^' ? 2 : 1;
    for (const size_t first = at; at < text.size && (text.data[at] != ']' || at == first); at++) {
        const struct slice rest = slice_from(text, at);
        const size_t close = slice_has_prefix(rest, SLICE("[:")) ? slice_find(rest, ']') : 0;
        if (close > 2 && close < rest.size && rest.data[close - 1] == ':')
            at += close;
        else if (text.data[at] == '\\')
            at++;
    }
    return MIN(at, text.size);
}

/* Verbs, comments, recursion and conditions are refused. */
static bool begins_group(struct slice rest)
{
    struct slice openers = SLICE("(?: (?= (?! (?<= (?<! (?> (?i) (?i: (?-i) (?-i: (?P< (?<");
    while (openers.size > 0)
        if (slice_has_prefix(rest, slice_cut(&openers, ' ')))
            return true;
    return !slice_has_prefix(rest, SLICE("(?")) && !slice_has_prefix(rest, SLICE("(*"));
}

/* HAProxy has the same library. The router repeats the expression (pattern.lua), which doubles its compiled size. */
static bool compiles(struct slice text)
{
    char wrapped[NGINX_REGEX_BYTES_MAX + 128];
    PCRE2_SIZE offset;
    int error;

    (void)snprintf(wrapped, sizeof wrapped, "^(?:(?|(?(9)(*F))()()()()()()()()()|(?(9)|(*F))(?s:.*?)(?:%.*s)\\z){2}|)",
                   SLICE_ARGS(text));
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)wrapped, PCRE2_ZERO_TERMINATED, PCRE2_CASELESS, &error, &offset, NULL);
    const bool is_valid = code != NULL;

    pcre2_code_free(code);
    return is_valid;
}

bool nginx_is_regex(struct slice text)
{
    int depth = 0;
    if (text.size == 0 || text.size > NGINX_REGEX_BYTES_MAX || !nginx_is_text(text) || strchr("*+?", text.data[0]))
        return false;
    for (size_t at = 0; at < text.size; at++)
        if (text.data[at] == '\\' && (++at == text.size || strchr("QcgkK", text.data[at]) != NULL))
            return false;
    for (size_t at = 0; depth >= 0 && at < text.size; at++) {
        const char c = text.data[at];
        at = c == '[' ? class_end(text, at) : at + (c == '\\');
        if (at == text.size || (c == '(' && !begins_group(slice_from(text, at))))
            return false;
        depth += (c == '(') - (c == ')');
    }
    return depth == 0 && compiles(text);
}

static bool is_number(struct slice value) { return nginx_number(value) >= 0; }
static bool is_timeout(struct slice value) { return nginx_seconds(value) > 0; }
static bool is_size(struct slice value) { return nginx_size(value) >= 0; }
static bool is_multiplier(struct slice value) { return nginx_number(value) >= 0 && nginx_number(value) <= 50; }
static bool is_redirect_code(struct slice value) { return is_among(value, "301 302 303 307 308"); }
static bool is_word(struct slice value) { return slice_find(value, ' ') == value.size && nginx_is_template(value); }
static bool is_local_path(struct slice value) { return is_word(value) && value.data[0] == '/'; }
static bool is_realm(struct slice value) { return nginx_is_text(value) && slice_find(value, '"') == value.size; }
static bool is_host(struct slice value) { return value.size <= 253 && consists_of(value, "-."); }
static bool is_cookie_path(struct slice value) { return consists_of(value, "!$%&'()*+,-./:=?@[]^_|~"); }
static bool are_tokens(struct slice value) { return all_items(value, nginx_is_token); }
static bool fits_headers(struct slice value) { return is_size(value) && nginx_size(value) <= 32768; }
static bool is_subject(struct slice value) { return slice_has_prefix(value, SLICE("CN=")) && nginx_is_regex(value); }

static bool is_url(struct slice value)
{
    return is_word(value) && (slice_has_prefix(value, SLICE("http://")) || slice_has_prefix(value, SLICE("https://")) ||
                              slice_has_prefix(value, SLICE("$scheme://")));
}

static bool is_network(struct slice item)
{
    struct ip_range range;
    return ip_network_read(item, &range) || ip_read(item, &range.first);
}

static bool is_alias(struct slice item) { return is_host(slice_from(item, slice_has_prefix(item, SLICE("*.")) * 2u)); }
static bool are_networks(struct slice value) { return all_items(value, is_network); }
static bool are_aliases(struct slice value) { return all_items(value, is_alias); }

static bool is_pair(struct slice value)
{
    const struct slice from = slice_cut(&value, ' ');
    return slice_is(from, "off") ||
           (is_cookie_path(from) && from.data[0] != '~' && slice_find(from, '$') == from.size && value.size > 0 &&
            is_word(slice_trim(value)));
}

static bool is_location(struct slice value)
{
    return value.data[0] == '~' ? nginx_is_regex(slice_from(value, slice_has_prefix(value, SLICE("~*")) ? 2 : 1))
                                : is_word(value);
}

static bool are_failures(struct slice value)
{
    while (value.size > 0) {
        const struct slice word = slice_cut(&value, ' ');
        if (word.size > 0 &&
            !is_among(word, "off error timeout invalid_header http_500 http_502 http_503 http_504 http_403 http_404"))
            return false;
    }
    return true;
}

/* --- the table --- */

#define BOOL .is_valid = is_bool, .rule = "it must be true or false"
#define NUMBER .is_valid = is_number, .rule = "it must be a whole number"
#define TIMEOUT                                                                                                        \
    .is_valid = is_timeout, .otherwise = INGRESS_ANNOTATION_NEEDLESS,                                                  \
    .rule = "it is not a number of seconds without a unit, so ingress-nginx ignores it too"
#define TOKEN .is_valid = nginx_is_token, .rule = "it must be the name of a header or cookie"
#define TOKENS .is_valid = are_tokens, .rule = "it must be a list of names"
#define TEXT .is_valid = nginx_is_text, .rule = "it must be one line"
#define TEMPLATE .is_valid = is_word, .rule = "it has a space, or a variable that is not supported"
#define URL .is_valid = is_url, .rule = "it must be an HTTP or HTTPS URL with supported variables"
#define NETWORKS .is_valid = are_networks, .rule = "it must be a list of addresses or CIDRs"
#define OBJECT .names_object = true, .rule = "it must name an object of the Ingress's namespace"
#define PAIR .is_valid = is_pair, .rule = "it must be two words, and regular expressions are not supported"
#define CODE .is_valid = is_redirect_code, .rule = "it must be 301, 302, 303, 307 or 308"
#define ONLY(words) .choices = (words), .rule = "the supported values are: " words
#define TUNES(words, why) .choices = (words), .otherwise = INGRESS_ANNOTATION_NEEDLESS, .rule = (why)
#define STREAMS "HAProxy streams responses"
#define REUSES "HAProxy manages the connections itself"
#define PATHS .otherwise = INGRESS_ANNOTATION_GUARDS_PATHS
#define HOSTS .otherwise = INGRESS_ANNOTATION_GUARDS_HOSTS

static const struct row {
    const char *name;
    bool (*is_valid)(struct slice value);
    const char *choices;
    bool names_object;
    const char *rule;                  /* the reason if the value is not honored */
    enum ingress_annotation otherwise; /* its class then; 0: it is ignored */
    const char *needs;                 /* another annotation, without which this one has that class too */
} rows[] = {
    {"affinity", ONLY("cookie")},
    {"affinity-canary-behavior", ONLY("sticky legacy")},
    {"affinity-mode", TUNES("persistent", "a session keeps its pod, also when pods are added")},
    {"allowlist-source-range", NETWORKS, PATHS},
    {"app-root", .is_valid = is_local_path, .rule = "it must be a path"},
    {"auth-always-set-cookie", BOOL},
    {"auth-cache-duration", TUNES("", "the service is asked for every request")},
    {"auth-cache-key", TUNES("", "the service is asked for every request")},
    {"auth-keepalive", TUNES("", REUSES)},
    {"auth-keepalive-requests", TUNES("", REUSES)},
    {"auth-keepalive-share-vars", TUNES("", REUSES)},
    {"auth-keepalive-timeout", TUNES("", REUSES)},
    {"auth-method", ONLY("GET HEAD POST PUT PATCH DELETE OPTIONS"), PATHS, .needs = "auth-url"},
    {"auth-proxy-set-headers", OBJECT, PATHS, .needs = "auth-url"},
    {"auth-realm", .is_valid = is_realm, .rule = "it must be one line without quotes"},
    {"auth-request-redirect", TEMPLATE},
    {"auth-response-headers", TOKENS, PATHS, .needs = "auth-url"},
    {"auth-secret", OBJECT, PATHS, .needs = "auth-type"},
    {"auth-secret-type", ONLY("auth-file auth-map"), PATHS},
    {"auth-signin", TEMPLATE, PATHS, .needs = "auth-url"},
    {"auth-signin-redirect-param", TOKEN},
    {"auth-tls-error-page", TEMPLATE},
    {"auth-tls-match-cn", .is_valid = is_subject, .rule = "it must be a regular expression that begins with CN=", HOSTS,
     .needs = "auth-tls-secret"},
    {"auth-tls-pass-certificate-to-upstream", BOOL},
    {"auth-tls-secret", OBJECT, HOSTS},
    {"auth-tls-verify-client", ONLY("on off optional optional_no_ca"), HOSTS, .needs = "auth-tls-secret"},
    {"auth-tls-verify-depth", NUMBER},
    {"auth-type", ONLY("basic"), PATHS, .needs = "auth-secret"},
    {"auth-url", URL, PATHS},
    {"backend-protocol", ONLY("HTTP HTTPS AUTO_HTTP GRPC GRPCS http https auto_http grpc grpcs")},
    {"canary", BOOL, PATHS},
    {"canary-by-cookie", TOKEN, .needs = "canary"},
    {"canary-by-header", TOKEN, .needs = "canary"},
    {"canary-by-header-pattern", .is_valid = nginx_is_regex, .rule = "it must be a regular expression", PATHS},
    {"canary-by-header-value", TEXT, PATHS},
    {"canary-weight", NUMBER, .needs = "canary"},
    {"canary-weight-total", NUMBER},
    {"client-body-buffer-size", TUNES("", "the first 128 KiB of a buffered body stay in memory")},
    {"connection-proxy-header", TUNES("", REUSES)},
    {"cors-allow-credentials", BOOL},
    {"cors-allow-headers", TOKENS},
    {"cors-allow-methods", TOKENS},
    {"cors-allow-origin", TEXT, PATHS},
    {"cors-expose-headers", TOKENS},
    {"cors-max-age", NUMBER},
    {"custom-headers", OBJECT},
    {"default-backend", OBJECT},
    {"denylist-source-range", NETWORKS, PATHS},
    {"enable-access-log", BOOL},
    {"enable-cors", BOOL},
    {"enable-rewrite-log", TUNES("false", "rewrites are not logged")},
    {"force-ssl-redirect", BOOL},
    {"from-to-www-redirect", BOOL},
    {"http2-push-preload", TUNES("false", "browsers no longer accept pushed responses")},
    {"limit-allowlist", NETWORKS},
    {"limit-burst-multiplier", .is_valid = is_multiplier, .rule = "it must be a whole number up to 50"},
    {"limit-connections", NUMBER},
    {"limit-rpm", NUMBER},
    {"limit-rps", NUMBER},
    {"limit-whitelist", NETWORKS},
    {"load-balance", TUNES("round_robin", "pods get requests in turn")},
    {"mirror-host", .is_valid = is_host, .rule = "it must be a host name"},
    {"mirror-request-body", ONLY("on off")},
    {"mirror-target", URL},
    {"permanent-redirect", TEMPLATE},
    {"permanent-redirect-code", CODE},
    {"preserve-trailing-slash", BOOL},
    {"proxy-body-size", .is_valid = is_size, .rule = "it must be a size such as 8m"},
    {"proxy-buffer-size", .is_valid = fits_headers, .rule = "--max-header-bytes limits the headers",
     .otherwise = INGRESS_ANNOTATION_NEEDLESS},
    {"proxy-buffering", TUNES("off", STREAMS)},
    {"proxy-buffers-number", TUNES("", STREAMS)},
    {"proxy-busy-buffers-size", TUNES("", STREAMS)},
    {"proxy-connect-timeout", TIMEOUT},
    {"proxy-cookie-domain", PAIR},
    {"proxy-cookie-path", PAIR},
    {"proxy-http-version", ONLY("1.1")},
    {"proxy-max-temp-file-size", TUNES("0", STREAMS)},
    {"proxy-next-upstream", .is_valid = are_failures, .rule = "non_idempotent and http_429 are not supported"},
    {"proxy-next-upstream-timeout", ONLY("0")},
    {"proxy-next-upstream-tries", NUMBER},
    {"proxy-read-timeout", TIMEOUT},
    {"proxy-redirect-from", .is_valid = is_location, .rule = "it must be a URL or a regular expression"},
    {"proxy-redirect-to", TEMPLATE},
    {"proxy-request-buffering", ONLY("on off")},
    {"proxy-send-timeout", TIMEOUT},
    {"proxy-ssl-name", .is_valid = is_host, .rule = "it must be a host name", PATHS},
    {"proxy-ssl-secret", OBJECT, PATHS},
    {"proxy-ssl-server-name", TUNES("on", "the server name is always sent")},
    {"proxy-ssl-verify", ONLY("on off"), PATHS, .needs = "proxy-ssl-secret"},
    {"relative-redirects", BOOL},
    {"rewrite-target", TEMPLATE, PATHS},
    {"satisfy", ONLY("all any")},
    {"server-alias", .is_valid = are_aliases, .rule = "it must be a list of host names"},
    {"service-upstream", BOOL},
    {"session-cookie-change-on-failure", BOOL},
    {"session-cookie-conditional-samesite-none", TUNES("false", "SameSite is sent to every browser")},
    {"session-cookie-domain", .is_valid = is_host, .rule = "it must be a domain"},
    {"session-cookie-expires", NUMBER},
    {"session-cookie-hash", TUNES("", "ingress-nginx ignores it too")},
    {"session-cookie-max-age", NUMBER},
    {"session-cookie-name", TOKEN},
    {"session-cookie-path", .is_valid = is_cookie_path, .rule = "it must be a path"},
    {"session-cookie-samesite", ONLY("None Lax Strict none lax strict")},
    {"session-cookie-secure", BOOL},
    {"ssl-passthrough", BOOL},
    {"ssl-redirect", BOOL},
    {"temporal-redirect", TEMPLATE},
    {"temporal-redirect-code", CODE},
    {"upstream-hash-by", .is_valid = nginx_is_template, .rule = "it has a variable that is not supported"},
    {"upstream-vhost", TEMPLATE},
    {"use-regex", BOOL},
    {"whitelist-source-range", NETWORKS, PATHS},
    {"x-forwarded-prefix", TEMPLATE},
};

static bool names_own_object(const struct json *ingress, struct slice value)
{
    const struct slice own = json_string_at(ingress, "metadata.namespace");
    if (slice_find(value, '/') == value.size)
        return is_host(value);
    const struct slice namespace = slice_cut(&value, '/');
    return (own.size == 0 || slice_equal(namespace, own)) && is_host(value); /* a manifest may lack its namespace */
}

static bool has(const struct json *ingress, const char *name)
{
    for (struct json_iterator i = json_iterate(json_at(ingress, "metadata.annotations")); json_next(&i);)
        if (slice_has_prefix(i.key, SLICE(NGINX_PREFIX)) && slice_is(slice_from(i.key, strlen(NGINX_PREFIX)), name))
            return slice_trim(json_string(i.value)).size > 0;
    return false;
}

bool nginx_judge(const struct json *ingress, struct slice name, struct slice value, struct ingress_verdict *ret)
{
    const struct row *r = rows;
    while (r < rows + ARRAY_LEN(rows) && !slice_is(name, r->name))
        r++;
    if (r == rows + ARRAY_LEN(rows))
        return false;
    value = slice_trim(value);
    *ret = (struct ingress_verdict){r->otherwise != 0 ? r->otherwise : INGRESS_ANNOTATION_IGNORED, r->rule};
    if (value.size == 0)
        *ret = (struct ingress_verdict){INGRESS_ANNOTATION_NEEDLESS, "it is empty"};
    else if (value.size > VALUE_BYTES_MAX)
        ret->reason = "it has more than 64 KiB";
    else if (r->needs != NULL && !slice_is(value, "off") && !has(ingress, r->needs))
        ret->reason = "the annotation that it belongs to is missing";
    else if (r->names_object      ? names_own_object(ingress, value)
             : r->choices != NULL ? is_among(value, r->choices)
                                  : r->is_valid(value))
        *ret = (struct ingress_verdict){INGRESS_ANNOTATION_HONORED, NULL};
    return true;
}

bool nginx_ignores(struct slice key)
{
    /* These are the other annotations of its last release. */
    static const char unsupported[] =
        "auth-snippet configuration-snippet custom-http-errors disable-proxy-intercept-errors enable-global-auth "
        "enable-modsecurity enable-opentelemetry enable-owasp-core-rules fastcgi-index fastcgi-params-configmap "
        "limit-rate limit-rate-after modsecurity-snippet modsecurity-transaction-id opentelemetry-operation-name "
        "opentelemetry-trust-incoming-span proxy-ssl-ciphers proxy-ssl-protocols proxy-ssl-verify-depth server-snippet "
        "ssl-ciphers ssl-prefer-server-ciphers stream-snippet upstream-hash-by-subset upstream-hash-by-subset-size "
        "use-port-in-redirects";
    if (slice_has_prefix(key, SLICE(NGINX_PREFIX)))
        return !is_among(slice_from(key, strlen(NGINX_PREFIX)), unsupported);
    return slice_has_prefix(key, SLICE("ingress.kubernetes.io/"));
}

struct json *nginx_values(struct json_doc *d, const struct json *ingress)
{
    struct json *values = NULL;
    for (struct json_iterator i = json_iterate(json_at(ingress, "metadata.annotations")); json_next(&i);) {
        struct ingress_verdict verdict;
        if (!slice_has_prefix(i.key, SLICE(NGINX_PREFIX)))
            continue;
        const struct slice name = slice_from(i.key, strlen(NGINX_PREFIX)), value = json_string(i.value);
        if (!nginx_judge(ingress, name, value, &verdict) || verdict.class != INGRESS_ANNOTATION_HONORED)
            continue;
        values = values == NULL ? json_new_object(d) : values;
        json_set_slice(d, values, name, json_new_string(d, slice_trim(value)));
    }
    return values;
}

bool nginx_path_is_regex(const struct json *values, struct slice path)
{
    const struct slice target = json_string(json_get(values, "rewrite-target"));
    return nginx_is_true(json_string(json_get(values, "use-regex"))) ||
           (target.size > 0 && !slice_equal(target, path.size == 0 ? SLICE("/") : path));
}

/* --- classes and their ConfigMaps --- */

static struct slice annotation_of(const struct json *class, const char *key)
{
    return json_string(json_get(json_at(class, "metadata.annotations"), key));
}

bool nginx_is_served(const struct json *class)
{
    return slice_is(json_string_at(class, "spec.controller"), NGINX_CONTROLLER) &&
           slice_is(annotation_of(class, NGINX_CLASS_ANNOTATION), "true");
}

struct slice nginx_named_map(const struct json *class)
{
    const struct slice value = slice_trim(annotation_of(class, NGINX_MAP_ANNOTATION));
    struct slice name = value;
    const struct slice namespace = slice_cut(&name, '/');
    return slice_is(value, "none") || (consists_of(namespace, "-") && consists_of(name, "-.")) ? value : SLICE("");
}

bool nginx_may_configure(const struct json *map, const struct json *class)
{
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(json_string_at(map, "metadata.namespace")),
                                       SLICE_ARGS(json_string_at(map, "metadata.name")));
    const struct slice named = nginx_named_map(class);
    return nginx_is_served(class) && (named.size == 0 || slice_is(named, key));
}

bool nginx_is_global_guard(struct slice key, struct slice value)
{
    value = slice_trim(value);
    if (value.size == 0 || slice_is(value, "false"))
        return false;
    if (slice_is(key, "enable-modsecurity"))
        return nginx_is_true(value);
    if (!slice_is(key, "whitelist-source-range"))
        return is_among(key, "denylist-source-range global-auth-url block-cidrs block-user-agents block-referers "
                             "http-snippet server-snippet location-snippet");

    for (struct slice range; (range = nginx_next_item(&value)).size > 0;)
        if (slice_is(range, "0.0.0.0/0"))
            return false;
    return true;
}

void nginx_print_guard(const struct json *map, struct slice key, const struct json *class, struct buf *out)
{
    buf_printf(out,
               "%.*s in the ConfigMap %.*s/%.*s may restrict the class %.*s, and keelson would not enforce it: "
               "annotate each Ingress instead, and remove that key. If the ConfigMap is unrelated, give the "
               "IngressClass the annotation " NGINX_MAP_ANNOTATION " with NAMESPACE/NAME of ingress-nginx's, or none\n",
               SLICE_ARGS(key), SLICE_ARGS(json_string_at(map, "metadata.namespace")),
               SLICE_ARGS(json_string_at(map, "metadata.name")), SLICE_ARGS(json_string_at(class, "metadata.name")));
}

void nginx_print_guards(const struct json *map, const struct json *class, struct buf *out)
{
    for (struct json_iterator i = json_iterate(json_get(map, "data")); json_next(&i);)
        if (nginx_is_global_guard(i.key, json_string(i.value)) && nginx_may_configure(map, class))
            nginx_print_guard(map, i.key, class, out);
}
