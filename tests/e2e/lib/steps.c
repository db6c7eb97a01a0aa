/* Preloaded into one keelson command, which it interrupts before each step that no earlier run has reached. A step is a
 * call that changes something: a rename, a removal, a new process, a signal, or a write to the API. It is identified by
 * its call stack, so a step that is added to the code is covered, and a loop counts once.
 *
 *   STEPS_SEEN     a directory that gets one entry for each step
 *   STEPS_SIGNAL   the number of the signal */
#include <dlfcn.h>
#include <execinfo.h>
#include <fcntl.h>
#include <signal.h>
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

static void step(const char *call)
{
    const char *seen = getenv("STEPS_SEEN"), *number = getenv("STEPS_SIGNAL");
    void *frames[FRAMES_MAX];
    char path[4096];
    uint64_t hash = 0;
    if (getpid() != command || seen == NULL || number == NULL)
        return;
    for (int i = 0, count = backtrace(frames, FRAMES_MAX); i < count; i++) {
        Dl_info object;
        if (dladdr(frames[i], &object) != 0)
            hash = hash * 1000003 + ((uintptr_t)frames[i] - (uintptr_t)object.dli_fbase);
    }
    (void)snprintf(path, sizeof path, "%s/%s-%016llx", seen, call, (unsigned long long)hash);
    if (mkdir(path, 0700) == 0)
        (void)raise((int)strtol(number, NULL, 10));
}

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
