/* The AppArmor profile `keelson-default` for containers with RuntimeDefault. It denies mounts and sensitive paths in
 * /proc and /sys. The shim loads it for the first such container, and again when its text has changed, because the
 * kernel keeps an earlier release's profile until the next boot. */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/mem.h"

#define LOADED "/sys/kernel/security/apparmor/profiles"
#define LOADED_TEXT                                                                                                    \
    "/run/keelson-default.apparmor" /* the text loaded last; like the profile, it is gone after a boot */
#define LOADED_BYTES_MAX (1 << 20)
#define PARSER_MISSING 127

/* A container's processes signal and trace each other. Under no_new_privs, or where unprivileged changes of profile are
 * restricted, their label is a stack with the runtime's profile. The kernel sorts the names of a stack. */
#define OWN_PEER(label) "  signal (send, receive) peer=" label ",\n  ptrace peer=" label ",\n"
#define OWN_PEERS                                                                                                      \
    OWN_PEER(HOST_APPARMOR_DEFAULT)                                                                                    \
    OWN_PEER("crun//&" HOST_APPARMOR_DEFAULT)                                                                          \
    OWN_PEER(HOST_APPARMOR_DEFAULT "//&runc") OWN_PEER(HOST_APPARMOR_DEFAULT "//&unconfined")

/* Without it, "network" does not cover Unix sockets from Linux 6.17 on. AppArmor 2 has no such file. */
#define ABI_FILE "/etc/apparmor.d/abi/3.0"
#define ABI_LINE "abi <abi/3.0>,\n"

static const char whole_profile[] =
    ABI_LINE "profile " HOST_APPARMOR_DEFAULT " flags=(attach_disconnected, mediate_deleted) {\n"
             "  capability,\n  file,\n  network,\n  umount,\n" OWN_PEERS
             /* AppArmor 4 gives the runtimes profiles of their own, under which they send the stop signal. */
             "  signal (receive) peer=unconfined,\n  signal (receive) peer=crun,\n  signal (receive) peer=runc,\n"
             /* Seccomp cannot see the family in a 32-bit socketcall. */
             "  deny network alg,\n  deny network vsock,\n"
             "  deny mount,\n"
             "  deny /proc/{kcore,kmem,mem,sysrq-trigger} rwklx,\n"
             /* In /proc, only the directories of processes and the settings of shared memory are writable. */
             "  deny /proc/* w,\n"
             "  deny /proc/{[^0-9s/],s[^y/],sys[^/]}*/** w,\n"
             "  deny /proc/sys/{[^k],kernel/[^s],kernel/s[^h]}** w,\n"
             "  deny /proc/sys/kernel/{core_pattern,modprobe,hotplug} wklx,\n"
             /* In /sys, only the cgroups are. */
             "  deny /sys/{[^f],f[^s],fs/[^c],fs/c[^g]}*/** wklx,\n"
             "  deny /sys/{firmware,kernel/security,fs/bpf,devices/virtual/powercap}/** rwklx,\n"
             "  deny /sys/kernel/{debug,tracing}/** rwklx,\n"
             "}\n";

int host_apparmor_find(const char *name)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *start = mem_printf("%s (", name);
    int rv = host_read_file(LOADED, 0, LOADED_BYTES_MAX, &text, NULL) == 0 ? ERR_NOT_FOUND : ERR_UNAVAILABLE;
    for (struct slice rest = buf_slice(&text); rest.size > 0 && rv == ERR_NOT_FOUND;)
        rv = slice_has_prefix(slice_cut(&rest, '\n'), slice_str(start)) ? 0 : rv;

    return rv;
}

static bool is_current(struct slice profile)
{
    SCOPED(buf_release) struct buf text = {0};
    return host_read_file(LOADED_TEXT, 0, profile.size + 1, &text, NULL) == 0 && slice_equal(buf_slice(&text), profile);
}

static void parser_become(int input) __attribute__((noreturn));
static void parser_become(int input)
{
    const int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    sigset_t none;
    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)dup2(input, 0);
    (void)dup2(null_fd, 1);
    (void)dup2(null_fd, 2);
    (void)execlp("apparmor_parser", "apparmor_parser", "--replace", "--skip-cache", (char *)NULL);
    _exit(PARSER_MISSING);
}

int host_apparmor_load(struct err *reterr)
{
    int ends[2], status = 0;
    const struct slice profile =
        slice_from(slice_str(whole_profile), access(ABI_FILE, R_OK) == 0 ? 0 : strlen(ABI_LINE));
    if (host_apparmor_find(HOST_APPARMOR_DEFAULT) == 0 && is_current(profile))
        return 0;
    if (pipe2(ends, O_CLOEXEC) != 0)
        return err_set_errno(reterr, errno, "create a pipe");
    const bool written =
        write(ends[1], profile.data, profile.size) == (ssize_t)profile.size; /* fits the pipe's buffer */
    (void)close(ends[1]);
    const pid_t pid = fork();
    if (pid == 0)
        parser_become(ends[0]);
    (void)close(ends[0]);
    while (pid > 0 && waitpid(pid, &status, 0) < 0 && errno == EINTR)
        ;
    if (written && pid > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0) {
        (void)host_write_file(LOADED_TEXT, profile, 0644, NULL); /* on failure it is only loaded again */
        return 0;
    }
    return err_set(reterr, ERR_INVALID, "the AppArmor profile RuntimeDefault cannot be loaded%s",
                   WIFEXITED(status) && WEXITSTATUS(status) == PARSER_MISSING
                       ? ": apparmor_parser is missing (Debian: apparmor)"
                       : "");
}
