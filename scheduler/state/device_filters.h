/* Compiled device selectors with their result for each device, so that an expression is evaluated once for a device,
 * however many pods use it. devices.c numbers the devices, and the allocator asks. */
#ifndef SCHEDULER_STATE_DEVICE_FILTERS_H
#define SCHEDULER_STATE_DEVICE_FILTERS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "common/err.h"
#include "common/map.h"

enum filter_result { FILTER_UNKNOWN, FILTER_MATCHES, FILTER_DIFFERS, FILTER_FAILS };

struct device_filter {
    struct device_selector *selector; /* NULL: it does not compile */
    char *error;                      /* of the compilation, or of the last evaluation that failed */
    uint8_t *results;                 /* enum filter_result, by the number of the device */
    uint32_t size;
};

/* Zero-initialised is empty. */
struct device_filters {
    struct map all; /* expression → struct device_filter *, the least recently used first */
};

void device_filters_release(struct device_filters *f);
/* These two return a filter that is valid until the next device_filters_trim. */
struct device_filter *device_filters_find(struct device_filters *f, struct slice expression); /* NULL: not compiled */
struct device_filter *device_filters_compile(struct device_filters *f, struct slice expression);
void device_filters_trim(struct device_filters *f);
void device_filters_forget(struct device_filters *f, uint32_t number); /* the number goes to another device */

static inline enum filter_result device_filter_known(const struct device_filter *f, uint32_t number)
{
    return f->selector == NULL ? FILTER_FAILS : number < f->size ? f->results[number] : FILTER_UNKNOWN;
}
enum filter_result device_filter_evaluate(struct device_filter *f, uint32_t number, struct slice driver,
                                          const struct json *device);

#endif
