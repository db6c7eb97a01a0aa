/* Records how a pod has ended; see pod_outcome.h. */
#include "common/base.h"
#include "nodeagent/worker/pod_outcome.h"

#include <stdio.h>

#include "common/kube/fields.h"
#include "nodeagent/host/finished_pod.h"
#include "nodeagent/host/host.h"
#include "nodeagent/worker/pod_age.h"
#include "nodeagent/worker/pod_recall.h"
#include "nodeagent/worker/pod_status.h"

#define RECORD_BYTES_MAX (4 * 1024 * 1024)
#define CAUSE_LOST "The node stopped the pod, and could not record the cause. Its disk may have been full."

static char *path_of(const struct pod *p, const char *root, const char *name, struct arena *arena)
{
    return arena_printf(arena, "%s/run/%s/%s", root, p->uid, name);
}

static struct json *record_build(const struct pod_observed *o, const struct json *status, struct json_doc *d)
{
    struct json *record = json_new_object(d);
    if (o->expired) {
        json_set_str(d, record, "reason", o->evicted[0] != '\0' ? o->evicted_reason : "DeadlineExceeded");
        json_set_str(d, record, "message", o->evicted);
        json_set_int(d, record, "graceMs", o->expired_grace_ms);
        json_set_bool(d, record, "overOwnLimit", o->is_over_own_limit);
    }

    if (status != NULL)
        json_set(d, record, "status", json_copy(d, status));
    return record;
}

int pod_outcome_record(const struct pod *p, const struct pod_observed *o, const struct json *status, const char *root,
                       struct err *reterr)
{
    struct arena arena = {0};
    struct host_stat st;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const char *path = path_of(p, root, HOST_OUTCOME, &arena);
    ASSERT(pod_is_over(p, o));

    const int rv = host_json_write(path, record_build(o, status, d), 0640, reterr);
    if (rv < 0 && host_stat(path, &st) == ERR_NOT_FOUND) /* a rename needs no space, and the age no longer matters */
        (void)host_rename(path_of(p, root, POD_AGE_FILE, &arena), path, NULL);

    arena_clear(&arena);
    return rv == ERR_NOT_FOUND ? 0 : rv;
}

static void recall_cause(const struct json *record, struct pod_observed *o)
{
    static const char *const reasons[] = {"Terminated", "NodeShutdown", POD_STATUS_PREEMPTING, POD_STATUS_ATTACH_LIMIT,
                                          POD_STATUS_NO_DEVICES};
    const struct slice reason = json_string_at(record, "reason"), message = json_string_at(record, "message");

    o->evicted_reason = POD_STATUS_EVICTED;
    for (size_t i = 0; i < ARRAY_LEN(reasons); i++)
        if (slice_is(reason, reasons[i]))
            o->evicted_reason = reasons[i];

    o->expired = true;
    o->expired_grace_ms = json_int_at(record, "graceMs", 0);
    o->is_over_own_limit = json_bool_at(record, "overOwnLimit", false);
    if (reason.size == 0 || message.size > 0) /* a deadline has no message */
        (void)snprintf(o->evicted, sizeof o->evicted, "%s", message.size > 0 ? message.data : CAUSE_LOST);
}

void pod_outcome_recall(const struct pod *p, struct pod_observed *o, const char *root, int64_t wall_ms)
{
    struct arena arena = {0};
    struct host_stat st;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *record = NULL;
    const char *path = path_of(p, root, HOST_OUTCOME, &arena);

    const bool exists = host_stat(path, &st) == 0;
    if (exists && host_json_read(path, RECORD_BYTES_MAX, d, &record, NULL) < 0)
        record = NULL;

    const struct json *status = json_get(record, "status");
    if (status != NULL)
        pod_recall_finished(p, status, o, wall_ms);
    else
        pod_recall(p, o, wall_ms);

    if (json_get(record, "reason") != NULL || (exists && !p->is_static && !pod_is_over(p, o)))
        recall_cause(record, o);

    o->cleaned = status != NULL && host_stat(path_of(p, root, HOST_SANDBOX, &arena), &st) == ERR_NOT_FOUND;
    if (o->cleaned)
        o->sandbox = POD_SANDBOX_NONE;

    arena_clear(&arena);
}
