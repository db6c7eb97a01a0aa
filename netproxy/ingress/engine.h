/* The HAProxy that runs: one that starts takes over the sockets of the one before, which ends once its requests are
 * answered, so that no connection is refused or cut. What is asked for is done one after the other. */
#ifndef NETPROXY_INGRESS_ENGINE_H
#define NETPROXY_INGRESS_ENGINE_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/map.h"

struct engine;

struct engine_options {
    struct env *env;       /* with disk: the folder, where nobody else writes */
    struct disk durable;   /* the same directory, with synced writes */
    const char *program;   /* "/usr/sbin/haproxy" */
    const char *hidden;    /* a file that HAProxy must not read (confined.h); NULL: it is not confined */
    const char *user;      /* the one that the main file names; NULL: none */
    const char *folder;    /* absolute; of the configuration and its socket */
    const char *main_file; /* its name there; borrowed until it is closed */
    const char *socket;
    /* What was asked for is done, or has failed: then what ran before still runs, or was started again from its files.
     * ERR_INVALID: HAProxy refused the files. Never inside the call. */
    void (*done)(void *arg, int status, const struct err *why);
    void (*resumed)(void *arg, const struct err *why); /* the end of engine_resume; `why` NULL: HAProxy runs */
    void (*died)(void *arg);                           /* it ended by itself, and nothing is under way */
    void *arg;
};

struct engine *engine_new(const struct engine_options *o);
bool engine_busy(const struct engine *e);
/* Watches the HAProxy that runs, or starts one with the last good files, which may be those of an earlier engine. Does
 * nothing if it is busy, watches one already, or has no such files. */
void engine_resume(struct engine *e);
/* Starts with these files: name → struct buf *, taken as a whole. Others in the folder are removed after it. Not while
 * busy. */
void engine_load(struct engine *e, struct map *files);
/* The same, but HAProxy only checks them. */
void engine_check(struct engine *e, struct map *files);
/* Has what runs begun with this very text of a file? */
bool engine_has(const struct engine *e, const char *name, struct slice text);
/* Lines of commands for the process that runs, each of which `accepted` must find good. `main_text` is the main
 * file that has their effect at a restart. Not while busy. */
void engine_tell(struct engine *e, struct slice lines, struct slice main_text, bool (*accepted)(struct slice answer));
/* HAProxy goes on: the next engine takes over. */
void engine_close(struct engine *e, void (*closed)(void *arg), void *arg);

#endif
