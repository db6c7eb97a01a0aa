/* The command lines of a cluster's processes, and the files that describe it to clients. Pure. */
#ifndef TOOLS_KEELSON_SETTINGS_PLAN_H
#define TOOLS_KEELSON_SETTINGS_PLAN_H

#include "common/base.h"
#include "common/buf.h"
#include "common/encoding/base64.h"
#include "tools/keelson/model/cluster.h"

#define KEELSON_PROCESSES_MAX 5 /* per member */
#define KEELSON_ARGS_MAX 256
#define KEELSON_VARIABLES_MAX 24
#define KEELSON_SMALL_STORE "--segment-bytes 1m --space-floor 16m" /* arguments of a store whose files are in memory */

struct process_plan {
    const char *name; /* "apiserver" */
    char *argv[KEELSON_ARGS_MAX];
    size_t argc;
    char *variables[KEELSON_VARIABLES_MAX]; /* NAME=VALUE, added to its environment */
    size_t variable_count;
};

/* Returns a member's processes in start order. Release each with plan_release. */
size_t plan_processes(const struct cluster *c, const struct member *m, struct process_plan ret[KEELSON_PROCESSES_MAX]);
void plan_release(struct process_plan *p);

/* Visits the names of the same processes. It owns no memory. */
struct process_iterator {
    const struct member *member;
    const char *name;

    const struct cluster *c; /* private from here on */
    const struct member *next_member, *end;
    const char *names[KEELSON_PROCESSES_MAX];
    size_t at, count;
};

struct process_iterator plan_iterate(const struct cluster *c, const struct member *m); /* NULL: of all members */
bool plan_next(struct process_iterator *i);

/* Returns a master's processes, whether `keelson` or a node agent runs them. */
size_t plan_master(const struct cluster *c, const struct member *m, struct process_plan ret[KEELSON_PROCESSES_MAX]);
/* Appends the apiserver's arguments for encryption at rest, or for the audit log, as a list. */
void plan_encryption_arguments(const struct cluster *c, struct buf *out);
void plan_audit_arguments(const struct cluster *c, struct buf *out);

struct kubeconfig {
    const char *endpoint, *user; /* endpoint: HOST:PORT */
    struct slice ca, certificate, key;
};
void plan_kubeconfig(const struct kubeconfig *k, struct buf *out);

void plan_ca_line(struct slice ca, struct buf *out); /* appends the CA's line of a kubeconfig */
void plan_rsctl_env(const struct cluster *c, struct buf *out);

/* --- cluster_json.c --- */

void plan_print(const struct cluster *c, struct buf *out);
/* ERR_CORRUPT names the line, the key and the allowed values. */
int plan_parse(struct slice text, struct cluster *c, struct err *reterr);
/* Appends a line for each key that has no effect, because it is unknown or has the wrong type. */
void plan_warnings(struct slice text, struct buf *out);

#endif
