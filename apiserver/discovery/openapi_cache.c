/* Keeps the OpenAPI documents. A worker builds each at its first request, and again after its sources have changed.
 *
 *   absent or outdated ──a request's job starts──▶ building ──the job ends──▶ kept
 *
 * Further requests wait for that job, so that one document never occupies two workers. */
#include "common/base.h"

#include "apiserver/discovery/openapi_cache.h"

#include "apiserver/cluster/cluster.h"
#include "apiserver/discovery/discovery.h"
#include "apiserver/discovery/discovery_extensions.h"
#include "apiserver/discovery/openapi.h"
#include "common/map.h"
#include "common/mem.h"

/* For the OpenAPI 3 documents that are not permanent, because CRDs may have a thousand versions. */
#define RECENT_BYTES_MAX (16 * 1024 * 1024)

struct document {
    char *name;
    struct openapi_text text; /* without bytes while it is being built */
    uint64_t sources, build;  /* build: the number of the build that has made it */
    struct list waiting;      /* requests, by answer_wait */
    struct list link;         /* entry in `recent`, unless it is permanent or being built */
};

struct openapi_cache {
    struct map documents; /* by name */
    struct list recent;   /* the least recently used first */
    size_t recent_bytes;
    uint64_t builds;
};

/* The data of a job. CRDs and aggregated servers may change while it runs, so it holds references to what it reads. */
struct build {
    struct openapi_cache *cache;
    struct document *document; /* NULL: it has not started, or has nothing to do */
    char *group, *version;
    bool protobuf;
    uint64_t sources;
    const struct kind **kinds;
    struct custom_kinds **definitions; /* NULL-terminated */
    struct extension *extensions;      /* only their names and OpenAPI 2 documents */
    size_t extension_count;
    struct openapi_text text;
};

struct openapi_cache *openapi_cache_new(void)
{
    struct openapi_cache *c = NEW(struct openapi_cache);
    list_init(&c->recent);
    return c;
}

static void document_free(struct document *d)
{
    bytes_unref(d->text.bytes);
    mem_free(d->name);
    mem_free(d);
}

void openapi_cache_free(struct openapi_cache *c)
{
    if (c == NULL)
        return;
    MAP_RELEASE_WITH(&c->documents, document_free);
    mem_free(c);
}

/* --- sources --- */

uint64_t openapi_definitions_hash(const struct kind *const *first)
{
    uint64_t hash = 0;
    for (const struct kind *const *k = first; *k != NULL && strcmp((*k)->group, (*first)->group) == 0; k++)
        if (strcmp((*k)->version, (*first)->version) == 0)
            hash = hash * 31 + (*k)->definition;
    return hash;
}

const struct kind *const *openapi_version_find(struct registry *registry, struct slice group, struct slice version)
{
    for (const struct kind *const *k = registry_kinds(registry); *k != NULL; k++)
        if (slice_is(group, (*k)->group) && slice_is(version, (*k)->version) && *(*k)->plural != '\0')
            return k;
    return NULL;
}

/* A hash that changes when a kind or an aggregated server is added, removed or changed. */
static uint64_t v2_sources(const struct apiserver *a)
{
    const struct extension *list[EXTENSIONS_MAX];
    const size_t n = extensions_list(a, list);
    uint64_t sources = registry_changes(a->registry);
    for (size_t i = 0; i < n; i++)
        sources = sources * 31 + (hash_bytes(slice_str(list[i]->name)) ^ list[i]->openapi_v2_hash);
    return sources;
}

/* False: the version is not served. */
static bool sources_of(const struct apiserver *a, const struct openapi_key *key, uint64_t *ret)
{
    if (key->version.size == 0) {
        *ret = v2_sources(a);
        return true;
    }

    const struct kind *const *first = openapi_version_find(a->registry, key->group, key->version);
    if (first != NULL)
        *ret = openapi_definitions_hash(first);
    return first != NULL;
}

static bool is_v2(const struct build *b) { return *b->version == '\0'; }

static bool needs_kind(const struct build *b, const struct kind *k)
{
    return is_v2(b) || k->definition == 0 || (strcmp(k->group, b->group) == 0 && strcmp(k->version, b->version) == 0);
}

static void hold_kinds(struct build *b, struct registry *registry)
{
    const struct kind *const *all = is_v2(b) || b->sources != 0 ? registry_kinds(registry) : kinds_all();
    size_t count = 0, kinds = 0, definitions = 0;
    while (all[count] != NULL)
        count++;
    b->kinds = mem_zalloc((count + 1) * sizeof(struct kind *));
    b->definitions = mem_zalloc((count + 1) * sizeof(struct custom_kinds *));

    for (const struct kind *const *k = all; *k != NULL; k++) {
        if (!needs_kind(b, *k))
            continue;
        b->kinds[kinds++] = *k;
        if ((*k)->definition == 0)
            continue;

        const struct registry_entry *e =
            registry_find(registry, slice_str((*k)->group), slice_str((*k)->version), slice_str((*k)->plural));
        b->definitions[definitions++] = custom_kinds_ref(e->custom);
    }
}

static void hold_extensions(struct build *b, const struct apiserver *a)
{
    const struct extension *list[EXTENSIONS_MAX];
    b->extension_count = extensions_list(a, list);
    b->extensions = mem_zalloc((b->extension_count + 1) * sizeof *b->extensions);

    for (size_t i = 0; i < b->extension_count; i++) {
        const struct extension *from = list[i];
        char *name = mem_strdup(from->name);
        b->extensions[i] = (struct extension){
            .name = name,
            .group = slice_of(name + (from->group.data - from->name), from->group.size),
            .version = slice_of(name + (from->version.data - from->name), from->version.size),
            .openapi_v2 = from->openapi_v2 == NULL ? NULL : bytes_ref(from->openapi_v2),
        };
    }
}

/* --- the work of a job --- */

static void make_v2(struct build *b, struct json_doc *doc, struct buf *out)
{
    const struct extension *list[EXTENSIONS_MAX];
    for (size_t i = 0; i < b->extension_count; i++)
        list[i] = &b->extensions[i];
    struct json *all = openapi_v2(b->kinds, doc);
    extensions_into_openapi_v2(doc, all, list, b->extension_count);

    if (b->protobuf)
        openapi_v2_protobuf(all, out);
    else
        json_print(all, out);
    b->text = (struct openapi_text){.protobuf = b->protobuf, .hash = hash_bytes(buf_slice(out))};
}

static void make_v3(struct build *b, struct json_doc *doc, struct buf *out)
{
    struct json *tree = NULL;
    openapi_document(b->kinds, b->group, b->version, out);
    b->text.hash = b->sources != 0 ? b->sources : hash_bytes(buf_slice(out));
    b->text.protobuf = b->protobuf && json_parse(doc, buf_slice(out), &tree, NULL) == 0;
    if (!b->text.protobuf)
        return;

    struct buf message = {0};
    openapi_v3_protobuf(tree, &message);
    buf_release(out);
    *out = message;
}

static void build_run(struct api_request *r UNUSED, void *data)
{
    struct build *b = data;
    if (b->document == NULL)
        return;

    SCOPED_DOC struct json_doc *doc = json_doc_new();
    SCOPED(buf_release) struct buf out = {0};
    (is_v2(b) ? make_v2 : make_v3)(b, doc, &out);
    b->text.bytes = bytes_new(buf_slice(&out));
}

/* --- kept documents --- */

static char *name_of(const struct openapi_key *key)
{
    return mem_printf("%.*s/%.*s/%d", SLICE_ARGS(key->group), SLICE_ARGS(key->version), key->protobuf);
}

static struct document *find(const struct openapi_cache *c, const struct openapi_key *key)
{
    SCOPED_TEXT char *name = name_of(key);
    return map_get(&c->documents, slice_str(name));
}

static bool is_building(const struct document *d) { return d != NULL && d->text.bytes == NULL; }

/* A build that began after the request is new enough. Otherwise a stream of new CRDs would starve the request. */
static bool satisfies(const struct document *d, const struct api_request *r, uint64_t sources)
{
    return d != NULL && !is_building(d) && (d->sources == sources || d->build >= r->openapi_build_min);
}

static void forget(struct openapi_cache *c, struct document *d)
{
    if (!list_empty(&d->link))
        c->recent_bytes -= d->text.bytes->size;
    list_remove(&d->link);
    (void)map_remove(&c->documents, slice_str(d->name)); /* it is there */
    document_free(d);
}

/* The index needs the hashes of the built-in versions' documents. */
static bool is_permanent(const struct build *b) { return is_v2(b) || (b->sources == 0 && !b->protobuf); }

static void keep(struct build *b)
{
    struct openapi_cache *c = b->cache;
    struct document *d = b->document;
    d->text = b->text;
    if (is_permanent(b))
        return;

    while (!list_empty(&c->recent) && c->recent_bytes + d->text.bytes->size > RECENT_BYTES_MAX)
        forget(c, LIST_FIRST(&c->recent, struct document, link));
    list_push_back(&c->recent, &d->link);
    c->recent_bytes += d->text.bytes->size;
}

/* --- a job's steps on the loop --- */

/* A document is claimed only now, so that nobody waits for a job that is queued behind its user's other jobs. */
static void build_start(struct api_request *r, void *data)
{
    struct build *b = data;
    struct openapi_cache *c = b->cache;
    const struct openapi_key key = {slice_str(b->group), slice_str(b->version), b->protobuf};
    struct document *old = find(c, &key);
    if (!sources_of(r->api, &key, &b->sources) || is_building(old) || satisfies(old, r, b->sources))
        return;

    if (old != NULL)
        forget(c, old);
    struct document *d = b->document = NEW(struct document);
    *d = (struct document){.name = name_of(&key), .sources = b->sources, .build = ++c->builds};
    list_init(&d->waiting);
    list_init(&d->link);
    (void)map_put(&c->documents, slice_str(d->name), d); /* the old one is gone */

    hold_kinds(b, r->api->registry);
    if (is_v2(b))
        hold_extensions(b, r->api);
}

/* Keeps the result, and moves the waiting requests to `woken`. */
static void build_finish(struct build *b, struct list *woken)
{
    if (b->document == NULL)
        return;

    keep(b);
    while (!list_empty(&b->document->waiting)) {
        struct list *first = b->document->waiting.next;
        list_remove(first);
        list_push_back(woken, first);
    }
    b->document = NULL;
}

/* The index waits for each built-in version in turn. These are built only once, so such restarts need no limit. */
static void resume(struct api_request *r, const struct build *b)
{
    if (!is_v2(b) && is_permanent(b))
        r->restarts = 0;
    request_restart(r, 0);
}

/* A request that starts again may replace the document, so the list of requests is no longer the document's. */
static void wake_waiting(struct build *b)
{
    struct list woken;
    list_init(&woken);
    build_finish(b, &woken);
    while (!list_empty(&woken)) {
        struct api_request *r = LIST_FIRST(&woken, struct api_request, answer_wait.link);
        list_remove(&r->answer_wait.link);
        resume(r, b);
    }
}

static void build_done(struct api_request *r, void *data)
{
    wake_waiting(data);
    resume(r, data);
}

static void build_release(void *data)
{
    struct build *b = data;
    wake_waiting(b); /* if the job's own client has left */

    for (struct custom_kinds **k = b->definitions; k != NULL && *k != NULL; k++)
        custom_kinds_unref(*k);
    for (size_t i = 0; i < b->extension_count; i++)
        extension_release(&b->extensions[i]);
    mem_free(b->extensions);
    mem_free(b->definitions);
    mem_free(b->kinds);
    mem_free(b->group);
    mem_free(b->version);
    mem_free(b);
}

/* False: a job does it. */
static bool build_now(struct api_request *r, const struct openapi_key *key)
{
    static const struct job_ops ops = {build_start, build_run, build_done, build_release};
    struct build *b = NEW(struct build);
    *b = (struct build){.cache = r->api->openapi,
                        .group = mem_printf("%.*s", SLICE_ARGS(key->group)),
                        .version = mem_printf("%.*s", SLICE_ARGS(key->version)),
                        .protobuf = key->protobuf};
    if (request_wants_job(r, JOB_WEIGHT_SLOW)) {
        request_lend(r, &ops, b, JOB_WEIGHT_SLOW);
        return false;
    }

    build_start(r, b);
    build_run(r, b);
    build_release(b);
    return true;
}

const struct openapi_text *openapi_cache_get(struct api_request *r, const struct openapi_key *key)
{
    struct openapi_cache *c = r->api->openapi;
    uint64_t sources = 0;
    const bool is_served = sources_of(r->api, key, &sources);
    ASSERT(is_served);
    if (r->openapi_build_min == 0)
        r->openapi_build_min = c->builds + 1;

    struct document *d = find(c, key);
    if (is_building(d)) {
        list_push_back(&d->waiting, &r->answer_wait.link);
        return NULL;
    }
    if (!satisfies(d, r, sources))
        return build_now(r, key) ? &find(c, key)->text : NULL;

    if (!list_empty(&d->link)) {
        list_remove(&d->link);
        list_push_back(&c->recent, &d->link);
    }
    return &d->text;
}
