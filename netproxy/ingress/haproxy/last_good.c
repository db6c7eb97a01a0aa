/* Stores the last good configuration; see last_good.h.
 *
 *   idle ──change──▶ create ──▶ write ──▶ rename ──▶ rest ──▶ idle
 *
 * A step that fails skips the rename, so a full disk leaves the previous file in place. */
#include "common/base.h"
#include "netproxy/ingress/haproxy/last_good.h"

#include "common/closing.h"
#include "common/mem.h"
#include "common/encoding/wire/frame.h"

#define TEMPORARY_FILE LAST_GOOD_PREFIX ".next"
#define REST_MS 1000 /* pods may change many times a second, and each change rewrites all certificates */
#define STORED_BYTES_MAX ((size_t)1 << 30)

struct last_good {
    struct env *env;
    struct disk disk;
    char *user;
    struct map files;
    bool changed;     /* since `bytes` was made */
    struct buf bytes; /* what is being stored; empty: no job is in flight */
    struct disk_job job;
    struct timer rest;
    struct closing close;
};

void files_release(struct map *files)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(files, &at)) != NULL;) {
        buf_release(e->value);
        mem_free(e->value);
    }
    map_release(files);
    *files = (struct map){.entries = NULL};
}

struct buf *files_add(struct map *files, struct slice name)
{
    struct buf *file = map_get(files, name);
    if (file == NULL) {
        file = NEW(struct buf);
        map_put(files, name, file);
    }
    buf_reset(file);
    return file;
}

bool files_have(const struct map *files, struct slice name, struct slice text)
{
    const struct buf *file = map_get(files, name);
    return file != NULL && slice_equal(buf_slice(file), text);
}

static void files_put(struct map *files, struct slice name, struct slice text)
{
    buf_append_slice(files_add(files, name), text);
}

static void files_copy(const struct map *files, struct map *ret)
{
    struct map_entry *e;
    files_release(ret);
    for (size_t at = 0; (e = map_next(files, &at)) != NULL;)
        files_put(ret, map_key(e), buf_slice(e->value));
}

/* --- reading --- */

static int parse(struct slice bytes, const char *user, struct map *ret, struct err *reterr)
{
    struct slice rest;
    if (frame_next(&bytes, STORED_BYTES_MAX, &rest, NULL) != 1 || rest.size == 0 || rest.data[0] != FRAME_FORMAT_1)
        return err_set(reterr, ERR_CORRUPT, "wrong size, checksum or format");
    rest = slice_from(rest, 1);
    if (!slice_is(slice_cut(&rest, '\0'), user))
        return err_set(reterr, ERR_CONFLICT, "the configuration was stored for another HAProxy user");
    while (rest.size > 0) {
        const struct slice name = slice_cut(&rest, '\0'), text = slice_cut(&rest, '\0');
        if (name.size == 0 || memchr(name.data, '/', name.size) != NULL) {
            files_release(ret);
            return err_set(reterr, ERR_CORRUPT, "invalid file name");
        }
        files_put(ret, name, text);
    }
    return 0;
}

static int load(struct last_good *g, struct err *reterr)
{
    uint64_t size;
    size_t read_size;
    int rv = disk_size(&g->disk, LAST_GOOD_FILE, &size, reterr);
    if (rv != 0)
        return rv == ERR_NOT_FOUND ? 0 : rv;
    if (size > STORED_BYTES_MAX)
        return err_set(reterr, ERR_TOO_LARGE, "the file is too large");
    SCOPED_TEXT char *bytes = mem_alloc((size_t)size + 1);
    rv = disk_read(&g->disk, LAST_GOOD_FILE, 0, bytes, (size_t)size, &read_size, reterr);
    if (rv == 0)
        rv = parse(slice_of(bytes, read_size), g->user, &g->files, reterr);
    return rv;
}

/* --- storing --- */

static void job_done(struct disk_job *job, int status, const struct err *why);

/* Runs on the disk's thread, because the checksum of many certificates takes milliseconds. */
static int seal(struct disk_job *job)
{
    frame_end(&container_of(job, struct last_good, job)->bytes, 0);
    return 0;
}

static void submit(struct last_good *g, enum disk_job_kind kind)
{
    g->job = (struct disk_job){.kind = kind,
                               .name = TEMPORARY_FILE,
                               .to = LAST_GOOD_FILE,
                               .bytes = buf_slice(&g->bytes),
                               .sync = true,
                               .prepare = kind == DISK_WRITE ? seal : NULL,
                               .done = job_done};
    disk_submit(&g->disk, &g->job);
}

static void store(struct last_good *g)
{
    struct map_entry *e;
    g->changed = false;
    (void)frame_begin(&g->bytes); /* at 0 */
    buf_append_char(&g->bytes, FRAME_FORMAT_1);
    buf_append(&g->bytes, g->user, strlen(g->user) + 1);
    for (size_t at = 0; (e = map_next(&g->files, &at)) != NULL;) {
        buf_append_slice(&g->bytes, map_key(e));
        buf_append_char(&g->bytes, '\0');
        buf_append_slice(&g->bytes, buf_slice(e->value));
        buf_append_char(&g->bytes, '\0');
    }
    submit(g, DISK_CREATE);
}

static void job_done(struct disk_job *job, int status, const struct err *why)
{
    struct last_good *g = container_of(job, struct last_good, job);
    if (status == 0 && job->kind != DISK_RENAME) {
        submit(g, job->kind == DISK_CREATE ? DISK_WRITE : DISK_RENAME);
        return;
    }
    if (status != 0) {
        log_error(g->env->log, "cannot store the last good configuration", "reason=\"%s\"", why->message);
        g->changed |= !g->close.begun;
    }
    buf_release(&g->bytes);
    loop_timer_start(&g->env->loop, &g->rest, !g->close.begun ? REST_MS : 0);
}

static void rested(struct timer *t)
{
    struct last_good *g = container_of(t, struct last_good, rest);
    if (g->changed) {
        store(g);
    } else if (g->close.begun) {
        files_release(&g->files);
        mem_free(g->user);
        closing_free(g->close, g);
    }
}

static void store_soon(struct last_good *g)
{
    g->changed = true;
    if (g->bytes.size == 0 && !timer_armed(&g->rest))
        loop_timer_start(&g->env->loop, &g->rest, 0);
}

/* --- the interface --- */

struct last_good *last_good_new(struct env *env, struct disk disk, const char *user)
{
    struct last_good *g = NEW(struct last_good);
    struct err why;
    g->env = env;
    g->disk = disk;
    g->user = mem_strdup(user == NULL ? "" : user);
    timer_init(&g->rest, rested);
    if (load(g, &why) != 0)
        log_warn(env->log, "ignoring the stored configuration", "file=" LAST_GOOD_FILE " reason=\"%s\"", why.message);
    return g;
}

bool last_good_exists(const struct last_good *g) { return g->files.size > 0; }

const struct map *last_good_files(const struct last_good *g) { return &g->files; }

void last_good_get(const struct last_good *g, struct map *ret) { files_copy(&g->files, ret); }

void last_good_set(struct last_good *g, const struct map *files)
{
    files_copy(files, &g->files);
    store_soon(g);
}

void last_good_change(struct last_good *g, const struct map *files)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(files, &at)) != NULL;)
        files_put(&g->files, map_key(e), buf_slice(e->value));
    store_soon(g);
}

void last_good_close(struct last_good *g, void (*closed)(void *arg), void *arg)
{
    closing_begin(&g->close, closed, arg);
    if (g->bytes.size == 0)
        loop_timer_start(&g->env->loop, &g->rest, 0);
}
