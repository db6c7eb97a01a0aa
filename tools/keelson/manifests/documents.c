/* Parses manifests as kubectl does, for the directory that the supervisor applies. */
#include "common/base.h"
#include "tools/keelson/manifests/documents.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "common/encoding/json_scan.h"
#include "common/encoding/utf8.h"
#include "common/encoding/yaml.h"

bool documents_is_file(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL &&
           (strcasecmp(dot, ".yaml") == 0 || strcasecmp(dot, ".yml") == 0 || strcasecmp(dot, ".json") == 0);
}

static int add_object(struct json_doc *d, const struct json *object, struct json *objects, struct err *reterr)
{
    static const char *const required[] = {"apiVersion", "kind", "metadata.name"};
    for (size_t i = 0; i < ARRAY_LEN(required); i++)
        if (json_string_at(object, required[i]).size == 0)
            return err_set(reterr, ERR_BAD_REQUEST, "object %zu has no %s", json_size(objects) + 1, required[i]);
    json_append(objects, json_share(d, object));
    return 0;
}

/* The API omits the type of a list's items. */
static void inherit_type(struct json_doc *d, const struct json *list, struct json *item)
{
    struct slice kind = json_string_at(list, "kind");
    if (json_type(item) != JSON_OBJECT || json_get(item, "kind") != NULL || json_get(item, "apiVersion") != NULL)
        return;

    kind.size -= strlen("List");
    json_set_string(d, item, "apiVersion", json_string_at(list, "apiVersion"));
    json_set_string(d, item, "kind", kind);
}

static int add_document(struct json_doc *d, const struct json *document, struct json *objects, struct err *reterr)
{
    int rv = 0;
    if (json_type(document) == JSON_NULL)
        return 0;
    if (!slice_has_suffix(json_string_at(document, "kind"), SLICE("List")) || json_get(document, "items") == NULL)
        return add_object(d, document, objects, reterr);

    for (struct json_iterator i = json_iterate(json_get(document, "items")); rv == 0 && json_next(&i);) {
        inherit_type(d, document, i.value);
        rv = add_document(d, i.value, objects, reterr);
    }
    return rv;
}

static struct slice skip_space(struct slice text)
{
    while (text.size > 0 && isspace((unsigned char)text.data[0]))
        text = slice_from(text, 1);
    return text;
}

/* YAML has neither escapes for surrogate pairs, nor several objects in a row. NULL: the text is not JSON. */
static struct json *parse_json(struct json_doc *d, struct slice text)
{
    struct json *documents = json_new_array(d), *one;
    text = utf8_without_mark(text);

    for (size_t end; (text = skip_space(text)).size > 0; text = slice_from(text, end)) {
        end = text.data[0] == '{' ? json_skip(text, 0) : 0;
        if (end == 0 || json_parse(d, slice_of(text.data, end), &one, NULL) != 0)
            return NULL;
        json_append(documents, json_share(d, one));
    }
    return documents;
}

static int parse_yaml(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf json = {0};
    int rv = yaml_documents_to_json(text, &json, reterr);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&json), ret, reterr);
    return rv;
}

/* These errors of the YAML parser quote the text, which may be a Secret's value. */
static void remove_quotation(struct err *why)
{
    static const char *const rows[][2] = {
        {"unsupported ", "a key or a value is not supported: put it in quotes"},
        {"cannot decode ", "a value does not match its tag: put it in quotes"},
        {"unknown anchor ", "an alias has no anchor: put a value that begins with * in quotes"},
        {"anchor '", "an anchor's value contains itself"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        char *found = strstr(why->message, rows[i][0]);
        if (found != NULL)
            (void)snprintf(found, sizeof why->message - (size_t)(found - why->message), "%s", rows[i][1]);
    }
}

int documents_parse(struct json_doc *d, struct slice text, struct json **ret_objects, struct err *reterr)
{
    struct json *objects = json_new_array(d), *documents = parse_json(d, text);
    int rv = documents != NULL ? 0 : parse_yaml(d, text, &documents, reterr);
    for (struct json_iterator i = json_iterate(documents); rv == 0 && json_next(&i);)
        rv = add_document(d, i.value, objects, reterr);

    if (rv == 0)
        *ret_objects = objects;
    else
        remove_quotation(reterr);
    return rv;
}

struct slice documents_group(const struct json *object)
{
    const struct slice version = json_string_at(object, "apiVersion");
    const size_t slash = slice_find(version, '/');
    return slice_of(version.data, slash < version.size ? slash : 0);
}

void documents_name(const struct json *object, struct buf *out)
{
    const struct slice group = documents_group(object), namespace = json_string_at(object, "metadata.namespace");
    buf_printf(out, "%.*s%s%.*s ", SLICE_ARGS(json_string_at(object, "kind")), group.size > 0 ? "." : "",
               SLICE_ARGS(group));
    if (namespace.size > 0 && !slice_is(namespace, "default"))
        buf_printf(out, "%.*s/", SLICE_ARGS(namespace));
    buf_append_slice(out, json_string_at(object, "metadata.name"));
}

bool documents_is_kind(const struct json *object, const char *group, const char *kind)
{
    return slice_is(documents_group(object), group) && slice_is(json_string_at(object, "kind"), kind);
}

bool documents_is_crd(const struct json *object)
{
    return documents_is_kind(object, "apiextensions.k8s.io", "CustomResourceDefinition");
}

bool documents_comes_first(const struct json *object)
{
    return documents_is_kind(object, "", "Namespace") || documents_is_crd(object);
}
