/* Decides how the helper `inspect` (host_volumes.h) checks a volume's path, and judges its result.
 * runtime/runtime_checks.c calls this before a volume is set up, and before each container that uses it. */
#ifndef NODEAGENT_VOLUME_VOLUME_CHECK_H
#define NODEAGENT_VOLUME_VOLUME_CHECK_H

#include "common/base.h"
#include "nodeagent/volume/volumes.h"

#define VOLUME_CHECK_ARGV_MAX 12

struct volume_check {
    struct pod_volume real; /* the result of volumes_resolve */
    bool is_set_up;         /* the check is for a container */
    bool covers_etc;        /* that container has it read-only at /etc */
    const char *path;       /* set by volume_check_arguments */
};

/* Fills `argv` with the whole command, without a final NULL. Returns the number of arguments; 0: it needs no check. */
size_t volume_check_arguments(const struct volumes *v, struct volume_check *c, const char **argv);
/* `found` is the helper's output. It also records that a provisioned directory exists, and that a path is a disk. */
int volume_check_judge(const struct volumes *v, const struct volume_check *c, const struct json *found,
                       struct err *reterr);

#endif
