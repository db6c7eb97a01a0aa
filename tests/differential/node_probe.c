/* The only program in the images of tests/differential/node. It prints what a container can see, one fact per line as
 * KEY, a tab, VALUE, and then runs the steps in the variable PROBE, or in the argument after "--do". Steps are
 * separated by ';' and listed in `steps` below; a first step "quiet" leaves the facts out. Linked statically. */
#include <arpa/inet.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/personality.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define COUNT(array) (sizeof(array) / sizeof(array)[0])
#define TEXT_MAX (1 << 20)
#define PATH_BYTES 4096

static char text[TEXT_MAX];

static const char *outcome(long rv) { return rv >= 0 ? "ok" : strerrorname_np(errno); }

/* The content in `text`, or NULL. */
static char *slurp(const char *path)
{
    size_t size = 0;
    const int fd = open(path, O_RDONLY | O_NONBLOCK);
    if (fd < 0)
        return NULL;
    for (ssize_t n; size < sizeof text - 1 && (n = read(fd, text + size, sizeof text - 1 - size)) > 0;)
        size += (size_t)n;
    (void)close(fd);
    text[size] = '\0';
    return text;
}

static void fact(const char *kind, const char *name, const char *value)
{
    printf("%s%s%s\t", kind, *name == '\0' ? "" : " ", name);
    for (const unsigned char *at = (const unsigned char *)value; *at != '\0'; at++)
        if (*at == '\n')
            printf("\\n");
        else
            printf(*at < ' ' || *at > '~' ? "\\x%02x" : "%c", *at);
    printf("\n");
}

static void file_facts(const char *kind, const char *directory, const char *const *names, size_t count)
{
    char path[PATH_BYTES];
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(path, sizeof path, "%s/%s", directory, names[i]);
        if (slurp(path) != NULL)
            fact(kind, names[i], text);
    }
}

/* Type, mode, owner and content of `path`, and of what is below it down to `depth`. */
static void tree(const char *path, int depth)
{
    struct stat st;
    char below[PATH_BYTES] = "";
    if (lstat(path, &st) != 0) {
        fact("file", path, outcome(-1));
        return;
    }
    printf("file %s\t%06o %u:%u", path, st.st_mode, st.st_uid, st.st_gid);
    if (S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode))
        printf(" %u,%u", major(st.st_rdev), minor(st.st_rdev));
    if (S_ISLNK(st.st_mode) && readlink(path, below, sizeof below - 1) > 0)
        printf(" -> %s", below);
    if (S_ISDIR(st.st_mode) || S_ISREG(st.st_mode))
        printf(" write %s", outcome(access(path, W_OK)));
    printf("\n");
    if (S_ISREG(st.st_mode) && st.st_size < 65536)
        fact("content", path, slurp(path) == NULL ? outcome(-1) : text);
    struct dirent **entries;
    const int count = S_ISDIR(st.st_mode) && depth > 0 ? scandir(path, &entries, NULL, alphasort) : 0;
    for (int i = 0; i < count; i++) {
        (void)snprintf(below, sizeof below, "%s/%s", path, entries[i]->d_name);
        if (strcmp(entries[i]->d_name, ".") != 0 && strcmp(entries[i]->d_name, "..") != 0)
            tree(below, depth - 1);
    }
}

/* --- the facts --- */

static void process_facts(char **argv)
{
    static const char *const wanted[] = {"Umask",  "Uid",        "Gid",     "Groups",      "SigBlk",
                                         "SigIgn", "CapInh",     "CapPrm",  "CapEff",      "CapBnd",
                                         "CapAmb", "NoNewPrivs", "Seccomp", "Cpus_allowed"};
    static const char *const files[] = {"oom_score_adj", "uid_map", "gid_map", "attr/current", "cgroup"};
    char name[PATH_BYTES];
    for (int i = 0; argv[i] != NULL; i++) {
        (void)snprintf(name, sizeof name, "%d", i);
        fact("argument", name, argv[i]);
    }
    for (char **at = environ; *at != NULL; at++) {
        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(*at, "="), *at);
        fact("variable", name, *at + strlen(name));
    }
    fact("directory", "", getcwd(name, sizeof name) == NULL ? outcome(-1) : name);
    fact("hostname", "", gethostname(name, sizeof name) != 0 ? outcome(-1) : name);
    printf("process\tfirst %d, session leader %d, nice %d\n", getpid() == 1, getsid(0) == getpid(), nice(0));
    for (char *rest = slurp("/proc/self/status"), *line; (line = strsep(&rest, "\n")) != NULL;) {
        const char *key = strsep(&line, ":");
        for (size_t i = 0; i < COUNT(wanted) && line != NULL; i++)
            if (strcmp(key, wanted[i]) == 0)
                printf("status %s%s\n", key, line);
    }
    file_facts("self", "/proc/self", files, COUNT(files));
    for (int i = 0; i < RLIMIT_NLIMITS; i++) {
        struct rlimit limit;
        if (getrlimit((unsigned)i, &limit) == 0)
            printf("rlimit %d\t%lld %lld\n", i, (long long)limit.rlim_cur, (long long)limit.rlim_max);
    }
}

static void descriptor_facts(void)
{
    char path[64];
    for (int fd = 0; fd < 64; fd++) {
        struct stat st;
        if (fstat(fd, &st) != 0)
            continue;
        (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
        const int again = open(path, (fd == 0 ? O_RDONLY : O_WRONLY) | O_NONBLOCK | O_NOCTTY);
        const char *reopened = outcome(again);
        printf("descriptor %d\ttype %02o, terminal %d, reopen %s\n", fd, st.st_mode >> 12, isatty(fd), reopened);
        if (again >= 0)
            (void)close(again);
    }
}

static void namespace_facts(void)
{
    static const char *const names[] = {"net", "ipc", "uts", "pid", "user", "cgroup", "time"};
    for (size_t i = 0; i < COUNT(names); i++) {
        char path[64], link[64] = "";
        (void)snprintf(path, sizeof path, "/proc/self/ns/%s", names[i]);
        fact("namespace", names[i], readlink(path, link, sizeof link - 1) < 0 ? outcome(-1) : link);
    }
}

/* "36 35 98:0 /root /target rw,noatime master:1 - tmpfs source rw,size=1k" */
static void mount_facts(void)
{
    for (char *rest = slurp("/proc/self/mountinfo"), *line; (line = strsep(&rest, "\n")) != NULL;) {
        char target[PATH_BYTES], options[256], type[64], super[256] = "";
        char *after = strstr(line, " - ");
        if (after == NULL || sscanf(line, "%*s %*s %*s %*s %4095s %255s", target, options) != 2 ||
            sscanf(after, " - %63s %*s %255s", type, super) < 1)
            continue;
        *after = '\0';
        const bool has_settings = strcmp(type, "tmpfs") == 0 || strcmp(type, "devpts") == 0;
        printf("mount %s\t%s %s%s%s (%s)\n", target, type, options, strstr(line, " shared:") != NULL ? " shared" : "",
               strstr(line, " master:") != NULL ? " slave" : "", has_settings ? super : "");
    }
}

static void facts(char **argv)
{
    static const char *const limits[] = {"cpu/cpu.shares",
                                         "cpu/cpu.cfs_quota_us",
                                         "cpu/cpu.cfs_period_us",
                                         "memory/memory.limit_in_bytes",
                                         "memory/memory.memsw.limit_in_bytes",
                                         "memory/memory.soft_limit_in_bytes",
                                         "pids/pids.max",
                                         "devices/devices.list",
                                         "cpuset/cpuset.cpus",
                                         "cgroup.controllers",
                                         "cpu.weight",
                                         "cpu.max",
                                         "memory.max",
                                         "memory.high",
                                         "memory.min",
                                         "memory.swap.max",
                                         "memory.oom.group",
                                         "pids.max"};
    static const char *const sysctls[] = {"kernel/shm_rmid_forced",
                                          "kernel/domainname",
                                          "net/ipv4/ip_unprivileged_port_start",
                                          "net/ipv4/ping_group_range",
                                          "net/ipv4/ip_local_port_range",
                                          "net/ipv4/ip_local_reserved_ports",
                                          "net/ipv4/tcp_syncookies",
                                          "net/ipv4/tcp_keepalive_time",
                                          "net/ipv4/tcp_keepalive_intvl",
                                          "net/ipv4/tcp_keepalive_probes",
                                          "net/ipv4/tcp_fin_timeout",
                                          "net/ipv4/tcp_rmem",
                                          "net/ipv4/tcp_wmem",
                                          "net/ipv4/tcp_slow_start_after_idle",
                                          "net/ipv4/tcp_notsent_lowat",
                                          "net/core/somaxconn"};
    static const char *const paths[] = {"/", "/etc/hosts", "/etc/hostname", "/etc/resolv.conf", "/sys/fs/cgroup"};
    process_facts(argv);
    descriptor_facts();
    namespace_facts();
    mount_facts();
    file_facts("cgroup", "/sys/fs/cgroup", limits, COUNT(limits));
    file_facts("sysctl", "/proc/sys", sysctls, COUNT(sysctls));
    for (size_t i = 0; i < COUNT(paths); i++)
        tree(paths[i], 0);
    tree("/dev", 2);
}

/* --- the steps --- */

static long number(const char *word) { return strtol(word, NULL, 10); }

static void step_look(const char *path) { tree(path, 6); }
static void step_exit(const char *code) { exit((int)number(code)); }
static void step_open(const char *path) { fact("open", path, outcome(open(path, O_RDONLY | O_NONBLOCK))); }
static void step_nothing(const char *word) { (void)word; }

/* The last two names of its cgroup's path. */
static void step_own_cgroup(const char *word)
{
    (void)word;
    for (char *rest = slurp("/proc/self/cgroup"), *line; (line = strsep(&rest, "\n")) != NULL;)
        if (strstr(line, "/pod") != NULL) {
            fact("own cgroup", "", strstr(line, "/pod"));
            return;
        }
}

/* The file in `directory` on which its network namespace is mounted. */
static void step_own_network(const char *directory)
{
    struct stat own, st;
    char path[PATH_BYTES];
    struct dirent **entries;
    const int count = stat("/proc/self/ns/net", &own) == 0 ? scandir(directory, &entries, NULL, alphasort) : 0;
    for (int i = 0; i < count; i++) {
        (void)snprintf(path, sizeof path, "%s/%s", directory, entries[i]->d_name);
        if (stat(path, &st) == 0 && st.st_dev == own.st_dev && st.st_ino == own.st_ino)
            fact("own network", "", entries[i]->d_name);
    }
}

static void step_create(const char *path)
{
    fact("create", path, outcome(open(path, O_WRONLY | O_CREAT, 0666)));
    tree(path, 0);
}

static void step_sleep(const char *ms)
{
    (void)nanosleep(&(struct timespec){number(ms) / 1000, number(ms) % 1000 * 1000000}, NULL);
}

/* "3000*a b%0a": the bytes after '*' that many times; %XX is one byte. */
static void bytes_write(FILE *to, const char *word)
{
    const char *star = strchr(word, '*');
    for (long n = star == NULL ? 1 : number(word); n > 0; n--)
        for (const char *at = star == NULL ? word : star + 1; *at != '\0'; at++) {
            const bool is_escape = at[0] == '%' && at[1] != '\0' && at[2] != '\0';
            (void)fputc(is_escape ? (int)strtol((char[]){at[1], at[2], '\0'}, NULL, 16) : *at, to);
            at += is_escape ? 2 : 0;
        }
    (void)fflush(to);
}

static void step_out(const char *word) { bytes_write(stdout, word); }
static void step_err(const char *word) { bytes_write(stderr, word); }

/* "PATH BYTES" */
static void step_append(const char *words)
{
    char path[PATH_BYTES];
    (void)snprintf(path, sizeof path, "%.*s", (int)strcspn(words, " "), words);
    FILE *file = fopen(path, "a");
    if (file == NULL) {
        fact("append", path, outcome(-1));
        return;
    }
    bytes_write(file, words + strlen(path) + (words[strlen(path)] == ' '));
    (void)fclose(file);
}

static void step_fail_once(const char *mark)
{
    if (open(mark, O_WRONLY | O_CREAT | O_EXCL, 0666) >= 0)
        exit(3);
}

static void step_await(const char *path)
{
    while (access(path, F_OK) != 0)
        step_sleep("20");
}

/* The process exits with this code, and its child runs the remaining steps. */
static void step_leave(const char *code)
{
    if (fork() != 0)
        step_exit(code);
}

static void step_close_output(const char *word)
{
    (void)word;
    (void)close(1);
    (void)close(2);
}

static void step_read_input(const char *word)
{
    (void)word;
    while (read(0, text, sizeof text) > 0)
        ;
}

/* Writes so many MiB, in lines of 8 KiB. */
static void step_flood(const char *mib)
{
    for (long i = 0; i < number(mib) * 128; i++)
        printf("%08191ld\n", i);
}

/* Creates a directory that only its owner may use, as a database does. */
static void step_private(const char *path) { fact("private", path, outcome(mkdir(path, 0700))); }

static void step_crash(const char *word)
{
    (void)word;
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    __builtin_trap();
}

/* Fills so many MiB. The pause lets the runtime subscribe to the cgroup's OOM events first. */
static void step_eat(const char *mib)
{
    step_sleep("1000");
    const size_t size = (size_t)number(mib) << 20;
    volatile char *memory = malloc(size);
    for (size_t i = 0; memory != NULL && i < size; i += 4096)
        memory[i] = 1;
    free((char *)memory);
}

/* What `step` does to a child process. */
static void in_child(const char *name, void (*step)(const char *word), const char *word)
{
    int status = 0;
    const pid_t pid = fork();
    if (pid == 0) {
        step(word);
        _exit(0);
    }
    (void)waitpid(pid, &status, 0);
    step_sleep("300"); /* on cgroup v2 the OOM killer goes on to this process */
    printf("child %s\tstatus %d\n", name, status & ~0x80);
}

static void step_child_eats(const char *mib) { in_child("eats", step_eat, mib); }

static void call_as_i386(const char *word)
{
    (void)word;
#ifdef __x86_64__
    long call = 20; /* getpid */
    __asm__ volatile("int $0x80" : "+a"(call) : : "r8", "r9", "r10", "r11", "memory");
#endif
}

/* Every argument is invalid, so no call does anything: the error shows whether a filter stopped it. */
static void step_calls(const char *word)
{
#define CALL(name)                                                                                                     \
    {                                                                                                                  \
        #name, SYS_##name                                                                                              \
    }
    static const struct {
        const char *name;
        long number;
    } calls[] = {CALL(add_key),
                 CALL(adjtimex),
                 CALL(bpf),
                 CALL(chroot),
                 CALL(clock_adjtime),
                 CALL(clone3),
                 CALL(fanotify_init),
                 CALL(fsopen),
                 CALL(get_mempolicy),
                 CALL(io_uring_setup),
                 CALL(kcmp),
                 CALL(keyctl),
                 CALL(mbind),
                 CALL(migrate_pages),
                 CALL(mount),
                 CALL(move_pages),
                 CALL(name_to_handle_at),
                 CALL(open_by_handle_at),
                 CALL(perf_event_open),
                 CALL(pidfd_getfd),
                 CALL(pivot_root),
                 CALL(process_madvise),
                 CALL(process_vm_readv),
                 CALL(process_vm_writev),
                 CALL(ptrace),
                 CALL(quotactl),
                 CALL(request_key),
                 CALL(set_mempolicy),
                 CALL(set_mempolicy_home_node),
                 CALL(sethostname),
                 CALL(setns),
                 CALL(syslog),
                 CALL(umount2),
                 CALL(unshare),
                 CALL(userfaultfd),
                 CALL(mkdirat)};
    for (size_t i = 0; i < COUNT(calls); i++)
        fact("call", calls[i].name, outcome(syscall(calls[i].number, -1L, -1L, -1L, -1L, -1L, -1L)));
    fact("call", "clone", outcome(syscall(SYS_clone, CLONE_NEWUSER | CLONE_FS, 0, 0, 0, 0)));
    fact("call", "socket of vsock", outcome(socket(AF_VSOCK, -1, 0)));
    fact("call", "personality of 32 bits", outcome(personality(PER_LINUX32)));
    fact("call", "personality with executable data", outcome(personality(READ_IMPLIES_EXEC)));
    fact("call", "personality query", outcome(personality(0xffffffff)));
    in_child("i386", call_as_i386, word);
}

static int listener(long port)
{
    const struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    return bind(fd, (const struct sockaddr *)&address, sizeof address) == 0 && listen(fd, 16) == 0 ? fd : -1;
}

static void step_network(const char *word)
{
    (void)word;
    fact("network", "port 80", outcome(listener(80)));
    fact("network", "ping socket", outcome(socket(AF_INET, SOCK_DGRAM, IPPROTO_ICMP)));
    fact("network", "raw socket", outcome(socket(AF_INET, SOCK_RAW, IPPROTO_ICMP)));
}

/* False: `path` names none of the responses that come late, in part or never. */
static bool respond_badly(int fd, const char *path)
{
#define HEAD "HTTP/1.1 200 OK\r\n"
    static const struct {
        const char *path, *first;
        int padding_bytes;
        const char *pause_ms, *rest;
    } responses[] = {
        {"/late", "", 0, "1000", HEAD "Content-Length: 0\r\n\r\n"},
        {"/never", "", 0, "600000", ""},
        {"/closed", "", 0, "0", ""},
        {"/head-cut", HEAD, 0, "0", ""},
        {"/body-cut", HEAD "Content-Length: 100\r\n\r\n", 10, "0", ""},
        {"/body-stalls", HEAD "Content-Length: 100\r\n\r\n", 10, "600000", ""},
        {"/long-body-cut", HEAD "Content-Length: 100000\r\n\r\n", 20000, "0", ""},
        {"/long-body-stalls", HEAD "\r\n", 20000, "600000", ""},
        {"/stays-open", HEAD "Content-Length: 10\r\n\r\n", 10, "600000", ""},
        {"/hints", "HTTP/1.1 103 Early Hints\r\n\r\n", 0, "200", HEAD "\r\n"},
    };
    size_t i = 0;
    while (i < COUNT(responses) && strcmp(responses[i].path, path) != 0)
        i++;
    if (i == COUNT(responses) || fork() != 0)
        return i < COUNT(responses);

    dprintf(fd, "%s%*s", responses[i].first, responses[i].padding_bytes, "");
    step_sleep(responses[i].pause_ms);
    dprintf(fd, "%s", responses[i].rest);
    _exit(0);
}

/* Responds to /STATUS/LOCATION with that status and Location, to /loop with a redirect to itself, else with 200. Prints
 * each distinct request once. */
static void respond(int fd)
{
    static char seen[64][1024];
    static size_t seen_count;
    char request[1024] = "", path[512] = "", *location = NULL;
    for (size_t size = 0; strstr(request, "\r\n\r\n") == NULL;) {
        const ssize_t n = read(fd, request + size, sizeof request - 1 - size);
        if (n <= 0)
            return;
        size += (size_t)n;
    }
    size_t i = 0;
    while (i < seen_count && strcmp(seen[i], request) != 0)
        i++;
    if (i == seen_count && seen_count < COUNT(seen)) {
        memcpy(seen[seen_count++], request, sizeof request);
        fact("request", "", request);
    }
    (void)sscanf(request, "%*s %511s", path);
    if (respond_badly(fd, path))
        return;
    long status = strtol(path + 1, &location, 10);
    if (strcmp(path, "/loop") == 0) {
        status = 302;
        location = "//loop";
    }
    const bool redirects = status != 0 && *location == '/';
    dprintf(fd, "HTTP/1.1 %ld X\r\n%s%s%sContent-Length: 0\r\nConnection: close\r\n\r\n", status == 0 ? 200 : status,
            redirects ? "Location: " : "", redirects ? location + 1 : "", redirects ? "\r\n" : "");
}

static void step_serve(const char *port)
{
    const int server = listener(number(port));
    if (fork() != 0)
        return;
    for (int fd; (fd = accept(server, NULL, NULL)) >= 0; (void)close(fd))
        respond(fd);
    _exit(1);
}

static sigset_t signals_block(void)
{
    sigset_t all;
    sigfillset(&all);
    sigdelset(&all, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &all, NULL);
    return all;
}

/* Waits for a signal and names it in the termination message. With "on", waits on for SIGKILL. */
static void step_wait(const char *word)
{
    const sigset_t all = signals_block();
    fact("waiting", "", "yes");
    do {
        char message[64];
        const int signal = sigwaitinfo(&all, NULL);
        (void)snprintf(message, sizeof message, "/dev/termination-log [signal %d]", signal);
        step_append(message);
    } while (strcmp(word, "on") == 0);
}

static void step_fail_if(const char *path)
{
    if (access(path, F_OK) == 0)
        exit(1);
}

/* node_timeline.js reads these lines. */
static void mark(const char *who, const char *what)
{
    struct timespec now;
    char words[256];
    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)snprintf(words, sizeof words, "/marks/marks %lld %s%s\n", now.tv_sec * 1000LL + now.tv_nsec / 1000000, who,
                   what);
    step_append(words);
}

static void step_mark(const char *words) { mark(words, ""); }

/* Marks its start and its first signal. */
static void step_live(const char *who)
{
    char what[32];
    const sigset_t all = signals_block();
    mark(who, " starts");
    (void)snprintf(what, sizeof what, " signal %d", sigwaitinfo(&all, NULL));
    mark(who, what);
}

/* The same, and then it runs until SIGKILL. Its last mark has the time of that. */
static void step_resist(const char *who)
{
    step_live(who);
    for (int i = 0; i < 6000; i++) {
        mark(who, " killed");
        step_sleep("100");
    }
}

static const struct {
    const char *name;
    void (*run)(const char *word);
} steps[] = {{"quiet", step_nothing},
             {"look", step_look},
             {"open", step_open},
             {"create", step_create},
             {"exit", step_exit},
             {"sleep", step_sleep},
             {"out", step_out},
             {"err", step_err},
             {"append", step_append},
             {"fail-once", step_fail_once},
             {"await", step_await},
             {"leave", step_leave},
             {"close-output", step_close_output},
             {"read-input", step_read_input},
             {"flood", step_flood},
             {"private", step_private},
             {"crash", step_crash},
             {"eat", step_eat},
             {"child-eats", step_child_eats},
             {"calls", step_calls},
             {"network", step_network},
             {"serve", step_serve},
             {"wait", step_wait},
             {"fail-if", step_fail_if},
             {"mark", step_mark},
             {"live", step_live},
             {"resist", step_resist},
             {"own-cgroup", step_own_cgroup},
             {"own-network", step_own_network}};

int main(int argc, char **argv)
{
    const char *given = argc == 3 && strcmp(argv[1], "--do") == 0 ? argv[2] : getenv("PROBE");
    char *rest = strdup(given == NULL ? "" : given);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (strncmp(rest, "quiet", 5) != 0)
        facts(argv);
    for (char *word; (word = strsep(&rest, ";")) != NULL;) {
        const char *name = strsep(&word, " ");
        size_t i = 0;
        while (i < COUNT(steps) && strcmp(steps[i].name, name) != 0)
            i++;
        if (i < COUNT(steps))
            steps[i].run(word == NULL ? "" : word);
        else if (*name != '\0')
            return 99;
    }
    return 0;
}
