/* One run of keelson undo, from its flags to its exit code. cmd/undo.c and the simulated cluster call it. */
#ifndef TOOLS_KEELSON_UNDO_UNDO_H
#define TOOLS_KEELSON_UNDO_UNDO_H

#include "common/base.h"

#include <stdio.h>

#include "tools/keelson/api/api.h"

#define UNDO_EXIT_DIFFERENCES 3

struct undo_options {
    const char *kind, *name;                      /* NULL: no object is named */
    const char *namespace, *user, *since, *until; /* each may be NULL */
    const char *default_namespace, *server;
    const char *kubeconfig, *context, *directory; /* as given, for the commands that it prints; each may be NULL */
    int64_t revision;                             /* 0: none */
    unsigned wait_ms;
    bool yes, dry_run, force, delete_data;
    FILE *in, *out, *errors;
};

/* 0: the objects are as before, which has been verified. 1: something has failed. */
int undo_run(struct api *api, const struct undo_options *o);

#endif
