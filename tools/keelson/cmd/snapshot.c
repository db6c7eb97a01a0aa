/* keelson snapshot: saves, lists and verifies backups, or restores the cluster's first master from one on an empty host.
 *
 *   open the backup ──▶ plan ──▶ write CAs, issue certificates ──▶ restore the store ──▶ start ──▶ let hosts join
 *
 * The store gets a new cluster ID, so that members of the lost cluster cannot rejoin it. A restore resumes if it is run
 * again after an interruption. */
#include "common/base.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/backup/role.h"
#include "tools/keelson/backup/source.h"
#include "tools/keelson/caller/environment.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/settings/config.h"
#include "tools/keelson/install/ranges.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/health/verdict.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>
#include <sys/stat.h>

#include "common/env/clock.h"
#include "common/process/flags.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/cmd/commands.h"
#include "tools/keelson/upgrade/trial.h"

#define SOURCE_FILE "pids/restored-from" /* identifies the backup whose data the store has */
#define NEEDS_PURPOSE                                                                                                  \
    "a restore needs --take-over or --trial. --take-over replaces the original cluster: it stops its masters, takes "  \
    "its addresses and runs its backup command. --trial runs a copy beside it"

struct restoring {
    bool is_trial;
    bool declines_pods; /* --pods=false */
    struct install_options install;
    struct source_options given;
    struct source source;
    struct cluster *c;
    char *store, *half; /* the data directory, and its temporary name during the restore */
};

/* --- the role --- */

/* A trial would run the original's workloads a second time, so it needs --pods. */
static int take_role(struct restoring *r, struct err *reterr)
{
    struct cluster *c = r->c;
    bool runs_pods = false;
    if (c->nodes > 0 || r->declines_pods || r->source.foreign || r->is_trial)
        return 0;
    int rv = role_runs_pods(r->half, c->host.name, json_get(r->source.handover, "masters"), &runs_pods, reterr);
    if (rv == 0 && !runs_pods)
        return 0;

    if (rv == 0)
        rv = install_add_node(c, reterr);
    if (rv != 0)
        return err_wrap(reterr, rv, "take this host's role from the backup (--pods=false skips that)");
    (void)printf("this master runs pods, as in the backup\n");
    rv = certificates_issue(c, reterr);
    return rv == 0 ? files_make(c, reterr) : rv;
}

static bool has_pods_value(struct keelson_args a)
{
    for (int i = 0; i < a.argc; i++)
        if (slice_has_prefix(slice_str(a.argv[i]), SLICE("--pods=")))
            return true;
    return false;
}

/* --- the store --- */

static int restore_store(struct restoring *r, struct err *reterr)
{
    SCOPED_TEXT char *data = mem_printf("%s/data/%s", r->c->directory, r->c->members[0].name);
    directory_remove(r->half); /* left by an interrupted restore */
    int rv = directory_make(data, 0755, reterr);
    if (rv == 0)
        rv = source_restore(&r->source, r->c, r->half, reterr);
    if (rv == 0)
        rv = take_role(r, reterr);
    return rv == 0 ? file_rename(r->half, r->store, reterr) : rv;
}

/* --- the host --- */

/* Keeps the key first, so that the recorded command does not contain it. */
static int record_command(const struct restoring *r, struct err *reterr)
{
    SCOPED(buf_release) struct buf arguments = {0};
    char key[SEALED_KEY_TEXT];
    sealed_key_print(r->source.file.key, key);
    buf_append_str(&arguments, "snapshot restore");
    unfinished_append(&arguments, r->source.path);
    if (!r->source.foreign)
        buf_printf(&arguments, " --key %s/backup.key", r->c->directory);
    if (r->source.encryption != NULL) {
        buf_append_str(&arguments, " --encryption-config");
        unfinished_append(&arguments, r->source.encryption);
    }
    if (r->source.archive != NULL) {
        buf_printf(&arguments, " --at %lld --archive", (long long)r->source.revision);
        unfinished_append(&arguments, r->source.archive);
    }
    if (r->declines_pods)
        buf_append_str(&arguments, " --pods=false");
    unfinished_append(&arguments, r->is_trial ? "--trial" : "--take-over");
    int rv = r->source.foreign ? 0 : backup_key_keep(r->c, key, reterr);
    if (rv == 0)
        rv = unfinished_begin(r->c, arguments.data, reterr);
    return rv;
}

static int make_master(struct restoring *r, const struct json *all, struct err *reterr)
{
    struct cluster *c = r->c;
    int rv = handover_take(all, c, reterr);
    if (rv == 0)
        rv = ranges_admit_host(c, reterr);
    if (rv == 0)
        rv = install_check_proxy_port(c, reterr);
    if (rv == 0)
        rv = epoch_advance(c, reterr);
    if (rv == 0 && r->is_trial)
        rv = trial_check_address(c, all, reterr);
    if (rv == 0 && r->source.foreign)
        rv = backup_key_retire(c, reterr);
    c->host.trial = true; /* until trial_skip */
    ip_host_port(slice_str(c->members[0].address), 6443, c->host.apiservers, sizeof c->host.apiservers);
    if (rv == 0)
        rv = certificates_issue(c, reterr);
    return rv == 0 ? files_make(c, reterr) : rv;
}

/* The nonce after the first block is random for each backup. An etcd snapshot has a hash instead. */
static void print_source(const struct restoring *r, struct buf *out)
{
    buf_append(out, r->source.file.nonce, sizeof r->source.file.nonce);
    if (r->source.foreign)
        buf_append_slice(out, json_string_at(r->source.survey, "hash"));
    if (r->source.revision != 0)
        buf_append_int(out, r->source.revision);
}

static int check_resumption(const struct restoring *r, struct err *reterr)
{
    struct buf former = {0}, source = {0};
    print_source(r, &source);
    const bool differs = state_read(r->c, SOURCE_FILE, &former) && !slice_equal(buf_slice(&former), buf_slice(&source));
    buf_release(&former);
    buf_release(&source);
    if (differs)
        return err_set(reterr, ERR_EXISTS,
                       "an interrupted restore has put the data of another backup on this host: keelson doctor prints "
                       "the command that completes it, and keelson down deletes it");
    if (r->is_trial && !r->c->host.trial)
        return err_set(reterr, ERR_CONFLICT,
                       "--trial: an interrupted restore has already replaced the original: run keelson down first");
    return 0;
}

/* Until the store is in place, a restore starts from the beginning. */
static int put_in_place(struct restoring *r, const struct json *all, bool is_new, struct err *reterr)
{
    struct cluster *c = r->c;
    r->store = mem_printf("%s/data/%s/store", c->directory, c->members[0].name);
    r->half = mem_printf("%s.restoring", r->store);
    const bool has_store = access(r->store, F_OK) == 0;
    if (has_store && is_new)
        return err_set(reterr, ERR_EXISTS, "%s holds the data of another store: move it away", r->store);
    int rv = has_store ? check_resumption(r, reterr) : 0;
    if (rv == 0)
        rv = record_command(r, reterr);
    if (rv != 0 || has_store)
        return rv;
    rv = make_master(r, all, reterr);
    struct buf source = {0};
    print_source(r, &source);
    if (rv == 0)
        rv = state_write(c, SOURCE_FILE, buf_slice(&source), reterr);
    buf_release(&source);
    if (rv != 0)
        return rv;
    (void)printf("restoring the store\n");
    return restore_store(r, reterr);
}

static int restore(struct restoring *r, struct err *reterr)
{
    struct cluster *c = r->c;
    install_clear_rsctl_env();
    int rv = source_open(&r->given, &r->source, reterr);
    const struct json *all = r->source.handover;
    if (rv == 0)
        rv = source_admit(&r->source, reterr);
    if (rv == 0)
        rv = install_begin(&r->install, c, reterr);
    if (rv == 1 && !unfinished_is(c, "snapshot") &&
        (c->exists || epoch_of(slice_str(c->id)) == 0 || !install_is_founder(c)))
        rv = err_set(reterr, ERR_EXISTS, "%s already holds a cluster: restore the backup on an empty host",
                     c->directory);
    if (rv >= 0)
        rv = put_in_place(r, all, rv == 0, reterr);
    if (rv == 0)
        rv = install_start_alone(c, reterr);
    const bool lists_others = rv == 1;
    if (rv >= 0)
        rv = r->is_trial ? trial_begin(c, reterr) : trial_skip(c, reterr);
    if (rv == 0 && lists_others && c->host.trial)
        return err_set(reterr, ERR_UNAVAILABLE,
                       "the pods of a trial would reach the original's masters: exempt the group system:masters with "
                       "kubectl --kubeconfig %s/admin.kubeconfig, and run the command again",
                       c->directory);
    return rv;
}

/* --- the command --- */

static int run_restore(struct restoring *r, struct err *reterr)
{
    int rv = restore(r, reterr);
    source_close(&r->source);
    mem_free(r->store);
    mem_free(r->half);
    if (rv == 0)
        rv = install_finish(r->c, true, reterr);
    if (rv != 0)
        return rv;
    unfinished_end(r->c);
    if (r->c->nodes == 0 && !r->declines_pods && !kubelet_is_here())
        (void)printf("note: this master runs no pods. If it should, run keelson down --break-quorum, and restore again "
                     "with --pods\n");
    trial_print(r->c);
    return 0;
}

static int print_needed_files(const struct json *all, struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf files = {0}, file = {0};
    const int rv = handover_take_settings(all, c, reterr);
    handover_needed_files(c, &files);
    for (struct slice rest = buf_slice(&files); list_next(&rest, &file);)
        (void)printf("a restore also needs %s, which is not in the backup\n", file.data);
    return rv;
}

static int run_verify(struct restoring *r, struct err *reterr)
{
    struct json *status;
    SCOPED_TEXT char *own_key = mem_printf("%s/backup.key", r->install.directory);
    if (r->given.key == NULL && access(own_key, R_OK) == 0)
        r->given.key = own_key;
    install_clear_rsctl_env();
    int rv = source_open(&r->given, &r->source, reterr);
    if (rv == 0)
        rv = source_verify(&r->source, &status, reterr);
    if (rv == 0 && r->source.doubt.code == ERR_CORRUPT)
        rv = err_set(reterr, ERR_CORRUPT, "%s", r->source.doubt.message);
    if (rv == 0)
        (void)printf("%s is intact: %lld keys at revision %lld\n", r->given.backup,
                     (long long)json_int_at(status, "totalKey", 0), (long long)json_int_at(status, "revision", 0));
    if (rv == 0 && r->source.archive != NULL)
        (void)printf("the archive can restore revision %lld\n", (long long)r->source.revision);
    if (rv == 0)
        rv = print_needed_files(r->source.handover, r->c, reterr);
    source_close(&r->source);
    return rv;
}

static int master_load(const char *directory, struct cluster *c, struct err *reterr)
{
    const int rv = cluster_load(directory, c, reterr);
    if (rv != 0 || (c->installed && cluster_has_master(c)))
        return rv;
    return err_set(reterr, ERR_BAD_REQUEST,
                   "take backups on a master that was installed with keelson init or join --master; for any other "
                   "cluster, use rsctl snapshot save");
}

static void print_backups(const char *host, const struct json *backups)
{
    struct json_iterator i = json_iterate(backups);
    while (json_next(&i)) {
        char taken[TIME_TEXT_MAX];
        time_format(MIN(MAX(json_int_at(i.value, "taken", 0), (int64_t)0), INT64_MAX / 1000000) * 1000000, 0, taken);
        (void)printf("%-20s %-20s %12lld %.*s\n", host, taken, (long long)json_int_at(i.value, "bytes", 0),
                     SLICE_ARGS(json_string_at(i.value, "file")));
    }
}

static void print_other_masters(const struct cluster *c)
{
    SCOPED_API struct api *a = cluster_admin(c, NULL);
    struct health_probe f;
    health_probe_collect(c, a, &f);
    for (size_t i = 0; f.api.code == 0 && i < f.masters.count; i++) {
        const struct member_state *m = &f.masters.list[i];
        if (strcmp(m->name, c->host.name) != 0)
            print_backups(m->name, json_get(health_probe_report(&f, m), "backups"));
    }
    if (f.api.code != 0)
        (void)fprintf(stderr, "keelson: the backups of other masters are unknown: %s\n", f.api.message);
    health_probe_release(&f);
}

/* Needs no cluster.json, because `keelson down` keeps the backups. */
static int run_list(const char *directory, struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int rv = master_load(directory, c, reterr);
    if (rv == ERR_NOT_FOUND)
        (void)snprintf(c->directory, sizeof c->directory, "%s", directory);
    const struct json *own = backups_here(c, d);
    if (rv == 0 || json_size(own) > 0) {
        (void)printf("%-20s %-20s %12s %s\n", "MASTER", "TAKEN", "BYTES", "FILE");
        print_backups(rv == 0 ? c->host.name : "-", own);
        if (rv == 0)
            print_other_masters(c);
        rv = 0;
    }
    return rv;
}

static int run_save(const char *directory, const char *file, struct cluster *c, struct err *reterr)
{
    int rv = master_load(directory, c, reterr);
    if (rv == 0)
        rv = backup_save(c, file, reterr);
    if (rv == 0)
        (void)printf("saved: %s\nrestoring it requires the key in %s/backup.key\n", file, c->directory);
    return rv;
}

static int run_take_over(const char *directory, struct cluster *c, struct err *reterr)
{
    int rv = cluster_load(directory, c, reterr);
    if (rv == 0 && (!c->installed || !cluster_has_master(c) || epoch_of(slice_str(c->id)) == 0))
        return err_set(reterr, ERR_BAD_REQUEST, "--take-over without a backup is for the host of an earlier restore");
    if (rv == 0)
        rv = cluster_lock(c->directory, reterr);
    if (rv == 0) /* the supervisor may have changed it before the lock */
        rv = cluster_load(directory, c, reterr);
    if (rv == 0)
        rv = unfinished_refuse(c, "", reterr);
    return rv == 0 ? trial_take_over(c, reterr) : rv;
}

int keelson_snapshot(struct keelson_args a)
{
    struct cluster c = {0};
    struct restoring r = {.install = {.directory = environment_directory_or(KEELSON_STATE_DIR), .master = true},
                          .c = &c};
    bool trial = false, take_over = false;
    const struct flag flags[] = {
        {.name = "key",
         .type = FLAG_TEXT,
         .target = &r.given.key,
         .help = "restore, verify: the backup key that keelson init printed, or a file that contains it; verify "
                 "defaults to this host's key"},
        {.name = "at", .type = FLAG_TEXT, .target = &r.given.at, .help = "restore, verify: " SOURCE_AT_HELP},
        {.name = "archive", .type = FLAG_TEXT, .target = &r.given.archive, .help = SOURCE_ARCHIVE_HELP},
        {.name = "encryption-config", .type = FLAG_TEXT, .target = &r.given.encryption, .help = SOURCE_ENCRYPTION_HELP},
        {.name = "address",
         .type = FLAG_TEXT,
         .target = &r.install.address,
         .help = "restore: IP address at which other hosts reach this host"},
        {.name = "host",
         .type = FLAG_TEXT,
         .target = &r.install.host,
         .help = "restore: name of this host's Node; default: the hostname"},
        {.name = "pods",
         .type = FLAG_BOOL,
         .target = &r.install.node,
         .help = "restore: also run pods on this master; default: as in the backup, except in a trial"},
        {.name = "trial",
         .type = FLAG_BOOL,
         .target = &trial,
         .help = "restore: run beside the original cluster: take none of its addresses, and run no backup command; a "
                 "restore needs this flag or --take-over"},
        {.name = "take-over",
         .type = FLAG_BOOL,
         .target = &take_over,
         .help = "restore: replace the original cluster even if it responds, and stop its masters; without FILE and "
                 "--key, end a trial in that way"},
        {.name = "dir", .type = FLAG_TEXT, .target = &r.install.directory, .help = "state directory of this host"},
        {0},
    };
    struct flags_result result;
    struct err err;
    if (take_flags(a, flags, &result, &err) < 0)
        return complain_flags(&err);
    const size_t count = result.argument_count;
    const char *verb = count > 0 ? result.arguments[0] : "";
    r.given.backup = count == 2 ? result.arguments[1] : NULL;
    flags_release(&result);
    if (trial + take_over > (strcmp(verb, "restore") == 0 ? 1 : 0))
        return complain_usage(KEELSON_SNAPSHOT_USAGE);
    const char *key = r.given.key;
    if ((r.given.at != NULL || r.given.archive != NULL || r.given.encryption != NULL) &&
        (count != 2 || strcmp(verb, "save") == 0))
        return complain_usage(KEELSON_SNAPSHOT_USAGE);
    r.declines_pods = !r.install.node && has_pods_value(a);
    r.is_trial = trial;
    int rv;
    if (strcmp(verb, "save") == 0 && count == 2 && key == NULL)
        rv = run_save(r.install.directory, r.given.backup, &c, &err);
    else if (strcmp(verb, "list") == 0 && count == 1 && key == NULL)
        rv = run_list(r.install.directory, &c, &err);
    else if (strcmp(verb, "verify") == 0 && count == 2)
        rv = run_verify(&r, &err);
    else if (strcmp(verb, "restore") == 0 && count == 2)
        rv = trial || take_over ? run_restore(&r, &err) : err_set(&err, ERR_BAD_REQUEST, NEEDS_PURPOSE);
    else if (take_over && count == 1 && key == NULL)
        rv = run_take_over(r.install.directory, &c, &err);
    else
        return complain_usage(KEELSON_SNAPSHOT_USAGE);
    return rv == 0 ? 0 : complain(&err);
}
