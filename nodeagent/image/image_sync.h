/* Syncs unpacked layers some time after their pods have started; image.c owns it. */
#ifndef NODEAGENT_IMAGE_IMAGE_SYNC_H
#define NODEAGENT_IMAGE_IMAGE_SYNC_H

#include "common/base.h"
#include "common/env/env.h"

#define IMAGE_SYNC_MS 60000 /* by then the kernel has written most files by itself */

struct image_sync;

/* `layers` is the directory of unpacked layers, and `self` the agent's executable. Both are copied. */
struct image_sync *image_sync_new(struct env *env, const char *layers, const char *self, unsigned delay_ms);
void image_sync_soon(struct image_sync *s); /* a published layer is not synced */
void image_sync_free(struct image_sync *s); /* a running helper continues. NULL is fine */

#endif
