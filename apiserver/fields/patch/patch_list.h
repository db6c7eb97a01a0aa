/* A keyed list that is being merged: its elements in order, indexed by key. Private to patch.c. */
#ifndef APISERVER_PATCH_LIST_H
#define APISERVER_PATCH_LIST_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/json.h"
#include "common/map.h"

struct patch_item {
    const struct json *value; /* NULL: removed */
    size_t next;              /* the next one with the same key; SIZE_MAX: none */
    bool fresh;               /* allocated for the result, so it needs no copy */
    bool first;               /* the first with its key */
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
/* The position of the first element with this key; SIZE_MAX: none. An element without the key never matches. */
size_t patch_list_find(struct patch_list *l, const struct json *key_value);
void patch_list_append(struct patch_list *l, const struct json *value, bool fresh);
/* The value of an element's key. */
const struct json *patch_list_key(const struct patch_list *l, const struct json *element);

/* The elements that `order` names follow that order. The others keep their order in `live`, the list before the
 * patch. An unnamed element precedes the next named one only if it did in `live`, so new elements come before
 * existing ones. */
struct json *patch_list_ordered(struct patch_list *l, const struct json *order, const struct json *live,
                                struct json_doc *d);

#endif
