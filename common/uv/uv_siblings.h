/* Runs a server as several processes that live and die together. The first process is the one that the supervisor
 * knows. It stops the others, and they are killed if it dies. */
#ifndef COMMON_UV_UV_SIBLINGS_H
#define COMMON_UV_UV_SIBLINGS_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/err.h"

#define UV_SIBLINGS_MAX 16 /* processes, including the first */

struct uv_env;

/* Zero-initialized is a process without siblings. */
struct uv_siblings {
    size_t number;  /* index of this process; 0: the first */
    size_t running; /* in the first: how many of the others have not exited */
    bool failed;    /* one exited with an error, or before uv_siblings_stop */
    /* Private. */
    bool stopping;
    struct env *env;
    struct proc_watch others[UV_SIBLINGS_MAX - 1]; /* pid 0: none */
    struct timer alive;
    void (*on_exit)(void *arg);
    void *arg;
};

/* Returns in each of `count` processes. Call it before any thread or event loop exists. */
int uv_siblings_fork(struct uv_siblings *s, size_t count, struct err *reterr);
/* The first process gets `on_exit` whenever another has exited. Any other exits if its loop is stuck for a minute,
 * because no supervisor watches it. */
void uv_siblings_start(struct uv_siblings *s, struct uv_env *uv, void (*on_exit)(void *arg), void *arg);
void uv_siblings_stop(struct uv_siblings *s); /* the first sends SIGTERM to the others */

#endif
