/* Ranks images by their use and by their size; see image_use.h. */
#include "common/base.h"
#include "nodeagent/image/image_use.h"

#include <stdlib.h>

#include "common/mem.h"

#define NAMES_MAX 5

struct use {
    uint64_t first_ms, last_ms;
};

void image_uses_mark(struct image_uses *u, struct slice id, uint64_t now_ms)
{
    struct use *use = map_get(&u->by_id, id);
    if (use == NULL) {
        use = NEW(struct use);
        use->first_ms = now_ms;
        (void)map_put(&u->by_id, id, use);
    }
    use->last_ms = now_ms;
}

uint64_t image_uses_rank(const struct image_uses *u, struct slice id, bool is_pressed, uint64_t now_ms)
{
    const struct use *use = map_get(&u->by_id, id);
    if (use == NULL)
        return 0;
    const bool stays =
        is_pressed ? now_ms - use->first_ms < IMAGE_KEPT_PRESSED_MS : now_ms - use->last_ms < IMAGE_KEPT_MS;
    return stays ? UINT64_MAX : use->last_ms;
}

void image_uses_forget(struct image_uses *u, struct slice id) { mem_free(map_remove(&u->by_id, id)); }
void image_uses_release(struct image_uses *u) { MAP_RELEASE_WITH(&u->by_id, mem_free); }

struct sized {
    int64_t bytes;
    const struct json *image;
};

static struct slice name_of(const struct sized *s) { return json_string(json_element(json_get(s->image, "names"), 0)); }

/* A runtime lists its images in any order, and the status must not change with that. */
static int larger_first(const void *left, const void *right)
{
    const struct sized *a = left, *b = right;
    if (a->bytes == b->bytes)
        return slice_compare(name_of(a), name_of(b));
    return a->bytes > b->bytes ? -1 : 1;
}

struct json *images_largest(struct json_doc *d, const struct json *images, size_t max)
{
    struct sized *all = json_doc_alloc(d, (json_size(images) + 1) * sizeof *all);
    size_t count = 0;
    for (struct json_iterator at = json_iterate(images); json_next(&at);)
        all[count++] = (struct sized){json_int_at(at.value, "sizeBytes", 0), at.value};
    qsort(all, count, sizeof *all, larger_first);

    struct json *largest = json_new_array(d);
    for (size_t i = 0; i < MIN(count, max); i++) {
        struct json *image = json_copy(d, all[i].image), *names = json_get(image, "names");
        while (json_size(names) > NAMES_MAX)
            json_remove_element(names, NAMES_MAX);
        json_append(largest, image);
    }
    return largest;
}
