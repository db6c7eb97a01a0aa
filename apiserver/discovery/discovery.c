/* What every client asks before it can ask anything: groups, resources, version, metrics (openapi_serve.c: schemas).
 * All of it is read off the registry of kinds, and what aggregated servers have told (discovery_extensions.h). */
#include "common/base.h"

#include "apiserver/discovery/discovery.h"
#include "apiserver/cluster/cluster.h"
#include "apiserver/cluster/health.h"
#include "apiserver/discovery/discovery_extensions.h"
#include "apiserver/discovery/scrape.h"
#include "common/kube/fields.h"
#include "common/kube/version.h"
#include "apiserver/flow/flow.h"
#include "apiserver/request/request.h"
#include "common/crypto/sha256.h"
#include "common/encoding/base64.h"
#include "common/crypto/jwt.h"
#include "common/map.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>


static void string_list(const char *name, const char *const *list, struct buf *out)
{
    if (list == NULL)
        return;
    buf_printf(out, ",\"%s\":[", name);
    for (size_t i = 0; list[i] != NULL; i++)
        buf_printf(out, "%s\"%s\"", i == 0 ? "" : ",", list[i]);
    buf_append_char(out, ']');
}

static void verbs_list(const char *verbs, struct buf *out)
{
    struct slice rest = slice_str(verbs);
    const char *comma = "";
    buf_append_str(out, "\"verbs\":[");
    while (rest.size > 0) {
        struct slice verb = slice_cut(&rest, ',');
        buf_printf(out, "%s\"%.*s\"", comma, SLICE_ARGS(verb));
        comma = ",";
    }
    buf_append_char(out, ']');
}

static bool is_served(const struct kind *k) { return *k->plural != '\0'; }

/* Tells clients whether two versions are stored as one; to them it is opaque. The value is
 * Kubernetes', so that it survives a migration of the cluster. */
static void storage_hash(const struct kind *k, struct buf *out)
{
    const struct kind *stored = kinds_stored(k);
    struct buf name = {0};
    if (k->never_stored)
        return;
    buf_printf(&name, "%s/%s/%s", stored->group, stored->version, stored->name);
    uint8_t hash[SHA256_SIZE];
    struct sha256 *sum = sha256_new();
    sha256_add(sum, buf_slice(&name));
    sha256_end(sum, hash);
    buf_append_str(out, ",\"storageVersionHash\":\"");
    base64_append(out, slice_of((const char *)hash, 8));
    buf_append_char(out, '"');
    buf_release(&name);
}

static void legacy_resource(const struct kind *k, struct buf *out)
{
    const char *namespaced = k->namespaced ? "true" : "false";
    buf_printf(out, "{\"name\":\"%s\",\"singularName\":\"%s\",\"namespaced\":%s,\"kind\":\"%s\",", k->plural,
               k->singular, namespaced, k->name);
    verbs_list(k->verbs, out);
    string_list("shortNames", k->short_names, out);
    string_list("categories", k->categories, out);
    storage_hash(k, out);
    buf_append_char(out, '}');
    for (const struct subresource *s = k->subresources; s != NULL && s->name != NULL; s++) {
        buf_printf(out, ",{\"name\":\"%s/%s\",\"singularName\":\"\",\"namespaced\":%s,", k->plural, s->name,
                   namespaced);
        if (strcmp(s->group, k->group) != 0 || strcmp(s->version, k->version) != 0)
            buf_printf(out, "\"group\":\"%s\",\"version\":\"%s\",", s->group, s->version);
        buf_printf(out, "\"kind\":\"%s\",", s->kind);
        verbs_list(s->verbs, out);
        buf_append_char(out, '}');
    }
}

static const struct kind *const *served(const struct api_request *r) { return registry_kinds(r->api->registry); }

/* Kinds of a group stand together; the first that is served stands for it. */
static bool is_same_group(const struct kind *a, const struct kind *b) { return b != NULL && strcmp(a->group, b->group) == 0; }

static const struct kind *const *first_served(const struct kind *const *k)
{
    while (*k != NULL && !is_served(*k))
        k++;
    return *k == NULL ? NULL : k;
}

/* The group behind that of `k`; NULL: it was the last. */
static const struct kind *const *next_group(const struct kind *const *k)
{
    const struct kind *const *next = k;
    while (is_same_group(*k, *next))
        next++;
    return first_served(next);
}

/* The first kind of each version of the group that `first` stands for; versions are preferred in the order of the table. */
static bool is_first_of_version(const struct kind *const *first, const struct kind *const *k)
{
    for (const struct kind *const *i = first; i != k; i++)
        if (is_served(*i) && strcmp((*i)->version, (*k)->version) == 0)
            return false;
    return is_served(*k);
}

static bool resource_list(const struct api_request *r, struct slice group, struct slice version, struct buf *out)
{
    bool any = false;
    buf_printf(out,
               "{\"kind\":\"APIResourceList\",\"apiVersion\":\"v1\",\"groupVersion\":\"%.*s%s%.*s\",\"resources\":[",
               SLICE_ARGS(group), group.size > 0 ? "/" : "", SLICE_ARGS(version));
    for (const struct kind *const *k = served(r); *k != NULL; k++) {
        if (!is_served(*k) || !slice_is(group, (*k)->group) || !slice_is(version, (*k)->version))
            continue;
        if (any)
            buf_append_char(out, ',');
        legacy_resource(*k, out);
        any = true;
    }
    buf_append_str(out, "]}\n");
    return any;
}

static void group_version(const struct kind *k, struct buf *out)
{
    buf_printf(out, "{\"groupVersion\":\"%s/%s\",\"version\":\"%s\"}", k->group, k->version, k->version);
}

static void group_object(const struct kind *const *first, bool alone, struct buf *out)
{
    const char *comma = "";
    buf_printf(out, "{%s\"name\":\"%s\",\"versions\":[", alone ? "\"kind\":\"APIGroup\",\"apiVersion\":\"v1\"," : "",
               (*first)->group);
    for (const struct kind *const *k = first; is_same_group(*first, *k); k++) {
        if (!is_first_of_version(first, k))
            continue;
        buf_append_str(out, comma);
        group_version(*k, out);
        comma = ",";
    }
    buf_append_str(out, "],\"preferredVersion\":");
    group_version(*first, out);
    buf_append_char(out, '}');
}

static void group_list(const struct api_request *r, struct buf *out)
{
    const char *comma = "";
    buf_append_str(out, "{\"kind\":\"APIGroupList\",\"apiVersion\":\"v1\",\"groups\":[");
    for (const struct kind *const *k = first_served(served(r)); k != NULL; k = next_group(k)) {
        if (*(*k)->group == '\0')
            continue;
        buf_append_str(out, comma);
        group_object(k, false, out);
        comma = ",";
    }
    buf_append_str(out, "]}\n");
}

static void response_kind(const char *group, const char *version, const char *kind, struct buf *out)
{
    buf_printf(out, "\"responseKind\":{\"group\":\"%s\",\"version\":\"%s\",\"kind\":\"%s\"}", group, version, kind);
}

static void aggregated_resource(const struct kind *k, struct buf *out)
{
    buf_printf(out, "{\"resource\":\"%s\",", k->plural);
    response_kind(k->group, k->version, k->name, out);
    buf_printf(out, ",\"scope\":\"%s\",\"singularResource\":\"%s\",", k->namespaced ? "Namespaced" : "Cluster",
               k->singular);
    verbs_list(k->verbs, out);
    string_list("shortNames", k->short_names, out);
    string_list("categories", k->categories, out);
    if (k->subresources != NULL) {
        buf_append_str(out, ",\"subresources\":[");
        for (const struct subresource *s = k->subresources; s->name != NULL; s++) {
            buf_printf(out, "%s{\"subresource\":\"%s\",", s == k->subresources ? "" : ",", s->name);
            response_kind(s->group, s->version, s->kind, out);
            buf_append_char(out, ',');
            verbs_list(s->verbs, out);
            buf_append_char(out, '}');
        }
        buf_append_char(out, ']');
    }
    buf_append_char(out, '}');
}

static void aggregated_version(const struct kind *const *first, const struct kind *of, struct buf *out)
{
    const char *comma = "";
    buf_printf(out, "{\"version\":\"%s\",\"freshness\":\"Current\",\"resources\":[", of->version);
    for (const struct kind *const *k = first; is_same_group(of, *k); k++) {
        if (!is_served(*k) || strcmp((*k)->version, of->version) != 0)
            continue;
        buf_append_str(out, comma);
        aggregated_resource(*k, out);
        comma = ",";
    }
    buf_append_str(out, "]}");
}

static void aggregated_group(const struct kind *const *first, struct buf *out)
{
    const char *comma = "";
    if (*(*first)->group == '\0')
        buf_append_str(out, "{\"metadata\":{},");
    else
        buf_printf(out, "{\"metadata\":{\"name\":\"%s\"},", (*first)->group);
    buf_append_str(out, "\"versions\":[");
    for (const struct kind *const *k = first; is_same_group(*first, *k); k++) {
        if (!is_first_of_version(first, k))
            continue;
        buf_append_str(out, comma);
        aggregated_version(first, *k, out);
        comma = ",";
    }
    buf_append_str(out, "]}");
}

static void aggregated(const struct api_request *r, bool core, const char *version, struct buf *out)
{
    const char *comma = "";
    buf_printf(
        out,
        "{\"kind\":\"APIGroupDiscoveryList\",\"apiVersion\":\"apidiscovery.k8s.io/%s\",\"metadata\":{},\"items\":[",
        version);
    for (const struct kind *const *k = first_served(served(r)); k != NULL; k = next_group(k)) {
        if ((*(*k)->group == '\0') != core)
            continue;
        buf_append_str(out, comma);
        aggregated_group(k, out);
        comma = ",";
    }
    buf_append_str(out, "]}\n");
}

static void core_versions(const struct api_request *r, struct buf *out)
{
    buf_append_str(out, "{\"kind\":\"APIVersions\",\"versions\":[\"v1\"],\"serverAddressByClientCIDRs\":[");
    if (r->api->advertise != NULL) {
        buf_append_str(out, "{\"clientCIDR\":\"0.0.0.0/0\",\"serverAddress\":");
        json_print_string(slice_str(r->api->advertise), out);
        buf_append_char(out, '}');
    }
    buf_append_str(out, "]}\n");
}

/* A document of our own kinds, with what others serve. Without others, which is mostly so, it stays as it is. */
static void add_extensions(struct api_request *r,
                           void (*into)(struct json_doc *, struct json *, const struct extension *const *, size_t), struct buf *out)
{
    const struct extension *list[EXTENSIONS_MAX];
    size_t n = extensions_list(r->api, list);
    struct json *document = NULL;
    if (n == 0 || json_parse(r->doc, buf_slice(out), &document, NULL) != 0) /* we have printed it */
        return;
    into(r->doc, document, list, n);
    buf_reset(out);
    json_print(document, out);
    buf_append_char(out, '\n');
}

static void answer_root(struct api_request *r, bool core)
{
    const struct http_request *q = &r->x->request;
    const char *version;
    struct buf out = {0};
    if (accept_aggregated(http_header_get(q->headers, q->header_count, "Accept"), &version)) {
        char type[96] = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
        if (strcmp(version, "v2beta1") == 0)
            memcpy(type, "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList",
                   sizeof "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList");
        aggregated(r, core, version, &out);
        if (!core)
            add_extensions(r, extensions_into_aggregated, &out);
        request_answer_tagged(r, type, buf_slice(&out), hash_bytes(buf_slice(&out)));
    } else {
        if (core)
            core_versions(r, &out);
        else
            group_list(r, &out);
        if (!core)
            add_extensions(r, extensions_into_groups, &out);
        request_answer(r, 200, "application/json", buf_slice(&out));
    }
    buf_release(&out);
}

/* A group in which another server has a version: as the list of groups has it. */
static bool answer_extended_group(struct api_request *r, struct slice group)
{
    const struct extension *list[EXTENSIONS_MAX];
    struct json *document = NULL;
    struct buf out = {0};
    size_t n = extensions_list(r->api, list), at = 0;
    while (at < n && !slice_equal(list[at]->group, group))
        at++;
    if (at == n)
        return false;
    group_list(r, &out);
    add_extensions(r, extensions_into_groups, &out);
    (void)json_parse(r->doc, buf_slice(&out), &document, NULL); /* we have printed it */
    struct json_iterator i = json_iterate(json_get(document, "groups"));
    while (json_next(&i)) {
        if (!slice_equal(json_string_at(i.value, "name"), group))
            continue;
        json_set_str(r->doc, i.value, "kind", "APIGroup");
        json_set_str(r->doc, i.value, "apiVersion", "v1");
        buf_reset(&out);
        json_print(i.value, &out);
        break;
    }
    request_answer(r, 200, "application/json", buf_slice(&out));
    buf_release(&out);
    return true;
}

static bool answer_group(struct api_request *r, struct slice group)
{
    if (answer_extended_group(r, group))
        return true;
    for (const struct kind *const *k = served(r); *k != NULL; k++) {
        if (!is_served(*k) || group.size == 0 || !slice_is(group, (*k)->group))
            continue;
        struct buf out = {0};
        group_object(k, true, &out);
        request_answer(r, 200, "application/json", buf_slice(&out));
        buf_release(&out);
        return true;
    }
    return false;
}

static bool answer_resources(struct api_request *r, struct slice group, struct slice version)
{
    struct buf out = {0};
    bool any = resource_list(r, group, version, &out);
    if (any)
        request_answer(r, 200, "application/json", buf_slice(&out));
    buf_release(&out);
    return any;
}

#ifdef __aarch64__
#define ARCHITECTURE "arm64"
#else
#define ARCHITECTURE "amd64"
#endif

static void answer_version(struct api_request *r)
{
    const unsigned minor = r->api->release.held_at != 0 ? r->api->release.held_at : KUBE_MINOR_NUMBER;
    char *text = mem_printf("{\"major\":\"" KUBE_MAJOR "\",\"minor\":\"" KUBE_MINOR "\",\"emulationMajor\":\"" KUBE_MAJOR
                            "\",\"emulationMinor\":\"%u\",\"minCompatibilityMajor\":\"" KUBE_MAJOR
                            "\",\"minCompatibilityMinor\":\"%u\",\"gitVersion\":\"" KUBE_VERSION
                            "\",\"gitCommit\":\"\",\"gitTreeState\":\"clean\",\"buildDate\":\"1970-01-01T00:00:00Z\","
                            "\"goVersion\":\"none\",\"compiler\":\"gcc\",\"platform\":\"linux/" ARCHITECTURE "\"}\n",
                            minor, minor - 1);
    request_answer(r, 200, "application/json", slice_str(text));
    mem_free(text);
}

/* Where others find the key that proves tokens of service accounts (OpenID Connect Discovery 1.0, section 4.2). */
static void answer_issuer(struct api_request *r)
{
    struct slice issuers = slice_str(r->api->issuer), issuer = slice_cut(&issuers, ',');
    struct json_doc *d = r->doc;
    struct json *o = json_new_object(d), *list;
    struct buf out = {0}, keys = {0};
    buf_printf(&keys, "%.*s/openid/v1/jwks", (int)(issuer.size - slice_has_suffix(issuer, SLICE("/"))), issuer.data);
    json_set_string(d, o, "issuer", issuer);
    json_set_string(d, o, "jwks_uri", r->api->jwks_uri != NULL ? slice_str(r->api->jwks_uri) : buf_slice(&keys));
    json_set(d, o, "response_types_supported", list = json_new_array(d));
    json_append(list, json_new_str(d, "id_token"));
    json_set(d, o, "subject_types_supported", list = json_new_array(d));
    json_append(list, json_new_str(d, "public"));
    json_set(d, o, "id_token_signing_alg_values_supported", list = json_new_array(d));
    for (const struct jwt_key *k = r->api->token_key; k != NULL; k = jwt_key_next(k))
        if (!json_has(list, jwt_key_algorithm(k)))
            json_append(list, json_new_str(d, jwt_key_algorithm(k)));
    json_print(o, &out);
    r->cache.control = "public, max-age=3600";
    request_answer(r, 200, "application/json", buf_slice(&out));
    buf_release(&keys);
    buf_release(&out);
}

static void answer_keys(struct api_request *r)
{
    struct buf out = {0};
    struct err why;
    buf_append_str(&out, "{\"keys\":[");
    int code = 0;
    for (const struct jwt_key *k = r->api->token_key; code == 0 && k != NULL; k = jwt_key_next(k)) {
        buf_append_str(&out, k == r->api->token_key ? "" : ",");
        code = jwt_key_public(k, &out, &why);
    }
    buf_append_str(&out, "]}");
    r->cache.control = "public, max-age=3600";
    if (code != 0)
        request_fail_with(r, code, "%s", why.message);
    else
        request_answer(r, 200, "application/jwk-set+json", buf_slice(&out));
    buf_release(&out);
}

static void list_paths(struct api_request *r)
{
    struct buf out = {0};
    buf_append_str(&out, "{\"paths\":[\"/.well-known/openid-configuration\",\"/api\",\"/api/v1\",\"/apis\"");
    for (const struct kind *const *first = first_served(served(r)); first != NULL; first = next_group(first)) {
        if (*(*first)->group == '\0')
            continue;
        buf_printf(&out, ",\"/apis/%s\"", (*first)->group);
        for (const struct kind *const *k = first; is_same_group(*first, *k); k++)
            if (is_first_of_version(first, k))
                buf_printf(&out, ",\"/apis/%s/%s\"", (*k)->group, (*k)->version);
    }
    buf_append_str(&out, ",\"/healthz\",\"/livez\",\"/metrics\",\"/openapi/v2\",\"/openapi/v3\",\"/openid/v1/jwks\",\"/readyz\",\"/ui\","
                         "\"/version\"]}\n");
    request_answer(r, 200, "application/json", buf_slice(&out));
    buf_release(&out);
}

#define FLOW_TABLES "/debug/api_priority_and_fairness/"

static bool answer_flow_table(struct api_request *r, struct slice path)
{
    struct buf out = {0}, details = {0};
    (void)request_query(r, "includeRequestDetails", &details); /* absent is empty */
    bool known = flow_dump(r->api->flow, slice_from(path, strlen(FLOW_TABLES)), details.size > 0, &out);
    if (known)
        request_answer(r, 200, "text/plain; charset=utf-8", buf_slice(&out));
    buf_release(&details);
    buf_release(&out);
    return known;
}

static bool answer_groups(struct api_request *r, struct slice path)
{
    const struct slice accept = http_header_get(r->x->request.headers, r->x->request.header_count, "Accept");
    r->accept.yaml = accept_names(accept, "application/yaml") && !accept_names(accept, "application/json");
    struct slice rest = path;
    (void)slice_cut(&rest, '/'); /* the leading one */
    struct slice root = slice_cut(&rest, '/');
    if (slice_is(root, "api")) {
        struct slice version = rest;
        if (version.size > 0)
            return answer_resources(r, SLICE(""), version);
        answer_root(r, true);
        return true;
    }
    if (!slice_is(root, "apis"))
        return false;
    if (rest.size == 0) {
        answer_root(r, false);
        return true;
    }
    struct slice group = slice_cut(&rest, '/');
    return rest.size == 0 ? answer_group(r, group) : answer_resources(r, group, rest);
}

bool discovery_answer(struct api_request *r)
{
    struct slice path = r->x->request.path;
    if (r->route.verb != ROUTE_GET)
        return false;
    if (path.size > 1 && path.data[path.size - 1] == '/')
        path.size--;
    if (health_answer(r, path))
        return true;
    if (slice_is(path, "/version"))
        answer_version(r);
    else if (slice_is(path, "/metrics"))
        scrape_begin(r);
    else if (slice_has_prefix(path, SLICE(FLOW_TABLES)))
        return answer_flow_table(r, path);
    else if (slice_is(path, "/"))
        list_paths(r);
    else if (r->api->token_key != NULL && slice_is(path, "/.well-known/openid-configuration"))
        answer_issuer(r);
    else if (r->api->token_key != NULL && slice_is(path, "/openid/v1/jwks"))
        answer_keys(r);
    else if (slice_has_prefix(path, SLICE("/openapi/")))
        return openapi_answer(r, path);
    else
        return answer_groups(r, path);
    return true;
}
