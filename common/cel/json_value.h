/* The representation of lists and maps, private to common/cel. Each is built by the expression, or is a view of JSON
 * that is filled on first access. */
#ifndef COMMON_CEL_JSON_VALUE_H
#define COMMON_CEL_JSON_VALUE_H

#include "common/cel/value.h"

struct cel_list {
    const struct cel_value *items; /* NULL: not read yet */
    size_t size;
    const struct json *json;
    const struct cel_type *element;
    const struct cel_type *unordered; /* its type, if that is unordered */
};

struct cel_map {
    const struct cel_entry *entries; /* NULL: not read yet */
    size_t size;
    uint32_t *slots; /* hash index: position + 1 in entries, 0 when free; NULL: none yet */
    size_t slots_count;
    const struct json *json;
    const struct cel_type *type;      /* map or object; NULL for a map that is not a view */
    const struct cel_value *fallback; /* the result of selecting an absent key; NULL: an error */
};

void cel_view_items(struct cel_run *r, struct cel_list *l);
void cel_view_entries(struct cel_run *r, struct cel_map *m);
bool cel_view_member(struct cel_run *r, const struct cel_map *m, struct slice name, struct cel_value *ret);

/* Reads a string of the schema format `duration`: Go's form, or else the sum of its numbers that have a unit, such as
 * "1d" or "2 weeks 3 hours". */
bool cel_schema_duration(struct slice text, int64_t *ret_ns);

#endif
