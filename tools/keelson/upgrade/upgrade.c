/* Restarts this host's processes with the installed programs. Installing a package restarts nothing.
 * Masters upgrade one at a time, even if the command runs on several: each must hold a Lease, and none starts while
 * another master is unhealthy.
 *
 *   find old processes ──▶ acquire the Lease ──▶ check the masters ──▶ restart ──▶ ready ──▶ release the Lease */
#include "common/base.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/upgrade/upgrade.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/env/clock.h"
#include "common/mem.h"
#include "common/crypto/tls.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/upgrade/reconfigure.h"
#include "tools/keelson/state/unfinished.h"

#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
#define LEASE "keelson-upgrade"
#define LEASE_S 180                    /* how long a master that dies during its upgrade blocks the others */
#define SEEN_FILE "pids/upgrade-lease" /* "MONOTONIC-MS VERSION" */
#define RELEASE_TRIES 3
#define LAG_MAX 1000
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

static bool runs_completely(const struct cluster *c, const struct member *m)
{
    struct process_plan plans[KEELSON_PROCESSES_MAX];
    bool runs = true;

    for (size_t i = 0, count = plan_processes(c, m, plans); i < count; i++) {
        runs = runs && process_state(c, m, plans[i].name, NULL) == PROCESS_RUNNING;
        plan_release(&plans[i]);
    }
    return runs;
}

/* --- the upgrade Lease --- */

static struct json *new_lease(struct json_doc *d, const char *holder, struct slice version)
{
    char now[TIME_TEXT_MAX];
    struct json *lease = json_new_object(d), *metadata = json_ensure_object(d, lease, "metadata"),
                *spec = json_ensure_object(d, lease, "spec");
    time_format((int64_t)time(NULL) * 1000000, 6, now);
    json_set_str(d, metadata, "name", LEASE);
    if (version.size > 0)
        json_set_string(d, metadata, "resourceVersion", version);
    json_set_str(d, spec, "holderIdentity", holder);
    json_set_int(d, spec, "leaseDurationSeconds", LEASE_S);
    json_set_str(d, spec, "renewTime", now);
    return lease;
}

/* The holder's clock may be wrong, so this host measures how long it has seen the same version. The measurement is in a file, because a supervisor waits in several runs. */
static bool has_expired(const struct cluster *c, struct slice version)
{
    struct buf seen = {0};
    char *rest = NULL, *text = mem_printf("%llu %.*s", (unsigned long long)monotonic_ms(), SLICE_ARGS(version));
    const uint64_t since_ms = state_read(c, SEEN_FILE, &seen) ? strtoull(seen.data, &rest, 10) : 0;
    const bool is_same = rest != NULL && *rest == ' ' && slice_is(version, rest + 1) && since_ms <= monotonic_ms();
    if (!is_same)
        (void)state_write(c, SEEN_FILE, slice_str(text), NULL); /* otherwise the wait times out */
    buf_release(&seen);
    mem_free(text);
    return is_same && monotonic_ms() - since_ms > LEASE_S * 1000ULL;
}

static bool is_free(const struct json *lease, const struct cluster *c)
{
    const struct slice holder = json_string_at(lease, "spec.holderIdentity");
    return holder.size == 0 || slice_is(holder, c->host) ||
           has_expired(c, json_string_at(lease, "metadata.resourceVersion"));
}

/* Returns 0 if this host now holds the Lease, and 1 if `ret_holder` does. */
static int lease_try(struct api *a, const struct cluster *c, char *ret_holder, size_t size, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *lease, *response;
    int status = api_request(a, "GET", LEASES "/" LEASE, NULL, d, &lease, reterr), rv = 1;
    if (status == 404)
        status = api_request(a, "POST", LEASES, new_lease(d, c->host, (struct slice){0}), d, &response, reterr);
    else if (status == 200 && is_free(lease, c))
        status =
            api_request(a, "PUT", LEASES "/" LEASE,
                        new_lease(d, c->host, json_string_at(lease, "metadata.resourceVersion")), d, &response, reterr);
    else if (status == 200)
        status = 409;
    if (status < 0)
        rv = status;
    else if (status < 300)
        rv = 0;
    else if (status != 409)
        rv = reterr->code;
    (void)snprintf(ret_holder, size, "%.*s", SLICE_ARGS(json_string_at(lease, "spec.holderIdentity")));
    json_doc_free(d);
    return rv;
}

int upgrade_lease_acquire(struct api *a, const struct cluster *c, unsigned wait_s, struct err *reterr)
{
    char holder[64], printed[64] = "";
    for (unsigned waited = 0; waited < wait_s; waited++) {
        int rv = lease_try(a, c, holder, sizeof holder, reterr);
        if (rv != 1)
            return rv;
        if (strcmp(holder, printed) != 0)
            (void)printf("waiting for %s to finish its upgrade or its change of settings\n", holder);
        (void)fflush(stdout);
        (void)snprintf(printed, sizeof printed, "%s", holder);
        sleep_ms(1000);
    }
    return err_set(reterr, ERR_TIMEOUT, "%s has held the upgrade lease for %u minutes: check that host", printed,
                   wait_s / 60);
}

/* Retries, because the API server has just restarted, and a Lease that stays held blocks the other masters. */
void upgrade_lease_release(struct api *a, const struct cluster *c)
{
    struct json_doc *d = json_doc_new();
    struct json *lease, *response;
    struct err why;
    int status = 0;
    for (unsigned i = 0; i < RELEASE_TRIES && status != 200 && status != 404 && status != ERR_CANCELED; i++) {
        sleep_ms(i == 0 ? 0 : 500);
        status = api_request(a, "GET", LEASES "/" LEASE, NULL, d, &lease, &why);
        if (status == 200 && slice_is(json_string_at(lease, "spec.holderIdentity"), c->host))
            status =
                api_request(a, "PUT", LEASES "/" LEASE,
                            new_lease(d, "", json_string_at(lease, "metadata.resourceVersion")), d, &response, &why);
    }
    if (status != 200 && status != 404)
        (void)fprintf(stderr, "keelson: warning: other masters may wait %d minutes for the upgrade lease: %s\n",
                      LEASE_S / 60, why.message);
    json_doc_free(d);
}

/* --- masters --- */

int masters_check_health(const struct cluster *c, struct err *reterr)
{
    struct members_state s;
    int rv = members_fetch(c, &s, reterr);
    for (size_t i = 0; rv == 0 && i < s.count; i++)
        if (!s.list[i].responds || s.list[i].is_learner || s.list[i].is_stuck || s.list[i].lag > LAG_MAX)
            rv = err_set(reterr, ERR_UNAVAILABLE, "the master %s %s: nothing is restarted until it is healthy",
                         s.list[i].name, !s.list[i].responds ? "does not respond" : "has not caught up");
    return rv;
}

/* Releases without --formats read only the first generation. */
static unsigned formats_read_by(const char *programs)
{
    char *program = mem_printf("%s/raftstore", programs);
    struct buf text = {0};
    const unsigned long read =
        host_output(&text, NULL, program, "--formats", NULL) == 0 ? strtoul(text.data, NULL, 10) : 0;
    buf_release(&text);
    mem_free(program);
    return MAX((unsigned)read, 1u);
}

int formats_check(const struct cluster *c, const char *programs, struct err *reterr)
{
    struct members_state s;
    const unsigned read = formats_read_by(programs);
    uint64_t written = 0;
    int rv = members_fetch(c, &s, reterr);
    for (size_t i = 0; rv == 0 && i < s.count; i++)
        written = MAX(written, s.list[i].formats);
    if (rv == 0 && written > read)
        rv =
            err_set(reterr, ERR_FORMAT,
                    "the store holds formats up to generation %llu, but %s/raftstore reads only up to %u and would not "
                    "start, so nothing was changed. Use a release that reads them (check with raftstore --formats)",
                    (unsigned long long)written, programs, read);
    return rv;
}

/* The apiserver stops first. It keeps serving until every load balancer has noticed, and needs its store meanwhile. */
void apiserver_end(const struct cluster *c, const struct member *m)
{
    int pid = 0;
    if (m->kind != MEMBER_MASTER || process_state(c, m, "apiserver", &pid) != PROCESS_RUNNING)
        return;
    (void)kill(pid, SIGTERM);
    for (int i = 0; i < 100 && process_state(c, m, "apiserver", NULL) == PROCESS_RUNNING;
         i++) /* after that, member_end stops it */
        sleep_ms(50);
}

/* They stay enabled, in case the power fails before their start. */
static int stop_units(const struct cluster *c, const struct member *m, struct err *reterr)
{
    struct process_plan plans[KEELSON_PROCESSES_MAX];
    int rv = 0;

    for (size_t i = 0, count = plan_processes(c, m, plans); i < count; i++) {
        if (rv == 0)
            rv = unit_stop(plans[i].name, reterr);
        plan_release(&plans[i]);
    }
    return rv;
}

static int restart(struct cluster *c, const struct member *m, struct err *reterr)
{
    (void)printf("restarting the processes of this %s\n", m->name);
    (void)fflush(stdout);
    char *record = mem_printf("upgrade\n%s", m->name);
    int rv = state_write(c, UNFINISHED_UPGRADE, slice_str(record), reterr);
    mem_free(record);
    if (rv != 0)
        return rv;
    apiserver_end(c, m);
    rv = c->units ? stop_units(c, m, reterr) : member_end(c, m, SIGTERM, false, reterr);
    return rv == 0 ? install_start(c, reterr) : rv;
}

static int upgrade_master(struct cluster *c, struct err *reterr)
{
    struct tls *tls;
    struct api *a = cluster_admin(c, &tls, reterr);
    int rv = a == NULL ? ERR_TLS : upgrade_lease_acquire(a, c, UPGRADE_WAIT_S, reterr);
    if (rv == 0) {
        rv = masters_check_health(c, reterr);
        if (rv == 0)
            rv = formats_check(c, c->programs, reterr);
        if (rv == 0)
            rv = permissions_publish(a, c, reterr);
        if (rv == 0)
            rv = restart(c, &c->members[0], reterr);
        upgrade_lease_release(a, c);
    }
    api_close(a);
    tls_unref(tls);
    return rv;
}

static int upgrade_witness(struct cluster *c, const struct member *m, struct err *reterr)
{
    int rv = masters_check_health(c, reterr);
    return rv == 0 ? restart(c, m, reterr) : rv;
}

/* Older releases ran no netproxy on a master without pods. After a reboot with the new programs nothing is old, but
 * its unit has never been enabled. */
static bool lacks_netproxy(const struct cluster *c)
{
    const struct member *m = &c->members[0];
    return plan_routes_only(c) && process_state(c, m, "apiserver", NULL) == PROCESS_RUNNING &&
           process_state(c, m, "netproxy", NULL) != PROCESS_RUNNING;
}

static void release_own_lease(const struct cluster *c)
{
    struct tls *tls = NULL;
    struct api *a = c->masters > 0 ? cluster_admin(c, &tls, NULL) : NULL;
    if (a != NULL)
        upgrade_lease_release(a, c);

    api_close(a);
    tls_unref(tls);
}

/* A master that serves is restarted only in its turn. Other processes may still be exiting, so they are stopped first. */
static int resume(struct cluster *c, struct err *reterr)
{
    struct buf record = {0};
    const char *name = state_read(c, UNFINISHED_UPGRADE, &record) ? strchr(record.data, '\n') : NULL;
    const struct member *m = name == NULL ? NULL : plan_find(c, name + 1);
    buf_release(&record);
    (void)printf("resuming an interrupted upgrade\n");
    const int rv = m == NULL || (m == &c->members[0] && reconfigure_host_serves(c)) ? install_start(c, reterr)
                                                                                    : restart(c, m, reterr);
    if (rv == 0)
        release_own_lease(c);
    return rv;
}

int upgrade_host(struct cluster *c, struct err *reterr)
{
    struct err why;
    (void)signal(SIGHUP, SIG_IGN); /* a lost terminal must not leave processes stopped */
    bool any = state_exists(c, UNFINISHED_UPGRADE);
    int rv = any ? resume(c, reterr) : 0;
    /* Before the restarts, which then need not be repeated. The supervisor tries again later. */
    if (!c->witness && !c->own_identities && identities_obtain(c, &why) != 0)
        (void)printf("%s\n", why.message);
    for (size_t i = 0; rv == 0 && i < c->member_count; i++) {
        struct member *m = &c->members[i];
        if (count_old(c, m, true) == 0)
            continue;
        any = true;
        rv = m->kind == MEMBER_MASTER    ? upgrade_master(c, reterr)
             : m->kind == MEMBER_WITNESS ? upgrade_witness(c, m, reterr)
             : m->kind == MEMBER_BALANCE && !c->units && !c->witness
                 ? balancer_replace(c, m, reterr) /* a unit cannot run two processes at once */
                 : restart(c, m, reterr);
    }
    if (rv == 0 && lacks_netproxy(c)) {
        any = true;
        (void)printf("starting netproxy, which routes this master to pods\n");
        rv = member_start(c, &c->members[0], reterr);
    }
    if (rv == 0)
        state_remove(c, UNFINISHED_UPGRADE);
    for (const struct member *m = c->members; rv == 0 && !any && m < c->members + c->member_count; m++)
        if (!runs_completely(c, m))
            (void)printf("not all processes of this %s run: keelson start %s starts them\n", m->name, m->name);
    if (rv == 0)
        (void)printf(any ? "this host runs the installed release\n"
                         : "this host runs the installed release: nothing to do\n");
    return rv;
}

/* --- after a boot --- */

int64_t upgrade_conclude_due_s(const struct cluster *c)
{
    return c->units && state_exists(c, UNFINISHED_UPGRADE) ? time(NULL) + CONCLUDE_LOOK_S : 0;
}

static bool runs_installed_release(const struct cluster *c)
{
    for (const struct member *m = c->members; m < c->members + c->member_count; m++)
        if (!runs_completely(c, m) || count_old(c, m, false) > 0)
            return false;

    return c->masters == 0 || reconfigure_host_serves(c);
}

int upgrade_conclude(const struct cluster *c, UNUSED struct err *reterr)
{
    const int lock = runs_installed_release(c) ? cluster_try_lock(c->directory) : -1;
    if (lock < 0)
        return 0;

    if (state_exists(c, UNFINISHED_UPGRADE)) {
        release_own_lease(c);
        state_remove(c, UNFINISHED_UPGRADE);
        (void)fprintf(stderr, "an interrupted upgrade is complete: this host runs the installed release\n");
    }
    (void)close(lock);
    return 0;
}
