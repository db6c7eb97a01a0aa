/* Builds and compares the statuses of the Gateway API's objects. */
#include "common/base.h"

#include "netproxy/ingress/gateway/gateway_parts.h"

/* --- building --- */

void gateway_condition(struct gateway_work *w, struct json *status, const struct json *object, const char *type,
                       bool holds, const char *reason, const char *message)
{
    struct json *list = json_get(status, "conditions"), *one = json_new_object(w->d);
    if (list == NULL) {
        list = json_new_array(w->d);
        json_set(w->d, status, "conditions", list);
    }
    json_set_str(w->d, one, "type", type);
    json_set_str(w->d, one, "status", holds ? "True" : "False");
    json_set_str(w->d, one, "reason", reason == NULL || (holds && message == NULL) ? type : reason);
    json_set_str(w->d, one, "message", message == NULL ? "" : message);
    json_set_int(w->d, one, "observedGeneration", json_int_at(object, "metadata.generation", 0));
    json_append(list, one);
}

struct json *gateway_status_for(struct gateway_work *w, enum gateway_kind kind, const struct json *object)
{
    struct gateways *g = w->out;
    g->statuses = model_grown(g->statuses, g->status_count, sizeof *g->statuses);
    g->statuses[g->status_count] = (struct gateway_status){gateway_names[kind].resource, object, json_new_object(w->d)};
    return g->statuses[g->status_count++].status;
}

struct json *gateway_foreign_entries(struct gateway_work *w, const struct json *object, const char *list,
                                     bool *ret_was_ours)
{
    struct json *entries = json_new_array(w->d);
    *ret_was_ours = false;
    for (struct json_iterator i = json_iterate(json_at(object, list)); json_next(&i);)
        if (slice_is(json_string_at(i.value, "controllerName"), INGRESS_CONTROLLER))
            *ret_was_ours = true;
        else
            json_append(entries, json_copy(w->d, i.value));
    return entries;
}

/* --- comparing --- */

static const struct json *same_element(const struct json *list, const struct json *element)
{
    static const char *const keys[] = {"type", "name", "parentRef", "ancestorRef"};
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
    const char *list = json_get(status, "ancestors") != NULL ? "ancestors" : "parents";
    if (json_get(status, list) == NULL)
        set_times(d, status, old, now);
    /* The entries of other controllers are copied unchanged, without a limit on their number. */
    for (struct json_iterator parent = json_iterate(json_get(status, list)); json_next(&parent);)
        if (slice_is(json_string_at(parent.value, "controllerName"), INGRESS_CONTROLLER))
            set_times(d, parent.value, same_element(json_get(old, list), parent.value), now);
    while (json_next(&i))
        if (!json_equal(i.value, json_get_slice(old, i.key)))
            return true;
    return false;
}
