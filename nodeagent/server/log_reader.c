/* Follows a container's log across rotations; see log_reader.h. */
#include "common/base.h"
#include "nodeagent/server/log_reader.h"

#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/host/logs.h"

#define SEEK_BYTES (256 * 1024) /* one step of the backward search for the last lines */

static char *name_of(const struct log_reader *r, int age)
{
    if (age < 0)
        return mem_strdup(r->held.path);
    return age == 0 ? mem_strdup(r->path) : mem_printf("%s.%d", r->path, age);
}

static bool is_there(const struct log_reader *r, int age, struct host_stat *ret)
{
    SCOPED_TEXT char *name = name_of(r, age);
    return host_stat(name, ret) == 0;
}

/* The rotation number of the current file: 0 is the newest; -1: it was deleted, or does not exist yet. */
static int age_of(const struct log_reader *r)
{
    struct host_stat st;
    for (int age = 0; r->inode != 0 && age < LOGS_FILES_MAX; age++)
        if (is_there(r, age, &st) && st.inode == r->inode && st.size_bytes >= r->offset)
            return age;
    return -1;
}

void log_reader_open(struct log_reader *r, const char *path, int64_t tail_lines, bool follow)
{
    struct host_stat st;
    *r = (struct log_reader){.path = mem_strdup(path), .left = UINT64_MAX};
    if (host_stat(path, &st) != 0)
        return;
    r->inode = st.inode;
    host_hold_file(&r->held, path);
    if (tail_lines < 0)
        return;

    r->offset = st.size_bytes;
    r->newlines_to_seek = (uint64_t)tail_lines + 1;
    r->left = follow ? UINT64_MAX : 0;
}

void log_reader_close(struct log_reader *r)
{
    host_hold_file(&r->held, NULL);
    mem_free(r->path);
}

/* Reads from the current offset. Discards the data if a rotation happened meanwhile, because it came from another
 * file. */
static size_t read_at(struct log_reader *r, int age, size_t bytes_max, struct buf *out, bool *ret_moved)
{
    struct host_stat st;
    size_t before = out->size;
    char *name = name_of(r, age);
    (void)host_read_file(name, r->offset, bytes_max, out, NULL); /* a missing file is handled below */
    mem_free(name);
    *ret_moved = !is_there(r, age, &st) || st.inode != r->inode;
    if (*ret_moved)
        out->size = before;
    r->offset += out->size - before;
    return out->size - before;
}

/* Moves back through `bytes`, which end at the offset, but not across the last newline that is sought. */
static void seek_in(struct log_reader *r, struct slice bytes)
{
    size_t at = bytes.size;
    while (at > 0 && (bytes.data[at - 1] != '\n' || --r->newlines_to_seek > 0))
        at--;

    r->offset -= bytes.size - at;
    if (r->left != UINT64_MAX)
        r->left += bytes.size - at;
}

bool log_reader_seek(struct log_reader *r)
{
    if (r->newlines_to_seek == 0)
        return false;

    const int age = age_of(r);
    const uint64_t end = r->offset;
    const size_t size = (size_t)MIN(end, (uint64_t)SEEK_BYTES);
    SCOPED(buf_release) struct buf bytes = {0};
    bool moved = false;

    r->offset -= size;
    const bool is_read = age >= 0 && size > 0 && read_at(r, age, size, &bytes, &moved) == size;
    r->offset = end;

    if (is_read)
        seek_in(r, buf_slice(&bytes));
    else if (!moved) /* the file begins here, or is gone */
        r->newlines_to_seek = 0;
    return r->newlines_to_seek > 0;
}

/* Moves to the next newer file, or to the oldest one if the current file was deleted. */
static bool next_file(struct log_reader *r, int age)
{
    struct host_stat st;
    for (int next = age < 0 ? LOGS_FILES_MAX - 1 : age - 1; next >= 0; next--)
        if (is_there(r, next, &st)) {
            char *name = name_of(r, next);
            host_hold_file(&r->held, name);
            mem_free(name);
            r->inode = st.inode;
            r->offset = 0;
            return true;
        }
    return false;
}

size_t log_reader_read(struct log_reader *r, size_t bytes_max, struct buf *out, bool *ret_next)
{
    ASSERT(r->newlines_to_seek == 0);
    *ret_next = false;
    for (int tries = 0; r->left > 0 && tries < 2 * LOGS_FILES_DEFAULT;
         tries++) { /* each round reads data or follows one rotation */
        int age = age_of(r);
        bool moved = false;
        size_t got = read_at(r, age, MIN(bytes_max, r->left), out, &moved);
        r->left -= r->left == UINT64_MAX ? 0 : got;
        if (got > 0)
            return got;
        if (moved && age >= 0)
            continue;
        if (age == 0 || !next_file(r, age))
            return 0;
        *ret_next = true;
    }
    return 0;
}
