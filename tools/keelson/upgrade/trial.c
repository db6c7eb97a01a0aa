/* Begins and ends a trial; see trial.h. */
#include "common/base.h"
#include "tools/keelson/upgrade/trial.h"

#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/kube/path.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/upgrade/reconfigure.h"
#include "tools/keelson/membership/obsolete_masters.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/membership/epoch.h"

#define LOOK_S 5
#define ADDRESSES_ANNOTATION "keelson.io/addresses-before-trial"
#define NODE_ANNOTATION "keelson.io/load-balancer-node"

/* Returns true if this host's address is among them. Backups of older releases list none. */
static bool read_masters(const struct cluster *c, const struct json *backup, struct store_addresses *ret)
{
    ret->count = 0;
    for (struct json_iterator i = json_iterate(json_get(backup, "masters")); json_next(&i);)
        store_addresses_add(ret, json_string(i.value));
    const size_t count = ret->count;
    store_addresses_add_own(ret, c);
    return ret->count == count;
}

int trial_check_address(const struct cluster *c, const struct json *backup, struct err *reterr)
{
    struct store_addresses masters;
    struct err why;
    if (!read_masters(c, backup, &masters) || obsolete_masters_probe(c, &masters, &why) == 0)
        return 0;
    return err_set(reterr, why.code,
                   "%.200s, and would stop if the backup were restored at %s, where it has had a master: use another "
                   "address for a trial",
                   why.message, c->members[0].address);
}

/* The controllers do this too, but a node with the name of an old one may start before they lead. */
static int withdraw_load_balancers(struct api *a, const struct cluster *c, struct json_doc *d, struct err *reterr)
{
    struct json *list = NULL, *patch = json_new_object(d), *response;
    json_set_str(d, json_ensure_object(d, patch, "metadata.annotations"), NODE_ANNOTATION, "");
    int rv = api_get(a, "/api/v1/services?fieldSelector=spec.type%3DLoadBalancer", d, &list, reterr);
    for (struct json_iterator i = json_iterate(json_get(list, "items")); rv == 0 && json_next(&i);) {
        if (!slice_is(json_string(json_get(json_at(i.value, "metadata.annotations"), NODE_ANNOTATION)), c->host.name))
            continue;
        SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%.*s/services/%.*s",
                                           SLICE_ARGS(json_string_at(i.value, "metadata.namespace")),
                                           SLICE_ARGS(json_string_at(i.value, "metadata.name")));
        rv = api_result(api_request(a, "PATCH", path, patch, d, &response, reterr), reterr);
    }
    return rv;
}

/* Moves a Node's addresses into an annotation, or back. NULL: there is nothing to do. */
static struct json *addresses_patch(const struct json *node, bool hides, struct json_doc *d)
{
    const struct json *current = json_at(node, "status.addresses");
    const struct slice hidden = json_string(json_get(json_at(node, "metadata.annotations"), ADDRESSES_ANNOTATION));
    struct json *patch = json_new_object(d), *addresses = json_new_null(d);
    struct buf text = {0};
    if (hides ? json_size(current) == 0 : hidden.size == 0 || json_parse(d, hidden, &addresses, NULL) != 0)
        return NULL;
    if (hides)
        json_print(current, &text);
    json_set(d, json_ensure_object(d, patch, "metadata.annotations"), ADDRESSES_ANNOTATION,
             hides ? json_new_string(d, buf_slice(&text)) : json_new_null(d));
    if (hides || json_size(current) == 0)
        json_set(d, json_ensure_object(d, patch, "status"), "addresses", addresses);
    buf_release(&text);
    return patch;
}

/* Without its addresses, the API servers cannot reach a node, and hosts get no route to its pods. */
static int hide_nodes(struct api *a, const struct cluster *c, bool hides, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list, *response;
    int rv = api_get(a, "/api/v1/nodes", d, &list, reterr);
    for (struct json_iterator i = json_iterate(json_get(list, "items")); rv == 0 && json_next(&i);) {
        const struct slice name = json_string_at(i.value, "metadata.name");
        const struct json *patch = addresses_patch(i.value, hides, d);
        SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%.*s/status", SLICE_ARGS(name));
        if (patch != NULL && (c->nodes == 0 || !slice_is(name, c->host.name)))
            rv = api_result(api_request(a, "PATCH", path, patch, d, &response, reterr), reterr);
    }
    return rv;
}

static int reveal_nodes(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    return a == NULL ? ERR_TLS : hide_nodes(a, c, false, reterr);
}

static int detach(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int rv = a == NULL ? ERR_TLS : withdraw_load_balancers(a, c, d, reterr);
    if (rv == 0)
        rv = hide_nodes(a, c, true, reterr);
    if (rv == 0) /* it has learned the old masters from the restored Endpoints, and would keep probing them */
        rv = install_reset_balancer(c, epoch_of(slice_str(c->id)), reterr);
    if (rv == 0)
        rv = member_start(c, plan_find(c, "balance"), reterr);
    return rv;
}

/* No other master has joined yet, so nothing is published. */
static int end_here(struct cluster *c, struct err *reterr)
{
    struct cluster wanted = *c;
    wanted.host.trial = false;
    int rv = reveal_nodes(c, reterr); /* the backup may be of a trial */
    if (rv == 0)
        rv = reconfigure(c, &wanted, reterr);
    if (rv == 0)
        reconfigure_commit(c);
    return rv;
}

int trial_begin(struct cluster *c, struct err *reterr)
{
    const int rv = obsolete_masters_decide(c, OBSOLETE_MASTERS_NEVER_REPLACED, reterr);
    return rv == 0 ? detach(c, reterr) : rv;
}

int trial_skip(struct cluster *c, struct err *reterr)
{
    const int rv = obsolete_masters_decide(c, OBSOLETE_MASTERS_REPLACED, reterr);
    if (rv != 0)
        return rv;

    (void)printf("this cluster replaces the original%s\n",
                 c->backup_command[0] == '\0' ? "" : ", and runs its backup command");
    return end_here(c, reterr);
}

int trial_take_over(struct cluster *c, struct err *reterr)
{
    int rv = obsolete_masters_decide(c, OBSOLETE_MASTERS_REPLACED, reterr);
    rollout_forget(c);
    if (rv == 0)
        rv = reveal_nodes(c, reterr);
    if (rv == 0)
        rv = rollout_undo(c, reterr);
    if (rv == 0)
        rv = rollout_apply(c, &(struct config){.ends_trial = true}, reterr);
    if (rv == 0)
        (void)printf("this cluster replaces the original, whose masters stop\n");
    (void)fflush(stdout);
    return rv;
}

void trial_print(const struct cluster *c)
{
    if (c->host.trial && cluster_has_master(c))
        (void)printf("note: this cluster is a trial restore: it takes no virtual address or load balancer address, and "
                     "runs no backup command\n"
                     "    to replace the original, run " OBSOLETE_MASTERS_TAKE_OVER " on the restored host\n");
}

int64_t trial_due_s(const struct cluster *c)
{
    return c->host.trial && cluster_has_master(c) ? time(NULL) + LOOK_S : 0;
}

int trial_run(const struct cluster *c, struct err *reterr)
{
    struct cluster now;
    const int lock = c->host.trial && !unfinished_is(c, "snapshot") && obsolete_masters_are_dismissed(c)
                         ? cluster_try_lock(c->directory)
                         : -1;
    if (lock < 0)
        return 0;
    int rv = cluster_load(c->directory, &now, reterr);
    if (rv == 0)
        rv = trial_take_over(&now, reterr);
    (void)close(lock);
    return rv;
}
