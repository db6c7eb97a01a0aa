/* Converts objects between the versions of a kind. */
#include "common/base.h"

#include "apiserver/fields/convert.h"
#include "apiserver/fields/schema.h"
#include "common/encoding/json_scan.h"

void convert_set_version(const struct kind *k, struct json_doc *d, struct json *object)
{
    char version[API_VERSION_MAX];
    json_set_str(d, object, "kind", k->name);
    json_set_str(d, object, "apiVersion", kinds_api_version(k, version));
}

const struct kind *convert_version_named(const struct kind *k, struct slice api_version)
{
    char version[API_VERSION_MAX];
    for (const struct kind *const *v = k->versions; v != NULL && *v != NULL; v++)
        if (slice_is(api_version, kinds_api_version(*v, version)))
            return *v;
    return NULL;
}

const struct kind *convert_written_as(const struct kind *k, struct slice stored)
{
    static const char *const paths[] = {"apiVersion"};
    struct slice quoted = {0};
    if (k->versions == NULL || json_pick(stored, paths, 1, &quoted, NULL) != 0 || quoted.size < 2)
        return kinds_stored(k);
    return convert_version_named(k, slice_of(quoted.data + 1, quoted.size - 2));
}

bool convert_needs_webhook(const struct kind *k, struct slice stored)
{
    return k->webhook != NULL && convert_written_as(k, stored) != k;
}

int convert_for_webhook(const struct kind *k, struct slice stored, struct buf *out, const struct kind **ret_from,
                        struct err *reterr)
{
    const struct kind *own = convert_written_as(k, stored);
    *ret_from = own != NULL ? own : kinds_stored(k);
    if (own != NULL)
        return convert_bytes(own, stored, out, reterr);
    buf_append_slice(out, stored); /* its schema is gone, but the webhook may still know the version */
    return 0;
}

int convert_prune(const struct kind *k, struct json_doc *d, const struct json *object, struct json **ret,
                  struct err *reterr)
{
    int code = schema_decode(d, k->type, object, NULL, ret, reterr);
    if (code == 0 && k->type->rules != NULL)
        k->type->rules->drop_nulls(k->type, *ret);
    return code;
}

/* The schema may have changed since the object was stored, so the current defaults and pruning are applied. */
static int read_again(const struct kind *stored, struct json_doc *d, const struct json *object, struct json **ret,
                      struct err *reterr)
{
    struct json *made = NULL;
    int code = schema_decode(d, stored->type, object, NULL, &made, reterr);
    if (code == 0)
        schema_default(d, stored->type, made);
    if (code == 0)
        *ret = made;
    return code;
}

int convert_from_stored(const struct kind *k, struct json_doc *d, const struct json *stored, struct json **ret,
                        struct err *reterr)
{
    ASSERT(convert_reads(k));
    const struct kind *own = convert_version_named(k, json_string_at(stored, "apiVersion"));
    if (k->webhook != NULL && own != k)
        return err_set(reterr, ERR_EXPIRED, "the %s is stored in a version that requires the conversion webhook",
                       k->name);
    struct json *object = json_copy(d, stored);
    int code = k->type->rules == NULL ? 0 : read_again(own != NULL ? own : kinds_stored(k), d, object, &object, reterr);
    if (code != 0)
        return code;
    if (k->from_stored != NULL)
        k->from_stored(d, object);
    convert_set_version(k, d, object);
    return convert_prune(k, d, object, ret, reterr);
}

int convert_bytes(const struct kind *k, struct slice stored, struct buf *out, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL, *object = NULL;
    int code = json_parse(d, stored, &tree, reterr);
    if (code != 0)
        code = err_wrap(reterr, ERR_CORRUPT, "a stored %s", k->name);
    else
        code = convert_from_stored(k, d, tree, &object, reterr);
    if (code == 0)
        json_print(object, out);
    return code;
}

void convert_to_stored(const struct kind *k, struct json_doc *d, struct json *object)
{
    ASSERT(k->to_stored != NULL);
    k->to_stored(d, object);
    convert_set_version(k->stored_as, d, object);
}
