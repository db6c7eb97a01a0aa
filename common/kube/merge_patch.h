/* Tells whether a merge patch is needed. Even one that changes nothing must pass policies and webhooks. */
#ifndef COMMON_KUBE_MERGE_PATCH_H
#define COMMON_KUBE_MERGE_PATCH_H

#include "common/base.h"
#include "common/encoding/json.h"

/* `stored` may be NULL. The patch is our own, so its depth is small. */
static inline bool merge_patch_changes(const struct json *patch, const struct json *stored)
{
    if (json_type(patch) != JSON_OBJECT)
        return stored == NULL ? json_type(patch) != JSON_NULL : !json_equal(stored, patch);

    for (struct json_iterator at = json_iterate(patch); json_next(&at);)
        if (merge_patch_changes(at.value, json_get_slice(stored, at.key)))
            return true;
    return false;
}

/* Only labels and annotations count. Both arguments are values of `metadata`. */
static inline bool metadata_patch_changes(const struct json *patch, const struct json *stored)
{
    static const char *const maps[] = {"labels", "annotations"};

    for (size_t i = 0; i < ARRAY_LEN(maps); i++)
        if (json_get(patch, maps[i]) != NULL &&
            merge_patch_changes(json_get(patch, maps[i]), json_get(stored, maps[i])))
            return true;
    return false;
}

#endif
