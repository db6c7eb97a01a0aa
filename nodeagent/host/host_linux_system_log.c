/* `nodeagent system-log DIRECTORY PATH` reads one file or directory for server/system_logs.c, outside the agent's event
 * loop. Its output is one of these lines, followed by the body:
 *
 *   file SIZE     so many bytes
 *   listing       HTML in the form of a kubelet's listing
 *   directory     nothing: PATH names a directory, but lacks the final slash
 *   absent        nothing: PATH is missing, is a special file, or resolves to a place outside DIRECTORY */
#include "common/base.h"
#include "nodeagent/host/host.h"

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/env/http.h"
#include "nodeagent/host/host_linux_parts.h"

#define ENTRIES_MAX 100000

/* The links in containers/ are absolute, so RESOLVE_BENEATH would refuse them. This checks where the descriptor ended
 * up instead, which no later change of a link affects. O_PATH opens no device and waits for no FIFO. */
static int open_inside(const char *directory, const char *path)
{
    char root[PATH_MAX], link[64];
    struct buf place = {0};
    if (realpath(directory, root) == NULL)
        return -1;
    char *whole SCOPED_TEXT = mem_printf("%s/%s", root, path);
    int fd SCOPED_FD = open(whole, O_PATH | O_CLOEXEC);
    const size_t size = strlen(root);
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const bool is_inside = fd >= 0 && host_read_link(link, &place) == 0 && strncmp(place.data, root, size) == 0 &&
                           (place.data[size] == '/' || place.data[size] == '\0');
    buf_release(&place);
    struct stat st;
    if (!is_inside || fstat(fd, &st) != 0 || (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode)))
        return -1;
    return open(link, O_RDONLY | O_CLOEXEC);
}

/* A log that grows meanwhile is sent as it was at the start. */
static bool file_print(int fd, uint64_t left)
{
    char chunk[65536];
    (void)printf("file %" PRIu64 "\n", left);
    while (left > 0) {
        const ssize_t n = read(fd, chunk, MIN(sizeof chunk, left));
        if (n <= 0 || fwrite(chunk, 1, (size_t)n, stdout) != (size_t)n)
            return false;
        left -= (uint64_t)n;
    }
    return true;
}

static void entry_print(int directory, const char *name)
{
    struct stat st;
    SCOPED(buf_release) struct buf line = {0};
    const char *slash = fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISDIR(st.st_mode) ? "/" : "";
    buf_append_str(&line, "<a href=\"");
    http_percent_encode(slice_str(name), &line);
    buf_printf(&line, "%s\">", slash);
    for (const char *c = name; *c != '\0'; c++)
        if (strchr("&<>\"'", *c) != NULL)
            buf_printf(&line, "&#%d;", *c);
        else
            buf_append_char(&line, *c);
    (void)printf("%s%s</a>\n", line.data, slash);
}

static int names_order(const void *a, const void *b) { return strcmp(*(char *const *)a, *(char *const *)b); }

static bool listing_print(int fd)
{
    DIR *directory = fdopendir(fcntl(fd, F_DUPFD_CLOEXEC, 0));
    if (directory == NULL)
        return false;
    char **names = mem_alloc(ENTRIES_MAX * sizeof *names);
    size_t count = 0;
    const struct dirent *entry;
    while ((entry = readdir(directory)) != NULL && count < ENTRIES_MAX)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            names[count++] = mem_strdup(entry->d_name);
    qsort(names, count, sizeof *names, names_order);
    (void)printf("listing\n<!doctype html>\n<pre>\n");
    for (size_t i = 0; i < count; i++) {
        entry_print(fd, names[i]);
        mem_free(names[i]);
    }
    if (entry != NULL)
        (void)printf("only %d entries are listed\n", ENTRIES_MAX);
    (void)printf("</pre>\n");
    mem_free(names);
    (void)closedir(directory); /* it was only read */
    return true;
}

int host_system_log_main(int argc, char **argv)
{
    struct stat st;
    bool ok = true;
    if (argc != 3)
        return 2;
    int fd SCOPED_FD = open_inside(argv[1], argv[2]);
    if (fd < 0 || fstat(fd, &st) != 0)
        (void)puts("absent");
    else if (S_ISREG(st.st_mode))
        ok = file_print(fd, (uint64_t)st.st_size);
    else if (slice_has_suffix(slice_str(argv[2]), SLICE("/")))
        ok = listing_print(fd);
    else
        (void)puts("directory");
    return fflush(stdout) == 0 && ok ? 0 : 1;
}
