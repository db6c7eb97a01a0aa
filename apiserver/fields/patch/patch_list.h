/* A keyed list being merged: its elements in order, each found by the value of its key. Private to patch.c. */
#ifndef APISERVER_PATCH_LIST_H
#define APISERVER_PATCH_LIST_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/map.h"

struct patch_item {
    const struct json *value; /* NULL: taken out */
    size_t next;              /* the next one with the same key; SIZE_MAX: none */
    bool fresh;               /* made for the result, so that it need not be copied */
    bool first;               /* of its key */
};

struct patch_list {
    const char *key; /* NULL: elements are their own keys */
    struct patch_item *items;
    size_t count, capacity;
    struct map by_key; /* text of the key → struct patch_place */
    struct buf text;
};

void patch_list_init(struct patch_list *l, const char *key, const struct json *list); /* NULL is empty */
void patch_list_release(struct patch_list *l);
/* Place of the first element whose key has this value; SIZE_MAX: none. An element without the key has none. */
size_t patch_list_find(struct patch_list *l, const struct json *key_value);
void patch_list_append(struct patch_list *l, const struct json *value, bool fresh);
/* The value of an element's key. */
const struct json *patch_list_key(const struct patch_list *l, const struct json *element);

/* The elements that `order` names come as it says, the others as they did in `live`, the list before the patch. An
 * other one stands before the next named one only where it did in `live`: so what is new comes before what was there.
 */
struct json *patch_list_ordered(struct patch_list *l, const struct json *order, const struct json *live,
                                struct json_doc *d);

#endif
