/* Indexes large objects and lists while a JSON patch is applied. A lookup in a tree is linear, so ten thousand
 * operations on a list of a hundred thousand would take seconds. A large container is therefore opened at first use:
 * its members are hashed, and its elements are kept in short runs. The content is written back when the whole value
 * is needed. Private to patch_json.c. */
#ifndef APISERVER_PATCH_OPEN_H
#define APISERVER_PATCH_OPEN_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

struct patch_open {
    struct json_doc *doc;
    struct map containers; /* by address */
};
void patch_open_release(struct patch_open *o);

/* As json_size, json_get_slice, json_element and the like, for any container. */
size_t patch_size(struct patch_open *o, const struct json *c);
struct json *patch_member(struct patch_open *o, struct json *object, struct slice name);
void patch_member_set(struct patch_open *o, struct json *object, struct slice name, struct json *value);
void patch_member_remove(struct patch_open *o, struct json *object, struct slice name);
struct json *patch_element(struct patch_open *o, struct json *array, size_t index); /* it must exist */
void patch_element_set(struct patch_open *o, struct json *array, size_t index, struct json *value);
void patch_element_remove(struct patch_open *o, struct json *array, size_t index);
void patch_element_insert(struct patch_open *o, struct json *array, size_t index, struct json *value);

/* Writes back the open containers in `v`, so that it can be read as any other value. */
void patch_close(struct patch_open *o, struct json *v);

#endif
