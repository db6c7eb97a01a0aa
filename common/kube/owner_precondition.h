/* The extension of DeleteOptions' preconditions with which the controllers delete an object that keeps changing. */
#ifndef COMMON_KUBE_OWNER_PRECONDITION_H
#define COMMON_KUBE_OWNER_PRECONDITION_H

#include "common/base.h"
#include "common/encoding/json.h"

#define OWNER_PRECONDITION "keelson.io/owners"

/* Its value for an object: the UIDs of the owner references, in order. */
static inline struct json *owner_precondition_of(struct json_doc *d, const struct json *object)
{
    struct json *uids = json_new_array(d);
    for (struct json_iterator i = json_iterate(json_at(object, "metadata.ownerReferences")); json_next(&i);)
        json_append(uids, json_new_string(d, json_string_at(i.value, "uid")));
    return uids;
}

#endif
