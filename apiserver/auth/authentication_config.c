/* Parses an AuthenticationConfiguration file. */
#include "common/base.h"

#include "apiserver/auth/authentication_config.h"
#include "common/encoding/json.h"
#include "common/text_file.h"
#include "common/crypto/tls.h"
#include "common/encoding/yaml.h"

#define VERSION "apiserver.config.k8s.io/"

/* Each member is one of `known` ("a b c"). */
static int only(const struct json *object, const char *known, const char *where, struct err *reterr)
{
    struct json_iterator i = json_iterate(object);
    while (json_next(&i)) {
        struct slice rest = slice_str(known);
        bool found = json_type(i.value) == JSON_NULL;
        while (rest.size > 0 && !found)
            found = slice_equal(slice_cut(&rest, ' '), i.key);
        if (!found)
            return err_set(reterr, ERR_BAD_REQUEST, "%s.%.*s is not supported", where, SLICE_ARGS(i.key));
    }
    return 0;
}

static struct slice keep(struct auth_settings *s, struct slice text) { return arena_slice(&s->memory, text); }

static int take_issuer(struct auth_settings *s, struct oidc_issuer *to, const struct json *issuer, struct err *reterr)
{
    struct slice url = json_string_at(issuer, "url"), discovery = json_string_at(issuer, "discoveryURL"),
                 ca = json_string_at(issuer, "certificateAuthority"),
                 policy = json_string_at(issuer, "audienceMatchPolicy");
    const struct json *audiences = json_get(issuer, "audiences");
    char path[TEXT_FILE_PATH_MAX];
    int code = only(issuer, "url discoveryURL certificateAuthority audiences audienceMatchPolicy", "issuer", reterr);
    if (code != 0)
        return code;
    if (!slice_has_prefix(url, SLICE("https://")) ||
        (discovery.size > 0 && !slice_has_prefix(discovery, SLICE("https://"))))
        return err_set(reterr, ERR_BAD_REQUEST, "issuer.url: URL scheme must be https");
    if (json_size(audiences) == 0 || json_size(audiences) > OIDC_LIST_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "issuer.audiences must have 1 to %d entries", OIDC_LIST_MAX);
    if (policy.size > 0 ? !slice_is(policy, "MatchAny") : json_size(audiences) > 1)
        return err_set(reterr, ERR_BAD_REQUEST,
                       "issuer.audienceMatchPolicy: must be MatchAny when multiple audiences are specified");
    to->url = keep(s, url).data;
    to->discovery = discovery.size == 0 ? NULL : keep(s, discovery).data;
    struct json_iterator i = json_iterate(audiences);
    while (json_next(&i))
        to->audiences[to->audience_count++] = keep(s, json_string(i.value));
    if (ca.size > 0 && (code = text_file_of(ca, path, reterr)) == 0)
        code = tls_new(&(struct tls_options){.ca_file = path, .verify = TLS_VERIFY_PEER}, &to->tls, reterr);
    return code;
}

static int take_rules(struct auth_settings *s, struct oidc_issuer *to, const struct json *rules, struct err *reterr)
{
    struct json_iterator i = json_iterate(rules);
    int code = 0;
    while (json_next(&i) && code == 0) {
        struct slice name = json_string_at(i.value, "claim");
        code = only(i.value, "claim requiredValue", "claimValidationRules", reterr);
        if (code == 0 && (name.size == 0 || to->required_count == OIDC_LIST_MAX))
            code = err_set(reterr, ERR_BAD_REQUEST,
                           "claimValidationRules must have at most %d entries, each with a claim", OIDC_LIST_MAX);
        if (code != 0)
            return code;
        to->required[to->required_count].name = keep(s, name);
        to->required[to->required_count++].value = keep(s, json_string_at(i.value, "requiredValue"));
    }
    return code;
}

static int take_mappings(struct auth_settings *s, struct oidc_issuer *to, const struct json *mappings,
                         struct err *reterr)
{
    const struct json *name = json_get(mappings, "username"), *groups = json_get(mappings, "groups"),
                      *uid = json_get(mappings, "uid");
    int code = only(mappings, "username groups uid", "claimMappings", reterr);
    code = code != 0 ? code : only(name, "claim prefix", "claimMappings.username", reterr);
    code = code != 0 ? code : only(groups, "claim prefix", "claimMappings.groups", reterr);
    code = code != 0 ? code : only(uid, "claim", "claimMappings.uid", reterr);
    if (code != 0)
        return code;
    if (json_string_at(name, "claim").size == 0)
        return err_set(reterr, ERR_BAD_REQUEST, "claimMappings.username: claim or expression is required");
    if (json_get(name, "prefix") == NULL ||
        (json_string_at(groups, "claim").size > 0 && json_get(groups, "prefix") == NULL))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "claimMappings: prefix is required when claim is set. It can be set to an empty "
                       "string to disable prefixing");
    to->username = (struct oidc_claim){keep(s, json_string_at(name, "claim")), keep(s, json_string_at(name, "prefix"))};
    to->groups =
        (struct oidc_claim){keep(s, json_string_at(groups, "claim")), keep(s, json_string_at(groups, "prefix"))};
    to->uid.name = keep(s, json_string_at(uid, "claim"));
    return 0;
}

static int take_jwt(struct auth_settings *s, const struct json *jwt, struct err *reterr)
{
    if (s->issuer_count == OIDC_ISSUERS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "jwt must have at most %d entries", OIDC_ISSUERS_MAX);
    struct oidc_issuer *to = &s->issuers[s->issuer_count++];
    int code = only(jwt, "issuer claimValidationRules claimMappings", "jwt", reterr);
    code = code != 0 ? code : take_issuer(s, to, json_get(jwt, "issuer"), reterr);
    code = code != 0 ? code : take_rules(s, to, json_get(jwt, "claimValidationRules"), reterr);
    code = code != 0 ? code : take_mappings(s, to, json_get(jwt, "claimMappings"), reterr);
    for (size_t i = 0; code == 0 && &s->issuers[i] < to; i++) {
        if (strcmp(s->issuers[i].url, to->url) == 0)
            code = err_set(reterr, ERR_BAD_REQUEST, "jwt: duplicate issuer URL %s", to->url);
    }
    return code;
}

static int take_anonymous(struct auth_settings *s, const struct json *anonymous, struct err *reterr)
{
    const struct json *conditions = json_get(anonymous, "conditions");
    struct json_iterator i = json_iterate(conditions);
    int code = only(anonymous, "enabled conditions", "anonymous", reterr);
    if (anonymous == NULL || code != 0)
        return code;
    s->anonymous = json_bool_at(anonymous, "enabled", false);
    if (json_size(conditions) > (s->anonymous ? ANONYMOUS_PATHS_MAX : 0))
        return err_set(reterr, ERR_BAD_REQUEST,
                       "anonymous.conditions must have at most %d entries, and none if enabled is false",
                       ANONYMOUS_PATHS_MAX);
    while (json_next(&i) && code == 0) {
        code = only(i.value, "path", "anonymous.conditions", reterr);
        s->anonymous_paths[s->anonymous_path_count++] = keep(s, json_string_at(i.value, "path"));
    }
    return code;
}

int authentication_config_parse(struct slice yaml, struct auth_settings *s, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *root = NULL;
    struct buf text = {0};
    int code = yaml_to_json(yaml, &text, reterr);
    code = code != 0 ? code : json_parse(d, buf_slice(&text), &root, reterr);
    if (code == 0 && (!slice_is(json_string_at(root, "kind"), "AuthenticationConfiguration") ||
                      (!slice_is(json_string_at(root, "apiVersion"), VERSION "v1beta1") &&
                       !slice_is(json_string_at(root, "apiVersion"), VERSION "v1alpha1"))))
        code =
            err_set(reterr, ERR_BAD_REQUEST, "the file must be an AuthenticationConfiguration of " VERSION "v1beta1");
    code = code != 0 ? code : only(root, "apiVersion kind jwt anonymous", "AuthenticationConfiguration", reterr);
    struct json_iterator i = json_iterate(json_get(root, "jwt"));
    while (code == 0 && json_next(&i))
        code = take_jwt(s, i.value, reterr);
    code = code != 0 ? code : take_anonymous(s, json_get(root, "anonymous"), reterr);
    json_doc_free(d);
    buf_release(&text);
    return code;
}

int authentication_config_read(const char *file, struct auth_settings *s, struct err *reterr)
{
    struct buf text = {0};
    int code = text_file_read(file, &text, reterr);
    if (code == 0 && (code = authentication_config_parse(buf_slice(&text), s, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", file); /* returns the same code */
    buf_release(&text);
    return code;
}
