/* What workloads make of their pod templates. */
#ifndef CONTROLLERS_FRAMEWORK_TEMPLATE_H
#define CONTROLLERS_FRAMEWORK_TEMPLATE_H

#include "common/base.h"
#include "common/encoding/json.h"

/* A pod as `template` has it, with `owner` as its controller and in its namespace. It has no name yet. */
struct json *pod_of_template(struct json_doc *d, const struct json *owner, const struct json *template);

/* Ten characters for names and labels, the same for the same value and number of collisions. */
#define TEMPLATE_HASH_BYTES 11
void template_hash(const struct json *value, int64_t collisions, char text[TEMPLATE_HASH_BYTES]);

#endif
