/* The environment variables that choose a cluster. */
#ifndef TOOLS_KEELSON_CALLER_ENVIRONMENT_H
#define TOOLS_KEELSON_CALLER_ENVIRONMENT_H

#include "common/base.h"

#include <stdlib.h>

#include "common/mem.h"
#include "tools/keelson/caller/cli.h"

/* The directory in DIRECTORY_VARIABLE, which counts like --dir. Without one it is `otherwise`, which may be NULL. */
static inline const char *environment_directory_or(const char *otherwise)
{
    const char *directory = getenv(DIRECTORY_VARIABLE);
    return directory != NULL && directory[0] != '\0' ? directory : otherwise;
}

/* The programs that this process starts from now on use the cluster in `directory`. */
static inline void environment_choose_cluster(const char *directory)
{
    SCOPED_TEXT char *kubeconfig = mem_printf("%s/admin.kubeconfig", directory);
    (void)setenv("KUBECONFIG", kubeconfig, 1);
    (void)setenv(DIRECTORY_VARIABLE, directory, 1);

    /* Many clients prefer these two, which name the cluster that this process itself runs in. */
    (void)unsetenv("KUBERNETES_SERVICE_HOST");
    (void)unsetenv("KUBERNETES_SERVICE_PORT");
}

#endif
