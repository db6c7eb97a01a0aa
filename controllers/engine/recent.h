/* The objects that changed in the last seconds, for runtime.c. A standby that becomes the leader reconciles their keys
 * first, because its predecessor has probably not seen them. */
#ifndef CONTROLLERS_ENGINE_RECENT_H
#define CONTROLLERS_ENGINE_RECENT_H

#include "common/base.h"
#include "common/kube/object.h"

#define RECENT_MS 8000 /* longer than a takeover */
#define RECENT_MAX 8192

struct recent_change {
    struct object *object; /* holds a reference */
    size_t resource;
    uint64_t seen_ms;
};

/* Zero-initialised is empty. Changes are numbered, and those from `first` to before `end` are kept. */
struct recent {
    struct recent_change *ring;
    uint64_t first, end;
};

void recent_add(struct recent *r, size_t resource, struct object *o, uint64_t now_ms);
void recent_expire(struct recent *r, uint64_t now_ms);
/* Returns the change before `*at`, and moves `*at` to it. NULL: no older one is kept. */
const struct recent_change *recent_before(const struct recent *r, uint64_t *at);
void recent_release(struct recent *r);

#endif
