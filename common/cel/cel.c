/* Compiles and runs programs; see cel.h. */
#include "common/base.h"

#include "common/cel/cel.h"
#include "common/cel/checker.h"
#include "common/cel/estimate.h"
#include "common/cel/eval.h"
#include "common/cel/parser.h"
#include "common/cel/pattern.h"
#include "common/cel/regex.h"

/* The cost limit does not cover all memory. No expression within the cost limit needs this much. */
#define RUN_BYTES_MAX ((size_t)128 << 20)
/* About half a second. */
#define RUN_WORK_MAX ((size_t)256 << 20)
#define PROGRAM_WORK 4096
#define CHARACTER_WORK 512 /* work to parse and check one character */

struct cel_program {
    struct arena arena; /* holds everything except the patterns */
    const struct node *root;
    struct checked checked;
    const struct cel_type *declared; /* the first variable's type, if estimates are enabled */
    bool exact_paths;
};

/* Kubernetes' escapes for characters that an identifier cannot have, and __word__ for a reserved word. */
static struct slice unescaped(struct arena *arena, struct slice name)
{
    static const char *const marks[][2] = {
        {"__dot__", "."}, {"__dash__", "-"}, {"__slash__", "/"}, {"__underscores__", "__"}};
    SCOPED(buf_release) struct buf out = {0};
    for (struct slice rest = name; rest.size > 0;) {
        size_t m = 0;
        while (m < ARRAY_LEN(marks) && !slice_has_prefix(rest, slice_str(marks[m][0])))
            m++;
        buf_append_slice(&out, m < ARRAY_LEN(marks) ? slice_str(marks[m][1]) : slice_of(rest.data, 1));
        rest = slice_from(rest, m < ARRAY_LEN(marks) ? strlen(marks[m][0]) : 1);
    }
    const bool is_word = out.size == name.size && name.size > 4 && slice_has_prefix(name, SLICE("__")) &&
                         slice_has_suffix(name, SLICE("__"));
    return arena_slice(arena, is_word ? slice_of(name.data + 2, name.size - 4) : buf_slice(&out));
}

static void unescape_selections(struct arena *arena, struct node *n)
{
    if (n->kind == NODE_SELECT || n->kind == NODE_HAS)
        n->name = unescaped(arena, n->name);
    for (size_t i = 0; i < n->count; i++)
        if (n->children[i] != NULL)
            unescape_selections(arena, n->children[i]);
}

int cel_compile(struct slice text, const struct cel_options *options, struct cel_program **ret, struct buf *errors)
{
    struct work_budget *budget = work_budget_current();
    if (!work_budget_spend(budget, PROGRAM_WORK + text.size * CHARACTER_WORK, 0)) {
        buf_append_slice(errors, SLICE("the budget for compiling expressions is exceeded"));
        return ERR_INVALID;
    }
    struct cel_program *p = NEW(struct cel_program);
    struct complaints complaints = {.arena = &p->arena};
    struct slice kept = arena_slice(&p->arena, text); /* names in the tree point into it */
    struct node *root = cel_parse(&p->arena, kept, options->bindings, &complaints);
    if (root != NULL && options->escapes)
        unescape_selections(&p->arena, root);
    if (root != NULL)
        cel_check(&p->arena, root, options, &complaints, &p->checked);
    if (complaints.count > 0) {
        complaints_print(&complaints, text, errors);
        cel_program_free(p);
        return ERR_INVALID;
    }
    (void)work_budget_spend(budget, 0, p->arena.total); /* the job's next step notices */
    p->root = root;
    p->declared = options->estimated ? options->variables[0].type : NULL;
    p->exact_paths = options->exact_paths;
    *ret = p;
    return 0;
}

void cel_program_free(struct cel_program *p)
{
    if (p == NULL)
        return;
    for (struct node *n = p->checked.regexes; n != NULL; n = n->next_regex)
        regex_free(n->regex);
    arena_clear(&p->arena);
    mem_free(p);
}

const struct cel_type *cel_program_type(const struct cel_program *p) { return p->checked.type; }

static bool selects(const struct node *n, const char *variable, const char *field)
{
    bool found = (n->kind == NODE_SELECT || n->kind == NODE_HAS) && slice_is(n->name, field) &&
                 n->children[0]->kind == NODE_NAME && slice_is(n->children[0]->name, variable);
    for (size_t i = 0; i < n->count && !found; i++)
        found = n->children[i] != NULL && selects(n->children[i], variable, field);
    return found;
}

bool cel_selects(const struct cel_program *p, const char *variable, const char *field)
{
    return selects(p->root, variable, field);
}

unsigned cel_expression_since(struct slice text)
{
    struct cel_program *p = NULL;
    SCOPED(buf_release) struct buf errors = {0};
    const int code = cel_compile(text, &(struct cel_options){.unchecked = true, .mixed_literals = true}, &p, &errors);
    const unsigned since = code == 0 ? p->checked.since : 0;
    cel_program_free(p);
    return since;
}

uint64_t cel_estimate(const struct cel_program *p)
{
    ASSERT(p->declared != NULL);
    return cel_estimate_tree(p->root, p->declared, p->exact_paths, p->checked.locals);
}

void cel_run_begin(struct cel_run *r, struct arena *arena, uint64_t cost_max)
{
    *r = (struct cel_run){
        .arena = arena, .cost_max = cost_max, .bytes_max = arena->total + RUN_BYTES_MAX, .work_max = RUN_WORK_MAX};
}

void cel_run_end(struct cel_run *r)
{
    cel_patterns_release(r);
    *r = (struct cel_run){0};
}

struct cel_value cel_eval(struct cel_run *r, const struct cel_program *p, const struct cel_value *variables)
{
    r->cost = 0;
    r->work = 0;
    r->ended = false;
    r->variables = variables;
    r->locals = arena_alloc(r->arena, p->checked.locals * sizeof *r->locals);
    r->budget = work_budget_current();
    const size_t before = r->arena->total;
    const struct cel_value result = cel_evaluate(r, p->root);
    r->ended |= !work_budget_spend(r->budget, r->arena->total - before, 0); /* the run's own limit covers the memory */
    r->budget = NULL;
    return r->ended && result.kind != CEL_ERROR ? cel_ended() : result;
}
