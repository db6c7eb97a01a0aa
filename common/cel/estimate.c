/* The cost estimator: one bottom-up walk, as in cel-go. Sizes come from literals, from functions that declare the
 * size of their results, or else from the schema at the value's path. In a CRD, a value without a path is looked up
 * as if it were the first variable. That is an accident of cel-go, but it decides which rules Kubernetes accepts. */
#include "common/base.h"

#include "common/cel/cel.h"
#include "common/cel/estimate.h"

#define MANY UINT64_MAX
#define CHECK_COST 350000
#define FORMAT_PATTERN 32 /* a quarter of the longest pattern of a format */

struct range {
    uint64_t min, max;
};

/* The position of a value in the schema. */
struct place {
    bool known;
    const struct cel_type *at; /* NULL: nowhere */
};

struct estimate {
    uint64_t cost;
    bool sized; /* `size` comes from the expression itself */
    struct range size;
    struct place place;
    bool entries_sized; /* a literal, with these sizes of its keys and values */
    struct range keys, values;
    const struct node *node;
};

struct estimator {
    const struct cel_type *root;
    bool exact_paths;
    struct estimate *locals; /* by slot */
};

static uint64_t plus(uint64_t a, uint64_t b) { return a > MANY - b ? MANY : a + b; }
static uint64_t times(uint64_t a, uint64_t b) { return b != 0 && a > MANY / b ? MANY : a * b; }
/* Rounded up, in floating point as in cel-go, where a tenth is inexact. */
static uint64_t share(uint64_t a, double factor)
{
    double exact = (double)a * factor;
    if (exact >= 0x1p64)
        return MANY;
    uint64_t whole = (uint64_t)exact;
    return whole + ((double)whole < exact);
}
static uint64_t tenth(uint64_t a) { return share(a, 0.1); }

static struct range range_plus(struct range a, struct range b)
{
    return (struct range){plus(a.min, b.min), plus(a.max, b.max)};
}
static struct range range_times(struct range a, struct range b)
{
    return (struct range){times(a.min, b.min), times(a.max, b.max)};
}
static struct range range_join(struct range a, struct range b)
{
    return (struct range){MIN(a.min, b.min), MAX(a.max, b.max)};
}

/* Places */

static struct place below(const struct estimator *e, struct place place, const struct cel_type *next)
{
    return (struct place){true, place.known ? next : e->exact_paths ? NULL : e->root};
}

static struct place member(const struct estimator *e, struct place place, struct slice name)
{
    if (e->exact_paths && place.at != NULL && place.at->kind == CEL_MAP && place.at->parameters[1]->kind == CEL_DYN)
        return below(e, place, place.at->parameters[1]); /* an attribute of a device */
    const struct cel_field *field =
        place.at == NULL || place.at->kind != CEL_OBJECT ? NULL : cel_type_field(place.at, name);
    return below(e, place, field == NULL ? NULL : field->type);
}

static struct place element(const struct estimator *e, struct place place)
{
    const struct cel_type *t = place.at;
    return below(e, place,
                 t == NULL             ? NULL
                 : t->kind == CEL_LIST ? t->parameters[0]
                 : t->kind == CEL_MAP  ? t->parameters[1]
                                       : NULL);
}

static struct place key(const struct estimator *e, struct place place)
{
    return below(e, place, place.at == NULL || place.at->kind != CEL_MAP ? NULL : place.at->parameters[0]);
}

/* Sizes */

static struct range size_at(struct place place)
{
    return (struct range){0, place.known && place.at != NULL ? place.at->size_max : MANY};
}

/* The size as Kubernetes' own functions see it. */
static struct range size_of(const struct estimate *v) { return v->sized ? v->size : size_at(v->place); }

static bool is_scalar(const struct cel_type *t)
{
    return t->kind == CEL_BOOL || t->kind == CEL_INT || t->kind == CEL_UINT || t->kind == CEL_DOUBLE ||
           t->kind == CEL_DURATION || t->kind == CEL_TIMESTAMP;
}

/* The size as the standard functions see it. */
static struct range size_or_one(const struct estimate *v)
{
    bool nowhere = !v->sized && (!v->place.known || v->place.at == NULL);
    return nowhere && is_scalar(v->node->type) ? (struct range){1, 1} : size_of(v);
}

/* Calls */

enum charge {
    CHARGE_ONE,
    CHARGE_CHECK,
    CHARGE_ADD,
    CHARGE_COMPARE,
    CHARGE_EQUAL,
    CHARGE_IN,
    CHARGE_CONVERT,
    CHARGE_QUOTE,
    CHARGE_FORMAT,
    CHARGE_AFFIX,
    CHARGE_MATCHES,
    CHARGE_CONTAINS,
    CHARGE_LIST, /* compares elements, or characters */
    CHARGE_TEXT,
    CHARGE_READ, /* parses a string */
    CHARGE_READ_TWICE,
    CHARGE_REPLACE,
    CHARGE_SPLIT,
    CHARGE_JOIN,
    CHARGE_FIND,
    CHARGE_INSIDE,
    CHARGE_VALIDATE,
    CHARGE_SETS,
    CHARGE_SETS_TWICE,
    CHARGE_SELECTOR,
    CHARGE_URL_PART,
    CHARGE_DYN,
    CHARGE_SLICE,
    CHARGE_RANGE,
    CHARGE_FLATTEN, /* and reverse, which costs as much as one level */
    CHARGE_DISTINCT,
    CHARGE_SORT,
};

static const struct {
    const char *name;
    enum charge charge;
} charges[] = {
    {"check", CHARGE_CHECK},
    {"fieldSelector", CHARGE_SELECTOR},
    {"labelSelector", CHARGE_SELECTOR},
    {"_+_", CHARGE_ADD},
    {"_<_", CHARGE_COMPARE},
    {"_<=_", CHARGE_COMPARE},
    {"_>_", CHARGE_COMPARE},
    {"_>=_", CHARGE_COMPARE},
    {"_==_", CHARGE_EQUAL},
    {"_!=_", CHARGE_EQUAL},
    {"@in", CHARGE_IN},
    {"string", CHARGE_CONVERT},
    {"bytes", CHARGE_CONVERT},
    {"strings.quote", CHARGE_QUOTE},
    {"format", CHARGE_FORMAT},
    {"startsWith", CHARGE_AFFIX},
    {"endsWith", CHARGE_AFFIX},
    {"matches", CHARGE_MATCHES},
    {"contains", CHARGE_CONTAINS},
    {"isSorted", CHARGE_LIST},
    {"sum", CHARGE_LIST},
    {"max", CHARGE_LIST},
    {"min", CHARGE_LIST},
    {"indexOf", CHARGE_LIST},
    {"lastIndexOf", CHARGE_LIST},
    {"url", CHARGE_TEXT},
    {"getScheme", CHARGE_URL_PART},
    {"getHost", CHARGE_URL_PART},
    {"getHostname", CHARGE_URL_PART},
    {"getPort", CHARGE_URL_PART},
    {"getEscapedPath", CHARGE_URL_PART},
    {"getQuery", CHARGE_URL_PART},
    {"lowerAscii", CHARGE_TEXT},
    {"upperAscii", CHARGE_TEXT},
    {"substring", CHARGE_TEXT},
    {"trim", CHARGE_TEXT},
    {"replace", CHARGE_REPLACE},
    {"split", CHARGE_SPLIT},
    {"join", CHARGE_JOIN},
    {"find", CHARGE_FIND},
    {"findAll", CHARGE_FIND},
    {"ip", CHARGE_READ},
    {"isIP", CHARGE_READ},
    {"cidr", CHARGE_READ},
    {"isCIDR", CHARGE_READ},
    {"quantity", CHARGE_READ},
    {"isQuantity", CHARGE_READ},
    {"semver", CHARGE_READ},
    {"isSemver", CHARGE_READ},
    {"ip.isCanonical", CHARGE_READ_TWICE},
    {"containsIP", CHARGE_INSIDE},
    {"containsCIDR", CHARGE_INSIDE},
    {"validate", CHARGE_VALIDATE},
    {"sets.contains", CHARGE_SETS},
    {"sets.intersects", CHARGE_SETS},
    {"sets.equivalent", CHARGE_SETS_TWICE},
    {"dyn", CHARGE_DYN},
    {"slice", CHARGE_SLICE},
    {"lists.range", CHARGE_RANGE},
    {"flatten", CHARGE_FLATTEN},
    {"reverse", CHARGE_FLATTEN},
    {"distinct", CHARGE_DISTINCT},
    {"sort", CHARGE_SORT},
    {"@sortByAssociatedKeys", CHARGE_SORT},
};

struct call {
    const struct estimator *e;
    const struct node *node;
    const struct estimate *arguments;
    uint64_t cost;
    bool sized;
    struct range size;
};

static void charge(struct call *c, uint64_t cost) { c->cost = MAX(c->cost, cost); }

static void result(struct call *c, struct range size)
{
    c->size = c->sized ? range_join(c->size, size) : size;
    c->sized = true;
}

static bool is_text(const struct cel_type *t) { return t->kind == CEL_STRING || t->kind == CEL_BYTES; }

/* Charges for the shorter of the two texts. */
static void charge_shorter(struct call *c)
{
    charge(c, tenth(MIN(size_or_one(&c->arguments[0]).max, size_or_one(&c->arguments[1]).max)));
}

static void charge_equal(struct call *c)
{
    const struct cel_type *a = c->arguments[0].node->type, *b = c->arguments[1].node->type;
    bool same = slice_is(c->node->name, "_==_") && a->kind == CEL_OPAQUE && cel_type_equal(a, b);
    if (same && strcmp(a->name, "kubernetes.URL") == 0 && c->arguments[1].sized)
        charge(c, tenth(c->arguments[1].size.max));
    else if (same && strcmp(a->name, "kubernetes.NamedFormat") == 0)
        charge(c, 7);
    else if (same)
        charge(c, 1);
    else
        charge_shorter(c);
}

static void charge_add(struct call *c, const struct overload *o)
{
    if (!is_text(o->result) && o->result->kind != CEL_LIST) {
        charge(c, 1);
        return;
    }
    struct range size = range_plus(size_or_one(&c->arguments[0]), size_or_one(&c->arguments[1]));
    charge(c, o->result->kind == CEL_LIST ? 1 : tenth(size.max));
    result(c, size);
}

static void charge_convert(struct call *c, const struct overload *o)
{
    struct range size = size_or_one(&c->arguments[0]);
    bool to_text = o->parameters[0]->kind == CEL_BYTES && o->result->kind == CEL_STRING,
         to_bytes = o->parameters[0]->kind == CEL_STRING && o->result->kind == CEL_BYTES;
    charge(c, to_text || to_bytes ? tenth(size.max) : 1);
    if (to_text)
        result(c, (struct range){size.min / 4, size.max});
    if (to_bytes)
        result(c, (struct range){size.min, size.max * 4}); /* wraps around, as in cel-go */
}

/* The estimate for the elements of a list. */
static bool element_of(const struct call *c, const struct estimate *list, struct estimate *ret,
                       const struct cel_type **type)
{
    const struct cel_type *t = list->node->type;
    if (t->kind != CEL_LIST && t->kind != CEL_MAP)
        return false;
    *ret = (struct estimate){.place = list->place.known ? element(c->e, list->place) : list->place};
    *type = t->parameters[0];
    return true;
}

static void charge_list(struct call *c)
{
    struct estimate item;
    const struct cel_type *type;
    uint64_t size = size_of(&c->arguments[0]).max;
    if (!element_of(c, &c->arguments[0], &item, &type))
        charge(c, tenth(size));
    else
        charge(c, times(size, plus(1, is_text(type) ? tenth(size_of(&item).max) : 0)));
}

/* The longest result has the longest replacement as often as possible. The shortest result is the reverse case. */
static uint64_t replaced(uint64_t size, uint64_t old, uint64_t new, bool grows)
{
    if (old == 0)
        return plus(times(plus(size, 1), new), size);
    return grows ? times(size / old + (size % old != 0), new) : size;
}

static void charge_replace(struct call *c)
{
    struct range size = size_of(&c->arguments[0]), old = size_of(&c->arguments[1]), new = size_of(&c->arguments[2]);
    charge(c, share(size.max, 0.2));
    result(c, (struct range){replaced(size.min, old.max, new.min, old.max > new.min),
                             replaced(size.max, old.min, new.max, new.max > old.min)});
}

static void charge_split(struct call *c)
{
    struct range size = size_of(&c->arguments[0]);
    const struct node *limit = c->node->count > 2 ? c->arguments[2].node : NULL;
    bool limited = limit != NULL && limit->kind == NODE_VALUE && limit->value.kind == CEL_INT;
    charge(c, share(size.max, 0.2));
    result(c, (struct range){0, limited ? (uint64_t)limit->value.integer : size.max});
}

static void charge_join(struct call *c)
{
    struct range count = size_of(&c->arguments[0]), size = {0, 0};
    struct estimate item;
    const struct cel_type *type;
    if (element_of(c, &c->arguments[0], &item, &type))
        size = range_times(count, size_of(&item));
    if (c->node->count > 1)
        size = range_plus(size, range_times(size_of(&c->arguments[1]),
                                            (struct range){count.min - (count.min > 0), count.max - (count.max > 0)}));
    charge(c, tenth(size.max));
    result(c, size);
}

static void charge_inside(struct call *c, const struct overload *o)
{
    uint64_t address = 16,
             cost = tenth(2 * address) + (slice_is(c->node->name, "containsCIDR") ? tenth(address) + 1 : 0);
    charge(c, plus(cost, o->parameters[1]->kind == CEL_STRING ? tenth(size_of(&c->arguments[1]).max) : 0));
}

/* Assumes one requirement for every two characters. Each costs a list and an object. */
static void charge_selector(struct call *c)
{
    uint64_t size = size_of(&c->arguments[1]).max;
    charge(c, plus(10, plus(tenth(size), times(share(size, 0.5), 50))));
}

/* The argument if it is a literal int. */
static uint64_t literal_or(const struct call *c, size_t index, uint64_t fallback)
{
    const struct node *n = c->arguments[index].node;
    return n->kind == NODE_VALUE && n->value.kind == CEL_INT ? (uint64_t)MAX(n->value.integer, (int64_t)0) : fallback;
}

static void charge_new_list(struct call *c, uint64_t size, double factor)
{
    charge(c, plus(share(size, factor), 11));
    result(c, (struct range){0, size});
}

/* cel-go takes the number of comparisons for the size of the result as well. */
static void charge_pairs(struct call *c, bool texts)
{
    const uint64_t size = size_of(&c->arguments[c->node->count - 1]).max;
    charge_new_list(c, times(size, size), texts ? 2.1 : 2);
}

static void charge_overload(struct call *c, enum charge how, const struct overload *o)
{
    const struct estimate *a = c->arguments;
    uint64_t pattern = 0;
    switch (how) {
    case CHARGE_ONE: charge(c, 1); break;
    case CHARGE_CHECK: charge(c, CHECK_COST); break;
    case CHARGE_ADD: charge_add(c, o); break;
    case CHARGE_COMPARE:
        if (is_text(o->parameters[0]))
            charge_shorter(c);
        else
            charge(c, 1);
        break;
    case CHARGE_EQUAL: charge_equal(c); break;
    case CHARGE_IN: charge(c, o->parameters[1]->kind == CEL_LIST ? size_or_one(&a[1]).max : 1); break;
    case CHARGE_CONVERT: charge_convert(c, o); break;
    case CHARGE_QUOTE: {
        struct range size = size_or_one(&a[0]);
        charge(c, tenth(size.max));
        result(c, (struct range){size.min + 2, size.max * 2 + 2}); /* wraps, as it does there */
        break;
    }
    case CHARGE_FORMAT: charge(c, tenth(size_or_one(&a[0]).max)); break;
    case CHARGE_AFFIX: charge(c, tenth(size_or_one(&a[1]).max)); break;
    case CHARGE_CONTAINS: charge(c, times(tenth(size_or_one(&a[0]).max), tenth(size_or_one(&a[1]).max))); break;
    case CHARGE_MATCHES:
        charge(c, c->node->member ? times(tenth(plus(size_or_one(&a[0]).max, 1)), share(size_or_one(&a[1]).max, 0.25))
                                  : 1);
        break;
    case CHARGE_FIND:
        charge(c, times(tenth(plus(size_of(&a[0]).max, 1)), share(size_of(&a[1]).max, 0.25)));
        result(c, (struct range){0, size_of(&a[0]).max});
        break;
    case CHARGE_LIST: charge_list(c); break;
    case CHARGE_TEXT:
        charge(c, tenth(size_of(&a[0]).max));
        result(c, size_of(&a[0]));
        break;
    case CHARGE_URL_PART:
        charge(c, 1);
        result(c, size_of(&a[0]));
        break;
    case CHARGE_READ: charge(c, c->node->member ? 1 : tenth(size_of(&a[0]).max)); break;
    case CHARGE_READ_TWICE: charge(c, share(size_of(&a[0]).max, 0.2)); break;
    case CHARGE_REPLACE: charge_replace(c); break;
    case CHARGE_SPLIT: charge_split(c); break;
    case CHARGE_JOIN: charge_join(c); break;
    case CHARGE_INSIDE: charge_inside(c, o); break;
    case CHARGE_VALIDATE: charge(c, times(tenth(size_of(&a[1]).max), FORMAT_PATTERN)); break;
    case CHARGE_SETS_TWICE: pattern = 1; /* fall through */
    case CHARGE_SETS: charge(c, plus(times(times(size_of(&a[0]).max, size_of(&a[1]).max), 1 + pattern), 1)); break;
    case CHARGE_SELECTOR: charge_selector(c); break;
    case CHARGE_DYN:
        charge(c, 1);
        result(c, size_or_one(&a[0]));
        break;
    case CHARGE_SLICE: charge_new_list(c, literal_or(c, 2, size_of(&a[0]).max) - literal_or(c, 1, 0), 1); break;
    case CHARGE_RANGE: charge_new_list(c, literal_or(c, 0, MANY), 1); break;
    case CHARGE_FLATTEN:
        charge_new_list(c, size_of(&a[0]).max, o->count > 1 ? (double)literal_or(c, 1, MANY) : 1);
        break;
    case CHARGE_DISTINCT: charge_pairs(c, false); break;
    case CHARGE_SORT: charge_pairs(c, is_text(o->parameters[o->count - 1]->parameters[0])); break;
    }
}

static struct estimate look(struct estimator *e, const struct node *n);

static void look_call(struct estimator *e, const struct node *n, struct estimate *ret)
{
    struct estimate arguments[CEL_ARGUMENTS_MAX] = {{0}};
    struct call c = {.e = e, .node = n, .arguments = arguments};
    enum charge how = CHARGE_ONE;
    for (size_t i = 0; i < n->count; i++) {
        arguments[i] = look(e, n->children[i]);
        ret->cost = plus(ret->cost, arguments[i].cost);
    }
    for (size_t i = 0; i < ARRAY_LEN(charges); i++)
        if (slice_is(n->name, charges[i].name))
            how = charges[i].charge;
    for (size_t i = 0; i < n->overloads_count; i++)
        charge_overload(&c, how, &n->overloads[i]);
    ret->cost = plus(ret->cost, c.cost);
    ret->sized = c.sized;
    ret->size = c.size;
}

/* Macros are charged as their expansion: an accumulator that each iteration reads and writes. */

static uint64_t turn(const struct node *n, uint64_t filter, uint64_t body)
{
    uint64_t cost = 0;
    switch (n->loop) {
    case LOOP_ALL: return plus(body, 3);
    case LOOP_EXISTS: return plus(body, 4);
    case LOOP_EXISTS_ONE: return plus(body, 2);
    case LOOP_LIST: cost = plus(body, 12); break;
    case LOOP_MAP: cost = plus(body, 3); break;
    case LOOP_MAP_ENTRY: cost = plus(body, 2); break;
    }
    return plus(cost, filter);
}

static void look_loop(struct estimator *e, const struct node *n, struct estimate *ret)
{
    struct estimate range = look(e, n->children[0]);
    const struct cel_type *t = range.node->type;
    const struct estimate keys = {.place = key(e, range.place), .sized = range.entries_sized, .size = range.keys},
                          values = {
                              .place = element(e, range.place), .sized = range.entries_sized, .size = range.values};
    const bool two = n->variables[1].size > 0;
    e->locals[n->variables_at] = t->kind == CEL_LIST && !two ? values : keys;
    if (two)
        e->locals[n->variables_at + 1] = values;
    uint64_t filter = n->children[1] == NULL ? 0 : look(e, n->children[1]).cost, body = look(e, n->children[2]).cost;
    uint64_t around = n->loop == LOOP_ALL || n->loop == LOOP_EXISTS ? 1
                      : n->loop == LOOP_EXISTS_ONE                  ? 2
                      : n->loop == LOOP_LIST                        ? 11
                                                                    : 31;
    ret->size = size_or_one(&range);
    ret->sized = true;
    ret->cost = plus(plus(range.cost, around), times(ret->size.max, turn(n, filter, body)));
    if (n->loop <= LOOP_EXISTS_ONE)
        ret->size = (struct range){1, 1};
}

static void look_if(struct estimator *e, const struct node *n, struct estimate *ret)
{
    struct estimate condition = look(e, n->children[0]), then = look(e, n->children[1]),
                    other = look(e, n->children[2]);
    ret->cost = plus(condition.cost, MAX(then.cost, other.cost));
    ret->size = range_join(size_or_one(&then), size_or_one(&other));
    ret->sized = true;
}

/* The expansion calls hasValue() and value(), and binds the name with a loop of no iterations. */
static void look_let(struct estimator *e, const struct node *n, struct estimate *ret)
{
    struct estimate optional = look(e, n->children[0]);
    e->locals[n->variables_at] = (struct estimate){.place = below(e, (struct place){0}, NULL)};
    ret->cost = plus(plus(times(optional.cost, 2), n->optional ? 12 : 13), look(e, n->children[1]).cost);
    ret->size = (struct range){0, MANY};
    ret->sized = true;
}

/* The expansion loops over an empty list. */
static void look_bind(struct estimator *e, const struct node *n, struct estimate *ret)
{
    const struct estimate value = look(e, n->children[0]);
    e->locals[n->variables_at] = value;
    const struct estimate body = look(e, n->children[1]);
    ret->cost = plus(plus(value.cost, 10), body.cost);
    ret->size = size_or_one(&body);
    ret->sized = true;
}

/* The size from a local name's path comes before that of its value. */
static void look_name(const struct estimator *e, const struct node *n, struct estimate *ret)
{
    *ret = n->place == PLACE_LOCAL ? e->locals[n->slot] : (struct estimate){.place = {true, e->root}};
    ret->sized = ret->sized && ret->place.at == NULL;
    ret->cost = 1;
    ret->node = n;
}

static void look_literal(struct estimator *e, const struct node *n, struct estimate *ret)
{
    bool map = n->kind == NODE_MAP || (n->kind == NODE_VALUE && n->value.kind == CEL_MAP);
    ret->entries_sized = true;
    ret->keys.max = !map;
    for (size_t i = 0; i < n->count; i++) {
        const struct estimate item = look(e, n->children[i]);
        struct range *sizes = map && i % 2 == 0 ? &ret->keys : &ret->values;
        *sizes = i < 1u + map ? size_or_one(&item) : range_join(*sizes, size_or_one(&item));
        ret->cost = plus(ret->cost, item.cost);
    }
    ret->cost = plus(ret->cost, map ? 30 : 10);
    ret->size.min = ret->size.max = map ? n->count / 2 : n->count;
    ret->sized = true;
}

static void look_value(struct estimator *e, const struct node *n, struct estimate *ret)
{
    if (n->value.kind == CEL_LIST || n->value.kind == CEL_MAP) {
        look_literal(e, n, ret); /* a literal of constants, which was folded */
    } else if (n->value.kind == CEL_TYPE) {
        ret->cost = 1; /* a name like others */
        ret->place = below(e, (struct place){0}, NULL);
    } else {
        ret->size.min = ret->size.max = cel_size(&n->value);
        ret->sized = true;
    }
}

static void look_select(struct estimator *e, const struct node *n, struct estimate *ret)
{
    struct estimate operand = look(e, n->children[0]);
    const struct cel_type *t = n->children[0]->type;
    ret->cost = plus(operand.cost, n->optional || t->kind == CEL_OBJECT || t->kind == CEL_MAP);
    ret->place = n->optional ? (struct place){0} : member(e, operand.place, n->name);
}

static void look_index(struct estimator *e, const struct node *n, struct estimate *ret)
{
    struct estimate operand = look(e, n->children[0]);
    const struct cel_type *t = n->children[0]->type;
    ret->cost = plus(plus(operand.cost, look(e, n->children[1]).cost), 1);
    if (n->optional || t->kind == CEL_OPTIONAL)
        return;
    ret->place = element(e, operand.place);
    ret->sized = operand.entries_sized;
    ret->size = operand.values;
}

static struct estimate look(struct estimator *e, const struct node *n)
{
    struct estimate ret = {.node = n};
    switch (n->kind) {
    case NODE_VALUE: look_value(e, n, &ret); break;
    case NODE_NAME: look_name(e, n, &ret); break;
    case NODE_SELECT: look_select(e, n, &ret); break;
    case NODE_HAS: ret.cost = look(e, n->children[0]).cost; break;
    case NODE_INDEX: look_index(e, n, &ret); break;
    case NODE_CALL: look_call(e, n, &ret); break;
    case NODE_LIST:
    case NODE_MAP: look_literal(e, n, &ret); break;
    case NODE_AND:
    case NODE_OR:
        for (size_t i = 0; i < n->count; i++)
            ret.cost = plus(ret.cost, look(e, n->children[i]).cost);
        break;
    case NODE_IF: look_if(e, n, &ret); break;
    case NODE_LOOP: look_loop(e, n, &ret); break;
    case NODE_LET: look_let(e, n, &ret); break;
    case NODE_BIND: look_bind(e, n, &ret); break;
    case NODE_MESSAGE: break; /* mutations are not estimated */
    }
    return ret;
}

uint64_t cel_estimate_tree(const struct node *n, const struct cel_type *root, bool exact_paths, size_t locals)
{
    struct estimator e = {
        .root = root, .exact_paths = exact_paths, .locals = mem_zalloc((locals + 1) * sizeof *e.locals)};
    uint64_t cost = look(&e, n).cost;
    mem_free(e.locals);
    return cost;
}
