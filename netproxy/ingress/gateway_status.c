/* Compares the statuses of Gateways and routes; see gateway_status_differs in gateway.h. */
#include "common/base.h"

#include "netproxy/ingress/gateway.h"

static const struct json *same_element(const struct json *list, const struct json *element)
{
    static const char *const keys[] = {"type", "name", "parentRef"};
    struct json_iterator i = json_iterate(list);
    while (json_next(&i))
        for (size_t k = 0; k < ARRAY_LEN(keys); k++)
            if (json_get(element, keys[k]) != NULL &&
                json_equal(json_get(element, keys[k]), json_get(i.value, keys[k])) &&
                (k < 2 || json_equal(json_get(element, "controllerName"), json_get(i.value, "controllerName"))))
                return i.value;
    return NULL;
}

static void set_times(struct json_doc *d, struct json *v, const struct json *old, const char *now)
{
    struct json_iterator i = json_iterate(v);
    if (json_type(v) == JSON_OBJECT && json_get(v, "reason") != NULL && json_get(v, "lastTransitionTime") == NULL) {
        const struct slice before = json_string_at(old, "lastTransitionTime");
        const bool stays = before.size > 0 && json_equal(json_get(v, "status"), json_get(old, "status"));
        json_set_string(d, v, "lastTransitionTime", stays ? before : slice_str(now));
        return;
    }
    while (json_next(&i))
        if (json_type(i.value) == JSON_OBJECT || json_type(i.value) == JSON_ARRAY)
            set_times(d, i.value, json_type(v) == JSON_ARRAY ? same_element(old, i.value) : json_get_slice(old, i.key),
                      now);
}

bool gateway_status_differs(struct json_doc *d, struct json *status, const struct json *old, const char *now)
{
    struct json_iterator i = json_iterate(status);
    if (json_get(status, "parents") == NULL)
        set_times(d, status, old, now);
    /* A route's entries of other controllers are copied unchanged, without a limit on their number. */
    for (struct json_iterator parent = json_iterate(json_get(status, "parents")); json_next(&parent);)
        if (slice_is(json_string_at(parent.value, "controllerName"), INGRESS_CONTROLLER))
            set_times(d, parent.value, same_element(json_get(old, "parents"), parent.value), now);
    while (json_next(&i))
        if (!json_equal(i.value, json_get_slice(old, i.key)))
            return true;
    return false;
}
