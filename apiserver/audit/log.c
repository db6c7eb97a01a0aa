/* Writes and rotates the audit log. One disk job runs at a time, and lines are buffered meanwhile.
 *
 *   idle ──lines──▶ writing ──▶ idle
 *     └──file is full──▶ renaming ──▶ creating ──▶ removing old files ──▶ idle */
#include "common/base.h"

#include "apiserver/audit/log.h"
#include "common/closing.h"
#include "common/env/steady_clock.h"
#include "common/mem.h"

#include <stdio.h>
#include <stdlib.h>

#define NAME_MAX_BYTES 256
#define QUIET_MS 10000 /* minimum interval between log lines about write errors */

struct audit_log {
    struct env *env;
    struct audit_log_options options;
    char name[NAME_MAX_BYTES], other[NAME_MAX_BYTES]; /* other: the target of a rename or removal */
    size_t stem;                                      /* length of `name` before its last dot */
    struct buf pending, writing;
    uint64_t size, full; /* current size of the file, and the size at which it rotates */
    bool exists, busy, cleans;
    struct disk_job job;
    uint64_t quiet_until_ms;
    struct steady_clock clock; /* a jump of the host's clock must not remove files */
    struct deferred next;
    struct closing close;
};

static void submit(struct audit_log *l, struct disk_job job)
{
    l->busy = true;
    l->job = job;
    disk_submit(&l->env->disk, &l->job);
}

static void job_done(struct disk_job *job, int status, const struct err *why)
{
    struct audit_log *l = container_of(job, struct audit_log, job);
    uint64_t now = clock_monotonic_ms(&l->env->clock);
    l->busy = false;
    if (status != 0 && now >= l->quiet_until_ms) {
        l->quiet_until_ms = now + QUIET_MS;
        log_error(l->env->log, "cannot write the audit log; events are lost", "why=\"%s\"", why->message);
    }
    switch (job->kind) {
    case DISK_CREATE:
        l->exists = status == 0;
        l->size = 0;
        l->full = l->options.bytes_max;
        if (status != 0)
            buf_reset(&l->pending); /* no file is open; the next line retries */
        break;
    case DISK_RENAME:
        l->exists = status != 0;
        l->full += status == 0 ? 0 : l->options.bytes_max; /* after a failure, the file grows until the next attempt */
        break;
    case DISK_REMOVE: l->cleans = status == 0; break;
    case DISK_WRITE: l->size += status == 0 ? l->writing.size : 0; break;
    default: break;
    }
    buf_reset(&l->writing);
    loop_defer(&l->env->loop, &l->next);
}

/* "audit-2026-11-20T10-00-00.123.log", as Kubernetes names them. */
static void name_old(struct audit_log *l, int64_t wall_ms)
{
    char when[TIME_TEXT_MAX];
    time_format(wall_ms * 1000, 3, when);
    for (char *c = when; *c != '\0'; c++)
        *c = (char)(*c == ':' ? '-' : *c == 'Z' ? '\0' : *c);
    (void)snprintf(l->other, sizeof l->other, "%.*s-%s%s", (int)l->stem, l->name, when,
                   l->name + l->stem); /* was checked to fit */
}

struct old_files {
    const struct audit_log *log;
    char first[NAME_MAX_BYTES]; /* the oldest */
    size_t count;
};

#define WHEN_SIZE 23 /* 2026-11-20T10-00-00.123 */

static void see_file(void *arg, const char *name)
{
    struct old_files *f = arg;
    const struct audit_log *l = f->log;
    size_t size = strlen(name);
    if (size != strlen(l->name) + 1 + WHEN_SIZE || size >= NAME_MAX_BYTES || strncmp(name, l->name, l->stem) != 0 ||
        name[l->stem] != '-' || strcmp(name + l->stem + 1 + WHEN_SIZE, l->name + l->stem) != 0)
        return;
    if (f->count++ == 0) /* in byte order: the oldest comes first */
        memcpy(f->first, name, size + 1);
}

static int64_t age_ms(struct audit_log *l, const char *name)
{
    char text[WHEN_SIZE + 2];
    int64_t us = 0;
    memcpy(text, name + l->stem + 1, WHEN_SIZE);
    text[13] = text[16] = ':';
    text[WHEN_SIZE] = 'Z';
    return time_parse(slice_of(text, WHEN_SIZE + 1), &us) == 0
               ? steady_clock_age_ms(&l->clock, &l->env->clock, us / 1000)
               : 0;
}

/* Removes one rotated file that exceeds the count or age limit. False: there is none. */
static bool remove_one(struct audit_log *l)
{
    struct old_files f = {.log = l};
    const struct audit_log_options *o = &l->options;
    if (disk_list(&l->env->disk, see_file, &f, NULL) != 0 || f.count == 0)
        return false;
    bool many = o->files_max > 0 && f.count > o->files_max;
    bool old = o->age_max_ms > 0 && age_ms(l, f.first) > (int64_t)o->age_max_ms;
    if (!many && !old)
        return false;
    memcpy(l->other, f.first, sizeof f.first);
    submit(l, (struct disk_job){.kind = DISK_REMOVE, .name = l->other, .done = job_done});
    return true;
}

/* The size of the whole lines that fit into the file. A new file takes at least one line. */
static size_t take(const struct audit_log *l)
{
    struct slice all = buf_slice(&l->pending);
    uint64_t free_bytes = l->full > l->size ? l->full - l->size : 0;
    if (all.size <= free_bytes)
        return all.size;
    const char *end = free_bytes == 0 ? NULL : memrchr(all.data, '\n', (size_t)free_bytes);
    if (end == NULL && l->size == 0)
        end = memchr(all.data, '\n', all.size);
    return end == NULL ? 0 : (size_t)(end - all.data) + 1;
}

static void write_some(struct audit_log *l)
{
    size_t n = take(l);
    if (n == 0) {
        l->cleans = true;
        name_old(l, steady_clock_ms(&l->clock, &l->env->clock));
        submit(l, (struct disk_job){.kind = DISK_RENAME, .name = l->name, .to = l->other, .done = job_done});
        return;
    }
    if (n == l->pending.size) {
        struct buf empty = l->writing;
        l->writing = l->pending;
        l->pending = empty;
    } else {
        buf_append(&l->writing, l->pending.data, n);
        buf_consume(&l->pending, n);
    }
    submit(
        l,
        (struct disk_job){
            .kind = DISK_WRITE, .name = l->name, .offset = l->size, .bytes = buf_slice(&l->writing), .done = job_done});
}

static void log_free(struct audit_log *l)
{
    buf_release(&l->pending);
    buf_release(&l->writing);
    closing_free(l->close, l);
}

static void go_on(struct deferred *d)
{
    struct audit_log *l = container_of(d, struct audit_log, next);
    if (l->busy)
        return;
    if (l->pending.size > 0 && !l->exists)
        submit(l, (struct disk_job){.kind = DISK_CREATE, .name = l->name, .done = job_done});
    else if (l->cleans && (l->cleans = remove_one(l)))
        return;
    else if (l->pending.size > 0)
        write_some(l);
    else if (l->close.begun)
        log_free(l);
}

int audit_log_new(struct env *env, const struct audit_log_options *o, struct audit_log **ret, struct err *reterr)
{
    const char *dot = strrchr(o->name, '.');
    struct err why;
    if (strlen(o->name) + 2 + WHEN_SIZE > NAME_MAX_BYTES || o->name[0] == '\0')
        return err_set(reterr, ERR_BAD_REQUEST, "the name of the audit log is empty or too long");
    struct audit_log *l = NEW(struct audit_log);
    l->env = env;
    l->options = *o;
    memcpy(l->name, o->name, strlen(o->name) + 1);
    l->options.name = l->name;
    l->stem = dot == NULL ? strlen(o->name) : (size_t)(dot - o->name);
    l->full = o->bytes_max;
    l->cleans = true;
    (void)steady_clock_ms(&l->clock, &env->clock); /* the first reading sets it */
    deferred_init(&l->next, go_on);
    int code = disk_size(&env->disk, l->name, &l->size, &why);
    l->exists = code == 0;
    if (code != 0 && code != ERR_NOT_FOUND) {
        mem_free(l);
        return err_set(reterr, code, "%s", why.message);
    }
    loop_defer(&env->loop, &l->next);
    *ret = l;
    return 0;
}

bool audit_log_write(struct audit_log *l, struct slice line)
{
    if (l->close.begun || l->pending.size + line.size + 1 > AUDIT_PENDING_BYTES_MAX)
        return false;
    buf_append_slice(&l->pending, line);
    buf_append_char(&l->pending, '\n');
    if (!l->busy)
        loop_defer(&l->env->loop, &l->next);
    return true;
}

void audit_log_close(struct audit_log *l, void (*closed)(void *arg), void *arg)
{
    closing_begin(&l->close, closed, arg);
    loop_defer(&l->env->loop, &l->next);
}
