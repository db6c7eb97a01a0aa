/* Reads the values of a scenario file, and words its errors. It keeps the first error, and later calls then return
 * harmless values, so a caller checks once at the end. Pure. */
#ifndef TOOLS_KEELSON_SCENARIO_READER_H
#define TOOLS_KEELSON_SCENARIO_READER_H

#include "common/base.h"
#include "common/encoding/json.h"

struct scenario_reader {
    struct slice text;
    struct json_doc *doc;
    struct err error; /* its code is 0 until then */
};

/* A value with its place in the file. */
struct scenario_node {
    struct scenario_reader *reader;
    struct json *value; /* NULL: absent or null */
    const char *path;   /* "workload.2.run" */
    const char *key;    /* the last key of the path */
};

struct scenario_node scenario_node_root(struct scenario_reader *r);
struct scenario_node scenario_node_member(struct scenario_node n, const char *key);
/* A single value counts as a list of one. */
size_t scenario_node_count(struct scenario_node n, size_t count_max);
struct scenario_node scenario_node_item(struct scenario_node n, size_t index);

unsigned scenario_node_line(struct scenario_node n);
void scenario_node_refuse(struct scenario_node n, const char *format, ...) PRINTF_ARGS(2, 3);
/* Requires a map with no other keys than these, which are separated by a comma and a space. */
void scenario_node_check_keys(struct scenario_node n, const char *keys);

const char *scenario_node_text(struct scenario_node n); /* required, and not empty */
const char *scenario_node_text_or(struct scenario_node n, const char *fallback);
unsigned scenario_node_number(struct scenario_node n, unsigned least, unsigned most, unsigned fallback);
unsigned scenario_node_ms(struct scenario_node n, unsigned fallback);
bool scenario_node_bool(struct scenario_node n);

char *scenario_printf(struct json_doc *d, const char *format, ...) PRINTF_ARGS(2, 3); /* lives in `d` */

#endif
