/* Images on nodes; see images.h. */
#include "common/base.h"

#include "common/mem.h"
#include "scheduler/state/images.h"

void image_counts_change(struct map *counts, const struct json *images, bool up)
{
    for (struct json_iterator image = json_iterate(images); json_next(&image);)
        for (struct json_iterator name = json_iterate(json_get(image.value, "names")); json_next(&name);)
            map_count(counts, json_string(name.value), up);
}

/* Nodes list images with their tags, but a pod may omit the tag. A colon before a slash belongs to a port. */
static char *with_tag(struct slice name)
{
    size_t at = name.size - 1;
    while (at > 0 && name.data[at] != ':' && name.data[at] != '/')
        at--;
    return mem_printf("%.*s%s", SLICE_ARGS(name), name.data[at] == ':' ? "" : ":latest");
}

static void add_all(struct wanted_images *w, const struct map *counts, const struct json *list, const char *path)
{
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const struct slice image = json_string_at(i.value, path);
        w->users += image.size > 0;
        if (image.size == 0 || counts->size == 0)
            continue;

        char *name = with_tag(image);
        const size_t nodes = map_counted(counts, slice_str(name));
        if (nodes == 0) {
            mem_free(name);
            continue;
        }
        ARRAY_GROW(w->all, w->count, w->capacity, 2);
        w->all[w->count++] = (struct wanted_image){name, nodes};
    }
}

struct wanted_images wanted_images_read(const struct map *counts, const struct json *spec)
{
    struct wanted_images w = {};
    add_all(&w, counts, json_get(spec, "containers"), "image");
    add_all(&w, counts, json_get(spec, "initContainers"), "image");
    add_all(&w, counts, json_get(spec, "volumes"), "image.reference");
    return w;
}

void wanted_images_release(struct wanted_images *w)
{
    for (size_t i = 0; i < w->count; i++)
        mem_free(w->all[i].name);
    mem_free(w->all);
}
