/* YAML to JSON text, over libyaml, whose only home is yaml.c. What Kubernetes accepts: one document, YAML 1.1 scalars as its
 * Go library resolves them (yes and on are true, 0644 is octal), keys are strings. */
#ifndef COMMON_YAML_H
#define COMMON_YAML_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"

/* Of the result: aliases may repeat something, but the work stays in proportion to the text. Nothing else becomes more than five
 * times as long ("{a,b}": two members with null). */
#define YAML_JSON_TIMES_MAX 6
#define YAML_JSON_BYTES_FREE (128 * 1024)

/* Appends the JSON of the first document to `out`; an empty text is "null". ERR_BAD_REQUEST with the parser's complaint,
 * "yaml: line 2: mapping values are not allowed in this context"; ERR_TOO_LARGE beyond the bounds. */
int yaml_to_json(struct slice text, struct buf *out, struct err *reterr);
/* True: if the text is valid JSON, yaml_to_json gives the same values. False says nothing. */
bool yaml_reads_as_json(struct slice text);
/* Appends a JSON array of all documents. The limit on the work applies to each of them. */
int yaml_documents_to_json(struct slice text, struct buf *out, struct err *reterr);
/* As yaml_to_json for a configuration file, whose reader knows the types: every scalar but null stays the string that it is,
 * and a second document is an error. */
int yaml_to_json_texts(struct slice text, struct buf *out, struct err *reterr);

/* Returns the line, from 1, of the key or element at `path`, such as "arguments.store.0", or else of its nearest
 * parent. 0: there is none. JSON is YAML too. */
unsigned yaml_line_of(struct slice text, const char *path);

/* Appends `\n  line 9: key "foo" already set in map` for each key that its mapping repeats, as Go's library words it. */
void yaml_repeated_keys(struct slice text, struct buf *out);

#endif
