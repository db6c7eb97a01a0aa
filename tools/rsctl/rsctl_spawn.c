/* Starts the user's command for `rsctl lock` and `rsctl watch`. */
#include "common/base.h"
#include "common/uv/uv_env.h"
#include "tools/rsctl/rsctl.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <unistd.h>

static bool is_set_in(char *const *variables, const char *variable)
{
    for (; *variables != NULL; variables++)
        if (strncmp(*variables, variable, strcspn(variable, "=") + 1) == 0)
            return true;
    return false;
}

static char **environment(struct arena *a, char *const *variables)
{
    size_t n = 0, inherited = 0;
    while (variables[n] != NULL)
        n++;
    while (environ[inherited] != NULL)
        inherited++;
    char **out = arena_alloc(a, (n + inherited + 1) * sizeof out[0]);
    memcpy(out, variables, n * sizeof out[0]);
    for (size_t i = 0; i < inherited; i++)
        if (!is_set_in(variables, environ[i]))
            out[n++] = environ[i];
    return out;
}

int rsctl_spawn(struct rsctl *r, const char *const *words, size_t n, char *const *variables, pid_t *ret_pid)
{
    posix_spawnattr_t attributes;
    struct arena a = {0};
    sigset_t defaults;
    char **argv = arena_alloc(&a, (n + 1) * sizeof argv[0]);
    memcpy(argv, words, n * sizeof argv[0]);
    if (r->env->proc.ops == NULL)
        uv_env_add_proc(r->uv);
    sigemptyset(&defaults);
    sigaddset(&defaults, SIGPIPE); /* which this process ignores */
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &defaults);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    const int failure = posix_spawnp(ret_pid, argv[0], NULL, &attributes, argv, environment(&a, variables));
    posix_spawnattr_destroy(&attributes);
    arena_clear(&a);
    if (failure == 0)
        return RSCTL_OK;
    rsctl_note("cannot start %s: %s", words[0], strerror(failure));
    return failure == ENOENT ? 127 : 126;
}

bool rsctl_is_program(const char *name)
{
    const char *path = getenv("PATH");
    struct arena a = {0};
    bool found = false;
    if (name[0] == '\0' || strchr(name, '/') != NULL)
        return access(name, X_OK) == 0;
    for (struct slice rest = slice_str(path == NULL ? "/bin:/usr/bin" : path); rest.size > 0 && !found;) {
        const struct slice directory = slice_cut(&rest, ':');
        found =
            access(arena_printf(&a, "%.*s%s%s", SLICE_ARGS(directory), directory.size > 0 ? "/" : "", name), X_OK) == 0;
    }
    arena_clear(&a);
    return found;
}
