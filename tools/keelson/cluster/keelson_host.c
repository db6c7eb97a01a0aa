/* What the launcher does to this machine: files, one bridge and one network namespace per member, processes with their
 * pid files, cgroups. Each process stands in a cgroup of its member, so that ending a member ends what it started too. */
#include "common/base.h"
#include "tools/keelson/cluster/keelson_host.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <glob.h>
#include <linux/close_range.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/process/health.h"
#include "common/process/oom_score.h"
#include "tools/keelson/cluster/loopback.h"
#include "tools/keelson/cluster/uplink.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/inherit.h"

#define OUTPUT_MAX (1024 * 1024)
#define END_WAIT_MS 10000
#define KERNEL_PF_EXITING 0x4 /* among the flags in /proc/PID/stat */
#define PIDS_MAX 4096
#define CGROUP2_MAGIC 0x63677270

/* --- commands --- */

int host_run_argv(struct buf *out, struct err *reterr, char *const *argv)
{
    int fds[2];
    struct buf text = {0};
    if (pipe2(fds, O_CLOEXEC) != 0)
        return err_set_errno(reterr, errno, "create a pipe");
    pid_t pid = fork();
    if (pid == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* an orphan would run beside the command's next attempt */
        oom_score_unprotect();                  /* a backup or its command may take much memory */
        (void)dup2(fds[1], 1);
        (void)dup2(fds[1], 2);
        (void)execvp(argv[0], argv);
        _exit(127);
    }
    (void)close(fds[1]);
    ssize_t n;
    do {
        buf_reserve(&text, 65536);
        n = read(fds[0], text.data + text.size, 65536);
        if (n > 0 && (out != NULL || text.size < 65536)) /* a long transfer may print any amount of progress */
            text.size += (size_t)n;
    } while (n > 0 && text.size < OUTPUT_MAX);
    (void)close(fds[0]);
    int status = 0, rv = 0;
    if (pid < 0 || waitpid(pid, &status, 0) < 0)
        rv = err_set_errno(reterr, errno, "run %s", argv[0]);
    else if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
        rv = err_set(reterr, ERR_IO, "%s %s %s failed: %.*s", argv[0], argv[1] == NULL ? "" : argv[1],
                     argv[1] == NULL || argv[2] == NULL ? "" : argv[2], (int)MIN(text.size, (size_t)200), text.data);
    if (out != NULL && rv == 0)
        buf_append_slice(out, buf_slice(&text));
    buf_release(&text);
    return rv;
}

static int run_list(struct buf *out, struct err *reterr, const char *program, va_list arguments)
{
    char *argv[32] = {(char *)program};
    size_t n = 1;
    while (n < ARRAY_LEN(argv) - 1 && (argv[n] = va_arg(arguments, char *)) != NULL)
        n++;
    return host_run_argv(out, reterr, argv);
}

int host_run(struct err *reterr, const char *program, ...)
{
    va_list arguments;
    va_start(arguments, program);
    int rv = run_list(NULL, reterr, program, arguments);
    va_end(arguments);
    return rv;
}

int host_output(struct buf *out, struct err *reterr, const char *program, ...)
{
    va_list arguments;
    va_start(arguments, program);
    int rv = run_list(out, reterr, program, arguments);
    va_end(arguments);
    return rv;
}

int random_bytes(void *ret, size_t size, struct err *reterr)
{
    return getrandom(ret, size, 0) == (ssize_t)size ? 0 : err_set_errno(reterr, errno, "get random bytes");
}

/* --- network --- */

void loopback_raise(void)
{
    struct ifreq request = {.ifr_name = "lo"};
    const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return;

    if (ioctl(fd, SIOCGIFFLAGS, &request) == 0 && (request.ifr_flags & IFF_UP) == 0) {
        request.ifr_flags |= IFF_UP;
        if (ioctl(fd, SIOCSIFFLAGS, &request) != 0)
            (void)fprintf(stderr, "keelson: warning: cannot bring up the loopback interface: %s\n", strerror(errno));
    }
    (void)close(fd);
}

/* Neighbours need not be asked whether somebody has such an address already. */
static int netns_add_ipv6(const struct cluster *c, const struct member *m, const char *name, struct err *reterr)
{
    char address[80], own[64], gateway[64];
    plan_address6(c, m, own, sizeof own);
    plan_address6(c, NULL, gateway, sizeof gateway);
    (void)snprintf(address, sizeof address, "%s/64", own);
    int rv = host_run(reterr, "ip", "-n", name, "addr", "add", address, "dev", "eth0", "nodad", NULL);
    if (rv == 0)
        rv = host_run(reterr, "ip", "-n", name, "-6", "route", "add", "default", "via", gateway, NULL);
    if (rv == 0)
        rv = host_run(reterr, "ip", "netns", "exec", name, "sysctl", "-qw", "net.ipv6.conf.all.forwarding=1", NULL);
    for (size_t i = 0; rv == 0 && i < c->member_count; i++) {
        char pods[64], via[64];
        if (!plan_has_node(c, &c->members[i]) || &c->members[i] == m)
            continue;
        plan_pods6(&c->members[i], pods, sizeof pods);
        plan_address6(c, &c->members[i], via, sizeof via);
        rv = host_run(reterr, "ip", "-n", name, "-6", "route", "add", pods, "via", via, NULL);
    }
    return rv;
}

static int netns_add_ipv4(const struct cluster *c, const struct member *m, const char *name, struct err *reterr)
{
    char address[64], gateway[32];
    (void)snprintf(address, sizeof address, "%s/24", m->address);
    (void)snprintf(gateway, sizeof gateway, "172.30.%u.254", c->local.subnet);
    int rv = host_run(reterr, "ip", "-n", name, "addr", "add", address, "dev", "eth0", NULL);
    if (rv == 0)
        rv = host_run(reterr, "ip", "-n", name, "route", "add", "default", "via", gateway, NULL);
    if (rv == 0)
        rv = host_run(reterr, "ip", "netns", "exec", name, "sysctl", "-qw", "net.ipv4.ip_forward=1", NULL);
    for (size_t i = 0; rv == 0 && i < c->member_count; i++) {
        char cidr[32];
        if (!plan_has_node(c, &c->members[i]) || &c->members[i] == m)
            continue;
        (void)snprintf(cidr, sizeof cidr, "10.244.%u.0/24", plan_pod_subnet(&c->members[i]));
        rv = host_run(reterr, "ip", "-n", name, "route", "add", cidr, "via", c->members[i].address, NULL);
    }
    return rv;
}

static int netns_make(const struct cluster *c, const struct member *m, struct err *reterr)
{
    char name[64], veth[16], bridge[16];
    plan_netns(c, m, name, sizeof name);
    plan_veth(c, m, veth, sizeof veth);
    plan_bridge(c, bridge, sizeof bridge);
    int rv = host_run(reterr, "ip", "netns", "add", name, NULL);
    if (rv == 0)
        rv = host_run(reterr, "ip", "link", "add", veth, "type", "veth", "peer", "name", "eth0", "netns", name, NULL);
    if (rv == 0)
        rv = host_run(reterr, "ip", "link", "set", veth, "master", bridge, "up", NULL);
    if (rv == 0)
        rv = host_run(reterr, "ip", "-n", name, "link", "set", "lo", "up", NULL);
    if (rv == 0)
        rv = host_run(reterr, "ip", "-n", name, "link", "set", "eth0", "up", NULL);
    if (rv == 0 && !c->ipv6)
        rv = netns_add_ipv4(c, m, name, reterr);
    if (rv == 0 && (c->ipv6 || c->dual_stack))
        rv = netns_add_ipv6(c, m, name, reterr);
    return rv;
}

int network_make(const struct cluster *c, struct err *reterr)
{
    char bridge[16], address[80];
    if (!c->local.networked)
        return 0;
    plan_bridge(c, bridge, sizeof bridge);
    (void)snprintf(address, sizeof address, "172.30.%u.254/24", c->local.subnet);
    int rv = host_run(reterr, "ip", "link", "add", bridge, "type", "bridge", NULL);
    if (rv == 0 && !c->ipv6)
        rv = host_run(reterr, "ip", "addr", "add", address, "dev", bridge, NULL);
    if (rv == 0 && (c->ipv6 || c->dual_stack)) {
        char gateway[64];
        plan_address6(c, NULL, gateway, sizeof gateway);
        (void)snprintf(address, sizeof address, "%s/64", gateway);
        rv = host_run(reterr, "ip", "addr", "add", address, "dev", bridge, "nodad", NULL);
    }
    if (rv == 0)
        rv = host_run(reterr, "ip", "link", "set", bridge, "up", NULL);
    for (size_t i = 0; rv == 0 && i < c->member_count; i++)
        if (c->members[i].kind != MEMBER_BALANCE)
            rv = netns_make(c, &c->members[i], reterr);
    if (rv == 0)
        uplink_open(c);
    return rv;
}

/* A closing connection keeps a pod's network namespace, and so its link, for a while after the pod has ended. */
static void pod_bridge_remove(void)
{
    SCOPED(buf_release) struct buf links = {};
    if (host_output(&links, NULL, "ip", "-brief", "link", "show", "master", "cni0", "type", "veth", NULL) == 0)
        for (struct slice rest = buf_slice(&links); rest.size > 0;) {
            struct slice line = slice_cut(&rest, '\n'), word = slice_cut(&line, ' ');
            SCOPED_TEXT char *name = mem_slice_dup(slice_cut(&word, '@'));
            (void)host_run(NULL, "ip", "link", "del", "dev", name, NULL); /* it may have gone meanwhile */
        }
    (void)host_run(NULL, "ip", "link", "del", "cni0", NULL);
}

void host_netproxy_clean_up(const struct cluster *c)
{
    SCOPED_TEXT char *proxy = mem_printf("%s/netproxy", c->programs);
    char dns[IP_TEXT_MAX];
    (void)host_run(NULL, proxy, "--cleanup", c->service_cidr[0] == '\0' ? NULL : "--dns-address", /* NULL ends the list */
                   plan_service_address(c, SERVICE_DNS, dns), NULL); /* absent is as good */
}

/* An installed host's network is its own, and other programs use it. A bridge that kept its address would be in the way
 * of the next cluster's pods. */
static void host_network_leave(const struct cluster *c)
{
    SCOPED(buf_release) struct buf text = {0};
    struct slice pods = slice_str(c->host.pod_cidr);
    SCOPED_TEXT char *first = mem_slice_dup(slice_cut(&pods, ','));
    host_netproxy_clean_up(c);
    if (first[0] != '\0' &&
        host_output(&text, NULL, "ip", "-o", "addr", "show", "dev", "cni0", "to", first, NULL) == 0 && text.size > 0)
        pod_bridge_remove();
    const char *conflist = "/etc/cni/net.d/10-keelson.conflist"; /* the node agent writes it */
    SCOPED_TEXT char *own = mem_printf("\"%s/data/", c->directory);
    buf_reset(&text);
    if (text_file_read(conflist, &text, NULL) == 0 && text.size > 0 && strstr(text.data, own) != NULL)
        (void)unlink(conflist); /* otherwise the next agent updates it */
}

/* A node that had the machine to itself has mounts at /var/lib/kubelet and /var/log. Where the machine's own container
 * runtime has run the pods, their mounts are the machine's, too. */
static void host_mounts_leave(const struct cluster *c)
{
    SCOPED_TEXT char *agent = mem_printf("%s/nodeagent", c->programs);
    for (size_t i = 0; i < c->member_count; i++) {
        SCOPED_TEXT char *node = mem_printf("%s/data/%s", c->directory, c->members[i].name), *run = mem_printf("%s/run/", node);
        (void)host_run(NULL, agent, "remove", "--unmount", run, NULL); /* none are as good */
        (void)host_run(NULL, agent, "leave", node, NULL);
    }
}

void network_remove(const struct cluster *c)
{
    char name[64];
    if (c->installed && c->nodes > 0)
        host_mounts_leave(c);
    if ((c->installed && c->nodes > 0) || plan_routes_only(c))
        host_network_leave(c);
    loopback_faults_remove(c);
    if (!c->local.networked)
        return;
    for (size_t i = 0; i < c->member_count; i++) {
        plan_netns(c, &c->members[i], name, sizeof name);
        (void)host_run(NULL, "ip", "netns", "del", name, NULL); /* absent is as good; leftovers() tells what is not */
        if (c->members[i].kind != MEMBER_BALANCE) {
            plan_veth(c, &c->members[i], name, sizeof name);
            (void)host_run(NULL, "ip", "link", "del", name, NULL);
        }
    }
    uplink_close(c);
}

/* --- cgroups --- */

static bool unified(void)
{
    struct statfs fs;
    return statfs("/sys/fs/cgroup", &fs) == 0 && (unsigned long)fs.f_type == CGROUP2_MAGIC;
}

const char *cgroups_hierarchy(void) { return unified() ? "/sys/fs/cgroup" : "/sys/fs/cgroup/pids"; }

static char *cgroup_directory(const struct cluster *c, const struct member *m)
{
    char name[64];
    plan_cgroup(c, m, name, sizeof name);
    return mem_printf("%s/%s", cgroups_hierarchy(), name);
}

static int rmdir_one(const char *path, const struct stat *st, int kind, struct FTW *at)
{
    (void)st;
    (void)at;
    if (kind == FTW_DP)
        (void)rmdir(path);
    return 0;
}

void cgroups_remove(const struct cluster *c)
{
    char name[64], pattern[128];
    glob_t found;
    plan_cgroup(c, NULL, name, sizeof name);
    (void)snprintf(pattern, sizeof pattern, unified() ? "/sys/fs/cgroup/%s" : "/sys/fs/cgroup/*/%s", name);
    if (glob(pattern, 0, NULL, &found) != 0)
        return;
    for (size_t i = 0; i < found.gl_pathc; i++)
        (void)nftw(found.gl_pathv[i], rmdir_one, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT);
    globfree(&found);
}

/* The child moves itself, before it becomes the program. */
static int cgroup_enter(const struct cluster *c, const struct member *m)
{
    SCOPED_TEXT char *all = cgroup_directory(c, NULL), *member = cgroup_directory(c, m), *leaf = mem_printf("%s/agent", member);
    SCOPED_TEXT char *file = mem_printf("%s/cgroup.procs", leaf);
    (void)mkdir(all, 0755);
    (void)mkdir(member, 0755);
    (void)mkdir(leaf, 0755);
    int fd = open(file, O_WRONLY | O_CLOEXEC);
    int rv = fd >= 0 && write(fd, "0", 1) == 1 ? 0 : -1;
    if (fd >= 0)
        (void)close(fd);
    return rv;
}

struct pids {
    int list[PIDS_MAX];
    size_t count;
};

static void pids_read(const char *file, struct pids *ret)
{
    SCOPED(buf_release) struct buf text = {0};
    if (text_file_read(file, &text, NULL) == 0) {
        for (char *at = text.data, *end; *at != '\0'; at = end + (*end == '\n')) {
            long pid = strtol(at, &end, 10);
            if (end == at)
                break;
            if (pid > 1 && pid != (long)getpid() && ret->count < PIDS_MAX)
                ret->list[ret->count++] = (int)pid;
        }
    }
}

/* The cgroup tree of pods is at most six levels deep below the member's. */
static void cgroup_pids(const struct cluster *c, const struct member *m, struct pids *ret)
{
    SCOPED_TEXT char *pattern = cgroup_directory(c, m);
    for (int depth = 0; depth < 7; depth++) {
        glob_t found;
        char *files = mem_printf("%s/cgroup.procs", pattern), *deeper = mem_printf("%s/*", pattern);
        if (glob(files, 0, NULL, &found) == 0) {
            for (size_t i = 0; i < found.gl_pathc; i++)
                pids_read(found.gl_pathv[i], ret);
            globfree(&found);
        }
        mem_free(files);
        mem_free(pattern);
        pattern = deeper;
    }
}

/* --- processes --- */

static char *pid_file(const struct cluster *c, const struct member *m, const char *process)
{
    return mem_printf("%s/pids/%s.%s", c->directory, m->name, process);
}

/* Returns the end of the second field of /proc/PID/stat. NULL: no such process. */
static const char *stat_read(int pid, struct buf *text)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%d/stat", pid);
    return text_file_read(path, text, NULL) == 0 ? strrchr(text->data, ')') : NULL;
}

/* `at` is the result of stat_read. */
static unsigned long long stat_field(const char *at, int number)
{
    for (int field = 2; field < number && at != NULL; field++)
        at = strchr(at + 1, ' ');
    return at == NULL ? 0 : strtoull(at + 1, NULL, 10);
}

/* Start time in clock ticks since boot: tells a process from a later one with the same number. 0: no such process.
 * A zombie with further threads, such as one in a sync, still holds its ports and locks. */
static unsigned long long start_time(int pid)
{
    SCOPED(buf_release) struct buf text = {0};
    unsigned long long ticks = 0;
    const char *at = stat_read(pid, &text);
    if (at != NULL && at[1] == ' ' && (at[2] != 'Z' || stat_field(at, 20) > 1) && at[2] != 'X')
        ticks = stat_field(at, 22);
    return ticks;
}

enum process_state process_state(const struct cluster *c, const struct member *m, const char *process, int *ret_pid)
{
    SCOPED(buf_release) struct buf text = {0};
    char *path = pid_file(c, m, process), *end = NULL;
    enum process_state state = c->host.units ? unit_state(process, ret_pid, NULL) : PROCESS_STOPPED;
    if (!c->host.units && access(path, F_OK) == 0 && text_file_read(path, &text, NULL) == 0) {
        int pid = (int)strtol(text.data, &end, 10);
        unsigned long long ticks = strtoull(end, NULL, 10);
        state = pid > 1 && ticks > 0 && start_time(pid) == ticks ? PROCESS_RUNNING : PROCESS_DIED;
        if (ret_pid != NULL)
            *ret_pid = pid;
    }
    mem_free(path);
    return state;
}

bool process_is_old(int pid, const char *program)
{
    char link[64], path[4096];
    (void)snprintf(link, sizeof link, "/proc/%d/exe", pid);
    ssize_t n = readlink(link, path, sizeof path - 1);
    return n > 0 && !slice_equal(slice_of(path, (size_t)n), slice_str(program));
}

static char *restarts_file(const struct cluster *c, const struct member *m, const char *process)
{
    return mem_printf("%s/pids/%s.%s.restarts", c->directory, m->name, process);
}

unsigned restarts_of(const struct cluster *c, const struct member *m, const char *process)
{
    struct buf text = {0};
    unsigned restarts = 0;
    if (c->host.units) {
        (void)unit_state(process, NULL, &restarts);
        return restarts;
    }
    SCOPED_TEXT char *path = restarts_file(c, m, process);
    unsigned n = access(path, F_OK) == 0 && text_file_read(path, &text, NULL) == 0 ? (unsigned)strtoul(text.data, NULL, 10) : 0;
    buf_release(&text);
    return n;
}

unsigned restarts_add(const struct cluster *c, const struct member *m, const char *process)
{
    unsigned n = restarts_of(c, m, process) + 1;
    SCOPED_TEXT char *path = restarts_file(c, m, process), *text = mem_printf("%u\n", n);
    (void)file_write(path, slice_str(text), 0644, NULL); /* a number for people */
    return n;
}

/* The pid file of a stopped process, which keeps its block for a start on a full disk. */
static char *spare_pid_file(const struct cluster *c, const struct member *m, const char *process)
{
    return mem_printf("%s/pids/.%s.%s", c->directory, m->name, process);
}

void process_forget(const struct cluster *c, const struct member *m, const char *process)
{
    SCOPED_TEXT char *path = pid_file(c, m, process), *spare = spare_pid_file(c, m, process);
    if (rename(path, spare) != 0)
        (void)unlink(path); /* absent is as good */
}

/* Between fork and exec; what goes wrong is told through the pipe, which exec closes. */
static void child_fail(int report_fd, const char *what) __attribute__((noreturn));
static void child_fail(int report_fd, const char *what)
{
    char text[512];
    int n = snprintf(text, sizeof text, "%s: %s", what, strerror(errno));
    (void)!write(report_fd, text, MIN((size_t)n, sizeof text - 1)); /* nobody else to tell */
    _exit(126);
}

/* On a full disk it reuses the block of the previous file: the process may be the one that frees space. */
static bool pid_file_write(const char *path, const char *spare, struct slice text)
{
    const int rv = file_write(path, text, 0644, NULL);
    if (rv != ERR_NO_SPACE)
        return rv == 0;

    const char *previous = path_is_absent(path) ? spare : path;
    const int fd = open(previous, O_WRONLY | O_NOFOLLOW | O_CLOEXEC); /* exec or exit follows */
    errno = ENOSPC;
    return fd >= 0 && write(fd, text.data, text.size) == (ssize_t)text.size && ftruncate(fd, (off_t)text.size) == 0 &&
           rename(previous, path) == 0;
}

/* Gives this process the OOM score that its unit would. The node agent logs a missing CAP_SYS_RESOURCE. */
static void process_protect(const char *process)
{
    const bool is_of_node = strcmp(process, "nodeagent") == 0 || strcmp(process, "netproxy") == 0;
    (void)oom_score_set(0, is_of_node ? OOM_SCORE_NODE : OOM_SCORE_CRITICAL, NULL);
}

static void child_main(const struct cluster *c, const struct member *m, const struct process_plan *p, int report_fd)
{
    char path[128], name[64];
    char *log = process_log_path(c, m, p->name);
    int fd = open(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    int null_fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    if (fd < 0 || null_fd < 0)
        child_fail(report_fd, log);
    (void)setsid();
    (void)signal(SIGHUP, SIG_DFL); /* the command may ignore it */
    (void)dup2(null_fd, 0);
    (void)dup2(fd, 1);
    (void)dup2(fd, 2);
    if (c->local.networked && cgroup_enter(c, m) < 0)
        child_fail(report_fd, "enter the member's cgroup");
    if (c->local.networked && m->kind != MEMBER_BALANCE) {
        plan_netns(c, m, name, sizeof name);
        (void)snprintf(path, sizeof path, "/run/netns/%s", name);
        int ns = open(path, O_RDONLY | O_CLOEXEC);
        if (ns < 0 || setns(ns, CLONE_NEWNET) != 0)
            child_fail(report_fd, path);
    }
    if (chdir(c->directory) != 0)
        child_fail(report_fd, c->directory);
    (void)syscall(SYS_close_range, 3U, ~0U, CLOSE_RANGE_CLOEXEC); /* what our own caller left open */
    if (c->local.inherited != NULL)
        inherited_take(c->local.inherited, p->name);
    /* Written here, because the parent may be killed before it could do so. */
    char *pids = pid_file(c, m, p->name), *text = mem_printf("%d %llu\n", (int)getpid(), start_time((int)getpid()));
    if (!pid_file_write(pids, spare_pid_file(c, m, p->name), slice_str(text)))
        child_fail(report_fd, pids);
    plan_health_address(c, m, p->name, name, sizeof name);
    (void)setenv(HEALTH_ADDRESS_VARIABLE, name, 1);
    for (size_t i = 0; i < p->variable_count; i++)
        (void)putenv(p->variables[i]);
    loopback_faults_preload(c, m, p->name);
    if (c->installed || c->local.networked) /* other clusters have no pods to compete with */
        process_protect(p->name);
    (void)execv(p->argv[0], p->argv);
    child_fail(report_fd, p->argv[0]);
}

static int program_check(const struct process_plan *p, struct err *reterr)
{
    return access(p->argv[0], X_OK) == 0 ? 0 : err_set(reterr, ERR_NOT_FOUND, "program %s is missing: run make", p->argv[0]);
}

static int start_as_units(const struct cluster *c, const char *const *processes, size_t count, struct err *reterr)
{
    return units_link(c, reterr) == 0 ? units_start(processes, count, reterr) : ERR_IO;
}

int process_start(const struct cluster *c, const struct member *m, const struct process_plan *p, struct err *reterr)
{
    if (program_check(p, reterr) != 0)
        return ERR_NOT_FOUND;
    if (c->host.units)
        return start_as_units(c, (const char *[]){p->name}, 1, reterr);
    int report[2];
    char why[512];
    if (pipe2(report, O_CLOEXEC) != 0)
        return err_set_errno(reterr, errno, "create a pipe");
    (void)fflush(stdout);
    pid_t pid = fork();
    if (pid == 0)
        child_main(c, m, p, report[1]);
    int number = errno;
    (void)close(report[1]);
    ssize_t n = pid < 0 ? 0 : read(report[0], why, sizeof why); /* ends when the program has begun */
    (void)close(report[0]);
    if (pid < 0)
        return err_set_errno(reterr, number, "start %s", p->name);
    if (n > 0) {
        (void)waitpid(pid, NULL, 0);
        return err_set(reterr, ERR_IO, "start %s of %s: %.*s", p->name, m->name, (int)n, why);
    }
    return 0;
}

/* The number may be another process' by now. */
static void pids_of_mounts(const char *file, struct pids *ret)
{
    const size_t before = ret->count;
    pids_read(file, ret);
    for (size_t i = before; i < ret->count; i++) {
        char path[64];
        SCOPED(buf_release) struct buf words = {0};
        (void)snprintf(path, sizeof path, "/proc/%d/cmdline", ret->list[i]);
        if (access(path, F_OK) != 0 || text_file_read(path, &words, NULL) != 0 || memmem(words.data, words.size, "mounts-of", 10) == NULL)
            ret->list[i--] = ret->list[--ret->count];
    }
}

/* HAProxy outlives the ingress that started it, and one that has given its sockets away lives on until its last request
 * is answered. They are known by the configuration in their command lines. */
static void pids_of_haproxy(const struct cluster *c, const struct member *m, struct pids *ret)
{
    glob_t found;
    SCOPED_TEXT char *configuration = mem_printf("%s/data/%s/ingress/haproxy.cfg", c->directory, m->name);
    if (glob("/proc/[0-9]*/cmdline", 0, NULL, &found) == 0) {
        for (size_t i = 0; i < found.gl_pathc && ret->count < PIDS_MAX; i++) {
            SCOPED(buf_release) struct buf words = {0};
            if (text_file_read(found.gl_pathv[i], &words, NULL) == 0 && words.size > 0 &&
                memmem(words.data, words.size, configuration, strlen(configuration) + 1) != NULL)
                ret->list[ret->count++] = (int)strtol(found.gl_pathv[i] + strlen("/proc/"), NULL, 10);
        }
        globfree(&found);
    }
}

/* The owner of its directory in /proc is root whenever it may not dump core. */
static bool has_uid(int pid, long uid)
{
    SCOPED(buf_release) struct buf status = {};
    SCOPED_TEXT char *path = mem_printf("/proc/%d/status", pid);
    const char *line = text_file_read(path, &status, NULL) == 0 ? strstr(status.data, "\nUid:") : NULL;
    return line != NULL && strtol(line + strlen("\nUid:"), NULL, 10) == uid;
}

void haproxies_end(const struct cluster *c, const struct member *m, long uid)
{
    struct pids pids = {.count = 0};
    pids_of_haproxy(c, m, &pids);
    for (size_t i = 0; i < pids.count; i++)
        if (uid == -1 || has_uid(pids.list[i], uid))
            (void)kill(pids.list[i], SIGUSR1); /* gone already is as good */
}

static void member_pids(const struct cluster *c, const struct member *m, bool all, struct pids *ret)
{
    ret->count = 0;
    for (struct process_iterator i = plan_iterate(c, m); plan_next(&i);) {
        int pid;
        if (process_state(c, m, i.name, &pid) == PROCESS_RUNNING)
            ret->list[ret->count++] = pid;
    }
    if (all && c->installed && m->kind == MEMBER_NODE) { /* its processes stand in no cgroup of ours: the one that holds its mounts */
        SCOPED_TEXT char *file = mem_printf("%s/data/%s/mounts.pid", c->directory, m->name);
        if (access(file, F_OK) == 0)
            pids_of_mounts(file, ret);
        pids_of_haproxy(c, m, ret);
    }
    if (all && (c->local.networked || (c->installed && m->kind == MEMBER_NODE)))
        cgroup_pids(c, m, ret);
}

/* Until it has ended, or `deadline`. A child of this process is reaped. */
static void wait_end(int pid, uint64_t deadline)
{
    int fd = (int)syscall(SYS_pidfd_open, pid, 0);
    if (fd < 0)
        return;
    struct pollfd ready = {.fd = fd, .events = POLLIN};
    uint64_t now = monotonic_ms();
    (void)poll(&ready, 1, deadline > now ? (int)(deadline - now) : 0);
    siginfo_t info;
    (void)waitid(P_PIDFD, (id_t)fd, &info, WEXITED | WNOHANG); /* somebody else's child is not ours to reap */
    (void)close(fd);
}

static bool is_killed(int pid)
{
    char path[64];
    SCOPED(buf_release) struct buf text = {0};
    unsigned long long pending = 0;
    (void)snprintf(path, sizeof path, "/proc/%d/status", pid); /* fits */
    if (text_file_read(path, &text, NULL) == 0) {
        static const char *const names[] = {"SigPnd:", "ShdPnd:"};
        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
            const char *at = strstr(text.data, names[i]);
            pending |= at == NULL ? 0 : strtoull(at + strlen(names[i]), NULL, 16);
        }
    }
    return (pending & 1ull << (SIGKILL - 1)) != 0;
}

/* On a busy machine an exit takes a moment, in which whoever starts the process again would find it running. */
static bool is_ending(int pid)
{
    SCOPED(buf_release) struct buf text = {0};
    const bool is_exiting = (stat_field(stat_read(pid, &text), 9) & KERNEL_PF_EXITING) != 0;
    return is_exiting || is_killed(pid);
}

bool member_is(const struct cluster *c, const struct member *m, enum process_state state)
{
    for (struct process_iterator i = plan_iterate(c, m); plan_next(&i);)
        if (process_state(c, m, i.name, NULL) != state)
            return false;
    return true;
}

/* Units start together, because each reload of systemd takes a tenth of a second. */
struct unit_batch {
    const char *processes[KEELSON_MEMBERS_MAX * KEELSON_PROCESSES_MAX];
    size_t count;
};

static int start_or_batch(const struct cluster *c, const struct member *m, const char *only, struct unit_batch *units, struct err *reterr)
{
    struct process_plan plans[KEELSON_PROCESSES_MAX];
    size_t count = plan_processes(c, m, plans);
    char *data = mem_printf("%s/data/%s", c->directory, m->name);
    int rv = directory_make(data, 0755, reterr);
    mem_free(data);
    if (rv == 0 && m->kind == MEMBER_MASTER && c->local.static_masters)
        rv = archive_directory_make(c, reterr);
    if (rv == 0 && m->kind == MEMBER_MASTER && c->local.static_masters)
        rv = static_write(c, m, reterr);
    for (size_t i = 0; rv == 0 && i < count; i++) {
        int pid;
        if (only != NULL && strcmp(only, plans[i].name) != 0)
            continue;
        if (process_state(c, m, plans[i].name, &pid) == PROCESS_RUNNING && is_ending(pid))
            wait_end(pid, monotonic_ms() + END_WAIT_MS);
        if (process_state(c, m, plans[i].name, NULL) == PROCESS_RUNNING)
            continue;
        if (c->host.units) {
            rv = program_check(&plans[i], reterr);
            units->processes[units->count++] = plans[i].name;
        } else {
            rv = process_start(c, m, &plans[i], reterr);
        }
    }
    for (size_t i = 0; i < count; i++)
        plan_release(&plans[i]);
    return rv;
}

int members_start(const struct cluster *c, const struct member *const *members, size_t count, struct err *reterr)
{
    struct unit_batch units = {0};
    int rv = 0;
    ASSERT(count <= KEELSON_MEMBERS_MAX);

    for (size_t i = 0; rv == 0 && i < count; i++)
        rv = start_or_batch(c, members[i], NULL, &units, reterr);
    return rv == 0 && units.count > 0 ? start_as_units(c, units.processes, units.count, reterr) : rv;
}

int member_start(const struct cluster *c, const struct member *m, struct err *reterr)
{
    return members_start(c, &m, 1, reterr);
}

int member_start_one(const struct cluster *c, const struct member *m, const char *process, struct err *reterr)
{
    struct unit_batch units = {0};
    bool exists = false;
    for (struct process_iterator i = plan_iterate(c, m); plan_next(&i);)
        exists |= strcmp(i.name, process) == 0;
    if (!exists)
        return err_set(reterr, ERR_NOT_FOUND, "%s has no process %s: see keelson status", m->name, process);

    const int rv = start_or_batch(c, m, process, &units, reterr);
    return rv == 0 && units.count > 0 ? start_as_units(c, units.processes, units.count, reterr) : rv;
}

/* Signals until nothing is left: what is killed may have been about to start something. */
static bool end_round(const struct cluster *c, const struct member *m, int signal, bool all, uint64_t deadline)
{
    struct pids pids;
    for (;;) {
        member_pids(c, m, all, &pids);
        if (pids.count == 0)
            return true;
        if (monotonic_ms() >= deadline)
            return false;
        for (size_t i = 0; i < pids.count; i++)
            (void)kill(pids.list[i], signal);
        for (size_t i = 0; i < pids.count; i++)
            wait_end(pids.list[i], deadline);
    }
}

static int units_end(const struct cluster *c, const struct member *m, bool kill, struct err *reterr)
{
    int rv = 0;
    for (struct process_iterator i = plan_iterate(c, m); rv == 0 && plan_next(&i);)
        rv = unit_end(i.name, kill, reterr);
    return rv;
}

int process_end(const struct cluster *c, const struct member *m, const char *process, struct err *reterr)
{
    int pid;
    if (c->host.units)
        return unit_end(process, false, reterr);
    if (process_state(c, m, process, &pid) == PROCESS_RUNNING) {
        (void)kill(pid, SIGTERM);
        wait_end(pid, monotonic_ms() + END_WAIT_MS);
    }
    if (process_state(c, m, process, &pid) == PROCESS_RUNNING)
        return err_set(reterr, ERR_TIMEOUT, "%s did not exit: see keelson status", process);
    process_forget(c, m, process);
    return 0;
}

int process_restart(const struct cluster *c, const struct member *m, const struct process_plan *p, struct err *reterr)
{
    int pid;
    if (process_state(c, m, p->name, &pid) != PROCESS_RUNNING)
        return 0;
    (void)kill(pid, SIGTERM); /* it may have exited */
    if (c->host.units)
        return 0; /* systemd starts it */
    if (strcmp(p->name, "balance") == 0) /* it shares its port, and accepts nothing while its requests finish */
        return process_start(c, m, p, reterr);
    wait_end(pid, monotonic_ms() + END_WAIT_MS);
    return process_state(c, m, p->name, NULL) == PROCESS_DIED ? process_start(c, m, p, reterr) : 0;
}

int member_end(const struct cluster *c, const struct member *m, int signal, bool all, struct err *reterr)
{
    int rv = c->host.units ? units_end(c, m, signal == SIGKILL, reterr) : 0;
    if (rv < 0)
        return rv;
    bool ended = end_round(c, m, signal, all && signal == SIGKILL, monotonic_ms() + END_WAIT_MS);
    if (!ended || all)
        ended = end_round(c, m, SIGKILL, all, monotonic_ms() + END_WAIT_MS);
    for (struct process_iterator i = plan_iterate(c, m); ended && plan_next(&i);)
        process_forget(c, m, i.name);
    if (!ended)
        return err_set(reterr, ERR_TIMEOUT, "the processes of %s did not exit: see keelson status", m->name);
    return 0;
}

/* --- looking --- */

static void leftover_links(const struct cluster *c, struct buf *out)
{
    char prefix[16];
    SCOPED(buf_release) struct buf text = {0};
    (void)snprintf(prefix, sizeof prefix, "kn%s", c->tag);
    (void)host_output(&text, NULL, "ip", "-o", "link", NULL); /* without ip there are no links of ours */
    if (text.size > 0 && memmem(text.data, text.size, prefix, strlen(prefix)) != NULL)
        buf_printf(out, "network devices %s*\n", prefix);
    buf_reset(&text);
    (void)host_output(&text, NULL, "ip", "netns", "list", NULL);
    if (text.size > 0 && memmem(text.data, text.size, prefix, strlen(prefix)) != NULL)
        buf_printf(out, "network namespaces %s*\n", prefix);
}

void leftovers(const struct cluster *c, struct buf *out)
{
    char name[64], pattern[128];
    glob_t found;
    struct buf mounts = {0};
    for (size_t i = 0; i < c->member_count; i++) {
        struct pids pids;
        member_pids(c, &c->members[i], true, &pids);
        for (size_t j = 0; j < pids.count; j++)
            buf_printf(out, "process %d of %s\n", pids.list[j], c->members[i].name);
    }
    if (!c->local.networked)
        return;
    leftover_links(c, out);
    plan_cgroup(c, NULL, name, sizeof name);
    (void)snprintf(pattern, sizeof pattern, unified() ? "/sys/fs/cgroup/%s" : "/sys/fs/cgroup/*/%s", name);
    if (glob(pattern, 0, NULL, &found) == 0) {
        for (size_t i = 0; i < found.gl_pathc; i++)
            buf_printf(out, "cgroup %s\n", found.gl_pathv[i]);
        globfree(&found);
    }
    SCOPED_TEXT char *below = mem_printf("%s/", c->directory); /* the directory itself may be a container's volume */
    if (text_file_read("/proc/self/mountinfo", &mounts, NULL) == 0 && strstr(mounts.data, below) != NULL)
        buf_printf(out, "mounts under %s\n", c->directory);
    buf_release(&mounts);
}

char *process_log_path(const struct cluster *c, const struct member *m, const char *process)
{
    return mem_printf("%s/logs/%s.%s.log", c->directory, m->name, process);
}

const char *log_location(const struct cluster *c, char *text, size_t size)
{
    if (c->host.units)
        (void)snprintf(text, size, "journalctl -u 'keelson-*'");
    else
        (void)snprintf(text, size, "%s/logs", c->directory);
    return text;
}

void log_tail(const struct cluster *c, const struct member *m, const char *process, unsigned lines, struct buf *out)
{
    if (c->host.units) {
        unit_log(process, lines, out);
        return;
    }
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *path = process_log_path(c, m, process);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    (void)lseek(fd, -OUTPUT_MAX, SEEK_END); /* a shorter log is read whole */
    if (fd >= 0 && fd_read_all(fd, OUTPUT_MAX, &text) == 0 && text.size > 0) {
        size_t at = text.size - 1;
        while (at > 0 && (text.data[at - 1] != '\n' || --lines > 0))
            at--;
        buf_append_slice(out, slice_from(buf_slice(&text), at));
    }
    if (fd >= 0)
        (void)close(fd);
}
