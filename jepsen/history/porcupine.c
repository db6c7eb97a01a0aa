/* Translates a history for Porcupine; jepsen-check calls it. It shares no code with the checkers, and decides nothing.
 *
 * Porcupine's search grows exponentially with the operations of unknown outcome, so those whose values were never
 * observed are omitted. That cannot hide an anomaly: such an operation may always not have happened. */
#include "common/base.h"

#include "jepsen/history/porcupine.h"

#include "common/map.h"

#include <stdio.h>
#include <stdlib.h>

/* An operation as its model takes it. */
struct step {
    int64_t object;
    const char *f; /* NULL: the model has no such operation */
    struct edn value;
    bool observed; /* another operation depends on a value that this one writes */
};

struct line {
    const struct operation *operation;
    struct step step;
};

struct exporter {
    struct map observed; /* key and value */
    struct map versions; /* api: name and resourceVersion → its value, a struct edn */
    struct arena arena;
    struct line *lines;
    size_t count, capacity;
};

struct model {
    const char *workload, *suffix;
    const char *preamble;
    bool (*translate)(struct exporter *e, const struct operation *o, struct step *ret); /* false: malformed */
};

#define PAIR_KEY(a, b) slice_of((const int64_t[]){(a).number, (b).number}, 2 * sizeof(int64_t))
#define LINE_PREFIX "INFO  jepsen.util - "

/* Porcupine's parser would skip a line with a negative number. */
static bool is_number(struct edn v) { return v.kind == EDN_INT && v.number >= 0; }
static bool is_optional(struct edn v) { return v.kind == EDN_NIL || is_number(v); }
static bool is_tuple(struct edn v, size_t count) { return v.kind == EDN_VECTOR && v.count == count; }

static bool was_observed(const struct exporter *e, struct edn key, struct edn value)
{
    return map_get(&e->observed, PAIR_KEY(key, value)) != NULL;
}

static void observe(struct exporter *e, struct edn key, struct edn value)
{
    if (is_number(value))
        (void)map_put(&e->observed, PAIR_KEY(key, value), e);
}

static bool observe_list(struct exporter *e, struct edn key, struct edn list)
{
    if (list.kind != EDN_VECTOR)
        return list.kind == EDN_NIL;
    for (size_t i = 0; i < list.count; i++) {
        if (!is_number(list.items[i]))
            return false;
        observe(e, key, list.items[i]);
    }
    return true;
}

static struct step read_step(struct exporter *e, const struct operation *o, struct edn key, struct edn value)
{
    observe(e, key, value);
    return (struct step){key.number, "read", o->type == OPERATION_OK ? value : (struct edn){0}, false};
}

static struct step write_step(const struct exporter *e, const char *f, struct edn key, struct edn value)
{
    return (struct step){key.number, f, value, was_observed(e, key, value)};
}

static struct step cas_step(struct exporter *e, struct edn key, struct edn from, struct edn to)
{
    const struct edn items[] = {from, to};
    struct step step = write_step(e, "cas", key, to);
    step.value = edn_vector(arena_dup(&e->arena, items, sizeof items), 2);
    observe(e, key, from);
    return step;
}

static bool translate_register(struct exporter *e, const struct operation *o, struct step *ret)
{
    if (!is_tuple(o->value, 2) || !is_number(o->value.items[0]))
        return false;
    const struct edn key = o->value.items[0], value = o->value.items[1];
    if (slice_is(o->f, "read") && is_optional(value))
        *ret = read_step(e, o, key, value);
    else if (slice_is(o->f, "write") && is_number(value))
        *ret = write_step(e, "write", key, value);
    else if (slice_is(o->f, "cas") && is_tuple(value, 2) && is_number(value.items[0]) && is_number(value.items[1]))
        *ret = cas_step(e, key, value.items[0], value.items[1]);
    return ret->f != NULL;
}

static bool translate_set(struct exporter *e, const struct operation *o, struct step *ret)
{
    if (!is_tuple(o->value, 2) || !is_number(o->value.items[0]))
        return false;
    const struct edn key = o->value.items[0], given = o->value.items[1];
    const struct edn value = given.kind == EDN_SET ? edn_vector(given.items, given.count) : given;
    if (slice_is(o->f, "read") && observe_list(e, key, value))
        *ret = read_step(e, o, key, value);
    else if (slice_is(o->f, "add") && is_number(value))
        *ret = write_step(e, "add", key, value);
    return ret->f != NULL;
}

/* Strict serializability is the linearizability of one object that holds all keys. */
static bool translate_append(struct exporter *e, const struct operation *o, struct step *ret)
{
    if (!slice_is(o->f, "txn") || o->value.kind != EDN_VECTOR)
        return false;
    *ret = (struct step){.f = "txn", .value = o->value};
    for (size_t i = 0; i < o->value.count; i++) {
        const struct edn part = o->value.items[i];
        if (!is_tuple(part, 3) || !is_number(part.items[1]))
            return false;
        if (edn_is_keyword(part.items[0], "append") && is_number(part.items[2]))
            ret->observed |= was_observed(e, part.items[1], part.items[2]);
        else if (!edn_is_keyword(part.items[0], "r") || !observe_list(e, part.items[1], part.items[2]))
            return false;
    }
    return true;
}

/* An object is a register that holds 0 while it does not exist. Values are unique, so an update from a resourceVersion
 * is a compare-and-set from that version's value, or a plain write if no response has shown that value. */
static bool translate_api(struct exporter *e, const struct operation *o, struct step *ret)
{
    const bool get = slice_is(o->f, "get"), create = slice_is(o->f, "create");
    if (!get && !create && !slice_is(o->f, "update"))
        return slice_is(o->f, "watch");
    if (!is_tuple(o->value, get ? 3 : 4))
        return false;
    const struct edn *items = o->value.items, name = items[0], version = items[o->value.count - 1];
    if (!is_number(name) || !is_optional(items[1]) || !is_optional(items[2]) || !is_optional(version))
        return false;
    const struct edn value = is_number(items[1]) ? items[1] : edn_int(0);
    if (is_number(version) && map_get(&e->versions, PAIR_KEY(name, version)) == NULL)
        (void)map_put(&e->versions, PAIR_KEY(name, version), arena_dup(&e->arena, &value, sizeof value));
    const struct edn *from = map_get(&e->versions, PAIR_KEY(name, items[2]));
    if (get)
        *ret = read_step(e, o, name, value);
    else if (create || from != NULL)
        *ret = cas_step(e, name, create ? edn_int(0) : *from, value);
    else
        *ret = write_step(e, "write", name, value);
    return true;
}

static const struct model models[] = {
    {"register", "register", "", translate_register},
    {"set", "set", "", translate_set},
    {"append", "append", "", translate_append},
    {"api", "register", LINE_PREFIX "0 :invoke :write 0\n" LINE_PREFIX "0 :ok :write 0\n", translate_api},
};

static void add_line(struct exporter *e, const struct operation *o, struct step step)
{
    ARRAY_GROW(e->lines, e->count, e->capacity, 1024);
    e->lines[e->count++] = (struct line){o, step};
}

static int translate_all(struct exporter *e, const struct model *m, const struct attempt *attempts, size_t count,
                         struct err *reterr)
{
    e->count = 0;
    for (const struct attempt *a = attempts; count > 0; a++, count--) {
        struct step call = {0}, response = {0};
        if (attempt_outcome(a) == OPERATION_FAIL)
            continue;
        if (!m->translate(e, a->invoke, &call) ||
            (attempt_ok(a) && (!m->translate(e, a->done, &response) || response.object != call.object ||
                               !slice_equal(a->invoke->f, a->done->f))))
            return err_set(reterr, ERR_BAD_REQUEST, "operation %lld does not fit Porcupine's model of the workload %s",
                           (long long)a->invoke->index, m->workload);
        if (response.f != NULL || call.observed)
            add_line(e, a->invoke, call);
        if (response.f != NULL)
            add_line(e, a->done, response);
    }
    return 0;
}

static int compare_lines(const void *first, const void *second)
{
    const struct line *a = first, *b = second;
    if (a->step.object != b->step.object)
        return a->step.object < b->step.object ? -1 : 1;
    return (a->operation > b->operation) - (a->operation < b->operation);
}

static int write_logs(struct exporter *e, const struct model *m, porcupine_write_fn *write_log, void *arg,
                      struct err *reterr)
{
    struct buf text = {0};
    char name[40];
    int status = 0;
    if (e->count > 1)
        qsort(e->lines, e->count, sizeof e->lines[0], compare_lines);
    for (size_t i = 0; i < e->count && status == 0; i++) {
        const struct line *l = &e->lines[i];
        buf_printf(&text, "%s" LINE_PREFIX "%lld :%s :%s ", text.size == 0 ? m->preamble : "",
                   (long long)l->operation->process, l->operation->type == OPERATION_OK ? "ok" : "invoke", l->step.f);
        edn_print(&text, l->step.value);
        buf_append_char(&text, '\n');
        if (i + 1 < e->count && l[1].step.object == l->step.object)
            continue;
        (void)snprintf(name, sizeof name, "%lld.%s", (long long)l->step.object, m->suffix);
        status = write_log(arg, name, buf_slice(&text), reterr);
        buf_reset(&text);
    }
    buf_release(&text);
    return status;
}

int porcupine_export(const struct history *h, const char *workload, porcupine_write_fn *write_log, void *arg,
                     struct err *reterr)
{
    const struct model *m = NULL;
    for (size_t i = 0; i < ARRAY_LEN(models); i++)
        if (strcmp(models[i].workload, workload) == 0)
            m = &models[i];
    if (m == NULL)
        return err_set(reterr, ERR_INVALID,
                       "the workload %s has no model in Porcupine: use register, set, append or api", workload);
    struct exporter e = {0};
    struct attempt *attempts = NULL;
    size_t count = 0;
    int status = history_attempts(h, &attempts, &count, reterr);
    /* The first pass finds all versions, the second all observed values, and the third has the final lines. */
    for (int pass = 0; pass < 3 && status == 0; pass++)
        status = translate_all(&e, m, attempts, count, reterr);
    if (status == 0)
        status = write_logs(&e, m, write_log, arg, reterr);
    mem_free(attempts);
    mem_free(e.lines);
    map_release(&e.observed);
    map_release(&e.versions);
    arena_clear(&e.arena);
    return status;
}
