/* keelson up --ephemeral: a control plane for tests, which stops with its parent and leaves nothing behind.
 *
 * Its directory is in memory if there is enough space. This process and all its children hold a lock on the directory.
 * A janitor process waits for that lock and then removes the directory, so even SIGKILL leaves nothing. If the janitor
 * is killed too, the next ephemeral cluster removes the directory. The cluster's processes exit with this process, and
 * this process exits with its parent.
 *
 * All ports are bound here before any process starts, and the processes inherit the sockets. So concurrent clusters
 * never collide, and a process that starts before its server waits for a response instead of retrying.
 *
 * With several masters it is an ordinary loopback cluster in such a directory, because faults kill and restart its
 * processes. Those hold no lock, so the janitor ends them. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <linux/close_range.h>
#include <linux/magic.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cluster/inherit.h"
#include "tools/keelson/cmd/ephemeral_command.h"
#include "tools/keelson/cmd/ephemeral_copy.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/install/wait.h"
#include "tools/keelson/rehearsal/rehearsal.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/install/install.h"

#define NAME_PREFIX "keelson-ephemeral-"
#define MEMORY_DIRECTORY "/dev/shm"
#define MEMORY_FREE_MIN (512ull * 1024 * 1024) /* containers often have only 64 MB there */
#define PORT_FIRST 20000u                      /* below the kernel's ephemeral ports */
#define PORT_LAST 32000u
#define PORTS_STEP 10u
#define DIRECTORY_TRIES 100
#define BACKLOG 1024

/* --- the directory --- */

static void remains_delete(const char *directory)
{
    struct cluster c = {0};
    const bool is_known = cluster_load(directory, &c, NULL) == 0;
    for (size_t i = 0; is_known && i < c.member_count; i++)
        (void)member_end(&c, &c.members[i], SIGKILL, true, NULL); /* nothing stronger is left to try */
    directory_remove(directory);
}

/* Removes the clusters whose janitor was killed too. */
static void sweep(const char *base)
{
    char pattern[600];
    glob_t found;
    (void)snprintf(pattern, sizeof pattern, "%s/" NAME_PREFIX "*", base);
    if (glob(pattern, 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct stat st;
        int fd = open(found.gl_pathv[i], O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (fd >= 0 && fstat(fd, &st) == 0 && st.st_uid == geteuid() && flock(fd, LOCK_EX | LOCK_NB) == 0)
            remains_delete(found.gl_pathv[i]);
        if (fd >= 0)
            (void)close(fd);
    }
    globfree(&found);
}

static const char *choose_base(void)
{
    struct statfs fs;
    if (statfs(MEMORY_DIRECTORY, &fs) == 0 && fs.f_type == TMPFS_MAGIC && access(MEMORY_DIRECTORY, W_OK | X_OK) == 0 &&
        (unsigned long long)fs.f_bavail * (unsigned long long)fs.f_bsize >= MEMORY_FREE_MIN)
        return MEMORY_DIRECTORY;
    const char *base = getenv("TMPDIR");
    return base == NULL || base[0] == '\0' ? "/tmp" : base;
}

/* Creates and locks a directory. Retries, because a concurrent sweep may remove it between the two steps. */
static int directory_lock(struct cluster *c, int *ret_lock, struct err *reterr)
{
    const char *base = choose_base();
    for (int i = 0; i < DIRECTORY_TRIES; i++) {
        char path[400];
        if (snprintf(path, sizeof path, "%s/" NAME_PREFIX "XXXXXX", base) >= (int)sizeof path || mkdtemp(path) == NULL)
            return err_set_errno(reterr, errno, "create a directory in %s (set TMPDIR to use another one)", base);
        int lock = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (lock >= 0 && flock(lock, LOCK_EX | LOCK_NB) == 0 && access(path, F_OK) == 0) {
            char *absolute = realpath(path, NULL);
            const bool fits =
                absolute != NULL && strlen(absolute) < sizeof c->directory - 64 && strpbrk(absolute, " ',\"\n") == NULL;
            if (fits)
                (void)snprintf(c->directory, sizeof c->directory, "%s", absolute);
            else
                directory_remove(path);
            free(absolute);
            *ret_lock = lock;
            return fits ? 0
                        : err_set(reterr, ERR_BAD_REQUEST,
                                  "directory %s: the path is too long or contains spaces, quotes or commas: set TMPDIR "
                                  "to another one",
                                  base);
        }
        if (lock >= 0)
            (void)close(lock);
    }
    return err_set(reterr, ERR_BUSY, "cannot create and lock a directory in %s", base);
}

/* --- the kubeconfig where the user wants it: a link to ours --- */

static bool link_is_ours(const char *link, const char *directory)
{
    char target[600];
    const ssize_t n = readlink(link, target, sizeof target - 1);
    if (n < 0)
        return false;
    target[n] = '\0';
    return strncmp(target, directory, strlen(directory)) == 0;
}

static void link_remove(const char *link, const char *directory)
{
    if (link != NULL && link_is_ours(link, directory))
        (void)unlink(link); /* it may already be gone */
}

static int link_make(const char *link, const char *directory, struct err *reterr)
{
    char target[600];
    (void)snprintf(target, sizeof target, "%s/admin.kubeconfig", directory);
    return link == NULL || symlink(target, link) == 0 ? 0
                                                      : err_set_errno(reterr, errno, "create --kubeconfig %s", link);
}

/* Refuses to replace any file except a link into a cluster that no longer exists. */
static int link_check(const char *link, struct err *reterr)
{
    struct stat st;
    if (link == NULL || lstat(link, &st) != 0)
        return 0;
    char target[600] = "";
    if (S_ISLNK(st.st_mode) && access(link, F_OK) != 0 && readlink(link, target, sizeof target - 1) > 0 &&
        strstr(target, "/" NAME_PREFIX) != NULL && unlink(link) == 0)
        return 0;
    return err_set(reterr, ERR_CONFLICT, "--kubeconfig %s already exists: remove it, or choose another path", link);
}

/* The janitor has its own session, so that no terminal signal reaches it. It gets the lock when the cluster's last
 * process has exited. */
static pid_t janitor_start(const struct cluster *c, const char *kubeconfig)
{
    (void)fflush(stdout);
    pid_t pid = fork();
    if (pid != 0)
        return pid;
    const int ignored[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGPIPE};
    for (size_t i = 0; i < ARRAY_LEN(ignored); i++)
        (void)signal(ignored[i], SIG_IGN);
    (void)setsid();
    (void)syscall(SYS_close_range, 0U, ~0U, 0U); /* including the lock, and pipes whose end our parent waits for */
    int fd = open(c->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    while (fd >= 0 && flock(fd, LOCK_EX) != 0 && errno == EINTR) {
    }
    link_remove(kubeconfig, c->directory);
    remains_delete(c->directory);
    _exit(0);
}

/* --- ports --- */

static int listen_on(unsigned port)
{
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || listen(fd, BACKLOG) != 0)) {
        (void)close(fd);
        return -1;
    }
    return fd;
}

static void close_all(int *fds, size_t count)
{
    for (size_t i = 0; i < count; i++)
        (void)close(fds[i]);
}

/* Binds a range of free ports. A random starting point makes collisions unlikely. */
static int ports_take(struct inherited *h, unsigned *ret_base, struct err *reterr)
{
    unsigned start = 0;
    const unsigned runs = (PORT_LAST - PORT_FIRST) / PORTS_STEP;
    int rv = random_bytes(&start, sizeof start, reterr);
    if (rv != 0)
        return rv;
    for (unsigned i = 0; i < runs; i++) {
        const unsigned base = PORT_FIRST + (start % runs + i) % runs * PORTS_STEP;
        size_t taken = 0;
        while (taken < KEELSON_PORTS && (h->sockets[taken] = listen_on(base + (unsigned)taken)) >= 0)
            taken++;
        if (taken == KEELSON_PORTS) {
            *ret_base = base;
            return 0;
        }
        close_all(h->sockets, taken);
    }
    return err_set(reterr, ERR_ADDRESS_IN_USE, "no free ports on 127.0.0.1 between %u and %u", PORT_FIRST, PORT_LAST);
}

/* --- the cluster --- */

static int plan(struct cluster *c, struct err *reterr)
{
    uint64_t ids[3];
    int rv = random_bytes(ids, sizeof ids, reterr);
    if (rv != 0)
        return rv;
    plan_tag(c->directory, c->tag);
    rv = programs_find(c, reterr);
    return rv == 0 ? plan_members(c, 1, 0, ids, reterr) : rv;
}

static int make_files(struct cluster *c, struct err *reterr)
{
    char data[600];
    (void)snprintf(data, sizeof data, "%s/data/%s", c->directory, c->members[0].name);
    int rv = subdirectories_make(c, reterr);
    if (rv == 0)
        rv = directory_make(data, 0700, reterr);
    if (rv == 0)
        rv = certificates_make(c, reterr);
    if (rv == 0)
        rv = front_proxy_make(c, reterr);
    return rv == 0 ? files_make(c, reterr) : rv;
}

/* A test suite keeps the key of its CA, so the controllers get a second API server with the cluster's own CA. It takes
 * those of the suite's flags that decide what is stored. */
static void plan_beside(const struct cluster *c, const struct process_plan *suite, struct process_plan *p)
{
    static const char taken[] =
        "--store --service-account-key-file --service-account-issuer --enable-admission-plugins "
        "--disable-admission-plugins --admission-control-config-file --encryption-provider-config --event-ttl "
        "--api-audiences --service-node-port-range --default-not-ready-toleration-seconds "
        "--default-unreachable-toleration-seconds";
    char address[80];
    plan_release(p);
    plan_api_address(&c->members[0], address, sizeof address);
    p->argv[p->argc++] = mem_strdup(suite->argv[0]);
    p->argv[p->argc++] = mem_printf("--listen=%s", address);
    p->argv[p->argc++] = mem_printf("--tls-cert=%s/pki/apiserver-%s.crt", c->directory, c->members[0].name);
    p->argv[p->argc++] = mem_printf("--tls-key=%s/pki/apiserver-%s.key", c->directory, c->members[0].name);
    p->argv[p->argc++] = mem_printf("--client-ca=%s/pki/ca.crt", c->directory);
    p->argv[p->argc++] = mem_strdup("--processes=1");
    for (size_t i = 1; i < suite->argc; i++)
        if (list_has(taken, slice_of(suite->argv[i], strcspn(suite->argv[i], "="))))
            p->argv[p->argc++] = mem_strdup(suite->argv[i]);
    p->argv[p->argc] = NULL;
}

enum stage { STAGE_API, STAGE_CONTROLLERS, STAGE_PODS };

static enum stage stage_of(size_t process)
{
    static const enum stage first[] = {STAGE_API, STAGE_API, STAGE_CONTROLLERS};
    return process < ARRAY_LEN(first) ? first[process] : STAGE_PODS;
}

static int start(const struct cluster *c, enum stage stage, struct inherited *h, struct err *reterr)
{
    struct process_plan plans[KEELSON_PROCESSES_MAX];
    const size_t count = plan_processes(c, &c->members[0], plans);
    int rv = 0;
    if (h->beside != NULL)
        plan_beside(c, h->beside, &plans[1]);
    for (size_t i = 0; i < count; i++) {
        const struct socket_range *socket_range = socket_range_of(plans[i].name);
        if (rv == 0 && stage_of(i) == stage) {
            rv = i == 0 && h->beside != NULL ? 0 : process_start(c, &c->members[0], &plans[i], reterr);
            close_all(h->sockets + socket_range->first, socket_range->count);
        }
        plan_release(&plans[i]);
    }
    return rv;
}

/* --- serving --- */

/* Who uses the cluster, and so decides when it ends. */
struct use {
    const char *kubeconfig;
    char *const *command;
    int parent, output; /* a pidfd or -1; the command's standard output */
};

enum { WATCH_SIGNALS, WATCH_PARENT, WATCH_WARDEN, WATCH_PROCESSES, WATCHES = WATCH_PROCESSES + KEELSON_PROCESSES_MAX };

static int signals_block(void)
{
    static const int all[] = {SIGINT, SIGTERM, SIGHUP, SIGQUIT};
    sigset_t set;
    (void)sigemptyset(&set);
    for (size_t i = 0; i < ARRAY_LEN(all); i++)
        (void)sigaddset(&set, all[i]);

    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    return signalfd(-1, &set, SFD_CLOEXEC);
}

static int exit_watch(int pid) { return pid > 0 ? (int)syscall(SYS_pidfd_open, pid, 0) : -1; }

static int process_lost(const struct cluster *c, const char *name, struct err *reterr)
{
    SCOPED(buf_release) struct buf tail = {0};
    log_tail(c, &c->members[0], name, 5, &tail);
    return err_set(reterr, ERR_UNAVAILABLE, "%s has exited, so the cluster was stopped; its last log lines:\n%s", name,
                   tail.size == 0 ? "(none)" : tail.data);
}

/* Waits until the parent or the command exits. Without a command, whose `warden` has no pid then, a signal ends the
 * wait too. It is an error if a process of the only master exits. */
static int wait_end(const struct cluster *c, int signals, int parent, const struct warden *warden, struct err *reterr)
{
    struct pollfd fds[WATCHES] = {{.fd = signals}, {.fd = parent}, {.fd = exit_watch(warden->pid)}};
    const char *names[WATCHES];
    size_t count = WATCH_PROCESSES;
    for (struct process_iterator i = plan_iterate(c, &c->members[0]); c->masters == 1 && plan_next(&i); count++) {
        int pid = 0;
        names[count] = i.name;
        fds[count].fd = process_state(c, i.member, i.name, &pid) == PROCESS_RUNNING ? exit_watch(pid) : -1;
    }
    for (size_t i = 0; i < count; i++)
        fds[i].events = POLLIN;

    for (;;) {
        struct signalfd_siginfo signal;
        if (poll(fds, count, -1) < 0 && errno != EINTR)
            return err_set_errno(reterr, errno, "wait for the cluster's end");

        const bool is_signaled = fds[WATCH_SIGNALS].revents != 0 && read(signals, &signal, sizeof signal) > 0;
        if (fds[WATCH_PARENT].revents != 0 || fds[WATCH_WARDEN].revents != 0 || (is_signaled && warden->pid == 0))
            return 0;
        if (is_signaled)
            warden_signal(warden, &signal);
        for (size_t i = WATCH_PROCESSES; i < count; i++)
            if (fds[i].revents != 0)
                return process_lost(c, names[i], reterr);
    }
}

/* Sets *ret to -1 if there is no parent to watch, as for the first process of a container. */
static int watch_parent(int *ret, struct err *reterr)
{
    const pid_t parent = getppid();
    *ret = parent <= 1 ? -1 : (int)syscall(SYS_pidfd_open, parent, 0);
    return getppid() == parent ? 0 : err_set(reterr, ERR_CANCELED, "the parent process has exited");
}

static int start_pods(const struct cluster *c, struct inherited *inherited, struct err *reterr)
{
    int rv = c->local.is_copy ? copy_list_nodes(c, reterr) : 0;
    if (rv == 0)
        rv = start(c, STAGE_PODS, inherited, reterr);
    return rv == 0 && c->local.simulated > 0 ? simulated_nodes_await(c, reterr) : rv;
}

/* Returns the command's exit code, or 0 without one. */
static int serve(const struct cluster *c, const struct use *u, struct err *reterr)
{
    const int signals = signals_block();
    struct warden warden = {0};
    int rv = link_make(u->kubeconfig, c->directory, reterr);
    if (rv != 0)
        return rv;

    char endpoint[64];
    plan_endpoint(c, endpoint, sizeof endpoint);
    if (u->command == NULL)
        (void)printf("ready: https://%s\nexport KUBECONFIG=%s/admin.kubeconfig\n", endpoint, c->directory);
    (void)fflush(stdout);
    if (u->command == NULL)
        return wait_end(c, signals, u->parent, &warden, reterr);

    rv = warden_start(u->command, c->directory, u->output, &warden, reterr);
    if (rv != 0)
        return rv;
    rv = wait_end(c, signals, u->parent, &warden, reterr);
    const int code = warden_end(&warden);
    return rv == 0 ? code : rv;
}

/* `from` is NULL unless the cluster is a copy. */
static int run(struct cluster *c, struct inherited *inherited, struct source *from, const struct use *u,
               struct err *reterr)
{
    unsigned base = 0;
    int rv = plan(c, reterr);
    if (rv == 0 && from != NULL)
        rv = copy_plan(from, c, reterr);
    if (rv == 0)
        rv = ports_take(inherited, &base, reterr);
    if (rv < 0)
        return rv;
    for (size_t i = 0; i < c->member_count; i++) /* the only master has no load balancer */
        c->members[i].port_base = base;
    c->local.inherited = inherited;
    rv = make_files(c, reterr);
    if (rv == 0 && from != NULL)
        rv = copy_restore(from, c, reterr);
    if (rv == 0)
        rv = start(c, STAGE_API, inherited, reterr);
    if (rv == 0)
        rv = wait_ready(c, 0, reterr);
    if (rv == 0)
        rv = start(c, STAGE_CONTROLLERS, inherited, reterr);

    const bool rehearses = from != NULL && from->foreign;
    if (rv == 0 && rehearses)
        rv = rehearsal_run(from, c, reterr);
    if (rv >= 0 && (!rehearses || u->kubeconfig != NULL || u->command != NULL)) {
        const int started = start_pods(c, inherited, reterr), served = started == 0 ? serve(c, u, reterr) : started;
        rv = served < 0 || u->command != NULL ? served : rv;
    }

    (void)member_end(c, &c->members[0], SIGKILL, true,
                     NULL);                  /* a process that survives holds the lock, and the directory stays */
    while (waitpid(-1, NULL, WNOHANG) > 0) { /* reap processes that had already exited */
    }
    return rv;
}

static int run_masters(struct cluster *c, const struct ephemeral_options *o, const struct use *u, struct err *reterr)
{
    SCOPED_TEXT char *given = mem_strdup(c->store_arguments);
    if (snprintf(c->store_arguments, sizeof c->store_arguments, KEELSON_SMALL_STORE " %s", given) >=
        (int)sizeof c->store_arguments)
        return err_set(reterr, ERR_BAD_REQUEST, "--store-arguments is too long");

    const int rv = loopback_up(c, o->masters, o->nodes, reterr);
    return rv == 0 ? serve(c, u, reterr) : rv;
}

/* With a command, the standard output is the command's alone. */
static int output_divert(int *ret, struct err *reterr)
{
    *ret = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    if (*ret < 0 || dup2(STDERR_FILENO, STDOUT_FILENO) < 0)
        return err_set_errno(reterr, errno, "keep the standard output for the command");
    return 0;
}

int ephemeral_up(struct cluster *c, const struct ephemeral_options *o, struct err *reterr)
{
    const char *kubeconfig = o->kubeconfig;
    struct source source = {0}, *source_or_none = o->from != NULL ? &source : NULL;
    struct inherited inherited = {.parent_pid = (int)getpid(), .beside = o->beside};
    char link[4096 + 600];
    struct use u = {.command = o->command};
    int rv = watch_parent(&u.parent, reterr);
    if (rv == 0 && o->command != NULL)
        rv = output_divert(&u.output, reterr);
    if (kubeconfig != NULL) { /* made absolute, because it may be removed from another directory */
        char *here = kubeconfig[0] == '/' ? NULL : getcwd(NULL, 0);
        (void)snprintf(link, sizeof link, "%s%s%s", here == NULL ? "" : here, here == NULL ? "" : "/", kubeconfig);
        free(here);
        kubeconfig = link;
    }
    sweep(choose_base());
    if (rv == 0)
        rv = link_check(kubeconfig, reterr);
    if (rv == 0 && o->from != NULL) {
        install_clear_rsctl_env();
        rv = source_open(o->from, &source, reterr);
    }
    if (rv == 0 && source.foreign)
        rv = rehearsal_begin(&source);
    if (rv == 0)
        rv = directory_lock(c, &inherited.lock, reterr);
    if (rv != 0) {
        source_close(&source);
        return rv;
    }
    const pid_t janitor = janitor_start(c, kubeconfig);
    u.kubeconfig = kubeconfig;
    rv = o->masters > 1 ? run_masters(c, o, &u, reterr) : run(c, &inherited, source_or_none, &u, reterr);
    source_close(&source);
    (void)close(inherited.lock);
    if (janitor > 0)
        (void)waitpid(janitor, NULL, 0);
    link_remove(kubeconfig, c->directory); /* in case the janitor did not start or was killed */
    remains_delete(c->directory);
    return rv;
}
