/* keelson upgrade for a cluster of `keelson up`. All members are on this machine, so this process upgrades one after
 * the other, whatever release they run. The target release starts each member, because it knows its own command lines.
 *
 *   load balancer ──▶ masters ──▶ nodes
 *   each master: check all masters ──▶ drain ──▶ stop ──▶ start ──▶ wait until all are healthy
 *
 * A rollback starts with the nodes, which may be older than their masters but not newer. */
#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/upgrade/upgrade.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/crypto/tls.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/install/wait.h"
#include "tools/keelson/cluster/privileges.h"

#define LOCK_TRIES 60
#define LOCK_TRY_MS 50
#define DRAIN_MS 1500 /* a load balancer with traffic probes every 200 ms; requests in flight finish by then */
#define SERVES_MS 60000
#define HEALTH_TRIES 20            /* for masters that should already be healthy */
#define RESTARTED_HEALTH_TRIES 240 /* for a master whose store was restarted */
#define HEALTH_TRY_MS 250

/* The lock is held while a member stops, and released while the other release starts it. */
static int take_lock(const struct cluster *c, struct err *reterr)
{
    for (int i = 0; i < LOCK_TRIES; i++) {
        const int fd = cluster_try_lock(c->directory);
        if (fd >= 0)
            return fd;
        sleep_ms(LOCK_TRY_MS);
    }
    return err_set(reterr, ERR_BUSY, "another keelson command is changing the cluster in %s: wait for it to finish",
                   c->directory);
}

/* --- one master --- */

static bool is_any(const struct json *response)
{
    (void)response;
    return true;
}

static int serves(const struct cluster *c, const struct member *m, struct err *reterr)
{
    char address[80];
    struct tls *tls = cluster_identity(c, "ca", "admin", reterr);
    if (tls == NULL)
        return ERR_TLS;
    plan_api_address(m, address, sizeof address);
    struct api *a = api_open(&(struct api_options){.address = address, .tls = tls});
    struct json_doc *d = json_doc_new();
    struct json *response;
    int rv = api_await(a, "/readyz", is_any, SERVES_MS, d, &response, reterr);
    if (rv != 0)
        rv = err_wrap(reterr, rv, "%s is not ready", m->name);
    json_doc_free(d);
    api_close(a);
    tls_unref(tls);
    return rv;
}

static int await_healthy(const struct cluster *c, int tries, struct err *reterr)
{
    int rv = ERR_TIMEOUT;
    for (int i = 0; rv != 0 && i < tries; i++) {
        if (i > 0)
            sleep_ms(HEALTH_TRY_MS);
        rv = masters_check_health(c, reterr);
    }
    for (unsigned i = 0; rv == 0 && i < c->masters; i++)
        rv = serves(c, &c->members[i], reterr);
    return rv;
}

/* While a master drains, new requests go to the others and its requests in flight finish. */
static int set_draining(const struct cluster *c, const struct member *m, bool draining, struct err *reterr)
{
    char address[80];
    char *path = mem_printf(KEELSON_DRAINING_FILE, c->directory);
    int rv = 0;
    plan_api_address(m, address, sizeof address);
    if (draining)
        rv = file_write(path, slice_str(address), 0644, reterr);
    else
        (void)unlink(path); /* it may not exist */
    mem_free(path);
    if (rv == 0 && draining)
        sleep_ms(DRAIN_MS);
    return rv;
}

/* --- one member --- */

static int start_by(const struct cluster *c, const struct member *m, struct err *reterr)
{
    char *program = mem_printf("%s/keelson", c->programs);
    int rv = host_run(reterr, program, "start", m->name, "--dir", c->directory, NULL);
    mem_free(program);
    return rv;
}

static int upgrade_member(const struct cluster *c, const struct member *m, struct err *reterr)
{
    int lock = take_lock(c, reterr);
    if (lock < 0)
        return lock;
    (void)printf("restarting %s\n", m->name);
    (void)fflush(stdout);
    int rv = 0;
    if (m->kind == MEMBER_MASTER && c->masters > 1)
        rv = set_draining(c, m, true, reterr);
    if (rv == 0) {
        apiserver_end(c, m);
        rv = member_end(c, m, SIGTERM, false, reterr);
    }
    (void)close(lock);
    if (rv == 0)
        rv = start_by(c, m, reterr);
    if (rv == 0 && m->kind == MEMBER_MASTER)
        rv = await_healthy(c, RESTARTED_HEALTH_TRIES, reterr);
    (void)set_draining(c, m, false, NULL);
    return rv;
}

static int upgrade_members(const struct cluster *c, enum member_kind kind, struct err *reterr)
{
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < c->member_count; i++) {
        const struct member *m = &c->members[i];
        if (m->kind != kind || count_old(c, m, false) == 0)
            continue;
        if (kind == MEMBER_MASTER)
            rv = await_healthy(c, HEALTH_TRIES, reterr);
        if (rv == 0)
            rv = upgrade_member(c, m, reterr);
    }
    return rv;
}

/* --- entry points --- */

/* An interrupted upgrade may have left a master draining, or stopped. */
static int resume_drained(const struct cluster *c, struct err *reterr)
{
    char *path = mem_printf(KEELSON_DRAINING_FILE, c->directory);
    struct buf text = {0};
    int rv = 0;
    const bool was_cut = access(path, F_OK) == 0 && text_file_read(path, &text, NULL) == 0;
    if (was_cut)
        for (unsigned i = 0; rv == 0 && i < c->masters; i++) {
            char address[80];
            plan_api_address(&c->members[i], address, sizeof address);
            if (slice_is(buf_slice(&text), address))
                rv = start_by(c, &c->members[i], reterr);
        }
    (void)unlink(path);
    buf_release(&text);
    mem_free(path);
    return rv == 0 ? await_healthy(c, was_cut ? RESTARTED_HEALTH_TRIES : HEALTH_TRIES, reterr) : rv;
}

static int find_programs(struct cluster *c, const char *to, struct err *reterr)
{
    if (to == NULL)
        return programs_find(c, reterr);
    char *absolute = realpath(to, NULL);
    char *program = mem_printf("%s/keelson", absolute == NULL ? to : absolute);
    int rv = absolute != NULL && access(program, X_OK) == 0 && strlen(absolute) < sizeof c->programs
                 ? 0
                 : err_set(reterr, ERR_NOT_FOUND,
                           "--to %s: the directory does not hold a release's programs: %s is missing (make builds them "
                           "into build/release/bin)",
                           to, program);
    if (rv == 0)
        (void)snprintf(c->programs, sizeof c->programs, "%s", absolute);
    free(absolute);
    mem_free(program);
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

int upgrade_local(struct cluster *c, const char *to, struct err *reterr)
{
    const bool back = to != NULL; /* this release's load balancer works with any masters, so it stays */
    int rv = privileges_require(c, reterr);
    if (rv == 0)
        rv = resume_drained(c, reterr);
    if (rv == 0)
        rv = find_programs(c, to, reterr);
    if (rv == 0 && count_all(c, back) == 0) {
        (void)printf("all members run the programs in %s: nothing to do\n", c->programs);
        return 0;
    }
    if (rv == 0)
        rv = formats_check(c, c->programs, reterr);
    if (rv == 0)
        rv = front_proxy_make(c, reterr);
    if (rv == 0)
        rv = kubelet_certificates_update(c, reterr);
    if (rv == 0)
        rv = netproxy_certificates_update(c, reterr);
    if (rv == 0)
        rv = cluster_save(c, reterr); /* from now on every restart uses that release */
    const struct member *balancer = plan_find(c, "balance");
    if (rv == 0 && !back && count_old(c, balancer, false) > 0)
        rv = balancer_replace(c, balancer, reterr);
    const enum member_kind order[] = {back ? MEMBER_NODE : MEMBER_MASTER, back ? MEMBER_MASTER : MEMBER_NODE};
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(order); i++)
        rv = upgrade_members(c, order[i], reterr);
    if (rv == 0)
        rv = wait_ready(c, reterr);
    if (rv == 0)
        (void)printf("all members run the programs in %s\n", c->programs);
    return rv;
}
