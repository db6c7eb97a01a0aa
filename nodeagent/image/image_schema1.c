/* Converts manifests of schema 1; see image_schema1.h. */
#include "common/base.h"
#include "nodeagent/image/image_schema1.h"

#include "common/encoding/base64.h"

void image_schema1_strip(struct json_doc *d, const struct json *manifest, struct buf *text)
{
    SCOPED(buf_release) struct buf decoded = {0};
    struct json *header = NULL;
    if (base64_decode(json_string_at(json_element(json_get(manifest, "signatures"), 0), "protected"), &decoded) == 0)
        (void)json_parse(d, buf_slice(&decoded), &header, NULL); /* then the whole text counts */

    const int64_t length = json_int_at(header, "formatLength", 0);
    if (length > 0 && (uint64_t)length < text->size) {
        text->size = (size_t)length;
        (void)base64_decode(json_string_at(header, "formatTail"), text); /* without it, the text is not JSON */
    }
}

/* Both lists begin with the topmost layer, whose history entry is the image's configuration. */
struct json *image_schema1_convert(struct json_doc *d, const struct json *old, struct buf *config)
{
    struct json *manifest = json_new_object(d), *layers = json_new_array(d), *top = NULL, *step;
    struct json_iterator blob = json_iterate(json_get(old, "fsLayers"));
    for (struct json_iterator at = json_iterate(json_get(old, "history")); json_next(&at);) {
        if (!json_next(&blob) || json_get(blob.value, "blobSum") == NULL ||
            json_parse(d, json_string_at(at.value, "v1Compatibility"), &step, NULL) < 0)
            return NULL;
        if (top == NULL)
            top = step;

        struct json *layer = json_new_object(d);
        json_set(d, layer, "digest", json_copy(d, json_get(blob.value, "blobSum")));
        if (!json_bool_at(step, "throwaway", false))
            json_insert(layers, 0, layer);
    }
    if (json_type(top) != JSON_OBJECT)
        return NULL;

    json_set(d, top, "layers", json_copy(d, layers)); /* so that the image's ID depends on them */
    json_print(top, config);
    json_set_int(d, manifest, "schemaVersion", 2);
    json_set(d, manifest, "layers", layers);
    return manifest;
}
