/* Converts the annotations that decide who may pass: sources, passwords, external services, client certificates and
 * rates. router/access.lua enforces the result. */
#include "common/base.h"

#include "common/crypto/tls.h"
#include "netproxy/ingress/model/model_parts.h"

#define BURST_MULTIPLIER 5

static void add_networks(struct json_doc *d, const struct annotated *a, const char *name, const char *alias,
                         struct json *object, const char *key)
{
    struct slice rest = annotation(a, annotation(a, name).size > 0 ? name : alias);
    char text[IP_NETWORK_TEXT_MAX];
    for (struct slice item; (item = nginx_next_item(&rest)).size > 0;)
        if (rule_network(item, text))
            json_append(rule_list(d, object, key), json_new_str(d, text));
}

/* cert-manager's challenges allow all sources explicitly. The IPv4 range alone counts for IPv6 too. */
static bool allows_all(const struct json *networks)
{
    for (struct json_iterator i = json_iterate(networks); json_next(&i);)
        if (slice_is(json_string(i.value), "0.0.0.0/0"))
            return true;
    return false;
}

static void add_basic(struct work *w, struct annotated *a, struct json *access)
{
    struct json_doc *d = w->out->doc;
    struct json *basic = json_ensure_object(d, access, "basic");
    struct reference secret;
    if (!nginx_reference(w, a, "auth-secret", REFERENCE_SECRET, &secret)) {
        a->closed_status = 503;
        return;
    }
    json_set_str(d, basic, "realm", annotation(a, "auth-realm").size > 0 ? annotation(a, "auth-realm").data : "");
    json_set_str(
        d, basic, "account",
        arena_printf(&w->out->arena, "passwords/%.*s", SLICE_ARGS(json_string_at(a->ingress, "metadata.namespace"))));
    json_set(d, basic, "users", route_map_share(&w->out->guards, d, nginx_users(w, a, secret.data)));
    if (json_size(secret.data) == 0 ||
        (json_get(secret.data, "auth") == NULL && !slice_is(annotation(a, "auth-secret-type"), "auth-map"))) {
        model_problem(w->out, a->ingress, "NoReference", "auth-secret: the Secret has no key auth");
        a->closed_status = 503;
    }
}

/* The URL gets the parameter with the way back, unless it has that already. */
static const char *sign_in_url(struct arena *arena, const struct annotated *a)
{
    const struct slice url = annotation(a, "auth-signin"), given = annotation(a, "auth-signin-redirect-param");
    const char *name = arena_printf(arena, "%s=", given.size > 0 ? given.data : "rd");
    struct slice query = url;
    (void)slice_cut(&query, '?');
    const char separator = query.size > 0 ? '&' : '?';
    while (query.size > 0)
        if (slice_has_prefix(slice_cut(&query, '&'), slice_str(name)))
            return url.data;
    return arena_printf(arena, "%s%c%s$pass_access_scheme://$http_host$escaped_request_uri", url.data, separator, name);
}

static void add_external(struct work *w, struct annotated *a, struct json *access)
{
    struct json_doc *d = w->out->doc;
    struct json *external = json_ensure_object(d, access, "external");
    struct slice names = annotation(a, "auth-response-headers");
    struct reference map = {0};
    nginx_set_url(w, a, external, annotation(a, "auth-url"));
    rule_text(d, external, "method", annotation(a, "auth-method"));
    rule_text(d, external, "redirect", annotation(a, "auth-request-redirect"));
    rule_flag(d, external, "always_sets_cookie", annotation_is_on(a, "auth-always-set-cookie", false));
    for (struct slice name; (name = nginx_next_item(&names)).size > 0;)
        json_append(rule_list(d, external, "copied"), rule_lower(d, name));
    if (annotation(a, "auth-signin").size > 0)
        json_set_str(d, access, "sign_in", sign_in_url(&w->out->arena, a));
    if (annotation(a, "auth-proxy-set-headers").size > 0 &&
        !nginx_reference(w, a, "auth-proxy-set-headers", REFERENCE_CONFIG_MAP, &map))
        a->closed_status = 503;
    for (struct json_iterator i = json_iterate(map.data); json_next(&i);) {
        const struct slice value = slice_trim(json_string(i.value));
        rule_header(d, external, "set", i.key, value);
        if (nginx_is_token(i.key) && nginx_is_template(value))
            continue;
        model_problem(w->out, a->ingress, "Refused",
                      arena_printf(&w->out->arena,
                                   "not served: auth-proxy-set-headers: the header %.*s is not supported",
                                   SLICE_ARGS(i.key)));
        a->closed_status = 503;
    }
}

/* Without a usable CA the check has no options, and closes the rules that get it. */
static void read_client(struct work *w, struct annotated *a)
{
    struct model *m = w->out;
    const struct slice verify = annotation(a, "auth-tls-verify-client"), subject = annotation(a, "auth-tls-match-cn");
    struct reference secret;
    if (annotation(a, "auth-tls-secret").size == 0 || (slice_is(verify, "off") && subject.size == 0))
        return;
    a->client = arena_alloc(&m->arena, sizeof *a->client);
    if (!nginx_reference(w, a, "auth-tls-secret", REFERENCE_SECRET, &secret))
        return;
    if (secret.authorities.size == 0 || (secret.revocations.size == 0 && json_get(secret.data, "ca.crl") != NULL)) {
        model_problem(m, a->ingress, "NoReference", "auth-tls-secret: the Secret's ca.crt or ca.crl is not valid");
        return;
    }
    const char *ca = model_file(m, secret.authorities);
    const char *crl = secret.revocations.size == 0 ? "" : model_file(m, secret.revocations);
    struct json *rule = json_new_object(m->doc);
    a->client->options =
        arena_printf(&m->arena, "verify optional ca-file %s%s%s", ca, crl[0] == '\0' ? "" : " crl-file ", crl);
    a->client->ca = arena_printf(&m->arena, "%.32s%.32s", ca, crl);
    json_set_str(m->doc, rule, "ca", a->client->ca);
    json_set_string(m->doc, rule, "verify", verify.size == 0 || slice_is(verify, "off") ? SLICE("on") : verify);
    rule_number(m->doc, rule, "depth", MAX(nginx_number(annotation(a, "auth-tls-verify-depth")), (int64_t)1));
    rule_text(m->doc, rule, "error_page", annotation(a, "auth-tls-error-page"));
    rule_flag(m->doc, rule, "is_passed", annotation_is_on(a, "auth-tls-pass-certificate-to-upstream", false));
    if (subject.size > 0)
        json_set(m->doc, rule, "pattern", rule_pattern(m->doc, subject, NULL, false, a->ingress));
    a->client->rule = route_map_share(&m->guards, m->doc, rule);
}

static void add_limits(struct work *w, const struct annotated *a, struct json *policy)
{
    struct json_doc *d = w->out->doc;
    struct json *limits = json_new_object(d);
    const int64_t multiplier = nginx_number(annotation(a, "limit-burst-multiplier"));
    char id[TLS_SHA256_TEXT];
    rule_number(d, limits, "connections", nginx_number(annotation(a, "limit-connections")));
    rule_number(d, limits, "per_second", nginx_number(annotation(a, "limit-rps")));
    rule_number(d, limits, "per_minute", nginx_number(annotation(a, "limit-rpm")));
    if (json_size(limits) == 0)
        return;
    tls_sha256_text(slice_str(model_name_of(w, a->ingress)), id);
    json_set_string(d, limits, "id", slice_of(id, 20));
    json_set_int(d, limits, "multiplier", multiplier < 0 ? BURST_MULTIPLIER : multiplier);
    add_networks(d, a, "limit-allowlist", "limit-whitelist", limits, "exempt");
    json_set(d, policy, "limits", limits);
}

void nginx_read_access(struct work *w, struct annotated *a, struct json *policy)
{
    struct json_doc *d = w->out->doc;
    struct json *access = json_new_object(d);
    const bool needs_any = slice_is(annotation(a, "satisfy"), "any");
    add_networks(d, a, "allowlist-source-range", "whitelist-source-range", access, "allowed");
    if (!needs_any && allows_all(json_get(access, "allowed")))
        (void)json_remove(access, "allowed");
    add_networks(d, a, "denylist-source-range", "denylist-source-range", access, "denied");
    if (annotation(a, "auth-type").size > 0)
        add_basic(w, a, access);
    if (annotation(a, "auth-url").size > 0)
        add_external(w, a, access);
    if (json_size(access) > 0) {
        rule_flag(d, access, "needs_any", needs_any);
        a->has_login = json_get(access, "basic") != NULL || json_get(access, "external") != NULL;
        a->access = route_map_share(&w->out->guards, d, access);
    }
    read_client(w, a);
    add_limits(w, a, policy);
}
