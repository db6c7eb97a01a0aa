/* Reads TOML as far as registries.conf needs it. Pure. registry_rules.c calls this. */
#ifndef NODEAGENT_IMAGE_TOML_H
#define NODEAGENT_IMAGE_TOML_H

#include "common/base.h"
#include "common/encoding/json.h"

/* Keys become lower case, because other readers of that file ignore their case. Numbers and dates become null.
 * ERR_INVALID names the line. Escapes of characters beyond ASCII are errors too. */
int toml_parse(struct json_doc *d, struct slice text, struct json **ret, struct err *reterr);

#endif
