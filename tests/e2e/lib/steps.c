/* Preloaded into one keelson command, which it interrupts before each step that no earlier run has reached. A step is a
 * call that changes something: a rename, a removal, a new process, a signal, or a write to the API. It is identified by
 * its call stack, so a step that is added to the code is covered, and a loop counts once.
 *
 *   STEPS_SEEN     a directory that gets one entry for each step
 *   STEPS_SIGNAL   the number of the signal. With 0 the steps are instead the calls that create or sync a file, or read a
 *                  key or a certificate, and each fails once with EIO. */
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define FRAMES_MAX 64

static pid_t command; /* its children are not interrupted */

__attribute__((constructor)) static void begin(void)
{
    command = getpid();
    (void)unsetenv("LD_PRELOAD");
    (void)signal(SIGHUP, SIG_DFL); /* the test may run under nohup */
}

/* Returns whether the step is new. */
static bool reach(const char *call, bool fails)
{
    const char *seen = getenv("STEPS_SEEN"), *number = getenv("STEPS_SIGNAL");
    void *frames[FRAMES_MAX];
    char path[4096];
    uint64_t hash = 0;
    if (getpid() != command || seen == NULL || number == NULL || fails != (strcmp(number, "0") == 0))
        return false;
    for (int i = 0, count = backtrace(frames, FRAMES_MAX); i < count; i++) {
        Dl_info object;
        if (dladdr(frames[i], &object) != 0)
            hash = hash * 1000003 + ((uintptr_t)frames[i] - (uintptr_t)object.dli_fbase);
    }
    (void)snprintf(path, sizeof path, "%s/%s-%016llx", seen, call, (unsigned long long)hash);
    if (mkdir(path, 0700) != 0)
        return false;
    (void)raise((int)strtol(number, NULL, 10));
    errno = EIO;
    return true;
}

static void step(const char *call) { (void)reach(call, false); }

static bool fails_to_open(const char *path, bool creates)
{
    return (creates || strstr(path, "/pki/") != NULL || strstr(path, ".key") != NULL) && reach("open", true);
}

int open(const char *path, int flags, ...)
{
    const bool creates = (flags & O_CREAT) != 0;
    va_list more;
    va_start(more, flags);
    const mode_t mode = creates ? va_arg(more, mode_t) : 0;
    va_end(more);
    return fails_to_open(path, creates) ? -1 : openat(AT_FDCWD, path, flags, mode);
}

FILE *fopen(const char *path, const char *mode)
{
    FILE *(*real)(const char *, const char *) = dlsym(RTLD_NEXT, "fopen");
    return fails_to_open(path, mode[0] != 'r') ? NULL : real(path, mode);
}

int fsync(int fd) { return reach("sync", true) ? -1 : (int)syscall(SYS_fsync, fd); }

int rename(const char *from, const char *to)
{
    step("rename");
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}

int unlink(const char *path)
{
    if (access(path, F_OK) == 0)
        step("unlink");
    return unlinkat(AT_FDCWD, path, 0);
}

int remove(const char *path)
{
    step("remove");
    return unlinkat(AT_FDCWD, path, 0) == 0 ? 0 : rmdir(path);
}

int kill(pid_t pid, int number)
{
    step("kill");
    return (int)syscall(SYS_kill, pid, number);
}

pid_t fork(void)
{
    pid_t (*real)(void) = dlsym(RTLD_NEXT, "fork");
    step("fork");
    return real();
}

int SSL_write(void *connection, const void *bytes, int size)
{
    static const char *const methods[] = {"POST /api", "PUT /api", "PATCH /api", "DELETE /api"};
    int (*real)(void *, const void *, int) = dlsym(RTLD_NEXT, "SSL_write");
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++)
        if ((size_t)size >= strlen(methods[i]) && memcmp(bytes, methods[i], strlen(methods[i])) == 0)
            step("request");
    return real(connection, bytes, size);
}
