/* When each image was last used, which decides the order of garbage collection. Pure. image_collect.c and cri/images.c
 * embed it. Times are monotonic. */
#ifndef NODEAGENT_IMAGE_IMAGE_USE_H
#define NODEAGENT_IMAGE_IMAGE_USE_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

#define IMAGE_KEPT_MS 600000         /* after its last use, because a container may be about to restart */
#define IMAGE_KEPT_PRESSED_MS 120000 /* after its first use, if pods would be evicted instead */

struct image_uses {
    struct map by_id;
};

void image_uses_mark(struct image_uses *u, struct slice id, uint64_t now_ms);
/* Returns the time of the last use, 0 if none is known, and UINT64_MAX if the image must stay. */
uint64_t image_uses_rank(const struct image_uses *u, struct slice id, bool is_pressed, uint64_t now_ms);
void image_uses_forget(struct image_uses *u, struct slice id);
void image_uses_release(struct image_uses *u);

/* For the Node's status, where the scheduler looks for them: the largest `max` of {names, sizeBytes}, in that order. */
struct json *images_largest(struct json_doc *d, const struct json *images, size_t max);

#endif
