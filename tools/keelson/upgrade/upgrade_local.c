/* keelson upgrade for a cluster of `keelson up`. All members are on this machine, so this process upgrades one after
 * the other, whatever release they run: the load balancer, the masters, and the nodes.
 * A rollback starts with the nodes, which may be older than their masters but not newer.
 * A cluster that is wholly stopped switches at once, which works from any release. */
#include "common/base.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/upgrade/upgrade.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/install/wait.h"
#include "tools/keelson/cluster/privileges.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/upgrade/package.h"
#include "tools/keelson/upgrade/phases.h"

static int upgrade_members(struct cluster *c, enum member_kind kind, struct err *reterr)
{
    int rv = 0;
    for (const struct member *m = c->members; rv == 0 && m < c->members + c->member_count; m++)
        if (m->kind == kind && count_old(c, m, false) > 0)
            rv = member_upgrade(c, m, UPGRADE_LOCAL, reterr);
    return rv;
}

/* An interrupted upgrade may have left a master draining, or stopped. */
static int resume_drained(struct cluster *c, struct err *reterr)
{
    char address[80], *path = mem_printf(KEELSON_DRAINING_FILE, c->directory);
    const struct member *drained = NULL;
    SCOPED(buf_release) struct buf text = {0};
    (void)text_file_read(path, &text, NULL); /* it is usually absent */
    for (unsigned i = 0; i < c->masters; i++) {
        plan_api_address(&c->members[i], address, sizeof address);
        drained = slice_is(buf_slice(&text), address) ? &c->members[i] : drained;
    }
    mem_free(path);
    return member_upgrade(c, drained, UPGRADE_LOCAL_RESUME, reterr);
}

static int find_programs(struct cluster *c, const char *to, struct err *reterr)
{
    if (to == NULL)
        return programs_find(c, reterr);
    char *absolute = realpath(to, NULL);
    SCOPED_TEXT char *program = mem_printf("%s/keelson", absolute == NULL ? to : absolute);
    int rv = absolute != NULL && access(program, X_OK) == 0 && strlen(absolute) < sizeof c->programs
                 ? 0
                 : err_set(reterr, ERR_NOT_FOUND,
                           "--to %s: the directory does not hold a release's programs: %s is missing (make builds them "
                           "into build/release/bin)",
                           to, program);
    if (rv == 0)
        (void)snprintf(c->programs, sizeof c->programs, "%s", absolute);
    free(absolute);
    return rv;
}

static unsigned count_all(const struct cluster *c, bool back)
{
    unsigned old = 0;
    for (size_t i = 0; i < c->member_count; i++)
        if (!back || c->members[i].kind != MEMBER_BALANCE)
            old += count_old(c, &c->members[i], false);
    return old;
}

static bool is_stopped(const struct cluster *c)
{
    for (struct process_iterator i = plan_iterate(c, NULL); plan_next(&i);)
        if (process_state(c, i.member, i.name, NULL) == PROCESS_RUNNING)
            return false;
    return true;
}

static int review(const struct cluster *c, struct upgrade_mode mode, struct err *reterr)
{
    SCOPED_TEXT char *program = mem_printf("%s/keelson", c->programs);
    char target[64];
    program_version(program, target);
    int rv = review_target(target, reterr);
    if (rv != 0)
        return rv;

    if (version_is_older(RELEASE_OLDEST, target)) {
        rv = review_own_settings(c, reterr);
        if (rv == 0 && !is_stopped(c)) /* also for an older release, whose operator needs the list before the stop */
            rv = review_cluster(c, mode.is_forced, reterr);
    }
    const int releases = review_processes(c, reterr);
    return releases != 0 ? releases : rv;
}

/* From now on every restart uses the new programs. */
static int switch_programs(struct cluster *c, struct err *reterr)
{
    int rv = front_proxy_make(c, reterr);
    if (rv == 0)
        rv = kubelet_certificates_update(c, reterr);
    if (rv == 0)
        rv = netproxy_certificates_update(c, reterr);
    return rv == 0 ? cluster_save(c, reterr) : rv;
}

static int restart_members(struct cluster *c, bool back, struct err *reterr)
{
    int rv = formats_check(c, c->programs, reterr);
    if (rv == 0)
        rv = switch_programs(c, reterr);

    const struct member *balancer = plan_find(c, "balance");
    if (rv == 0 && !back && count_old(c, balancer, false) > 0)
        rv = balancer_replace(c, balancer, reterr);
    const enum member_kind order[] = {back ? MEMBER_NODE : MEMBER_MASTER, back ? MEMBER_MASTER : MEMBER_NODE};
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(order); i++)
        rv = upgrade_members(c, order[i], reterr);
    if (rv == 0)
        rv = wait_ready(c, 0, reterr);
    if (rv == 0)
        (void)printf("all members run the programs in %s\n", c->programs);
    return rv;
}

int upgrade_local(struct cluster *c, const char *to, struct upgrade_mode mode, struct err *reterr)
{
    const bool back = to != NULL; /* this release's load balancer works with any masters, so it stays */
    int rv = privileges_require(c, reterr);
    const bool at_once = !back && is_stopped(c); /* a rollback needs the running store to check its formats */
    if (rv == 0 && !at_once && !mode.is_dry_run)
        rv = resume_drained(c, reterr);
    if (rv == 0)
        rv = find_programs(c, to, reterr);
    if (rv == 0 && !at_once && count_all(c, back) == 0) {
        (void)printf("all members run the programs in %s: nothing to do\n", c->programs);
        return 0;
    }
    if (rv == 0)
        rv = review(c, mode, reterr);
    if (rv != 0 || mode.is_dry_run)
        return rv;

    if (!at_once)
        return restart_members(c, back, reterr);

    rv = cluster_lock(c->directory, reterr);
    if (rv == 0)
        rv = switch_programs(c, reterr);
    if (rv == 0)
        (void)printf("the cluster is stopped: keelson up starts it with the programs in %s\n", c->programs);
    return rv;
}
