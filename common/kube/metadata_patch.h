/* Tells whether a merge patch of labels and annotations is needed. Even one that changes nothing must pass webhooks. */
#ifndef COMMON_KUBE_METADATA_PATCH_H
#define COMMON_KUBE_METADATA_PATCH_H

#include "common/base.h"
#include "common/encoding/json.h"

/* Both are values of `metadata`. */
static inline bool metadata_patch_changes(const struct json *patch, const struct json *stored)
{
    static const char *const maps[] = {"labels", "annotations"};

    for (size_t i = 0; i < ARRAY_LEN(maps); i++) {
        for (struct json_iterator at = json_iterate(json_get(patch, maps[i])); json_next(&at);) {
            const struct json *value = json_get_slice(json_get(stored, maps[i]), at.key);
            if (value == NULL ? json_type(at.value) != JSON_NULL : !json_equal(value, at.value))
                return true;
        }
    }
    return false;
}

#endif
