/* Prints an object as the store keeps it. Pure. */
#ifndef APISERVER_KINDS_STORED_TEXT_H
#define APISERVER_KINDS_STORED_TEXT_H

#include "apiserver/fields/kind.h"
#include "common/base.h"

void stored_text_print(const struct kind *k, const struct json *canonical, struct buf *out);
bool stored_text_lacks_escapes(const struct kind *k, struct slice json); /* that stored_text_print would add */

#endif
