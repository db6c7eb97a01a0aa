/* Image garbage collection for the built-in runtime; image.c owns it. When disk usage reaches `high_percent`, it
 * removes unused images, least recently used first, until usage is at `low_percent`. Then it removes unpacked layers
 * that only preloaded or imported images need, and the remains of failed pulls. */
#ifndef NODEAGENT_IMAGE_IMAGE_COLLECT_H
#define NODEAGENT_IMAGE_IMAGE_COLLECT_H

#include "common/base.h"
#include "common/env/env.h"

#define IMAGE_COLLECT_MS 60000 /* between checks of the disk usage */

/* A marker file in `root`. `nodeagent image` creates it after it has removed or replaced an image, and the next
 * check deletes the unreferenced files. */
#define IMAGE_COLLECT_WANTED "sweep-images"

/* Callbacks that report whether an image or layer is in use. */
struct image_users {
    bool (*image)(void *arg, const char *id);   /* "sha256:…" of its configuration */
    bool (*layer)(void *arg, const char *name); /* the name of its directory */
    void *arg;
};

struct image_collect;

struct image_collect_options {
    struct env *env;
    const char *root;                   /* a path on the filesystem to check */
    const char *layout;                 /* OCI layout of pulled images */
    const char *layers;                 /* the directory of unpacked layers */
    const char *self;                   /* the agent's executable, for helpers (host.h) */
    struct image_users users[2];        /* the store's requests, and the containers */
    unsigned high_percent, low_percent; /* with 100, only image_collect_force removes images */
}; /* texts are borrowed */

#define IMAGE_COLLECT_GONE ".gone" /* suffix of a layer that the next check removes, whatever the disk usage */

struct image_collect *image_collect_new(const struct image_collect_options *o); /* first check after IMAGE_COLLECT_MS */
enum image_demand { IMAGE_DEMAND_NONE, IMAGE_DEMAND_ONE, IMAGE_DEMAND_ALL };
/* Removes that many of the unused images as soon as possible, whatever the disk usage. */
void image_collect_force(struct image_collect *c, enum image_demand demand);
bool image_collect_is_running(const struct image_collect *c);
/* Sweeps the blobs if the last sweep had to leave them for a pull. NULL is fine. */
void image_collect_pull_ended(struct image_collect *c);
void image_collect_discarded(struct image_collect *c); /* schedules the removal of paths with IMAGE_COLLECT_GONE */
void image_collect_free(struct image_collect *c);      /* a running helper continues */
void image_collect_used(struct image_collect *c, const char *id); /* marks the image as used now */
/* Checks now. `done` (may be NULL) runs when no more can or must be removed. */
void image_collect_run(struct image_collect *c, void (*done)(void *arg), void *arg);

#endif
