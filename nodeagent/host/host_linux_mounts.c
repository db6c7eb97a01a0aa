/* The node's mount namespace, which the agent joins at startup; see host.h. It is separate from the host's, so
 * that no pod's mount remains after the node is removed. An idle holder process keeps it alive, so that CSI mounts
 * survive a restart of the agent.
 *
 *   agent ─ joins ─▶ holder's namespace ◀─ shares /var/lib/kubelet ─ CSI drivers' containers
 *                            └─ slaves: the shims of pods */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"
#include "nodeagent/host/host_volumes.h"
#include "nodeagent/host/backing_disk.h"
#include "nodeagent/host/mountinfo.h"

#define MOUNTS_BYTES_MAX (16 * 1024 * 1024)
#define HOLDER "mounts-of" /* the holder's first argument, which identifies it */

/* Detects systemd-shutdown, which sends TERM to the remaining processes and waits 90 s for them. */
static bool machine_ends(void)
{
    SCOPED(buf_release) struct buf name = {0};
    return host_read_file("/proc/1/comm", 0, 32, &name, NULL) == 0 &&
           slice_has_prefix(buf_slice(&name), slice_str("systemd-shutdow"));
}

/* `nodeagent mounts-of ROOT` */
int host_mounts_main(int argc, char **argv)
{
    sigset_t all;
    (void)argc;
    (void)argv;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, NULL); /* it exits only on KILL or at shutdown */
    while (sigwaitinfo(&all, NULL) != SIGTERM || !machine_ends())
        ;
    return 0;
}

static int holder_find(const char *file, const char *root)
{
    SCOPED(buf_release) struct buf text = {0};
    int pid = host_read_file(file, 0, 32, &text, NULL) == 0 && text.size > 0 ? (int)strtol(text.data, NULL, 10) : 0;
    SCOPED_TEXT char *argument = pid > 0 ? host_process_argument(pid, HOLDER) : NULL;
    bool is_ours = argument != NULL && strcmp(argument, root) == 0;
    return is_ours ? pid : 0;
}

char *host_mounts_run_directory(const char *root)
{
    SCOPED_TEXT char *file = mem_printf("%s/mounts.pid", root);
    char *inside = mem_printf("/proc/%d/root%s/run", holder_find(file, root), root);
    if (access(inside, F_OK) == 0)
        return inside;

    mem_free(inside);
    return mem_printf("%s/run", root);
}

static int holder_start(const char *file, const char *root, struct err *reterr)
{
    char self[PATH_MAX], text[32];
    int rv = host_self_program(self, sizeof self, reterr);
    if (rv < 0)
        return rv;
    pid_t pid = fork();
    if (pid == 0) {
        int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
        for (int fd = 0; fd < 3 && null_fd >= 0; fd++)
            (void)dup2(null_fd, fd);
        (void)setsid();
        if (chdir("/") == 0)
            (void)execl(self, self, HOLDER, root, NULL);
        _exit(127);
    }
    if (pid < 0)
        return err_set_errno(reterr, errno, "start the process that holds the node's mount namespace");
    (void)snprintf(text, sizeof text, "%d", (int)pid);
    (void)host_remove_empty(file, NULL); /* on a full disk, the new file needs the block of the stale one */
    return host_write_file(file, slice_str(text), 0644, reterr);
}

/* "/a\\040b" → "/a b": mountinfo escapes spaces in octal. */
static void unescape(char *path)
{
    char *to = path;
    for (const char *at = path; *at != '\0'; to++) {
        const bool coded = at[0] == '\\' && at[1] >= '0' && at[1] <= '3' && at[2] != '\0' && at[3] != '\0';
        const int byte = coded ? (at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0') : *at;
        *to = (char)byte;
        at += coded ? 4 : 1;
    }
    *to = '\0';
}

/* Returns the mount point in a line of mountinfo. The caller frees it. */
static char *target_of(struct slice line)
{
    for (int i = 0; i < 4; i++) /* "36 35 98:0 / /mnt …" */
        (void)slice_cut(&line, ' ');
    char *target = mem_slice_dup(slice_cut(&line, ' '));
    unescape(target);
    return target;
}

static bool is_within(const char *inner, const char *outer)
{
    const size_t size = strlen(outer);
    return strncmp(inner, outer, size) == 0 && (inner[size] == '/' || inner[size] == '\0');
}

void host_mounts_above(const char *path, struct buf *out)
{
    SCOPED(buf_release) struct buf text = {0};
    (void)host_read_file("/proc/self/mountinfo", 0, MOUNTS_BYTES_MAX, &text, NULL); /* then there are none */
    for (struct slice rest = buf_slice(&text); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        SCOPED_TEXT char *target = target_of(line);
        if (is_within(path, target))
            buf_printf(out, " %ld", strtol(line.data, NULL, 10));
    }
}

/* mountinfo has no symbolic links, but the node's directory may be behind one. The caller frees the result. */
static char *with_real_parent(const char *path)
{
    char real[PATH_MAX];
    const char *name = strrchr(path, '/');
    SCOPED_TEXT char *parent = mem_slice_dup(slice_of(path, name == NULL ? 0 : (size_t)(name - path)));
    return realpath(parent, real) == NULL ? mem_strdup(path) : mem_printf("%s%s", real, name);
}

/* Whether no other of the `targets`, each of which ends with a NUL, is above it. */
static bool is_outermost(const char *target, struct slice targets)
{
    for (const char *other = targets.data; other < targets.data + targets.size; other += strlen(other) + 1)
        if (is_within(target, other) && strcmp(target, other) != 0)
            return false;
    return true;
}

/* An inner mount point may be a directory of the host, so only the outermost ones are removed. */
int host_unmount_below(const char *given, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0}, targets = {0};
    SCOPED_TEXT char *path = with_real_parent(given);
    const bool only_below = slice_has_suffix(slice_str(path), SLICE("/"));
    int rv = host_read_file("/proc/self/mountinfo", 0, MOUNTS_BYTES_MAX, &text, reterr);
    if (rv == 0 && text.size >= MOUNTS_BYTES_MAX)
        rv = err_set(reterr, ERR_UNAVAILABLE, "the node has too many mounts to find those of %s", path);

    for (struct slice rest = buf_slice(&text); rv == 0 && rest.size > 0;) {
        SCOPED_TEXT char *target = target_of(slice_cut(&rest, '\n'));
        if (only_below ? slice_has_prefix(slice_str(target), slice_str(path)) : is_within(target, path))
            buf_append_slice(&targets, slice_of(target, strlen(target) + 1));
    }

    for (size_t at = 0; rv == 0 && at < targets.size; at += strlen(targets.data + at) + 1)
        if (is_outermost(targets.data + at, buf_slice(&targets)))
            rv = host_detach(targets.data + at, reterr);

    return rv;
}

static int join(int pid, struct err *reterr)
{
    char *here = getcwd(NULL, 0);
    int rv = host_memory_join(pid, reterr);
    if (rv == 0 && here != NULL && chdir(here) != 0)
        rv = err_set_errno(reterr, errno, "enter %s", here);
    free(here);
    return rv;
}

/* Unlike the node's other mounts, HOST_KUBELET stays a peer of the host's. So a driver that enters the host's mount
 * namespace also sees what is mounted there. */
static int private_mounts_on_machine(const char *root, struct err *reterr)
{
    int rv = host_directories_kubelet(root, true, reterr);
    if (rv < 0)
        return rv;
    const int tree = open_tree(AT_FDCWD, HOST_KUBELET, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_RECURSIVE);
    if (tree < 0)
        return err_set_errno(reterr, errno, "clone the mounts at %s", HOST_KUBELET);
    rv = host_private_mounts(reterr);
    if (rv == 0 && move_mount(tree, "", AT_FDCWD, HOST_KUBELET, MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_SYMLINKS) != 0)
        rv = err_set_errno(reterr, errno, "mount %s", HOST_KUBELET);
    (void)close(tree);
    return rv;
}

static int private_mounts_beside_others(const char *root, struct err *reterr)
{
    const int rv = host_private_mounts(reterr);
    return rv < 0 ? rv : host_directories_kubelet(root, false, reterr);
}

/* Whether the node is alone on its host. Nodes that share a host have their own network namespaces. */
static bool has_machine(void) { return host_namespace_is_machines("net"); }

/* The descriptor stays open for as long as the agent runs. */
static int host_namespace_export(struct err *reterr)
{
    char path[64];
    const int fd = host_machine_mounts(reterr);
    if (fd < 0)
        return fd;

    (void)snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)getpid(), fd);
    return setenv(HOST_MOUNTS_VARIABLE, path, 1) == 0 ? 0 : err_set_errno(reterr, errno, "set a variable");
}

int host_mounts_enter(const char *root, struct err *reterr)
{
    SCOPED_TEXT char *file = mem_printf("%s/mounts.pid", root);
    const int pid = holder_find(file, root);
    int rv = host_namespace_export(reterr);
    if (rv == 0 && has_machine())
        rv = host_directories_logs(root, true, reterr);
    if (rv == 0 && pid > 0)
        rv = join(pid, reterr);
    else if (rv == 0)
        rv = has_machine() ? private_mounts_on_machine(root, reterr) : private_mounts_beside_others(root, reterr);
    if (rv == 0) /* the host's mounts may not propagate to the node's */
        rv = host_directories_logs(root, has_machine(), reterr);
    if (rv == 0 && pid == 0)
        rv = host_backing_disk_mount(root, reterr);
    if (rv == 0 && pid == 0)
        rv = holder_start(file, root, reterr);
    return rv;
}

int host_mounts_share(const char *root, struct err *reterr)
{
    const bool on_machine =
        has_machine() || host_namespace_is_machines("mnt"); /* the host's /var/log is never covered */
    const int rv = host_directories_kubelet(root, on_machine, reterr);
    return rv < 0 ? rv : host_directories_logs(root, on_machine, reterr);
}
