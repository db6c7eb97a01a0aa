#include "common/base.h"
#include "nodeagent/oci_seccomp.h"

#include <errno.h>
#include <linux/capability.h>
#include <linux/personality.h>
#include <linux/sched.h>

#define WITH(capability) ((uint64_t)1 << CAP_##capability)
#define FAMILY_VSOCK 40

/* What container runtimes' default profiles keep back, by the capabilities of which one gives it again. What a kernel does not
 * know is ignored by the runtime. */
static const struct {
    uint64_t capabilities;
    const char *calls[28];
} banned[] = {
    {WITH(SYS_ADMIN), {"clone3", "fanotify_init", "fsconfig", "fsmount", "fsopen", "fspick", "lookup_dcookie", "mount",
                       "mount_setattr", "move_mount", "open_tree", "open_tree_attr", "quotactl", "quotactl_fd", "setdomainname",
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

static bool is_clone3(const char *call) { return strcmp(call, "clone3") == 0; }

/* clone3's flags cannot be looked at, so it is answered as if there were none: C libraries then fall back to clone. */
static void put_rule(struct json_doc *d, struct json *rules, const char *const *calls, bool clone3)
{
    struct json *rule = json_new_object(d), *names = json_new_array(d);
    for (; *calls != NULL; calls++)
        if (is_clone3(*calls) == clone3)
            json_append(names, json_new_str(d, *calls));
    if (json_size(names) == 0)
        return;
    json_set(d, rule, "names", names);
    json_set_str(d, rule, "action", "SCMP_ACT_ERRNO");
    json_set_int(d, rule, "errnoRet", clone3 ? ENOSYS : EPERM);
    json_append(rules, rule);
}

/* Refuses `call` where its first argument, under `mask`, is `value`. */
static void put_masked(struct json_doc *d, struct json *rules, const char *call, int64_t mask, int64_t value)
{
    struct json *args = json_new_array(d), *arg = json_new_object(d);
    json_set_int(d, arg, "index", 0);
    json_set_int(d, arg, "value", mask);
    json_set_int(d, arg, "valueTwo", value);
    json_set_str(d, arg, "op", "SCMP_CMP_MASKED_EQ");
    json_append(args, arg);
    put_rule(d, rules, (const char *const[]){call, NULL}, false);
    json_set(d, json_element(rules, json_size(rules) - 1), "args", args);
}

/* clone that makes a namespace: one rule for each flag, because a filter can compare under a mask, not ask for "any of". */
static void put_clone(struct json_doc *d, struct json *rules)
{
    static const int64_t flags[] = {CLONE_NEWNS,  CLONE_NEWCGROUP, CLONE_NEWUTS, CLONE_NEWIPC,
                                    CLONE_NEWUSER, CLONE_NEWPID,   CLONE_NEWNET};
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        put_masked(d, rules, "clone", flags[i], flags[i]);
}

/* The personalities that make exploits easier. The mask has the top bit, so that the query, which is all ones, passes. */
static void put_personality(struct json_doc *d, struct json *rules)
{
    static const int64_t flags[] = {ADDR_NO_RANDOMIZE, MMAP_PAGE_ZERO, ADDR_COMPAT_LAYOUT, READ_IMPLIES_EXEC};
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        put_masked(d, rules, "personality", flags[i] | 0x80000000, flags[i]);
}

void oci_seccomp_put(struct json_doc *d, struct json *platform, uint64_t capabilities)
{
    struct json *seccomp = json_ensure_object(d, platform, "seccomp"), *rules = json_new_array(d), *names = json_new_array(d);
    json_set_str(d, seccomp, "defaultAction", "SCMP_ACT_ALLOW");
    for (const char *const *at = architectures; *at != NULL; at++)
        json_append(names, json_new_str(d, *at));
    json_set(d, seccomp, "architectures", names);
    for (size_t i = 0; i < ARRAY_LEN(banned); i++) {
        if ((capabilities & banned[i].capabilities) != 0)
            continue;
        put_rule(d, rules, banned[i].calls, false);
        put_rule(d, rules, banned[i].calls, true);
    }
    if ((capabilities & WITH(SYS_ADMIN)) == 0)
        put_clone(d, rules);
    put_personality(d, rules);
    put_masked(d, rules, "socket", UINT32_MAX, FAMILY_VSOCK); /* network namespaces do not isolate it */
    json_set(d, seccomp, "syscalls", rules);
}

int oci_seccomp_put_profile(struct json_doc *d, struct json *platform, struct slice profile, struct err *reterr)
{
    struct json *seccomp = NULL;
    if (json_parse(d, profile, &seccomp, reterr) != 0)
        return err_wrap(reterr, ERR_INVALID, "it is no JSON");
    if (json_string(json_get(seccomp, "defaultAction")).size == 0)
        return err_set(reterr, ERR_INVALID, "it has no defaultAction");
    json_set(d, platform, "seccomp", seccomp);
    return 0;
}
