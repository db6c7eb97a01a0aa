/* What becomes of the definition of a custom resource: which names it gets, whether it is served. Pure. */
#ifndef APISERVER_CUSTOM_STATUS_H
#define APISERVER_CUSTOM_STATUS_H

#include "common/base.h"
#include "common/encoding/json.h"

/* Names of the same group that belong to others. */
struct custom_taken {
    bool (*resource)(void *arg, struct slice name); /* plural, singular and short ones */
    bool (*kind)(void *arg, struct slice name);     /* of objects and of lists */
    void *arg;
};

/* The status as it should be, in `d`; NULL: it is. */
struct json *custom_status(struct json_doc *d, const struct json *definition, const struct custom_taken *taken,
                           int64_t wall_us);

bool custom_condition(const struct json *definition, const char *type); /* is it True? */

#endif
