/* One question to an extender, as k8s.io/kube-scheduler/extender/v1 has it: a POST of JSON to a verb, answered by JSON.
 */
#ifndef SCHEDULER_CYCLE_EXTENDER_CALL_H
#define SCHEDULER_CYCLE_EXTENDER_CALL_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/encoding/json.h"

struct extender;

/* Embedded by whoever asks. The memory is his again when `done` is called; `body` is his to fill before the start, and
 * extender_call_release frees what is left. */
struct extender_call {
    struct http_call http; /* http_call_cancel ends it early */
    struct http_header header;
    char *url;
    struct buf body;
    /* Once, never inside the start. `answer` is borrowed; NULL when status is not 0, and `why` says what was wrong:
     * also an answer that is no JSON, or that tells an error by itself. */
    void (*done)(struct extender_call *c, int status, const struct json *answer, const struct err *why);
};

void extender_call_start(struct env *env, struct extender_call *c, const struct extender *e, const char *verb);
void extender_call_release(struct extender_call *c);

/* Extenders in Go write "NodeNames", others also "nodenames": Kubernetes reads either. NULL: there is none. */
const struct json *extender_member(const struct json *object, const char *name);

#endif
