/* Applies and deletes objects of any kind, whose paths it learns from discovery. */
#ifndef TOOLS_KEELSON_MANIFESTS_OBJECTS_H
#define TOOLS_KEELSON_MANIFESTS_OBJECTS_H

#include "common/base.h"
#include "tools/keelson/api/api.h"

#define OBJECTS_MANAGER "keelson-manifests"

struct objects {
    struct api *api;
    struct json_doc *d;
    struct json *discovered; /* for each apiVersion that was asked for, its resources */
    bool is_down;            /* a request has got no response, so no further one is sent */
};

/* With server-side apply. After a CRD, it waits until the kind is served. Sets "apiVersion", "kind", "namespace",
 * "name" and "uid" in `reference`. */
int objects_apply(struct objects *o, const struct json *object, struct json *reference, struct err *reterr);
/* Appends the UID of the namespace into which the object would be applied. */
int objects_namespace_uid(struct objects *o, const struct json *object, struct buf *out, struct err *reterr);
/* Returns 1 if the object still has that UID, 0 if it is gone, or an error. */
int objects_exist(struct objects *o, const struct json *reference, struct err *reterr);
/* Deletes the object only if it still has that UID. Returns 1 if it has, 0 if the object was gone, or an error. */
int objects_delete(struct objects *o, const struct json *reference, struct err *reterr);

#endif
