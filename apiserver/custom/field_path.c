/* Paths that name a member by a schema: the fieldPath of a rule, and selectable fields. Pure. rules.c and the CRD's
 * validation call this. */
#include "common/base.h"

#include "apiserver/custom/parts.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/print/json_path.h"

#include <stdio.h>

/* Takes ['name'] off the path. */
static int take_quoted(struct slice *path, struct buf *name, struct err *reterr)
{
    size_t at = 2;
    if (!slice_has_prefix(*path, SLICE("['")))
        return err_set(reterr, ERR_INVALID, "expected single quoted string");
    for (; at < path->size && path->data[at] != '\''; at++) {
        at += path->data[at] == '\\' && at + 1 < path->size ? 1 : 0;
        buf_append_char(name, path->data[at]);
    }
    if (!slice_has_prefix(slice_from(*path, at), SLICE("']")))
        return err_set(reterr, ERR_INVALID, "unexpected end of JSON path");
    *path = slice_from(*path, at + 2);
    return 0;
}

static int take_name(struct slice *path, struct buf *name, struct err *reterr)
{
    size_t end = 1;
    buf_reset(name);
    if (path->data[0] == '[')
        return take_quoted(path, name, reterr);
    while (end < path->size && strchr(".[]", path->data[end]) == NULL)
        end++;
    if (path->data[0] != '.')
        return err_set(reterr, ERR_INVALID, "expected [ or . but got: %.*s", (int)end, path->data);
    if (end == 1)
        return err_set(reterr, ERR_INVALID, "unexpected end of JSON path");
    buf_append(name, path->data + 1, end - 1);
    *path = slice_from(*path, end);
    return 0;
}

const struct json *custom_field_at(const struct json *schema, struct slice path, struct buf *out, struct err *reterr)
{
    SCOPED(buf_release) struct buf name = {0};
    while (schema != NULL && path.size > 0) {
        if (take_name(&path, &name, reterr) != 0) {
            schema = NULL;
            break;
        }
        const struct json *properties = json_get(schema, "properties");
        buf_append_str(out, properties == NULL ? "[" : out->size > 0 ? "." : "");
        buf_append_slice(out, buf_slice(&name));
        buf_append_str(out, properties == NULL ? "]" : "");
        schema = properties == NULL ? custom_rest(schema) : json_get_slice(properties, buf_slice(&name));
        if (schema == NULL)
            (void)err_set(reterr, ERR_INVALID, "does not refer to a valid field"); /* NULL reports it */
    }
    return schema;
}

static void check_selectable(struct check *c, const struct json *path, const struct json *root, struct seen *seen)
{
    const struct slice text = json_string(path);
    SCOPED(buf_release) struct buf shown = {0}, plain = {0};
    struct err why;
    const struct json *schema = custom_field_at(root, text, &shown, &why);
    const struct slice type = json_string_at(schema, "type");
    if (slice_find(text, '[') < text.size)
        check_fail(c, CHECK_INVALID, path, "is an invalid path: array notation is not allowed");
    else if (schema == NULL)
        check_fail(c, CHECK_INVALID, path, "is an invalid path: %s", why.message);
    else if (!json_path_simple(text, &plain))
        check_fail(c, CHECK_INVALID, path, "must be a simple json path starting with .");
    else if (slice_has_prefix(text, SLICE(".metadata.")))
        check_fail(c, CHECK_INVALID, path, "must not point to fields in metadata");
    else if (!slice_is(type, "string") && !slice_is(type, "boolean") && !slice_is(type, "integer"))
        check_fail(c, CHECK_INVALID, path,
                   "must point to a field of type string, boolean or integer. Enum string fields and strings with "
                   "formats are allowed.");
    else if (seen_before(seen, path))
        check_fail(c, CHECK_DUPLICATE, path, "%s", "");
}

void custom_selectable_check(struct check *c, const struct json *list, const struct json *schema)
{
    struct seen seen = {0};
    char count[24];
    if (schema == NULL) /* its absence is reported */
        return;
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const size_t mark = check_enter_item(c, "selectableFields", i.position - 1);
        (void)check_enter(c, "jsonPath"); /* check_leave(mark) undoes it */
        if (json_string_at(i.value, "jsonPath").size > 0)
            check_selectable(c, json_get(i.value, "jsonPath"), schema, &seen);
        check_leave(c, mark);
    }
    (void)snprintf(count, sizeof count, "%zu", json_size(list)); /* fits */
    if (json_size(list) > SELECTABLE_FIELDS_MAX)
        check_fail_shown(c, "selectableFields", CHECK_TOO_MANY, count, "must have at most %d items",
                         SELECTABLE_FIELDS_MAX);
    seen_release(&seen);
}
