/* rsctl import: copies a running etcd's data, with revisions and leases, to the data directories of a new cluster.
 *
 *   read a snapshot ──▶ follow a watch ──(Enter)──▶ catch up ──▶ write directories ──▶ check the revision ──▶ done
 *                             ▲                                                                │
 *                             └──────────────────(etcd was written to meanwhile)───────────────┘
 *
 * Until the directories are written, only the snapshot is on disk, so an interrupted import must be run again. */
#include "common/base.h"
#include "common/file_replace.h"
#include "common/http/grpc.h"
#include "common/encoding/json.h"
#include "common/uv/uv_env.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "tools/rsctl/rsctl_etcd.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define DOWNLOAD_NAME ".rsctl-import"       /* it is overwritten and removed, so no user's file may have this name */
#define EVENTS_BYTES_MAX (64 * 1024 * 1024) /* per message: etcd fragments those larger than a request */
#define LOOK_MS 250                         /* interval of checking standard input and the watch */
#define REPORT_MS 1000
#define SILENT_MS 5000 /* a watch that is behind and silent for this long is restarted */
#define SWITCH_TRIES 3
#define STILL_MS 60000 /* the import fails if an expected revision takes this long */

struct import {
    struct rsctl *r;
    struct state_import imported;
    struct rsctl_taking taking;
    struct raftstore_options options; /* describe the new cluster */
    struct grpc_call watch;
    struct buf request; /* the watch's */
    struct timer timer;
    bool watching, interrupted, input_over;
    int status; /* why the import cannot continue */
    struct err why;
};

/* --- requests to etcd --- */

static int revision_of(struct slice response, int64_t *ret)
{
    struct proto_reader in = proto_reader(response);
    struct proto_field f;
    *ret = 0;
    while (proto_next(&in, &f)) {
        struct proto_reader header = proto_reader(f.bytes);
        if (f.number != 1 || f.wire != PROTO_BYTES)
            continue;
        while (proto_next(&header, &f))
            if (f.number == 3)
                *ret = (int64_t)f.value;
        break;
    }
    return *ret > 0 ? 0 : ERR_CORRUPT;
}

/* Uses a linearizable read. */
static int newest_revision(struct import *m, int64_t *ret)
{
    SCOPED(buf_release) struct buf request = {0}, response = {0};
    proto_put_bytes(&request, 1, SLICE("\0")); /* a key that does not exist */
    int status = rsctl_ask_etcd(m->r, "/etcdserverpb.KV/Range", buf_slice(&request), &response, &m->why);
    if (status == 0 && revision_of(buf_slice(&response), ret) != 0)
        status = err_set(&m->why, ERR_CORRUPT, "the response has no revision: the endpoint is not etcd");
    return status;
}

/* --- changes --- */

static void stop(struct import *m)
{
    if (m->watching)
        grpc_call_cancel(&m->watch);
}

static bool read_event(struct slice event, struct kv *ret)
{
    struct proto_reader in = proto_reader(event);
    struct proto_field f;
    struct slice kv = {0};
    bool deleted = false;
    while (proto_next(&in, &f))
        if (f.number == 1)
            deleted = f.value == 1;
        else if (f.number == 2)
            kv = f.bytes;
    *ret = (struct kv){0};
    for (struct proto_reader of_kv = proto_reader(kv); proto_next(&of_kv, &f);)
        switch (f.number) {
        case 1: ret->key = f.bytes; break;
        case 2: ret->create_revision = (int64_t)f.value; break;
        case 3: ret->mod_revision = (int64_t)f.value; break;
        case 4: ret->version = (int64_t)f.value; break;
        case 5: ret->value = f.bytes; break;
        case 6: ret->lease = (int64_t)f.value; break;
        default: break;
        }
    if (deleted)
        *ret = (struct kv){.key = ret->key, .mod_revision = ret->mod_revision};
    return !in.bad && (deleted || ret->version > 0);
}

/* Skips versions that are already imported: a watch starts at the newest imported revision, which may be incomplete. */
static int take_event(struct import *m, struct slice event)
{
    struct kv kv;
    if (!read_event(event, &kv))
        return err_set(&m->why, ERR_CORRUPT, "etcd sent a malformed watch event");
    if (state_import_has(&m->imported, kv.key, kv.mod_revision))
        return 0;
    int status = rsctl_take(&m->taking, &kv, &m->why);
    if (status == 1)
        state_import_pass(&m->imported, kv.mod_revision);
    return status == 0 ? state_import_version(&m->imported, &kv, &m->why) : MIN(status, 0);
}

static void on_events(struct grpc_call *g, struct slice message)
{
    struct import *m = g->data;
    struct proto_reader in = proto_reader(message);
    struct proto_field f;
    int64_t compacted = 0;
    bool canceled = false;
    while (m->status == 0 && proto_next(&in, &f))
        switch (f.number) {
        case 4: canceled = f.value != 0; break;
        case 5: compacted = (int64_t)f.value; break;
        case 11: m->status = take_event(m, f.bytes); break;
        default: break;
        }
    if (m->status == 0 && compacted > 0)
        m->status = err_set(&m->why, ERR_COMPACTED,
                            "etcd has compacted its changes after revision %lld, and its history starts at %lld: start "
                            "again, or make etcd compact less often",
                            (long long)state_import_revision(&m->imported), (long long)compacted);
    if (m->status != 0 || canceled)
        grpc_call_cancel(g);
}

/* The watch restarts when the timer fires, at the endpoint that responded last. */
static void on_watch_done(struct grpc_call *g, int status, const struct err *why)
{
    struct import *m = g->data;
    m->watching = false;
    if (m->status == 0 && status != 0 && status != ERR_CANCELED && g->code > GRPC_OK && g->code != GRPC_UNAVAILABLE) {
        m->status = status;
        m->why = *why;
    }
}

static void watch(struct import *m)
{
    buf_reset(&m->request);
    size_t create = proto_begin(&m->request, 1);
    proto_put_bytes(&m->request, 1, SLICE("\0"));
    proto_put_bytes(&m->request, 2, SLICE("\0")); /* from that key to the end: all keys */
    proto_put_uint(&m->request, 3, (uint64_t)state_import_revision(&m->imported));
    proto_put_uint(&m->request, 8, 1); /* allow fragmented responses */
    proto_end(&m->request, create);
    m->watch = (struct grpc_call){.address = m->r->endpoints[0],
                                  .tls = m->r->tls,
                                  .token = m->r->token,
                                  .method = "/etcdserverpb.Watch/Watch",
                                  .request = buf_slice(&m->request),
                                  .on_message = on_events,
                                  .message_max = EVENTS_BYTES_MAX,
                                  .done = on_watch_done,
                                  .data = m};
    m->watching = true;
    grpc_call_start(m->r->env, &m->watch);
}

static void on_timer(struct timer *t) { uv_env_stop(container_of(t, struct import, timer)->r->uv); }

static void on_signal(void *arg)
{
    struct import *m = arg;
    m->interrupted = true;
    uv_env_stop(m->r->uv);
}

/* Imports changes for a while. False: the import cannot continue. */
static bool import_changes(struct import *m)
{
    if (!m->watching)
        watch(m);
    loop_timer_start(&m->r->env->loop, &m->timer, LOOK_MS);
    uv_env_run(m->r->uv, on_signal, m);
    if (m->interrupted && m->status == 0)
        m->status = err_set(&m->why, ERR_CANCELED, "interrupted: nothing was imported");
    return m->status == 0;
}

/* A line, or the end of standard input, is the signal to switch. */
static bool switch_requested(struct import *m)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    char byte = 0;
    while (!m->input_over && poll(&input, 1, 0) > 0) {
        m->input_over = read(STDIN_FILENO, &byte, 1) <= 0;
        if (byte == '\n')
            return true;
    }
    return m->input_over;
}

/* etcd may have no leader for a while, and unused tokens expire. */
static void wait_for_etcd(struct import *m, bool *responds)
{
    if (*responds)
        (void)fprintf(stderr, "rsctl: %s; retrying\n", m->why.message);
    *responds = false;
    if (m->why.code == ERR_UNAUTHORIZED)
        (void)rsctl_authenticate(m->r); /* it prints its own errors */
}

static int follow(struct import *m)
{
    const bool terminal = isatty(STDERR_FILENO) == 1;
    uint64_t reported_ms = 0;
    bool level = false, responds = true;
    for (bool requested = switch_requested(m); !requested; requested = switch_requested(m)) {
        int64_t newest, own;
        if (!import_changes(m))
            return m->status;
        if (clock_monotonic_ms(&m->r->env->clock) < reported_ms + REPORT_MS)
            continue;
        int status = newest_revision(m, &newest);
        reported_ms = clock_monotonic_ms(&m->r->env->clock);
        if (status == ERR_CANCELED)
            return status;
        if (status != 0) {
            wait_for_etcd(m, &responds);
            continue;
        }
        responds = true;
        own = state_import_revision(&m->imported);
        if (own >= newest && !level)
            (void)fprintf(
                stderr,
                "Up to date at revision %lld. Stop all clients that write to etcd, then press Enter to switch.\n",
                (long long)own);
        else if (terminal)
            (void)fprintf(stderr, "\rrevision %lld of %lld ", (long long)own, (long long)newest);
        level |= own >= newest;
    }
    return 0;
}

/* Waits until everything up to `revision` is imported. */
static int catch_up(struct import *m, int64_t revision)
{
    struct clock *clock = &m->r->env->clock;
    uint64_t moved_ms = clock_monotonic_ms(clock), heard_ms = moved_ms;
    for (int64_t own = state_import_revision(&m->imported); own < revision; own = state_import_revision(&m->imported)) {
        if (!import_changes(m))
            return m->status;
        const uint64_t now_ms = clock_monotonic_ms(clock);
        if (state_import_revision(&m->imported) > own)
            moved_ms = heard_ms = now_ms;
        if (now_ms > moved_ms + STILL_MS)
            return err_set(&m->why, ERR_TIMEOUT, "etcd is at revision %lld, but sent no change after %lld",
                           (long long)revision, (long long)own);
        if (now_ms > heard_ms + SILENT_MS) {
            heard_ms = now_ms;
            stop(m);
        }
    }
    return 0;
}

/* --- leases --- */

static bool is_alive(void *arg, int64_t id) { return map_get(arg, slice_of(&id, sizeof id)) != NULL; }

static int take_new_lease(struct import *m, int64_t id)
{
    SCOPED(buf_release) struct buf request = {0}, response = {0};
    struct proto_field f;
    int64_t seconds = 0;
    proto_put_uint(&request, 1, (uint64_t)id);
    int status = rsctl_ask_etcd(m->r, "/etcdserverpb.Lease/LeaseTimeToLive", buf_slice(&request), &response, &m->why);
    for (struct proto_reader in = proto_reader(buf_slice(&response)); status == 0 && proto_next(&in, &f);)
        if (f.number == 4)
            seconds = (int64_t)f.value;
    if (status == 0 && seconds > 0) /* otherwise it has just expired, with its keys */
        status = state_import_lease(&m->imported, id, seconds, &m->why);
    return status;
}

/* Watches do not report leases. Those of the snapshot are known, so only new ones are queried. */
static int take_leases(struct import *m)
{
    SCOPED(buf_release) struct buf response = {0};
    SCOPED(map_release) struct map alive = {0};
    struct proto_field f;
    int status = rsctl_ask_etcd(m->r, "/etcdserverpb.Lease/LeaseLeases", SLICE(""), &response, &m->why);
    for (struct proto_reader in = proto_reader(buf_slice(&response)); status == 0 && proto_next(&in, &f);) {
        struct proto_reader lease = proto_reader(f.number == 2 ? f.bytes : SLICE(""));
        while (status == 0 && proto_next(&lease, &f)) {
            int64_t id = (int64_t)f.value;
            (void)map_put(&alive, slice_of(&id, sizeof id), m);
            if (leases_find(&m->imported.leases, id) == NULL)
                status = take_new_lease(m, id);
        }
    }
    if (status == 0)
        state_import_keep_leases(&m->imported, is_alive, &alive);
    return status;
}

/* Changes of users cannot be followed, because passwords are never returned. etcd 3.4 does not even reveal that
 * there was a change. */
static void check_users(struct import *m)
{
    SCOPED(buf_release) struct buf response = {0};
    struct proto_field f;
    struct err err;
    uint64_t revision = 0;
    if (rsctl_ask_etcd(m->r, "/etcdserverpb.Auth/AuthStatus", SLICE(""), &response, &err) == 0)
        for (struct proto_reader in = proto_reader(buf_slice(&response)); proto_next(&in, &f);)
            revision = f.number == 3 ? f.value : revision;
    if (revision > m->imported.auth_revision)
        (void)fprintf(stderr,
                      "rsctl: users or roles changed after the snapshot was taken; those changes are not imported\n");
}

/* --- data directories --- */

static char *directory_of(const struct import *m, size_t i, const char *suffix)
{
    return mem_printf("%s/%016llx%s", m->r->flags.data_dir, (unsigned long long)m->options.members.members[i].id,
                      suffix);
}

/* A directory gets its final name only when it is complete, because a member with a partial one would create an
 * empty cluster. */
static int write_one(struct import *m, size_t i, struct raftstore_backup *b)
{
    SCOPED_TEXT char *part = directory_of(m, i, ".part"), *directory = directory_of(m, i, "");
    int code = rsctl_remove_folder(part) == 0
                   ? RSCTL_OK
                   : rsctl_complain(ERR_IO, "cannot remove the files of an interrupted import");
    if (code == RSCTL_OK)
        code = rsctl_write_folder(b, part, &m->options, 0, false);
    if (code == RSCTL_OK && file_rename(part, directory, &m->why) != 0)
        code = rsctl_complain(ERR_IO, m->why.message);
    return code;
}

static void remove_directories(const struct import *m)
{
    for (size_t i = 0; i < m->options.members.count; i++) {
        SCOPED_TEXT char *directory = directory_of(m, i, "");
        (void)rsctl_remove_folder(directory); /* it may not exist */
    }
}

static int write_directories(struct import *m, struct raftstore_backup *ret)
{
    int code =
        raftstore_backup_take(&m->imported, ret, &m->why) == 0 ? RSCTL_OK : rsctl_complain(m->why.code, m->why.message);
    for (size_t i = 0; code == RSCTL_OK && i < m->options.members.count; i++)
        code = write_one(m, i, ret);
    return code;
}

/* --- the command --- */

static void print_json(struct import *m, const struct raftstore_backup *b, double seconds)
{
    struct buf *out = &m->r->out;
    buf_printf(out, "{\"revision\":%lld,\"totalKey\":%lld,\"seconds\":%.1f,\"cluster\":\"", (long long)b->revision,
               (long long)b->keys, seconds);
    print_id(out, m->options.cluster_id);
    buf_append_str(out, "\",\"folders\":[");
    for (size_t i = 0; i < m->options.members.count; i++) {
        SCOPED_TEXT char *directory = directory_of(m, i, "");
        buf_append_str(out, i == 0 ? "" : ",");
        json_print_string(slice_str(directory), out);
    }
    buf_append_str(out, "]}\n");
}

static void print_result(struct import *m, const struct raftstore_backup *b, double seconds)
{
    struct buf *out = &m->r->out;
    if (m->r->format == RSCTL_JSON) {
        print_json(m, b, seconds);
        return;
    }
    buf_printf(out,
               "Imported %lld keys at revision %lld; the switch took %.1f s. Copy each member's directory to its "
               "machine, and start it with:\n",
               (long long)b->keys, (long long)b->revision, seconds);
    for (size_t i = 0; i < m->options.members.count; i++) {
        SCOPED_TEXT char *directory = directory_of(m, i, "");
        buf_printf(out, "  raftstore --data %s --member-id %016llx --cluster-id ", directory,
                   (unsigned long long)m->options.members.members[i].id);
        print_id(out, m->options.cluster_id);
        buf_printf(out, " --members %s --clients %s …\n", m->r->flags.members, m->r->flags.clients);
    }
}

static int failed(const struct import *m) { return rsctl_complain(m->why.code, m->why.message); }

/* Imports everything up to etcd's current revision. *ret_again: etcd was written to meanwhile. */
static int switch_over(struct import *m, bool *ret_again)
{
    const uint64_t begin_ms = clock_monotonic_ms(&m->r->env->clock);
    struct raftstore_backup b = {0};
    int64_t revision, now;
    *ret_again = false;
    if (newest_revision(m, &revision) != 0 || catch_up(m, revision) != 0 || take_leases(m) != 0)
        return failed(m);
    check_users(m);
    int code = write_directories(m, &b);
    if (code == RSCTL_OK && newest_revision(m, &now) != 0)
        code = failed(m);
    *ret_again = code == RSCTL_OK && now != b.revision;
    if (code != RSCTL_OK || *ret_again)
        remove_directories(m);
    else
        print_result(m, &b, (double)(clock_monotonic_ms(&m->r->env->clock) - begin_ms) / 1000);
    if (*ret_again)
        state_import_take_back(&m->imported, b.apply);
    raftstore_backup_release(&b);
    return code;
}

static int load(struct import *m)
{
    struct err err;
    uint64_t bytes;
    SCOPED_TEXT char *path = mem_printf("%s/" DOWNLOAD_NAME, m->r->flags.data_dir);
    int code = rsctl_download(m->r, path, &bytes);
    if (code == RSCTL_OK && uv_env_add_files(m->r->uv, m->r->flags.data_dir, &err) != 0)
        code = rsctl_complain(err.code, err.message);
    if (code == RSCTL_OK)
        code = rsctl_read_etcdfile(&m->taking, m->r->env, DOWNLOAD_NAME, &m->imported);
    (void)unlink(path); /* it may not be there */
    return code;
}

static int parse(struct import *m)
{
    const struct rsctl_flags *f = &m->r->flags;
    char first[17] = "", cluster[2 * STORE_ID_BYTES + 1] = "";
    if (f->data_dir == NULL || f->members == NULL || f->clients == NULL || m->r->argument_count > 0)
        return rsctl_usage("import requires --data-dir, --members and --clients, and takes no arguments");
    (void)snprintf(first, sizeof first, "%s", f->members); /* any member's ID will do */
    (void)snprintf(cluster, sizeof cluster, "%016llx%016llx", (unsigned long long)random_u64(&m->r->env->random) | 1,
                   (unsigned long long)random_u64(&m->r->env->random));
    if (raftstore_parse_ids(&m->options, first, cluster, &m->why) != 0 ||
        raftstore_parse_members(&m->options, f->members, f->clients, NULL, &m->why) != 0)
        return rsctl_usage("%s", m->why.message);
    if (mkdir(f->data_dir, 0700) != 0 && errno != EEXIST) {
        err_set_errno(&m->why, errno, "cannot create %s", f->data_dir);
        return failed(m);
    }
    for (size_t i = 0; i < m->options.members.count; i++) {
        SCOPED_TEXT char *directory = directory_of(m, i, "");
        bool there = access(directory, F_OK) == 0;
        if (there)
            err_set(&m->why, ERR_EXISTS, "%s already exists: import into a new directory", directory);
        if (there)
            return failed(m);
    }
    return RSCTL_OK;
}

/* An expiring lease is a change too, so one or two retries do not mean that a client is still writing. */
static int run(struct import *m)
{
    int code = rsctl_authenticate(m->r);
    if (code == RSCTL_OK)
        code = load(m);
    while (code == RSCTL_OK) {
        bool again = true;
        if (follow(m) != 0)
            return failed(m);
        for (int i = 0; code == RSCTL_OK && again && i < SWITCH_TRIES; i++)
            code = switch_over(m, &again);
        if (code != RSCTL_OK || !again)
            return code;
        (void)fprintf(stderr,
                      "rsctl: etcd is still being written to: stop the clients that write, then press Enter again\n");
        if (m->input_over)
            return rsctl_complain(ERR_CONFLICT, "nothing was imported: run the command again");
    }
    return code;
}

int rsctl_import(struct rsctl *r)
{
    struct import m = {.r = r, .taking = {.r = r}};
    state_import_init(&m.imported);
    timer_init(&m.timer, on_timer);
    int code = parse(&m);
    if (code == RSCTL_OK)
        code = run(&m);
    loop_timer_stop(&r->env->loop, &m.timer);
    stop(&m);
    while (m.watching) {
        loop_timer_start(&r->env->loop, &m.timer, LOOK_MS);
        uv_env_run(r->uv, NULL, NULL);
    }
    loop_timer_stop(&r->env->loop, &m.timer);
    buf_release(&m.request);
    rsctl_taking_end(&m.taking);
    state_import_release(&m.imported);
    return code;
}
