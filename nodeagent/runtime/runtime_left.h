/* Recovers state from the node's directory: how a container's attempt exited, and which pods an earlier agent ran.
 * Both runtimes call it. */
#ifndef NODEAGENT_RUNTIME_RUNTIME_LEFT_H
#define NODEAGENT_RUNTIME_RUNTIME_LEFT_H

#include "common/base.h"
#include "common/env/env.h"
#include "nodeagent/runtime/runtime.h"

/* Reads an attempt's exit status and termination message. False: its directory has no exit status. */
bool runtime_left_exit(const char *folder, struct runtime_exit *ret);
int runtime_left_exit_write(const char *folder, const struct runtime_exit *exit, struct err *reterr);

/* Reads the user of the attempt in `folder`, in the format of runtime_call. */
void runtime_left_user(const char *folder, char ret[RUNTIME_USER_MAX]);

/* Reads a number from the file `name` in that directory; 0: it is missing. */
int64_t runtime_left_number(const char *folder, const char *name);

struct runtime_left_options {
    struct env *env;
    const char *root;
    const char *program; /* the runtime's name, the prefix of container IDs */
    /* Returns whether the container is running, and watches it if so. `f` has no exit status yet. Its `container` is
     * NULL for the sandbox. */
    bool (*adopt)(void *arg, const struct runtime_found *f, const char *id, const char *folder);
    void *adopt_arg;
    void (*found)(void *arg, const struct runtime_found *f); /* as in runtime_recover */
    void *found_arg;
};
int runtime_left_find(const struct runtime_left_options *o, struct err *reterr);

#endif
