/* CEL's values at run time. They live in the run's arena or point into the caller's JSON, whose arrays and objects
 * are converted only when an expression accesses them. An error is a value too, and propagates until an operator
 * absorbs it. */
#ifndef COMMON_CEL_VALUE_H
#define COMMON_CEL_VALUE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/cel/type.h"
#include "common/err.h"
#include "common/encoding/json.h"
#include "common/mem.h"
#include "common/work_budget.h"

struct cel_list;
struct cel_map;
struct cel_value;

/* Describes a library's own kind of value. */
struct cel_opaque {
    struct cel_type type;
    bool (*equal)(const void *a, const void *b);
    void (*print)(const void *data, struct buf *out); /* NULL: string() does not accept it */
};

struct cel_value {
    enum cel_kind kind;
    int32_t nanos; /* for timestamps, never negative */
    union {
        bool boolean;
        int64_t integer; /* also a timestamp's seconds since 1970, and a duration's nanoseconds */
        uint64_t natural;
        double real;
        struct slice text; /* for strings, bytes, and an error's message */
        struct cel_list *list;
        struct cel_map *map;
        const struct cel_type *type;
        const struct cel_value *inside; /* for an optional; NULL: none */
        struct {
            const struct cel_opaque *class;
            const void *data;
        } opaque;
    };
};

struct cel_entry {
    struct cel_value key, value;
};

struct regex;
struct cel_pattern;
struct cel_views;

/* One evaluation. */
struct cel_run {
    struct arena *arena;
    uint64_t cost, cost_max;
    size_t bytes_max;           /* the run ends when the arena reaches this size */
    size_t work, work_max;      /* see cel_work */
    struct work_budget *budget; /* the current one when the evaluation began */
    bool ended;                 /* the budget is exceeded; nothing absorbs this error */
    const struct cel_value *variables;
    struct cel_value *locals;
    const struct regex *pattern;  /* the current call's pattern, if it is constant */
    struct cel_pattern *patterns; /* compiled during the run, freed at its end */
    struct cel_views *views;      /* CEL values of JSON containers, each made once */
};

#define CEL_VALUE_OF(k, member, v) ((struct cel_value){.kind = (k), .member = (v)})
static inline struct cel_value cel_null(void) { return (struct cel_value){.kind = CEL_NULL}; }
static inline struct cel_value cel_bool(bool v) { return CEL_VALUE_OF(CEL_BOOL, boolean, v); }
static inline struct cel_value cel_int(int64_t v) { return CEL_VALUE_OF(CEL_INT, integer, v); }
static inline struct cel_value cel_uint(uint64_t v) { return CEL_VALUE_OF(CEL_UINT, natural, v); }
static inline struct cel_value cel_double(double v) { return CEL_VALUE_OF(CEL_DOUBLE, real, v); }
static inline struct cel_value cel_string(struct slice v) { return CEL_VALUE_OF(CEL_STRING, text, v); }
static inline struct cel_value cel_bytes(struct slice v) { return CEL_VALUE_OF(CEL_BYTES, text, v); }
static inline struct cel_value cel_type_value(const struct cel_type *t) { return CEL_VALUE_OF(CEL_TYPE, type, t); }

/* The message must live as long as the run: a literal, or made by cel_error_of. */
static inline struct cel_value cel_error(const char *text) { return CEL_VALUE_OF(CEL_ERROR, text, slice_str(text)); }
struct cel_value cel_error_of(struct cel_run *r, const char *format, ...) PRINTF_ARGS(2, 3);
struct cel_value cel_no_overload(void);

/* Charges in advance. False if the budget is exceeded, which ends the run. */
bool cel_charge(struct cel_run *r, uint64_t cost);
/* The same for memory that is about to be allocated, because the cost limit does not cover all of it. */
bool cel_reserve(struct cel_run *r, size_t bytes);
/* The same for work, measured in bytes scanned. Kubernetes charges 1 for some operations that take a millisecond on
 * megabytes of text, and nothing for constants in a loop. This limit is far above what other expressions do within
 * their cost. */
bool cel_work(struct cel_run *r, size_t bytes);
struct cel_value cel_ended(void); /* the error value of an ended run */

/* Appends text, within the run's memory limit. */
void cel_append(struct cel_run *r, struct buf *out, struct slice more);
struct cel_value cel_string_take(struct cel_run *r, struct buf *text); /* moves it into the arena; `text` is released */

struct cel_value cel_list_of(struct cel_run *r, const struct cel_value *items, size_t n); /* keeps `items` */
size_t cel_list_size(const struct cel_list *l);
const struct cel_value *cel_list_items(struct cel_run *r, struct cel_list *l);

/* Keeps `entries`. Returns an error for a repeated key, or for a key that is not a bool, int, uint or string. */
struct cel_value cel_map_of(struct cel_run *r, struct cel_entry *entries, size_t n);
/* The same for keys that are known to be valid and distinct. Selecting an absent key gives `*fallback`, unless that is
 * NULL. Keeps both. */
struct cel_value cel_map_of_distinct(struct cel_run *r, const struct cel_entry *entries, size_t n,
                                     const struct cel_value *fallback);
/* The type name of a map that was written as a literal such as Object.spec{…}; NULL for any other value. */
const char *cel_literal_name(const struct cel_value *v);
size_t cel_map_size(const struct cel_map *m);
const struct cel_entry *cel_map_entries(struct cel_run *r, struct cel_map *m);
/* False if the key is absent. Numbers of different kinds match by value. */
bool cel_map_find(struct cel_run *r, struct cel_map *m, struct cel_value key, struct cel_value *ret);

struct cel_value cel_optional_of(struct cel_run *r, struct cel_value v);
static inline struct cel_value cel_optional_none(void) { return CEL_VALUE_OF(CEL_OPTIONAL, inside, NULL); }

const struct cel_type *cel_type_of(const struct cel_value *v);
bool cel_equal(struct cel_run *r, const struct cel_value *a, const struct cel_value *b);
/* Numbers of all kinds, strings, bytes, bools, durations and timestamps have an order; false for other pairs, and NaN.
 */
bool cel_compare(const struct cel_value *a, const struct cel_value *b, int *ret);
/* The size for cost purposes: characters, bytes, elements or members; 1 for any other value. */
uint64_t cel_size(const struct cel_value *v);
bool cel_is_zero(const struct cel_value *v); /* as optional.ofNonZeroValue sees it */

/* Converts JSON to its declared type: "1" becomes a double if `type` is double, and a string a timestamp if it is
 * timestamp. For dyn, integers become ints and other numbers doubles. A mismatch gives an error value. NULL JSON is
 * null. */
struct cel_value cel_from_json(struct cel_run *r, const struct json *v, const struct cel_type *type);
/* Timestamps, durations and opaque values become strings, bytes base64. ERR_INVALID for what JSON cannot hold. */
int cel_to_json(struct cel_run *r, const struct cel_value *v, struct json_doc *d, struct json **ret,
                struct err *reterr);

size_t cel_text_length(struct slice s); /* in characters */
/* Returns the text without a final partial character, which truncation may have left. */
struct slice cel_whole_characters(const char *text);

#endif
