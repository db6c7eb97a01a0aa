/* Reads the `extenders` of the configuration file; see extender.h. */
#include "common/base.h"

#include "common/duration.h"
#include "common/mem.h"
#include "scheduler/cycle/extender.h"

#define TIMEOUT_MS 5000
#define TIMEOUT_MAX_MS 600000

/* 0: the text is not a duration in Go's syntax, or is less than a millisecond. */
static uint64_t duration_ms(struct slice text)
{
    int64_t ns;
    return duration_parse_ns(text, &ns) && ns > 0 ? (uint64_t)MIN(ns / 1000000, (int64_t)TIMEOUT_MAX_MS) : 0;
}

static int check_members(const struct json *json, struct err *reterr)
{
    static const char *const known[] = {"urlPrefix",   "filterVerb",       "prioritizeVerb",   "bindVerb",
                                        "preemptVerb", "weight",           "httpTimeout",      "enableHTTPS",
                                        "ignorable",   "nodeCacheCapable", "managedResources", NULL};
    struct json_iterator i = json_iterate(json);
    while (json_next(&i)) {
        size_t n = 0;
        while (known[n] != NULL && !slice_is(i.key, known[n]))
            n++;
        if (known[n] == NULL)
            return err_set(reterr, ERR_INVALID, "extenders: %.*s is not supported", SLICE_ARGS(i.key));
    }
    return 0;
}

static char *verb(const struct json *json, const char *name)
{
    struct slice text = json_string_at(json, name);
    return text.size == 0 ? NULL : mem_slice_dup(text);
}

int extender_read(const struct json *json, struct extender *ret, struct err *reterr)
{
    struct slice url = json_string_at(json, "urlPrefix"), timeout = json_string_at(json, "httpTimeout");
    const uint64_t timeout_ms = timeout.size == 0 ? TIMEOUT_MS : duration_ms(timeout);
    const int64_t weight = json_int_at(json, "weight", 1);
    const int code = check_members(json, reterr);
    if (code != 0)
        return code;
    if (url.size == 0 || json_bool_at(json, "enableHTTPS", false))
        return err_set(reterr, ERR_INVALID, "extenders: urlPrefix is required and must use plain HTTP");
    if (timeout_ms == 0)
        return err_set(reterr, ERR_INVALID, "extenders: httpTimeout %.*s is not a valid duration", SLICE_ARGS(timeout));
    if (weight <= 0 && json_string_at(json, "prioritizeVerb").size > 0)
        return err_set(reterr, ERR_INVALID, "extenders: prioritizeVerb requires a weight above 0");
    while (url.size > 1 && url.data[url.size - 1] == '/')
        url.size--;
    *ret = (struct extender){.weight = (int32_t)MIN(weight, (int64_t)1000),
                             .by_name = json_bool_at(json, "nodeCacheCapable", false),
                             .ignorable = json_bool_at(json, "ignorable", false),
                             .doc = json_doc_new(),
                             .url = mem_slice_dup(url),
                             .filter = verb(json, "filterVerb"),
                             .prioritize = verb(json, "prioritizeVerb"),
                             .bind = verb(json, "bindVerb"),
                             .preempt = verb(json, "preemptVerb"),
                             .timeout_ms = (unsigned)timeout_ms};
    if (json_size(json_get(json, "managedResources")) > 0)
        ret->resources = json_copy(ret->doc, json_get(json, "managedResources"));
    return 0;
}

void extender_release(struct extender *e)
{
    mem_free(e->url);
    mem_free(e->filter);
    mem_free(e->prioritize);
    mem_free(e->bind);
    mem_free(e->preempt);
    json_doc_free(e->doc);
}
