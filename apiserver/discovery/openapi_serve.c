/* Serves the OpenAPI documents. The URL of an OpenAPI 3 document has its hash, so clients may cache it forever. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/discovery/discovery.h"
#include "apiserver/discovery/discovery_extensions.h"
#include "apiserver/discovery/openapi_cache.h"
#include "apiserver/request/route.h"
#include "common/map.h"

#include <inttypes.h>
#include <stdio.h>

#define V2_PROTOBUF "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"

/* Clients use two spellings of the protobuf type. A client that accepts JSON, or sends no Accept header, gets JSON. */
static void respond_v2(struct api_request *r)
{
    struct slice accept = http_header_get(r->x->request.headers, r->x->request.header_count, "Accept");
    bool protobuf = accept_names(accept, V2_PROTOBUF) ||
                    accept_names(accept, "application/com.github.proto-openapi.spec.v2@v1.0+protobuf");
    if (!protobuf && accept.size > 0 && !accept_names(accept, "application/json") && !accept_names(accept, "*/*") &&
        !accept_names(accept, "application/*")) {
        request_fail_with(r, ERR_NOT_ACCEPTABLE,
                          "only the following media types are accepted: application/json, " V2_PROTOBUF);
        return;
    }

    const struct openapi_text *t = openapi_cache_get(r, &(struct openapi_key){SLICE(""), SLICE(""), protobuf});
    if (t != NULL)
        request_answer_tagged_bytes(r, protobuf ? V2_PROTOBUF : "application/json", t->bytes, t->hash);
}

static const struct kind *const *group_end(const struct kind *const *first)
{
    const struct kind *const *k = first;
    while (*k != NULL && strcmp((*k)->group, (*first)->group) == 0)
        k++;
    return k;
}

static bool is_first_of_version(const struct kind *const *first, const struct kind *const *k)
{
    for (const struct kind *const *i = first; i != k; i++)
        if (*(*i)->plural != '\0' && strcmp((*i)->version, (*k)->version) == 0)
            return false;
    return *(*k)->plural != '\0';
}

/* Requests for these documents are proxied to the aggregated servers (extensions_find). */
static void add_extensions(struct api_request *r, struct buf *out)
{
    const struct extension *list[EXTENSIONS_MAX];
    struct json *index = NULL;
    size_t n = extensions_list(r->api, list);
    if (n == 0 || json_parse(r->doc, buf_slice(out), &index, NULL) != 0) /* we have printed it */
        return;
    extensions_into_openapi(r->doc, index, list, n);
    buf_reset(out);
    json_print(index, out);
    buf_append_char(out, '\n');
}

/* False: the request waits for a document of built-in kinds, whose hash is that of its content. */
static bool add_version(struct api_request *r, const struct kind *const *first, struct buf *out)
{
    const struct kind *k = *first;
    uint64_t hash = openapi_definitions_hash(first);
    if (hash == 0) {
        const struct openapi_key key = {slice_str(k->group), slice_str(k->version), false};
        const struct openapi_text *t = openapi_cache_get(r, &key);
        if (t == NULL)
            return false;
        hash = t->hash;
    }

    SCOPED_TEXT char *path = mem_printf("%s%s/%s", *k->group == '\0' ? "api" : "apis/", k->group, k->version);
    buf_printf(out, "%s\"%s\":{\"serverRelativeURL\":\"/openapi/v3/%s?hash=%016" PRIX64 "\"}",
               out->data[out->size - 1] == '{' ? "" : ",", path, path, hash);
    return true;
}

static bool add_versions(struct api_request *r, struct buf *out)
{
    for (const struct kind *const *first = registry_kinds(r->api->registry), *const *end; *first != NULL; first = end) {
        end = group_end(first);
        for (const struct kind *const *k = first; k != end; k++)
            if (is_first_of_version(first, k) && !add_version(r, k, out))
                return false;
    }
    return true;
}

static void respond_index(struct api_request *r)
{
    SCOPED(buf_release) struct buf out = {0};
    buf_append_str(&out, "{\"paths\":{");
    if (add_versions(r, &out)) {
        buf_append_str(&out, "}}\n");
        add_extensions(r, &out);
        request_answer_tagged(r, "application/json", buf_slice(&out), hash_bytes(buf_slice(&out)));
    }
}

#define V3_PROTOBUF "application/com.github.proto-openapi.spec.v3.v1.0+protobuf"

static const char *v3_type(bool protobuf) { return protobuf ? V3_PROTOBUF : "application/json"; }
static uint64_t v3_tag(uint64_t hash, bool protobuf) { return protobuf ? ~hash : hash; }

/* A document that is requested with its hash may be cached for a year. A wrong hash is redirected to the right one,
 * and the result is then true. Without a hash, the client must revalidate. */
static bool redirects(struct api_request *r, struct slice path, uint64_t right)
{
    char hash[17];
    struct buf requested = {0};
    (void)snprintf(hash, sizeof hash, "%016" PRIX64, right); /* fits */
    const bool given = request_query(r, "hash", &requested) && requested.size > 0;
    const bool is_wrong = given && strcmp(requested.data, hash) != 0;
    buf_release(&requested);
    r->cache.control = given && !is_wrong ? "public, max-age=31536000, immutable" : NULL;
    if (!is_wrong)
        return false;

    SCOPED_TEXT char *location = mem_printf("%.*s?hash=%s", SLICE_ARGS(path), hash);
    r->cache.location = location;
    request_answer(r, 301, "text/plain; charset=utf-8", SLICE(""));
    return true;
}

static void respond_v3(struct api_request *r, struct slice path, const struct kind *const *first)
{
    struct slice accept = http_header_get(r->x->request.headers, r->x->request.header_count, "Accept");
    const bool protobuf = accept_names(accept, V3_PROTOBUF) ||
                          accept_names(accept, "application/com.github.proto-openapi.spec.v3@v1.0+protobuf");
    const uint64_t hash = openapi_definitions_hash(first); /* if it is known, only a 200 needs the document */
    if (hash != 0 &&
        (redirects(r, path, hash) || request_answer_if_unchanged(r, v3_type(protobuf), v3_tag(hash, protobuf))))
        return;

    r->cache.control = NULL; /* the request may fail while it waits, which no client must cache */
    const struct openapi_key key = {slice_str((*first)->group), slice_str((*first)->version), protobuf};
    const struct openapi_text *t = openapi_cache_get(r, &key);
    if (t != NULL && !redirects(r, path, t->hash))
        request_answer_tagged_bytes(r, v3_type(t->protobuf), t->bytes, v3_tag(t->hash, t->protobuf));
}

/* `name`: "apis/apps/v1" */
static bool respond_version(struct api_request *r, struct slice path, struct slice name)
{
    const bool core = slice_has_prefix(name, SLICE("api/"));
    struct slice version = name;
    const struct slice root = slice_cut(&version, '/'), group = core ? SLICE("") : slice_cut(&version, '/');
    if (!core && (!slice_is(root, "apis") || group.size == 0))
        return false;

    const struct kind *const *first = openapi_version_find(r->api->registry, group, version);
    if (first != NULL)
        respond_v3(r, path, first);
    return first != NULL;
}

bool openapi_answer(struct api_request *r, struct slice path)
{
    struct slice v3 = SLICE("/openapi/v3/");
    if (slice_is(path, "/openapi/v2")) {
        respond_v2(r);
        return true;
    }
    if (slice_is(path, "/openapi/v3")) {
        respond_index(r);
        return true;
    }
    return slice_has_prefix(path, v3) && respond_version(r, path, slice_from(path, v3.size));
}
