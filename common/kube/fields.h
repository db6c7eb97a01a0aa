/* Reads and writes the shapes that recur in API objects: lists of strings, lists of objects with a key, and
 * timestamps. Readers accept NULL and other types, like those of json.h. Pure. */
#ifndef COMMON_KUBE_FIELDS_H
#define COMMON_KUBE_FIELDS_H

#include "common/base.h"
#include "common/encoding/json.h"

/* The first element that has the string `value` at the path `key`, or NULL. With a NULL `key`, the element itself is
 * compared. */
struct json *json_find(const struct json *list, const char *key, struct slice value);
static inline bool json_has_slice(const struct json *list, struct slice text)
{
    return json_find(list, NULL, text) != NULL;
}
static inline bool json_has(const struct json *list, const char *text) { return json_has_slice(list, slice_str(text)); }
/* Removes every element that json_find would match. True if there was one. */
bool json_remove_all(struct json *list, const char *key, struct slice value);
/* Returns the list at `key`, after replacing anything else there with an empty one. */
struct json *json_ensure_array(struct json_doc *d, struct json *object, const char *key);

/* Sets a member to a time in whole seconds. */
void json_set_time(struct json_doc *d, struct json *object, const char *key, int64_t wall_us);

#endif
