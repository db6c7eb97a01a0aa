/* Converts the annotations of ingress-nginx to the router's policy and to the settings of backends. */
#include "common/base.h"

#include "common/separated.h"
#include "netproxy/ingress/model/model_parts.h"

#include <stdio.h>

#define BODY_BYTES_DEFAULT (1 << 20)
#define CORS_METHODS "GET, PUT, POST, DELETE, PATCH, OPTIONS"
#define CORS_HEADERS                                                                                                   \
    "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization"
#define CORS_MAX_AGE_S 1728000

static struct slice text_or(const struct annotated *a, const char *name, const char *otherwise)
{
    return annotation(a, name).size > 0 ? annotation(a, name) : slice_str(otherwise);
}

static int64_t number_or(const struct annotated *a, const char *name, int64_t otherwise)
{
    return annotation(a, name).size > 0 ? nginx_number(annotation(a, name)) : otherwise;
}

bool nginx_reference(struct work *w, const struct annotated *a, const char *name, enum reference_kind kind,
                     struct reference *ret)
{
    struct slice object = annotation(a, name);
    struct err why;
    if (object.size == 0)
        return false;
    if (slice_find(object, '/') < object.size)
        (void)slice_cut(&object, '/'); /* it is the Ingress's own namespace */
    const char *key = arena_printf(&w->out->arena, "%.*s/%.*s",
                                   SLICE_ARGS(json_string_at(a->ingress, "metadata.namespace")), SLICE_ARGS(object));
    if (w->in->view.reference(w->in->view.arg, kind, slice_str(key), ret, &why) == 0)
        return true;
    model_problem(w->out, a->ingress, "NoReference",
                  arena_printf(&w->out->arena, "%s: %s %s: %s", name, kind == REFERENCE_SECRET ? "Secret" : "ConfigMap",
                               key, why.message));
    return false;
}

/* No outside server may respond in place of a Service. */
static bool names_service(struct slice host)
{
    (void)slice_cut(&host, '.');
    (void)slice_cut(&host, '.');
    return separated_has(SLICE("svc svc.cluster.local svc.cluster.local."), ' ', host);
}

/* The name that a Service of type ExternalName stands for. Any other host stays as it is. */
static struct slice follow_external_name(struct work *w, struct slice host)
{
    struct slice rest = host;
    const struct slice name = slice_cut(&rest, '.'), namespace = slice_cut(&rest, '.');
    if (!slice_is(slice_cut(&rest, '.'), "svc"))
        return host;

    const char *key = arena_printf(&w->out->arena, "%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    const struct json *service = w->in->view.service(w->in->view.arg, slice_str(key));
    struct slice external = json_string_at(service, "spec.externalName");
    external.size -= slice_has_suffix(external, SLICE("."));
    return slice_is(json_string_at(service, "spec.type"), "ExternalName") && model_is_host(external) ? external : host;
}

/* A node does not resolve the names of Services. */
void nginx_set_url(struct work *w, const struct annotated *a, struct json *object, struct slice url)
{
    const bool is_tls = slice_has_prefix(url, SLICE("https:"));
    struct slice rest = slice_from(url, slice_find(url, '/') + 2);
    struct slice port = slice_of(rest.data, strcspn(rest.data, "/?#$"));
    const struct slice named = slice_cut(&port, ':'), host = follow_external_name(w, named);
    const struct service_port *service = nginx_cluster_port(w, host,
                                                            port.size > 0 ? nginx_number(port)
                                                            : is_tls      ? 443
                                                                          : 80);
    const struct backend_variant variant = {.protocol = is_tls ? BACKEND_HTTPS : BACKEND_HTTP};
    const char *why = NULL;
    const char *backend = service == NULL ? NULL : backends_use(&w->out->backends, service, &variant, a->ingress, &why);
    if (backend == NULL && names_service(host)) {
        model_problem(w->out, a->ingress, "NoBackend",
                      arena_printf(&w->out->arena, "the Service of %.*s is not found, or lacks the URL's port",
                                   SLICE_ARGS(host)));
        backend = "unavailable";
    }

    json_set_string(w->out->doc, object, "url", url);
    if (backend != NULL)
        json_set_str(w->out->doc, object, "service", backend);
    else if (!slice_equal(host, named))
        json_set_string(w->out->doc, object, "external_name", host);
    w->out->reaches_outside |= backend == NULL;
}

/* --- steps before the access checks --- */

static void add_cors(struct json_doc *d, const struct annotated *a, struct json *policy)
{
    struct json *step = rule_step(d, policy, "early_steps", "cors"), *origins = rule_list(d, step, "origins");
    struct slice rest = text_or(a, "cors-allow-origin", "*");
    for (struct slice origin; (origin = nginx_next_item(&rest)).size > 0;)
        json_insert(origins, slice_is(origin, "*") ? 0 : json_size(origins), rule_lower(d, origin));
    rule_flag(d, step, "is_nginx", true);
    rule_text(d, step, "methods", text_or(a, "cors-allow-methods", CORS_METHODS));
    rule_text(d, step, "headers", text_or(a, "cors-allow-headers", CORS_HEADERS));
    rule_text(d, step, "exposed", annotation(a, "cors-expose-headers"));
    rule_flag(d, step, "credentials", annotation_is_on(a, "cors-allow-credentials", true));
    json_set_int(d, step, "max_age", number_or(a, "cors-max-age", CORS_MAX_AGE_S));
}

static struct json *add_redirect(struct json_doc *d, struct json *policy, struct slice location, int64_t status)
{
    struct json *step = rule_step(d, policy, "early_steps", "redirect");
    rule_text(d, step, "location", location);
    rule_number(d, step, "status", status);
    return step;
}

static void add_early_steps(struct json_doc *d, const struct annotated *a, struct json *policy)
{
    struct json *redirect = NULL;
    if (annotation_is_on(a, "enable-cors", false))
        add_cors(d, a, policy);
    if (annotation(a, "temporal-redirect").size > 0)
        redirect =
            add_redirect(d, policy, annotation(a, "temporal-redirect"), number_or(a, "temporal-redirect-code", 302));
    else if (annotation(a, "permanent-redirect").size > 0)
        redirect =
            add_redirect(d, policy, annotation(a, "permanent-redirect"), number_or(a, "permanent-redirect-code", 301));
    rule_flag(d, redirect, "is_absolute", redirect != NULL && !annotation_is_on(a, "relative-redirects", false));
}

/* --- steps after them --- */

static void add_rewrite(struct json_doc *d, const struct annotated *a, struct json *policy)
{
    if (annotation(a, "rewrite-target").size == 0 && annotation(a, "upstream-vhost").size == 0)
        return;
    struct json *step = rule_step(d, policy, "steps", "rewrite");
    rule_flag(d, step, "expands", true);
    rule_text(d, step, "host", annotation(a, "upstream-vhost"));
    rule_text(d, step, "target", annotation(a, "rewrite-target"));
    rule_text(d, step, "forwarded_prefix", annotation(a, "x-forwarded-prefix"));
}

static void add_replacements(struct json_doc *d, const struct annotated *a, struct json *policy)
{
    static const char *const attributes[][2] = {{"proxy-cookie-domain", "domain"}, {"proxy-cookie-path", "path"}};
    const struct slice from = annotation(a, "proxy-redirect-from"), to = text_or(a, "proxy-redirect-to", "off");
    if (from.size > 0 && !slice_is(from, "off") && !slice_is(from, "default") && !slice_is(to, "off")) {
        struct json *step = rule_step(d, policy, "steps", "replace_location");
        const bool ignores_case = slice_has_prefix(from, SLICE("~*"));
        if (from.data[0] == '~')
            json_set(d, step, "pattern",
                     rule_pattern(d, slice_from(from, 1u + ignores_case), NULL, ignores_case, a->ingress));
        else
            rule_text(d, step, "from", from);
        rule_text(d, step, "to", to);
    }
    for (size_t i = 0; i < ARRAY_LEN(attributes); i++) {
        struct slice replacement = annotation(a, attributes[i][0]);
        const struct slice original = slice_cut(&replacement, ' ');
        if (replacement.size == 0)
            continue;
        struct json *step = rule_step(d, policy, "steps", "replace_in_cookies");
        json_set_str(d, step, "attribute", attributes[i][1]);
        rule_text(d, step, "from", original);
        rule_text(d, step, "to", slice_trim(replacement));
    }
}

static void add_mirror(struct work *w, const struct annotated *a, struct json *policy)
{
    struct json_doc *d = w->out->doc;
    struct json *step = rule_step(d, policy, "steps", "mirror");
    nginx_set_url(w, a, step, annotation(a, "mirror-target"));
    rule_text(d, step, "host", annotation(a, "mirror-host"));
    rule_flag(d, step, "omits_body", slice_is(annotation(a, "mirror-request-body"), "off"));
    rule_number(d, step, "numerator", 1);
    rule_number(d, step, "denominator", 1);
}

static void add_custom_headers(struct work *w, const struct annotated *a, struct json *policy)
{
    struct json_doc *d = w->out->doc;
    struct reference map;
    if (!nginx_reference(w, a, "custom-headers", REFERENCE_CONFIG_MAP, &map))
        return;
    struct json *step = rule_step(d, policy, "early_steps", "response_headers");
    for (struct json_iterator i = json_iterate(map.data); json_next(&i);) {
        const struct slice value = slice_trim(json_string(i.value));
        if (nginx_is_token(i.key) && nginx_is_text(value))
            rule_header(d, step, value.size > 0 ? "set" : "remove", i.key, value);
        else
            model_problem(
                w->out, a->ingress, "NotSupported",
                arena_printf(&w->out->arena, "custom-headers: %.*s is not a valid header", SLICE_ARGS(i.key)));
    }
}

/* --- backends --- */

static const char *retry_conditions(struct arena *arena, struct slice failures)
{
    const char *words = "none";
    for (bool is_first = true; failures.size > 0;) {
        const struct slice failure = slice_cut(&failures, ' ');
        if (failure.size == 0 || slice_is(failure, "off"))
            continue;
        const char *word = slice_is(failure, "error")     ? "conn-failure empty-response"
                           : slice_is(failure, "timeout") ? "conn-failure response-timeout"
                           : slice_is(failure, "invalid_header")
                               ? "junk-response"
                               : arena_strdup(arena, slice_from(failure, strlen("http_")));
        if (is_first || strstr(words, word) == NULL)
            words = is_first ? word : arena_printf(arena, "%s %s", words, word);
        is_first = false;
    }
    return words;
}

static void read_backend_tls(struct work *w, struct annotated *a)
{
    struct reference secret = {0};
    const bool verifies = slice_is(annotation(a, "proxy-ssl-verify"), "on");
    const bool is_found = nginx_reference(w, a, "proxy-ssl-secret", REFERENCE_SECRET, &secret);
    if (annotation(a, "proxy-ssl-name").size > 0)
        a->variant.server_name = annotation(a, "proxy-ssl-name").data;
    if (secret.own.size > 0)
        a->variant.certificate_file = model_file(w->out, secret.own);
    if (verifies && secret.authorities.size > 0)
        a->variant.ca_file = model_file(w->out, secret.authorities);
    if (verifies && is_found && secret.authorities.size == 0)
        model_problem(w->out, a->ingress, "NoReference", "proxy-ssl-secret: the Secret has no valid ca.crt");
    if ((verifies && secret.authorities.size == 0) || (!is_found && annotation(a, "proxy-ssl-secret").size > 0))
        a->closed_status = 503;
}

static void read_variant(struct work *w, struct annotated *a)
{
    static const struct {
        const char *name;
        enum backend_protocol protocol;
    } protocols[] = {{"http", BACKEND_HTTP},
                     {"auto_http", BACKEND_HTTP},
                     {"https", BACKEND_HTTPS},
                     {"grpc", BACKEND_HTTP2},
                     {"grpcs", BACKEND_HTTP2_TLS}};
    struct backend_variant *v = &a->variant;
    const int64_t read_s = nginx_seconds(annotation(a, "proxy-read-timeout"));
    const int64_t send_s = nginx_seconds(annotation(a, "proxy-send-timeout"));
    const int64_t tries = nginx_number(annotation(a, "proxy-next-upstream-tries"));
    for (size_t i = 0; annotation(a, "backend-protocol").size > 0 && i < ARRAY_LEN(protocols); i++)
        if (strcasecmp(annotation(a, "backend-protocol").data, protocols[i].name) == 0)
            v->protocol = protocols[i].protocol;
    if (annotation_is_on(a, "ssl-passthrough", false) && v->protocol != BACKEND_HTTP2_TLS)
        v->protocol = BACKEND_HTTPS;
    /* HAProxy has one timeout for both directions. Clients notice that for reading. */
    v->response_ms = 1000 * (unsigned)(read_s > 0 ? MAX(read_s, send_s) : send_s > 60 ? send_s : 0);
    v->connect_ms = 1000 * (unsigned)MAX(nginx_seconds(annotation(a, "proxy-connect-timeout")), (int64_t)0);
    v->tries = (unsigned)(tries < 0 ? 0 : MIN(tries, (int64_t)10));
    if (annotation(a, "proxy-next-upstream").size > 0)
        v->retry_on = retry_conditions(&w->out->arena, annotation(a, "proxy-next-upstream"));
    v->has_cookie = annotation(a, "affinity").size > 0;
    v->is_hashed = !v->has_cookie && annotation(a, "upstream-hash-by").size > 0;
    v->uses_cluster_ip = annotation_is_on(a, "service-upstream", false);
    read_backend_tls(w, a);
}

void nginx_read_policy(struct work *w, struct annotated *a)
{
    struct json_doc *d = w->out->doc;
    a->variant.protocol = a->is_nginx ? BACKEND_HTTP : BACKEND_OF_SERVICE;
    if (a->values == NULL && !a->is_nginx)
        return;
    struct json *policy = json_new_object(d);
    const struct slice body = annotation(a, "proxy-body-size");
    const struct slice underscores =
        json_string(json_get(json_at(a->ingress, "metadata.annotations"), "keelson.io/underscores-in-headers"));
    for (struct json_iterator i = json_iterate(a->values); json_next(&i);)
        a->has_variables |= slice_find(json_string(i.value), '$') < json_string(i.value).size;
    rule_flag(d, policy, "is_nginx", a->is_nginx);
    rule_flag(d, policy, "keeps_underscores", a->is_nginx && slice_is(underscores, "true"));
    rule_flag(d, policy, "streams", slice_is(annotation(a, "proxy-request-buffering"), "off"));
    rule_flag(d, policy, "trims_slash", a->is_nginx && !annotation_is_on(a, "preserve-trailing-slash", false));
    rule_flag(d, policy, "is_silent", !annotation_is_on(a, "enable-access-log", true));
    rule_number(d, policy, "body_max", body.size > 0 ? nginx_size(body) : a->is_nginx ? BODY_BYTES_DEFAULT : 0);
    if (annotation_is_on(a, "force-ssl-redirect", false) || !annotation_is_on(a, "ssl-redirect", true))
        json_set_bool(d, policy, "https", annotation_is_on(a, "force-ssl-redirect", false));
    add_custom_headers(w, a, policy);
    add_early_steps(d, a, policy);
    nginx_read_access(w, a, policy);
    if (annotation(a, "mirror-target").size > 0)
        add_mirror(w, a, policy);
    add_replacements(d, a, policy);
    add_rewrite(d, a, policy);
    read_variant(w, a);
    a->policy = json_size(policy) == 0 ? NULL : route_map_share(&w->out->table, d, policy);
}
