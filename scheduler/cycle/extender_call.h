/* One call to an extender, as k8s.io/kube-scheduler/extender/v1 defines it: a POST of JSON to a verb, with a JSON
 * response. */
#ifndef SCHEDULER_CYCLE_EXTENDER_CALL_H
#define SCHEDULER_CYCLE_EXTENDER_CALL_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/encoding/json.h"

struct extender;

/* The caller embeds it and fills `body` before the start. It owns the memory again when `done` is called.
 * extender_call_release frees the contents. */
struct extender_call {
    struct http_call http; /* http_call_cancel ends it early */
    struct http_header header;
    char *url;
    struct buf body;
    /* Called once, never inside the start. `answer` is borrowed. If status is not 0, it is NULL and `why` has the
     * reason. A response that is not JSON, or that reports an error, is a failure too. */
    void (*done)(struct extender_call *c, int status, const struct json *answer, const struct err *why);
};

void extender_call_start(struct env *env, struct extender_call *c, const struct extender *e, const char *verb);
void extender_call_release(struct extender_call *c);

/* Finds a member in either case, as Kubernetes does: extenders in Go write "NodeNames", others "nodenames". NULL if
 * absent. */
const struct json *extender_member(const struct json *object, const char *name);

#endif
