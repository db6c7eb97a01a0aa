/* The two commands that follow a move: keelson migrate confirm, and keelson migrate back up to its first step. */
#include "common/base.h"
#include "tools/keelson/migrate/migrate.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "common/kube/fields.h"
#include "common/kube/version.h"
#include "tools/keelson/backup/handover.h"
#include "tools/keelson/caller/cli.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/migrate/translate.h"

/* --- confirm --- */

static bool holds_version(const struct cluster *c)
{
    return strstr(c->apiserver_arguments, EMULATED_VERSION_FLAG) != NULL;
}

static int write_confirmed_settings(struct move_host *h, struct err *reterr)
{
    struct json *file = json_new_object(h->doc), *arguments = json_new_array(h->doc);
    SCOPED(buf_release) struct buf word = {0};

    for (struct slice rest = slice_str(h->cluster.apiserver_arguments); list_next(&rest, &word);)
        if (!slice_has_prefix(buf_slice(&word), SLICE(EMULATED_VERSION_FLAG)))
            json_append(arguments, json_new_str(h->doc, word.data));

    json_set(h->doc, json_ensure_object(h->doc, file, "arguments"), "apiserver", arguments);
    return file_write_durably(MOVE_CONFIRMED, slice_str(move_json_text(h, file)), 0600, reterr);
}

/* It is a change of one setting, so any master can do it, without ssh. */
int migrate_confirm(struct migration *m, struct err *reterr)
{
    struct move_host *h = &m->self;
    int rv = cluster_load(KEELSON_STATE_DIR, &h->cluster, reterr);
    if (rv == 0)
        rv = unfinished_refuse(&h->cluster, "", reterr);
    if (rv != 0)
        return rv;

    if (!holds_version(&h->cluster) && state_is_absent(&h->cluster, UNFINISHED_APPLY)) {
        (void)printf("The move is already confirmed.\n");
        const bool may_lag =
            !m->is_dry_run && cluster_has_master(&h->cluster); /* release 1.1 did not record the version */
        return may_lag ? move_record_version(h, KUBE_PLAIN_VERSION, reterr) : 0;
    }

    (void)printf("The API servers restart one at a time, and then serve Kubernetes 1." KUBE_MINOR ".\n"
                 "kubeadm's control plane would lose the kinds and fields that are newer than its version.\n");
    kubelets_warn_of_skew(&h->cluster);
    if (m->is_dry_run)
        return 0;

    rv = ask_to_continue(m->yes, reterr);
    if (rv == 0)
        rv = move_record_version(h, KUBE_PLAIN_VERSION, reterr);
    if (rv == 0)
        rv = write_confirmed_settings(h, reterr);
    if (rv != 0)
        return rv;

    (void)execl(move_program(h, "keelson"), "keelson", "config", "apply", MOVE_CONFIRMED, "--dir", KEELSON_STATE_DIR,
                NULL);
    return err_set_errno(reterr, errno, "run keelson config apply");
}

/* --- back --- */

/* Nothing would stop the API server of a master that has joined since. */
static int check_members(const struct move_host *h, struct err *reterr)
{
    struct members_state all;
    const int rv = members_fetch_confirmed(&h->cluster, &all, reterr);

    for (size_t i = 0; rv == 0 && i < all.count; i++)
        if (json_find(json_get(h->plan, "masters"), "name", slice_str(all.list[i].name)) == NULL)
            return err_set(reterr, MIGRATE_REFUSED, "%s was no master of kubeadm: run keelson down there first",
                           all.list[i].name);
    return rv;
}

static void list_changed_settings(const struct move_host *h, struct buf *out)
{
    struct cluster moved = h->cluster;
    struct err why;
    if (handover_take_settings(json_get(h->plan, "handover"), &moved, &why) != 0)
        buf_printf(out, "  the settings of the move are unknown: %s\n", why.message);
    if (!holds_version(&h->cluster))
        buf_append_str(out, "  the move was confirmed, so objects lose the fields that kubeadm's version lacks\n");

    for (const struct setting *s = settings; s->key != NULL; s++) {
        const bool is_of_backups = strncmp(s->key, "backup.", 7) == 0 || strncmp(s->key, "archive.", 8) == 0;
        if (s->scope == SCOPE_CLUSTER && !is_of_backups && setting_differs(s, &moved, &h->cluster))
            buf_printf(out, "  kubeadm's manifests lack the change of the setting %s\n", s->key);
    }
}

/* A broken API may be the reason for going back, so it is no obstacle. */
static void list_own_nodes(const struct move_host *h, struct buf *out)
{
    struct json *nodes = NULL;
    struct err why;
    SCOPED_API struct api *a = cluster_admin(&h->cluster, &why);

    if (a == NULL || api_list_metadata(a, "/api/v1/nodes?labelSelector=" IDENTITIES_LABEL, h->doc, &nodes, &why) != 200)
        (void)fprintf(stderr, "keelson: warning: cannot look for nodes that run keelson: %s\n", why.message);
    for (struct json_iterator i = json_iterate(json_get(nodes, "items")); json_next(&i);)
        buf_printf(out, "  the node %.*s runs keelson, and loses its permissions\n",
                   SLICE_ARGS(json_string_at(i.value, "metadata.name")));
}

static int check_losses(const struct migration *m, struct err *reterr)
{
    struct buf losses = {0};
    list_changed_settings(&m->self, &losses);
    list_own_nodes(&m->self, &losses);
    if (losses.size == 0)
        return 0;

    (void)printf("Losses:\n%s", losses.data);
    buf_release(&losses);
    if (m->accepts_changes)
        return 0;
    return err_set(reterr, MIGRATE_REFUSED, "nothing was changed. To go back in spite of this, add --accept-changes");
}

static int plan_return(struct migration *m, struct err *reterr)
{
    struct json *responses[MOVE_MASTERS_MAX];
    int rv = migration_reach(m, reterr);
    if (rv == ERR_CONNECT)
        rv = err_wrap(reterr, rv, "to go back without a lost master, run keelson master remove first");
    if (rv == 0)
        rv = migration_survey(m, "survey-back", "", responses, reterr);
    if (rv == 0)
        rv = cluster_load(KEELSON_STATE_DIR, &m->self.cluster, reterr);
    if (rv == 0 && check_members(&m->self, reterr) != 0)
        rv = err_wrap(reterr, reterr->code,
                      "check the store, which keelson migrate from-kubeadm starts after an interruption");
    if (rv == 0)
        rv = check_losses(m, reterr);
    if (rv != 0)
        return rv;

    (void)printf("kubeadm's control plane replaces keelson on:");
    for (size_t i = 0; i < m->count; i++)
        (void)printf(" %s", m->hosts[i].name);
    (void)printf("\nThe API is unavailable meanwhile. Pods keep running, and etcd gets all data in a new directory.\n");
    return 0;
}

static int print_result(struct move_host *h, struct err *reterr)
{
    const struct slice former = json_string_at(json_element(json_get(h->plan, "masters"), 0), "etcdDirectory");
    const int rv = kubeadm_read(h, KUBEADM_MANIFESTS, reterr);
    if (rv != 0)
        return rv;

    const char *directory = static_pod_file(&h->pods[KUBE_ETCD], "data-dir");
    (void)printf("kubeadm's control plane runs the cluster. etcd's data is in %s.\n", directory);
    if (former.size > 0 && !slice_is(former, directory))
        (void)printf("%s is outdated: change etcd.local.dataDir in your own copies of kubeadm's configuration.\n",
                     former.data);
    return 0;
}

int migrate_back(struct migration *m, struct err *reterr)
{
    int rv = migration_open(m, PHASE_KUBEADM, reterr);
    if (rv != 0)
        return rv;

    const enum move_phase phase = m->self.record.phase;
    if (phase == PHASE_KUBEADM && !state_is_absent(&m->self.cluster, "cluster.json"))
        return err_set(reterr, MIGRATE_REFUSED, "this host did not move from kubeadm: see migrate.md in the manual");
    if (phase == PHASE_KUBEADM)
        return print_result(&m->self, reterr);

    if (phase != PHASE_LEAVE && move_phase_towards(phase, PHASE_KUBEADM) == PHASE_LEAVE)
        rv = plan_return(m, reterr);
    else
        (void)printf("This ends an interrupted move with kubeadm's control plane.\n");
    if (rv != 0 || m->is_dry_run)
        return rv;

    rv = ask_to_continue(m->yes, reterr);
    if (rv == 0)
        rv = migration_regroup(m, reterr);
    if (rv == 0)
        rv = migration_lead(m, PHASE_KUBEADM, reterr);
    return rv == 0 ? print_result(&m->self, reterr) : rv;
}
