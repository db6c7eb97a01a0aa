/* Reads and writes the formats of image credential providers; see credential_plugin.h. */
#include "common/base.h"
#include "nodeagent/image/credential_plugin.h"

#include "common/duration.h"
#include "common/encoding/yaml.h"
#include "common/kube/fields.h"
#include "nodeagent/image/credentials.h"

#define CONFIG_GROUP "kubelet.config.k8s.io/"
#define PLUGIN_GROUP "credentialprovider.kubelet.k8s.io/"

/* The three versions have the same fields. */
static bool is_version_of(struct slice api_version, struct slice group)
{
    if (!slice_has_prefix(api_version, group))
        return false;
    const struct slice version = slice_from(api_version, group.size);
    return slice_is(version, "v1") || slice_is(version, "v1beta1") || slice_is(version, "v1alpha1");
}

struct field {
    const char *name; /* NULL ends a list */
    enum json_type type;
};

/* The first key of `object` that is not in `fields`, or that has another type; NULL: none. */
static const char *bad_field(const struct json *object, const struct field *fields)
{
    if (json_type(object) != JSON_OBJECT)
        return "";
    for (struct json_iterator i = json_iterate(object); json_next(&i);) {
        const struct field *f = fields;
        while (f->name != NULL && !slice_is(i.key, f->name))
            f++;
        if (f->name == NULL || (json_type(i.value) != f->type && json_type(i.value) != JSON_NULL))
            return i.key.data;
    }
    return NULL;
}

/* Plugins get these as C strings. */
static bool is_text(const struct json *v)
{
    return json_type(v) == JSON_STRING && strlen(json_string(v).data) == json_string(v).size;
}

static bool all_are(const struct json *array, bool (*is)(const struct json *v))
{
    for (struct json_iterator i = json_iterate(array); json_next(&i);)
        if (!is(i.value))
            return false;
    return true;
}

static bool is_variable(const struct json *v)
{
    static const struct field fields[] = {{"name", JSON_STRING}, {"value", JSON_STRING}, {0}};
    return bad_field(v, fields) == NULL && is_text(json_get(v, "name"));
}

/* -1: the value is not a duration. */
static int64_t duration_ms(const struct json *v)
{
    int64_t ns;
    return duration_parse_ns(json_string(v), &ns) && ns >= 0 ? ns / 1000000 : -1;
}

/* --- configuration --- */

static bool is_file_name(const struct json *v)
{
    const struct slice name = json_string(v);
    return is_text(v) && name.size > 0 && strpbrk(name.data, "/ ") == NULL && !slice_is(name, ".") &&
           !slice_is(name, "..");
}

static const char *token_fault(const struct json *p)
{
    static const struct field fields[] = {{"serviceAccountTokenAudience", JSON_STRING},
                                          {"cacheType", JSON_STRING},
                                          {"requireServiceAccount", JSON_BOOL},
                                          {"requiredServiceAccountAnnotationKeys", JSON_ARRAY},
                                          {"optionalServiceAccountAnnotationKeys", JSON_ARRAY},
                                          {0}};
    const struct json *t = json_get(p, "tokenAttributes"),
                      *required = json_get(t, "requiredServiceAccountAnnotationKeys"),
                      *optional = json_get(t, "optionalServiceAccountAnnotationKeys");
    const struct slice cache = json_string_at(t, "cacheType");
    if (bad_field(t, fields) != NULL || !all_are(required, is_text) || !all_are(optional, is_text))
        return "tokenAttributes has an unknown field, or one of the wrong type";
    if (!slice_is(json_string_at(p, "apiVersion"), PLUGIN_GROUP "v1"))
        return "tokenAttributes is only supported for " PLUGIN_GROUP "v1 API version";
    if (json_string_at(t, "serviceAccountTokenAudience").size == 0)
        return "tokenAttributes.serviceAccountTokenAudience is required";
    if (json_type(json_get(t, "requireServiceAccount")) != JSON_BOOL)
        return "tokenAttributes.requireServiceAccount is required";
    if (!slice_is(cache, "ServiceAccount") && !slice_is(cache, "Token"))
        return "tokenAttributes.cacheType must be ServiceAccount or Token";
    if (json_size(required) > 0 && !json_bool_at(t, "requireServiceAccount", false))
        return "tokenAttributes: requireServiceAccount cannot be false when requiredServiceAccountAnnotationKeys is "
               "set";
    for (struct json_iterator i = json_iterate(required); json_next(&i);)
        if (json_has_slice(optional, json_string(i.value)))
            return "tokenAttributes: annotation keys cannot be both required and optional";
    return NULL;
}

/* Returns a literal that describes the provider's error, or NULL. */
static const char *provider_fault(const struct json *p, const struct json *earlier)
{
    if (!is_file_name(json_get(p, "name")))
        return "name must be a file name without '/' or spaces";
    for (struct json_iterator i = json_iterate(earlier); json_next(&i);)
        if (json_equal(json_get(i.value, "name"), json_get(p, "name")))
            return "name is already used by another provider";
    if (!is_version_of(json_string_at(p, "apiVersion"), SLICE(PLUGIN_GROUP)))
        return "apiVersion must be " PLUGIN_GROUP "v1";
    if (json_size(json_get(p, "matchImages")) == 0 || !all_are(json_get(p, "matchImages"), is_text))
        return "matchImages must be a list of at least one image pattern";
    if (duration_ms(json_get(p, "defaultCacheDuration")) < 0)
        return "defaultCacheDuration must be a duration of at least 0s, such as 12h";
    if (!all_are(json_get(p, "args"), is_text))
        return "args must be a list of strings";
    if (!all_are(json_get(p, "env"), is_variable))
        return "env must be a list of objects with a name and a value";
    return json_type(json_get(p, "tokenAttributes")) == JSON_OBJECT ? token_fault(p) : NULL;
}

static int provider_add(struct json_doc *d, const struct json *p, size_t index, struct json *providers,
                        struct err *reterr)
{
    static const struct field fields[] = {{"name", JSON_STRING},
                                          {"apiVersion", JSON_STRING},
                                          {"matchImages", JSON_ARRAY},
                                          {"args", JSON_ARRAY},
                                          {"env", JSON_ARRAY},
                                          {"defaultCacheDuration", JSON_STRING},
                                          {"tokenAttributes", JSON_OBJECT},
                                          {0}};
    const char *field = bad_field(p, fields);
    if (field != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "providers[%zu].%s: unknown field, or wrong type", index, field);
    const char *fault = provider_fault(p, providers);
    if (fault != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "providers[%zu].%s", index, fault);
    if (json_size(providers) == CREDENTIAL_PLUGINS_MAX)
        return err_set(reterr, ERR_BAD_REQUEST, "providers: at most %d are supported", CREDENTIAL_PLUGINS_MAX);
    json_append(providers, json_copy(d, p));
    return 0;
}

int credential_plugin_config_add(struct json_doc *d, struct slice text, struct json *providers, struct err *reterr)
{
    static const struct field fields[] = {
        {"apiVersion", JSON_STRING}, {"kind", JSON_STRING}, {"providers", JSON_ARRAY}, {0}};
    struct buf json = {0};
    struct json *config = NULL;
    int rv = yaml_to_json(text, &json, reterr);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&json), &config, reterr);
    buf_release(&json);
    if (rv != 0)
        return rv;
    if (!slice_is(json_string_at(config, "kind"), "CredentialProviderConfig") ||
        !is_version_of(json_string_at(config, "apiVersion"), SLICE(CONFIG_GROUP)))
        return err_set(reterr, ERR_BAD_REQUEST, "the file is not a CredentialProviderConfig of " CONFIG_GROUP "v1");
    const char *field = bad_field(config, fields);
    if (field != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "%s: unknown field, or wrong type", field);
    for (struct json_iterator i = json_iterate(json_get(config, "providers")); rv == 0 && json_next(&i);)
        rv = provider_add(d, i.value, i.position - 1, providers, reterr);
    return rv;
}

/* --- one run --- */

bool credential_plugin_matches(const struct json *provider, const char *repository)
{
    for (struct json_iterator i = json_iterate(json_get(provider, "matchImages")); json_next(&i);)
        if (credentials_match(json_string(i.value), repository))
            return true;
    return false;
}

/* False: the account lacks one of them. */
static bool annotations_copy(const struct json *keys, const struct json *account, struct json_doc *d, struct json *to)
{
    bool has_all = true;
    for (struct json_iterator i = json_iterate(keys); json_next(&i);) {
        const struct json *value = json_get_slice(json_get(account, "annotations"), json_string(i.value));
        has_all &= value != NULL;
        if (value != NULL)
            json_set_slice(d, to, json_string(i.value), json_copy(d, value));
    }
    return has_all;
}

static bool caches_by_token(const struct json *provider)
{
    return slice_is(json_string_at(provider, "tokenAttributes.cacheType"), "Token");
}

int credential_plugin_identity(const struct json *provider, const struct json *account, struct json_doc *d,
                               struct credential_identity *ret, struct err *reterr)
{
    const struct json *t = json_get(provider, "tokenAttributes");
    *ret = (struct credential_identity){0};
    if (json_type(t) != JSON_OBJECT || account == NULL)
        return json_bool_at(t, "requireServiceAccount", false) ? ERR_NOT_FOUND : 0;
    const struct slice uid = json_string_at(account, "uid"), error = json_string_at(account, "error");
    ret->annotations = json_new_object(d);
    if (uid.size > 0 &&
        !annotations_copy(json_get(t, "requiredServiceAccountAnnotationKeys"), account, d, ret->annotations))
        return ERR_NOT_FOUND;
    (void)annotations_copy(json_get(t, "optionalServiceAccountAnnotationKeys"), account, d, ret->annotations);
    ret->token =
        json_string(json_get_slice(json_get(account, "tokens"), json_string_at(t, "serviceAccountTokenAudience")));
    if (uid.size == 0 || ret->token.size == 0)
        return err_set(reterr, ERR_UNAVAILABLE, "failed to get service account%s: %s", uid.size == 0 ? "" : " token",
                       error.size == 0 ? "it was not fetched" : error.data);
    SCOPED(buf_release) struct buf text = {0};
    buf_append_slice(&text, caches_by_token(provider) ? ret->token : uid);
    json_print(ret->annotations, &text);
    tls_sha256_text(buf_slice(&text), ret->key);
    return 0;
}

int credential_plugin_check_token(const struct json *provider, const struct credential_response *r, struct slice token,
                                  struct err *reterr)
{
    for (struct json_iterator i = json_iterate(r->auth); token.size > 0 && !caches_by_token(provider) && json_next(&i);)
        if (slice_equal(json_string_at(i.value, "password"), token))
            return err_set(
                reterr, ERR_CORRUPT,
                "the plugin returned the service account token as the password, which requires cacheType Token");
    return 0;
}

void credential_plugin_request(const struct json *provider, const char *repository,
                               const struct credential_identity *identity, struct buf *out)
{
    buf_append_str(out, "{\"kind\":\"CredentialProviderRequest\",\"apiVersion\":");
    json_print(json_get(provider, "apiVersion"), out);
    buf_append_str(out, ",\"image\":");
    json_print_string(slice_str(repository), out);
    if (identity->token.size > 0) {
        buf_append_str(out, ",\"serviceAccountToken\":");
        json_print_string(identity->token, out);
    }
    if (json_size(identity->annotations) > 0) {
        buf_append_str(out, ",\"serviceAccountAnnotations\":");
        json_print(identity->annotations, out);
    }
    buf_append_str(out, "}\n");
}

int credential_plugin_response(const struct json *provider, struct slice text, struct json_doc *d,
                               struct credential_response *ret, struct err *reterr)
{
    static const char *const scopes[CREDENTIAL_SCOPES] = {"Image", "Registry", "Global"};
    struct json *response = NULL;
    if (json_parse(d, text, &response, NULL) != 0)
        return err_set(reterr, ERR_CORRUPT, "the plugin's output is not JSON");
    if (!slice_is(json_string_at(response, "kind"), "CredentialProviderResponse") ||
        !json_equal(json_get(response, "apiVersion"), json_get(provider, "apiVersion")))
        return err_set(reterr, ERR_CORRUPT, "the plugin's output is not a CredentialProviderResponse of %s",
                       json_string_at(provider, "apiVersion").data);
    const struct json *duration = json_get(response, "cacheDuration");
    if (duration == NULL || json_type(duration) == JSON_NULL)
        duration = json_get(provider, "defaultCacheDuration");
    int64_t ns;
    if (!duration_parse_ns(json_string(duration), &ns))
        return err_set(reterr, ERR_CORRUPT, "cacheDuration in the plugin's output is not a duration");
    *ret = (struct credential_response){.auth = json_get(response, "auth"), .cache_ms = MAX(ns, 0) / 1000000};
    while (ret->scope < CREDENTIAL_SCOPES && !slice_is(json_string_at(response, "cacheKeyType"), scopes[ret->scope]))
        ret->scope++;
    if (ret->scope == CREDENTIAL_SCOPES)
        return err_set(reterr, ERR_CORRUPT, "cacheKeyType in the plugin's output is not Image, Registry or Global");
    return 0;
}
