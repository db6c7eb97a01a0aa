/* From a tree to what is stored: canonical, bounded, and nothing at all where nothing changed. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/convert.h"
#include "apiserver/fields/limits.h"
#include "apiserver/fields/quantity_spelling.h"
#include "apiserver/kinds/stored_text.h"
#include "apiserver/verbs/managed/managed.h"
#include "apiserver/verbs/subresource.h"
#include "apiserver/verbs/verbs_parts.h"
#include "common/saturate.h"

#define PRINT_RESERVE 8192 /* most objects are printed without growing, and copied, on the way */

#define OPENINGS_STEP 64 /* a size that the compiler knows: it looks at many bytes at once */

/* '[' differs from '{' in one bit alone. */
static bool opens(const char *at) { return ((at[0] | 0x20) == '{') & (at[1] != '}'); }

/* Every level opens once in the text, and few objects have as many openings as there may be levels. Of `{}`, which
 * managedFields are full of, only the innermost can add a level. `text` is terminated. */
static bool is_too_deep(const struct json *tree, struct slice text)
{
    size_t openings = 1, i = 0;
    for (; text.size - i >= OPENINGS_STEP; i += OPENINGS_STEP) {
        uint8_t n = 0;
        for (size_t k = 0; k < OPENINGS_STEP; k++)
            n = (uint8_t)(n + opens(text.data + i + k));
        openings += n;
    }
    for (; i < text.size; i++)
        openings += opens(text.data + i);
    return openings > JSON_DEPTH_MAX && json_depth(tree) > JSON_DEPTH_MAX;
}

/* The stored bytes of a canonical tree. */
static int print_stored(const struct verb_facts *v, const struct json *canonical, struct buf *out, struct failure *f)
{
    buf_reserve(out, PRINT_RESERVE);
    stored_text_print(v->kind, canonical, out);
    if (out->size > OBJECT_BYTES_MAX && !verb_deletion_is_due(v, canonical)) {
        failure_set(f, ERR_TOO_LARGE, "%s has %zu bytes; at most %d can be stored", v->kind->name, out->size,
                    OBJECT_BYTES_MAX);
        return failure_limit(f, LIMIT_OBJECT_BYTES);
    }
    if (is_too_deep(canonical, buf_slice(out)))
        return failure_set(f, ERR_BAD_REQUEST, "%s is nested deeper than %d levels", v->kind->name, JSON_DEPTH_MAX);
    return 0;
}

/* Sets the object and the bytes of `ret`. An object that fits only without its managedFields loses them. */
static int print_result(const struct verb_facts *v, struct json_doc *d, const struct json *canonical,
                        struct verb_result *ret, struct failure *f)
{
    ret->object = canonical;
    const int code = print_stored(v, canonical, &ret->bytes, f);
    if (code != ERR_TOO_LARGE || ret->applied || json_at(canonical, "metadata.managedFields") == NULL)
        return code;

    struct json *lean = object_shallow_copy(d, canonical);
    (void)json_remove(json_get(lean, "metadata"), "managedFields"); /* it is there */
    failure_release(f);
    buf_reset(&ret->bytes);
    ret->object = lean;
    return print_stored(v, lean, &ret->bytes, f);
}

int verb_store_new(const struct verb_facts *v, struct json_doc *d, struct json *o, struct verb_result *ret,
                   struct failure *f)
{
    struct json *canonical;
    struct err why;
    if (schema_settle(d, verb_stored_kind(v)->type, NULL, o, &canonical, &why) != 0)
        return decode_failure(f, v->kind, &why);
    ret->action = VERB_PUT;
    return print_result(v, d, canonical, ret, f);
}

/* Are all members but metadata and status the same? Both are canonical. */
static bool same_spec(const struct json *a, const struct json *b)
{
    struct json_iterator i = json_iterate(a);
    size_t n = 0;
    while (json_next(&i)) {
        if (slice_is(i.key, "metadata") || slice_is(i.key, "status"))
            continue;
        n++;
        if (!json_equal(i.value, json_get_slice(b, i.key)))
            return false;
    }
    return n == json_size(b) - (json_get(b, "metadata") != NULL ? 1u : 0u) - (json_get(b, "status") != NULL ? 1u : 0u);
}

static bool same_status(const struct json *a, const struct json *b)
{
    return json_equal(json_get(a, "status"), json_get(b, "status"));
}

/* A write that changes nothing but the times of managedFields changes nothing. */
static void keep_times(struct json_doc *d, struct json *o, const struct json *old)
{
    const struct json *before = json_at(old, "metadata.managedFields");
    struct json *meta = json_get(o, "metadata"), *now = json_get(meta, "managedFields");
    if (now == NULL || json_equal(now, before) || !managed_same_but_times(now, before) || !same_spec(o, old) ||
        !same_status(o, old))
        return;
    struct json *mine = json_share(d, meta), *theirs = json_share(d, json_get(old, "metadata"));
    (void)json_remove(mine, "managedFields"); /* both are there */
    (void)json_remove(theirs, "managedFields");
    if (json_equal(mine, theirs))
        json_set(d, meta, "managedFields", json_share(d, before));
}

bool verb_deletion_is_due(const struct verb_facts *v, const struct json *o)
{
    return json_at(o, "metadata.deletionTimestamp") != NULL && json_size(json_at(o, "metadata.finalizers")) == 0 &&
           json_int_at(o, "metadata.deletionGracePeriodSeconds", 0) == 0 &&
           (v->kind->own_finalizers == NULL || json_size(json_at(o, v->kind->own_finalizers)) == 0);
}

/* A change of what is asked for makes a new generation. `ret` stays canonical. */
static int count_generation(const struct verb_facts *v, struct json_doc *d, struct json *canonical,
                            const struct json *old, struct json **ret, struct err *reterr)
{
    struct json *meta = json_get(canonical, "metadata");
    *ret = canonical;
    const char *also = v->kind->generation_path;
    if (v->kind->no_generation || !subresource_counts(v))
        return 0;
    if (same_spec(canonical, quantity_spelling_align(d, verb_stored_kind(v)->type, old, canonical)) &&
        (also == NULL || json_same(json_at(canonical, also), json_at(old, also))))
        return 0;
    bool had = json_get(meta, "generation") != NULL;
    json_set_int(d, meta, "generation", saturate_add(json_int_at(old, "metadata.generation", 0), 1));
    return had ? 0 : schema_decode(d, verb_stored_kind(v)->type, canonical, NULL, ret, reterr);
}

/* The status, which changes most often, is looked at first. */
static bool is_equal(const struct json *a, const struct json *b)
{
    return same_status(a, b) && json_equal(a, b);
}

int verb_store(const struct verb_facts *v, struct json_doc *d, struct json *o, const struct json *old,
               struct verb_result *ret, struct failure *f)
{
    struct json *canonical = NULL;
    struct err why;
    if (schema_settle(d, verb_stored_kind(v)->type, old, o, &canonical, &why) != 0 ||
        count_generation(v, d, canonical, old, &canonical, &why) != 0)
        return decode_failure(f, v->kind, &why);
    keep_times(d, canonical, old);
    int code = print_result(v, d, canonical, ret, f);
    if (code == 0)
        ret->action = is_equal(ret->object, old) ? VERB_NOTHING : VERB_PUT;
    if (code == 0 && ret->action == VERB_PUT && verb_deletion_is_due(v, canonical))
        ret->action = VERB_DELETE;
    return code;
}

int verb_store_converted(const struct verb_facts *v, struct json_doc *d, struct slice stored, struct verb_result *ret,
                         struct failure *f)
{
    const struct kind *storage = kinds_stored(v->kind);
    struct json *converted = NULL, *old = NULL;
    struct err why;
    if (storage == v->kind && ret->action == VERB_PUT)
        return 0;
    if (versions_convert(v->versions, d, ret->object, v->kind, storage, &converted, &why) != 0 ||
        convert_prune(storage, d, converted, &converted, &why) != 0)
        return failure_from(f, &why);
    /* A write without changes still moves the object to the present storage version. Storage migration relies on it. */
    const bool same = stored.size > 0 && json_parse(d, stored, &old, NULL) == 0 && json_equal(converted, old);
    ret->action = same ? VERB_NOTHING : VERB_PUT;
    buf_reset(&ret->bytes);
    return print_stored(v, converted, &ret->bytes, f);
}
