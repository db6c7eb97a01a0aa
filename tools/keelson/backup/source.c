/* Opens a backup, finds a moment in the archive, and restores the store from both; see source.h. */
#include "common/base.h"
#include "tools/keelson/backup/source.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/process/moment.h"
#include "tools/keelson/backup/archive.h"
#include "tools/keelson/backup/encryption_merge.h"
#include "tools/keelson/backup/foreign.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/backup/newest.h"
#include "tools/keelson/backup/unnamed_file.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"

#define NO_ENCRYPTION "{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: []}"

/* --- files --- */

static int make_absolute(const char *path, char **ret, struct err *reterr)
{
    char *absolute = realpath(path, NULL);
    if (absolute == NULL)
        return err_set_errno(reterr, errno, "read %s", path);
    *ret = mem_strdup(absolute);
    free(absolute);
    return 0;
}

static bool is_directory(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISDIR(st.st_mode);
}

static int find_backup(const struct source_options *o, struct source *s, struct err *reterr)
{
    if (!is_directory(o->backup))
        return make_absolute(o->backup, &s->path, reterr);

    SCOPED_TEXT char *path = NULL;
    int rv = newest_backup_find(o->backup, o->key != NULL ? s->file.key : NULL, &path, &s->doubt, reterr);
    if (rv == 0)
        rv = make_absolute(path, &s->path, reterr);
    return rv;
}

/* A master keeps the archive below its backups, and a backup command puts both into one directory. */
static int find_archive(const char *given, const struct source *s, char **ret, struct err *reterr)
{
    const int size = (int)(strrchr(s->path, '/') - s->path);
    SCOPED_TEXT char *below = mem_printf("%.*s/archive", size, s->path), *beside = mem_printf("%.*s/", size, s->path);
    return make_absolute(given != NULL ? given : is_directory(below) ? below : beside, ret, reterr);
}

/* --- the snapshot --- */

static const char *cluster_of(const struct source *s) { return json_string_at(s->handover, "id").data; }

/* Leaves the backup after its first block again. */
static int unpack(struct source *s, const char *directory, struct unnamed_file *ret, struct err *reterr)
{
    const struct sealed_file before = s->file;
    const off_t offset = ftello(s->file.file);
    SCOPED(buf_release) struct buf block = {};
    int rv = unnamed_file_create(directory, ret, reterr);
    while (rv == 0 && !s->file.ended) {
        buf_reset(&block);
        rv = sealed_file_take(&s->file, &block, reterr);
        const int failure = rv == 0 ? fd_write_all(fileno(ret->stream), buf_slice(&block)) : 0;
        if (failure != 0)
            rv = err_set_errno(reterr, failure, "write a temporary file in %s", directory);
    }

    s->file = before;
    if (rv == 0 && offset >= 0 && fseeko(s->file.file, offset, SEEK_SET) != 0)
        rv = err_set_errno(reterr, errno, "read %s", s->path);
    return rv;
}

static int inspect(struct source *s, const char *programs, const char *snapshot, struct json **ret, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    SCOPED_TEXT char *rsctl = mem_printf("%s/rsctl", programs);
    int rv = host_output(&text, reterr, rsctl, "snapshot", "verify", snapshot, "-w", "json", NULL);
    if (rv == 0)
        rv = json_parse(s->doc, buf_slice(&text), ret, reterr);

    return rv;
}

int source_verify(struct source *s, struct json **ret, struct err *reterr)
{
    if (s->foreign) {
        *ret = s->survey;
        return source_admit(s, reterr);
    }

    struct cluster here = {};
    SCOPED(unnamed_file_release) struct unnamed_file snapshot = {};
    const char *temporary = getenv("TMPDIR");
    int rv = programs_find(&here, reterr);
    if (rv == 0)
        rv = unpack(s, temporary == NULL ? "/tmp" : temporary, &snapshot, reterr);
    return rv == 0 ? inspect(s, here.programs, snapshot.path, ret, reterr) : rv;
}

/* --- the keys of encrypted values --- */

/* The first configuration that can be parsed writes, and the others only decrypt. */
static struct json *configurations_merge(struct json_doc *d, const struct json *texts)
{
    struct json *all = NULL;
    for (struct json_iterator i = json_iterate(texts); json_next(&i);) {
        struct json *next = handover_parse_encryption(d, json_string(i.value));
        if (json_type(json_get(all, "resources")) != JSON_ARRAY)
            all = next;
        else
            encryption_merge(d, all, next);
    }
    return all;
}

/* A restore writes Secrets before the supervisor takes the moment's settings from the store. */
static void resume_encryption(struct source *s, const struct json *all)
{
    struct json *shared = json_get(s->handover, "settings");
    const struct json *writer = json_element(json_get(json_element(json_get(all, "resources"), 0), "providers"), 0);
    if (json_bool_at(shared, "encryptionKey", false) && json_get(writer, "identity") == NULL)
        json_set_bool(s->doc, shared, "encryptSecrets", true);
}

/* The later of the backup and the moment writes, because the other's key may have been retired. `texts` has the
 * archive's configurations, newest first. */
static int merge_keys(struct source *s, struct json *texts, struct err *reterr)
{
    const struct slice saved = json_string_at(s->handover, "encryption.text");
    const struct slice moment = json_string(json_element(texts, 0));
    struct json *status = NULL;
    const int rv = moment.size == 0 || slice_equal(saved, moment) ? 0 : source_verify(s, &status, reterr);
    if (rv != 0)
        return rv;

    const bool is_later = s->revision > json_int_at(status, "revision", INT64_MAX);
    json_insert(texts, is_later ? json_size(texts) : 0, json_new_string(s->doc, saved));
    struct json *all = configurations_merge(s->doc, texts);
    encryption_allow_plaintext(s->doc, all, handover_parse_encryption(s->doc, moment));
    resume_encryption(s, all);
    if (json_equal(all, handover_parse_encryption(s->doc, saved)))
        return 0;

    SCOPED(buf_release) struct buf text = {0};
    json_print_pretty(all, &text);
    json_set_string(s->doc, json_get(s->handover, "encryption"), "text", buf_slice(&text));
    if (moment.size > 0)
        (void)printf("the encryption configuration %s\n",
                     is_later ? "is that of the restored time; earlier keys only decrypt"
                              : "gets further keys from the archive");
    return 0;
}

static int take_archived_keys(struct source *s, const struct archive *a, struct err *reterr)
{
    const struct archive_entry *e = a->index.entries;
    struct json *head, *saved = handover_parse_encryption(s->doc, json_string_at(s->handover, "encryption.text"));
    while (e->last < s->revision)
        e++;
    const int rv = archive_file_head(&a->index, e, &a->key, s->doc, &head, reterr);
    if (rv != 0)
        return rv;

    struct json *texts = json_get(head, "encryption");
    const bool is_dropped = json_bool_at(head, "encryptionDropped", false) && json_type(texts) == JSON_ARRAY;
    if (is_dropped)
        json_insert(texts, 0, json_new_str(s->doc, NO_ENCRYPTION));

    if (json_type(json_get(saved, "resources")) == JSON_ARRAY)
        return json_type(texts) == JSON_ARRAY ? merge_keys(s, texts, reterr) : 0;
    if (is_dropped || json_element(texts, 0) == NULL)
        return 0;
    return err_set(reterr, ERR_CONFLICT,
                   "the cluster encrypted its values at that time, but not at the time of %s: use a later backup",
                   s->path);
}

/* --- the moment --- */

static void on_damage(const struct err *why) { (void)fprintf(stderr, "keelson: warning: %s\n", why->message); }

/* Leaves `m` empty if the backup is newer than the archive. */
static int find_latest(struct source *s, const struct archive *a, struct moment *m, struct err *reterr)
{
    const struct archive_entry *newest = NULL;
    struct json *status = NULL;
    int rv = source_verify(s, &status, reterr);
    const int64_t saved = json_int_at(status, "revision", 0);
    if (rv == 0)
        rv = archive_latest(a, cluster_of(s), saved, &newest, reterr);
    if (rv != 0)
        return rv;

    if (newest != NULL)
        *m = (struct moment){.revision = newest->last, .time_ms = newest->end_ms};
    else
        (void)printf("--at latest is the backup: revision %" PRId64 ". The archive ends earlier, at %" PRId64 "\n",
                     saved, archive_index_newest(&a->index)->last);
    return 0;
}

static int find_revision(struct source *s, const struct archive *a, const char *at, struct err *reterr)
{
    struct moment m = {0};
    char understood[MOMENT_TEXT_MAX];
    const bool is_latest = strcmp(at, "latest") == 0;
    int rv = is_latest ? find_latest(s, a, &m, reterr) : moment_parse(at, time(NULL) * 1000 + 999, &m, reterr);
    if (rv == 0 && !is_latest && m.revision == 0 && (rv = archive_revision_at(a, m.time_ms, &m.revision, reterr)) != 0)
        (void)err_wrap(reterr, rv, "%s is %s", at, moment_time_text(m.time_ms, understood));
    if (rv == 0 && m.time_ms != 0)
        (void)printf("--at %s is %s: revision %" PRId64 "\n", at, moment_time_text(m.time_ms, understood), m.revision);

    s->revision = m.revision;
    if (is_latest && m.revision == 0) {
        mem_free(s->archive);
        s->archive = NULL;
    }
    return rv;
}

/* Reads every file that the restore needs, before the host is changed. */
static int check_revision(struct source *s, const struct archive *a, struct err *reterr)
{
    struct archive branch = *a;
    struct archive_state nothing = {0};
    archive_index_branch(&a->index, s->revision, &branch.index);
    int rv = archive_state_load(&branch, &(struct kv_span){.key = SLICE(AUTHOR_KEY)}, s->revision, &nothing, reterr);
    if (rv == 0) {
        memcpy(s->cluster, branch.index.entries[0].cluster, sizeof s->cluster);
        rv = take_archived_keys(s, &branch, reterr);
    }
    if (rv == 0 && strcmp(s->cluster, cluster_of(s)) != 0)
        (void)printf("that revision is on the timeline %.12s, and the backup is from %.12s\n", s->cluster,
                     cluster_of(s));

    archive_state_release(&nothing);
    archive_index_release(&branch.index);
    return rv;
}

static int go_without_archive(const struct source_options *o, struct source *s, struct err *reterr)
{
    if (o->at != NULL || o->archive != NULL)
        return err_set(reterr, ERR_NOT_FOUND, "%s has no archive of this cluster: name its directory with --archive",
                       s->archive);

    (void)printf("%s has no archive of this cluster, so the writes after the backup are missing\n", o->backup);
    mem_free(s->archive);
    s->archive = NULL;
    return 0;
}

static int find_moment(const struct source_options *o, struct source *s, struct err *reterr)
{
    struct archive a = {.key = archive_key_of(s->file.key), .on_damage = on_damage};
    int rv = find_archive(o->archive, s, &s->archive, reterr);
    if (rv == 0)
        rv = archive_index_read(s->archive, cluster_of(s), &a.index, reterr);
    if (rv == 0 && archive_follow(&a, cluster_of(s)))
        (void)printf("the archive also has the files of a trial: to restore that trial, name one of its backups\n");
    if (rv == 0)
        rv = archive_overlaps_check(&a, reterr);

    if (rv == 0 && a.index.count == 0)
        rv = go_without_archive(o, s, reterr);
    else if (rv == 0)
        rv = find_revision(s, &a, o->at != NULL ? o->at : "latest", reterr);
    if (rv == 0 && s->archive != NULL)
        rv = check_revision(s, &a, reterr);
    if (rv != 0 && a.index.unread > 0)
        rv = err_wrap(reterr, rv, "%zu older files were not read; move newer ones away to use them", a.index.unread);
    archive_index_release(&a.index);
    if (rv != 0 && o->at == NULL)
        return err_wrap(reterr, rv,
                        "a directory means --at latest (give another --at, or for a backup alone, name its file)");
    return rv == 0 ? 0 : err_wrap(reterr, rv, "--at");
}

/* --- entry points --- */

static int open_backup(const struct source_options *o, struct source *s, struct err *reterr)
{
    if (o->encryption != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "--encryption-config is for etcd snapshots, and %s is none", s->path);
    if (o->key == NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "%s is no etcd snapshot: give the backup key with --key", s->path);

    struct buf text = {0};
    int rv = sealed_file_open(&s->file, s->path, reterr);
    if (rv == 0)
        rv = sealed_file_take(&s->file, &text, reterr);
    if (rv == 0)
        rv = json_parse(s->doc, buf_slice(&text), &s->handover, reterr);
    buf_release(&text);
    if (rv == 0 && (o->at != NULL || is_directory(o->backup)))
        rv = find_moment(o, s, reterr);

    /* With the archive, the backup does not decide the moment. */
    if (rv == 0 && s->archive == NULL && s->doubt.code != 0)
        rv = err_set(reterr, s->doubt.code, "%s", s->doubt.message);
    return rv;
}

static int open_foreign(const struct source_options *o, struct source *s, struct err *reterr)
{
    if (o->at != NULL)
        return err_set(reterr, ERR_BAD_REQUEST, "--at: %s is an etcd snapshot, which has no archive", s->path);

    const int rv = o->encryption == NULL ? 0 : make_absolute(o->encryption, &s->encryption, reterr);
    return rv == 0 ? foreign_open(o, s, reterr) : rv;
}

int source_open(const struct source_options *o, struct source *ret, struct err *reterr)
{
    *ret = (struct source){.file.format = &backup_format, .doc = json_doc_new()};
    if (o->archive != NULL && o->at == NULL && !is_directory(o->backup))
        return err_set(reterr, ERR_BAD_REQUEST, "--archive has no effect without --at; --at latest uses all of it");

    int rv = o->key == NULL ? 0 : sealed_key_read(o->key, ret->file.key, reterr);
    if (rv != 0)
        return err_wrap(reterr, rv, "--key");

    rv = find_backup(o, ret, reterr);
    if (rv == 0)
        rv = foreign_recognize(ret, reterr);
    if (rv != 0)
        return rv;
    return ret->foreign ? open_foreign(o, ret, reterr) : open_backup(o, ret, reterr);
}

int source_admit(const struct source *s, struct err *reterr)
{
    struct json_iterator refused = json_iterate(json_get(s->survey, "refused"));
    if (json_next(&refused)) {
        const char *key = json_string(json_element(json_get(refused.value, "examples"), 0)).data;
        return err_set(reterr, ERR_FORMAT, "cannot import %.200s: %s", key != NULL ? key : s->path, refused.key.data);
    }

    for (struct json_iterator i = json_iterate(json_get(s->survey, "dropped")); json_next(&i);)
        (void)fprintf(stderr, "keelson: warning: the import drops %s\n", i.key.data);
    return 0;
}

void source_close(struct source *s)
{
    sealed_file_close(&s->file);
    json_doc_free(s->doc);
    mem_free(s->path);
    mem_free(s->archive);
    mem_free(s->encryption);
    *s = (struct source){0};
}

/* An ephemeral copy has no archive, and no client of the original. */
static int start_timeline(struct source *s, const struct cluster *c, const char *snapshot, int64_t *ret_bump,
                          struct err *reterr)
{
    *ret_bump = TIMELINE_STEP;
    if (c->local.is_copy)
        return 0;
    if (s->archive != NULL)
        return archive_fork(c, s->cluster, s->revision, s->archive, ret_bump, reterr);

    struct json *status = NULL;
    SCOPED_TEXT char *archive = NULL;
    int rv = inspect(s, c->programs, snapshot, &status, reterr);
    if (rv == 0)
        rv = find_archive(NULL, s, &archive, reterr);
    if (rv == 0)
        rv = archive_fork(c, cluster_of(s), json_int_at(status, "revision", 0), archive, ret_bump, reterr);
    return rv;
}

/* `flags` are further arguments of rsctl, up to the first NULL. */
static int write_store(const struct cluster *c, const char *snapshot, const char *directory, int64_t bump,
                       const char *const flags[4], struct err *reterr)
{
    const struct member *m = &c->members[0];
    char peer[80], client[80], room[DECIMAL_TEXT_SIZE];
    plan_peer_address(m, peer, sizeof peer);
    plan_store_address(m, client, sizeof client);
    SCOPED_TEXT char *rsctl = mem_printf("%s/rsctl", c->programs), *members = mem_printf("%s=%s", m->store_id, peer),
                     *clients = mem_printf("%s=%s", m->store_id, client);

    return host_run(reterr, rsctl, "snapshot", "restore", snapshot, "--data-dir", directory, "--member-id", m->store_id,
                    "--cluster-id", c->id, "--members", members, "--clients", clients, "--bump-revision",
                    decimal_text(bump, room).data, flags[0], flags[1], flags[2], flags[3], NULL);
}

/* The key is passed in the environment, which other users cannot read. */
static int restore_backup(struct source *s, const struct cluster *c, const char *directory, struct err *reterr)
{
    char key[SEALED_KEY_TEXT], room[DECIMAL_TEXT_SIZE];
    SCOPED_TEXT char *data = mem_printf("%s/data", c->directory);
    SCOPED(unnamed_file_release) struct unnamed_file snapshot = {};
    const char *const flags[] = {s->archive != NULL ? "--archive" : NULL, s->archive, "--at",
                                 decimal_text(s->revision, room).data};
    int64_t bump = 0;
    int rv = unpack(s, data, &snapshot, reterr);
    if (rv == 0)
        rv = start_timeline(s, c, snapshot.path, &bump, reterr);

    sealed_key_print(s->file.key, key);
    (void)setenv("RSCTL_BACKUP_KEY", key, 1); /* it fails only without memory */
    if (rv == 0)
        rv = write_store(c, snapshot.path, directory, bump, flags, reterr);
    (void)unsetenv("RSCTL_BACKUP_KEY");
    return rv;
}

int source_restore(struct source *s, const struct cluster *c, const char *directory, struct err *reterr)
{
    if (!s->foreign)
        return restore_backup(s, c, directory, reterr);

    /* Clients may have seen revisions after the snapshot. The step makes them list again. */
    const char *const flags[] = {"--kubernetes", foreign_hash_flag(s),
                                 s->encryption != NULL ? "--encryption-config" : NULL, s->encryption};
    return write_store(c, s->path, directory, TIMELINE_STEP, flags, reterr);
}
