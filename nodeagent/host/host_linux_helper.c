/* Dispatches the helper processes, which do slow work such as walking users' files outside the agent's event loop.
 * host.h documents their arguments. Each prints an error as one line to standard error. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/process/oom_score.h"
#include "nodeagent/host/descriptors.h"
#include "nodeagent/host/finished_pod.h"
#include "nodeagent/host/host_expose.h"
#include "nodeagent/host/host_ports.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/host/logs.h"
#include "nodeagent/host/netns_mounts.h"
#include "nodeagent/host/slices.h"
#include "nodeagent/host/trial.h"

static int complain(const struct err *err)
{
    (void)fprintf(stderr, "%s\n", err->message);
    return 1;
}

/* --- remove --- */

/* A name that stays does not hold up its pod. The next agent sweeps it. */
static void netns_name_remove(const char *path)
{
    struct err err;
    if (host_netns_remove(path, &err) < 0)
        (void)complain(&err);
}

/* What stays below HOST_KUBELET is only reported, because it must not hold up the pod's deletion. */
static void exposed_remove(char *const *argv, bool keeps_empty_dirs)
{
    struct err err;
    const int rv = strcmp(argv[0], "--withdraw") == 0 ? host_expose_withdraw(argv[1], argv[2], keeps_empty_dirs, &err)
                                                      : host_expose_remove(argv[1], argv[2], &err);
    if (rv < 0)
        (void)complain(&err);
}

/* An empty slice that stays does not hold up its pod. */
static void cgroup_remove(const char *path)
{
    struct err err;
    if (host_is_slice(path) && host_slice_stop(path, &err) < 0)
        (void)complain(&err);
    host_cgroup_remove(path);
}

/* Also its rotated files, however many were configured when they were written. */
static int log_remove(const char *path, struct err *reterr)
{
    int rv = host_remove_tree(path, reterr);
    for (int i = 1; rv == 0 && i < LOGS_FILES_MAX; i++) {
        SCOPED_TEXT char *rotated = mem_printf("%s.%d", path, i);
        rv = host_remove_tree(rotated, reterr);
    }
    return rv;
}

static int remove_main(int argc, char **argv)
{
    struct err err;
    int status = 0;
    const bool keeps_empty_dirs = argc > 1 && strcmp(argv[1], HOST_KEEP_EMPTY_DIRS) == 0;
    for (int i = keeps_empty_dirs ? 2 : 1; i < argc; i++) {
        int rv = 0;
        if (strcmp(argv[i], "--cgroup") == 0 && i + 1 < argc) {
            cgroup_remove(argv[++i]);
        } else if (strcmp(argv[i], "--netns") == 0 && i + 1 < argc) {
            netns_name_remove(argv[++i]);
        } else if (strcmp(argv[i], "--log") == 0 && i + 1 < argc) {
            rv = log_remove(argv[++i], &err);
        } else if (strcmp(argv[i], "--unmount") == 0 && i + 1 < argc) {
            rv = host_unmount_below(argv[++i], &err);
        } else if ((strcmp(argv[i], "--withdraw") == 0 || strcmp(argv[i], "--kubelet-pod") == 0) && i + 2 < argc) {
            exposed_remove(argv + i, keeps_empty_dirs);
            i += 2;
        } else {
            rv = host_remove_tree(argv[i], &err);
        }
        if (rv < 0)
            status = complain(&err);
    }
    return status;
}

/* --- stage --- */

/* Prepares the mounts that a shim would, but in the agent's mount namespace, where a CRI runtime looks for them. */
static int stage_main(int argc, char **argv)
{
    struct err err;
    if (argc != 2)
        return 2;
    const int mounts = host_machine_mounts(&err);
    int rv = mounts < 0 ? mounts : host_memory_volumes_mount(argv[1], &err);
    if (rv == 0)
        rv = host_subpaths_mount(argv[1], mounts, mounts, &err);
    if (rv == 0)
        return 0;
    (void)complain(&err);
    return rv == ERR_INVALID ? HOST_HELPER_INVALID : 1;
}

/* verify PATH SHA256: the agent of 1.2.0 runs it for each download, until an upgrade has restarted that agent. */
static int verify_main(int argc, char **argv) { return argc != 3 ? 2 : !host_blob_matches(argv[1], argv[2]); }

/* --- helpers that exit with the agent --- */

/* A restarted agent repeats unfinished work, so the old helper must not keep running. */
static void end_with_parent(void) { (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0); }

static int with_agent_main(int argc, char **argv)
{
    if (argc < 2)
        return 2;
    end_with_parent();
    oom_score_unprotect(); /* an image decides how much memory its pull takes */
    (void)execvp(argv[1], argv + 1);
    (void)fprintf(stderr, "cannot run %s: %s\n", argv[1], strerror(errno));
    return 127;
}

/* responds PATH: exits once the file system there has responded, even with an error. It asks through a copy of the
 * mount, because a call that is blocked would keep the mount itself from being unmounted. */
static int responds_main(int argc, char **argv)
{
    struct statx st;
    if (argc != 2)
        return 2;

    const int copy = open_tree(AT_FDCWD, argv[1], OPEN_TREE_CLONE | AT_NO_AUTOMOUNT);
    if (copy >= 0)
        (void)statx(copy, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &st);
    return 0;
}

/* --- await --- */

static int exit_code_of(pid_t pid)
{
    int status = 0;
    if (waitpid(pid, &status, 0) != pid)
        return 1;
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* As a subreaper, this becomes the parent of the process that the program leaves behind. */
static int await_main(int argc, char **argv)
{
    struct buf text = {0};
    struct err err;
    pid_t pid;
    if (argc < 3)
        return 2;
    const int failure = prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0
                            ? errno
                            : posix_spawnp(&pid, argv[2], NULL, NULL, argv + 2, environ);
    if (failure != 0) {
        (void)fprintf(stderr, "cannot run %s: %s\n", argv[2], strerror(failure));
        return 127;
    }
    const int code = exit_code_of(pid);
    if (code != 0)
        return code;
    if (host_read_file(argv[1], 0, 32, &text, &err) < 0)
        return complain(&err);
    pid = text.size == 0 ? 0 : (pid_t)strtol(text.data, NULL, 10);
    buf_release(&text);
    return pid > 0 ? exit_code_of(pid) : 1;
}

int host_helper_main(int argc, char **argv)
{
    static const struct {
        const char *name;
        int (*main)(int argc, char **argv);
    } helpers[] = {
        {"shim", host_shim_main},
        {"remove", remove_main},
        {"clean", host_clean_main},
        {"trim-logs", host_trim_logs_main},
        {"unpack", host_unpack_main},
        {"verify", verify_main},
        {"sync-layers", host_sync_layers_main},
        {"mount", host_mount_main},
        {"forward", host_forward_main},
        {"reclaim", host_reclaim_main},
        {"own", host_own_main},
        {"mounts-of", host_mounts_main},
        {"descriptors", host_descriptors_main},
        {"measure", host_measure_main},
        {"inhibit", host_inhibit_main},
        {"stage", stage_main},
        {"with-agent", with_agent_main},
        {"leave", host_leave_main},
        {"disk", host_disk_main},
        {"exec", host_exec_main},
        {"await", await_main},
        {"system-log", host_system_log_main},
        {"grow", host_grow_main},
        {"cdi", host_cdi_main},
        {"snapshot", host_snapshot_main},
        {"expose", host_expose_main},
        {HOST_PORTS_COMMAND, host_ports_main},
        {"slices", host_slices_main},
        {"guard", host_guard_main},
        {"inspect", host_inspect_main},
        {"responds", responds_main},
        {"trial", host_trial_main},
        {"volumes", host_volumes_main},
    };
    for (size_t i = 0; i < ARRAY_LEN(helpers) && argc > 1; i++)
        if (strcmp(argv[1], helpers[i].name) == 0)
            return helpers[i].main(argc - 1, argv + 1);
    return -1;
}
