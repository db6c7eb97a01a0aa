/* keelson recover: after quorum is permanently lost, this host's master continues alone with its store's data.
 *
 *   stop the store ──▶ save a new cluster ID ──▶ rsctl recover: become the only member ──▶ start ──▶ let hosts join
 *
 * It resumes if it is run again after an interruption: the previous data directory keeps the name that rsctl gave it
 * until all steps are done. */
#include "common/base.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/membership/retirement.h"
#include "tools/keelson/state/unfinished.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "common/mem.h"
#include "raftstore/archive.h"
#include "tools/keelson/backup/archive.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cmd/commands.h"

struct recovering {
    struct cluster *c;
    char *rsctl, *store, *kept; /* kept: the name that rsctl gives the previous data directory */
    int64_t revision;           /* the store's last one before the recovery */
};

static int refuse_others(const struct members_state *s, const struct own_store *own, struct err *reterr)
{
    const struct member_state *leader = NULL, *other = NULL;
    size_t voters = 0, responding = 0;
    for (const struct member_state *m = s->list; m < s->list + s->count; m++) {
        voters += !m->is_learner;
        responding += !m->is_learner && m->responds;
        leader = m->leads ? m : leader;
        other = m->responds && m->id != own->id ? m : other;
    }
    /* Without a quorum, the leader may not have noticed yet. A witness may lead while all wait for a lost member. */
    if (leader != NULL && 2 * responding > voters && s->needed == 0)
        return err_set(
            reterr, ERR_CONFLICT,
            "the cluster has a leader, %s, and needs no recovery: remove a lost master with keelson master remove",
            leader->name);
    if (other != NULL)
        return err_set(
            reterr, ERR_CONFLICT,
            "%s (%s) also responds, and may have newer data: keelson doctor names the best master to recover "
            "from. To recover from this one, first run keelson stop %s on %s",
            other->name, other->address, other->witness ? "witness" : "master", other->name);
    return 0;
}

/* Changes nothing. */
static int check(const struct cluster *c, struct err *reterr)
{
    struct members_state s;
    struct own_store own;
    const bool resumes = unfinished_is(c, "recover");
    int rv = unfinished_is(c, "join") ? 0 : unfinished_refuse(c, "recover", reterr);
    if (rv == 0 && !resumes)
        rv = retirement_allows_start(c, &c->members[0], true, reterr);
    if (rv == 0 && !install_has_address(c->members[0].address))
        rv = err_set(reterr, ERR_CONFLICT,
                     "this host no longer has its address %s: give it that address again, or first run keelson join "
                     "--address with the new one",
                     c->members[0].address);
    own_store_read(c, &own);
    if (rv != 0 || membership_fetch(c, &s, NULL) != 0 || (resumes && s.count == 1))
        return rv;
    rv = refuse_others(&s, &own, reterr);
    if (rv != 0 && resumes) /* these masters have this host's cluster ID, so the interrupted run has changed nothing */
        unfinished_end(c);
    return rv;
}

static int read_id(struct recovering *r, char *ret, size_t size, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *found = NULL;
    SCOPED(buf_release) struct buf text = {0};
    int rv = host_output(&text, reterr, r->rsctl, "recover", "--dry-run", "--data-dir", r->store, "-w", "json", NULL);
    if (rv == 0)
        rv = json_parse(d, buf_slice(&text), &found, reterr);
    if (rv == 0)
        (void)snprintf(ret, size, "%.*s", SLICE_ARGS(json_string_at(found, "cluster")));
    r->revision = json_int_at(found, "revision", 0);
    return rv;
}

/* The new cluster ID is saved in cluster.json before the store has it. A rerun that finds two different IDs
 * continues with the saved one. */
static int plan(struct recovering *r, const char *stored, struct err *reterr)
{
    struct cluster *c = r->c;
    struct own_store own;
    if (strcmp(stored, c->id) != 0)
        return 0;
    const int rv = epoch_advance(c, reterr);
    if (rv != 0)
        return rv;
    own_store_read(c, &own); /* a store that has lost its log once has another ID than cluster.json */
    (void)snprintf(c->members[0].store_id, sizeof c->members[0].store_id, "%016" PRIx64, own.id);
    ip_host_port(slice_str(c->members[0].address), 6443, c->host.apiservers, sizeof c->host.apiservers);
    c->host.stores[0] = '\0'; /* no other member is left to join */
    return cluster_save(c, reterr);
}

static int make_alone(struct recovering *r, struct err *reterr)
{
    struct cluster before = *r->c;
    struct err why;
    char room[DECIMAL_TEXT_SIZE];
    int64_t bump = TIMELINE_STEP;
    int rv = 0;
    if (access(r->store, F_OK) == 0) { /* missing: interrupted between rsctl's two renames */
        rv = read_id(r, before.id, sizeof before.id, reterr);
        if (rv == 0)
            rv = plan(r, before.id, reterr);
        /* The archive may be on a failed disk, which must not prevent a recovery. */
        if (rv == 0 && archive_fork(r->c, before.id, r->revision, NULL, &bump, &why) != 0)
            (void)fprintf(stderr, "keelson: warning: the archive has no record of this recovery: %s\n", why.message);
    }
    if (rv == 0)
        rv = host_run(reterr, r->rsctl, "recover", "--data-dir", r->store, "--cluster-id", r->c->id, "--bump-revision",
                      decimal_text(bump, room).data, NULL);
    if (rv != 0 && access(r->kept, F_OK) != 0 && cluster_save(&before, &why) == 0) {
        unfinished_end(&before);
        (void)member_start(&before, &before.members[0], &why); /* roll back; the original error is already in reterr */
    }
    return rv;
}

/* Renames the previous store, so that it does not block the next recovery and its data stays available. */
static int put_aside(struct recovering *r, struct err *reterr)
{
    SCOPED_TEXT char *aside = mem_printf("%s.%.12s", r->kept, r->c->id);
    int rv = file_rename(r->kept, aside, reterr);
    if (rv == 0)
        (void)printf("the previous store is kept in %s (remove it once you have checked that no data is missing)\n",
                     aside);
    return rv;
}

static int recover(struct recovering *r, struct err *reterr)
{
    struct cluster *c = r->c;
    const struct member *master = &c->members[0];
    const bool done = access(r->store, F_OK) == 0 && access(r->kept, F_OK) == 0;
    (void)printf("stopping this master\n");
    int rv = unfinished_begin(c, "recover", reterr);
    if (rv == 0)
        rv = member_end(c, master, SIGTERM, false, reterr);
    if (rv != 0)
        return rv;
    if (!done) {
        (void)printf("converting its store to a single-member cluster\n");
        rv = make_alone(r, reterr);
    }
    if (rv == 0)
        rv = install_start_alone(c, reterr);
    if (rv >= 0) /* the host may have changed its address while there was no quorum */
        rv = membership_move(c, reterr);
    return rv == 0 ? put_aside(r, reterr) : rv;
}

int keelson_recover(struct keelson_args a)
{
    struct cluster c = {0};
    struct err err;
    int rv = cluster_args(a, KEELSON_RECOVER_USAGE, cluster_directory(), &c, NULL);
    if (rv >= 0)
        return rv;
    if (!c.installed || !cluster_has_master(&c)) {
        (void)fprintf(stderr, "keelson: run keelson recover on a master that was installed with keelson init or join "
                              "--master; for any other store, use rsctl recover\n");
        return 1;
    }
    struct recovering r = {.c = &c, .rsctl = mem_printf("%s/rsctl", c.programs), .store = own_store_path(&c)};
    r.kept = mem_printf("%s.before-recovery", r.store);
    install_clear_rsctl_env();
    rv = retirement_lock(c.directory, &err);
    if (rv == 0)
        rv = check(&c, &err);
    if (rv == 0)
        rv = recover(&r, &err);
    if (rv == 0)
        rv = install_finish(&c, true, &err);
    if (rv == 0)
        unfinished_end(&c);
    mem_free(r.rsctl);
    mem_free(r.store);
    mem_free(r.kept);
    return rv == 0 ? 0 : complain(&err);
}
