/* Counts the open files of containers; see descriptors.h. */
#include "common/base.h"
#include "nodeagent/host/descriptors.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "common/mem.h"
#include "nodeagent/host/host.h"

struct counts {
    uint64_t descriptors, sockets;
};

/* It reads only the links, because their files may be on a file system that hangs. */
static void process_count(pid_t pid, struct counts *c)
{
    SCOPED_TEXT char *path = mem_printf("/proc/%d/fd", (int)pid);
    DIR *directory = opendir(path);
    if (directory == NULL) /* it has exited */
        return;

    char target[sizeof "socket:" - 1];
    for (const struct dirent *e; (e = readdir(directory)) != NULL;) {
        const ssize_t size = readlinkat(dirfd(directory), e->d_name, target, sizeof target);
        c->descriptors += e->d_name[0] != '.';
        c->sockets += size > 0 && slice_is(slice_of(target, (size_t)size), "socket:");
    }
    (void)closedir(directory);
}

static void cgroup_print(const char *cgroup)
{
    SCOPED(buf_release) struct buf pids = {};
    struct counts c = {};
    struct rlimit limit = {};
    (void)host_cgroup_read("pids", cgroup, "cgroup.procs", &pids, NULL); /* it may be gone */

    for (struct slice rest = buf_slice(&pids); rest.size > 0;) {
        const pid_t pid = (pid_t)strtol(slice_cut(&rest, '\n').data, NULL, 10);
        if (limit.rlim_max == 0)
            (void)prlimit(pid, RLIMIT_NOFILE, NULL, &limit); /* otherwise the next process has it */
        process_count(pid, &c);
    }

    if (pids.size > 0)
        (void)printf("%" PRIu64 " %" PRIu64 " %" PRIu64, c.descriptors, c.sockets, (uint64_t)limit.rlim_cur);
    (void)putchar('\n');
}

int host_descriptors_main(int argc, char **argv)
{
    for (int i = 1; i < argc; i++)
        cgroup_print(argv[i]);
    return fflush(stdout) != 0;
}
