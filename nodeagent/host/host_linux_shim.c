/* The shim: the parent of one container, so that containers outlive the agent. One small process with blocking calls and
 * no loop library, because there is one for every container. For the same reason it has its own program, shim/main.c.
 *
 *   agent ─run─▶ shim (front)  waits for one line and exits with it
 *                  └▶ shim (keeper)  own session, subreaper, mount namespace of its own with the container's overlay
 *                       ├─ crun create, crun start     → "ok PID" to the front
 *                       ├─ copies the container's pipes, or terminal, into the log file, CRI format,
 *                       │  and to whoever is attached (host_linux_attach.h)
 *                       └─ at its end: exit status and OOM kills into FOLDER/exit, crun delete, mounts gone with it
 *
 * FOLDER holds config.json (the bundle) beside shim.pid, pid, started and exit. The file `exit` is written last: it
 * is there if and only if the container ended under a living shim. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/encoding/json.h"
#include "common/process/flags.h"
#include "common/mem.h"
#include "common/process/oom_score.h"
#include "nodeagent/host/host_expose.h"
#include "nodeagent/host/host_linux_attach.h"
#include "nodeagent/host/host_linux_console.h"
#include "nodeagent/host/host_propagation.h"
#include "nodeagent/host/logs.h"
#include "nodeagent/host/host_linux_parts.h"

#define RUNTIME_LOG_MAX 2048
#define RUNTIME_LATE (-2) /* in place of its exit code: it was ended, having taken too long */
#define CONFIG_BYTES_MAX (64 * 1024 * 1024)
#define CONSOLE_SOCKET "console"

struct shim {
    const char *folder, *id, *runtime, *state, *layers_folder, *layers, *log_file, *cgroup;
    const char *memory; /* of the sandbox: the pod's folder in memory. NULL: a container */
    int64_t machine;    /* the agent's descriptor of the machine's mounts; 0: none */
    int machine_fd;     /* our own */
    int node_fd;        /* of the mounts that we begin in, the agent's */
    int64_t users;      /* whom the container's user 0 is to the machine; 0: the machine's own users */
    int users_fd;
    int64_t limit_ms;   /* how long the runtime may take to start the container, and to clear it away */
    int64_t sandbox;    /* of a container: the shim whose mounts it begins from */
    int log_fd;
    uint64_t log_bytes;
    int64_t log_bytes_max, log_files;
    struct logs_framer framers[2];
    int pipes[2]; /* read ends: stdout (or the terminal), stderr; -1 once at their end */
    const char *stdin_mode; /* NULL: none; "once", "always" */
    bool tty, apparmor; /* apparmor: the runtime's own profile has to be there */
    bool seals_root;    /* see oci_root_is_sealed_late */
    struct attach_server attach;
    pid_t pid;
    int pidfd, report_fd;
};


/* How a report of failure begins that has an exit code of its own. */
static const struct {
    const char *prefix;
    int code;
} faults[] = {{"config: ", HOST_SHIM_CONFIG}, {"container: ", HOST_SHIM_CONTAINER}};

static int64_t wall_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now); /* fails for no valid clock */
    return (int64_t)now.tv_sec * 1000000000 + now.tv_nsec;
}

/* --- log file --- */

static void log_open(struct shim *s)
{
    struct host_stat st;
    s->log_fd = open(s->log_file, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
    s->log_bytes = host_stat(s->log_file, &st) == 0 ? st.size_bytes : 0;
}

static void log_rotate(struct shim *s)
{
    for (int i = (int)s->log_files - 1; i >= 1; i--) {
        char *from SCOPED_TEXT = i == 1 ? mem_strdup(s->log_file) : mem_printf("%s.%d", s->log_file, i - 1);
        char *to SCOPED_TEXT = mem_printf("%s.%d", s->log_file, i);
        (void)rename(from, to); /* absent at first */
    }
    (void)close(s->log_fd);
    log_open(s);
}

/* A log that cannot be written (disk full) must not stop the container: the lines are lost. */
static void log_append(struct shim *s, struct buf *lines)
{
    if (s->log_fd >= 0 && lines->size > 0 && write(s->log_fd, lines->data, lines->size) > 0)
        s->log_bytes += lines->size;
    if (s->log_bytes > (uint64_t)s->log_bytes_max)
        log_rotate(s);
    buf_release(lines);
}

/* Copies what is there; false at the end of the stream. */
static bool pipe_copy(struct shim *s, int which)
{
    char chunk[32768];
    struct buf lines = {0};
    ssize_t n = read(s->pipes[which], chunk, sizeof chunk);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return true;
    if (n > 0)
        logs_frame(&s->framers[which], slice_of(chunk, (size_t)n), wall_ns(), &lines);
    log_append(s, &lines);
    if (n > 0)
        attach_server_output(&s->attach, which == 0 ? ATTACH_STDOUT : ATTACH_STDERR, slice_of(chunk, (size_t)n));
    return n > 0;
}

static void pipes_finish(struct shim *s)
{
    for (int i = 0; i < 2; i++) {
        struct buf lines = {0};
        struct pollfd ready = {.fd = s->pipes[i], .events = POLLIN};
        while (s->pipes[i] >= 0 && poll(&ready, 1, 0) == 1 && pipe_copy(s, i))
            ;
        logs_frame_end(&s->framers[i], wall_ns(), &lines);
        log_append(s, &lines);
        logs_framer_release(&s->framers[i]);
    }
}

/* --- steps --- */

static int file_put(const struct shim *s, const char *name, const char *text)
{
    char *path SCOPED_TEXT = mem_printf("%s/%s", s->folder, name);
    return host_write_file(path, slice_str(text), 0640, NULL);
}

static void report(struct shim *s, const char *format, ...) PRINTF_ARGS(2, 3);
static void report(struct shim *s, const char *format, ...)
{
    char line[RUNTIME_LOG_MAX + 256];
    va_list arguments;
    va_start(arguments, format);
    int n = vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    if (n > 0 && s->report_fd >= 0)
        (void)!write(s->report_fd, line, MIN((size_t)n, sizeof line - 1)); /* the front may be gone: nobody to tell */
    if (s->report_fd >= 0)
        (void)close(s->report_fd);
    s->report_fd = -1;
}

/* The status of a process, which is ended when it takes longer: a runtime that hangs would hold its container for ever. */
static int process_wait(pid_t pid, int64_t limit_ms)
{
    struct pollfd end = {.fd = (int)syscall(SYS_pidfd_open, pid, 0), .events = POLLIN};
    int status = 0;
    const bool is_late = end.fd >= 0 && poll(&end, 1, (int)limit_ms) == 0;
    if (is_late)
        (void)kill(pid, SIGKILL);
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (end.fd >= 0)
        (void)close(end.fd);
    return is_late ? RUNTIME_LATE : WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

/* crun gives a container's streams to its root user, who may be a tenant's. So they get a null device that is not the
 * node's. Without the right to make one, an empty pipe serves. */
static int private_null(void)
{
    char path[40];
    int ends[2];
    (void)snprintf(path, sizeof path, "/dev/.keelson-null-%d", (int)getpid());
    (void)mknod(path, S_IFCHR | 0666, makedev(1, 3)); /* a killed shim may have left it */
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    (void)unlink(path);
    return fd >= 0 || pipe2(ends, O_CLOEXEC) != 0 ? fd : ends[0];
}

/* Runs the runtime with the container's pipes as its streams, -1 and NULL: /dev/null; 0 or its exit code, -1 when it did
 * not start, RUNTIME_LATE. */
static int runtime_run(struct shim *s, const char *const *arguments, const int streams[3], int64_t limit_ms)
{
    const char *argv[16] = {s->runtime, "--root", s->state, "--log", "runtime.log"};
    size_t count = 5;
    for (; *arguments != NULL && count < ARRAY_LEN(argv) - 1; arguments++)
        argv[count++] = *arguments;
    pid_t pid = fork();
    if (pid == 0) {
        int null_fd = streams != NULL ? private_null() : open("/dev/null", O_RDWR | O_CLOEXEC);
        sigset_t none;
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0); /* what a shim did not bring to its end is begun anew */
        oom_score_unprotect(); /* for the runtime's hooks, and for a container that gets no score of its own */
        sigemptyset(&none);
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
        for (int i = 0; i < 3; i++)
            (void)dup2(streams == NULL || streams[i] < 0 ? null_fd : streams[i], i);
        (void)execvp(argv[0], (char *const *)argv);
        _exit(127);
    }
    return pid < 0 ? -1 : process_wait(pid, limit_ms);
}

/* The runtime's own words, last line last, on one line. */
static char *runtime_words(void)
{
    SCOPED(buf_release) struct buf text = {0};
    (void)host_read_file("runtime.log", 0, RUNTIME_LOG_MAX, &text, NULL); /* absent: it said nothing */
    while (text.size > 0 && (text.data[text.size - 1] == '\n' || text.data[text.size - 1] == ' '))
        text.data[--text.size] = '\0';
    for (size_t i = 0; i < text.size; i++)
        if (text.data[i] == '\n')
            text.data[i] = ' ';
    return mem_strdup(text.size > 0 ? text.data : "no message");
}

/* The layers as the pod's users see them. */
static int layers_map(struct shim *s, struct err *reterr)
{
    static char mapped[PATH_MAX];
    (void)snprintf(mapped, sizeof mapped, "%s/layers", s->folder);
    s->users_fd = host_users_open(s->users, reterr);
    int rv = s->users_fd < 0 ? s->users_fd : host_users_map(s->layers_folder, mapped, s->users_fd, reterr);
    s->layers_folder = mapped;
    return rv;
}

static int overlay_mount(struct shim *s)
{
    char *upper SCOPED_TEXT = mem_printf("%s/upper", s->folder), *work SCOPED_TEXT = mem_printf("%s/work", s->folder);
    char *root SCOPED_TEXT = mem_printf("%s/rootfs", s->folder), *lower SCOPED_TEXT = mem_printf("%s/lower", s->folder);
    if (host_mkdirs(upper, 0755, NULL) < 0 || host_mkdirs(work, 0755, NULL) < 0)
        return -EIO;
    if (s->users > 0 && chown(upper, (uid_t)s->users, (gid_t)s->users) != 0)
        return -errno;
    return host_overlay_mount(&(struct host_overlay){s->layers_folder, s->layers, lower, root, upper, work});
}

/* The folder of a container is POD/containers/NAME/N. */
static char *pod_directory_of(const char *folder)
{
    char *pod = mem_strdup(folder);
    for (int i = 0; i < 3 && strrchr(pod, '/') != NULL; i++)
        *strrchr(pod, '/') = '\0';
    return pod;
}

static int namespace_enter(struct shim *s)
{
    struct err err;
    char *pod SCOPED_TEXT = s->sandbox > 0 ? pod_directory_of(s->folder) : NULL;
    if (pod != NULL)
        (void)host_expose(pod, (int)s->sandbox, &err); /* the agent's next refresh repeats and reports what fails */
    if (s->sandbox > 0 && (host_memory_join((int)s->sandbox, &err) < 0 || host_memory_volumes_mount(s->folder, &err) < 0)) {
        report(s, "%s", err.message);
        return -1;
    }
    if (host_propagation_unshare(pod, &err) < 0) {
        report(s, "%s", err.message);
        return -1;
    }
    if (host_cover_hybrid_cgroup(s->cgroup, &err) < 0 || (s->users > 0 && layers_map(s, &err) < 0) || (s->memory != NULL && host_memory_open(s->memory, &err) < 0) ||
        (s->memory != NULL && host_images_mount(s->folder, s->layers_folder, &err) < 0)) {
        report(s, "%s", err.message);
        return -1;
    }
    int rv = overlay_mount(s);
    if (rv < 0)
        report(s, "cannot mount the root filesystem of %s: %s", s->id, strerror(-rv));
    if (rv == 0 && chdir(s->folder) != 0) {
        report(s, "cannot enter %s: %s", s->folder, strerror(errno));
        return -1;
    }
    return rv;
}

static int pid_read(struct shim *s)
{
    SCOPED(buf_release) struct buf text = {0};
    char *path SCOPED_TEXT = mem_printf("%s/pid", s->folder);
    int rv = host_read_file(path, 0, 32, &text, NULL);
    s->pid = rv == 0 && text.size > 0 ? (pid_t)strtol(text.data, NULL, 10) : 0;
    s->pidfd = s->pid > 0 ? (int)syscall(SYS_pidfd_open, s->pid, 0) : -1;
    return s->pidfd >= 0 ? 0 : -1;
}

struct container_io {
    int ours[3], theirs[3]; /* -1: none */
    int console;            /* listens for the terminal; -1: none */
};

static void io_close(int fds[3])
{
    for (int i = 0; i < 3; i++) {
        if (fds[i] >= 0)
            (void)close(fds[i]);
        fds[i] = -1;
    }
}

/* What the container reads and writes; 0 or -errno. */
static int io_open(const struct shim *s, struct container_io *io)
{
    bool want[3] = {s->stdin_mode != NULL && !s->tty, !s->tty, !s->tty};
    int rv = 0;
    for (int i = 0; i < 3; i++)
        io->ours[i] = io->theirs[i] = -1;
    io->console = s->tty ? console_listen(CONSOLE_SOCKET) : -1;
    if (s->tty && io->console < 0)
        return io->console;
    for (int i = 0; i < 3 && rv == 0; i++) {
        int fds[2];
        if (!want[i])
            continue;
        if (pipe2(fds, O_CLOEXEC) != 0) {
            rv = -errno;
            break;
        }
        io->ours[i] = i == 0 ? fds[1] : fds[0];
        io->theirs[i] = i == 0 ? fds[0] : fds[1];
        (void)fcntl(io->ours[i], F_SETFL, O_NONBLOCK); /* only our side does not wait */
    }
    return rv;
}

/* After `create`: what is ours of the streams goes where it is used. */
static int io_take(struct shim *s, struct container_io *io)
{
    struct attach_server *a = &s->attach;
    io_close(io->theirs);
    a->input_once = s->stdin_mode != NULL && strcmp(s->stdin_mode, "once") == 0;
    if (s->tty) {
        int terminal = console_take(io->console, false);
        if (terminal < 0)
            return -1;
        s->pipes[0] = a->resize_fd = terminal;
        a->input_fd = s->stdin_mode != NULL ? fcntl(terminal, F_DUPFD_CLOEXEC, 0) : -1;
        return 0;
    }
    a->input_fd = io->ours[0];
    s->pipes[0] = io->ours[1];
    s->pipes[1] = io->ours[2];
    return 0;
}

/* A mount's options can be changed only from its own namespace. 0 or -1, with the cause in the runtime's log. */
static int root_seal(const struct shim *s)
{
    const pid_t pid = fork();
    if (pid == 0) {
        struct mount_attr read_only = {.attr_set = MOUNT_ATTR_RDONLY};
        const int log = open("runtime.log", O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
        if (setns(s->pidfd, CLONE_NEWNS) == 0 && mount_setattr(AT_FDCWD, "/", 0, &read_only, sizeof read_only) == 0)
            _exit(0);
        (void)dprintf(log, "cannot make the root filesystem read-only: %s\n", strerror(errno));
        _exit(1);
    }
    return pid > 0 && process_wait(pid, s->limit_ms) == 0 ? 0 : -1;
}

/* Hooks start in the bundle and read its configuration. With a user namespace they cannot enter FOLDER, so the stage is the bundle. */
static const char *bundle_of(const struct shim *s)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *config = NULL;
    const bool is_staged = s->users > 0 && host_json_read("config.json", CONFIG_BYTES_MAX, d, &config, NULL) == 0 && json_get(config, "hooks") != NULL &&
                           host_json_write(HOST_STAGE "/config.json", config, 0400, NULL) == 0 &&
                           host_give_user(HOST_STAGE "/config.json", s->users, NULL) == 0;
    return is_staged ? HOST_STAGE : s->folder;
}

static int container_start(struct shim *s)
{
    struct container_io io;
    char *pid_file SCOPED_TEXT = mem_printf("%s/pid", s->folder);
    char *console SCOPED_TEXT = mem_printf("/proc/%d/cwd/" CONSOLE_SOCKET, (int)getpid()); /* FOLDER may be too long for a socket */
    const char *bundle = bundle_of(s);
    const char *create[] = {"create", "--bundle", bundle, "--pid-file", pid_file, s->id, NULL};
    const char *create_tty[] = {"create", "--console-socket", bundle == s->folder ? CONSOLE_SOCKET : console, "--bundle", bundle, "--pid-file", pid_file,
                                s->id, NULL};
    const char *start[] = {"start", s->id, NULL}, *cleanup[] = {"delete", "--force", s->id, NULL};
    int opened = io_open(s, &io);
    if (opened == 0)
        opened = attach_server_open(&s->attach);
    if (opened < 0) {
        report(s, "cannot create pipes and sockets in %s: %s", s->folder, strerror(-opened));
        return -1;
    }
    const int64_t until_ms = monotonic_ms() + s->limit_ms;
    struct host_stat stale;
    char *state SCOPED_TEXT = mem_printf("%s/%s", s->state, s->id);
    if (host_stat(state, &stale) == 0) /* of a container that ended together with its shim */
        (void)runtime_run(s, cleanup, NULL, HOST_SHIM_CLEAR_MS);
    int rv = runtime_run(s, s->tty ? create_tty : create, io.theirs, s->limit_ms);
    if (rv == 0 && (io_take(s, &io) < 0 || pid_read(s) < 0))
        rv = -1;
    if (io.console >= 0)
        (void)close(io.console);
    if (rv == 0 && s->seals_root)
        rv = root_seal(s);
    if (rv == 0)
        rv = runtime_run(s, start, NULL, MAX(until_ms - monotonic_ms(), 0));
    if (rv != 0) {
        char *words SCOPED_TEXT = runtime_words();
        if (rv == RUNTIME_LATE)
            host_cgroup_kill(s->cgroup); /* whom it has made, and would not delete */
        if (host_stat(state, &stale) == 0)
            (void)runtime_run(s, cleanup, NULL, HOST_SHIM_CLEAR_MS);
        if (rv == RUNTIME_LATE)
            report(s, "%s did not start the container within %g s", s->runtime, (double)s->limit_ms / 1000);
        else
            report(s, rv == 127 ? "%scannot run %s: is it installed? (%s)" : "%s%s: %s", rv == 127 ? "" : faults[1].prefix, s->runtime, words);
        return -1;
    }
    char *started SCOPED_TEXT = mem_printf("%lld", (long long)(wall_ns() / 1000000));
    if (file_put(s, "started", started) < 0) {
        (void)runtime_run(s, cleanup, NULL, HOST_SHIM_CLEAR_MS);
        report(s, "cannot write to the directory %s", s->folder);
        return -1;
    }
    report(s, "ok %d", (int)s->pid);
    return 0;
}

/* How many processes of the container the kernel killed for want of memory. */
static unsigned long oom_kills(const struct shim *s)
{
    bool v2 = host_cgroup_version() == 2;
    char *path SCOPED_TEXT = mem_printf(v2 ? "/sys/fs/cgroup/%s/memory.events" : "/sys/fs/cgroup/memory/%s/memory.oom_control",
                                         s->cgroup);
    SCOPED(buf_release) struct buf text = {0};
    unsigned long count = 0;
    if (host_read_file(path, 0, 4096, &text, NULL) == 0 && text.size > 0) {
        const char *at = strstr(text.data, "oom_kill ");
        count = at == NULL ? 0 : strtoul(at + strlen("oom_kill "), NULL, 10);
    }
    return count;
}

/* On a full disk, the status takes the place of a file that is no longer needed. Without it, the agent reports the
 * status as unknown. */
static void exit_put(const struct shim *s, const char *text)
{
    if (file_put(s, "exit", text) != ERR_NO_SPACE)
        return;

    const int fd SCOPED_FD = open("pid", O_WRONLY | O_CLOEXEC);
    if (fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text))
        (void)rename("pid", "exit");
}

static void container_wait(struct shim *s, int signal_fd)
{
    bool ended = false;
    int status = 0;
    while (!ended) {
        bool read_output = !attach_server_holds_back(&s->attach);
        struct pollfd fds[4 + ATTACH_POLL_MAX] = {{.fd = read_output ? s->pipes[0] : -1, .events = POLLIN},
                                                  {.fd = read_output ? s->pipes[1] : -1, .events = POLLIN},
                                                  {.fd = s->pidfd, .events = POLLIN},
                                                  {.fd = signal_fd, .events = POLLIN}};
        int timeout_ms = attach_server_poll(&s->attach, fds + 4);
        int ready = poll(fds, ARRAY_LEN(fds), timeout_ms);
        if (ready < 0 && errno != EINTR)
            break;
        if (ready < 0)
            continue;
        for (int i = 0; i < 2; i++)
            if ((fds[i].revents & (POLLIN | POLLHUP | POLLERR)) != 0 && !pipe_copy(s, i)) {
                (void)close(s->pipes[i]);
                if (s->attach.resize_fd == s->pipes[i])
                    s->attach.resize_fd = -1;
                s->pipes[i] = -1;
            }
        attach_server_handle(&s->attach, fds + 4);
        struct signalfd_siginfo info;
        if ((fds[3].revents & POLLIN) != 0)
            (void)!read(signal_fd, &info, sizeof info); /* only to wake up: what ended is asked for below */
        int any;
        pid_t pid;
        while ((pid = waitpid(-1, &any, WNOHANG)) > 0)
            if (pid == s->pid) {
                status = any;
                ended = true;
            }
    }
    pipes_finish(s);
    attach_server_finish(&s->attach);
    unsigned long killed = oom_kills(s);
    int code = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    char *text SCOPED_TEXT = mem_printf("{\"exitCode\":%d,\"signal\":%d,\"oomKills\":%lu,\"finishedMs\":%lld}", code,
                                         WIFSIGNALED(status) ? WTERMSIG(status) : 0, killed,
                                         (long long)(wall_ns() / 1000000));
    const char *delete[] = {"delete", "--force", s->id, NULL};
    (void)runtime_run(s, delete, NULL, s->limit_ms); /* the agent deletes again when it removes the container */
    exit_put(s, text);
}

static int keeper_main(struct shim *s)
{
    sigset_t set;
    sigfillset(&set);
    (void)sigprocmask(SIG_BLOCK, &set, NULL); /* ended by its container only, or by KILL */
    sigemptyset(&set);
    sigaddset(&set, SIGCHLD);
    int signal_fd = signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    (void)prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0);
    char *self SCOPED_TEXT = mem_printf("%d", (int)getpid());
    log_open(s);
    if (signal_fd < 0 || s->log_fd < 0) {
        report(s, "cannot open the log %s: %s", s->log_file, strerror(errno));
        return 1;
    }
    if (file_put(s, "shim.pid", self) < 0) {
        report(s, "cannot write to the directory %s", s->folder);
        return 1;
    }
    if (namespace_enter(s) < 0)
        return 1;
    struct err err;
    if (s->apparmor && host_apparmor_load(&err) < 0) {
        report(s, "%s%s", faults[0].prefix, err.message);
        return 1;
    }
    int rv = host_subpaths_mount(s->folder, s->machine_fd, s->node_fd, &err);
    if (rv < 0) {
        report(s, "%s%s", rv == ERR_INVALID ? faults[0].prefix : "", err.message);
        return 1;
    }
    if (host_rootfs_prepare(s->folder, &err) < 0) {
        report(s, "%s", err.message);
        return 1;
    }
    if (s->users > 0 && (rv = host_users_stage(s->folder, s->users_fd, &err)) < 0) {
        report(s, "%s%s", rv == ERR_INVALID ? faults[0].prefix : "", err.message);
        return 1;
    }
    rv = container_start(s);
    if (s->users > 0)
        host_users_unstage();
    if (rv < 0)
        return 1;
    container_wait(s, signal_fd);
    return 0;
}

/* The front: passes the keeper's one line on. */
static int front_main(int report_fd)
{
    char line[RUNTIME_LOG_MAX + 256];
    size_t size = 0;
    ssize_t n;
    while (size < sizeof line - 1 && (n = read(report_fd, line + size, sizeof line - 1 - size)) != 0) {
        if (n < 0 && errno != EINTR)
            break;
        size += n > 0 ? (size_t)n : 0;
    }
    line[size] = '\0';
    bool ok = strncmp(line, "ok ", 3) == 0;
    const char *words = line;
    int code = 1;
    for (size_t i = 0; i < ARRAY_LEN(faults); i++)
        if (strncmp(line, faults[i].prefix, strlen(faults[i].prefix)) == 0) {
            words = line + strlen(faults[i].prefix);
            code = faults[i].code;
        }
    (void)fprintf(ok ? stdout : stderr, "%s\n", size > 0 ? words : "the shim exited without a message");
    return ok ? 0 : code;
}

static int keeper_detach(struct shim *s, const int report_pipe[2])
{
    (void)close(report_pipe[0]);
    s->report_fd = report_pipe[1];
    (void)setsid();
    int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    for (int fd = 0; fd < 3 && null_fd >= 0; fd++)
        (void)dup2(null_fd, fd);
    return keeper_main(s);
}

int host_shim_main(int argc, char **argv)
{
    struct shim s = {.runtime = "crun", .pipes = {-1, -1}, .pidfd = -1, .report_fd = -1, .log_fd = -1, .machine_fd = -1, .limit_ms = 120000};
    s.node_fd = open("/proc/self/ns/mnt", O_RDONLY | O_CLOEXEC); /* without: nothing can be shared */
    attach_server_init(&s.attach);
    s.framers[0].stream = "stdout";
    s.framers[1].stream = "stderr";
    const char *ignored;
    const struct flag flags[] = {
        {.name = "folder", .type = FLAG_TEXT, .target = &s.folder, .help = "directory with the container's bundle and state"},
        {.name = "id", .type = FLAG_TEXT, .target = &s.id, .help = "container ID to pass to the runtime"},
        {.name = "runtime", .type = FLAG_TEXT, .target = &s.runtime, .help = "OCI runtime: crun or runc"},
        {.name = "state", .type = FLAG_TEXT, .target = &s.state, .help = "state directory of the OCI runtime"},
        {.name = "layers-folder", .type = FLAG_TEXT, .target = &s.layers_folder, .help = "directory of unpacked image layers"},
        {.name = "layers", .type = FLAG_TEXT, .target = &s.layers, .help = "colon-separated names of the image's layers, topmost first"},
        {.name = "log", .type = FLAG_TEXT, .target = &s.log_file, .help = "path of the container's log file"},
        {.name = "log-bytes", .type = FLAG_INT, .target = &s.log_bytes_max, .help = "size at which the log file is rotated"},
        {.name = "log-files", .type = FLAG_INT, .target = &s.log_files, .help = "number of log files to keep"},
        {.name = "cgroup", .type = FLAG_TEXT, .target = &s.cgroup, .help = "cgroup of the container"},
        {.name = "stdin", .type = FLAG_TEXT, .target = &s.stdin_mode, .help = "keep the container's standard input open: once or always"},
        {.name = "memory", .type = FLAG_TEXT, .target = &s.memory, .help = "for a sandbox: mount point of the pod's tmpfs"},
        {.name = "netns", .type = FLAG_TEXT, .target = &ignored, .help = "no effect; the agent of 1.2.0 passes it until an upgrade has restarted it"},
        {.name = "sandbox", .type = FLAG_INT, .target = &s.sandbox, .help = "for a container: process ID of the sandbox's shim"},
        {.name = "machine", .type = FLAG_INT, .target = &s.machine, .help = "the agent's file descriptor of the host's mount namespace"},
        {.name = "users", .type = FLAG_INT, .target = &s.users, .help = "for a pod with a user namespace: host UID of its UID 0"},
        {.name = "limit-ms", .type = FLAG_INT, .target = &s.limit_ms, .help = "timeout for the runtime to start or delete the container, in milliseconds"},
        {.name = "apparmor", .type = FLAG_BOOL, .target = &s.apparmor, .help = "apply the AppArmor profile RuntimeDefault"},
        {.name = "seal-root", .type = FLAG_BOOL, .target = &s.seals_root, .help = "make the root filesystem read-only after the hooks of `create`"},
        {.name = "tty", .type = FLAG_BOOL, .target = &s.tty, .help = "allocate a terminal for the container"},
        {0},
    };
    s.log_bytes_max = LOGS_FILE_BYTES_DEFAULT;
    s.log_files = LOGS_FILES_DEFAULT;
    struct flags_result result;
    struct err err;
    if (flags_parse(flags, argc, argv, NULL, &result, &err) < 0) {
        (void)fprintf(stderr, "shim: %s\n", err.message);
        return 2;
    }
    flags_release(&result);
    if (s.folder == NULL || s.id == NULL || s.state == NULL || s.layers_folder == NULL || s.layers == NULL || s.log_file == NULL ||
        s.cgroup == NULL) {
        (void)fprintf(stderr, "shim: a required flag is missing; only the node agent runs this command\n");
        return 2;
    }
    if (s.machine > 0) {
        char path[64];
        (void)snprintf(path, sizeof path, "/proc/%d/fd/%lld", (int)getppid(), (long long)s.machine);
        s.machine_fd = open(path, O_RDONLY | O_CLOEXEC);
    }
    (void)oom_score_set(0, OOM_SCORE_SHIM, NULL); /* the agent logs a missing capability */
    int report_pipe[2];
    if (pipe2(report_pipe, O_CLOEXEC) != 0) {
        (void)fprintf(stderr, "shim: cannot create a pipe: %s\n", strerror(errno));
        return 1;
    }
    pid_t pid = fork();
    if (pid < 0) {
        (void)fprintf(stderr, "shim: cannot fork: %s\n", strerror(errno));
        return 1;
    }
    if (pid == 0)
        return keeper_detach(&s, report_pipe);
    (void)close(report_pipe[1]);
    return front_main(report_pipe[0]);
}
