/* Shared by the rsctl commands that use etcd's API, against etcd or our store, or that read etcd's files. */
#ifndef TOOLS_RSCTL_ETCD_H
#define TOOLS_RSCTL_ETCD_H

#include "raftstore/log/state_import.h"
#include "raftstore/raftstore.h"
#include "tools/rsctl/rsctl.h"
#include "tools/rsctl/rsctl_kubernetes.h"

/* A progress counter, updated periodically on a terminal. */
struct rsctl_progress {
    struct rsctl *r;
    const char *what; /* "versions read" */
    uint64_t count, told_ms;
    bool terminal, told;
};
void rsctl_progress_begin(struct rsctl_progress *p, struct rsctl *r, const char *what);
void rsctl_progress(struct rsctl_progress *p, uint64_t count);
void rsctl_progress_end(struct rsctl_progress *p);

/* Transforms each imported version. With --kubernetes, it converts objects to the format that our apiservers store. */
struct rsctl_taking {
    struct rsctl *r;
    struct rsctl_progress progress;
    struct conversion conversion;
    bool is_survey; /* refused objects are no error, and nothing is printed */
};
int rsctl_take(struct rsctl_taking *t, struct kv *kv, struct err *reterr); /* 1: skip this version */
void rsctl_taking_end(struct rsctl_taking *t);                             /* prints what was skipped */

/* Reads the etcd snapshot or database `name` in env's directory into `t`, according to the flags. Prints any error,
 * and returns an exit code. */
int rsctl_read_etcdfile(struct rsctl_taking *taking, struct env *env, const char *name, struct state_import *t);

/* Logs in as --user and sets r->token, for the header "token"; NULL without --user. Prints any error, and returns an
 * exit code. */
int rsctl_authenticate(struct rsctl *r);
/* Makes a unary call with an empty request to one endpoint. */
int rsctl_ask_endpoint(struct rsctl *r, const char *address, const char *method, struct buf *response,
                       struct err *reterr);
/* Makes a unary call to the first endpoint that responds, which becomes r->endpoints[0]. Returns 0, or the last endpoint's error. */
int rsctl_ask_etcd(struct rsctl *r, const char *method, struct slice request, struct buf *response, struct err *reterr);
/* Downloads a snapshot to `path`, which exists only if it is complete, synced and verified. Prints any error, and
 * returns an exit code. The source becomes r->endpoints[0]. */
int rsctl_download(struct rsctl *r, const char *path, uint64_t *ret_bytes);

/* rsctl_snapshot.c: creates the data directory of a member that starts with this state; it must not exist. Prints
 * any error, and returns an exit code. */
int rsctl_write_folder(struct raftstore_backup *b, const char *directory, const struct raftstore_options *o,
                       int64_t bump, bool compact);

#endif
