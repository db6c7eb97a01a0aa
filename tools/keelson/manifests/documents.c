/* Parses manifests as kubectl does, for the directory that the supervisor applies. */
#include "common/base.h"
#include "tools/keelson/manifests/documents.h"

#include <stdio.h>
#include <strings.h>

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

static int add_document(struct json_doc *d, const struct json *document, struct json *objects, struct err *reterr)
{
    int rv = 0;
    if (json_type(document) == JSON_NULL)
        return 0;
    if (!slice_has_suffix(json_string_at(document, "kind"), SLICE("List")) || json_get(document, "items") == NULL)
        return add_object(d, document, objects, reterr);
    for (struct json_iterator i = json_iterate(json_get(document, "items")); rv == 0 && json_next(&i);)
        rv = add_document(d, i.value, objects, reterr);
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
    struct json *objects = json_new_array(d), *parsed;
    struct buf json = {0};
    int rv = 0;
    if (json_parse(d, text, &parsed, NULL) == 0) /* YAML has no escapes for surrogate pairs */
        rv = add_document(d, parsed, objects, reterr);
    else if ((rv = yaml_documents_to_json(text, &json, reterr)) == 0 &&
             (rv = json_parse(d, buf_slice(&json), &parsed, reterr)) == 0)
        for (struct json_iterator i = json_iterate(parsed); rv == 0 && json_next(&i);)
            rv = add_document(d, i.value, objects, reterr);
    buf_release(&json);
    if (rv == 0)
        *ret_objects = objects;
    else
        remove_quotation(reterr);
    return rv;
}

static struct slice group_of(const struct json *object)
{
    const struct slice version = json_string_at(object, "apiVersion");
    return slice_of(version.data, slice_find(version, '/') % version.size);
}

void documents_name(const struct json *object, struct buf *out)
{
    const struct slice group = group_of(object), namespace = json_string_at(object, "metadata.namespace");
    buf_printf(out, "%.*s%s%.*s ", SLICE_ARGS(json_string_at(object, "kind")), group.size > 0 ? "." : "",
               SLICE_ARGS(group));
    if (namespace.size > 0 && !slice_is(namespace, "default"))
        buf_printf(out, "%.*s/", SLICE_ARGS(namespace));
    buf_append_slice(out, json_string_at(object, "metadata.name"));
}

static bool is_kind(const struct json *object, const char *group, const char *kind)
{
    return slice_is(group_of(object), group) && slice_is(json_string_at(object, "kind"), kind);
}

bool documents_is_crd(const struct json *object)
{
    return is_kind(object, "apiextensions.k8s.io", "CustomResourceDefinition");
}

bool documents_comes_first(const struct json *object)
{
    return is_kind(object, "", "Namespace") || documents_is_crd(object);
}
