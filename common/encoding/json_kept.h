/* In sanitized builds, asserts that every lookup in a reduced object names a path that the reduction keeps. Otherwise a
 * dropped field would read as absent. It covers json_pick of the object's text, and the trees parsed from that text.
 * Paths have no list indexes: "spec.containers.name". Callers test JSON_KEPT_CHECKS first. */
#ifndef COMMON_ENCODING_JSON_KEPT_H
#define COMMON_ENCODING_JSON_KEPT_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/map.h"

#ifdef KEELSON_SLOW_CHECKS
#define JSON_KEPT_CHECKS true
#else
#define JSON_KEPT_CHECKS false
#endif

void json_kept_add(struct map *paths, struct slice path); /* with everything below it */
void json_kept_begin(const char *text, const struct map *paths);
void json_kept_parsed(const char *text, const struct json_doc *d, const struct json *tree);
void json_kept_end(const void *text_or_doc); /* before it is freed; harmless for any other */
void json_kept_check(const void *text_or_value, struct slice path);

#endif
