/* Installs, starts, stops and removes keelson on this master.
 *
 * Whenever kubeadm may have the newest data, the host has an unfinished command "migrate". It keeps keelson's API
 * server from starting (cmd/run.c), and only a host that has it is uninstalled. */
#include "common/base.h"
#include "tools/keelson/migrate/host.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "common/kube/fields.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/backup/source.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/pki/certificates.h"

#define STORE_MS 60000
#define HEAD_START_MS 3000
#define LOCK_MS 60000

/* The supervisor's tasks take the lock too. */
static int open_cluster(struct move_host *h, struct err *reterr)
{
    int rv = ERR_BUSY;
    for (const uint64_t end_ms = monotonic_ms() + LOCK_MS; rv == ERR_BUSY && monotonic_ms() < end_ms;)
        rv = cluster_lock(KEELSON_STATE_DIR, reterr);

    return rv == 0 ? cluster_load(KEELSON_STATE_DIR, &h->cluster, reterr) : rv;
}

/* --- to keelson --- */

static int receive_plan(struct move_host *h, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    const int number = fd_read_all(STDIN_FILENO, TEXT_FILE_BYTES_MAX, &text);
    const int rv = number == 0 ? json_parse(h->doc, buf_slice(&text), &h->plan, reterr)
                               : err_set_errno(reterr, number, "receive the plan");

    return rv == 0 ? move_plan_write(h, reterr) : rv;
}

/* The other masters join the store of the first. */
static void set_peers(struct move_host *h)
{
    struct cluster *c = &h->cluster;
    const struct slice first = json_string_at(json_element(json_get(h->plan, "masters"), 0), "apiAddress");

    plan_api_address(&c->members[0], c->host.apiservers, sizeof c->host.apiservers);
    if (!move_is_first(h))
        ip_host_port(first, 2379, c->host.stores, sizeof c->host.stores);
}

static int take_host_settings(struct move_host *h, struct err *reterr)
{
    const struct json *self = json_find(json_get(h->plan, "masters"), "name", json_string_at(h->plan, "self"));
    int rv = 0;

    for (const struct setting *s = settings; rv == 0 && s->key != NULL; s++)
        if (s->scope == SCOPE_HOST)
            rv = setting_from_json(s, json_get(json_get(self, "hostSettings"), s->key), &h->cluster, reterr);
    return rv;
}

static int write_files(struct move_host *h, struct err *reterr)
{
    const struct json *handover = json_get(h->plan, "handover");
    struct cluster *c = &h->cluster;
    set_peers(h);

    int rv = unfinished_begin(c, "migrate from-kubeadm", reterr);
    if (rv == 0)
        rv = take_host_settings(h, reterr);
    if (rv == 0)
        rv = handover_take(handover, c, reterr);
    if (rv == 0)
        rv = backup_key_take(handover, c, reterr);
    if (rv == 0)
        rv = certificates_issue(c, reterr);
    return rv == 0 ? files_make(c, reterr) : rv;
}

int master_prepare(struct move_host *h, struct err *reterr)
{
    int rv = receive_plan(h, reterr);
    if (rv == 0)
        rv = kubeadm_save(h, reterr);
    if (rv == 0)
        rv = etcd_keep_tool(h, reterr);
    if (rv != 0)
        return rv;

    const struct install_options o = {KEELSON_STATE_DIR, json_string_at(h->plan, "self").data, kubeadm_address(h),
                                      .master = true, .inherits_ports = true};
    rv = install_begin(&o, &h->cluster, reterr);
    if (rv == 1 && !unfinished_is(&h->cluster, "migrate"))
        return err_set(reterr, ERR_EXISTS, KEELSON_STATE_DIR " holds another cluster");
    return rv >= 0 ? write_files(h, reterr) : rv;
}

int master_read_snapshot(struct move_host *h, const char *directory, struct err *reterr)
{
    struct json *handover = json_get(h->plan, "handover");
    const struct source_options o = {
        .backup = MOVE_SNAPSHOT, .encryption = json_string_at(handover, "encryption.path").data, .handover = handover};
    struct source source;

    int rv = source_open(&o, &source, reterr);
    if (rv == 0)
        rv = source_admit(&source, reterr);
    if (rv == 0 && directory != NULL)
        rv = source_restore(&source, &h->cluster, directory, reterr);
    source_close(&source);
    return rv;
}

/* A store in its place has never served: the survey has found none, and the API server starts after this phase. */
int master_import(struct move_host *h, struct err *reterr)
{
    static const char half[] = MOVE_STORE ".restoring";
    ASSERT(h->record.phase == PHASE_ENTER);
    int rv = open_cluster(h, reterr);
    if (rv != 0)
        return rv;

    directory_remove(half);
    directory_remove(MOVE_STORE);
    rv = directories_make_for(half, 0755, reterr);
    if (rv == 0)
        rv = master_read_snapshot(h, half, reterr);
    return rv == 0 ? file_rename(half, MOVE_STORE, reterr) : rv;
}

static int await_port(const char *address, unsigned timeout_ms, struct err *reterr)
{
    return move_await(api_open(&(struct api_options){.address = address, .plain = true}), "/readyz", timeout_ms,
                      reterr);
}

int master_start_store(struct move_host *h, struct err *reterr)
{
    int rv = open_cluster(h, reterr);
    if (rv == 0)
        rv = unit_start_quickly("raftstore", reterr);
    if (rv == 0)
        rv = unit_start_quickly("balance", reterr);
    if (rv != 0)
        return rv;

    rv = await_port("127.0.0.1:2381", STORE_MS, reterr);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "the store (see journalctl -u keelson-raftstore)");
}

/* cluster-info stays as it is, because it has the address of the operator's load balancer. */
static int publish(struct move_host *h, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(&h->cluster, reterr);
    int rv = a == NULL ? ERR_TLS : move_note_additions(h, a, reterr);
    if (rv == 0)
        rv = install_publish_permissions(a, &h->cluster, reterr);

    return rv;
}

/* It gets a head start, because the other units make systemd reload. install_start reports a failure. */
static int start_api(struct err *reterr)
{
    const int rv = unit_start_quickly("apiserver", reterr);
    if (rv == 0)
        (void)await_port("127.0.0.1:10251", HEAD_START_MS, &(struct err){0});
    return rv;
}

/* The plan outlives a rotation of the keys, and keelson down. */
static int forget_secrets(struct move_host *h, struct err *reterr)
{
    for (struct json_iterator i = json_iterate(json_get(h->plan, "handover")); json_next(&i);)
        if (!list_has("id settings", i.key))
            json_iterator_remove(&i);

    directory_remove(MOVE_SNAPSHOT);
    return move_plan_write(h, reterr);
}

int master_start(struct move_host *h, struct err *reterr)
{
    struct cluster *c = &h->cluster;
    int rv = open_cluster(h, reterr);
    if (rv != 0)
        return rv;

    unfinished_end(c);
    c->exists = true;
    rv = cluster_save(c, reterr); /* it syncs the directory */
    if (rv == 0)
        rv = start_api(reterr);
    if (rv == 0)
        rv = install_start(c, reterr);
    if (rv == 0)
        rv = install_await_vote(c, reterr);
    if (rv == 0)
        rv = forget_secrets(h, reterr);
    return rv == 0 && move_is_first(h) ? publish(h, reterr) : rv;
}

/* --- back --- */

int master_stop(struct move_host *h, struct err *reterr)
{
    static const char *const processes[] = {"keeper", "scheduler", "controllers", "apiserver"};
    int rv = open_cluster(h, reterr);
    if (rv == 0)
        rv = unfinished_begin(&h->cluster, "migrate back", reterr);

    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(processes); i++)
        rv = unit_end_quickly(processes[i], false, reterr);
    return rv;
}

/* After a linearizable read, this member has every write. */
int master_export(struct move_host *h, struct err *reterr)
{
    const struct kv_op read = {.kind = KV_OP_RANGE, .range = {.span = {.key = SLICE("/registry/namespaces/default")}}};
    int rv = open_cluster(h, reterr);
    if (rv == 0)
        rv = members_do(&h->cluster, &read, NULL, reterr);
    if (rv != 0)
        return rv;

    char address[80];
    plan_store_address(&h->cluster.members[0], address, sizeof address);
    return host_run(reterr, move_program(h, "rsctl"), "export", MOVE_SNAPSHOT, "--endpoints", address,
                    "--cacert=" KEELSON_STATE_DIR "/pki/store-ca.crt",
                    "--cert=" KEELSON_STATE_DIR "/pki/store-client.crt",
                    "--key=" KEELSON_STATE_DIR "/pki/store-client.key", NULL);
}

/* Both are killed, because they would wait for clients and members that are stopping too. */
int master_stop_store(struct move_host *h, struct err *reterr)
{
    if (state_is_absent(&h->cluster, "unfinished")) /* the move has installed nothing */
        return 0;

    const int rv = unit_end_quickly("raftstore", true, reterr);
    return rv == 0 ? unit_end_quickly("balance", true, reterr) : rv;
}

/* As a resumed `keelson down`, it needs no quorum. The first master keeps the plan until all others have finished. */
int master_uninstall(struct move_host *h, struct err *reterr)
{
    int rv = unfinished_is(&h->cluster, "migrate") ? unfinished_begin(&h->cluster, "down", reterr) : 0;
    if (rv == 0 && unfinished_is(&h->cluster, "down"))
        rv = host_run(reterr, move_program(h, "keelson"), "down", "--dir", KEELSON_STATE_DIR, NULL);
    if (rv == 0)
        rv = file_sync(KEELSON_STATE_DIR, reterr);

    if (rv == 0 && move_plan_read(h, NULL) == 0 && !move_is_first(h))
        move_files_remove(h);
    return rv;
}
