#include "common/base.h"

#include "common/uv_confine.h"

#include <errno.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/landlock.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NOBODY 65534

/* A ruleset without rules denies every access that it handles. These are the accesses of Landlock's first version. */
static void deny_files(void)
{
    const struct landlock_ruleset_attr all = {.handled_access_fs = (LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1};
    const int ruleset = (int)syscall(SYS_landlock_create_ruleset, &all, sizeof all, 0);
    if (ruleset < 0)
        return; /* the kernel lacks Landlock */
    (void)syscall(SYS_landlock_restrict_self, ruleset, 0);
    (void)close(ruleset);
}

int uv_confine(const char *process_name, struct err *reterr)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};
    (void)prctl(PR_SET_NAME, process_name);
    /* Without CAP_SETUID and CAP_SETGID the process keeps its user. */
    if (setgroups(0, NULL) == 0 && setresgid(NOBODY, NOBODY, NOBODY) == 0)
        (void)!setresuid(NOBODY, NOBODY, NOBODY);
    /* With no_new_privs not even root regains capabilities by executing a program. */
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || syscall(SYS_capset, &header, none) != 0)
        return err_set_errno(reterr, errno, "drop capabilities");
    deny_files();
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* last: a change of credentials clears it */
    return 0;
}
