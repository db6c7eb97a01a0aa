/* keelson recover: after quorum is permanently lost, this host's master continues alone with its store's data.
 *
 *   stop the store ──▶ save a new cluster ID ──▶ rsctl recover: become the only member ──▶ start ──▶ let hosts join
 *
 * It resumes if it is run again after an interruption: the previous data directory keeps the name that rsctl gave it
 * until all steps are done. */
#include "common/base.h"
#include "tools/keelson/install/keelson_epoch.h"
#include "tools/keelson/install/keelson_install.h"
#include "tools/keelson/cluster/keelson_members.h"
#include "tools/keelson/cluster/keelson_settings.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/cluster/keelson_files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cmd/keelson_commands.h"

struct recovering {
    struct cluster *c;
    char *rsctl, *store, *kept; /* kept: the name that rsctl gives the previous data directory */
};

static int refuse_majority(const struct cluster *c, struct err *reterr)
{
    struct members_state s;
    size_t voters = 0, responding = 0;
    if (members_fetch(c, &s, NULL) != 0)
        return 0;
    for (size_t i = 0; i < s.count; i++) {
        voters += !s.list[i].is_learner;
        responding += !s.list[i].is_learner && s.list[i].responds;
    }
    if (2 * responding <= voters) /* without a quorum, the leader may not have noticed yet */
        return 0;
    for (size_t i = 0; i < s.count; i++)
        if (s.list[i].leads && s.needed == 0) /* a witness may lead while all wait for a lost member */
            return err_set(
                reterr, ERR_CONFLICT,
                "the cluster has a leader, %s, and needs no recovery: remove a lost master with keelson master remove",
                s.list[i].name);
    return 0;
}

static int read_id(const struct recovering *r, char *ret, size_t size, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *found = NULL;
    struct buf text = {0};
    int rv = host_output(&text, reterr, r->rsctl, "recover", "--dry-run", "--data-dir", r->store, "-w", "json", NULL);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&text), &found, reterr);
    if (rv == 0)
        (void)snprintf(ret, size, "%.*s", SLICE_ARGS(json_string_at(found, "cluster")));
    buf_release(&text);
    json_doc_free(d);
    return rv;
}

/* The new cluster ID is saved in cluster.json before the store has it. A rerun that finds two different IDs
 * continues with the saved one. */
static int plan(struct recovering *r, struct err *reterr)
{
    struct cluster *c = r->c;
    char stored[sizeof c->id];
    int rv = read_id(r, stored, sizeof stored, reterr);
    if (rv != 0 || strcmp(stored, c->id) != 0)
        return rv;
    rv = epoch_advance(c, reterr);
    if (rv != 0)
        return rv;
    (void)snprintf(c->apiservers, sizeof c->apiservers, "%.63s:6443", c->members[0].address);
    c->stores[0] = '\0'; /* no other member is left to join */
    return cluster_save(c, reterr);
}

static int make_alone(struct recovering *r, struct err *reterr)
{
    struct cluster before = *r->c;
    struct err why;
    int rv = access(r->store, F_OK) == 0 ? plan(r, reterr) : 0; /* missing: interrupted between rsctl's two renames */
    if (rv == 0)
        rv = host_run(reterr, r->rsctl, "recover", "--data-dir", r->store, "--cluster-id", r->c->id, NULL);
    if (rv != 0 && access(r->store, F_OK) == 0 && cluster_save(&before, &why) == 0)
        (void)member_start(&before, &before.members[0], &why); /* roll back; the original error is already in reterr */
    return rv;
}

/* Renames the previous store, so that it does not block the next recovery and its data stays available. */
static int put_aside(struct recovering *r, struct err *reterr)
{
    char *aside = mem_printf("%s.%.12s", r->kept, r->c->id);
    int rv = rename(r->kept, aside) == 0 ? 0 : err_set_errno(reterr, errno, "rename %s", r->kept);
    if (rv == 0)
        (void)printf("the previous store is kept in %s (remove it once you have checked that no data is missing)\n",
                     aside);
    mem_free(aside);
    return rv;
}

static int recover(struct recovering *r, struct err *reterr)
{
    struct cluster *c = r->c;
    const struct member *master = &c->members[0];
    const bool done = access(r->store, F_OK) == 0 && access(r->kept, F_OK) == 0;
    (void)printf("stopping this master\n");
    int rv = member_end(c, master, SIGTERM, false, reterr);
    if (rv != 0)
        return rv;
    if (!done) {
        (void)printf("converting its store to a single-member cluster\n");
        rv = make_alone(r, reterr);
    }
    if (rv == 0)
        rv = install_start_alone(c, reterr);
    return rv == 0 ? put_aside(r, reterr) : rv;
}

int keelson_recover(struct keelson_args a)
{
    struct cluster c = {0};
    struct err err;
    int rv = cluster_args(a, KEELSON_RECOVER_USAGE, &c, NULL);
    if (rv >= 0)
        return rv;
    if (!c.installed || c.masters == 0) {
        (void)fprintf(stderr, "keelson: run keelson recover on a master that was installed with keelson init or join "
                              "--master; for any other store, use rsctl recover\n");
        return 1;
    }
    struct recovering r = {.c = &c,
                           .rsctl = mem_printf("%s/rsctl", c.programs),
                           .store = mem_printf("%s/data/%s/store", c.directory, c.members[0].name)};
    r.kept = mem_printf("%s.before-recovery", r.store);
    install_clear_rsctl_env();
    rv = cluster_lock(c.directory, &err);
    if (rv == 0)
        rv = refuse_majority(&c, &err);
    if (rv == 0)
        rv = recover(&r, &err);
    if (rv == 0)
        rv = install_finish(&c, &err);
    mem_free(r.rsctl);
    mem_free(r.store);
    mem_free(r.kept);
    return rv == 0 ? 0 : complain(&err);
}
