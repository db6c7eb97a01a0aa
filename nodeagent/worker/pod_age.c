/* Records when a pod became active on this node; see pod_age.h. */
#include "common/base.h"
#include "nodeagent/worker/pod_age.h"

#include "nodeagent/host/host.h"

#define RECORD_PATH "%s/run/%s/" POD_AGE_FILE
#define RECORD_BYTES_MAX 1024

/* A startTime in the future, or before the pod's creation, was taken from a wrong clock. */
static int64_t age_by_status_ms(const struct pod *p, int64_t wall_ms)
{
    int64_t started_us, created_us;
    if (time_parse(json_string_at(p->tree, "status.startTime"), &started_us) != 0)
        return 0;
    if (time_parse(json_string_at(p->tree, "metadata.creationTimestamp"), &created_us) == 0)
        started_us = MAX(started_us, created_us);
    return MAX(wall_ms - started_us / 1000, (int64_t)0);
}

int64_t pod_age_since_ms(const struct pod *p, const char *root, const char *boot_id, struct clock *clock)
{
    const int64_t now_ms = (int64_t)clock_monotonic_ms(clock);
    int64_t since_ms = now_ms - age_by_status_ms(p, clock_wall_ms(clock));
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *record = NULL;
    SCOPED_TEXT char *path = mem_printf(RECORD_PATH, root, p->uid);
    if (host_json_read(path, RECORD_BYTES_MAX, d, &record, NULL) == 0 &&
        slice_is(json_string_at(record, "boot"), boot_id))
        since_ms = json_int_at(record, "sinceMs", since_ms);
    return MIN(since_ms, now_ms);
}

void pod_age_record(const struct pod *p, const char *root, const char *boot_id, int64_t since_ms)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *record = json_new_object(d);
    SCOPED_TEXT char *path = mem_printf(RECORD_PATH, root, p->uid);
    json_set_str(d, record, "boot", boot_id);
    json_set_int(d, record, "sinceMs", since_ms);
    (void)host_json_write(path, record, 0640, NULL); /* without it, the next agent uses startTime */
}
