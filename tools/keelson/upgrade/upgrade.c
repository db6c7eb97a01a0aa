/* Restarts this host's processes with the installed programs. Installing a package restarts nothing. */
#include "common/base.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/upgrade/upgrade.h"

#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/upgrade/phases.h"
#include "tools/keelson/upgrade/reconfigure.h"
#include "tools/keelson/upgrade/turn.h"
#include "tools/keelson/state/unfinished.h"

#define CONCLUDE_LOOK_S 3

/* --- old processes --- */

unsigned count_old(const struct cluster *c, const struct member *m, bool names)
{
    struct process_plan plans[KEELSON_PROCESSES_MAX];
    size_t count = plan_processes(c, m, plans);
    unsigned old = 0;
    for (size_t i = 0; i < count; i++) {
        int pid = 0;
        if (process_state(c, m, plans[i].name, &pid) == PROCESS_RUNNING && process_is_old(pid, plans[i].argv[0])) {
            old++;
            if (names)
                (void)printf("%s%s%s runs a different release\n", plans[i].name, c->installed ? "" : " of ",
                             c->installed ? "" : m->name);
        }
        plan_release(&plans[i]);
    }
    return old;
}

/* --- the command --- */

static int resume(struct cluster *c, struct err *reterr)
{
    SCOPED(buf_release) struct buf record = {0};
    const char *name = state_read(c, UNFINISHED_UPGRADE, &record) ? strchr(record.data, '\n') : NULL;
    const struct member *m = name == NULL ? NULL : plan_find(c, name + 1);
    (void)printf("resuming an interrupted upgrade\n");
    return member_upgrade(c, m, UPGRADE_RESUME, reterr);
}

/* The cluster's objects matter when a master's API server changes. */
static int review(const struct cluster *c, struct upgrade_mode mode, struct err *reterr)
{
    const bool changes_api = cluster_has_master(c) && (mode.is_dry_run || count_old(c, &c->members[0], false) > 0);
    int rv = review_own_settings(c, reterr);
    if (rv == 0 && changes_api) /* also for an older release, whose operator needs the list before the stop */
        rv = review_cluster(c, mode.is_forced, reterr);
    const int releases = review_processes(c, reterr);
    return releases != 0 ? releases : rv;
}

int upgrade_host(struct cluster *c, struct upgrade_mode mode, struct err *reterr)
{
    struct err why;
    (void)signal(SIGHUP, SIG_IGN); /* a lost terminal must not leave processes stopped */
    bool any = state_exists(c, UNFINISHED_UPGRADE);
    int rv = any && !mode.is_dry_run ? resume(c, reterr) : 0;
    if (rv == 0)
        rv = review(c, mode, reterr);
    if (rv != 0 || mode.is_dry_run)
        return rv;

    /* Before the restarts, which then need not be repeated. The supervisor tries again later. */
    if (!c->host.witness && !c->own_identities && identities_obtain(c, &why) != 0)
        (void)printf("%s\n", why.message);
    for (size_t i = 0; rv == 0 && i < c->member_count; i++) {
        struct member *m = &c->members[i];
        if (count_old(c, m, true) == 0)
            continue;
        any = true;
        rv = m->kind == MEMBER_BALANCE && !c->host.units &&
                     !c->host.witness /* a unit cannot run two processes at once */
                 ? balancer_replace(c, m, reterr)
                 : member_upgrade(c, m, UPGRADE_MEMBER, reterr);
    }
    if (rv == 0 && any) /* in today's form, so that a rollback keeps the safe defaults */
        rv = cluster_save(c, reterr);
    if (rv == 0)
        state_remove(c, UNFINISHED_UPGRADE);
    for (const struct member *m = c->members; rv == 0 && !any && m < c->members + c->member_count; m++)
        if (!member_is(c, m, PROCESS_RUNNING))
            (void)printf("not all processes of this %s run: keelson start %s starts them\n", m->name, m->name);
    if (rv == 0)
        (void)printf(any ? "this host runs the installed release\n"
                         : "this host runs the installed release: nothing to do\n");
    return rv;
}

/* --- after a boot --- */

int64_t upgrade_conclude_due_s(const struct cluster *c)
{
    return c->host.units && state_exists(c, UNFINISHED_UPGRADE) ? time(NULL) + CONCLUDE_LOOK_S : 0;
}

static bool runs_installed_release(const struct cluster *c)
{
    for (const struct member *m = c->members; m < c->members + c->member_count; m++)
        if (!member_is(c, m, PROCESS_RUNNING) || count_old(c, m, false) > 0)
            return false;

    return !cluster_has_master(c) || reconfigure_host_serves(c);
}

int upgrade_conclude(const struct cluster *c, UNUSED struct err *reterr)
{
    const int lock = runs_installed_release(c) ? cluster_try_lock(c->directory) : -1;
    if (lock < 0)
        return 0;

    if (state_exists(c, UNFINISHED_UPGRADE)) {
        struct turn turn;
        if (turn_open(&turn, c, NULL) == 0 && turn.api != NULL)
            turn_release(&turn);
        turn_close(&turn);
        state_remove(c, UNFINISHED_UPGRADE);
        (void)fprintf(stderr, "an interrupted upgrade is complete: this host runs the installed release\n");
    }
    (void)close(lock);
    return 0;
}
