/* Kubernetes stores a quantity much as it was written, and compares it by value: 1Gi and 1073741824 are the same.
 * keelson's rules compare text, so they get an old object in the new one's spelling. Pure. */
#ifndef APISERVER_FIELDS_QUANTITY_SPELLING_H
#define APISERVER_FIELDS_QUANTITY_SPELLING_H

#include "apiserver/fields/kind.h"

/* Whether Kubernetes stores this valid quantity as it is, such as 1.125, instead of in canonical form. `rounded`: it is
 * an amount of a resource, which is counted in thousandths. */
bool quantity_spelling_stays(struct slice text, bool rounded);

/* `old`, with each quantity spelled as at the same place in `object` if their values are equal. It is a copy only if
 * there is such a quantity. Both are canonical objects of the type `t`. */
const struct json *quantity_spelling_align(struct json_doc *d, const struct type *t, const struct json *old,
                                           const struct json *object);

#endif
