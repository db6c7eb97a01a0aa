/* Conditions in an object's status; see condition.h. */
#include "common/base.h"

#include "common/encoding/json_scan.h"
#include "common/kube/condition.h"
#include "common/kube/fields.h"
#include "common/kube/object.h"

#include <stdlib.h>

struct json *condition_find(const struct json *status, const char *type)
{
    return json_find(json_get(status, "conditions"), "type", slice_str(type));
}

static struct json *condition_add(struct json_doc *d, struct json *status, const char *type)
{
    struct json *list = json_ensure_array(d, status, "conditions"), *condition = json_new_object(d);
    json_set_str(d, condition, "type", type);
    json_append(list, condition);
    return condition;
}

struct json *condition_set(struct json_doc *d, struct json *status, const char *type, const char *is,
                           const char *reason, const char *message, int64_t wall_us)
{
    struct json *condition = condition_find(status, type);
    if (condition == NULL)
        condition = condition_add(d, status, type);
    if (!slice_is(json_string_at(condition, "status"), is)) {
        json_set_str(d, condition, "status", is);
        json_set_time(d, condition, "lastTransitionTime", wall_us);
    }
    json_set_str(d, condition, "reason", reason);
    json_set_str(d, condition, "message", message);
    return condition;
}

void condition_observe(struct json_doc *d, struct json *condition, const struct object *o)
{
    static const char *const path[] = {"metadata.generation"};
    struct slice text;
    const bool found = json_pick(bytes_slice(o->json), path, 1, &text, NULL) == 0 && text.size > 0;
    const int64_t generation = found ? strtoll(text.data, NULL, 10) : 0;
    if (generation > 0)
        json_set_int(d, condition, "observedGeneration", generation);
}
