/* Runs HAProxy for ingress.c, one task at a time. A new process takes over the sockets of the previous one, which
 * exits after its last response. So no connection is refused or reset. */
#ifndef NETPROXY_INGRESS_HAPROXY_ENGINE_H
#define NETPROXY_INGRESS_HAPROXY_ENGINE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/map.h"

struct engine;

struct engine_options {
    struct env *env;       /* its disk is the directory, to which only the engine writes */
    struct disk durable;   /* the same directory, with synced writes */
    const char *program;   /* HAProxy, or a script that runs it */
    const char *hidden;    /* a file that HAProxy must not read (confined.h); NULL: it is not confined */
    const char *user;      /* the user in the main file, or NULL */
    const char *directory; /* absolute; holds the configuration and the socket */
    const char *main_file; /* its name in that directory; borrowed until the close */
    const char *socket;
    /* Whether a response without an error shows that the line of an update has had its effect. */
    bool (*confirms)(void *arg, struct slice line, struct slice response);
    /* The task has finished. After a failure the previous HAProxy still runs, or was restarted from its files.
     * ERR_INVALID: HAProxy rejected the files. Never called inside the call. */
    void (*done)(void *arg, int status, const struct err *why);
    void (*resumed)(void *arg, const struct err *why); /* engine_resume has finished; `why` NULL: HAProxy runs */
    void (*died)(void *arg);                           /* HAProxy exited unexpectedly while no task was running */
    void *arg;
};

struct engine *engine_new(const struct engine_options *o);
bool engine_busy(const struct engine *e);
bool engine_serves(const struct engine *e); /* it watches a process, and has its files */
/* Watches the running HAProxy, or starts one with the last good files, which an earlier engine may have stored. Does
 * nothing if it is busy, already watches one, or has no such files. */
void engine_resume(struct engine *e);
/* Starts HAProxy with these files: name → struct buf *. Takes the map. Other files in the directory are removed
 * afterwards. The engine must not be busy. */
void engine_load(struct engine *e, struct map *files);
/* The same, but HAProxy only checks them. */
void engine_check(struct engine *e, struct map *files);
const struct map *engine_files(const struct engine *e); /* those of the running process */
/* Sends command lines to the running process. A line that ends with "<<" has a payload, which an empty line ends.
 * `files` have the same effect, for a restart; it takes the map. If `are_all`, they are written as by a load. Otherwise
 * they only replace the last good files of their names. The engine must not be busy. */
void engine_update(struct engine *e, struct slice lines, struct map *files, bool are_all);
/* HAProxy keeps running, and the next engine adopts it. */
void engine_close(struct engine *e, void (*closed)(void *arg), void *arg);

#endif
