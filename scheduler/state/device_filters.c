/* The cache of device selectors; see device_filters.h. */
#include "common/base.h"

#include "scheduler/state/device_filters.h"

#include "common/cel/device_selector.h"
#include "common/mem.h"

#define FILTER_BYTES_LEAST 4096 /* limits their number, too */
#define TOO_COSTLY "the selector takes too much work; use smaller patterns and lists"

static void filter_free(struct device_filter *f)
{
    fair_leave(&f->claim);
    device_selector_free(f->selector);
    buf_release(&f->key);
    mem_free(f->error);
    mem_free(f->results);
    mem_free(f);
}

void device_filters_release(struct device_filters *f) { MAP_RELEASE_WITH(&f->all, filter_free); }

static struct buf key_of(struct slice namespace, struct slice expression)
{
    struct buf key = {0};
    buf_append_slice(&key, namespace);
    buf_append_char(&key, '/');
    buf_append_slice(&key, expression);
    return key;
}

static void note_use(struct device_filters *f, struct slice namespace, struct device_filter *one)
{
    fair_join(&f->pool, namespace, FAIR_HALF, &one->claim); /* now the last one */
    fair_force(&one->claim, one->bytes + one->size);
    one->trims = f->trims;
    f->recent_bytes += one->bytes;
}

struct device_filter *device_filters_find(struct device_filters *f, struct slice namespace, struct slice expression)
{
    SCOPED(buf_release) struct buf key = key_of(namespace, expression);
    struct device_filter *found = map_get(&f->all, buf_slice(&key));
    if (found != NULL && found->trims != f->trims)
        note_use(f, namespace, found);
    return found;
}

struct device_filter *device_filters_compile(struct device_filters *f, struct slice namespace, struct slice expression,
                                             struct work_budget *budget)
{
    struct device_filter *made = NEW(struct device_filter);
    struct work_budget own = {.work = FILTER_WORK_MAX, .bytes = FILTERS_POD_BYTES_MAX}, *outer = work_budget_use(&own);
    struct err why;
    if (device_selector_compile(expression, &made->selector, &why) != 0 || own.exceeded) {
        made->error = mem_printf("CEL compile error: %s", own.exceeded ? TOO_COSTLY : why.message);
        device_selector_free(made->selector);
        made->selector = NULL;
    }
    work_budget_use(outer);
    made->key = key_of(namespace, expression);
    made->bytes = 2 * made->key.size + (made->selector == NULL ? 0 : FILTERS_POD_BYTES_MAX - own.bytes);
    made->bytes = MAX(made->bytes, (size_t)FILTER_BYTES_LEAST);
    (void)work_budget_spend(budget, FILTER_WORK_MAX - own.work, made->bytes); /* the next step notices */
    const void *before = map_put(&f->all, buf_slice(&made->key), made);
    ASSERT(before == NULL);
    note_use(f, namespace, made);
    return made;
}

/* The namespace that has most loses its filters first. */
void device_filters_trim(struct device_filters *f)
{
    f->trims++;
    f->recent_bytes = 0;
    while (f->pool.used > FILTERS_NAMESPACE_BYTES_MAX) {
        struct fair_claim *c =
            fair_largest(&f->pool, f->pool.used > FILTERS_BYTES_MAX ? 0 : FILTERS_NAMESPACE_BYTES_MAX);
        if (c == NULL)
            return;
        filter_free(map_remove(&f->all, buf_slice(&container_of(c, struct device_filter, claim)->key)));
    }
}

void device_filters_forget(struct device_filters *f, uint32_t number)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&f->all, &at)) != NULL;) {
        struct device_filter *one = e->value;
        if (number < one->size)
            one->results[number] = FILTER_UNKNOWN;
    }
}

enum filter_result device_filter_evaluate(struct device_filter *f, uint32_t number, struct slice driver,
                                          const struct json *device, struct work_budget *budget)
{
    struct err why;
    bool matches = false;
    if (number >= f->size) {
        const uint32_t size = MAX(number + 1, f->size * 2);
        f->results = mem_realloc(f->results, size);
        memset(f->results + f->size, FILTER_UNKNOWN, size - f->size);
        fair_force(&f->claim, size - f->size);
        f->size = size;
    }
    struct work_budget own = {.work = FILTER_WORK_MAX, .bytes = FILTERS_POD_BYTES_MAX}, *outer = work_budget_use(&own);
    const int code = device_selector_matches(f->selector, driver, device, &matches, &why);
    work_budget_use(outer);
    (void)work_budget_spend(budget, FILTER_WORK_MAX - own.work, 0); /* the next step notices */
    if (code == 0)
        return f->results[number] = matches ? FILTER_MATCHES : FILTER_DIFFERS;
    mem_free(f->error);
    const char *cause = own.exceeded ? TOO_COSTLY : why.message;
    f->error = mem_printf(
        "CEL runtime error: %s%s", cause,
        strstr(cause, "no such key:") != NULL ? ". Guard an optional field with has(), or with .? and orValue()" : "");
    return f->results[number] = FILTER_FAILS;
}
