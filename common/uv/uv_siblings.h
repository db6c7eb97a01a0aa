/* Runs a server as several processes that live and die together. The first process is the one that the supervisor
 * knows. It stops the others, and they are killed if it dies. They share the memory of common/siblings.h. */
#ifndef COMMON_UV_UV_SIBLINGS_H
#define COMMON_UV_UV_SIBLINGS_H

#include "common/base.h"
#include "common/cgroup_limits.h"
#include "common/env/env.h"
#include "common/err.h"
#include "common/siblings.h"

struct uv_env;

struct uv_siblings_callbacks {
    void (*on_exit)(void *arg); /* in the first process, whenever another has exited */
    void (*on_wake)(void *arg);
};

/* Zero-initialized is a process without siblings. It must not move. */
struct uv_siblings {
    struct siblings *shared; /* NULL: there is only one process */
    size_t running;          /* in the first: how many of the others have not exited */
    bool failed;             /* one exited with an error, or before uv_siblings_stop */
    /* Private. */
    struct siblings view;
    bool stopping;
    struct env *env;
    struct proc_watch others[SIBLINGS_MAX - 1]; /* pid 0: none */
    int wake_fds[SIBLINGS_MAX];
    struct uv_fd *woken;
    struct timer alive, demand;
    struct uv_env *uv;
    uint64_t sampled_ns, idle_ns; /* the last sample of the loop */
    uint64_t calm_cpu_ms;         /* its CPU time at the last sample that was not busy */
    const struct uv_siblings_callbacks *callbacks;
    void *arg;
};

/* The cores and the memory that this process may use, by its affinity, its cgroups and the machine. */
struct cgroup_limits uv_siblings_resources(void);
/* Returns in each of `count` processes. Call it before any thread or event loop exists. With `on_demand`, the others
 * begin as spares, and one more is woken to serve whenever the first one's loop stays busy. */
int uv_siblings_fork(struct uv_siblings *s, size_t count, bool on_demand, struct err *reterr);
/* A process other than the first exits if its loop is stuck for a minute, because no supervisor watches it. */
void uv_siblings_start(struct uv_siblings *s, struct uv_env *uv, const struct uv_siblings_callbacks *callbacks,
                       void *arg);
void uv_siblings_stop(struct uv_siblings *s);   /* the first sends SIGTERM to the others */
void uv_siblings_ignore(struct uv_siblings *s); /* on_wake is not called any more; required before uv_env_free */

#endif
