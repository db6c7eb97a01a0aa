/* Drops privileges; see uv_confine.h. */
#include "common/base.h"

#include "common/uv/uv_confine.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/landlock.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define NOBODY 65534
#define ACCESS_VERSION_1 ((LANDLOCK_ACCESS_FS_MAKE_SYM << 1) - 1)
#define ACCESS_TRUNCATE (1ULL << 14) /* since version 3; older headers lack it */
#define ACCESS_READ (LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_READ_DIR)

static long landlock_version(void)
{
    return syscall(SYS_landlock_create_ruleset, NULL, 0, LANDLOCK_CREATE_RULESET_VERSION);
}

bool uv_has_landlock(void) { return landlock_version() > 0; }

static int allow(int ruleset, const struct confine_path *p, struct err *reterr)
{
    static const uint64_t accesses[] = {
        [CONFINE_READ] = ACCESS_READ | LANDLOCK_ACCESS_FS_EXECUTE,
        [CONFINE_DEVICE] = LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_WRITE_FILE,
        [CONFINE_SOCKETS] = ACCESS_READ | LANDLOCK_ACCESS_FS_REMOVE_FILE | LANDLOCK_ACCESS_FS_MAKE_SOCK,
        [CONFINE_FILES] =
            ACCESS_READ | LANDLOCK_ACCESS_FS_REMOVE_FILE | LANDLOCK_ACCESS_FS_MAKE_REG | LANDLOCK_ACCESS_FS_WRITE_FILE,
    };
    struct landlock_path_beneath_attr rule = {accesses[p->access], open(p->path, O_PATH | O_CLOEXEC)};
    struct stat st;
    if (rule.parent_fd < 0)
        return errno == ENOENT ? 0 : err_set_errno(reterr, errno, "open %s", p->path);
    if (fstat(rule.parent_fd, &st) == 0 && !S_ISDIR(st.st_mode))
        rule.allowed_access &= ~(uint64_t)LANDLOCK_ACCESS_FS_READ_DIR;
    const int rv = syscall(SYS_landlock_add_rule, ruleset, LANDLOCK_RULE_PATH_BENEATH, &rule, 0) == 0
                       ? 0
                       : err_set_errno(reterr, errno, "allow access to %s", p->path);
    (void)close(rule.parent_fd);
    return rv;
}

/* A ruleset denies every access that it handles and that no rule allows. */
static int restrict_files(const struct confine_path *paths, size_t count, struct err *reterr)
{
    const struct landlock_ruleset_attr all = {.handled_access_fs =
                                                  ACCESS_VERSION_1 | (landlock_version() >= 3 ? ACCESS_TRUNCATE : 0)};
    const int ruleset = (int)syscall(SYS_landlock_create_ruleset, &all, sizeof all, 0);
    if (ruleset < 0)
        return err_set_errno(reterr, errno, "create a Landlock ruleset");
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < count; i++)
        rv = allow(ruleset, &paths[i], reterr);
    if (rv == 0 &&
        (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 || syscall(SYS_landlock_restrict_self, ruleset, 0) != 0))
        rv = err_set_errno(reterr, errno, "apply a Landlock ruleset");
    (void)close(ruleset);
    return rv;
}

int uv_confine_files(const struct confine_path *paths, size_t count, const char *secret, struct err *reterr)
{
    const int rv = restrict_files(paths, count, reterr);
    const int fd = rv == 0 ? open(secret, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return rv;
    (void)close(fd);
    return err_set(reterr, ERR_PERMISSION, "the confined process could read %s: move it to another directory", secret);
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
    (void)restrict_files(NULL, 0, NULL);    /* the kernel may lack Landlock */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL); /* last: a change of credentials clears it */
    return 0;
}
