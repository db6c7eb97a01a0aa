/* Finds out whether the built-in runtime can start containers, independently of any pod. It asks for the runtime's
 * version regularly. It also creates a test container (host/trial.h) at the start, after a sandbox has failed, and until
 * a problem ends. agent_runtime.c owns it. */
#ifndef NODEAGENT_NODE_RUNTIME_MONITOR_H
#define NODEAGENT_NODE_RUNTIME_MONITOR_H

#include "common/base.h"
#include "common/env/env.h"

struct runtime_monitor_options {
    struct env *env;
    const char *self, *root, *program, *cgroup_root; /* borrowed until it is freed */
    bool has_default_handler;                        /* pods use another program, so there is no test container */
    void (*checked)(void *arg);                      /* after each check, unless a failure awaits confirmation */
    void *arg;
};

struct runtime_monitor *runtime_monitor_new(const struct runtime_monitor_options *o);
const char *runtime_monitor_version(const struct runtime_monitor *m); /* "crun://1.8.1"; updated in place */

/* These three accept NULL. */
const char *runtime_monitor_problem(const struct runtime_monitor *m); /* why no container starts, or NULL */
void runtime_monitor_suspect(struct runtime_monitor *m);
void runtime_monitor_free(struct runtime_monitor *m);

/* `stopped` may run inside the call. */
void runtime_monitor_stop(struct runtime_monitor *m, void (*stopped)(void *arg));

#endif
