/* Compiles and evaluates the CEL expressions of policies and webhooks. Each is compiled once, and cached by its text
 * and its declared variables. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/review.h"
#include "common/mem.h"
#include "common/shared_map.h"

#define KEPT_MAX 4096
#define CONDITIONS_COST_MAX 2500000 /* cost of all match conditions together */
#define OUT_OF_BUDGET "validation failed due to running out of cost budget, no further validation rules will be run"

struct expression {
    struct cel_program *program; /* NULL: it does not compile */
    struct buf errors;
};

struct expressions {
    unsigned references;
    struct shared_map by_text; /* → struct expression * */
};

struct expressions *expressions_new(void) { return expressions_ref(NEW(struct expressions)); }
bool expressions_are_full(const struct expressions *e) { return e->by_text.size >= KEPT_MAX; }

struct expressions *expressions_ref(struct expressions *e)
{
    e->references++;
    return e;
}

static void expression_free(void *expression)
{
    struct expression *one = expression;
    cel_program_free(one->program);
    buf_release(&one->errors);
    mem_free(one);
}

void expressions_unref(struct expressions *e)
{
    if (--e->references > 0)
        return;
    shared_map_release(&e->by_text, expression_free);
    mem_free(e);
}

/* NULL: the request's budget is exceeded. */
static const struct expression *compiled(struct evaluation *v, struct slice text)
{
    struct expressions *e = v->kept;
    SCOPED(buf_release) struct buf key = {0};
    for (size_t i = VARIABLES_GIVEN; i < v->count; i++)
        buf_printf(&key, "%s\n", v->variables[i].name);
    buf_append_str(&key, v->patches ? "mutation\n\n" : "\n");
    buf_append_slice(&key, text);
    struct expression *one = shared_map_get(&e->by_text, buf_slice(&key));
    if (one == NULL) {
        struct cel_options o = {.variables = v->variables, .variables_count = v->count, .patches = v->patches};
        one = NEW(struct expression);
        if (cel_compile(text, &o, &one->program, &one->errors) != 0)
            one->program = NULL;
        if (one->program != NULL || !work_budget_exceeded(work_budget_current())) {
            one = shared_map_add(&e->by_text, buf_slice(&key), one, expression_free);
        } else {
            expression_free(one);
            one = NULL;
        }
    }
    return one;
}

/* --- one evaluation --- */

static const struct cel_type *type_named(const char *name)
{
    const struct cel_type *t = NULL;
    bool known = cel_type_named(slice_str(name), &t);
    ASSERT(known);
    return t;
}

/* In the order of their values in evaluation_begin. */
size_t expressions_declare(struct cel_variable *ret)
{
    static const char *const names[] = {"object", "oldObject", "request", "params", "namespaceObject"};
    size_t n = 0;
    for (; n < ARRAY_LEN(names); n++)
        ret[n] = (struct cel_variable){names[n], NULL};
    ret[n++] = (struct cel_variable){"authorizer", type_named("kubernetes.authorization.Authorizer")};
    ret[n++] =
        (struct cel_variable){"authorizer.requestResource", type_named("kubernetes.authorization.ResourceCheck")};
    ASSERT(n == VARIABLES_GIVEN);
    return n;
}

void evaluation_begin(struct evaluation *e, const struct review *q, const struct kind *as, const struct json *params)
{
    const struct json *namespace = q->namespace.size == 0 || q->view == NULL
                                       ? NULL
                                       : q->view->get(q->view, &kind_namespace, (struct slice){NULL, 0}, q->namespace);
    e->kept = q->expressions;
    e->arena = (struct arena){0};
    e->budget = EVALUATION_COST_MAX;
    e->patches = false;
    cel_run_begin(&e->run, &e->arena, CEL_COST_MAX);
    e->resource = (struct cel_access){.group = slice_str(as->group),
                                      .resource = slice_str(as->plural),
                                      .subresource = slice_str(q->subresource == NULL ? "" : q->subresource),
                                      .namespace = review_namespace(q),
                                      .name = q->name};
    const struct json *const given[] = {q->object, q->old, review_request(q, as), params, namespace};
    e->count = expressions_declare(e->variables);
    for (size_t i = 0; i < ARRAY_LEN(given); i++)
        e->values[i] = cel_from_json(&e->run, given[i], cel_type_plain(CEL_DYN));
    e->values[ARRAY_LEN(given)] = cel_authorizer_value(&e->run, q->authorizer);
    e->values[ARRAY_LEN(given) + 1] = cel_resource_check_value(&e->run, q->authorizer, &e->resource);
}

void evaluation_end(struct evaluation *e)
{
    cel_run_end(&e->run);
    arena_clear(&e->arena);
}

static struct cel_value run(struct evaluation *e, const struct cel_program *p)
{
    if (e->budget > 0) {
        const struct cel_value v = cel_eval(&e->run, p, e->values);
        e->budget -= MIN(e->budget, e->run.cost);
        if (e->budget > 0)
            return v;
    }
    return cel_error(OUT_OF_BUDGET);
}

bool evaluate(struct evaluation *e, struct slice expression, struct cel_value *ret, struct buf *why)
{
    const struct expression *one = compiled(e, expression);
    if (one == NULL || one->program == NULL) {
        buf_printf(why, "compilation error: compilation failed: %s", one == NULL ? OUT_OF_BUDGET : one->errors.data);
        return false;
    }
    *ret = run(e, one->program);
    if (ret->kind != CEL_ERROR)
        return true;
    if (e->budget == 0)
        buf_append_str(why, OUT_OF_BUDGET);
    else
        buf_printf(why, "expression '%.*s' resulted in error: %.*s", SLICE_ARGS(expression), SLICE_ARGS(ret->text));
    return false;
}

static void add_variable(struct evaluation *e, struct slice name, struct slice expression)
{
    SCOPED(buf_release) struct buf why = {0};
    struct cel_value v = {.kind = CEL_NULL};
    const struct expression *one = compiled(e, expression);
    if (one == NULL || one->program == NULL)
        (void)evaluate(e, expression, &v, &why); /* for its error message */
    else if ((v = run(e, one->program)).kind == CEL_ERROR)
        buf_printf(&why, "composited variable \"%.*s\" fails to evaluate: %.*s", SLICE_ARGS(name), SLICE_ARGS(v.text));
    if (why.size > 0)
        v = cel_error(arena_strdup(&e->arena, buf_slice(&why)));
    e->variables[e->count] = (struct cel_variable){arena_printf(&e->arena, "variables.%.*s", SLICE_ARGS(name)), NULL};
    e->values[e->count++] = v;
}

void evaluation_add_variables(struct evaluation *e, const struct json *variables)
{
    if (json_size(variables) == 0)
        return;

    /* The name `variables` alone is for has(variables.x) and variables.?x. It holds those that are evaluated so far. */
    const size_t whole = e->count++;
    struct cel_entry *entries = arena_alloc(&e->arena, VARIABLES_MAX * sizeof *entries);
    e->variables[whole] = (struct cel_variable){"variables", NULL};
    e->values[whole] = cel_map_of_distinct(&e->run, entries, 0, NULL);

    for (struct json_iterator i = json_iterate(variables); json_next(&i) && i.position <= VARIABLES_MAX;) {
        const struct slice name = json_string_at(i.value, "name");
        add_variable(e, name, json_string_at(i.value, "expression"));
        entries[i.position - 1] = (struct cel_entry){cel_string(name), e->values[e->count - 1]};
        e->values[whole] = cel_map_of_distinct(&e->run, entries, i.position, NULL);
    }
}

enum conditions review_conditions(struct evaluation *e, const struct json *conditions, struct buf *why)
{
    SCOPED(buf_release) struct buf errors = {0};
    size_t failed = 0;
    enum conditions all = CONDITIONS_HOLD;
    struct json_iterator i = json_iterate(conditions);
    e->budget = CONDITIONS_COST_MAX;
    while (all != CONDITIONS_FAIL && e->budget > 0 && json_next(&i)) {
        struct cel_value v = {.kind = CEL_NULL};
        buf_append_str(&errors, failed > 0 ? ", " : "");
        const struct slice expression = json_string_at(i.value, "expression");
        if (!evaluate(e, expression, &v, &errors)) {
            failed++;
        } else if (v.kind != CEL_BOOL) { /* a field's type is known only now, and it must not switch the rules off */
            buf_printf(&errors, "expression '%.*s' must evaluate to bool", SLICE_ARGS(expression));
            failed++;
        } else if (!v.boolean) {
            all = CONDITIONS_FAIL;
        }
    }
    if (all == CONDITIONS_HOLD && failed > 0) {
        buf_printf(why, failed > 1 ? "[%s]" : "%s", errors.data);
        all = CONDITIONS_ERROR;
    }
    e->budget = EVALUATION_COST_MAX;
    return all;
}

/* --- checks when expressions are stored --- */

struct checking {
    struct check *check;
    struct cel_variable variables[VARIABLES_GIVEN + 1];
    size_t count;
};

/* Declares the standard variables, without `params` if the policy has no paramKind. */
static void checking_begin(struct checking *c, struct check *check, bool params)
{
    *c = (struct checking){.check = check};
    size_t n = expressions_declare(c->variables);
    for (size_t i = 0; i < n; i++)
        if (params || strcmp(c->variables[i].name, "params") != 0)
            c->variables[c->count++] = c->variables[i];
}

/* Kubernetes gives a messageExpression no authorizer. */
static void checking_drop_authorizer(struct checking *c)
{
    size_t kept = 0;
    for (size_t i = 0; i < c->count; i++)
        if (!slice_has_prefix(slice_str(c->variables[i].name), SLICE("authorizer")))
            c->variables[kept++] = c->variables[i];
    c->count = kept;
}

struct wanted {
    enum cel_kind kinds[2]; /* CEL_DYN first: anything */
    const char *text;
    const char *literal; /* for a mutation: the type of its result, or of that list's elements */
};
static const struct wanted anything = {{CEL_DYN, CEL_DYN}, "", NULL}, truth = {{CEL_BOOL, CEL_BOOL}, "bool", NULL},
                           words = {{CEL_STRING, CEL_STRING}, "string", NULL},
                           note = {{CEL_STRING, CEL_NULL}, "one of [string null_type]", NULL},
                           configuration = {{CEL_OBJECT, CEL_OBJECT}, "Object", "Object"},
                           operations = {{CEL_LIST, CEL_LIST}, "list(JSONPatch)", "JSONPatch"};

static bool is_wanted(const struct wanted *wanted, const struct cel_type *t)
{
    if (wanted->kinds[0] == CEL_DYN || t->kind == CEL_DYN)
        return true;
    if (t->kind != wanted->kinds[0] && t->kind != wanted->kinds[1])
        return false;
    t = t->kind == CEL_LIST ? t->parameters[0] : t;
    return wanted->literal == NULL || t->kind == CEL_DYN || strcmp(cel_type_name(t), wanted->literal) == 0;
}

/* `ret` (may be NULL) gets the compiled program. */
static void check_one(struct checking *c, struct slice text, const struct wanted *wanted, struct cel_program **ret)
{
    struct cel_options o = {.variables = c->variables, .variables_count = c->count, .patches = wanted->literal != NULL};
    struct cel_program *program = NULL;
    SCOPED(buf_release) struct buf errors = {0};
    if (cel_compile(text, &o, &program, &errors) != 0) {
        check_fail_text(c->check, CHECK_INVALID, text, "compilation failed: %s", errors.data);
        program = NULL;
    } else {
        const struct cel_type *gives = cel_program_type(program);
        SCOPED(buf_release) struct buf got = {0};
        cel_type_print(gives, &got);
        if (!is_wanted(wanted, gives))
            check_fail_text(c->check, CHECK_INVALID, text, "must evaluate to %s but got %s", wanted->text, got.data);
    }
    if (ret != NULL)
        *ret = program;
    else
        cel_program_free(program);
}

/* Checks `member` of each element. */
static void check_list(struct checking *c, const struct json *list, const char *path, const char *member,
                       const struct wanted *wanted)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i)) {
        struct slice text = json_string_at(i.value, member);
        size_t mark = check_enter(c->check, path);
        (void)check_enter_index(c->check, i.position - 1); /* left together */
        (void)check_enter(c->check, member);
        if (text.size > 0)
            check_one(c, text, wanted, NULL);
        check_leave(c->check, mark);
    }
}

void expressions_check_conditions(struct check *check, const struct json *list, const char *path)
{
    struct checking c;
    checking_begin(&c, check, false);
    check_list(&c, list, path, "expression", &truth);
}

/* Each variable may use the earlier ones, with their types. */
void expressions_check_policy(struct check *check, const struct json *spec)
{
    struct checking c;
    struct cel_program *programs[VARIABLES_MAX];
    struct cel_field fields[VARIABLES_MAX];
    struct cel_type all = {.kind = CEL_OBJECT, .name = "kubernetes.variables", .fields = fields};
    struct arena names = {0};
    size_t count = 0;
    checking_begin(&c, check, json_get(spec, "paramKind") != NULL);
    check_list(&c, json_get(spec, "matchConditions"), "spec.matchConditions", "expression", &truth);
    c.variables[c.count++] = (struct cel_variable){"variables", &all};
    struct json_iterator i = json_iterate(json_get(spec, "variables"));
    while (json_next(&i) && count < VARIABLES_MAX) {
        size_t mark = check_enter(check, "spec.variables");
        (void)check_enter_index(check, i.position - 1); /* left together */
        (void)check_enter(check, "expression");
        check_one(&c, json_string_at(i.value, "expression"), &anything, &programs[count]);
        check_leave(check, mark);
        fields[count] = (struct cel_field){.name = arena_strdup(&names, json_string_at(i.value, "name")),
                                           .type = programs[count] == NULL ? cel_type_plain(CEL_DYN)
                                                                           : cel_program_type(programs[count])};
        all.fields_count = ++count;
    }
    check_list(&c, json_get(spec, "validations"), "spec.validations", "expression", &truth);
    check_list(&c, json_get(spec, "auditAnnotations"), "spec.auditAnnotations", "valueExpression", &note);
    check_list(&c, json_get(spec, "mutations"), "spec.mutations", "applyConfiguration.expression", &configuration);
    check_list(&c, json_get(spec, "mutations"), "spec.mutations", "jsonPatch.expression", &operations);
    checking_drop_authorizer(&c);
    check_list(&c, json_get(spec, "validations"), "spec.validations", "messageExpression", &words);
    while (count > 0)
        cel_program_free(programs[--count]);
    arena_clear(&names);
}

/* --- while masters are mixed --- */

struct holding {
    struct check *check; /* NULL: the expressions are only collected */
    struct names stored;
    unsigned minor;
};

static void hold_one(struct holding *h, struct slice text)
{
    if (h->check == NULL) {
        (void)names_add(&h->stored, text); /* it may be there */
        return;
    }
    const unsigned since = names_have(&h->stored, text) ? 0 : cel_expression_since(text);
    if (since > h->minor)
        check_fail(h->check, CHECK_FORBIDDEN, NULL,
                   "uses a CEL function of Kubernetes 1.%u, but the cluster serves 1.%u until all masters are upgraded",
                   since, h->minor);
}

/* `v` is the member or element `key` of an object or list. `inside`: it is part of a list of expressions. */
static void hold_all(struct holding *h, const struct json *v, struct slice key, bool inside)
{
    inside |= slice_is(key, "x-kubernetes-validations") || slice_is(key, "matchConditions") ||
              (json_type(v) == JSON_ARRAY &&
               (slice_is(key, "validations") || slice_is(key, "variables") || slice_is(key, "auditAnnotations")));
    if (inside && json_type(v) == JSON_STRING && (slice_is(key, "rule") || slice_has_suffix(key, SLICE("xpression"))))
        hold_one(h, json_string(v));
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        const size_t mark = h->check == NULL             ? 0
                            : json_type(v) == JSON_ARRAY ? check_enter_index(h->check, i.position - 1)
                                                         : check_enter(h->check, i.key.data);
        hold_all(h, i.value, i.key, inside);
        if (h->check != NULL)
            check_leave(h->check, mark);
    }
}

void expressions_hold_back(struct check *check, const struct json *object, const struct json *old, unsigned minor)
{
    struct holding h = {.minor = minor};
    hold_all(&h, old, SLICE(""), false);
    h.check = check;
    hold_all(&h, object, SLICE(""), false);
    names_release(&h.stored);
}
