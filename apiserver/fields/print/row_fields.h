/* Parses only the part of an object that its row in a Table can show. Pure. */
#ifndef APISERVER_FIELDS_PRINT_ROW_FIELDS_H
#define APISERVER_FIELDS_PRINT_ROW_FIELDS_H

#include "apiserver/fields/kind.h"
#include "common/base.h"

/* `json` must be a valid object. The tree is for columns_row. The text of the metadata is found on the way, because
 * its end is behind the long managedFields. */
const struct json *row_fields_parse(const struct kind *k, struct slice json, struct json_doc *d,
                                    struct slice *ret_metadata);

#endif
