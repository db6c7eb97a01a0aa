/* Makes room on the node's disk: from `high_percent` in use on, images go that no container uses, the one first that
 * was needed last the longest ago, until `low_percent` is reached. Then unpacked layers go that only preloaded or
 * imported images need, and what pulls have left that failed. */
#ifndef NODEAGENT_IMAGE_IMAGE_COLLECT_H
#define NODEAGENT_IMAGE_IMAGE_COLLECT_H

#include "common/base.h"
#include "common/env/env.h"

#define IMAGE_COLLECT_MS 60000 /* between two looks at the disk */
#define IMAGE_COLLECT_AGE_MS                                                                                           \
    600000 /* an image that was asked for less long ago stays: a container may be about to restart */

/* A file in `root`: `nodeagent image` has removed or replaced an image, and the next look removes what that leaves. */
#define IMAGE_COLLECT_WANTED "sweep-images"

/* Whoever has containers. */
struct image_users {
    bool (*image)(void *arg, const char *id);   /* "sha256:…" of its configuration */
    bool (*layer)(void *arg, const char *name); /* of its folder */
    void *arg;
};

struct image_collect;

struct image_collect_options {
    struct env *env;
    const char *root;            /* the file system that is looked at */
    const char *layout;          /* the node's own */
    const char *layers;          /* the folder of unpacked ones */
    const char *self;            /* this program, for its helpers (host.h) */
    struct image_users users[2]; /* the store's requests, and the runtime */
    bool (*pulls)(void *arg);    /* of users[0]: blobs are coming that no image has yet */
    unsigned high_percent, low_percent;
}; /* texts are borrowed */

#define IMAGE_COLLECT_GONE                                                                                             \
    ".gone" /* behind the name of a layer: it is removed at the next look, however full the disk is */

struct image_collect *image_collect_new(const struct image_collect_options *o); /* looks after IMAGE_COLLECT_MS first */
void image_collect_force(struct image_collect *c); /* looks now, or as soon as it can: one image goes in any case */
/* Sweeps the blobs if the last sweep had to leave them for a pull. NULL is fine. */
void image_collect_pull_ended(struct image_collect *c);
void image_collect_discarded(struct image_collect *c); /* something was renamed to IMAGE_COLLECT_GONE: it goes soon */
void image_collect_free(struct image_collect *c);      /* what it removes just now goes on */
void image_collect_used(struct image_collect *c, const char *id); /* somebody needs this image now */
/* Looks now; `done` (may be NULL) when nothing more can or need go. */
void image_collect_run(struct image_collect *c, void (*done)(void *arg), void *arg);

#endif
