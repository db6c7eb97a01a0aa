/* Image volumes. runtime_oci.c gets their images one after the other before the sandbox starts. The sandbox's shim
 * then mounts the layers (host_linux_overlay.c), which stay in use until it exits. */
#ifndef NODEAGENT_OCI_VOLUME_IMAGES_H
#define NODEAGENT_OCI_VOLUME_IMAGES_H

#include "common/base.h"
#include "nodeagent/image/image.h"
#include "nodeagent/pod/pod_spec.h"

/* The caller sets the first group of fields and zeroes the rest. `pod` and the strings must live until `done`. */
struct volume_images {
    struct image_store *store;
    const struct pod *pod;
    const char *pod_directory;
    struct slice credentials; /* as in struct image_request */
    bool renews;              /* apply the pull policies; otherwise a local image is enough */
    bool checks_access;       /* as in struct image_request */
    /* Never inside the call. The error names the volume. */
    void (*done)(struct volume_images *v, int status, const struct err *why);
    void *data;

    struct buf list; /* for the shim (HOST_IMAGES in host.h); has all images and layers so far */
    struct image_request request;
    size_t next; /* in pod->volumes */
    bool open;
};

bool volume_images_wanted(const struct pod *p);
void volume_images_get(struct volume_images *v); /* the pod must have some */
void volume_images_cancel(struct volume_images *v);
void volume_images_release(struct volume_images *v);
/* Whether it uses the image with this ID, or the layer with this directory name. */
bool volume_images_hold(const struct volume_images *v, const char *name);

#endif
