/* Pods and hashes from templates; see template.h. */
#include "common/base.h"

#include "common/kube/names.h"
#include "common/kube/quantity.h"
#include "common/map.h"
#include "controllers/framework/shared.h"
#include "controllers/framework/template.h"

struct json *pod_of_template(struct json_doc *d, const struct json *owner, const struct json *template)
{
    static const char *const copied[] = {"labels", "annotations", "finalizers"};
    struct json *pod = json_new_object(d);
    json_set_str(d, pod, "apiVersion", "v1");
    json_set_str(d, pod, "kind", "Pod");
    struct json *metadata = json_ensure_object(d, pod, "metadata");
    json_set_string(d, metadata, "namespace", json_string_at(owner, "metadata.namespace"));
    for (size_t i = 0; i < ARRAY_LEN(copied); i++) {
        struct json *value = json_copy(d, json_get(json_get(template, "metadata"), copied[i]));
        if (value != NULL)
            json_set(d, metadata, copied[i], value);
    }
    json_set(d, metadata, "ownerReferences", controller_reference(d, owner));
    struct json *spec = json_copy(d, json_get(template, "spec"));
    json_set(d, pod, "spec", spec != NULL ? spec : json_new_object(d));
    return pod;
}

static bool precedes_creation_time(struct slice key)
{
    static const char *const names[] = {"name", "generateName",    "namespace", "selfLink",
                                        "uid",  "resourceVersion", "generation"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (slice_is(key, names[i]))
            return true;
    return false;
}

/* The position matters, because the hash is that of the printed text. */
static void add_null_time(struct json_doc *d, struct json *template)
{
    const struct json *metadata = json_get(template, "metadata");
    if (metadata == NULL || json_get(metadata, "creationTimestamp") != NULL)
        return;
    struct json *made = json_new_object(d);
    for (struct json_iterator i = json_iterate(metadata); json_next(&i);)
        if (precedes_creation_time(i.key))
            json_add_slice(d, made, i.key, json_copy(d, i.value));
    json_set(d, made, "creationTimestamp", json_new_null(d));
    for (struct json_iterator i = json_iterate(metadata); json_next(&i);)
        if (!precedes_creation_time(i.key))
            json_add_slice(d, made, i.key, json_copy(d, i.value));
    json_set(d, template, "metadata", made);
}

struct json *template_stable(struct json_doc *d, const struct json *template)
{
    struct json *copy = json_copy(d, template);
    add_null_time(d, copy);
    for (struct json_iterator i = json_iterate(json_at(copy, "spec.volumes")); json_next(&i);)
        add_null_time(d, json_at(i.value, "ephemeral.volumeClaimTemplate"));
    return copy;
}

/* The member `key` of the object `parent` is a quantity, or a map of them. */
static bool holds_quantities(struct slice parent, struct slice key)
{
    static const char *const places[][2] = {{"resources", "limits"},
                                            {"resources", "requests"},
                                            {"spec", "overhead"},
                                            {"emptyDir", "sizeLimit"},
                                            {"resourceFieldRef", "divisor"}};
    for (size_t i = 0; i < ARRAY_LEN(places); i++)
        if (slice_is(parent, places[i][0]) && slice_is(key, places[i][1]))
            return true;
    return false;
}

static bool equal_at(struct slice name, const struct json *a, const struct json *b, bool quantities)
{
    struct quantity x, y;
    if (json_equal(a, b))
        return true;
    if (json_type(a) != json_type(b))
        return false;
    if (json_type(a) != JSON_OBJECT && json_type(a) != JSON_ARRAY)
        return quantities && quantity_parse(json_string(a), &x, NULL) == 0 &&
               quantity_parse(json_string(b), &y, NULL) == 0 && quantity_compare(x, y) == 0;

    bool equal = json_size(a) == json_size(b);
    for (struct json_iterator i = json_iterate(a), k = json_iterate(b); equal && json_next(&i) && json_next(&k);) {
        if (json_type(a) == JSON_ARRAY)
            equal = equal_at(name, i.value, k.value, false);
        else
            equal = equal_at(i.key, i.value, slice_equal(i.key, k.key) ? k.value : json_get_slice(b, i.key),
                             quantities || holds_quantities(name, i.key));
    }
    return equal;
}

bool template_equal(const struct json *a, const struct json *b) { return equal_at(SLICE(""), a, b, false); }

void template_hash(const struct json *value, int64_t collisions, char text[TEMPLATE_HASH_BYTES])
{
    SCOPED(buf_release) struct buf printed = {0};
    json_print(value, &printed);
    uint64_t hash = hash_bytes(buf_slice(&printed)) + (uint64_t)collisions;
    for (size_t i = 0; i < TEMPLATE_HASH_BYTES - 1; i++, hash /= sizeof NAME_CHARACTERS - 1)
        text[i] = NAME_CHARACTERS[hash % (sizeof NAME_CHARACTERS - 1)];
    text[TEMPLATE_HASH_BYTES - 1] = '\0';
}
