/* The cache of device selectors; see device_filters.h. */
#include "common/base.h"

#include "scheduler/state/device_filters.h"

#include "common/cel/device_selector.h"
#include "common/mem.h"

#define FILTERS_KEPT 256

static void filter_free(struct device_filter *f)
{
    device_selector_free(f->selector);
    mem_free(f->error);
    mem_free(f->results);
    mem_free(f);
}

void device_filters_release(struct device_filters *f) { MAP_RELEASE_WITH(&f->all, filter_free); }

struct device_filter *device_filters_find(struct device_filters *f, struct slice expression)
{
    struct device_filter *found = map_remove(&f->all, expression);
    if (found != NULL)
        (void)map_put(&f->all, expression, found); /* now the last one */
    return found;
}

struct device_filter *device_filters_compile(struct device_filters *f, struct slice expression)
{
    struct device_filter *made = NEW(struct device_filter);
    struct err why;
    if (device_selector_compile(expression, &made->selector, &why) != 0)
        made->error = mem_printf("CEL compile error: %s", why.message);
    const void *before = map_put(&f->all, expression, made);
    ASSERT(before == NULL);
    return made;
}

void device_filters_trim(struct device_filters *f)
{
    struct map_entry *e;
    for (size_t at = 0; f->all.size > FILTERS_KEPT && (e = map_next(&f->all, &at)) != NULL;)
        filter_free(map_remove(&f->all, map_key(e)));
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
                                          const struct json *device)
{
    struct err why;
    bool matches = false;
    if (number >= f->size) {
        const uint32_t size = MAX(number + 1, f->size * 2);
        f->results = mem_realloc(f->results, size);
        memset(f->results + f->size, FILTER_UNKNOWN, size - f->size);
        f->size = size;
    }
    if (device_selector_matches(f->selector, driver, device, &matches, &why) == 0)
        return f->results[number] = matches ? FILTER_MATCHES : FILTER_DIFFERS;
    mem_free(f->error);
    f->error = mem_printf("CEL runtime error: %s", why.message);
    return f->results[number] = FILTER_FAILS;
}
