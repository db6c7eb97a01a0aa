/* Serves the OpenAPI documents. They are built from the tables once, one per event-loop iteration, and kept as
 * shared bytes. The URL of an OpenAPI 3 document has its content hash, so clients may cache it forever. OpenAPI 2 is
 * built at the first request, because only clients up to 1.28 and client generators use it. */
#include "common/base.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/discovery/discovery.h"
#include "apiserver/discovery/discovery_extensions.h"
#include "apiserver/discovery/openapi.h"
#include "apiserver/request/request.h"
#include "apiserver/request/route.h"
#include "common/map.h"
#include "common/mem.h"

#include <inttypes.h>
#include <stdio.h>

#define DOCUMENTS_MAX 128
#define WARM_DELAY_MS 1000 /* so that startup work runs first */
#define WARM_PAUSE_MS 10

struct document {
    const struct kind *first; /* the first kind of its group version */
    char path[128];           /* below /openapi/v3/: "apis/apps/v1" */
    struct bytes *bytes;      /* NULL: not made yet */
    uint64_t hash;
};

struct openapi_cache {
    struct env *env;
    struct timer warm;
    struct document documents[DOCUMENTS_MAX];
    size_t count;
    struct document v2_json, v2_protobuf;
    uint64_t v2_of; /* the v2_sources that they were built from */
};

static void document_path(const struct kind *k, struct buf *out)
{
    buf_reset(out);
    buf_printf(out, "%s%s/%s", *k->group == '\0' ? "api" : "apis/", k->group, k->version);
}

static void document_make(struct document *d)
{
    struct buf out = {0};
    if (d->bytes != NULL)
        return;
    openapi_document(kinds_all(), d->first->group, d->first->version, &out);
    d->bytes = bytes_new(buf_slice(&out));
    d->hash = hash_bytes(buf_slice(&out));
    buf_release(&out);
}

static void warm_fire(struct timer *t)
{
    struct openapi_cache *c = container_of(t, struct openapi_cache, warm);
    for (size_t i = 0; i < c->count; i++) {
        if (c->documents[i].bytes != NULL)
            continue;
        document_make(&c->documents[i]);
        loop_timer_start(&c->env->loop, &c->warm, WARM_PAUSE_MS);
        return;
    }
}

static void add_document(struct openapi_cache *c, const struct kind *k)
{
    struct document d = {.first = k};
    struct buf path = {0};
    document_path(k, &path);
    (void)snprintf(d.path, sizeof d.path, "%s", path.data); /* those of built-in kinds are short */
    buf_release(&path);
    for (size_t i = 0; i < c->count; i++) {
        if (strcmp(c->documents[i].path, d.path) == 0)
            return;
    }
    ASSERT(c->count < DOCUMENTS_MAX);
    c->documents[c->count++] = d;
}

struct openapi_cache *openapi_cache_new(struct env *env)
{
    struct openapi_cache *c = NEW(struct openapi_cache);
    c->env = env;
    timer_init(&c->warm, warm_fire);
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++) {
        if (*(*k)->plural != '\0')
            add_document(c, *k);
    }
    loop_timer_start(&env->loop, &c->warm, WARM_DELAY_MS);
    return c;
}

void openapi_cache_free(struct openapi_cache *c)
{
    if (c == NULL)
        return;
    loop_timer_stop(&c->env->loop, &c->warm);
    for (size_t i = 0; i < c->count; i++)
        bytes_unref(c->documents[i].bytes);
    bytes_unref(c->v2_json.bytes);
    bytes_unref(c->v2_protobuf.bytes);
    mem_free(c);
}

/* A hash that changes when a kind or an aggregated server is added, removed or changed. */
static uint64_t v2_sources(const struct apiserver *a)
{
    const struct extension *list[EXTENSIONS_MAX];
    size_t n = extensions_list(a, list);
    uint64_t sources = registry_changes(a->registry);
    for (size_t i = 0; i < n; i++)
        sources = sources * 31 + (hash_bytes(slice_str(list[i]->name)) ^ list[i]->openapi_v2_hash);
    return sources;
}

static void make_v2(const struct apiserver *a, struct document *d, bool protobuf)
{
    const struct extension *list[EXTENSIONS_MAX];
    struct json_doc *doc = json_doc_new();
    struct json *all = openapi_v2(registry_kinds(a->registry), doc);
    struct buf out = {0};
    extensions_into_openapi_v2(doc, all, list, extensions_list(a, list));
    if (protobuf)
        openapi_v2_protobuf(all, &out);
    else
        json_print(all, &out);
    d->bytes = bytes_new(buf_slice(&out));
    d->hash = hash_bytes(buf_slice(&out));
    buf_release(&out);
    json_doc_free(doc);
}

#define V2_PROTOBUF "application/com.github.proto-openapi.spec.v2.v1.0+protobuf"

/* Clients use two spellings of the protobuf type. A client that accepts JSON, or sends no Accept header, gets JSON. */
static void respond_v2(struct api_request *r)
{
    struct openapi_cache *c = r->api->openapi;
    struct slice accept = http_header_get(r->x->request.headers, r->x->request.header_count, "Accept");
    bool protobuf = accept_names(accept, V2_PROTOBUF) ||
                    accept_names(accept, "application/com.github.proto-openapi.spec.v2@v1.0+protobuf");
    struct document *d = protobuf ? &c->v2_protobuf : &c->v2_json;
    if (!protobuf && accept.size > 0 && !accept_names(accept, "application/json") && !accept_names(accept, "*/*") &&
        !accept_names(accept, "application/*")) {
        request_fail_with(r, ERR_NOT_ACCEPTABLE,
                          "only the following media types are accepted: application/json, " V2_PROTOBUF);
        return;
    }
    uint64_t sources = v2_sources(r->api);
    if (c->v2_of != sources) {
        bytes_unref(c->v2_json.bytes);
        bytes_unref(c->v2_protobuf.bytes);
        c->v2_json.bytes = c->v2_protobuf.bytes = NULL;
        c->v2_of = sources;
    }
    if (d->bytes == NULL)
        make_v2(r->api, d, protobuf);
    request_answer_tagged(r, protobuf ? V2_PROTOBUF : "application/json", bytes_slice(d->bytes), d->hash);
}

static struct document *document_at(struct openapi_cache *c, struct slice path)
{
    for (size_t i = 0; i < c->count; i++)
        if (slice_is(path, c->documents[i].path))
            return &c->documents[i];
    return NULL;
}

/* A hash of the CRDs in a group version; 0 if it has only built-in kinds. There may be a thousand such versions, so
 * their documents are built for each request and not kept. */
static uint64_t definitions_hash(const struct kind *const *first, const struct kind *const *end)
{
    uint64_t hash = 0;
    for (const struct kind *const *k = first; k != end; k++)
        if (strcmp((*k)->version, (*first)->version) == 0)
            hash = hash * 31 + (*k)->definition;
    return hash;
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

static void respond_index(struct api_request *r)
{
    struct buf out = {0}, path = {0};
    const char *comma = "";
    buf_append_str(&out, "{\"paths\":{");
    for (const struct kind *const *first = registry_kinds(r->api->registry), *const *end; *first != NULL; first = end) {
        end = group_end(first);
        for (const struct kind *const *k = first; k != end; k++) {
            if (!is_first_of_version(first, k))
                continue;
            uint64_t hash = definitions_hash(k, end);
            document_path(*k, &path);
            struct document *d = document_at(r->api->openapi, buf_slice(&path));
            if (hash == 0) {
                document_make(d);
                hash = d->hash;
            }
            buf_printf(&out, "%s\"%s\":{\"serverRelativeURL\":\"/openapi/v3/%s?hash=%016" PRIX64 "\"}", comma,
                       path.data, path.data, hash);
            comma = ",";
        }
    }
    buf_append_str(&out, "}}\n");
    add_extensions(r, &out);
    request_answer_tagged(r, "application/json", buf_slice(&out), hash_bytes(buf_slice(&out)));
    buf_release(&out);
    buf_release(&path);
}

#define V3_PROTOBUF "application/com.github.proto-openapi.spec.v3.v1.0+protobuf"

/* Few clients want protobuf, so it is not kept. */
static void respond_v3(struct api_request *r, const struct document *d)
{
    struct slice accept = http_header_get(r->x->request.headers, r->x->request.header_count, "Accept");
    const bool protobuf = accept_names(accept, V3_PROTOBUF) ||
                          accept_names(accept, "application/com.github.proto-openapi.spec.v3@v1.0+protobuf");
    struct json *document = NULL;
    struct buf out = {0};
    if (!protobuf || json_parse(r->doc, bytes_slice(d->bytes), &document, NULL) != 0) { /* too deep a CRD */
        request_answer_tagged(r, "application/json", bytes_slice(d->bytes), d->hash);
        return;
    }
    openapi_v3_protobuf(document, &out);
    request_answer_tagged(r, V3_PROTOBUF, buf_slice(&out), ~d->hash);
    buf_release(&out);
}

/* A document that is requested with its content hash may be cached for a year. A wrong hash is redirected to the
 * right one. Without a hash, the client must revalidate. */
static void respond_document(struct api_request *r, struct slice path, const struct document *d)
{
    char hash[17];
    struct buf requested = {0}, location = {0};
    (void)snprintf(hash, sizeof hash, "%016" PRIX64, d->hash); /* fits */
    bool given = request_query(r, "hash", &requested) && requested.size > 0;
    if (given && strcmp(requested.data, hash) != 0) {
        buf_printf(&location, "%.*s?hash=%s", SLICE_ARGS(path), hash);
        r->cache.location = location.data;
        request_answer(r, 301, "text/plain; charset=utf-8", SLICE(""));
    } else {
        r->cache.control = given ? "public, max-age=31536000, immutable" : NULL;
        respond_v3(r, d);
    }
    buf_release(&requested);
    buf_release(&location);
}

/* `name`: "apis/apps/v1" */
static bool respond_version(struct api_request *r, struct slice path, struct slice name)
{
    struct buf out = {0};
    const struct kind *const *k = registry_kinds(r->api->registry);
    bool found = false;
    const bool core = slice_has_prefix(name, SLICE("api/"));
    struct slice version = name;
    const struct slice root = slice_cut(&version, '/'), group = core ? SLICE("") : slice_cut(&version, '/');
    if (!core && (!slice_is(root, "apis") || group.size == 0))
        return false;
    for (; *k != NULL && !found; k += found ? 0 : 1)
        found = slice_is(group, (*k)->group) && slice_is(version, (*k)->version) && *(*k)->plural != '\0';
    uint64_t hash = found ? definitions_hash(k, group_end(k)) : 0;
    struct document *d = found && hash == 0 ? document_at(r->api->openapi, name) : NULL, made = {.hash = hash};
    if (hash != 0) {
        openapi_document(registry_kinds(r->api->registry), (*k)->group, (*k)->version, &out);
        made.bytes = bytes_new(buf_slice(&out));
        respond_document(r, path, &made);
        bytes_unref(made.bytes);
    } else if (d != NULL) {
        document_make(d);
        respond_document(r, path, d);
    }
    buf_release(&out);
    return found;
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
