/* Parses an AuthenticationConfiguration file. */
#include "common/base.h"

#include "apiserver/auth/authentication_config.h"
#include "common/crypto/tls.h"
#include "common/kube/config_file.h"
#include "common/kube/fields.h"
#include "common/kube/names.h"
#include "common/text_file.h"

#include <ctype.h>

static const struct config_field issuer_fields[] = {
    {.name = "url", .required = true},
    {.name = "discoveryURL"},
    {.name = "certificateAuthority"},
    {.name = "audiences", .type = CONFIG_TEXTS, .required = true},
    {.name = "audienceMatchPolicy", .values = "MatchAny"},
    {.name = "egressSelectorType", .type = CONFIG_REFUSED, .why = "remove it, and set HTTPS_PROXY if you need a proxy"},
    {0},
};
static const struct config_field claim_rule_fields[] = {
    {.name = "claim"}, {.name = "requiredValue"}, {.name = "expression"}, {.name = "message"}, {0}};
static const struct config_field user_rule_fields[] = {
    {.name = "expression", .required = true}, {.name = "message"}, {0}};
static const struct config_field prefixed_fields[] = {
    {.name = "claim"}, {.name = "prefix"}, {.name = "expression"}, {0}};
static const struct config_field uid_fields[] = {{.name = "claim"}, {.name = "expression"}, {0}};
static const struct config_field extra_fields[] = {
    {.name = "key", .required = true}, {.name = "valueExpression", .required = true}, {0}};
static const struct config_field mapping_fields[] = {
    {.name = "username", .type = CONFIG_OBJECT, .fields = prefixed_fields},
    {.name = "groups", .type = CONFIG_OBJECT, .fields = prefixed_fields},
    {.name = "uid", .type = CONFIG_OBJECT, .fields = uid_fields},
    {.name = "extra", .type = CONFIG_OBJECTS, .fields = extra_fields},
    {0},
};
static const struct config_field jwt_fields[] = {
    {.name = "issuer", .type = CONFIG_OBJECT, .required = true, .fields = issuer_fields},
    {.name = "claimValidationRules", .type = CONFIG_OBJECTS, .fields = claim_rule_fields},
    {.name = "claimMappings", .type = CONFIG_OBJECT, .fields = mapping_fields},
    {.name = "userValidationRules", .type = CONFIG_OBJECTS, .fields = user_rule_fields},
    {0},
};
static const struct config_field condition_fields[] = {{.name = "path"}, {0}};
static const struct config_field anonymous_fields[] = {
    {.name = "enabled", .type = CONFIG_BOOL},
    {.name = "conditions", .type = CONFIG_OBJECTS, .fields = condition_fields},
    {0},
};
static const struct config_field root_fields[] = {
    {.name = "jwt", .type = CONFIG_OBJECTS, .fields = jwt_fields},
    {.name = "anonymous", .type = CONFIG_OBJECT, .fields = anonymous_fields},
    {0},
};
static const struct config_kind file_kind = {"AuthenticationConfiguration", CONFIG_VERSIONS, root_fields};

static const struct cel_type any_type = {.kind = CEL_DYN};
static const struct cel_type claims_type = {.kind = CEL_MAP, .parameters = {&cel_configured_string, &any_type}};
static const struct cel_field user_members[] = {{"username", NULL, &cel_configured_string},
                                                {"uid", NULL, &cel_configured_string},
                                                {"groups", NULL, &cel_configured_strings},
                                                {"extra", NULL, &cel_configured_extra}};
static const struct cel_type user_type = {
    .kind = CEL_OBJECT, .name = "kubernetes.UserInfo", .fields = user_members, .fields_count = ARRAY_LEN(user_members)};
static const struct cel_configured_options as_mapping = {{"claims", &claims_type}, false},
                                           as_claim_rule = {{"claims", &claims_type}, true},
                                           as_user_rule = {{"user", &user_type}, true};

static int refuse(struct err *reterr, const char *message) { return err_set(reterr, ERR_BAD_REQUEST, "%s", message); }

/* Compiles the member `name` of `object`, whose member `note` is kept with it. */
static int compile(struct cel_configured_list *l, const struct cel_configured_options *o, const struct json *object,
                   const char *name, const char *note, struct err *reterr)
{
    const int code = cel_configured_add(l, o, json_string_at(object, name), json_string_at(object, note), reterr);
    return code == 0 ? 0 : err_wrap(reterr, code, "%s", name);
}

static int take_issuer(struct oidc_issuer *to, const struct json *issuer, struct err *reterr)
{
    const struct slice url = json_string_at(issuer, "url"), discovery = json_string_at(issuer, "discoveryURL"),
                       ca = json_string_at(issuer, "certificateAuthority");
    const struct json *audiences = json_get(issuer, "audiences");
    if (!slice_has_prefix(url, SLICE("https://")))
        return refuse(reterr, "url: URL scheme must be https");
    if (discovery.size > 0 && !slice_has_prefix(discovery, SLICE("https://")))
        return refuse(reterr, "discoveryURL: URL scheme must be https");
    if (json_size(audiences) > OIDC_LIST_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "audiences: must have at most %d items", OIDC_LIST_MAX);
    if (json_size(audiences) > 1 && json_string_at(issuer, "audienceMatchPolicy").size == 0)
        return refuse(reterr, "audienceMatchPolicy: must be MatchAny for multiple audiences");
    to->url = url.data;
    to->discovery = discovery.size == 0 ? NULL : discovery.data;
    for (struct json_iterator i = json_iterate(audiences); json_next(&i);)
        to->audiences[to->audience_count++] = json_string(i.value);
    const int code = ca.size == 0 ? 0 : tls_new(&(struct tls_options){.authorities = ca}, &to->tls, reterr);
    return code == 0 ? 0 : err_wrap(reterr, code, "certificateAuthority");
}

static int take_claim_rule(struct oidc_issuer *to, const struct json *rule, struct err *reterr)
{
    const struct slice name = json_string_at(rule, "claim"), value = json_string_at(rule, "requiredValue");
    const bool computes = json_string_at(rule, "expression").size > 0;
    if (computes == (name.size > 0))
        return refuse(reterr, computes ? "claim: claim and expression can't both be set"
                                       : "claim: claim or expression is required");
    if (computes && value.size > 0)
        return refuse(reterr, "requiredValue: may not be specified when expression is set");
    if (computes)
        return compile(&to->claim_rules, &as_claim_rule, rule, "expression", "message", reterr);
    if (json_string_at(rule, "message").size > 0)
        return refuse(reterr, "message: may not be specified when claim is set");
    if (to->required_count == OIDC_LIST_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "claim: at most %d claims can be required", OIDC_LIST_MAX);
    to->required[to->required_count].name = name;
    to->required[to->required_count++].value = value;
    return 0;
}

static int take_user_rule(struct oidc_issuer *to, const struct json *rule, struct err *reterr)
{
    return compile(&to->user_rules, &as_user_rule, rule, "expression", "message", reterr);
}

static bool is_in_domain(struct slice name, const char *dotted)
{
    return slice_is(name, dotted + 1) || slice_has_suffix(name, slice_str(dotted));
}

static int take_extra(struct oidc_issuer *to, const struct json *extra, struct err *reterr)
{
    const struct slice key = json_string_at(extra, "key");
    struct slice path = key, domain = slice_cut(&path, '/');
    bool is_valid = path.size > 0 && name_check_subdomain(domain, NULL) == 0;
    for (size_t i = 0; i < path.size; i++)
        is_valid &= islower((unsigned char)path.data[i]) || isdigit((unsigned char)path.data[i]) ||
                    slice_find(SLICE("/-._~%!$&'()*+,;=:"), path.data[i]) < strlen("/-._~%!$&'()*+,;=:");
    if (!is_valid)
        return refuse(reterr, "key: must be a domain-prefixed path in lowercase (such as \"acme.io/foo\")");
    if (is_in_domain(domain, ".k8s.io") || is_in_domain(domain, ".kubernetes.io"))
        return refuse(reterr, "key: k8s.io, kubernetes.io and their subdomains are reserved for Kubernetes use");
    for (size_t i = 0; i < to->extra.count; i++)
        if (slice_equal(to->extra.of[i].note, key))
            return err_set(reterr, ERR_BAD_REQUEST, "key: Duplicate value: \"%s\"", key.data);
    return compile(&to->extra, &as_mapping, extra, "valueExpression", "key", reterr);
}

static int take_mapping(struct oidc_claim *to, const struct json *mapping, bool is_prefixed, struct err *reterr)
{
    const bool computes = json_string_at(mapping, "expression").size > 0;
    const bool has_prefix = json_get(mapping, "prefix") != NULL;
    to->name = json_string_at(mapping, "claim");
    to->prefix = json_string_at(mapping, "prefix");
    if (computes && to->name.size > 0)
        return refuse(reterr, "claim: claim and expression can't both be set");
    if (computes && has_prefix)
        return refuse(reterr, "prefix: may not be specified when expression is set");
    if (to->name.size > 0 && is_prefixed && !has_prefix)
        return refuse(reterr,
                      "prefix: is required when claim is set. It can be set to an empty string to disable prefixing");
    return computes ? compile(&to->expression, &as_mapping, mapping, "expression", "claim", reterr) : 0;
}

static int take_each(struct oidc_issuer *to, const struct json *jwt, const char *path,
                     int (*take)(struct oidc_issuer *, const struct json *, struct err *), struct err *reterr)
{
    int code = 0;
    for (struct json_iterator i = json_iterate(json_at(jwt, path)); code == 0 && json_next(&i);)
        code = config_inside(reterr, take(to, i.value, reterr), "%s[%zu]", path, i.position - 1);
    return code;
}

/* Anyone could otherwise register another person's address at the issuer, and get that person's permissions. */
static bool trusts_unverified_email(const struct oidc_issuer *o)
{
    const struct cel_configured_list *const lists[] = {&o->username.expression, &o->extra, &o->claim_rules};
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        if (cel_configured_selects(lists[i], "claims", "email_verified"))
            return false;
    return cel_configured_selects(&o->username.expression, "claims", "email");
}

static int take_jwt(struct oidc_issuer *to, const struct json *jwt, struct err *reterr)
{
    const struct {
        const char *path;
        struct oidc_claim *claim;
    } mappings[] = {{"claimMappings.username", &to->username},
                    {"claimMappings.groups", &to->groups},
                    {"claimMappings.uid", &to->uid}};
    int code = config_inside(reterr, take_issuer(to, json_get(jwt, "issuer"), reterr), "issuer");
    for (size_t i = 0; code == 0 && i < ARRAY_LEN(mappings); i++) {
        code = take_mapping(mappings[i].claim, json_at(jwt, mappings[i].path), mappings[i].claim != &to->uid, reterr);
        code = config_inside(reterr, code, "%s", mappings[i].path);
    }
    code = code != 0 ? code : take_each(to, jwt, "claimMappings.extra", take_extra, reterr);
    code = code != 0 ? code : take_each(to, jwt, "claimValidationRules", take_claim_rule, reterr);
    code = code != 0 ? code : take_each(to, jwt, "userValidationRules", take_user_rule, reterr);
    if (code == 0 && to->username.name.size == 0 && to->username.expression.count == 0)
        return refuse(reterr, "claimMappings.username: claim or expression is required");
    if (code == 0 && trusts_unverified_email(to))
        return refuse(reterr, "claimMappings.username.expression: claims.email_verified must be used in "
                              "claimMappings.username.expression or claimMappings.extra[*].valueExpression or "
                              "claimValidationRules[*].expression when claims.email is used in "
                              "claimMappings.username.expression");
    return code;
}

static int take(struct authentication *a, struct json *root, struct err *reterr)
{
    int code = config_file_check(&file_kind, root, reterr);
    if (code != 0)
        return code;
    const struct json *jwts = json_get(root, "jwt");
    if (json_size(jwts) > OIDC_ISSUERS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "jwt: must have at most %d items", OIDC_ISSUERS_MAX);
    a->has_anonymous = json_get(root, "anonymous") != NULL;
    a->anonymous = json_bool_at(root, "anonymous.enabled", false);
    a->anonymous_conditions = json_at(root, "anonymous.conditions");
    if (!a->anonymous && json_size(a->anonymous_conditions) > 0)
        return refuse(reterr, "anonymous.conditions: enabled should be set to true when conditions are defined");
    a->issuers = mem_zalloc(json_size(jwts) * sizeof a->issuers[0]);
    for (struct json_iterator i = json_iterate(jwts); code == 0 && json_next(&i);) {
        const struct slice url = json_string_at(i.value, "issuer.url");
        code = json_find(jwts, "issuer.url", url) == i.value
                   ? take_jwt(&a->issuers[a->issuer_count++], i.value, reterr)
                   : err_set(reterr, ERR_BAD_REQUEST, "issuer.url: Duplicate value: \"%s\"", url.data);
        code = config_inside(reterr, code, "jwt[%zu]", i.position - 1);
    }
    return code;
}

int authentication_config_parse(struct slice text, struct authentication *ret, struct err *reterr)
{
    struct authentication a = {.doc = json_doc_new()};
    struct json *root = NULL;
    int code = config_file_parse(a.doc, text, &root, reterr);
    code = code != 0 ? code : take(&a, root, reterr);
    if (code == 0)
        *ret = a;
    else
        authentication_release(&a);
    return code;
}

int authentication_config_read(const char *file, struct authentication *ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int code = text_file_read(file, &text, reterr);
    if (code == 0 && (code = authentication_config_parse(buf_slice(&text), ret, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", file); /* returns the same code */
    return code;
}

void authentication_release(struct authentication *a)
{
    for (size_t i = 0; i < a->issuer_count; i++)
        oidc_issuer_release(&a->issuers[i]);
    mem_free(a->issuers);
    json_doc_free(a->doc);
    *a = (struct authentication){.doc = NULL};
}
