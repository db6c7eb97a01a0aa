/* GET /debug/damaged-objects. The first page reports what the caches know. Each further page reads a part of an
 * uncached kind from the store, so that a check does not load all Events into memory. */
#include "common/base.h"

#include "apiserver/cache/continue_token.h"
#include "apiserver/cache/stored.h"
#include "apiserver/cache/stored_scan.h"
#include "apiserver/request/damaged.h"
#include "common/kube/encryption_digest.h"

#define REPORTED_KEYS_MAX 100
#define PAGE_OBJECTS 200

static bool is_stored(const struct registry_entry *e)
{
    return e->stored == e && !e->kind->never_stored && !e->cache_closing;
}

static bool is_cached(const struct registry_entry *e) { return e->cache != NULL && watch_cache_synced(e->cache); }

static struct slice prefix_of(struct api_request *r, const struct kind *k, char last)
{
    SCOPED_TEXT char *text = mem_printf("/registry/%s%c", k->storage_prefix, last);
    return json_string(json_new_str(r->doc, text));
}

/* The first prefix of an uncached kind after `key`, or empty. */
static struct slice next_prefix(struct api_request *r, struct slice key)
{
    struct slice next = SLICE("");
    LIST_FOR_EACH(node, registry_entries(r->api->registry))
    {
        const struct registry_entry *e = container_of(node, struct registry_entry, link);
        const struct slice prefix = is_stored(e) && !is_cached(e) ? prefix_of(r, e->kind, '/') : SLICE("");
        if (slice_compare(prefix, key) > 0 && (next.size == 0 || slice_compare(prefix, next) < 0))
            next = prefix;
    }
    return next;
}

/* Reads the continue token into `ret_key`. Returns the kind of that key, or NULL after failing the request. */
static const struct kind *read_position(struct api_request *r, struct buf *ret_key)
{
    struct buf token = {0};
    int64_t revision;
    (void)request_query(r, "continue", &token); /* an empty token is refused */
    const int code = continue_token_parse(buf_slice(&token), &revision, ret_key, &r->failure);
    buf_release(&token);
    if (code != 0) {
        request_fail(r);
        return NULL;
    }
    LIST_FOR_EACH(node, registry_entries(r->api->registry))
    {
        const struct registry_entry *e = container_of(node, struct registry_entry, link);
        if (is_stored(e) && slice_has_prefix(buf_slice(ret_key), prefix_of(r, e->kind, '/')))
            return e->kind;
    }
    request_fail_with(r, ERR_EXPIRED, "the resource of this continue token is not served; start again without it");
    return NULL;
}

static void add_key(struct api_request *r, struct json *keys, const struct kind *k, struct slice key)
{
    SCOPED_TEXT char *text = stored_key_text(k, key);
    json_append(keys, json_new_str(r->doc, text));
}

static struct json *paused_caches(struct api_request *r)
{
    struct json *all = json_new_array(r->doc);
    LIST_FOR_EACH(node, registry_entries(r->api->registry))
    {
        const struct registry_entry *e = container_of(node, struct registry_entry, link);
        const struct cache_pause *pause = is_stored(e) && e->cache != NULL ? watch_cache_paused(e->cache) : NULL;
        if (pause == NULL)
            continue;

        struct json *one = json_new_object(r->doc);
        char *key = stored_key_text(e->kind, stored_short_key(e->kind, buf_slice(&pause->key)));
        json_set_str(r->doc, one, "key", key);
        json_set_str(r->doc, one, "message", pause->why.message);
        if (pause->why.code == ERR_CORRUPT)
            json_set_bool(r->doc, one, "damaged", true);
        json_append(all, one);
        mem_free(key);
    }
    return all;
}

static void respond(struct api_request *r, const struct json *keys, size_t count, struct slice next, const char *digest)
{
    SCOPED(buf_release) struct buf out = {0};
    buf_append_str(&out, "{\"keys\":");
    json_print(keys, &out);
    const struct json *paused = paused_caches(r);
    if (json_size(paused) > 0) {
        buf_append_str(&out, ",\"undecryptable\":");
        json_print(paused, &out);
    }
    if (digest != NULL)
        buf_printf(&out, ",\"" ENCRYPTION_DIGEST_FIELD "\":\"%s\"", digest);
    buf_printf(&out, ",\"count\":%zu,\"continue\":\"", count);
    if (next.size > 0)
        continue_token_make(CONTINUE_LATEST, next, &out);
    buf_append_str(&out, "\"}\n");
    request_answer(r, 200, "application/json", buf_slice(&out));
}

static void respond_page(struct api_request *r, const struct kind *k, const struct kv_range_result *page)
{
    struct json *keys = json_new_array(r->doc);
    SCOPED(buf_release) struct buf normal = {0}, next = {0};
    for (size_t i = 0; i < page->kv_count; i++) {
        const struct slice key = stored_short_key(k, page->kvs[i].key), value = page->kvs[i].value;
        buf_reset(&normal);
        if (!stored_is_encrypted(value) && !stored_is_normal(k, key, value) &&
            stored_normalize(k, key, value, &normal, NULL) != 0)
            add_key(r, keys, k, key);
    }
    if (page->more && page->kv_count > 0) {
        buf_append_slice(&next, page->kvs[page->kv_count - 1].key);
        buf_append_char(&next, '\0'); /* the smallest key after it */
    }
    respond(r, keys, json_size(keys), next.size > 0 ? buf_slice(&next) : next_prefix(r, prefix_of(r, k, '/')), NULL);
}

static void page_read(struct api_request *r, struct store_call *call, int status, const struct err *why)
{
    struct buf from = {0};
    if (status != 0) {
        request_fail_store(r, status, why);
        return;
    }
    const struct kind *k = read_position(r, &from); /* its CRD may have changed during the read */
    if (k != NULL)
        respond_page(r, k, &call->range);
    buf_release(&from);
}

static void read_page(struct api_request *r)
{
    SCOPED(buf_release) struct buf from = {0};
    const struct kind *k = read_position(r, &from);
    if (k != NULL) {
        const struct kv_range range = {.span = {buf_slice(&from), prefix_of(r, k, '/' + 1)}, .limit = PAGE_OBJECTS};
        store_range(r->api->store, &request_op(r, page_read)->call, &range, STORE_TIMEOUT_MS);
    }
}

static void respond_cached(struct api_request *r, const char *digest)
{
    struct json *keys = json_new_array(r->doc);
    size_t count = 0;
    LIST_FOR_EACH(node, registry_entries(r->api->registry))
    {
        const struct registry_entry *entry = container_of(node, struct registry_entry, link);
        if (!is_stored(entry) || !is_cached(entry))
            continue;
        const struct map *all = watch_cache_damaged(entry->cache);
        const struct map_entry *e;
        count += all->size;
        for (size_t at = 0; json_size(keys) < REPORTED_KEYS_MAX && (e = map_next(all, &at)) != NULL;)
            add_key(r, keys, entry->kind, bytes_slice(e->value));
    }
    respond(r, keys, count, next_prefix(r, SLICE("")), digest);
}

void damaged_respond(struct api_request *r, const char *digest)
{
    SCOPED(buf_release) struct buf token = {0};
    const bool continues = request_query(r, "continue", &token) && token.size > 0;
    if (continues)
        read_page(r);
    else
        respond_cached(r, digest);
}
