/* Builds the kinds of a CRD. */
#include "common/base.h"

#include "apiserver/custom/custom.h"
#include "apiserver/fields/print/json_path.h"
#include "apiserver/kinds/conversion.h"
#include "apiserver/kinds/custom_kinds.h"
#include "apiserver/kinds/extension/custom_status.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/list_limits.h"
#include "common/map.h"

#include <stdlib.h>

#define SCALE_PATH_MAX 255 /* a longer path disables the subresource */

static const char *text_at(struct arena *a, const struct json *v, const char *path)
{
    return arena_strdup(a, json_string_at(v, path));
}

static const char *const *texts(struct arena *a, const struct json *list)
{
    const char **out = arena_alloc(a, (json_size(list) + 1) * sizeof *out);
    struct json_iterator i = json_iterate(list);
    while (json_next(&i))
        out[i.position - 1] = arena_strdup(a, json_string(i.value));
    return json_size(list) == 0 ? NULL : out;
}

static const struct column *columns_of(struct arena *a, const struct json *list)
{
    struct column *out = arena_alloc(a, (json_size(list) + 3) * sizeof *out);
    struct json_iterator i = json_iterate(list);
    size_t n = 0;
    out[n++] = (struct column){.name = "Name",
                               .type = "string",
                               .format = "name",
                               .path = ".metadata.name",
                               .doc = "Name of the object, unique within its namespace."};
    while (json_next(&i))
        if (json_path_check(json_string_at(i.value, "jsonPath"), NULL) == 0) /* a CRD may have invalid ones */
            out[n++] = (struct column){
                .name = text_at(a, i.value, "name"),
                .type = text_at(a, i.value, "type"),
                .format = text_at(a, i.value, "format"),
                .doc = text_at(a, i.value, "description"),
                .priority = (int)json_int_at(i.value, "priority", 0),
                .path = text_at(a, i.value, "jsonPath"),
            };
    if (json_size(list) == 0)
        out[n] = (struct column){.name = "Age",
                                 .type = "date",
                                 .path = ".metadata.creationTimestamp",
                                 .doc = "Time since the server first stored the object."};
    return out;
}

static const struct selectable *selectable_of(struct arena *a, const struct json *list)
{
    struct selectable *out = arena_alloc(a, (SELECTABLE_FIELDS_MAX + 1) * sizeof *out);
    struct json_iterator i = json_iterate(list);
    size_t n = 0;
    while (n < SELECTABLE_FIELDS_MAX && json_next(&i)) {
        SCOPED(buf_release) struct buf path = {0};
        if (json_path_simple(json_string_at(i.value, "jsonPath"), &path))
            out[n++].label = arena_strdup(a, buf_slice(&path));
    }
    return n == 0 ? NULL : out;
}

static const char *plain_path(struct arena *a, const struct json *scale, const char *name)
{
    SCOPED(buf_release) struct buf path = {0};
    return json_path_simple(json_string_at(scale, name), &path) ? arena_strdup(a, buf_slice(&path)) : NULL;
}

static const struct scale_paths *scale_of_version(struct arena *a, const struct json *scale)
{
    struct scale_paths *out = arena_alloc(a, sizeof *out);
    *out = (struct scale_paths){plain_path(a, scale, "specReplicasPath"), plain_path(a, scale, "statusReplicasPath"),
                                plain_path(a, scale, "labelSelectorPath")};
    bool known = out->replicas != NULL && out->status_replicas != NULL;
    return known && strlen(out->replicas) <= SCALE_PATH_MAX ? out : NULL;
}

static void set_subresources(struct arena *a, const struct json *version, struct kind *k)
{
    struct subresource *list = arena_alloc(a, 3 * sizeof *list), *s = list;
    k->scale = scale_of_version(a, json_at(version, "subresources.scale"));
    if (k->scale != NULL)
        *s++ = (struct subresource){"scale", "autoscaling", "v1", "Scale", "get,patch,update", CONNECTS_NOT};
    if (json_at(version, "subresources.status") != NULL)
        *s++ = (struct subresource){"status", k->group, k->version, k->name, "get,patch,update", CONNECTS_NOT};
    else
        k->generation_path = "status";
    k->subresources = s == list ? NULL : list;
}

/* The preferred version that is served and not deprecated, if it comes before `k`. NULL: there is none. */
static const char *successor_of(const struct json *spec, const struct kind *k)
{
    const char *best = k->version;
    for (struct json_iterator i = json_iterate(json_get(spec, "versions"));
         json_next(&i) && i.position <= CRD_VERSIONS_MAX;) {
        const char *name = json_string_at(i.value, "name").data;
        if (name != NULL && json_bool_at(i.value, "served", false) && !json_bool_at(i.value, "deprecated", false) &&
            custom_version_order(name, best) < 0)
            best = name;
    }
    return best == k->version ? NULL : best;
}

static const char *warning_of(struct arena *a, const struct json *spec, const struct json *version,
                              const struct kind *k)
{
    struct slice own = json_string_at(version, "deprecationWarning");
    if (!json_bool_at(version, "deprecated", false))
        return NULL;
    if (own.size > 0)
        return arena_strdup(a, own);
    const char *successor = successor_of(spec, k);
    const char *text = arena_printf(a, "%s/%s %s is deprecated", k->group, k->version, k->name);
    return successor == NULL ? text : arena_printf(a, "%s; use %s/%s %s", text, k->group, successor, k->name);
}

static void preserve_everywhere(struct json_doc *d, struct json *schema)
{
    if (json_type(schema) != JSON_OBJECT)
        return;
    json_set_bool(d, schema, "x-kubernetes-preserve-unknown-fields", true);
    for (struct json_iterator i = json_iterate(json_get(schema, "properties")); json_next(&i);)
        preserve_everywhere(d, i.value);
    preserve_everywhere(d, json_get(schema, "items"));
    if (json_type(json_get(schema, "additionalProperties")) == JSON_BOOL) /* it would prune the members' content */
        (void)json_remove(schema, "additionalProperties");
    preserve_everywhere(d, json_get(schema, "additionalProperties"));
}

/* Only a CRD of an imported cluster can have spec.preserveUnknownFields. Nothing is pruned from its objects. */
static struct type *type_of_version(const struct json *spec, const struct json *version, const struct kind *k)
{
    struct custom_options o = {.group = k->group,
                               .version = k->version,
                               .kind = k->name,
                               .metadata = &type_object_meta,
                               .schema = json_at(version, "schema.openAPIV3Schema")};
    if (!json_bool_at(spec, "preserveUnknownFields", false))
        return custom_type_new(&o);

    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *open = json_copy(d, o.schema);
    preserve_everywhere(d, open);
    o.schema = open;
    return custom_type_new(&o);
}

static void kind_make(struct arena *a, const struct json *definition, const struct json *version, uint64_t hash,
                      struct kind *k)
{
    const struct json *spec = json_get(definition, "spec"), *names = custom_served_names(definition);
    *k = (struct kind){
        .group = text_at(a, spec, "group"),
        .version = text_at(a, version, "name"),
        .name = text_at(a, spec, "names.kind"),
        .list_name = text_at(a, names, "listKind"),
        .plural = text_at(a, spec, "names.plural"),
        .singular = text_at(a, names, "singular"),
        .short_names = texts(a, json_get(names, "shortNames")),
        .categories = texts(a, json_at(spec, "names.categories")),
        .namespaced = slice_is(json_string_at(spec, "scope"), "Namespaced"),
        .verbs = "delete,deletecollection,get,list,patch,create,update,watch",
        .columns = columns_of(a, json_get(version, "additionalPrinterColumns")),
        .selectable = selectable_of(a, json_get(version, "selectableFields")),
        .definition = hash,
        .update_needs_version = true,
    };
    if (*k->list_name == '\0') /* stored by an older release */
        k->list_name = NULL;
    k->storage_prefix = arena_printf(a, "%s/%s", k->group, k->plural);
    k->deprecated = warning_of(a, spec, version, k);
    k->type = type_of_version(spec, version, k);
    set_subresources(a, version, k);
}

static uint64_t hash_of(const struct json *definition)
{
    const struct json *names = custom_served_names(definition);
    SCOPED(buf_release) struct buf text = {0};
    json_print(json_get(definition, "spec"), &text);
    if (names != json_at(definition, "spec.names"))
        json_print(names, &text);
    uint64_t hash = hash_bytes(buf_slice(&text));
    return hash | 1; /* 0 is for built-in kinds */
}

struct custom_kinds *custom_kinds_new(const struct json *definition)
{
    const struct json *spec = json_get(definition, "spec"), *versions = json_get(spec, "versions");
    const struct json *webhook = NULL;
    bool found = false;
    struct custom_kinds *k = mem_zalloc(sizeof *k + json_size(versions) * sizeof k->list[0]);
    struct json_iterator i = json_iterate(versions);
    uint64_t hash = hash_of(definition);
    const struct kind **all = arena_alloc(&k->arena, (json_size(versions) + 1) * sizeof(struct kind *));
    k->references = 1;
    if (slice_is(json_string_at(spec, "conversion.strategy"), "Webhook")) {
        k->doc = json_doc_new();
        webhook = conversion_client(k->doc, json_at(spec, "conversion.webhook"));
    }
    while (json_next(&i)) {
        bool served = json_bool_at(i.value, "served", false), stored = json_bool_at(i.value, "storage", false);
        if (!stored && i.position > CRD_VERSIONS_MAX) /* discovery compares versions pairwise */
            continue;
        if (stored)
            k->stored = k->count;
        found = found || stored;
        k->list[k->count].served = served; /* objects and managers may still use a version that is not */
        kind_make(&k->arena, definition, i.value, hash, &k->list[k->count].kind);
        all[k->count] = &k->list[k->count].kind;
        k->list[k->count].kind.versions = all;
        k->list[k->count++].kind.webhook = webhook;
    }
    for (size_t v = 0; found && v < k->count; v++)
        k->list[v].kind.stored_as = v == k->stored ? NULL : &k->list[k->stored].kind;
    if (found)
        return k;
    custom_kinds_unref(k);
    return NULL;
}

struct custom_kinds *custom_kinds_ref(struct custom_kinds *k)
{
    k->references++;
    return k;
}

void custom_kinds_unref(struct custom_kinds *k)
{
    if (k == NULL || --k->references > 0)
        return;
    for (size_t i = 0; i < k->count; i++)
        custom_type_free((struct type *)(uintptr_t)k->list[i].kind.type); /* made by kind_make */
    arena_clear(&k->arena);
    json_doc_free(k->doc);
    mem_free(k);
}

/* Parses "v11beta2" into 11, beta, 2. False: another form. */
static bool version_parts(const char *text, long parts[3])
{
    char *end;
    if (text[0] != 'v' || text[1] < '1' || text[1] > '9')
        return false;
    parts[0] = strtol(text + 1, &end, 10);
    parts[1] = *end == '\0' ? 2 : strncmp(end, "beta", 4) == 0 ? 1 : strncmp(end, "alpha", 5) == 0 ? 0 : -1;
    parts[2] = 0;
    if (parts[1] == 2)
        return true;
    const char *digits = end + (parts[1] == 1 ? 4 : 5);
    if (parts[1] < 0 || *digits < '1' || *digits > '9')
        return false;
    parts[2] = strtol(digits, &end, 10);
    return *end == '\0';
}

int custom_version_order(const char *a, const char *b)
{
    static const size_t order[] = {1, 0, 2}; /* the stability level is compared first */
    long p[3], q[3];
    bool known = version_parts(a, p), also = version_parts(b, q);
    if (!known || !also)
        return known ? -1 : also ? 1 : strcmp(a, b);
    for (size_t i = 0; i < ARRAY_LEN(order); i++)
        if (p[order[i]] != q[order[i]])
            return p[order[i]] > q[order[i]] ? -1 : 1;
    return 0;
}
