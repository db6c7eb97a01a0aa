/* Compiled device selectors with their result for each device, so that an expression is evaluated once for a device,
 * however many pods of a namespace use it.
 * devices.c numbers the devices, and the allocator asks. */
#ifndef SCHEDULER_STATE_DEVICE_FILTERS_H
#define SCHEDULER_STATE_DEVICE_FILTERS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/err.h"
#include "common/fair_share.h"
#include "common/map.h"
#include "common/work_budget.h"

#define FILTERS_BYTES_MAX ((size_t)32 << 20)
#define FILTERS_NAMESPACE_BYTES_MAX ((size_t)8 << 20)
#define FILTERS_POD_BYTES_MAX ((size_t)4 << 20) /* less, so that a pod's selectors stay between its cycles */
/* The limit for one compilation or evaluation. It is the same in every cycle, so a failure can be cached. */
#define FILTER_WORK_MAX (15 * WORK_PER_MS)

enum filter_result { FILTER_UNKNOWN, FILTER_MATCHES, FILTER_DIFFERS, FILTER_FAILS };

struct device_filter {
    struct device_selector *selector; /* NULL: it does not compile */
    char *error;                      /* from the compilation, or from the last evaluation that failed */
    uint8_t *results;                 /* enum filter_result, by the number of the device */
    uint32_t size;
    size_t bytes;   /* without the results */
    uint64_t trims; /* the cache's trim count when this was last used */
    struct buf key;
    struct fair_claim claim;
};

/* Zero-initialised is empty. */
struct device_filters {
    struct map all;        /* "NAMESPACE/EXPRESSION" → struct device_filter * */
    struct fair_pool pool; /* bytes by namespace, whose least recently used filter is the first */
    uint64_t trims;
    size_t recent_bytes; /* size of the filters that were used since the last trim, which is by one pod */
};

void device_filters_release(struct device_filters *f);
/* These two return a filter that is valid until the next device_filters_trim. The namespace of a
 * DeviceClass's selector is empty. */
struct device_filter *device_filters_find(struct device_filters *f, struct slice namespace,
                                          struct slice expression); /* NULL: not compiled */
struct device_filter *device_filters_compile(struct device_filters *f, struct slice namespace, struct slice expression,
                                             struct work_budget *budget);
void device_filters_trim(struct device_filters *f);
void device_filters_forget(struct device_filters *f, uint32_t number); /* the number goes to another device */

static inline enum filter_result device_filter_known(const struct device_filter *f, uint32_t number)
{
    return f->selector == NULL ? FILTER_FAILS : number < f->size ? f->results[number] : FILTER_UNKNOWN;
}
enum filter_result device_filter_evaluate(struct device_filter *f, uint32_t number, struct slice driver,
                                          const struct json *device, struct work_budget *budget);

#endif
