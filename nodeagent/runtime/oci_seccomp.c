#include "common/base.h"
#include "nodeagent/runtime/oci_seccomp.h"

#include <errno.h>
#include <linux/capability.h>
#include <linux/personality.h>
#include <linux/sched.h>

#define WITH(capability) ((uint64_t)1 << CAP_##capability)
#define FAMILY_ALG 38
#define FAMILY_VSOCK 40

/* The calls that every container may make: the set of containerd's default profile. */
static const char *const allowed[] = {
    /* processes */
    "arch_prctl", "capget", "capset", "execve", "execveat", "exit", "exit_group", "fork", "get_robust_list", "get_thread_area",
    "getcpu", "getpgid", "getpgrp", "getpid", "getppid", "getpriority", "getrlimit", "getrusage", "getsid", "gettid",
    "ioprio_get", "ioprio_set", "modify_ldt", "pidfd_open", "prctl", "prlimit64", "process_mrelease", "process_vm_readv",
    "process_vm_writev", "ptrace", "restart_syscall", "rseq", "set_robust_list", "set_thread_area", "set_tid_address",
    "setpgid", "setpriority", "setrlimit", "setsid", "sysinfo", "times", "ugetrlimit", "uname", "uretprobe", "vfork", "wait4",
    "waitid", "waitpid",
    /* scheduling and futexes */
    "futex", "futex_requeue", "futex_time64", "futex_wait", "futex_waitv", "futex_wake", "membarrier", "sched_get_priority_max",
    "sched_get_priority_min", "sched_getaffinity", "sched_getattr", "sched_getparam", "sched_getscheduler",
    "sched_rr_get_interval", "sched_rr_get_interval_time64", "sched_setaffinity", "sched_setattr", "sched_setparam",
    "sched_setscheduler", "sched_yield",
    /* users and groups */
    "getegid", "getegid32", "geteuid", "geteuid32", "getgid", "getgid32", "getgroups", "getgroups32", "getresgid",
    "getresgid32", "getresuid", "getresuid32", "getuid", "getuid32", "setfsgid", "setfsgid32", "setfsuid", "setfsuid32",
    "setgid", "setgid32", "setgroups", "setgroups32", "setregid", "setregid32", "setresgid", "setresgid32", "setresuid",
    "setresuid32", "setreuid", "setreuid32", "setuid", "setuid32",
    /* sandboxing and randomness */
    "getrandom", "landlock_add_rule", "landlock_create_ruleset", "landlock_restrict_self", "lsm_get_self_attr",
    "lsm_list_modules", "lsm_set_self_attr", "seccomp",
    /* signals */
    "kill", "pause", "pidfd_send_signal", "rt_sigaction", "rt_sigpending", "rt_sigprocmask", "rt_sigqueueinfo", "rt_sigreturn",
    "rt_sigsuspend", "rt_sigtimedwait", "rt_sigtimedwait_time64", "rt_tgsigqueueinfo", "sigaltstack", "signalfd", "signalfd4",
    "sigprocmask", "sigreturn", "tgkill", "tkill",
    /* memory */
    "brk", "cachestat", "madvise", "map_shadow_stack", "memfd_create", "memfd_secret", "mincore", "mlock", "mlock2", "mlockall",
    "mmap", "mmap2", "mprotect", "mremap", "mseal", "msync", "munlock", "munlockall", "munmap", "pkey_alloc", "pkey_free",
    "pkey_mprotect", "remap_file_pages",
    /* descriptors */
    "_llseek", "close", "close_range", "copy_file_range", "creat", "dup", "dup2", "dup3", "fadvise64", "fadvise64_64",
    "fallocate", "fcntl", "fcntl64", "fdatasync", "flock", "fsync", "ftruncate", "ftruncate64", "ioctl", "lseek", "open",
    "openat", "openat2", "pipe", "pipe2", "pread64", "preadv", "preadv2", "pwrite64", "pwritev", "pwritev2", "read",
    "readahead", "readv", "sendfile", "sendfile64", "splice", "sync", "sync_file_range", "sync_file_range2", "syncfs", "tee",
    "vmsplice", "write", "writev",
    /* paths and directories */
    "access", "chdir", "faccessat", "faccessat2", "fchdir", "getcwd", "getdents", "getdents64", "link", "linkat", "listmount",
    "mkdir", "mkdirat", "mknod", "mknodat", "name_to_handle_at", "readlink", "readlinkat", "rename", "renameat", "renameat2",
    "rmdir", "statmount", "symlink", "symlinkat", "truncate", "truncate64", "unlink", "unlinkat",
    /* file attributes */
    "chmod", "chown", "chown32", "fchmod", "fchmodat", "fchmodat2", "fchown", "fchown32", "fchownat", "fstat", "fstat64",
    "fstatat64", "fstatfs", "fstatfs64", "futimesat", "lchown", "lchown32", "lstat", "lstat64", "newfstatat", "stat", "stat64",
    "statfs", "statfs64", "statx", "umask", "utime", "utimensat", "utimensat_time64", "utimes",
    /* extended attributes */
    "fgetxattr", "flistxattr", "fremovexattr", "fsetxattr", "getxattr", "getxattrat", "lgetxattr", "listxattr", "listxattrat",
    "llistxattr", "lremovexattr", "lsetxattr", "removexattr", "removexattrat", "setxattr", "setxattrat",
    /* events and asynchronous I/O */
    "_newselect", "epoll_create", "epoll_create1", "epoll_ctl", "epoll_ctl_old", "epoll_pwait", "epoll_pwait2", "epoll_wait",
    "epoll_wait_old", "eventfd", "eventfd2", "fanotify_mark", "inotify_add_watch", "inotify_init", "inotify_init1",
    "inotify_rm_watch", "io_cancel", "io_destroy", "io_getevents", "io_pgetevents", "io_pgetevents_time64", "io_setup",
    "io_submit", "poll", "ppoll", "ppoll_time64", "pselect6", "pselect6_time64", "select",
    /* time; the kernel itself wants SYS_TIME for adjustments */
    "adjtimex", "alarm", "clock_adjtime", "clock_adjtime64", "clock_getres", "clock_getres_time64", "clock_gettime",
    "clock_gettime64", "clock_nanosleep", "clock_nanosleep_time64", "getitimer", "gettimeofday", "nanosleep", "setitimer",
    "time", "timer_create", "timer_delete", "timer_getoverrun", "timer_gettime", "timer_gettime64", "timer_settime",
    "timer_settime64", "timerfd_create", "timerfd_gettime", "timerfd_gettime64", "timerfd_settime", "timerfd_settime64",
    /* sockets */
    "accept", "accept4", "bind", "connect", "getpeername", "getsockname", "getsockopt", "listen", "recv", "recvfrom",
    "recvmmsg", "recvmmsg_time64", "recvmsg", "send", "sendmmsg", "sendmsg", "sendto", "setsockopt", "shutdown", "socketcall",
    "socketpair",
    /* System V and POSIX IPC */
    "ipc", "mq_getsetattr", "mq_notify", "mq_open", "mq_timedreceive", "mq_timedreceive_time64", "mq_timedsend",
    "mq_timedsend_time64", "mq_unlink", "msgctl", "msgget", "msgrcv", "msgsnd", "semctl", "semget", "semop", "semtimedop",
    "semtimedop_time64", "shmat", "shmctl", "shmdt", "shmget",
    /* 32-bit Arm and RISC-V */
    "arm_fadvise64_64", "arm_sync_file_range", "breakpoint", "cacheflush", "riscv_flush_icache", "riscv_hwprobe", "set_tls",
    NULL,
};

/* Calls that are allowed with one of these capabilities, and fail with EPERM without. The runtime ignores names that it does not
 * know. */
static const struct {
    uint64_t capabilities;
    const char *calls[28];
} banned[] = {
    {WITH(SYS_ADMIN), {"clone3", "fanotify_init", "fsconfig", "fsmount", "fsopen", "fspick", "lookup_dcookie", "mount",
                       "mount_setattr", "move_mount", "open_tree", "quotactl", "quotactl_fd", "setdomainname",
                       "sethostname", "setns", "umount", "umount2", "unshare"}},
    {WITH(SYS_ADMIN) | WITH(BPF), {"bpf"}},
    {WITH(SYS_ADMIN) | WITH(PERFMON), {"perf_event_open"}},
    {WITH(SYS_ADMIN) | WITH(SYSLOG), {"syslog"}},
    {WITH(SYS_BOOT), {"reboot"}},
    {WITH(SYS_CHROOT), {"chroot"}},
    {WITH(SYS_MODULE), {"delete_module", "finit_module", "init_module"}},
    {WITH(SYS_PACCT), {"acct"}},
    {WITH(SYS_PTRACE), {"kcmp", "pidfd_getfd", "process_madvise"}},
    {WITH(SYS_RAWIO), {"iopl", "ioperm"}},
    {WITH(SYS_TIME), {"settimeofday", "stime", "clock_settime", "clock_settime64"}},
    {WITH(SYS_TTY_CONFIG), {"vhangup"}},
    {WITH(SYS_NICE), {"get_mempolicy", "mbind", "set_mempolicy", "set_mempolicy_home_node"}},
    {WITH(DAC_READ_SEARCH), {"open_by_handle_at"}},
    {0, {"_sysctl", "add_key", "create_module", "get_kernel_syms", "io_uring_enter", "io_uring_register", "io_uring_setup",
         "kexec_file_load", "kexec_load", "keyctl", "migrate_pages", "move_pages", "nfsservctl", "pivot_root", "query_module",
         "request_key", "swapoff", "swapon", "sysfs", "uselib", "userfaultfd", "ustat", "vm86", "vm86old"}},
};

/* A filter kills a process whose architecture it does not list. */
#if defined(__x86_64__)
static const char *const architectures[] = {"SCMP_ARCH_X86_64", "SCMP_ARCH_X86", "SCMP_ARCH_X32", NULL};
#elif defined(__aarch64__)
static const char *const architectures[] = {"SCMP_ARCH_AARCH64", "SCMP_ARCH_ARM", NULL};
#else
static const char *const architectures[] = {NULL};
#endif

#define ALLOW 0

/* `refusal`: an errno, or ALLOW. Returns the rule. */
static struct json *put_rule(struct json_doc *d, struct json *rules, const char *const *calls, int refusal)
{
    struct json *rule = json_new_object(d), *names = json_new_array(d);
    /* clone3's flags cannot be looked at, so it fails as an unknown call does: C libraries then fall back to clone. */
    for (; *calls != NULL; calls++)
        if (refusal == ALLOW || strcmp(*calls, "clone3") != 0)
            json_append(names, json_new_str(d, *calls));
    json_set(d, rule, "names", names);
    json_set_str(d, rule, "action", refusal == ALLOW ? "SCMP_ACT_ALLOW" : "SCMP_ACT_ERRNO");
    if (refusal != ALLOW)
        json_set_int(d, rule, "errnoRet", refusal);
    json_append(rules, rule);
    return rule;
}

/* A rule for `call` where its first argument, under `mask`, is `value`. */
static void put_masked(struct json_doc *d, struct json *rules, const char *call, int64_t mask, int64_t value, int refusal)
{
    struct json *args = json_new_array(d), *arg = json_new_object(d);
    json_set_int(d, arg, "index", 0);
    json_set_int(d, arg, "value", mask);
    json_set_int(d, arg, "valueTwo", value);
    json_set_str(d, arg, "op", "SCMP_CMP_MASKED_EQ");
    json_append(args, arg);
    json_set(d, put_rule(d, rules, (const char *const[]){call, NULL}, refusal), "args", args);
}

/* clone that makes a namespace: one rule for each flag, because a filter can compare under a mask, not ask for "any of". */
static void put_clone(struct json_doc *d, struct json *rules, bool namespaces)
{
    static const int64_t flags[] = {CLONE_NEWNS,  CLONE_NEWCGROUP, CLONE_NEWUTS, CLONE_NEWIPC,
                                    CLONE_NEWUSER, CLONE_NEWPID,   CLONE_NEWNET};
    int64_t all = 0;
    for (size_t i = 0; i < ARRAY_LEN(flags) && !namespaces; i++) {
        put_masked(d, rules, "clone", flags[i], flags[i], EPERM);
        all |= flags[i];
    }
    if (namespaces)
        (void)put_rule(d, rules, (const char *const[]){"clone", NULL}, ALLOW);
    else
        put_masked(d, rules, "clone", all, 0, ALLOW);
}

/* The personalities that make exploits easier get EPERM. Their mask has the top bit, because the query is all ones. */
static void put_personality(struct json_doc *d, struct json *rules)
{
    static const int64_t flags[] = {ADDR_NO_RANDOMIZE, MMAP_PAGE_ZERO, ADDR_COMPAT_LAYOUT, READ_IMPLIES_EXEC};
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        put_masked(d, rules, "personality", flags[i] | 0x80000000, flags[i], EPERM);
    put_masked(d, rules, "personality", UINT32_MAX & ~(uint32_t)(PER_LINUX32 | UNAME26), PER_LINUX, ALLOW);
    put_masked(d, rules, "personality", UINT32_MAX, UINT32_MAX, ALLOW);
}

/* The families of containerd 2.4's profile. Network namespaces do not isolate vsock, and AF_ALG has let containers
 * escape. A later family fails with ENOSYS. No two rules overlap, because libseccomp does not define which one wins. */
static void put_socket(struct json_doc *d, struct json *rules)
{
    static const struct {
        int64_t first, count; /* a power of two that divides `first` */
        int refusal;
    } families[] = {{0, 32, ALLOW}, {32, 4, ALLOW}, {36, 2, ALLOW}, {FAMILY_ALG, 1, EPERM}, {39, 1, ALLOW},
                    {FAMILY_VSOCK, 1, EPERM}, {41, 1, ALLOW}, {42, 2, ALLOW}, {44, 2, ALLOW}};
    for (size_t i = 0; i < ARRAY_LEN(families); i++)
        put_masked(d, rules, "socket", UINT32_MAX & ~(families[i].count - 1), families[i].first, families[i].refusal);
}

void oci_seccomp_put(struct json_doc *d, struct json *platform, uint64_t capabilities)
{
    struct json *seccomp = json_ensure_object(d, platform, "seccomp"), *rules = json_new_array(d), *names = json_new_array(d);
    /* With ENOSYS, a program that tries a newer call falls back to the older one. With EPERM it would fail. */
    json_set_str(d, seccomp, "defaultAction", "SCMP_ACT_ERRNO");
    json_set_int(d, seccomp, "defaultErrnoRet", ENOSYS);
    for (const char *const *at = architectures; *at != NULL; at++)
        json_append(names, json_new_str(d, *at));
    json_set(d, seccomp, "architectures", names);
    (void)put_rule(d, rules, allowed, ALLOW);
    for (size_t i = 0; i < ARRAY_LEN(banned); i++)
        (void)put_rule(d, rules, banned[i].calls, (capabilities & banned[i].capabilities) != 0 ? ALLOW : EPERM);
    put_clone(d, rules, (capabilities & WITH(SYS_ADMIN)) != 0);
    put_personality(d, rules);
    put_socket(d, rules);
    json_set(d, seccomp, "syscalls", rules);
}

int oci_seccomp_put_profile(struct json_doc *d, struct json *platform, struct slice profile, struct err *reterr)
{
    struct json *seccomp = NULL;
    if (json_parse(d, profile, &seccomp, reterr) != 0)
        return err_wrap(reterr, ERR_BAD_REQUEST, "the profile is not valid JSON");
    if (json_string(json_get(seccomp, "defaultAction")).size == 0)
        return err_set(reterr, ERR_INVALID, "the profile has no defaultAction");
    json_set(d, platform, "seccomp", seccomp);
    return 0;
}
