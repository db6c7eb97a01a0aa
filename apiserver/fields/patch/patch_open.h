/* Large objects and lists while a JSON patch works on them. To find a member by its name, or an element by its place,
 * in a tree is a walk; ten thousand operations on a list of a hundred thousand would take seconds. So a container that
 * is large is opened the first time it is worked on: its members are found by their hash, its elements stand in short
 * runs. What it holds is written back when somebody wants it whole. Private to patch_json.c. */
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
struct json *patch_element(struct patch_open *o, struct json *array, size_t index); /* it is there */
void patch_element_set(struct patch_open *o, struct json *array, size_t index, struct json *value);
void patch_element_remove(struct patch_open *o, struct json *array, size_t index);
void patch_element_insert(struct patch_open *o, struct json *array, size_t index, struct json *value);

/* Writes back what is open of `v` and below it: then it can be read as any other value. */
void patch_close(struct patch_open *o, struct json *v);

#endif
