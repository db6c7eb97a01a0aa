/* Downloads an image with curl into an OCI layout, one blob after the other. image_pull.c calls this for a manifest
 * that skopeo refuses to copy.
 *
 *   for each blob that the layout lacks:  GET ──▶ verify its digest ──▶ rename;  then the manifest and the index */
#ifndef NODEAGENT_IMAGE_IMAGE_FETCH_H
#define NODEAGENT_IMAGE_IMAGE_FETCH_H

#include "common/base.h"
#include "common/mem.h"
#include "nodeagent/image/image_head.h"

/* The caller embeds it, sets the first group of fields and zeroes the rest. They are borrowed until `done`. */
struct image_fetch {
    struct image_head registry; /* a request for the manifest; it is not started */
    const char *self;           /* the agent's executable */
    const char *layout;         /* has an empty directory blobs/sha256, or links in it */
    struct slice text;          /* JSON of the manifest */
    const struct json *manifest;
    struct arena *arena;
    void (*done)(struct image_fetch *f, int status); /* may run inside the call; `err` has the reason */

    struct err err;
    size_t next; /* 0: the configuration; then the layers */
    struct image_head get;
    struct proc_run verify;
    const char *argv[5];
    bool verifying, canceled;
};

bool image_fetch_is_needed(const struct json *manifest);
void image_fetch_start(struct image_fetch *f);
void image_fetch_cancel(struct image_fetch *f); /* `done` follows */

#endif
