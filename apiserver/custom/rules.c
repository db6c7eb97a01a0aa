/* x-kubernetes-validations: CEL rules over a value (`self`) and its previous value (`oldSelf`), compiled against the
 * types in the schema (KEP-2876). */
#include "common/base.h"

#include "apiserver/custom/parts.h"
#include "apiserver/fields/go_text.h"
#include "common/cel/cel.h"

#include <stdio.h>

struct rule {
    const struct json *json;
    struct cel_program *program, *message; /* message: of messageExpression; NULL: there is none */
    bool needs_old;                        /* it uses oldSelf, which is not optional */
    bool optional_old;
};
struct custom_rules {
    struct arena arena; /* memory for the types that the rules are compiled against */
    const struct cel_type *self;
    size_t count;
    struct rule list[];
};

#define MESSAGE_BYTES_MAX 5120 /* a longer result of a messageExpression is ignored, as in Kubernetes */

/* ---- types ---- */

#define REQUEST_BYTES_MAX 3145728 /* Kubernetes' size estimate for values that a schema does not limit */

/* A copy of the type with the maximum size that the schema allows. */
static struct cel_type *sized(struct arena *a, const struct cel_type *t, uint64_t size_max, uint64_t bytes_min)
{
    struct cel_type *own = arena_alloc(a, sizeof *own);
    *own = *t;
    own->size_max = size_max;
    own->bytes_min = bytes_min;
    return own;
}

static uint64_t bound(const struct json *schema, const char *name, uint64_t otherwise)
{
    const struct json *v = json_get(schema, name);
    return v == NULL ? otherwise : (uint64_t)MAX(json_int_or(v, 0), 0);
}

bool custom_is_keyword(struct slice name)
{
    static const char *const reserved[] = {"true",     "false",   "null",      "in",       "as",  "break",  "const",
                                           "continue", "else",    "for",       "function", "if",  "import", "let",
                                           "loop",     "package", "namespace", "return",   "var", "void",   "while"};
    for (size_t i = 0; i < ARRAY_LEN(reserved); i++)
        if (slice_is(name, reserved[i]))
            return true;
    return false;
}

/* Escapes a member name that is not a CEL identifier. */
static const char *escaped(struct arena *a, struct slice key)
{
    static const struct {
        char c;
        const char *word;
    } marks[] = {{'.', "__dot__"}, {'-', "__dash__"}, {'/', "__slash__"}};
    struct buf out = {0};
    if (custom_is_keyword(key))
        return arena_printf(a, "__%.*s__", SLICE_ARGS(key));
    for (size_t i = 0; i < key.size; i++) {
        const char *word = NULL;
        for (size_t m = 0; m < ARRAY_LEN(marks); m++)
            word = key.data[i] == marks[m].c ? marks[m].word : word;
        bool under = i + 1 < key.size && key.data[i] == '_' && key.data[i + 1] == '_';
        if (under || word != NULL)
            buf_append_str(&out, under ? "__underscores__" : word);
        else
            buf_append_char(&out, key.data[i]);
        i += under ? 1 : 0;
    }
    const char *text = arena_strdup(a, buf_slice(&out));
    buf_release(&out);
    return text;
}

static const struct cel_type *type_of(struct arena *a, const struct json *schema, bool root);

static const struct cel_type *open_text(struct arena *a)
{
    return sized(a, cel_type_plain(CEL_STRING), REQUEST_BYTES_MAX - 2, 2);
}

static const struct cel_type *name_type(struct arena *a, const struct json *schema, uint64_t characters)
{
    return sized(a, cel_type_plain(CEL_STRING), MIN(bound(schema, "maxLength", characters), characters) * 4, 2);
}

/* `declared` are the properties of the schema's own metadata, and may be NULL. */
static const struct cel_type *metadata_type(struct arena *a, const struct json *declared)
{
    struct cel_type *t = arena_alloc(a, sizeof *t);
    struct cel_field *fields = arena_alloc(a, 2 * sizeof *fields);
    fields[0] = (struct cel_field){.name = "name", .type = name_type(a, json_get(declared, "name"), 253)};
    fields[1] =
        (struct cel_field){.name = "generateName", .type = name_type(a, json_get(declared, "generateName"), 252)};
    *t = (struct cel_type){.kind = CEL_OBJECT, .name = "object", .fields = fields, .fields_count = 2, .bytes_min = 2};
    return t;
}

/* The minimum size: {} and the required members without defaults. */
static uint64_t object_bytes(const struct json *schema, const struct cel_type *t)
{
    struct json_iterator i = json_iterate(json_get(schema, "required"));
    uint64_t bytes = 2;
    while (json_next(&i)) {
        struct slice key = json_string(i.value);
        for (size_t f = 0; f < t->fields_count; f++) {
            const struct cel_field *field = &t->fields[f];
            if (slice_is(key, field->key != NULL ? field->key : field->name) &&
                json_get(json_get_slice(json_get(schema, "properties"), key), "default") == NULL)
                bytes += key.size + field->type->bytes_min + 4;
        }
    }
    return bytes;
}

/* Then rules see the schema's own metadata, with its limits and further fields. */
static bool declares_meta(const struct json *properties)
{
    static const char *const texts[] = {"apiVersion.type", "kind.type", "metadata.properties.name.type",
                                        "metadata.properties.generateName.type"};
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        if (!slice_is(json_string_at(properties, texts[i]), "string"))
            return false;
    return true;
}

static const struct cel_type *object_type(struct arena *a, const struct json *schema, bool root)
{
    const struct json *properties = json_get(schema, "properties"), *rest = custom_rest(schema);
    struct cel_type *t = arena_alloc(a, sizeof *t);
    struct cel_field *fields = arena_alloc(a, (json_size(properties) + 3) * sizeof *fields);
    struct json_iterator i = json_iterate(properties);
    size_t n = 0;
    if (rest != NULL) {
        const struct cel_type *value = type_of(a, rest, custom_embeds(rest));
        uint64_t most = (REQUEST_BYTES_MAX - 2) / (value->bytes_min + 6); /* a key takes this much */
        return sized(a, cel_type_map(a, cel_type_plain(CEL_STRING), value), bound(schema, "maxProperties", most), 2);
    }
    const bool implicit_meta = root && !declares_meta(properties);
    if (implicit_meta) {
        fields[n++] = (struct cel_field){.name = "apiVersion", .type = open_text(a)};
        fields[n++] = (struct cel_field){.name = "kind", .type = open_text(a)};
        fields[n++] = (struct cel_field){.name = "metadata",
                                         .type = metadata_type(a, json_at(properties, "metadata.properties"))};
    }
    while (json_next(&i))
        if (!implicit_meta || !custom_is_meta(i.key))
            fields[n++] = (struct cel_field){escaped(a, i.key), arena_strdup(a, i.key),
                                             type_of(a, i.value, custom_embeds(i.value))};
    *t = (struct cel_type){.kind = CEL_OBJECT, .name = "object", .fields = fields, .fields_count = n};
    t->omits_nulls = true;
    t->bytes_min = object_bytes(schema, t);
    return t;
}

static uint64_t longest_choice(const struct json *choices)
{
    struct json_iterator i = json_iterate(choices);
    uint64_t longest = 0;
    while (json_next(&i))
        longest = MAX(longest, json_string(i.value).size);
    return longest;
}

static const struct cel_type *text_type(struct arena *a, const struct json *schema)
{
    static const struct {
        const char *format;
        enum cel_kind kind;
        uint64_t size_max, bytes_min;
    } times[] = {{"date-time", CEL_TIMESTAMP, 32, 21},
                 {"datetime", CEL_TIMESTAMP, 32, 21},
                 {"date", CEL_TIMESTAMP, 12, 12},
                 {"duration", CEL_DURATION, 32, 3}};
    struct slice format = json_string_at(schema, "format");
    uint64_t most = REQUEST_BYTES_MAX - 2;
    for (size_t i = 0; i < ARRAY_LEN(times); i++)
        if (slice_is(format, times[i].format))
            return sized(a, cel_type_plain(times[i].kind), times[i].size_max, times[i].bytes_min);
    if (slice_is(format, "byte"))
        return sized(a, cel_type_plain(CEL_BYTES), bound(schema, "maxLength", most), 2);
    if (json_get(schema, "maxLength") != NULL)
        most = bound(schema, "maxLength", 0) * 4; /* bytes of a character */
    else if (json_size(json_get(schema, "enum")) > 0)
        most = longest_choice(json_get(schema, "enum"));
    return sized(a, cel_type_plain(CEL_STRING), most, 2);
}

static const char *const *list_keys(struct arena *a, const struct json *keys)
{
    const char **names = arena_alloc(a, (json_size(keys) + 1) * sizeof *names);
    for (struct json_iterator i = json_iterate(keys); json_next(&i);)
        names[i.position - 1] = escaped(a, json_string(i.value));
    return names;
}

static const struct cel_type *list_type(struct arena *a, const struct json *schema)
{
    const struct slice kind = json_string_at(schema, "x-kubernetes-list-type");
    const struct json *items = json_get(schema, "items");
    const struct cel_type *item = type_of(a, items, custom_embeds(items));
    const uint64_t most = (REQUEST_BYTES_MAX - 2) / (item->bytes_min + 1);
    struct cel_type *t = sized(a, cel_type_list(a, item), bound(schema, "maxItems", most), 2);
    t->unordered = slice_is(kind, "set") || slice_is(kind, "map");
    if (slice_is(kind, "map"))
        t->list_keys = list_keys(a, json_get(schema, "x-kubernetes-list-map-keys"));
    return t;
}

static const struct cel_type *type_of(struct arena *a, const struct json *schema, bool root)
{
    struct slice type = custom_int_or_string(schema) ? SLICE("") : json_string_at(schema, "type");
    if (slice_is(type, "object"))
        return object_type(a, schema, root);
    if (slice_is(type, "array"))
        return list_type(a, schema);
    if (slice_is(type, "string"))
        return text_type(a, schema);
    if (slice_is(type, "boolean"))
        return sized(a, cel_type_plain(CEL_BOOL), 0, 4);
    if (slice_is(type, "integer") || slice_is(type, "number"))
        return sized(a, cel_type_plain(slice_is(type, "integer") ? CEL_INT : CEL_DOUBLE), 0, 1);
    const uint64_t most = MIN(bound(schema, "maxLength", REQUEST_BYTES_MAX), (uint64_t)REQUEST_BYTES_MAX) * 4;
    return sized(a, cel_type_plain(CEL_DYN), MIN(most, (uint64_t)REQUEST_BYTES_MAX - 2), 1); /* a number or a string */
}

/* ---- compilation ---- */

static int compile(struct slice text, const struct cel_variable *variables, size_t n, enum cel_kind wanted,
                   struct cel_program **ret, struct buf *errors)
{
    struct cel_program *p = NULL;
    buf_append_str(errors, wanted == CEL_BOOL ? "compilation failed: " : "messageExpression compilation failed: ");
    int code = cel_compile(text, &(struct cel_options){.variables = variables, .variables_count = n, .estimated = true},
                           &p, errors);
    if (code != 0)
        return code;
    buf_reset(errors);
    enum cel_kind kind = cel_program_type(p)->kind;
    if (kind != wanted && kind != CEL_DYN) {
        cel_program_free(p);
        buf_append_str(errors, wanted == CEL_BOOL ? "cel expression must evaluate to a bool"
                                                  : "messageExpression must evaluate to a string");
        return ERR_INVALID;
    }
    *ret = p;
    return 0;
}

/* A rule that compiles without oldSelf does not need it. */
static int rule_compile(struct arena *a, const struct json *json, const struct cel_type *self, struct rule *ret,
                        struct buf *errors)
{
    struct slice text = json_string_at(json, "rule"), message = json_string_at(json, "messageExpression");
    bool optional = json_bool_at(json, "optionalOldSelf", false);
    const struct cel_variable variables[] = {{"self", self}, {"oldSelf", optional ? cel_type_optional(a, self) : self}};
    *ret = (struct rule){.json = json, .optional_old = optional};
    if (!optional && compile(text, variables, 1, CEL_BOOL, &ret->program, errors) != 0) {
        buf_reset(errors);
        ret->needs_old = true;
    }
    int code = ret->program != NULL ? 0 : compile(text, variables, 2, CEL_BOOL, &ret->program, errors);
    if (code == 0 && message.size > 0)
        code = compile(message, variables, 2, CEL_STRING, &ret->message, errors);
    return code;
}

void custom_rules_free(void *rules)
{
    struct custom_rules *r = rules;
    for (size_t i = 0; i < r->count; i++) {
        cel_program_free(r->list[i].program);
        cel_program_free(r->list[i].message);
    }
    arena_clear(&r->arena);
    mem_free(r);
}

/* NULL: the request's budget is exceeded, which voids the validation. */
static struct custom_rules *rules_of(struct custom_compiled *compiled, const struct json *schema,
                                     const struct json *list, bool root)
{
    struct slice key = slice_of((const char *)&list, sizeof list);
    struct custom_rules *r = shared_map_get(&compiled->rules, key);
    struct json_iterator i = json_iterate(list);
    if (r != NULL)
        return r;
    r = mem_zalloc(sizeof *r + json_size(list) * sizeof r->list[0]);
    r->self = type_of(&r->arena, schema, root || custom_embeds(schema));
    while (json_next(&i)) {
        SCOPED(buf_release) struct buf errors = {0};
        struct rule *rule = &r->list[r->count++];
        (void)rule_compile(&r->arena, i.value, r->self, rule, &errors); /* see fail_uncompiled */
    }
    if (work_budget_exceeded(work_budget_current())) {
        custom_rules_free(r);
        return NULL;
    }
    return shared_map_add(&compiled->rules, key, r, custom_rules_free);
}

/* The parser bounds the depth. */
static void find_skipped(const struct json *schema, bool root, struct buf *out)
{
    struct custom_compiled compiled = {.metadata = NULL};
    const struct json *list = json_get(schema, "x-kubernetes-validations");
    const struct custom_rules *rules = json_size(list) == 0 ? NULL : rules_of(&compiled, schema, list, root);
    for (size_t i = 0; rules != NULL && i < rules->count; i++) {
        if (rules->list[i].program != NULL)
            continue;
        buf_append_str(out, "the validation rule ");
        json_print_string(json_string_at(rules->list[i].json, "rule"), out);
        buf_append_str(out, ", which does not compile, and refuses all new values until you rewrite it\n");
    }
    custom_compiled_release(&compiled);

    for (struct json_iterator i = json_iterate(json_get(schema, "properties")); json_next(&i);)
        find_skipped(i.value, false, out);
    if (json_type(json_get(schema, "items")) == JSON_OBJECT)
        find_skipped(json_get(schema, "items"), false, out);
    if (custom_rest(schema) != NULL)
        find_skipped(custom_rest(schema), false, out);
}

void custom_skipped_rules(const struct json *schema, struct buf *out) { find_skipped(schema, true, out); }

/* ---- evaluation ---- */

static const char *type_word(const struct json *schema)
{
    struct slice type = json_string_at(schema, "type");
    return type.size == 0 ? "" : type.data;
}

/* `v` is the value that has failed the rule; NULL: the rule itself has failed, and the schema's type is shown. */
static void fail_rule(struct check *c, const struct json *schema, const struct json *rule, const struct json *v,
                      struct slice text)
{
    static const struct {
        const char *reason;
        enum check_kind kind;
    } reasons[] = {{"FieldValueRequired", CHECK_REQUIRED},
                   {"FieldValueForbidden", CHECK_FORBIDDEN},
                   {"FieldValueDuplicate", CHECK_DUPLICATE}};
    enum check_kind kind = CHECK_INVALID;
    SCOPED(buf_release) struct buf path = {0};
    SCOPED(buf_release) struct buf shown = {0};
    for (size_t i = 0; i < ARRAY_LEN(reasons); i++)
        if (slice_is(json_string_at(rule, "reason"), reasons[i].reason))
            kind = reasons[i].kind;
    if (v == NULL)
        buf_printf(&shown, "\"%s\"", type_word(schema));
    else if (json_type(v) != JSON_OBJECT && json_type(v) != JSON_ARRAY)
        json_print(v, &shown);
    const bool shows = shown.size > 0 && (kind == CHECK_INVALID || kind == CHECK_DUPLICATE);
    const bool found = custom_field_at(schema, json_string_at(rule, "fieldPath"), &path, NULL) != NULL;
    check_fail_shown(c, found && path.size > 0 ? path.data : "", kind, shows ? shown.data : NULL, "%.*s",
                     SLICE_ARGS(text));
}

static void default_message(const struct json *rule, struct buf *out)
{
    struct slice message = go_trim(json_string_at(rule, "message"));
    if (message.size > 0)
        buf_append_slice(out, message);
    else
        buf_printf(out, "failed rule: %.*s", SLICE_ARGS(go_trim(json_string_at(rule, "rule"))));
}

/* The result of the rule's messageExpression. */
static void message_of(struct cel_run *run, const struct rule *rule, const struct cel_value *variables, struct buf *out)
{
    struct cel_value text = rule->message == NULL ? cel_null() : cel_eval(run, rule->message, variables);
    struct slice given = text.kind == CEL_STRING ? go_trim(text.text) : SLICE("");
    if (given.size > 0 && given.size <= MESSAGE_BYTES_MAX && slice_find(given, '\n') == given.size)
        buf_append_slice(out, given);
    else
        default_message(rule->json, out);
}

static void check_result(struct cel_run *run, const struct rule *rule, const struct cel_value *variables,
                         const struct json *schema, const struct json *v, struct cel_value result, struct check *c)
{
    struct buf text = {0};
    if (result.kind == CEL_BOOL && result.boolean)
        return;
    if (result.kind == CEL_BOOL) {
        message_of(run, rule, variables, &text);
    } else {
        struct slice why = result.kind == CEL_ERROR ? result.text : SLICE("no such overload");
        bool overload = slice_has_prefix(why, SLICE("no such overload"));
        buf_printf(
            &text,
            run->ended ? "'%.*s': no further validation rules will be run due to call cost exceeds limit for rule: "
            : overload
                ? "'%.*s': call arguments did not match a supported operator, function or macro signature for rule: "
                : "%.*s evaluating rule: ",
            SLICE_ARGS(why));
        struct slice message = go_trim(json_string_at(rule->json, "message"));
        buf_append_slice(&text,
                         message.size > 0 && !overload && !run->ended ? message : json_string_at(rule->json, "rule"));
    }
    fail_rule(c, schema, rule->json, result.kind == CEL_BOOL ? v : NULL, buf_slice(&text));
    buf_release(&text);
}

static void fail_budget(struct check *c, struct custom_budget *budget)
{
    if (!budget->spent)
        check_fail_text(c, CHECK_INVALID, SLICE(""),
                        "validation failed due to running out of cost budget, no further validation rules will be run");
    budget->spent = true;
}

/* Kubernetes also refuses an unchanged value. Here that only warns, so the other fields stay writable. */
static void fail_uncompiled(struct check *c, const struct json *schema, const struct rule *rule)
{
    check_fail_text(c, CHECK_INVALID, json_string_at(schema, "type"),
                    "rule compile error: rewrite this rule of the CRD: %.*s",
                    SLICE_ARGS(json_string_at(rule->json, "rule")));
}

void custom_rules_validate(struct custom_compiled *compiled, const struct json *schema, struct check *c,
                           const struct custom_change *change, bool root, struct custom_budget *budget)
{
    const struct json *v = change->value, *old = change->old;
    const struct json *list = json_get(schema, "x-kubernetes-validations");
    struct arena arena = {0};
    struct cel_run run = {0};
    if (json_size(list) == 0 || budget->spent || work_budget_exceeded(work_budget_current()))
        return;
    const struct custom_rules *rules = rules_of(compiled, schema, list, root);
    if (rules == NULL)
        return;
    cel_run_begin(&run, &arena, CEL_COST_MAX);
    size_t work_max = run.work_max; /* shared by all rules of an object, however many values they see */
    struct cel_value variables[2] = {cel_from_json(&run, v, rules->self), cel_null()}, was = cel_null();
    if (old != NULL)
        was = cel_from_json(&run, old, rules->self);
    for (size_t i = 0; i < rules->count && !budget->spent; i++) {
        const struct rule *rule = &rules->list[i];
        const bool only_warns = change->unchanged && !rule->needs_old && !rule->optional_old;
        if (rule->program == NULL && c->custom && change->unchanged == budget->warns) /* not for a CRD's defaults */
            fail_uncompiled(c, schema, rule);
        if (rule->program == NULL || (rule->needs_old && old == NULL) || only_warns != budget->warns)
            continue;
        variables[1] = !rule->optional_old ? was : old == NULL ? cel_optional_none() : cel_optional_of(&run, was);
        run.work_max = work_max - MIN(work_max, budget->work);
        check_result(&run, rule, variables, schema, v, cel_eval(&run, rule->program, variables), c);
        budget->left -= MIN(budget->left, run.cost);
        budget->work += run.work;
        if (budget->left == 0)
            fail_budget(c, budget);
        if (run.ended)
            break;
    }
    cel_run_end(&run);
    arena_clear(&arena);
}

/* Prints the invalid rule as Go does. */
static void fail_definition(struct check *c, const char *member, const struct json *rule, struct slice why)
{
    static const struct {
        const char *field, *name;
    } texts[] = {{"rule", "Rule"}, {"message", "Message"}, {"messageExpression", "MessageExpression"}};
    SCOPED(buf_release) struct buf shown = {0};
    buf_append_str(&shown, "{");
    for (size_t i = 0; i < ARRAY_LEN(texts); i++) {
        buf_printf(&shown, "\"%s\":", texts[i].name);
        json_print_string(json_string_at(rule, texts[i].field), &shown);
        buf_append_char(&shown, ',');
    }
    buf_append_str(&shown, "\"Reason\":null,\"FieldPath\":");
    json_print_string(json_string_at(rule, "fieldPath"), &shown);
    buf_append_str(&shown, ",\"OptionalOldSelf\":null}");
    check_fail_shown(c, member, CHECK_INVALID, shown.data, "%.*s", SLICE_ARGS(why));
}

/* Errors are reported at the path of the rule's expression. */
static void add_cost(struct custom_costs *costs, struct check *c, const char *member, const struct cel_program *p,
                     uint64_t repeats)
{
    size_t mark = check_enter(c, member);
    bool rule = strcmp(member, "rule") == 0;
    if (p != NULL)
        custom_costs_add(costs, c, rule ? "estimated rule cost" : "estimated messageExpression cost", cel_estimate(p),
                         rule ? repeats : 1);
    check_leave(c, mark);
}

static bool uses_old(const struct rule *rule, const struct cel_type *self)
{
    const struct cel_variable variable = {"self", self};
    struct cel_program *alone = NULL;
    struct buf errors = {0};
    if (!rule->optional_old)
        return rule->needs_old;
    int code = compile(json_string_at(rule->json, "rule"), &variable, 1, CEL_BOOL, &alone, &errors);
    buf_release(&errors);
    cel_program_free(alone);
    return code != 0;
}

static void check_old(struct check *c, const struct rule *rule, const struct cel_type *self, const char *apart)
{
    const bool uses = uses_old(rule, self);
    if (uses && apart != NULL)
        check_fail_text_at(c, "rule", CHECK_INVALID, json_string_at(rule->json, "rule"),
                           "oldSelf cannot be used on the uncorrelatable portion of the schema within %s", apart);
    else if (json_get(rule->json, "optionalOldSelf") != NULL && !uses)
        check_fail_at(c, "optionalOldSelf", CHECK_INVALID, json_get(rule->json, "optionalOldSelf"),
                      "may not be set if oldSelf is not used in rule");
}

static void check_field_path(struct check *c, const struct json *schema, const struct json *path)
{
    SCOPED(buf_release) struct buf shown = {0};
    if (custom_field_at(schema, json_string(path), &shown, NULL) == NULL)
        check_fail_at(c, "fieldPath", CHECK_INVALID, path, "must be a valid path");
}

void custom_rules_check(struct check *c, const struct json *schema, bool root, const struct custom_scope *scope)
{
    const struct json *list = json_get(schema, "x-kubernetes-validations");
    struct arena arena = {0};
    struct json_iterator i = json_iterate(list);
    const struct cel_type *self = json_size(list) == 0 ? NULL : type_of(&arena, schema, root || custom_embeds(schema));
    size_t mark = check_enter(c, "x-kubernetes-validations");
    uint64_t repeats = scope->repeats;
    if (repeats == CUSTOM_UNBOUNDED && self != NULL)
        repeats = REQUEST_BYTES_MAX / (self->bytes_min + 1);
    while (json_next(&i)) {
        struct rule rule;
        SCOPED(buf_release) struct buf errors = {0};
        size_t at = check_enter_index(c, i.position - 1);
        int code = rule_compile(&arena, i.value, self, &rule, &errors);
        bool message = code != 0 && rule.program != NULL;
        if (code != 0 && json_string_at(i.value, "rule").size > 0) /* a missing rule is reported as such */
            fail_definition(c, message ? "messageExpression" : "rule", i.value, buf_slice(&errors));
        add_cost(scope->costs, c, "rule", rule.program, repeats);
        add_cost(scope->costs, c, "messageExpression", rule.message, repeats);
        if (rule.program != NULL)
            check_old(c, &rule, self, scope->apart);
        check_field_path(c, schema, json_get(i.value, "fieldPath"));
        check_leave(c, at);
        cel_program_free(rule.program);
        cel_program_free(rule.message);
    }
    check_leave(c, mark);
    arena_clear(&arena);
}
