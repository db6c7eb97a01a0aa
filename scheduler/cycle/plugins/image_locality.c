/* ImageLocality prefers nodes that already have the pod's images. An image that few nodes have counts less, so that
 * not all pods go to those nodes. */
#include "common/base.h"

#include "common/saturate.h"
#include "scheduler/cycle/framework.h"

#define IMAGE_LEAST (23LL * 1024 * 1024) /* smaller totals do not score */
#define IMAGE_MOST (1000LL * 1024 * 1024)

static int64_t size_on(const struct node_info *node, struct slice name)
{
    struct json_iterator image = json_iterate(node->images);
    while (json_next(&image)) {
        struct json_iterator i = json_iterate(json_get(image.value, "names"));
        while (json_next(&i))
            if (slice_equal(json_string(i.value), name))
                return json_int_at(image.value, "sizeBytes", 0);
    }
    return 0;
}

static int32_t rate(struct cycle *c, void *state, const struct node_info *node)
{
    (void)state;
    const struct wanted_images *images = &c->pod->images;
    int64_t bytes = 0;
    for (size_t i = 0; i < images->count; i++) {
        const int64_t size = MIN(size_on(node, slice_str(images->all[i].name)), AMOUNT_MAX);
        const double share = MIN((double)images->all[i].nodes / (double)c->snapshot->known, 1.0);
        bytes = saturate_add(bytes, (int64_t)((double)size * share));
    }

    const int64_t most = IMAGE_MOST * (int64_t)images->users;
    bytes = MIN(bytes, most);
    return bytes <= IMAGE_LEAST ? 0 : (int32_t)((bytes - IMAGE_LEAST) * 100 / (most - IMAGE_LEAST));
}

const struct plugin plugin_image_locality = {
    .name = "ImageLocality",
    .of_node = true,
    .rate = rate,
    .weight = 1,
};
