/* Schemas, the same for both versions of OpenAPI but for where references stand and how a choice of types is told. */
#include "common/base.h"

#include "apiserver/discovery/openapi_parts.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/fields/schema.h"
#include "common/kube/version.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/shared/types.h"
#include "common/mem.h"

#include <stdio.h>

#define META "io.k8s.apimachinery.pkg.apis.meta.v1."
#define EXTENSIONS "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1."

struct json *openapi_reference_named(struct openapi *o, const char *name)
{
    char text[OPENAPI_NAME_MAX + 32];
    struct json *ref = json_new_object(o->d);
    (void)snprintf(text, sizeof text, "%s%s", o->v3 ? "#/components/schemas/" : "#/definitions/", name); /* fits */
    json_set_str(o->d, ref, "$ref", text);
    return ref;
}

struct json *openapi_gvk(struct openapi *o, const char *group, const char *version, const char *kind)
{
    struct json *gvk = json_new_object(o->d);
    json_set_str(o->d, gvk, "group", group);
    json_set_str(o->d, gvk, "kind", kind);
    json_set_str(o->d, gvk, "version", version);
    return gvk;
}

static struct json *plain(struct openapi *o, const char *type, const char *format)
{
    struct json *s = json_new_object(o->d);
    json_set_str(o->d, s, "type", type);
    if (format != NULL)
        json_set_str(o->d, s, "format", format);
    return s;
}

static bool is_defined(const struct openapi *o, const char *name) { return map_get(&o->built_in, slice_str(name)) != NULL; }

/* Two tables of one type need `shown_as`. A CRD's group can spell any name, and never replaces another definition. */
static void define(struct openapi *o, const char *name, struct json *schema, bool is_custom)
{
    if (!is_custom) {
        ASSERT(!is_defined(o, name));
        map_put(&o->built_in, slice_str(name), o);
    }
    if (!is_custom || !is_defined(o, name))
        json_set(o->d, o->schemas, name, schema);
}

/* Scalars with a name of their own. A choice of types cannot be said in 2.0. */
static const struct scalar {
    enum field_type type;
    const char *name, *format, *doc;
    const char *either; /* the other type of a choice with string */
} scalars[] = {
    {FIELD_QUANTITY, "io.k8s.apimachinery.pkg.api.resource.Quantity", NULL,
     "An amount as a decimal number with an optional suffix: 250m, 1.5, 2k, 64Mi, 1e3.", "number"},
    {FIELD_INT_OR_STRING, "io.k8s.apimachinery.pkg.util.intstr.IntOrString", "int-or-string",
     "A whole number, or a string such as a name or a percentage.", "integer"},
    {FIELD_TIME, META "Time", "date-time", "A time to the second, as RFC 3339 writes it.", NULL},
    {FIELD_MICRO_TIME, META "MicroTime", "date-time", "A time to the microsecond, as RFC 3339 writes it.", NULL},
    {FIELD_DURATION, META "Duration", NULL, "A span of time such as 1h30m or 250ms.", NULL},
};

static struct json *scalar_schema(struct openapi *o, const struct scalar *s)
{
    struct json *schema = o->v3 && s->either != NULL ? json_new_object(o->d) : plain(o, "string", NULL);
    if (o->v3 && s->either != NULL) {
        struct json *choice = json_new_array(o->d);
        json_append(choice, plain(o, s->either, NULL));
        json_append(choice, plain(o, "string", NULL));
        json_set(o->d, schema, "oneOf", choice);
    }
    if (s->format != NULL)
        json_set_str(o->d, schema, "format", s->format);
    json_set_str(o->d, schema, "description", s->doc);
    return schema;
}

/* Kubernetes' types for FIELD_RAW, by the field's name. Clients check values against them. */
static const struct raw_type {
    const char *field, *name, *doc;
    bool is_object; /* otherwise it has no type */
} raw_types[] = {
    {"default", EXTENSIONS "JSON", "Any JSON value.", false},
    {"enum", EXTENSIONS "JSON", "Any JSON value.", false},
    {"example", EXTENSIONS "JSON", "Any JSON value.", false},
    {"items", EXTENSIONS "JSONSchemaPropsOrArray", "A schema, or a list of schemas.", false},
    {"additionalItems", EXTENSIONS "JSONSchemaPropsOrBool", "A schema, or a boolean.", false},
    {"additionalProperties", EXTENSIONS "JSONSchemaPropsOrBool", "A schema, or a boolean.", false},
    {"dependencies", EXTENSIONS "JSONSchemaPropsOrStringArray", "A schema, or a list of strings.", false},
    {"status", EXTENSIONS "CustomResourceSubresourceStatus", "An empty object that enables the subresource.", true},
    {"fieldsV1", META "FieldsV1", "A set of fields, as a tree.", true},
    {NULL, "io.k8s.apimachinery.pkg.runtime.RawExtension", "An object of any type.", true},
};

static struct json *raw_schema(struct openapi *o, const struct field *f)
{
    if (strcmp(f->name, "extra") == 0 || strcmp(f->name, "attestations") == 0) { /* lists of strings */
        struct json *list = plain(o, "array", NULL);
        json_set(o->d, list, "items", plain(o, "string", NULL));
        return list;
    }

    const struct raw_type *t = raw_types;
    while (t->field != NULL && strcmp(t->field, f->name) != 0)
        t++;
    if (!is_defined(o, t->name)) {
        struct json *schema = t->is_object ? plain(o, "object", NULL) : json_new_object(o->d);
        json_set_str(o->d, schema, "description", t->doc);
        define(o, t->name, schema, false);
    }
    return openapi_reference_named(o, t->name);
}

static struct json *base_schema(struct openapi *o, const struct field *f)
{
    static const struct {
        const char *type, *format;
    } words[] = {
        [FIELD_STRING] = {"string", NULL},     [FIELD_BOOL] = {"boolean", NULL},
        [FIELD_INT32] = {"integer", "int32"},  [FIELD_INT64] = {"integer", "int64"},
        [FIELD_DOUBLE] = {"number", "double"}, [FIELD_BYTES] = {"string", "byte"},
    };
    if (f->type == FIELD_RAW)
        return raw_schema(o, f);
    if (f->type == FIELD_OBJECT)
        return openapi_reference(o, published_find(o->types, f->object));
    for (size_t i = 0; i < ARRAY_LEN(scalars); i++) {
        if (scalars[i].type != f->type)
            continue;
        if (!is_defined(o, scalars[i].name))
            define(o, scalars[i].name, scalar_schema(o, &scalars[i]), false);
        return openapi_reference_named(o, scalars[i].name);
    }
    return plain(o, words[f->type].type, words[f->type].format);
}

/* OpenAPI 3 shows what Go has in a field that cannot be nil. */
static void set_zero_default(struct openapi *o, const struct field *f, struct json *schema)
{
    if (!o->v3)
        return;
    switch (f->type) {
    case FIELD_STRING: json_set_str(o->d, schema, "default", ""); break;
    case FIELD_BOOL: json_set_bool(o->d, schema, "default", false); break;
    case FIELD_INT32:
    case FIELD_INT64: json_set_int(o->d, schema, "default", 0); break;
    case FIELD_OBJECT: json_set(o->d, schema, "default", json_new_object(o->d)); break;
    default: break;
    }
}

static bool is_always_written(const struct field *f)
{
    const bool required = f->type != FIELD_OBJECT && /* an object may be a pointer */
                          (schema_requires(f) || (f->flags & FIELD_ZERO));
    return f->shape == FIELD_ONE && !(f->flags & FIELD_POINTER) && (required || (f->flags & FIELD_ALWAYS));
}

static void set_default(struct openapi *o, const struct field *f, struct json *schema)
{
    struct json *value = NULL;
    if (f->fallback == NULL && is_always_written(f))
        set_zero_default(o, f, schema);
    if (f->fallback == NULL)
        return;
    int code = json_parse(o->d, slice_str(f->fallback), &value, NULL);
    ASSERT(code == 0); /* tables hold JSON */
    json_set(o->d, schema, "default", value);
}

static void set_merging(struct openapi *o, const struct field *f, struct json *schema)
{
    static const char *const strategies[] = {NULL, "merge", "retainKeys", "merge,retainKeys", "replace"};
    static const char *const kinds[] = {[LIST_ATOMIC] = "atomic", [LIST_SET] = "set", [LIST_MAP] = "map"};
    if (f->shape == FIELD_LIST)
        json_set_str(o->d, schema, "x-kubernetes-list-type", kinds[f->list]);
    if (f->list == LIST_MAP && f->list_keys != NULL) {
        struct json *keys = json_new_array(o->d);
        struct slice rest = slice_str(f->list_keys);
        while (rest.data != NULL)
            json_append(keys, json_new_string(o->d, slice_cut(&rest, ',')));
        json_set(o->d, schema, "x-kubernetes-list-map-keys", keys);
    }
    if (f->flags & (FIELD_ATOMIC | FIELD_GRANULAR))
        json_set_str(o->d, schema, "x-kubernetes-map-type", f->flags & FIELD_ATOMIC ? "atomic" : "granular");
    if (f->merge_key != NULL)
        json_set_str(o->d, schema, "x-kubernetes-patch-merge-key", f->merge_key);
    if (f->patch != 0 && f->patch < ARRAY_LEN(strategies))
        json_set_str(o->d, schema, "x-kubernetes-patch-strategy", strategies[f->patch]);
}

/* A reference beside which something else is said stands in an allOf of its own: 3.0 ignores the neighbours of a $ref.
 */
static struct json *wrap(struct openapi *o, struct json *base)
{
    if (!o->v3 || json_get(base, "$ref") == NULL)
        return base;
    struct json *schema = json_new_object(o->d), *all = json_new_array(o->d);
    json_append(all, base);
    json_set(o->d, schema, "allOf", all);
    return schema;
}

static void set_one_of(struct openapi *o, const struct field *f, struct json *schema)
{
    const char *const *names = f->published != NULL ? f->published : f->one_of;
    if (names == NULL)
        return;
    struct json *values = json_new_array(o->d);
    for (const char *const *v = names; *v != NULL; v++)
        json_append(values, json_new_str(o->d, *v));
    json_set(o->d, schema, "enum", values);
}

static struct json *field_schema(struct openapi *o, const struct field *f)
{
    struct json *schema;
    if (f->shape == FIELD_ONE) {
        schema = wrap(o, base_schema(o, f));
    } else {
        schema = plain(o, f->shape == FIELD_LIST ? "array" : "object", NULL);
        struct json *element = wrap(o, base_schema(o, f));
        set_one_of(o, f, element);
        json_set(o->d, schema, f->shape == FIELD_LIST ? "items" : "additionalProperties", element);
    }
    if (f->doc != NULL)
        json_set_str(o->d, schema, "description", f->doc);
    set_default(o, f, schema);
    if (f->shape == FIELD_ONE)
        set_one_of(o, f, schema);
    set_merging(o, f, schema);
    return schema;
}

static void add_properties(struct openapi *o, const struct type *t, struct json *properties, struct json *required)
{
    for (const struct field *f = type_fields(t); f->name != NULL; f++) {
        if (f->flags & FIELD_INLINE) {
            add_properties(o, f->object, properties, required);
            continue;
        }
        json_set(o->d, properties, f->name, field_schema(o, f));
        if (schema_requires(f))
            json_append(required, json_new_str(o->d, f->name));
    }
}

static bool is_opaque_in_v2(const struct openapi *o, const struct json *schema)
{
    return !o->v3 && json_bool_at(schema, "x-kubernetes-preserve-unknown-fields", false);
}

/* Adds the members that every object has. Kubernetes' conformance tests match the first words of the descriptions. */
static void add_object_members(struct openapi *o, struct json *schema)
{
    static const struct field members[] = {
        {.name = "apiVersion", .type = FIELD_STRING, .doc = "APIVersion defines the group and version of the object."},
        {.name = "kind", .type = FIELD_STRING, .doc = "Kind of the object, in camel case."},
        {.name = "metadata",
         .type = FIELD_OBJECT,
         .object = &type_object_meta,
         .doc = "Standard object's metadata: name, namespace, labels and annotations."},
    };
    struct json *properties = json_ensure_object(o->d, schema, "properties");
    for (size_t i = 0; i < ARRAY_LEN(members); i++)
        json_set(o->d, properties, members[i].name, field_schema(o, &members[i]));
}

static void complete_embedded(struct openapi *o, struct json *schema)
{
    static const char *const required[] = {"kind", "apiVersion"};
    if (json_type(schema) != JSON_OBJECT)
        return;
    for (struct json_iterator i = json_iterate(json_get(schema, "properties")); json_next(&i);)
        complete_embedded(o, i.value);
    complete_embedded(o, json_get(schema, "items"));
    complete_embedded(o, json_get(schema, "additionalProperties"));
    if (!json_bool_at(schema, "x-kubernetes-embedded-resource", false) || is_opaque_in_v2(o, schema))
        return;
    add_object_members(o, schema);
    for (size_t i = 0; i < ARRAY_LEN(required); i++)
        if (!json_has_slice(json_get(schema, "required"), slice_str(required[i])))
            member_append(o->d, schema, "required", json_new_str(o->d, required[i]));
}

static void add_selectable_fields(struct openapi *o, const struct kind *k, struct json *schema)
{
    for (const struct selectable *s = k == NULL ? NULL : k->selectable; s != NULL && s->label != NULL; s++) {
        struct json *one = json_new_object(o->d);
        json_set_str(o->d, one, "fieldPath", s->label);
        member_append(o->d, schema, "x-kubernetes-selectable-fields", one);
    }
}

/* Of a custom resource. kubectl would reject unknown fields beside the named ones of an OpenAPI 2 schema. */
static struct json *custom_schema(struct openapi *o, const struct published *p)
{
    struct json *schema = p->type->rules->publish(p->type, o->d, o->v3);
    if (is_opaque_in_v2(o, schema)) {
        schema = plain(o, "object", NULL);
    } else {
        add_object_members(o, schema);
        complete_embedded(o, schema);
    }
    add_selectable_fields(o, p->kind, schema);
    return schema;
}

static struct json *table_schema(struct openapi *o, const struct published *p)
{
    struct json *schema = plain(o, "object", NULL), *properties = json_new_object(o->d),
                *required = json_new_array(o->d);
    if (p->type->doc != NULL)
        json_set_str(o->d, schema, "description", p->type->doc);
    add_properties(o, p->type, properties, required);
    if (json_size(properties) > 0)
        json_set(o->d, schema, "properties", properties);
    if (json_size(required) > 0)
        json_set(o->d, schema, "required", required);
    if (p->type->atomic)
        json_set_str(o->d, schema, "x-kubernetes-map-type", "atomic");
    return schema;
}

static void set_gvk(struct openapi *o, const struct kind *k, const char *kind, struct json *schema)
{
    struct json *list = json_new_array(o->d);
    json_append(list, openapi_gvk(o, k->group, k->version, kind));
    json_set(o->d, schema, "x-kubernetes-group-version-kind", list);
}

static struct json *type_schema(struct openapi *o, const struct published *p)
{
    struct json *schema = p->type->rules == NULL ? table_schema(o, p) : custom_schema(o, p);
    if (p->kind != NULL)
        set_gvk(o, p->kind, p->kind->name, schema);
    return schema;
}

struct json *openapi_reference(struct openapi *o, const struct published *p)
{
    char name[OPENAPI_NAME_MAX];
    ASSERT(p != NULL);
    size_t at = (size_t)(p - o->types->list);
    published_name(p, name);
    if (!o->used[at]) {
        o->used[at] = true; /* before its fields: types may hold themselves */
        define(o, name, type_schema(o, p), p->type->rules != NULL);
    }
    return openapi_reference_named(o, name);
}

static struct json *list_metadata(struct openapi *o)
{
    static const struct field shard_fields[] = {
        {.name = "selector", .type = FIELD_STRING, .flags = FIELD_ZERO, .doc = "The request's shardSelector."},
        {0},
    };
    static const struct type shard = {.doc = "A part of a list. The feature is disabled.", .fields = shard_fields};
    static const struct field fields[] = {
        {.name = "continue", .type = FIELD_STRING, .doc = "Token that fetches the next page."},
        {.name = "remainingItemCount", .type = FIELD_INT64, .doc = "Number of objects after this page."},
        {.name = "resourceVersion", .type = FIELD_STRING, .doc = "Version at which the list was read."},
        {.name = "selfLink", .type = FIELD_STRING, .doc = "Deprecated, and never set."},
        {0},
    };
    static const struct type type = {.doc = "Metadata of a list.", .fields = fields};
    if (!is_defined(o, META "ListMeta")) {
        struct json *meta = table_schema(o, &(struct published){.type = &type});
        json_set(o->d, json_get(meta, "properties"), "shardInfo", openapi_reference_named(o, META "ShardInfo"));
        define(o, META "ShardInfo", table_schema(o, &(struct published){.type = &shard}), false);
        define(o, META "ListMeta", meta, false);
    }

    struct json *schema = wrap(o, openapi_reference_named(o, META "ListMeta"));
    set_zero_default(o, &(struct field){.type = FIELD_OBJECT}, schema);
    return schema;
}

/* The caller frees both. */
static void list_names(const struct openapi *o, const struct kind *k, char **ret_kind, char **ret_definition)
{
    char package[OPENAPI_NAME_MAX];
    published_name(published_find(o->types, k->type), package);
    *strrchr(package, '.') = '\0';
    *ret_kind = k->list_name != NULL ? mem_strdup(k->list_name) : mem_printf("%sList", k->name);
    *ret_definition = mem_printf("%s.%s", package, *ret_kind);
}

static void define_list(struct openapi *o, const struct kind *k)
{
    const struct field fields[] = {
        {.name = "apiVersion", .type = FIELD_STRING},
        {.name = "kind", .type = FIELD_STRING},
        {.name = "items", .type = FIELD_OBJECT, .shape = FIELD_LIST, .object = k->type, .flags = FIELD_REQUIRED},
        {0},
    };
    const struct type type = {.doc = "A list of objects of one kind.", .fields = fields};
    struct json *schema = table_schema(o, &(struct published){.type = &type});
    json_set(o->d, json_get(schema, "properties"), "metadata", list_metadata(o));
    json_remove(json_at(schema, "properties.items"), "x-kubernetes-list-type"); /* a list is never applied */

    char *kind, *name;
    list_names(o, k, &kind, &name);
    set_gvk(o, k, kind, schema);
    define(o, name, schema, k->type->rules != NULL);
    mem_free(name);
    mem_free(kind);
}

struct json *openapi_list_reference(struct openapi *o, const struct kind *k)
{
    char *kind, *name;
    list_names(o, k, &kind, &name);
    struct json *reference = openapi_reference_named(o, name);
    mem_free(name);
    mem_free(kind);
    return reference;
}

/* No kind's table reaches the types of Status, so the caller adds their references to the returned properties. */
static struct json *define_plain(struct openapi *o, const char *name, const char *doc, const struct field *fields)
{
    struct json *schema = table_schema(o, &(struct published){.type = &(struct type){.doc = doc, .fields = fields}});
    define(o, name, schema, false);
    return json_get(schema, "properties");
}

static void define_status(struct openapi *o)
{
    static const struct field cause[] = {
        {.name = "field", .type = FIELD_STRING, .doc = "Path of the field that has caused the error."},
        {.name = "message", .type = FIELD_STRING, .doc = "Description of the cause."},
        {.name = "reason", .type = FIELD_STRING, .doc = "Type of the cause, for programs."},
        {0},
    };
    static const struct field details[] = {
        {.name = "causes", .type = FIELD_STRING, .shape = FIELD_LIST, .doc = "Causes of the failure."},
        {.name = "group", .type = FIELD_STRING, .doc = "API group of the object."},
        {.name = "kind", .type = FIELD_STRING, .doc = "Kind or resource of the object."},
        {.name = "name", .type = FIELD_STRING, .doc = "Name of the object."},
        {.name = "retryAfterSeconds", .type = FIELD_INT32, .doc = "Seconds to wait before a retry."},
        {.name = "uid", .type = FIELD_STRING, .doc = "UID of the object."},
        {0},
    };
    static const struct field status[] = {
        {.name = "apiVersion", .type = FIELD_STRING},
        {.name = "code", .type = FIELD_INT32, .doc = "HTTP status code."},
        {.name = "kind", .type = FIELD_STRING},
        {.name = "message", .type = FIELD_STRING, .doc = "Description of the result."},
        {.name = "reason", .type = FIELD_STRING, .doc = "Type of the failure, for programs."},
        {.name = "status", .type = FIELD_STRING, .doc = "Success or Failure."},
        {0},
    };
    (void)define_plain(o, META "StatusCause", "One cause of a failure.", cause);

    struct json *element = wrap(o, openapi_reference_named(o, META "StatusCause"));
    struct json *properties = define_plain(o, META "StatusDetails", "The object and causes of a result.", details);
    json_set(o->d, json_get(properties, "causes"), "items", element);

    properties = define_plain(o, META "Status", "The result of a request that returns no object.", status);
    json_set(o->d, properties, "details", wrap(o, openapi_reference_named(o, META "StatusDetails")));
    json_set(o->d, properties, "metadata", list_metadata(o));
    set_gvk(o, &(struct kind){.group = "", .version = "v1"}, "Status", json_get(o->schemas, META "Status"));
}

struct json *openapi_status_reference(struct openapi *o)
{
    if (!is_defined(o, META "Status"))
        define_status(o);
    return openapi_reference_named(o, META "Status");
}

struct json *openapi_patch_reference(struct openapi *o)
{
    if (!is_defined(o, META "Patch"))
        (void)define_plain(o, META "Patch", "The body of a PATCH request.", (const struct field[]){{0}});
    return openapi_reference_named(o, META "Patch");
}

static void add_kind(struct openapi *o, const struct kind *k, struct json *paths)
{
    const struct published *p = published_find(o->types, k->type);
    (void)openapi_reference(o, p); /* also of bodies that no path has */
    if (*k->plural != '\0' && kinds_has_verb(k->verbs, "list"))
        define_list(o, k);
    openapi_paths(o, k, paths);
}

static void set_info(struct openapi *o, struct json *document)
{
    struct json *info = json_new_object(o->d);
    json_set_str(o->d, info, "title", "Kubernetes");
    json_set_str(o->d, info, "version", KUBE_VERSION);
    json_set(o->d, document, "info", info);
}

void openapi_document(const struct kind *const *kinds, const char *group, const char *version, struct buf *out)
{
    struct json_doc *d = json_doc_new();
    struct published_types *types = NEW(struct published_types);
    struct openapi o = {.d = d, .types = types, .v3 = true, .schemas = json_new_object(d)};
    struct json *document = json_new_object(d), *paths = json_new_object(d), *components = json_new_object(d);
    published_collect(types, kinds, group, version);
    o.used = mem_zalloc(types->count);
    json_set_str(d, document, "openapi", "3.0.0");
    set_info(&o, document);
    for (const struct kind *const *k = kinds; *k != NULL; k++) {
        if (strcmp((*k)->group, group) != 0 || strcmp((*k)->version, version) != 0)
            continue;
        add_kind(&o, *k, paths);
    }
    json_set(d, document, "paths", paths);
    json_set(d, components, "schemas", o.schemas);
    json_set(d, document, "components", components);
    json_print(document, out);
    buf_append_char(out, '\n');
    mem_free(o.used);
    map_release(&o.built_in);
    published_release(types);
    mem_free(types);
    json_doc_free(d);
}

struct json *openapi_v2(const struct kind *const *kinds, struct json_doc *d)
{
    struct published_types *types = NEW(struct published_types);
    struct openapi o = {.d = d, .types = types, .v3 = false, .schemas = json_new_object(d)};
    struct json *document = json_new_object(d), *paths = json_new_object(d);
    published_collect(types, kinds, NULL, NULL);
    o.used = mem_zalloc(types->count);
    json_set_str(d, document, "swagger", "2.0");
    set_info(&o, document);
    for (const struct kind *const *k = kinds; *k != NULL; k++)
        add_kind(&o, *k, paths);
    json_set(d, document, "paths", paths);
    json_set(d, document, "definitions", o.schemas);
    mem_free(o.used);
    map_release(&o.built_in);
    published_release(types);
    mem_free(types);
    return document;
}
