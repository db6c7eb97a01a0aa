/* ImageLocality prefers nodes that already have the pod's images. An image that few nodes have counts less, so that
 * not all pods go to those nodes. */
#include "common/base.h"

#include "common/saturate.h"
#include "scheduler/cycle/framework.h"

#define IMAGE_LEAST (23LL * 1024 * 1024) /* smaller totals do not score */
#define IMAGE_MOST (1000LL * 1024 * 1024)

/* Nodes list images by their full names, but a pod may omit the tag. */
static bool is_named(struct slice stored, struct slice name)
{
    static const struct slice latest = {":latest", 7};
    return slice_equal(stored, name) || (stored.size == name.size + latest.size && slice_has_prefix(stored, name) &&
                                         slice_has_suffix(stored, latest));
}

static int64_t size_on(const struct node_info *node, struct slice name)
{
    struct json_iterator image = json_iterate(node->images);
    while (json_next(&image)) {
        struct json_iterator i = json_iterate(json_get(image.value, "names"));
        while (json_next(&i))
            if (is_named(json_string(i.value), name))
                return json_int_at(image.value, "sizeBytes", 0);
    }
    return 0;
}

static int32_t rate(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    const struct json *containers = json_at(c->pod->tree, "spec.containers");
    const int64_t most = IMAGE_MOST * (int64_t)json_size(containers);
    int64_t bytes = 0;
    struct json_iterator i = json_iterate(containers);
    while (json_next(&i))
        bytes = saturate_add(bytes, size_on(node, json_string_at(i.value, "image")));
    bytes = MIN(MAX(bytes, (int64_t)IMAGE_LEAST), MAX(most, (int64_t)IMAGE_LEAST + 1));
    return (int32_t)((bytes - IMAGE_LEAST) * 100 / (MAX(most, (int64_t)IMAGE_LEAST + 1) - IMAGE_LEAST));
}

const struct plugin plugin_image_locality = {
    .name = "ImageLocality",
    .of_node = true,
    .rate = rate,
    .rating = RATING_BY_HOW_MANY,
    .weight = 1,
};
