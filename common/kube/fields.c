/* Lists and timestamps in API objects; see fields.h. */
#include "common/base.h"

#include "common/env/clock.h"
#include "common/kube/fields.h"

static bool matches(const struct json *element, const char *key, struct slice value)
{
    return slice_equal(json_string(key == NULL ? element : json_at(element, key)), value);
}

struct json *json_find(const struct json *list, const char *key, struct slice value)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i))
        if (matches(i.value, key, value))
            return i.value;
    return NULL;
}

bool json_remove_all(struct json *list, const char *key, struct slice value)
{
    const size_t size = json_size(list);
    struct json_iterator i = json_iterate(list);
    while (json_next(&i))
        if (matches(i.value, key, value))
            json_iterator_remove(&i);
    return json_size(list) < size;
}

struct json *json_ensure_array(struct json_doc *d, struct json *object, const char *key)
{
    if (json_type(json_get(object, key)) != JSON_ARRAY)
        json_set(d, object, key, json_new_array(d));
    return json_get(object, key);
}

void json_set_time(struct json_doc *d, struct json *object, const char *key, int64_t wall_us)
{
    char text[TIME_TEXT_MAX];
    time_format(wall_us, 0, text);
    json_set_str(d, object, key, text);
}
