/* What the files of custom/ share. Private to them. */
#ifndef APISERVER_CUSTOM_PARTS_H
#define APISERVER_CUSTOM_PARTS_H

#include "apiserver/custom/custom.h"
#include "apiserver/fields/schema.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/shared_map.h"

/* Patterns and rules are compiled at first use, on any thread, and then kept. */
struct custom_compiled {
    struct shared_map patterns;  /* struct regex, by their text */
    struct shared_map rules;     /* struct custom_rules, by the address of their list in the schema */
    struct shared_map enums;     /* struct values, by the address of their list */
    const struct type *metadata; /* the type of embedded objects' metadata; NULL: it is not validated */
    _Atomic enum { RULES_UNKNOWN, RULES_NONE, RULES_THERE } rules_are;
};
void custom_compiled_release(struct custom_compiled *c);

/* Most CRDs have no objects. A schema is therefore kept compressed, and is parsed when the first object arrives. */
struct custom_type {
    struct type type;
    struct arena arena;
    struct buf packed; /* the schema's text, gzipped unless it is short */
    size_t text_size;
    bool may_have_rules;
    _Atomic(struct custom_parsed *) parsed; /* NULL: not yet */
    const char *group, *version;
    const struct type *metadata, *wrapper; /* wrapper: a type with only `metadata`, so that errors have the full path */
    struct custom_compiled *compiled;
};

static inline struct custom_type *custom_type_of(const struct type *t)
{
    return container_of((struct type *)(uintptr_t)t, struct custom_type, type); /* `type` itself is not changed */
}

/* type.c. The schema without descriptions, and the full schema in `d`. */
const struct json *custom_schema(struct custom_type *x);
struct json *custom_schema_read(const struct custom_type *x, struct json_doc *d);

/* Accessors of a schema's extensions. */
static inline bool custom_keeps(const struct json *schema)
{
    return json_bool_at(schema, "x-kubernetes-preserve-unknown-fields", false);
}
static inline bool custom_embeds(const struct json *schema)
{
    return json_bool_at(schema, "x-kubernetes-embedded-resource", false);
}
static inline bool custom_int_or_string(const struct json *schema)
{
    return json_bool_at(schema, "x-kubernetes-int-or-string", false);
}
static inline bool custom_is_meta(struct slice name)
{
    return slice_is(name, "apiVersion") || slice_is(name, "kind") || slice_is(name, "metadata");
}
/* The schema of members that `properties` does not name; NULL: there is none, or any value is allowed. */
static inline const struct json *custom_rest(const struct json *schema)
{
    const struct json *rest = json_get(schema, "additionalProperties");
    return json_type(rest) == JSON_OBJECT ? rest : NULL;
}

/* read.c: the functions of struct type_rules. */
int custom_decode(const struct type *t, struct json_doc *d, const struct json *in, struct strict *strict,
                  struct json **ret, struct err *reterr);
void custom_fill(const struct type *t, struct json_doc *d, struct json *v);
void custom_drop_nulls(const struct type *t, struct json *v);
bool custom_has_unknown(const struct json *schema, const struct json *v); /* decoding would drop a member */

/* field_path.c. The schema of the member that a path such as .a['b.c'] names, or NULL with the reason. Appends the
 * path to `out` as an error names it. */
const struct json *custom_field_at(const struct json *schema, struct slice path, struct buf *out, struct err *reterr);

/* junctors.c: allOf, anyOf, oneOf and not. */
void custom_junctors_check(struct check *c, const struct json *schema);
void custom_junctors_check_root(struct check *c, const struct json *schema); /* they name only declared members */

/* validate.c. `old` is the previous value, or NULL. */
void custom_validate(struct custom_compiled *compiled, const struct json *schema, struct check *c, const struct json *v,
                     const struct json *old, bool root);

/* The rules that unchanged values break. */
void custom_validate_unchanged(struct custom_compiled *compiled, const struct json *schema, struct check *c,
                               const struct json *v, const struct json *old);
void custom_pattern_free(void *regex);
void custom_enum_free(void *values);
bool custom_pattern_matches(struct custom_compiled *compiled, struct slice pattern, struct slice text);

/* formats.c. True also for a format that Kubernetes does not know. */
bool custom_format_fits(struct custom_compiled *compiled, struct slice format, struct slice text);

/* rules.c: x-kubernetes-validations. */
struct custom_budget {
    uint64_t left;
    size_t work; /* the cel_work that its rules have used */
    bool spent;  /* the budget is exhausted, and that has been reported */
    bool warns;  /* only the rules run that cannot refuse an update: those of unchanged values, without oldSelf */
};
struct custom_change {
    const struct json *value, *old; /* old: NULL if there was none, or if its list has no keys */
    bool unchanged;                 /* it, or a value around it */
};
void custom_rules_validate(struct custom_compiled *compiled, const struct json *schema, struct check *c,
                           const struct custom_change *change, bool root, struct custom_budget *budget);
void custom_rules_free(void *rules);

/* costs.c: the worst-case cost of a schema's rules, which the caller sums while it walks the schema. */
#define CUSTOM_UNBOUNDED UINT64_MAX
struct custom_costs {
    size_t root; /* the length of the check's path at the schema's root */
    uint64_t total;
    struct {
        char *path;
        uint64_t cost;
    } most[4];
    size_t count;
};
/* How often a child of this schema can occur in an object, if the schema's own value occurs `repeats` times. */
uint64_t custom_costs_below(const struct json *schema, uint64_t repeats);
/* Adds the expression at the check's path, and rejects it if it alone is too expensive. */
void custom_costs_add(struct custom_costs *costs, struct check *c, const char *what, uint64_t cost, uint64_t repeats);
/* Rejects an excessive total at the check's path, and releases `costs`. */
void custom_costs_end(struct custom_costs *costs, struct check *c);

/* The context of a schema. */
struct custom_scope {
    struct custom_costs *costs;
    uint64_t repeats; /* custom_costs_below */
    const char
        *apart;   /* the path of an enclosing list whose elements cannot be correlated across an update; NULL: none */
    bool in_meta; /* it describes apiVersion, kind or metadata, or a part of that */
    bool in_map;  /* below additionalProperties, where Kubernetes validates no default */
    const char *no_defaults; /* why a default is forbidden; NULL: it is allowed */
};
/* Reports compilation errors, excessive costs and forbidden variables at the path of each rule. */
void custom_rules_check(struct check *c, const struct json *schema, bool root, const struct custom_scope *scope);

/* table.c: the fields of an object by its schema. */
const struct field *custom_table(struct arena *arena, const struct json *schema, const struct type *metadata,
                                 bool root);

/* publish.c */
struct json *custom_publish(const struct type *t, struct json_doc *d, bool v3);

#endif
