/* The task that appends to the archive; see archive.h. */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"

#include <inttypes.h>
#include <time.h>
#include <unistd.h>

#include "common/crypto/tls.h"
#include "common/uv/uv_env.h"
#include "raftstore/archive.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/state/unfinished.h"

#define CONFIGURATIONS_MAX 3 /* a value may have been encrypted before the last two changes of the keys */
#define FETCH_FOR_MS 600000  /* after a gap, during which the other masters finish their files */
#define YOUNG_TIMELINE_MS 600000

struct archiver {
    const struct cluster *c;
    struct archive archive;
    struct buf head;
    struct uv_env *uv;
    struct archive_append append;
};

static uint64_t bytes_of(const struct archive_index *x)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < x->total; i++)
        bytes += x->entries[i].bytes;
    return bytes;
}

/* A cluster of keelson up gets its backup key only here. */
static int prepare_key(struct archiver *a, struct err *reterr)
{
    uint8_t backup_key[SEALED_KEY_SIZE];
    char text[SEALED_KEY_TEXT];
    struct buf old = {0};
    int rv = a->c->installed ? 0 : backup_key_make(a->c, text, reterr);
    if (rv == 0)
        rv = backup_key_bytes(a->c, backup_key, reterr);
    if (rv != 0)
        return rv;
    a->archive.key = archive_key_of(backup_key);
    sealed_key_print(a->archive.key.bytes, text);
    SCOPED_TEXT char *path = mem_printf(KEELSON_ARCHIVE_KEY_FILE, a->c->directory);
    if (text_file_read(path, &old, NULL) != 0 || !slice_is(buf_slice(&old), text))
        rv = file_write_durably(path, slice_str(text), 0600, reterr);
    buf_release(&old);
    return rv;
}

/* A restore that takes over is a trial only in its first moments. */
static bool is_trial(const struct cluster *c)
{
    SCOPED(buf_release) struct buf command = {0};
    return c->host.trial &&
           !(unfinished_read(c, &command) && slice_has_suffix(buf_slice(&command), SLICE(" --take-over")));
}

/* Each file has the keys for its encrypted values, so that these outlive a rotation of the keys. */
static int prepare_head(struct archiver *a, struct err *reterr)
{
    const struct archive_entry *newest = archive_index_newest(&a->archive.index);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *head = json_new_object(d), *list = json_new_array(d), *former = NULL;
    SCOPED(buf_release) struct buf current = {0};
    int rv = handover_encryption(a->c, &current, reterr);
    if (current.size > 0)
        json_append(list, json_new_string(d, buf_slice(&current)));
    if (newest != NULL)
        (void)archive_file_head(&a->archive.index, newest, &a->archive.key, d, &former, NULL); /* readers name damage */
    for (struct json_iterator i = json_iterate(json_get(former, "encryption")); json_next(&i);)
        if (json_size(list) < CONFIGURATIONS_MAX && !slice_equal(json_string(i.value), buf_slice(&current)))
            json_append(list, json_copy(d, i.value));
    json_set(d, head, "encryption", list);
    if (current.size == 0 && json_size(list) > 0)
        json_set_bool(d, head, "encryptionDropped", true);
    if (is_trial(a->c))
        json_set_bool(d, head, "trial", true);
    json_print(head, &a->head);
    if (rv == 0 && a->head.size > ARCHIVE_HEAD_BYTES_MAX - ARCHIVE_ADDED_BYTES_MAX)
        rv = err_set(reterr, ERR_TOO_LARGE, "the encryption configuration is too large for the archive");
    return rv;
}

static bool has_joined(const struct cluster *c) { return c->host.stores[0] != '\0'; }

static int mark_records(const struct archiver *a, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < a->archive.index.timeline_count; i++) {
        const struct archive_entry record = archive_timeline_entry(&a->archive.index.timelines[i]);
        rv = archive_copy_mark(a->c, &record, reterr);
    }
    return rv;
}

/* The base of the empty store has the same name on each master, and again after an import of the same history. */
static bool may_be_sent_already(const struct archiver *a, const struct archive_entry *e)
{
    return e->is_base && e->last == 1 && archive_is_copied(a->c) &&
           (has_joined(a->c) || archive_timeline_of(&a->archive.index, a->c->id) != NULL);
}

static int mark(struct archiver *a, const struct archive_entry *e, struct err *reterr)
{
    if (may_be_sent_already(a, e)) {
        a->append.needs_base = true;
        return 0;
    }

    const int rv = archive_timelines_go_with(e) ? mark_records(a, reterr) : 0;
    return rv == 0 ? archive_copy_mark(a->c, e, reterr) : rv;
}

static int publish(struct archive_append *append, const struct archive_entry *e, const char *from, const char *to,
                   struct err *reterr)
{
    if (e->is_timeline)
        (void)fprintf(stderr, "the archive starts a new timeline, because the store's data was replaced\n");

    const int rv = mark(container_of(append, struct archiver, append), e, reterr);
    return rv == 0 ? file_rename(from, to, reterr) : rv;
}

/* A restore is a trial in its first moments, which copies nothing. Without those files the target would have a gap.
 * Other masters have fetched them under the same names, and an earlier command may have had the same target. */
static int mark_first_files(struct archiver *a, struct err *reterr)
{
    const struct archive_index *x = &a->archive.index;
    const struct archive_timeline *t = archive_timeline_of(x, a->c->id);
    if (t == NULL || x->count == 0 || archive_index_newest(x)->end_ms - t->time_ms > YOUNG_TIMELINE_MS)
        return 0;
    if (has_joined(a->c) || archive_copy_has_begun(a->c))
        return 0;

    int rv = 0;
    for (size_t i = x->count; rv == 0 && i-- > 0;) /* the marker of a base ends the retries, so it comes last */
        if (strcmp(x->entries[i].cluster, a->c->id) == 0)
            rv = mark(a, &x->entries[i], reterr);
    return rv;
}

static void on_gap(struct archive_append *append, int64_t first, int64_t last)
{
    (void)append;
    (void)fprintf(stderr, "the archive has a gap: the store has compacted the revisions %" PRId64 " to %" PRId64 "\n",
                  first, last);
}

static void on_appended(struct archive_append *append)
{
    uv_env_stop(container_of(append, struct archiver, append)->uv);
}

static void on_client_closed(void *arg) { uv_env_stop(arg); }

static int64_t boot_number(void)
{
    SCOPED(buf_release) struct buf id = {0};
    const bool is_known = text_file_read("/proc/sys/kernel/random/boot_id", &id, NULL) == 0;
    return is_known ? (int64_t)(hash_bytes(buf_slice(&id)) >> 1) : 0;
}

static int64_t slept_ms(void)
{
    struct timespec awake, all;
    (void)clock_gettime(CLOCK_MONOTONIC, &awake); /* both clocks always exist */
    (void)clock_gettime(CLOCK_BOOTTIME, &all);
    return (all.tv_sec - awake.tv_sec) * 1000 + (all.tv_nsec - awake.tv_nsec) / 1000000;
}

/* An installed master reads from its own store, so that it sends nothing over the network. */
struct store_client *archive_store_client(struct env *env, const struct cluster *c, struct tls *tls, bool is_quiet)
{
    char addresses[KEELSON_MASTERS_MAX][80];
    const char *endpoints[KEELSON_MASTERS_MAX];
    for (unsigned i = 0; i < c->masters; i++) {
        plan_store_address(&c->members[i], addresses[i], sizeof addresses[i]);
        endpoints[i] = addresses[i];
    }

    const struct store_client_options o = {
        .endpoints = endpoints, .endpoint_count = c->masters, .quiet = is_quiet, .tls = tls};
    return store_client_new(env, &o);
}

static int append(struct archiver *a, bool needs_base, struct err *reterr)
{
    struct tls *tls = cluster_identity(a->c, "store-ca", "store-client", reterr);
    if (tls == NULL)
        return ERR_TLS;
    a->uv = uv_env_new("keeper", LOG_ERROR + 1);
    a->append = (struct archive_append){uv_env_env(a->uv),
                                        archive_store_client(uv_env_env(a->uv), a->c, tls, false),
                                        &a->archive,
                                        a->c->id,
                                        buf_slice(&a->head),
                                        a->append.limits,
                                        a->append.room_bytes,
                                        needs_base,
                                        .publish = publish,
                                        .on_gap = on_gap,
                                        .done = on_appended,
                                        .boot = boot_number(),
                                        .slept_ms = slept_ms(),
                                        .writes_differences = !a->c->no_archive_differences};
    archive_append_start(&a->append);
    uv_env_run(a->uv, NULL, NULL);
    store_client_close(a->append.client, on_client_closed, a->uv);
    uv_env_run(a->uv, NULL, NULL);
    uv_env_free(a->uv);
    tls_unref(tls);
    return a->append.failure.code == 0 ? 0 : err_set(reterr, a->append.failure.code, "%s", a->append.failure.message);
}

/* The supervisor soon repeats a task that has failed, and then finds the space that was freed. */
static int expire_and_append(struct archiver *a, bool needs_base, struct err *reterr)
{
    int64_t spare = 0;
    needs_base |= archive_expire(a->c, &a->archive, &a->append.limits);
    int rv = archive_spare_bytes(&a->archive, &spare, reterr);
    if (rv != 0)
        return rv;

    a->append.room_bytes = (uint64_t)MAX(spare, (int64_t)0);
    rv = append(a, needs_base, reterr);
    if (rv == ERR_NO_SPACE)
        archive_relieve_disk(a->c, &a->archive, a->append.room_bytes);
    return rv;
}

static void fill_gaps(struct archiver *a)
{
    struct archive_span last = {0};
    archive_index_order(&a->archive.index, a->c->id);
    for (size_t at = 0; archive_span_next(&a->archive.index, &at, &last);) {
    }
    const uint64_t bytes = bytes_of(&a->archive.index);
    if (a->c->installed && last.end_ms - last.begin_ms < MIN((int64_t)FETCH_FOR_MS, a->append.limits.keep_ms / 2) &&
        bytes < a->append.limits.bytes_max)
        archive_fetch_missing(a->c, &a->archive, MIN(a->append.room_bytes, a->append.limits.bytes_max - bytes));
}

int64_t archive_due_s(const struct cluster *c)
{
    const struct archive_settings s = archive_settings_of(c);
    return !cluster_has_master(c) || s.keep_s == 0 ? 0 : time(NULL) + s.every_s;
}

int archive_run(const struct cluster *c, struct err *reterr)
{
    const struct archive_settings s = archive_settings_of(c);
    struct archiver a = {.c = c, .append.limits = {s.keep_s * 1000, s.bytes_max}};
    /* An installation writes the key last. If it stays missing, the backups report that. */
    if (archive_due_s(c) == 0 || (c->installed && !state_exists(c, "backup.key")))
        return 0;
    SCOPED_TEXT char *directory = mem_printf(KEELSON_ARCHIVE_DIR, c->directory);
    int rv = archive_directory_make(c, reterr);
    if (rv == 0)
        rv = archive_index_read(directory, c->id, &a.archive.index, reterr);
    if (rv == 0) {
        archive_index_measure(&a.archive.index);
        rv = prepare_key(&a, reterr);
    }
    if (rv == 0)
        rv = prepare_head(&a, reterr);
    if (rv == 0)
        rv = archive_copy_prepare(c, reterr);
    const bool is_new_target = rv == 1;
    if (is_new_target)
        rv = mark_first_files(&a, reterr);
    if (rv == 0)
        rv = expire_and_append(&a, is_new_target, reterr);
    if (rv == 0)
        fill_gaps(&a);
    archive_index_order(&a.archive.index, c->id);
    archive_write_metrics(c, &a.archive);
    archive_index_release(&a.archive.index);
    buf_release(&a.head);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "archive the changes");
}

bool archive_leave(const struct cluster *c, bool is_wanted)
{
    struct archive_index x;
    SCOPED_TEXT char *backups = mem_printf("%s/backups", c->directory),
                     *directory = mem_printf(KEELSON_ARCHIVE_DIR, c->directory);
    const bool is_empty = archive_index_list(directory, &x, NULL) == 0 && x.total == 0;
    const bool is_dropped = !is_wanted && backups_are_absent(c), had_files = x.total > 0;
    if (is_empty || is_dropped)
        directory_remove(directory);
    (void)rmdir(backups); /* only if it is empty */
    archive_index_release(&x);
    return is_dropped && had_files;
}
