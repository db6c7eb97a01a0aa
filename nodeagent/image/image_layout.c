/* Reads and changes OCI layouts; see image_layout.h. */
#include "common/base.h"
#include "nodeagent/image/image_layout.h"

#include <stdlib.h>

#include "common/crypto/tls.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"

#define NAMES_BYTES_MAX ((size_t)64 << 20) /* size of index.json, which grows with every tag that a node pulls */
#define NAME_KEY "org.opencontainers.image.ref.name"
#define SOURCE_KEY "io.keelson.image.source-digest"
#define ADDED_KEY "io.keelson.image.added-ms"

bool image_digest_valid(struct slice digest)
{
    if (!slice_has_prefix(digest, SLICE("sha256:")) || digest.size != 7 + IMAGE_DIGEST_HEX)
        return false;
    for (size_t i = 7; i < digest.size; i++)
        if (memchr("0123456789abcdef", digest.data[i], 16) == NULL)
            return false;
    return true;
}

static bool has_sha256(struct slice content, const char *hex)
{
    char actual[TLS_SHA256_TEXT];
    tls_sha256_text(content, actual);
    return memcmp(actual, hex, IMAGE_DIGEST_HEX) == 0;
}

/* `hex` NULL: the file is the layout's index, which has no digest. */
static int file_read(const char *path, const char *hex, struct json_doc *d, struct json **ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int rv = host_read_file(path, 0, hex == NULL ? NAMES_BYTES_MAX : IMAGE_JSON_BYTES_MAX, &text, reterr);
    if (rv == 0 && hex != NULL && !has_sha256(buf_slice(&text), hex))
        rv = err_set(reterr, ERR_CORRUPT, "%s is damaged: its digest did not match", path);
    if (rv == 0 && (rv = json_parse(d, buf_slice(&text), ret, reterr)) < 0)
        rv = err_wrap(reterr, ERR_CORRUPT, "%s", path);
    return rv;
}

int image_layout_blob(const char *layout, struct slice digest, struct json_doc *d, struct json **ret,
                      struct err *reterr)
{
    if (!image_digest_valid(digest))
        return err_set(reterr, ERR_CORRUPT, "image layout %s has an invalid digest: %.*s", layout, SLICE_ARGS(digest));
    SCOPED_TEXT char *path = mem_printf("%s/blobs/sha256/%.*s", layout, IMAGE_DIGEST_HEX, digest.data + 7);
    return file_read(path, digest.data + 7, d, ret, reterr);
}

int image_layout_index(const char *layout, struct json_doc *d, struct json **ret, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/index.json", layout);
    int rv = file_read(path, NULL, d, ret, reterr);
    if (rv == 0 && json_type(*ret) != JSON_OBJECT)
        rv = err_set(reterr, ERR_CORRUPT, "%s is not an image index", path);
    return rv;
}

bool image_entry_is_for(const struct json *entry, const char *architecture)
{
    return slice_is(json_string_at(entry, "platform.os"), "linux") &&
           slice_is(json_string_at(entry, "platform.architecture"), architecture);
}

/* "" sorts before "v1", "v2" and so on, and "v8" before "v8.1". */
bool image_entry_needs_less(const struct json *entry, const struct json *other)
{
    return slice_compare(json_string_at(entry, "platform.variant"), json_string_at(other, "platform.variant")) < 0;
}

const struct json *image_index_platform(const struct json *index, const char *architecture)
{
    const struct json *best = NULL, *any = NULL;
    struct json_iterator at = json_iterate(json_get(index, "manifests"));
    while (json_next(&at)) {
        if (image_entry_is_for(at.value, architecture) && (best == NULL || image_entry_needs_less(at.value, best)))
            best = at.value;
        if (any == NULL && json_get(at.value, "platform") == NULL)
            any = at.value;
    }
    return best != NULL ? best : any;
}

int image_layout_manifest(const char *layout, struct slice digest, const char *architecture, struct json_doc *d,
                          struct json **ret, struct err *reterr)
{
    for (int depth = 0; depth < IMAGE_INDEX_DEPTH_MAX; depth++) {
        int rv = image_layout_blob(layout, digest, d, ret, reterr);
        if (rv < 0 || json_get(*ret, "manifests") == NULL)
            return rv;
        const struct json *entry = image_index_platform(*ret, architecture);
        if (entry == NULL)
            return err_set(reterr, ERR_FORMAT, "no match for platform linux/%s in the image's index", architecture);
        digest = image_layout_digest(entry);
    }
    return err_set(reterr, ERR_CORRUPT, "image indexes are nested deeper than %d levels", IMAGE_INDEX_DEPTH_MAX);
}

bool image_layout_needs(const char *layout, const struct json *index, struct slice without, struct json_doc *d,
                        struct map *ret)
{
    struct json_iterator at = json_iterate(json_get(index, "manifests"));
    while (json_next(&at)) {
        struct slice digest = image_layout_digest(at.value);
        struct json *manifest = NULL;
        if (slice_equal(digest, without) || map_get(ret, digest) != NULL)
            continue;
        const int rv = image_layout_blob(layout, digest, d, &manifest, NULL);
        if (image_file_is_lost(rv))
            continue; /* no pod can use it */
        if (rv < 0)
            return false;

        (void)map_put(ret, digest, manifest);
        (void)map_put(ret, json_string_at(manifest, "config.digest"), manifest);
        struct json_iterator layer = json_iterate(json_get(manifest, "layers"));
        while (json_next(&layer))
            (void)map_put(ret, image_layout_digest(layer.value), manifest);
    }
    return true;
}

int64_t image_manifest_size(const struct json *manifest)
{
    int64_t size = 0;
    struct json_iterator at = json_iterate(json_get(manifest, "layers"));
    while (json_next(&at))
        size += MIN(MAX(json_int_at(at.value, "size", 0), 0), INT64_MAX / (int64_t)IMAGE_JSON_BYTES_MAX);
    return size;
}

static struct slice annotation(const struct json *entry, const char *key)
{
    return json_string(json_get(json_get(entry, "annotations"), key));
}

struct slice image_layout_name(const struct json *entry)
{
    return annotation(entry, annotation(entry, IMAGE_FULL_NAME_KEY).size > 0 ? IMAGE_FULL_NAME_KEY : NAME_KEY);
}

struct slice image_layout_digest(const struct json *entry) { return json_string(json_get(entry, "digest")); }

struct slice image_layout_source(const struct json *entry)
{
    struct slice source = annotation(entry, SOURCE_KEY);
    if (source.size == 0) { /* older agents recorded it only in the names of images that were pulled by digest */
        source = image_layout_name(entry);
        (void)slice_cut(&source, '@');
    }
    return image_digest_valid(source) ? source : (struct slice){0};
}

int64_t image_layout_added_ms(const struct json *entry)
{
    const struct slice text = annotation(entry, ADDED_KEY);
    return text.size == 0 ? 0 : strtoll(text.data, NULL, 10);
}

static bool ref_of(const struct json *entry, struct image_ref *ret)
{
    return image_layout_name(entry).size > 0 && image_ref_parse(image_layout_name(entry).data, ret, NULL) == 0;
}

bool image_layout_matches(const struct json *entry, const struct image_ref *ref)
{
    struct image_ref own;
    if (!ref_of(entry, &own))
        return false;
    if (ref->digest[0] == '\0')
        return strcmp(own.canonical, ref->canonical) == 0;
    return strcmp(own.repository, ref->repository) == 0 &&
           (slice_is(image_layout_source(entry), ref->digest) || slice_is(image_layout_digest(entry), ref->digest));
}

const struct json *image_layout_find(const char *layout, const struct image_ref *ref, struct json_doc *d)
{
    struct json *index = NULL, *newest = NULL;
    if (layout == NULL || image_layout_index(layout, d, &index, NULL) < 0)
        return NULL; /* the layout is missing before the first pull */
    struct json_iterator at = json_iterate(json_get(index, "manifests"));
    while (json_next(&at))
        if (image_layout_matches(at.value, ref))
            newest = at.value;
    return newest;
}

int64_t image_layout_later_ms(const char *layout, const struct image_ref *ref, int64_t now_ms)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const int64_t added_ms = image_layout_added_ms(image_layout_find(layout, ref, d));
    return added_ms < now_ms || added_ms == INT64_MAX ? now_ms : added_ms + 1;
}

static int index_write(const char *layout, const struct json *index, enum file_durability durability,
                       struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/index.json", layout);
    return host_json_replace(path, index, 0644, durability, reterr);
}

/* Removes the entries that match `is_gone`, and appends `added` unless it is NULL. Creates the index if it is
 * missing or damaged. */
static int index_change(const char *layout, bool (*is_gone)(const struct json *entry, const void *what),
                        const void *what, const struct json *added, enum file_durability durability, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *index = NULL, *kept = json_new_array(d);
    const int lock = host_lock(layout, reterr);
    int rv = lock < 0 ? lock : image_layout_index(layout, d, &index, reterr);
    if (image_file_is_lost(rv) && lock >= 0) {
        index = json_new_object(d);
        json_set_int(d, index, "schemaVersion", 2);
        rv = 0;
    }
    if (rv == 0) {
        struct json_iterator at = json_iterate(json_get(index, "manifests"));
        while (json_next(&at))
            if (!is_gone(at.value, what))
                json_append(kept, json_copy(d, at.value));
        if (added != NULL)
            json_append(kept, json_copy(d, added));
        json_set(d, index, "manifests", kept);
        rv = index_write(layout, index, durability, reterr);
    }
    host_unlock(lock);
    return rv;
}

static bool has_name(const struct json *entry, const void *ref)
{
    struct image_ref own;
    return ref_of(entry, &own) && strcmp(own.canonical, ((const struct image_ref *)ref)->canonical) == 0;
}

static bool has_digest(const struct json *entry, const void *digest)
{
    return slice_equal(image_layout_digest(entry), *(const struct slice *)digest);
}

static bool is_match(const struct json *entry, const void *ref) { return image_layout_matches(entry, ref); }

int image_layout_add(const char *layout, const struct image_layout_addition *a, struct err *reterr)
{
    struct image_ref ref;
    char now[DECIMAL_TEXT_SIZE];
    if (!image_digest_valid(image_layout_digest(a->entry)))
        return err_set(reterr, ERR_CORRUPT, "image %s has no manifest", a->name);
    int rv = image_ref_parse(a->name, &ref, reterr);
    if (rv < 0)
        return rv;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *entry = json_copy(d, a->entry), *annotations = json_new_object(d); /* the keys contain dots */
    json_set_str(d, annotations, NAME_KEY, a->name);
    json_set_string(d, annotations, ADDED_KEY, decimal_text(a->now_ms, now));
    if (a->source[0] != '\0')
        json_set_str(d, annotations, SOURCE_KEY, a->source);
    json_set(d, entry, "annotations", annotations);
    rv = index_change(layout, has_name, &ref, entry, a->durability, reterr);
    return rv;
}

int image_layout_drop(const char *layout, struct slice digest, struct err *reterr)
{
    return index_change(layout, has_digest, &digest, NULL, FILE_WRITE_SOON, reterr);
}

int image_layout_untag(const char *layout, const struct image_ref *ref, enum file_durability durability,
                       struct err *reterr)
{
    return index_change(layout, is_match, ref, NULL, durability, reterr);
}
