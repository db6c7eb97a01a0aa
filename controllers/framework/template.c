/* Pods and hashes from templates; see template.h. */
#include "common/base.h"

#include "common/kube/names.h"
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

void template_hash(const struct json *value, int64_t collisions, char text[TEMPLATE_HASH_BYTES])
{
    struct buf printed = {0};
    json_print(value, &printed);
    uint64_t hash = hash_bytes(buf_slice(&printed)) + (uint64_t)collisions;
    for (size_t i = 0; i < TEMPLATE_HASH_BYTES - 1; i++, hash /= sizeof NAME_CHARACTERS - 1)
        text[i] = NAME_CHARACTERS[hash % (sizeof NAME_CHARACTERS - 1)];
    text[TEMPLATE_HASH_BYTES - 1] = '\0';
    buf_release(&printed);
}
