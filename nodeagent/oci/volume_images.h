/* Volumes that show the files of an image. The images are gotten one after the other before the pod's sandbox starts,
 * whose shim then mounts their layers (host_linux_overlay.c); they stay as long as it lives. */
#ifndef NODEAGENT_OCI_VOLUME_IMAGES_H
#define NODEAGENT_OCI_VOLUME_IMAGES_H

#include "common/base.h"
#include "nodeagent/image/image.h"
#include "nodeagent/pod/pod_spec.h"

/* Of the caller; zero-initialised but for the first part. `pod` and the texts have to last until `done`. */
struct volume_images {
    struct image_store *store;
    const struct pod *pod;
    const char *pod_folder;
    struct slice credentials; /* as of struct image_request */
    bool renews;              /* pull policies count; else what has been pulled does */
    /* Never inside the call. The error names the volume. */
    void (*done)(struct volume_images *v, int status, const struct err *why);
    void *data;

    struct buf list; /* for the shim: HOST_IMAGES in host.h. Names all images and layers gotten so far */
    struct image_request request;
    size_t next; /* in pod->volumes */
    bool open;
};

bool volume_images_wanted(const struct pod *p);
void volume_images_get(struct volume_images *v); /* some are wanted */
void volume_images_cancel(struct volume_images *v);
void volume_images_release(struct volume_images *v);
/* Does it hold an image by its id, or a layer by its folder's name? */
bool volume_images_hold(const struct volume_images *v, const char *name);

#endif
