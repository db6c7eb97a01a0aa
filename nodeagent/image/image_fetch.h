/* Downloads an image's blobs into an OCI layout, several at a time. image_pull.c calls this.
 *
 *   for each blob that the layout lacks:  IDLE ──▶ GETTING ──▶ VERIFYING ──rename──▶ IDLE */
#ifndef NODEAGENT_IMAGE_IMAGE_FETCH_H
#define NODEAGENT_IMAGE_IMAGE_FETCH_H

#include "common/base.h"
#include "common/map.h"
#include "common/mem.h"
#include "nodeagent/image/registry_client.h"

#define IMAGE_DOWNLOADS_MAX 6

struct image_download {
    struct image_fetch *fetch;
    enum { IMAGE_DOWNLOAD_IDLE, IMAGE_DOWNLOAD_GETTING, IMAGE_DOWNLOAD_VERIFYING } state;
    struct registry_request get;
    struct proc_run verify;
    const char *argv[5];
};

/* The caller embeds it, sets the first group of fields and zeroes the rest. They are borrowed until `done`. */
struct image_fetch {
    struct registry_client *client;
    const char *layout; /* has the directory blobs/sha256 */
    const struct json *manifest;
    struct arena *arena;
    unsigned attempt;                                /* keeps its partial downloads apart from those of earlier ones */
    void (*done)(struct image_fetch *f, int status); /* may run inside the call; `err` has the reason */

    struct err err; /* the first failure, which stops the other downloads */
    size_t next;    /* 0: the configuration; then the layers */
    struct map begun;
    struct image_download downloads[IMAGE_DOWNLOADS_MAX];
};

void image_fetch_start(struct image_fetch *f);
void image_fetch_cancel(struct image_fetch *f); /* `done` follows */

#endif
