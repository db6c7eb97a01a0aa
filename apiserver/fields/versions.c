/* Remembers what the conversion webhook has responded during one write. */
#include "common/base.h"

#include "apiserver/fields/convert.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/versions.h"

/* An apply needs up to six conversions for each version that has a manager, and a mutating webhook three. */
#define CONVERSIONS_MAX 128
#define CONVERTED_BYTES_MAX (64 * 1024 * 1024)

struct known {
    int status;
    struct slice result;
};

/* A webhook cannot change these. Without them, more conversions are the same one. */
static const char *const withheld[] = {"managedFields", "resourceVersion"};

static void print_question(const struct json *object, const struct kind *from, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *sent = json_share(d, object);
    for (size_t i = 0; i < ARRAY_LEN(withheld); i++)
        (void)json_remove(json_get(sent, "metadata"), withheld[i]); /* it may be absent */
    convert_set_version(from, d, sent);
    json_print(sent, out);
}

static void key_of(const struct kind *to, struct slice question, struct buf *out)
{
    buf_printf(out, "%s ", to->version);
    buf_append_slice(out, question);
}

/* Such as the object that a create is compared with. */
static bool is_blank(const struct json *object)
{
    for (struct json_iterator i = json_iterate(object); json_next(&i);)
        if (!slice_is(i.key, "apiVersion") && !slice_is(i.key, "kind") && !slice_is(i.key, "metadata"))
            return false;
    return json_string_at(object, "metadata.name").size + json_string_at(object, "metadata.generateName").size == 0;
}

static int recall(const struct known *k, struct json_doc *d, const struct json *object, struct json **ret,
                  struct err *reterr)
{
    if (k->status != 0)
        return err_set(reterr, k->status, "%.*s", SLICE_ARGS(k->result));
    int code = json_parse(d, k->result, ret, reterr);
    for (size_t i = 0; code == 0 && i < ARRAY_LEN(withheld); i++)
        member_keep(d, json_ensure_object(d, *ret, "metadata"), json_get(object, "metadata"), withheld[i]);
    return code;
}

static int want(struct versions *vs, const struct kind *from, const struct kind *to, struct slice question,
                struct err *reterr)
{
    if (vs->count >= CONVERSIONS_MAX || vs->bytes > CONVERTED_BYTES_MAX)
        return err_set(reterr, ERR_UNEXPLAINED,
                       "a write of this %s needs more than %d conversions or %d bytes of them: use fewer versions in "
                       "its managedFields and in webhooks",
                       from->name, CONVERSIONS_MAX, CONVERTED_BYTES_MAX);
    vs->from = from;
    vs->to = to;
    buf_reset(&vs->wanted);
    buf_append_slice(&vs->wanted, question);
    return err_set(reterr, ERR_UNAVAILABLE, "the %s is being converted to %s", from->name, to->version);
}

int versions_convert(struct versions *vs, struct json_doc *d, const struct json *object, const struct kind *from,
                     const struct kind *to, struct json **ret, struct err *reterr)
{
    if (from == to || from->webhook == NULL || is_blank(object)) {
        *ret = json_share(d, object);
        if (from != to)
            convert_set_version(to, d, *ret);
        return 0;
    }
    if (vs == NULL)
        return err_set(reterr, ERR_UNEXPLAINED, "the %s needs its conversion webhook", from->name);
    SCOPED(buf_release) struct buf question = {0}, key = {0};
    print_question(object, from, &question);
    key_of(to, buf_slice(&question), &key);
    const struct known *k = map_get(&vs->known, buf_slice(&key));
    return k != NULL ? recall(k, d, object, ret, reterr) : want(vs, from, to, buf_slice(&question), reterr);
}

void versions_record(struct versions *vs, int status, struct slice result)
{
    ASSERT(versions_wait(vs));
    struct known *k = arena_alloc(&vs->memory, sizeof *k);
    SCOPED(buf_release) struct buf key = {0};
    *k = (struct known){status, arena_slice(&vs->memory, result)};
    key_of(vs->to, buf_slice(&vs->wanted), &key);
    (void)map_put(&vs->known, buf_slice(&key), k); /* it was not known */
    vs->count++;
    vs->bytes += key.size + result.size;
    vs->from = vs->to = NULL;
}

void versions_release(struct versions *vs)
{
    map_release(&vs->known);
    arena_clear(&vs->memory);
    buf_release(&vs->wanted);
    *vs = (struct versions){.count = 0};
}
