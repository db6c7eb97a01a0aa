/* File and process helpers for `nodeagent image` (image_command.c, image_import.c). They block, so the agent's event
 * loop never calls them. */
#include "common/base.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/host_linux_parts.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/crypto/sha256.h"

#define PIECE_BYTES 65536
#define OUTPUT_BYTES_MAX ((size_t)64 * 1024 * 1024)

/* `to` -1: only hashes. Returns false with errno on failure. */
static bool copy(int from, int to, struct sha256 *sum)
{
    char piece[PIECE_BYTES];
    ssize_t n;
    while ((n = read(from, piece, sizeof piece)) > 0) {
        sha256_add(sum, slice_of(piece, (size_t)n));
        for (ssize_t done = 0, more = 0; to >= 0 && done < n; done += more)
            if ((more = write(to, piece + done, (size_t)(n - done))) < 0)
                return false;
    }
    return n == 0;
}

static const char *compression_of(int fd)
{
    char head[4] = {0};
    if (pread(fd, head, sizeof head, 0) < 0)
        return NULL; /* the copy fails, too */
    return memcmp(head, "\x1f\x8b", 2) == 0 ? "gzip" : memcmp(head, "\x28\xb5\x2f\xfd", 4) == 0 ? "zstd" : NULL;
}

/* Links in an archive must not point to the machine's files. Those in a user's directory may point anywhere. */
static int regular_open(const char *directory, const char *path, bool confined, struct stat *ret, struct err *reterr)
{
    struct open_how how = {.flags = O_RDONLY | O_NONBLOCK | O_CLOEXEC, .resolve = confined ? RESOLVE_BENEATH : 0};
    int base SCOPED_FD = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    struct open_how look = {.flags = O_PATH | O_CLOEXEC, .resolve = how.resolve}; /* opening a device has effects */
    int place SCOPED_FD = base < 0 ? -1 : (int)syscall(SYS_openat2, base, path, &look, sizeof look);
    if (place < 0 && errno == EXDEV)
        return err_set(reterr, ERR_INVALID, "%.200s points outside the archive", path);
    if (place < 0 || fstat(place, ret) != 0)
        return err_set_errno(reterr, errno, "%.200s", path);
    if (!S_ISREG(ret->st_mode))
        return err_set(reterr, ERR_INVALID, "%.200s is not a regular file", path);
    const int fd = (int)syscall(SYS_openat2, base, path, &how, sizeof how);
    return fd >= 0 ? fd : err_set_errno(reterr, errno, "%.200s", path);
}

static bool link_to(int fd, const char *to)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return fchmod(fd, 0644) == 0 && linkat(AT_FDCWD, path, AT_FDCWD, to, AT_SYMLINK_FOLLOW) == 0;
}

static void digest_print(const uint8_t sum[SHA256_SIZE], struct host_blob *blob)
{
    size_t size = (size_t)snprintf(blob->digest, sizeof blob->digest, "sha256:");
    for (size_t i = 0; i < SHA256_SIZE; i++)
        size += (size_t)snprintf(blob->digest + size, sizeof blob->digest - size, "%02x", sum[i]);
}

static int blob_publish(int from, bool may_link, const char *fresh, struct host_blob *blob, struct err *reterr)
{
    uint8_t sum[SHA256_SIZE];
    (void)unlink(fresh); /* left by an interrupted import */
    const bool is_linked = may_link && link_to(from, fresh);
    int to SCOPED_FD = is_linked ? -1 : open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    struct sha256 *hash = sha256_new();
    const bool done = (is_linked || to >= 0) && copy(from, to, hash) && fsync(is_linked ? from : to) == 0;
    const int number = errno;
    sha256_end(hash, sum);
    if (!done)
        return err_set_errno(reterr, number, "write %s", fresh);
    digest_print(sum, blob);
    return 0;
}

bool host_blob_matches(const char *path, const char *hex)
{
    uint8_t sum[SHA256_SIZE];
    struct host_blob blob;
    int from SCOPED_FD = open(path, O_RDONLY | O_CLOEXEC);
    struct sha256 *hash = sha256_new();
    const bool done = from >= 0 && copy(from, -1, hash);
    sha256_end(hash, sum);
    digest_print(sum, &blob);
    return done && strcmp(blob.digest + strlen("sha256:"), hex) == 0;
}

int host_blob_store(const char *directory, const char *path, bool is_own, const char *layout, struct host_blob *ret,
                    struct err *reterr)
{
    struct stat st = {0};
    int from SCOPED_FD = regular_open(directory, path, is_own, &st, reterr);
    if (from < 0)
        return from;
    struct host_blob blob = {.size_bytes = (uint64_t)st.st_size, .compression = compression_of(from)};
    SCOPED_TEXT char *blobs = mem_printf("%s/blobs/sha256", layout), *fresh = mem_printf("%s/new", blobs);
    int rv = host_mkdirs(blobs, 0755, reterr);
    if (rv == 0)
        rv = blob_publish(from, is_own, fresh, &blob, reterr);
    SCOPED_TEXT char *final = mem_printf("%s/%s", blobs, blob.digest + strlen("sha256:"));
    if (rv == 0)
        rv = host_rename(fresh, final, reterr);
    (void)unlink(fresh); /* rename keeps it if both names are links to one file */
    if (rv == 0)
        *ret = blob;
    return rv;
}

static void captured_read(int fd, struct buf *out)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    (void)host_read_file(path, 0, OUTPUT_BYTES_MAX, out, NULL); /* it is in memory */
}

int host_program_run(const char *const *argv, struct buf *out, struct err *reterr)
{
    int output SCOPED_FD = memfd_create("output", MFD_CLOEXEC);
    int errors SCOPED_FD = memfd_create("errors", MFD_CLOEXEC);
    int status = 0;
    const pid_t pid = output < 0 || errors < 0 ? -1 : fork();
    if (pid == 0) {
        if (dup2(output, STDOUT_FILENO) >= 0 && dup2(errors, STDERR_FILENO) >= 0)
            (void)execvp(argv[0], (char *const *)argv);
        (void)fprintf(stderr, "cannot run %s: %s\n", argv[0], strerror(errno));
        _exit(127);
    }
    if (pid < 0 || waitpid(pid, &status, 0) < 0)
        return err_set_errno(reterr, errno, "run %s", argv[0]);
    if (status == 0 && out != NULL)
        captured_read(output, out);
    if (status == 0)
        return 0;
    SCOPED(buf_release) struct buf text = {0};
    struct slice last = SLICE("the program failed without a message");
    captured_read(errors, &text);
    for (struct slice rest = buf_slice(&text); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        last = line.size > 0 ? line : last;
    }
    (void)err_set(reterr, ERR_IO, "%.*s", (int)MIN(last.size, (size_t)400), last.data);
    return ERR_IO;
}
