/* Parses configuration files and checks their shape; see config_file.h. */
#include "common/base.h"

#include "common/duration.h"
#include "common/encoding/utf8.h"
#include "common/encoding/yaml.h"
#include "common/kube/config_file.h"
#include "common/text_file.h"

#include <stdio.h>

/* The file may hold keys or tokens. */
static void wipe(struct buf *b)
{
    if (b->data != NULL)
        explicit_bzero(b->data, b->size);
    buf_release(b);
}

int config_file_parse(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr)
{
    text = utf8_without_mark(text);
    if (json_parse(d, text, ret, NULL) == 0) /* YAML 1.1 lacks some of JSON's escapes */
        return 0;
    struct buf json = {0};
    int code = yaml_to_json(text, &json, reterr);
    code = code != 0 ? code : json_parse(d, buf_slice(&json), ret, reterr);
    wipe(&json);
    return code;
}

int config_file_read(struct json_doc *d, const char *file, struct json **ret, struct err *reterr)
{
    struct buf text = {0};
    int code = text_file_read(file, &text, reterr);
    if (code == 0 && (code = config_file_parse(d, buf_slice(&text), ret, reterr)) != 0)
        (void)err_wrap(reterr, code, "%s", file); /* returns the same code */
    wipe(&text);
    return code;
}

int config_inside(struct err *reterr, int code, const char *format, ...)
{
    if (code == 0 || reterr == NULL)
        return code;
    const struct err inner = *reterr;
    char path[ERR_MESSAGE_MAX];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(path, sizeof path, format, args); /* a longer message is cut anyway */
    va_end(args);
    return err_set(reterr, code, "%s.%s", path, inner.message);
}

static bool is_among(const char *values, struct slice text)
{
    for (struct slice rest = slice_str(values); rest.size > 0;)
        if (slice_equal(slice_trim(slice_cut(&rest, ',')), text))
            return true;
    return false;
}

static bool is_empty(const struct json *v)
{
    return v == NULL || (json_type(v) == JSON_STRING && json_string(v).size == 0) ||
           (json_type(v) == JSON_ARRAY && json_size(v) == 0);
}

static int check_elements(const struct config_field *f, const struct json *list, struct err *reterr)
{
    int code = 0;
    for (struct json_iterator i = json_iterate(list); code == 0 && json_next(&i);) {
        const size_t n = i.position - 1;
        if (f->type == CONFIG_TEXTS && json_string(i.value).size == 0)
            code = err_set(reterr, ERR_BAD_REQUEST, "%s[%zu]: must be a string that is not empty", f->name, n);
        else if (f->type == CONFIG_OBJECTS && json_type(i.value) != JSON_OBJECT)
            code = err_set(reterr, ERR_BAD_REQUEST, "%s[%zu]: must be an object", f->name, n);
        else if (f->type == CONFIG_OBJECTS)
            code = config_inside(reterr, config_check_fields(f->fields, i.value, reterr), "%s[%zu]", f->name, n);
    }
    return code;
}

static int check_value(const struct config_field *f, struct json *v, struct err *reterr)
{
    static const struct {
        enum json_type json;
        const char *words;
    } types[] = {[CONFIG_TEXT] = {JSON_STRING, "a string"},
                 [CONFIG_BOOL] = {JSON_BOOL, "true or false"},
                 [CONFIG_DURATION] = {JSON_STRING, "a duration such as 3s or 5m"},
                 [CONFIG_OBJECT] = {JSON_OBJECT, "an object"},
                 [CONFIG_TEXTS] = {JSON_ARRAY, "a list of strings"},
                 [CONFIG_OBJECTS] = {JSON_ARRAY, "a list of objects"}};
    int64_t ns = 0;
    if (f->type == CONFIG_REFUSED)
        return is_empty(v) ? 0 : err_set(reterr, ERR_BAD_REQUEST, "%s: is not supported: %s", f->name, f->why);
    if (json_type(v) != types[f->type].json ||
        (f->type == CONFIG_DURATION && (!duration_parse_ns(json_string(v), &ns) || ns < 0)))
        return err_set(reterr, ERR_BAD_REQUEST, "%s: must be %s", f->name, types[f->type].words);
    if (f->values != NULL && !is_empty(v) && !is_among(f->values, json_string(v)))
        return err_set(reterr, ERR_BAD_REQUEST, "%s: Unsupported value: \"%s\": supported values: %s", f->name,
                       json_string(v).data, f->values);
    if (f->type == CONFIG_OBJECT)
        return config_inside(reterr, config_check_fields(f->fields, v, reterr), "%s", f->name);
    return json_type(v) == JSON_ARRAY ? check_elements(f, v, reterr) : 0;
}

static int check_members(const struct config_field *fields, struct json *object, bool is_root, struct err *reterr)
{
    int code = 0;
    for (struct json_iterator i = json_iterate(object); code == 0 && json_next(&i);) {
        const struct config_field *f = fields;
        while (f->name != NULL && !slice_is(i.key, f->name))
            f++;
        if (json_type(i.value) == JSON_NULL)
            json_iterator_remove(&i);
        else if (f->name != NULL)
            code = check_value(f, i.value, reterr);
        else if (!is_root || !is_among("apiVersion, kind", i.key))
            code = err_set(reterr, ERR_BAD_REQUEST, "%.*s: unknown field", SLICE_ARGS(i.key));
    }
    for (const struct config_field *f = fields; code == 0 && f->name != NULL; f++)
        if (f->required && is_empty(json_get(object, f->name)))
            code = err_set(reterr, ERR_BAD_REQUEST, "%s: Required value", f->name);
    return code;
}

int config_check_fields(const struct config_field *fields, struct json *object, struct err *reterr)
{
    return fields == NULL ? 0 : check_members(fields, object, false, reterr);
}

int config_file_check(const struct config_kind *k, struct json *root, struct err *reterr)
{
    if (!slice_is(json_string_at(root, "kind"), k->name))
        return err_set(reterr, ERR_BAD_REQUEST, "kind: must be %s", k->name);
    if (!is_among(k->versions, json_string_at(root, "apiVersion")))
        return err_set(reterr, ERR_BAD_REQUEST, "apiVersion: must be one of %s", k->versions);
    SCOPED(buf_release) struct buf path = {0};
    return json_duplicate(root, &path) ? err_set(reterr, ERR_BAD_REQUEST, "%s: duplicate field", path.data)
                                       : check_members(k->fields, root, true, reterr);
}

unsigned config_ms(const struct json *duration, unsigned fallback)
{
    int64_t ns = 0;
    if (duration == NULL || !duration_parse_ns(json_string(duration), &ns) || ns <= 0)
        return fallback;
    return (unsigned)MIN((ns - 1) / 1000000 + 1, (int64_t)UINT32_MAX);
}

const char *config_path(struct json_doc *d, const char *file, struct slice path)
{
    const char *slash = slice_has_prefix(path, SLICE("/")) ? NULL : strrchr(file, '/');
    const size_t directory = slash == NULL ? 0 : (size_t)(slash - file) + 1;
    char *whole = json_doc_alloc(d, directory + path.size + 1);
    memcpy(whole, file, directory);
    memcpy(whole + directory, path.data, path.size);
    return whole;
}
