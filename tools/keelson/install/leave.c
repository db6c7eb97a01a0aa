/* Takes this host out of the store's membership; see leave.h. */
#include "common/base.h"
#include "tools/keelson/install/leave.h"

#include <signal.h>
#include <stdio.h>

#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/membership/retirement.h"
#include "tools/keelson/state/unfinished.h"

struct leaving {
    const struct cluster *c;
    struct own_store own;
    struct members_state members;
    const struct member_state *self; /* in `members`; NULL: it is not a member */
    bool resumes;                    /* an earlier run has decided to continue, and may not have tidied the API */
    bool has_left;                   /* and other masters remain */
};

static int save_last_backup(const struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf path = {0};
    const int rv = backup_save_here(c, "-last", &path, reterr);
    if (rv == 0)
        (void)printf("this is the last master, so a backup of the cluster is saved in %s\n", path.data);
    return rv == 0 ? 0 : err_wrap(reterr, rv, "save a backup of the last master");
}

/* The apiserver stops first, because it needs its store to finish its requests and to give up its endpoint. */
static int remove_self(const struct leaving *l, struct err *reterr)
{
    const struct member *m = &l->c->members[0];
    int rv = membership_can_lose(&l->members, l->self, reterr);
    const bool serves = rv == 0 && process_state(l->c, m, "apiserver", NULL) == PROCESS_RUNNING;
    if (serves)
        rv = process_end(l->c, m, "apiserver", reterr);
    if (rv == 0)
        rv = membership_remove(l->c, &l->members, l->self, reterr);
    if (rv == 0)
        (void)printf("%s has left the cluster's masters\n", l->c->host.name);
    else if (serves)
        (void)member_start(l->c, m, NULL); /* the first error is the one to report */
    return rv;
}

static bool is_elsewhere(const struct leaving *l)
{
    return l->self->responds && !install_has_address(l->c->members[0].address) &&
           slice_is(membership_host(slice_str(l->self->address)), l->c->members[0].address);
}

/* A store that lags lists too few members, and this one would then keep its vote without its data. */
static int find_self(struct leaving *l, struct err *reterr)
{
    int rv = membership_fetch(l->c, &l->members, reterr);
    if (rv != 0)
        return rv;

    l->self = membership_own(&l->members, &l->own);
    if (l->self != NULL && !membership_is_last(&l->members, l->self))
        return 0;

    rv = membership_confirm(l->c, &l->members, reterr);
    l->self = membership_own(&l->members, &l->own);
    return l->self == NULL || l->members.count == 1 ? rv : 0; /* the last master may have lost its witness */
}

static int leave(struct leaving *l, struct err *reterr)
{
    own_store_read(l->c, &l->own);
    int rv = find_self(l, reterr);
    if (rv != 0)
        return rv;
    if (l->self != NULL && l->resumes)
        return 0;
    if (l->self != NULL && is_elsewhere(l)) {
        (void)printf("this host is a clone, so %s stays a member\n", l->self->address);
        return 0;
    }
    if (l->self != NULL && membership_is_last(&l->members, l->self)) {
        kubelets_warn_on_ending();
        return save_last_backup(l->c, reterr);
    }
    rv = l->self == NULL ? 0 : remove_self(l, reterr);
    l->has_left = rv == 0;
    return rv;
}

/* Its processes stop first, because they would publish their entries again. */
static int forget_self(const struct leaving *l, struct err *reterr)
{
    const struct cluster *c = l->c;
    struct member_state self = {.id = l->own.id};
    (void)snprintf(self.name, sizeof self.name, "%s", c->host.name);
    plan_store_address(&c->members[0], self.address, sizeof self.address);
    const int rv = member_end(c, &c->members[0], SIGTERM, false, reterr);
    return rv == 0 ? membership_forget(c, &l->members, l->self != NULL ? l->self : &self, reterr) : rv;
}

/* The cluster does not count on a retired store, or on one that has never served. */
static bool is_needed(const struct leaving *l)
{
    const struct cluster *c = l->c;
    return (c->exists || (l->own.members.count > 0 && c->host.stores[0] != '\0')) &&
           retirement_check(c) == RETIREMENT_NONE;
}

int leave_cluster(const struct cluster *c, bool force, const char *command, struct err *reterr)
{
    struct leaving l = {.c = c, .resumes = unfinished_is(c, "down")};
    struct err why;
    const bool tries = cluster_has_store(c) && retirement_known(c) != RETIREMENT_OBSOLETE;
    if (tries && leave(&l, &why) != 0 && !l.resumes) {
        if (force)
            (void)fprintf(stderr, "keelson: continuing because of --break-quorum: %s\n", why.message);
        else if (why.code == ERR_CANCELED || is_needed(&l))
            return err_set(reterr, why.code, "%s. Nothing was deleted; --break-quorum deletes this %s anyway",
                           why.message, c->members[0].name);
    }
    (void)unfinished_begin(c, command, NULL); /* a full disk must not prevent the deletion */
    if (l.has_left && cluster_has_master(c) && forget_self(&l, &why) != 0)
        (void)fprintf(stderr, "keelson: %s; the other masters try again\n", why.message);
    if (cluster_has_master(c) && !l.resumes)
        kubelets_advise_on_leaving(c);
    return 0;
}
