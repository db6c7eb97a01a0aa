/* Counts the nodes that have each image, for the plugin ImageLocality. snapshot.c feeds it. */
#ifndef SCHEDULER_STATE_IMAGES_H
#define SCHEDULER_STATE_IMAGES_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

/* Those images of a pod that some node has. An image is listed once for each container or volume that uses it. */
struct wanted_images {
    struct wanted_image {
        char *name; /* with its tag */
        size_t nodes;
    } *all;
    size_t count, capacity;
    size_t users; /* all containers and image volumes of the pod */
};

/* Adds a node's status.images to `counts`, or subtracts them. */
void image_counts_change(struct map *counts, const struct json *images, bool up);
struct wanted_images wanted_images_read(const struct map *counts, const struct json *spec);
void wanted_images_release(struct wanted_images *w);

#endif
