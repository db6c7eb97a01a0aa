/* `nodeagent guard` (host_volumes.h) stands between the agent and a helper that may block beyond SIGKILL.
 *
 * Each key is one byte of an empty file. The child inherits the lock on that byte, and holds it until it has really
 * exited. Later guards wait for the lock, where a signal can end them. */
#include "common/base.h"
#include "nodeagent/host/host_volumes.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>

#include "common/map.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

static off_t byte_of(const char *helper, const char *key)
{
    SCOPED(buf_release) struct buf text = {0};
    buf_printf(&text, "%s %s", helper, key);
    host_mounts_above(key, &text);

    return (off_t)(hash_bytes(buf_slice(&text)) >> 2);
}

/* A full disk may refuse the file. The helper then runs without a lock, because it may be the one that frees space. */
static int lock_take(const char *root, off_t byte)
{
    char *path SCOPED_TEXT = mem_printf("%s/" HOST_GUARD_LOCKS, root);
    const struct flock range = {.l_type = F_WRLCK, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1};
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd >= 0)
        (void)fcntl(fd, F_OFD_SETLKW, &range);
    return fd;
}

int host_guard_main(int argc, char **argv)
{
    if (argc < HOST_GUARD_ARGUMENTS)
        return 2;
    (void)prctl(PR_SET_NAME, "nodeagent", 0, 0, 0);  /* instead of "exe" */
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0); /* the next agent repeats the work */
    UNUSED const int lock SCOPED_FD = lock_take(argv[1], byte_of(argv[3], argv[2]));

    const pid_t guard = getpid(), child = fork();
    if (child == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL, 0, 0, 0);
        const int code = getppid() == guard ? host_helper_main(argc - 2, argv + 2) : 1;
        return code < 0 ? 2 : code;
    }

    int status = 0;
    if (child < 0 || waitpid(child, &status, 0) != child)
        (void)fprintf(stderr, "cannot run the helper %s: %s\n", argv[3], strerror(errno));
    else if (WIFSIGNALED(status))
        (void)fprintf(stderr, "the helper %s was ended by signal %d\n", argv[3], WTERMSIG(status));
    else
        return WEXITSTATUS(status);
    return 1;
}
