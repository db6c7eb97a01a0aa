/* What containers and agents left on disk: how an attempt ended, and which pods an earlier agent had. */
#ifndef NODEAGENT_RUNTIME_RUNTIME_LEFT_H
#define NODEAGENT_RUNTIME_RUNTIME_LEFT_H

#include "common/base.h"
#include "common/env/env.h"
#include "nodeagent/runtime/runtime.h"

/* False where an attempt's folder has no exit; else with its last words. */
bool runtime_left_exit(const char *folder, struct runtime_exit *ret);
int runtime_left_exit_write(const char *folder, const struct runtime_exit *exit, struct err *reterr);

/* The user of the attempt in `folder`, as runtime_call has it. */
void runtime_left_user(const char *folder, char ret[RUNTIME_USER_MAX]);

/* The number in FOLDER/NAME; 0: none there. */
int64_t runtime_left_number(const char *folder, const char *name);

struct runtime_left_options {
    struct env *env;
    const char *root;
    const char *program; /* in whose name ids are told */
    /* Does it run? It is watched from then on. `f` has no exit yet, `container` NULL: the sandbox. */
    bool (*adopt)(void *arg, const struct runtime_found *f, const char *id, const char *folder);
    void *adopt_arg;
    void (*found)(void *arg, const struct runtime_found *f); /* as of runtime_recover */
    void *found_arg;
};
int runtime_left_find(const struct runtime_left_options *o, struct err *reterr);

#endif
