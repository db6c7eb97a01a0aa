/* Kubernetes compares quantities by value, so that 1Gi and 1073741824 are the same. keelson compares text, so an update
 * keeps the stored spelling of an unchanged value. verbs/subresource.c calls this. Pure. */
#ifndef APISERVER_FIELDS_QUANTITY_SPELLING_H
#define APISERVER_FIELDS_QUANTITY_SPELLING_H

#include "apiserver/fields/kind.h"

/* Replaces each quantity of `object` by the one at the same place in `old`, if their values are equal. Both are
 * canonical objects of the built-in type `t`. */
void quantity_spelling_keep(struct json_doc *d, const struct type *t, struct json *object, const struct json *old);

#endif
