/* Takes and schedules backups; see backup.h. */
#include "common/base.h"
#include "tools/keelson/backup/backup.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/env/clock.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/backup/unnamed_file.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/membership/clocks.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/pki/rotation.h"

#define CONFIGMAPS "/api/v1/namespaces/kube-system/configmaps"
#define LOOK_S 60
#define NEW_MASTER_S 240 /* less than the time after which a missing backup is reported */
#define CLAIM_S 900      /* a master that has not finished by then has failed */

const struct sealed_format backup_format = {"keelson backup 1", "a keelson backup", BACKUP_BLOCK_BYTES, 0600};

/* --- one backup --- */

/* During an upgrade, the rsctl of `c` is that of another release. */
static int store_save(const struct cluster *c, const char *path, struct err *reterr)
{
    struct cluster here = {};
    const int rv = programs_find(&here, reterr);
    if (rv != 0)
        return rv;

    char address[80];
    SCOPED_TEXT char *rsctl = mem_printf("%s/rsctl", here.programs);
    SCOPED_TEXT char *ca = mem_printf("%s/pki/store-ca.crt", c->directory);
    SCOPED_TEXT char *cert = mem_printf("%s/pki/store-client.crt", c->directory);
    SCOPED_TEXT char *key = mem_printf("%s/pki/store-client.key", c->directory);
    plan_store_address(&c->members[0], address, sizeof address);
    return host_run(reterr, rsctl, "snapshot", "save", path, "--endpoints", address, "--cacert", ca, "--cert", cert,
                    "--key", key, NULL);
}

/* A restore needs them before its store starts. */
static void add_masters(const struct cluster *c, struct json_doc *d, struct json *all)
{
    struct own_store own;
    struct store_addresses known;
    struct json *list = json_new_array(d);
    own_store_read(c, &own);
    membership_addresses(c, &own, &known);
    store_addresses_add_own(&known, c);
    for (size_t i = 0; i < known.count; i++)
        json_append(list, json_new_str(d, known.list[i]));
    json_set(d, all, "masters", list);
}

static int put_handover(const struct cluster *c, struct sealed_file *a, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    int rv = handover_print(c, d, all, reterr);
    add_masters(c, d, all);
    json_set_int(d, all, "taken", time(NULL));
    json_print(all, &text);
    if (rv == 0 && text.size > BACKUP_BLOCK_BYTES)
        rv = err_set(reterr, ERR_TOO_LARGE, "the CA files are larger than %d bytes", BACKUP_BLOCK_BYTES);
    if (rv == 0)
        rv = sealed_file_put(a, buf_slice(&text), false, reterr);
    return rv;
}

static int put_store(struct sealed_file *a, FILE *f, struct err *reterr)
{
    SCOPED_TEXT char *block = mem_alloc(BACKUP_BLOCK_BYTES);
    int rv = 0;
    for (bool last = false; rv == 0 && !last;) {
        size_t size = fread(block, 1, BACKUP_BLOCK_BYTES, f);
        last = size < BACKUP_BLOCK_BYTES;
        rv = ferror(f) != 0 ? err_set_errno(reterr, errno, "read the store's snapshot")
                            : sealed_file_put(a, slice_of(block, size), last, reterr);
    }
    return rv;
}

/* Without its cached pages, the bytes of a synced file come from the disk. */
int backup_read_through(const uint8_t key[SEALED_KEY_SIZE], const char *path, struct err *reterr)
{
    struct sealed_file f = {.format = &backup_format};
    SCOPED(buf_release) struct buf block = {0};
    memcpy(f.key, key, sizeof f.key);
    int rv = sealed_file_open(&f, path, reterr);
    if (rv == 0)
        (void)posix_fadvise(fileno(f.file), 0, 0, POSIX_FADV_DONTNEED); /* otherwise the cache is checked */

    while (rv == 0 && !f.ended) {
        buf_reset(&block);
        rv = sealed_file_take(&f, &block, reterr);
    }
    sealed_file_close(&f);
    return rv;
}

int backup_save(const struct cluster *c, const char *path, struct err *reterr)
{
    struct sealed_file a = {.format = &backup_format};
    SCOPED(unnamed_file_release) struct unnamed_file store = {};
    SCOPED_TEXT char *part = mem_printf("%s.part", path);
    SCOPED_TEXT char *directory = mem_strdup(path);
    int rv = backup_key_bytes(c, a.key, reterr);
    if (rv == 0)
        rv = sealed_file_create(&a, part, reterr);
    if (rv == 0)
        rv = unnamed_file_create(dirname(directory), &store, reterr);
    if (rv == 0)
        rv = store_save(c, store.path, reterr);
    if (rv == 0)
        rv = put_handover(c, &a, reterr);
    if (rv == 0)
        rv = put_store(&a, store.stream, reterr);
    if (rv == 0)
        rv = backup_read_through(a.key, part, reterr);
    sealed_file_close(&a);
    if (rv == 0)
        rv = file_rename(part, path, reterr);
    if (rv != 0)
        (void)unlink(part);
    return rv;
}

/* --- the record in the ConfigMap --- */

struct record {
    struct json_doc *d;
    struct json *map, *data; /* the ConfigMap; `data` is in it */
    bool exists;
};

static int record_read(struct api *a, struct record *r, struct err *reterr)
{
    int status = api_request(a, "GET", BACKUPS_PATH, NULL, r->d, &r->map, reterr);
    if (status != 200 && status != 404)
        return api_result(status, reterr);
    r->exists = status == 200;
    if (!r->exists) {
        r->map = json_new_object(r->d);
        json_set_str(r->d, json_ensure_object(r->d, r->map, "metadata"), "name", BACKUPS_NAME);
    }
    r->data = json_ensure_object(r->d, r->map, "data");
    return 0;
}

/* Returns 1 if another master has written the record since it was read. */
static int record_write(struct api *a, struct record *r, struct err *reterr)
{
    struct json *now;
    int status =
        api_request(a, r->exists ? "PUT" : "POST", r->exists ? BACKUPS_PATH : CONFIGMAPS, r->map, r->d, &now, reterr);
    if (status == 409)
        return 1;
    if (status < 0 || status >= 300)
        return api_result(status, reterr);
    r->map = now;
    r->data = json_ensure_object(r->d, now, "data");
    r->exists = true;
    return 0;
}

static int64_t time_of(const struct record *r, const char *key)
{
    int64_t us;
    return time_parse(json_string(json_get(r->data, key)), &us) == 0 ? us / 1000000 : 0;
}

static void set_time(struct record *r, const char *key)
{
    char text[TIME_TEXT_MAX];
    time_format((int64_t)time(NULL) * 1000000, 0, text);
    json_set_str(r->d, r->data, key, text);
}

/* --- the periodic task --- */

static bool has_recent_backup(const struct cluster *c, struct json_doc *d)
{
    const struct json *all = backups_here(c, d);
    return json_size(all) > 0 &&
           time_is_recent(json_int_at(json_element(all, json_size(all) - 1), "taken", 0), time(NULL), c->backup_s);
}

/* Hashes all keys and settings that a backup holds beside the store. */
static void hash_handover(const struct cluster *c, char ret[TLS_SHA256_TEXT])
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    (void)handover_print(c, d, all, NULL); /* the hash then differs, and the backup reports the error */
    json_set_bool(d, all, "rotating", rotation_is_in_progress(c)); /* the store has the old CAs until its end */
    json_print(all, &text);
    tls_sha256_text(buf_slice(&text), ret);
}

/* Masters take a change one at a time, so only the one that took the backup compares all of it. */
static bool has_other_handover(const struct cluster *c, const struct json *record)
{
    char hash[TLS_SHA256_TEXT];
    const struct slice recorded = json_string_at(record, "handover"), generation = json_string_at(record, "generation");
    if (!slice_is(json_string_at(record, "by"), c->host.name))
        return generation.size > 0 && strtoul(generation.data, NULL, 10) < c->host.generation;
    hash_handover(c, hash);
    return !slice_is(recorded, hash);
}

/* Says why the recorded backup no longer protects the cluster; NULL: it does. */
static const char *why_outdated(const struct cluster *c, const struct json *record, const struct members_state *masters)
{
    const struct slice cluster = json_string_at(record, "cluster"), member = json_string_at(record, "member"),
                       file = json_string_at(record, "file");
    bool is_member = masters->count == 0;
    for (size_t i = 0; !is_member && member.size > 0 && i < masters->count; i++)
        is_member = masters->list[i].id == strtoull(member.data, NULL, 16);
    if (!slice_is(cluster, c->id))
        return "it is from before the last recovery";
    if (!is_member)
        return "that master has been removed or replaced";
    if (slice_is(json_string_at(record, "by"), c->host.name) && file.size > 0 && access(file.data, F_OK) != 0)
        return "the file is gone";
    return has_other_handover(c, record) ? "the CAs, the settings or the release have changed since" : NULL;
}

/* Two masters whose clocks disagree would each find the other's backup out of date, again and again. So a time in the future stays in the record as "previous" when it is replaced. */
static bool is_recent(const struct cluster *c, const struct record *r)
{
    return time_is_recent(time_of(r, "taken"), time(NULL), c->backup_s) ||
           (!slice_is(json_string_at(r->data, "by"), c->host.name) &&
            time_is_recent(time_of(r, "previous"), time(NULL), c->backup_s));
}

static bool is_due(const struct cluster *c, const struct record *r)
{
    struct members_state masters;
    if (!is_recent(c, r))
        return true;
    (void)members_fetch(c, &masters, NULL); /* an empty list counts as unknown */
    return why_outdated(c, r->data, &masters) != NULL;
}

int backup_save_here(const struct cluster *c, const char *suffix, struct buf *ret_path, struct err *reterr)
{
    char stamp[BACKUP_STAMP_SIZE];
    backup_stamp(time(NULL), stamp);
    buf_printf(ret_path, "%s/backups", c->directory);
    const int rv = directory_make(ret_path->data, 0700, reterr);
    buf_printf(ret_path, "/%s%s.backup", stamp, suffix);
    return rv == 0 ? backup_save(c, ret_path->data, reterr) : rv;
}

static int take(const struct cluster *c, struct record *r, struct err *reterr)
{
    SCOPED(buf_release) struct buf path = {0};
    char hash[TLS_SHA256_TEXT], room[DECIMAL_TEXT_SIZE];
    hash_handover(c, hash); /* first, so that a change meanwhile causes another backup */
    const int rv = backup_save_here(c, "", &path, reterr);
    if (rv == 0) {
        backups_remove_old(c, path.data);
        const bool was_ahead = time_is_future(time_of(r, "taken"), time(NULL));
        json_set_string(r->d, r->data, "previous", was_ahead ? json_string_at(r->data, "taken") : SLICE(""));
        set_time(r, "taken");
        json_set_str(r->d, r->data, "handover", hash);
        json_set_string(r->d, r->data, "generation", decimal_text(c->host.generation, room));
        json_set_str(r->d, r->data, "by", c->host.name);
        json_set_str(r->d, r->data, "cluster", c->id);
        json_set_str(r->d, r->data, "member", c->members[0].store_id);
        json_set_str(r->d, r->data, "file", path.data);
        json_set_str(r->d, r->data, "failure", "it is new"); /* for request_copy, which replaces it */
        (void)fprintf(stderr, "backup taken: %s\n", path.data);
    }
    return rv;
}

/* Returns true if the record must be written. */
static bool set_failure(const struct cluster *c, struct record *r)
{
    if (!slice_is(json_string_at(r->data, "by"), c->host.name))
        return false;

    SCOPED(buf_release) struct buf failure = {0};
    backup_copy_describe(c, &failure);
    const bool differs = !slice_equal(json_string_at(r->data, "failure"), buf_slice(&failure));
    json_set_str(r->d, r->data, "failure", failure.size == 0 ? "" : failure.data);
    return differs;
}

/* Like set_failure, but first passes an uncopied backup to the other task. If that fails, the backup still counts:
 * otherwise each retry would take another one, and remove an older one. */
static bool request_copy(const struct cluster *c, struct record *r)
{
    struct err why;
    const struct slice file = json_string_at(r->data, "file"), failure = json_string_at(r->data, "failure");
    if (!slice_is(json_string_at(r->data, "by"), c->host.name) || file.size == 0 || failure.size == 0 ||
        backup_copy_mark(c, file.data, &why) == 0)
        return set_failure(c, r);

    const bool differs = !slice_is(failure, why.message);
    json_set_str(r->d, r->data, "failure", why.message);
    return differs;
}

/* The other task may be about to record a backup, and must not lose the race for the record. */
void backup_note_copy(const struct cluster *c)
{
    struct err why;
    SCOPED_API struct api *a = cluster_admin(c, &why);
    struct record r = {.d = json_doc_new()};
    if (a != NULL && record_read(a, &r, &why) == 0 && json_string_at(r.data, "claims").size == 0 && set_failure(c, &r))
        (void)record_write(a, &r, &why); /* backup_run repeats it */
    json_doc_free(r.d);
}

static int backup(const struct cluster *c, struct api *a, struct record *r, struct err *reterr)
{
    const int64_t now_s = time(NULL);
    const struct slice claims = json_string(json_get(r->data, "claims"));
    const bool claimed = claims.size > 0 && !slice_is(claims, c->host.name) &&
                         time_is_recent(time_of(r, "claimed"), now_s, MIN((unsigned)CLAIM_S, c->backup_s));
    if (claimed)
        return TASK_PENDING;
    if (!is_due(c, r)) {
        const int rv = request_copy(c, r) ? record_write(a, r, reterr) : 0;
        return rv != 0 || now_s + TASK_SKIPPED_S - time_of(r, "taken") >= c->backup_s ? TASK_PENDING : 0;
    }

    json_set_str(r->d, r->data, "claims", c->host.name);
    set_time(r, "claimed");
    int rv = record_write(a, r, reterr);
    const bool has_claim = rv == 0;
    if (has_claim || (rv < 0 && !has_recent_backup(c, r->d)))
        rv = take(c, r, reterr);

    json_set_str(r->d, r->data, "claims", "");
    if (rv != 0 && has_claim) /* each retry would renew the claim, and no other master could take the backup */
        (void)record_write(a, r, &(struct err){0});
    if (rv != 0)
        return MIN(rv, 0);

    (void)request_copy(c, r); /* it is written in any case */
    rv = record_write(a, r, reterr);
    return MIN(rv, 0);
}

int64_t backup_due_s(const struct cluster *c)
{
    return time(NULL) + (c->backup_s == 0 ? LOOK_S : MIN(LOOK_S, (int64_t)c->backup_s / 4 + 1));
}

bool backup_is_due_at_start(const struct cluster *c)
{
    struct stat key;
    SCOPED_TEXT char *path = mem_printf("%s/backup.key", c->directory);
    return stat(path, &key) == 0 && !time_is_recent(key.st_mtime, time(NULL), NEW_MASTER_S);
}

int backup_run(const struct cluster *c, struct err *reterr)
{
    backups_remove_leftovers(c);
    if (!cluster_has_master(c) || c->backup_s == 0)
        return 0;
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    struct record r = {.d = json_doc_new()};
    int rv = a == NULL ? ERR_TLS : record_read(a, &r, reterr);
    if (rv == 0)
        rv = backup(c, a, &r, reterr);
    json_doc_free(r.d);
    return rv >= 0 ? rv : err_wrap(reterr, rv, "backup");
}

void backup_describe(const struct cluster *c, const struct json *record, const struct members_state *masters,
                     struct buf *out)
{
    const struct slice taken = json_string_at(record, "taken"), failure = json_string_at(record, "failure");
    const char *outdated = why_outdated(c, record, masters);
    if (c->backup_s == 0)
        buf_printf(out, "backups: disabled\n");
    else if (taken.size == 0)
        buf_printf(out, "backups: none yet\n");
    else if (outdated != NULL)
        buf_printf(out, "backups: a new one is due; the last one was taken at %.*s on %.*s, but %s\n",
                   SLICE_ARGS(taken), SLICE_ARGS(json_string_at(record, "by")), outdated);
    else
        buf_printf(out, "last backup: %.*s, on %.*s: %.*s\n", SLICE_ARGS(taken),
                   SLICE_ARGS(json_string_at(record, "by")), SLICE_ARGS(json_string_at(record, "file")));
    if (failure.size > 0)
        buf_printf(out, "  NOT copied elsewhere: %.*s\n", SLICE_ARGS(failure));
}
