/* Operators of the lists that a schema declares as sets or maps. Private to common/cel. The left operand's type
 * decides, as in Kubernetes. */
#ifndef COMMON_CEL_UNORDERED_H
#define COMMON_CEL_UNORDERED_H

#include "common/cel/value.h"

bool cel_list_is_unordered(const struct cel_list *l);

/* Both lists have the same size. */
bool cel_unordered_equal(struct cel_run *r, struct cel_list *a, struct cel_list *b);
/* The union of sets. In a keyed list, an element of `b` replaces the one with its keys. */
struct cel_value cel_unordered_join(struct cel_run *r, struct cel_list *a, struct cel_list *b);

#endif
