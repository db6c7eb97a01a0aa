/* The test container; see trial.h. Only its writable layer is on the node's disk. The rest is in a tmpfs, which is the
 * working directory and disappears with this process. */
#include "common/base.h"
#include "nodeagent/host/trial.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "common/encoding/json.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

#define OUTPUT_BYTES_MAX 300
/* More than a runtime needs for an empty container. */
#define RESERVE_DISK_BYTES ((size_t)256 << 10)
#define RESERVE_MEMORY_BYTES ((size_t)16 << 20)
#define RESERVE_PROCESSES 32
#define LAYERS "lowerdir=lower,upperdir=../upper,workdir=../work"

static int directories_make(const char *directory, struct err *reterr)
{
    static const char *const names[] = {"../upper", "../work", "rootfs", "lower/proc", "lower/dev"};
    char *bundle SCOPED_TEXT = mem_printf("%s/bundle", directory);
    int rv = host_mkdirs(bundle, 0700, reterr);
    if (rv == 0 && (mount("trial", bundle, "tmpfs", 0, "mode=700") != 0 || chdir(bundle) != 0))
        return err_set_errno(reterr, errno, "mount a tmpfs at %s", bundle);

    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(names); i++) {
        char *path SCOPED_TEXT = mem_printf("%s/%s", bundle, names[i]);
        rv = host_mkdirs(path, 0755, reterr);
    }
    return rv;
}

/* The runtime checks that the program exists, but never runs it. */
static int bundle_write(const char *cgroup, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    char *absolute SCOPED_TEXT = mem_printf("/%s", cgroup);
    buf_append_str(&text, "{\"ociVersion\":\"1.0.2\",\"root\":{\"path\":\"rootfs\"},"
                          "\"process\":{\"cwd\":\"/\",\"args\":[\"/program\"],\"user\":{\"uid\":0,\"gid\":0}},"
                          "\"mounts\":[{\"destination\":\"/proc\",\"type\":\"proc\",\"source\":\"proc\"},"
                          "{\"destination\":\"/dev\",\"type\":\"tmpfs\",\"source\":\"tmpfs\"}],"
                          "\"linux\":{\"namespaces\":[{\"type\":\"mount\"},{\"type\":\"pid\"},{\"type\":\"ipc\"},"
                          "{\"type\":\"uts\"}],\"cgroupsPath\":");
    json_print_string(slice_str(absolute), &text);
    buf_append_str(&text, "}}");

    const int rv = host_write_file("./config.json", buf_slice(&text), 0600, reterr);
    return rv < 0 ? rv : host_write_file("./lower/program", SLICE("\n"), 0755, reterr);
}

/* Without `volatile`, the unmount would sync the node's whole disk. Linux has that option since 5.10. */
static int root_mount(const char *directory, struct err *reterr)
{
    int rv = mount("overlay", "rootfs", "overlay", 0, LAYERS ",volatile");
    if (rv != 0 && errno == EINVAL)
        rv = mount("overlay", "rootfs", "overlay", 0, LAYERS);
    return rv == 0 ? 0 : err_set_errno(reterr, errno, "mount an overlayfs with its writable layer in %s", directory);
}

/* The container inherits the runtime's streams, so they are a file and not the agent's pipes. */
static void runtime_become(const char *runtime, const char *verb, const char *option)
{
    const char *argv[] = {runtime, "--root", mem_printf("%s/state", getcwd(NULL, 0)), verb, option, "trial", NULL};

    const int fd = open("output", O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    for (int i = 0; i < 3; i++)
        (void)dup2(fd, i);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
    (void)execvp(runtime, (char *const *)argv);
    perror("exec");
    _exit(127);
}

/* ERR_CANCELED: a signal ended the runtime, as the OOM killer's does. */
static int runtime_try(const char *runtime, const char *verb, const char *option, struct err *reterr)
{
    int status = 0;
    const pid_t pid = fork();
    if (pid == 0)
        runtime_become(runtime, verb, option);
    if (pid < 0 || waitpid(pid, &status, 0) != pid)
        return err_set_errno(reterr, errno, "run %s", runtime);
    if (status == 0)
        return 0;

    SCOPED(buf_release) struct buf output = {0};
    (void)host_read_file("output", 0, OUTPUT_BYTES_MAX, &output, NULL); /* it may have printed nothing */
    return err_set(reterr, WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL ? ERR_CANCELED : ERR_IO, "%s %s: %s",
                   runtime, verb, output.size > 0 ? output.data : "no message");
}

static int container_try(const char *directory, const char *runtime, const char *cgroup, struct err *reterr)
{
    int rv = host_private_mounts(reterr);
    if (rv == 0)
        rv = host_cover_hybrid_cgroup(cgroup, reterr);
    if (rv == 0)
        rv = directories_make(directory, reterr);
    if (rv == 0)
        rv = bundle_write(cgroup, reterr);
    if (rv == 0)
        rv = root_mount(directory, reterr);
    if (rv == 0)
        rv = host_cgroup_make(cgroup, reterr);
    if (rv == 0)
        rv = runtime_try(runtime, "create", "--bundle=.", reterr);
    if (rv == 0)
        (void)runtime_try(runtime, "delete", "--force", NULL); /* remains_remove follows */
    return rv;
}

/* The next trial removes what stays. */
static void remains_remove(const char *directory, const char *cgroup)
{
    host_cgroup_kill(cgroup);
    host_cgroup_remove(cgroup);
    (void)host_unmount_below(directory, NULL);
    (void)host_remove_tree(directory, NULL);
}

static bool has_disk_reserve(const char *root)
{
    SCOPED_TEXT char *directory = mem_printf("%s/run/" HOST_TRIAL_DIRECTORY, root);
    SCOPED_TEXT char *path = mem_printf("%s/reserve", directory), *bytes = mem_zalloc(RESERVE_DISK_BYTES);
    int rv = host_mkdirs(directory, 0700, NULL);
    if (rv == 0)
        rv = host_write_file(path, slice_of(bytes, RESERVE_DISK_BYTES), 0600, NULL);
    (void)host_remove_tree(directory, NULL); /* or the next trial does */
    return rv != ERR_NO_SPACE;
}

/* Each child starts the next, so all of them exist at once. */
static bool has_process_reserve(void)
{
    int status = 0;
    for (int depth = 0; depth < RESERVE_PROCESSES; depth++) {
        const pid_t pid = fork();
        const bool has = pid > 0 && waitpid(pid, &status, 0) == pid && status == 0;
        if (pid != 0 && depth == 0)
            return has;
        if (pid != 0)
            _exit(!has);
    }
    _exit(0);
}

/* Strict overcommit refuses the mapping. Any other shortage ends this process by a signal. */
static bool has_memory_reserve(void)
{
    void *memory = mmap(NULL, RESERVE_MEMORY_BYTES, PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED)
        return false;
    explicit_bzero(memory, RESERVE_MEMORY_BYTES);
    return munmap(memory, RESERVE_MEMORY_BYTES) == 0;
}

int host_trial_main(int argc, char **argv)
{
    struct err err;
    if (argc == 2)
        return has_disk_reserve(argv[1]) && has_process_reserve() && has_memory_reserve() ? 0 : 1;
    if (argc != 4)
        return 2;

    char *directory SCOPED_TEXT = mem_printf("%s/run/" HOST_TRIAL_DIRECTORY, argv[1]);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0); /* the next agent uses the same names */
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); /* PID 1 of a container may reap nothing */
    remains_remove(directory, argv[3]);
    const int rv = container_try(directory, argv[2], argv[3], &err);
    remains_remove(directory, argv[3]);
    while (waitpid(-1, NULL, WNOHANG) > 0)
        ;

    if (rv == 0)
        return 0;
    (void)fprintf(stderr, "%s\n", err.message);
    return rv == ERR_CANCELED || rv == ERR_NO_SPACE ? 1 : HOST_TRIAL_FAILED;
}
