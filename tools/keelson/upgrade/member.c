/* Restarts one member with another release: the actions of upgrade_phases (phases.h). */
#include "common/base.h"
#include "tools/keelson/upgrade/upgrade.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/store/members.h"
#include "tools/keelson/upgrade/phases.h"
#include "tools/keelson/upgrade/reconfigure.h"
#include "tools/keelson/upgrade/turn.h"

#define DRAIN_MS 1500 /* a load balancer with traffic probes every 200 ms; requests in flight finish by then */

struct restart {
    struct procedure procedure;
    struct cluster *c;
    const struct member *m; /* NULL: the record names none */
    struct turn turn;
    bool stays;
    int lock;
    unsigned ready_count; /* the API servers that the current wait has passed */
};

static unsigned facts(const struct procedure *p)
{
    const struct restart *r = container_of(p, struct restart, procedure);
    const bool is_master = r->m != NULL && r->m->kind == MEMBER_MASTER;
    const bool is_witness = r->m != NULL && r->m->kind == MEMBER_WITNESS;

    return (is_master ? UPGRADE_IS_MASTER : 0u) | (is_master || is_witness ? UPGRADE_HAS_STORE : 0u) |
           (r->c->masters > 1 ? UPGRADE_HAS_OTHERS : 0u) | (r->turn.is_held ? UPGRADE_HAS_TURN : 0u) |
           (r->stays ? UPGRADE_STAYS : 0u);
}

/* --- checks --- */

/* 0 if the program does not run. */
static unsigned formats_read_by(const char *programs)
{
    SCOPED_TEXT char *program = mem_printf("%s/raftstore", programs);
    SCOPED(buf_release) struct buf text = {0};
    const unsigned long read =
        host_output(&text, NULL, program, "--formats", NULL) == 0 ? strtoul(text.data, NULL, 10) : 0;
    return (unsigned)read;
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

static int wait_unless(int rv) { return rv == 0 || rv == ERR_CANCELED ? rv : STEP_WAITS; }

static int await_apis(struct restart *r, struct err *reterr)
{
    const struct member *m = &r->c->members[r->ready_count];
    char address[80];
    plan_api_address(m, address, sizeof address);
    const int rv =
        api_result(api_probe(cluster_api(r->c, "admin", address, 0, reterr), "/readyz", NULL, reterr), reterr);
    if (rv != 0)
        return wait_unless(err_wrap(reterr, rv, "%s is not ready", m->name));

    r->ready_count = (r->ready_count + 1) % r->c->masters;
    return r->ready_count == 0 ? 0 : STEP_ADVANCES;
}

/* --- an installed host --- */

static int publish_permissions(struct restart *r, struct err *reterr)
{
    const int rv = permissions_try(r->turn.api, reterr);
    return rv == 0 ? permissions_publish(r->turn.api, r->c, reterr) : rv;
}

static int note(struct restart *r, struct err *reterr)
{
    SCOPED_TEXT char *record = mem_printf("upgrade\n%s", r->m->name);
    return state_write(r->c, UNFINISHED_UPGRADE, slice_str(record), reterr);
}

/* --- a local cluster --- */

static int lock(struct restart *r, struct err *reterr)
{
    r->lock = cluster_try_lock(r->c->directory);
    if (r->lock >= 0)
        return 0;

    (void)err_set(reterr, ERR_BUSY, "another keelson command is changing the cluster in %s: wait for it to finish",
                  r->c->directory);
    return STEP_WAITS;
}

static void unlock(struct restart *r)
{
    if (r->lock >= 0)
        (void)close(r->lock);
    r->lock = -1;
}

/* While a master drains, new requests go to the others and its requests in flight finish. */
static int drain(struct restart *r, struct err *reterr)
{
    char address[80], *path = mem_printf(KEELSON_DRAINING_FILE, r->c->directory);
    plan_api_address(r->m, address, sizeof address);

    const int rv = file_write(path, slice_str(address), 0644, reterr);
    if (rv == 0)
        sleep_ms(DRAIN_MS);
    mem_free(path);
    return rv;
}

static void undrain(struct restart *r)
{
    SCOPED_TEXT char *path = mem_printf(KEELSON_DRAINING_FILE, r->c->directory);
    (void)unlink(path); /* it may not exist */
}

/* --- both --- */

/* The API server stops first. It serves until every load balancer has noticed, and needs its store meanwhile. */
static void apiserver_end(const struct cluster *c, const struct member *m)
{
    int pid = 0;
    if (m->kind != MEMBER_MASTER || process_state(c, m, "apiserver", &pid) != PROCESS_RUNNING)
        return;
    (void)kill(pid, SIGTERM);
    for (int i = 0; i < 100 && process_state(c, m, "apiserver", NULL) == PROCESS_RUNNING; i++)
        sleep_ms(50); /* after that, it is stopped with the others */
}

/* They stay enabled, in case the power fails before their start. */
static int stop_units(const struct cluster *c, const struct member *m, struct err *reterr)
{
    int rv = 0;
    for (struct process_iterator i = plan_iterate(c, m); rv == 0 && plan_next(&i);)
        rv = unit_stop(i.name, reterr);
    return rv;
}

static int stop(struct restart *r, struct err *reterr)
{
    (void)printf("restarting %s%s\n", r->c->installed ? "the processes of this " : "", r->m->name);
    (void)fflush(stdout);

    apiserver_end(r->c, r->m);
    return r->c->host.units ? stop_units(r->c, r->m, reterr) : member_end(r->c, r->m, SIGTERM, false, reterr);
}

/* In a local cluster the target release starts the member, because it knows its own command lines. */
static int start(struct restart *r, struct err *reterr)
{
    if (r->c->installed) /* a new node agent is not Ready beside an old netproxy, which only the node's step restarts */
        return r->m != NULL && r->m->kind == MEMBER_NODE ? install_start(r->c, reterr)
                                                         : install_start_processes(r->c, reterr);

    SCOPED_TEXT char *program = mem_printf("%s/keelson", r->c->programs);
    return host_run(reterr, program, "start", r->m->name, "--dir", r->c->directory, NULL);
}

static int act(struct procedure *p, const struct phase_step *step, struct err *reterr)
{
    struct restart *r = container_of(p, struct restart, procedure);
    switch ((enum upgrade_action)step->action) {
    case UPGRADE_TAKE_TURN: return turn_take(&r->turn, reterr);
    case UPGRADE_CHECK_MASTERS: return masters_check_health(r->c, reterr);
    case UPGRADE_CHECK_FORMATS: return formats_check(r->c, r->c->programs, reterr);
    case UPGRADE_PUBLISH_PERMISSIONS: return publish_permissions(r, reterr);
    case UPGRADE_NOTE: return note(r, reterr);
    case UPGRADE_STOP: return stop(r, reterr);
    case UPGRADE_START: return start(r, reterr);
    case UPGRADE_RELEASE_TURN: turn_release(&r->turn); break;
    case UPGRADE_AWAIT_STORES: return wait_unless(masters_check_health(r->c, reterr));
    case UPGRADE_AWAIT_APIS: return await_apis(r, reterr);
    case UPGRADE_LOCK: return lock(r, reterr);
    case UPGRADE_UNLOCK: unlock(r); break;
    case UPGRADE_DRAIN: return drain(r, reterr);
    case UPGRADE_UNDRAIN: undrain(r); break;
    }
    return 0;
}

int member_upgrade(struct cluster *c, const struct member *m, unsigned phase, struct err *reterr)
{
    struct restart r = {
        .procedure = {.phases = upgrade_phases, .act = act, .facts = facts}, .c = c, .m = m, .lock = -1};
    int rv = c->installed ? turn_open(&r.turn, c, reterr) : 0;
    if (phase == UPGRADE_RESUME) {
        r.stays = m == NULL || (m == &c->members[0] && reconfigure_host_serves(c));
        r.turn.is_held = r.turn.api != NULL;
    }

    if (rv == 0 || phase == UPGRADE_RESUME) /* stopped processes are started even without an administrator's key */
        rv = procedure_run(&r.procedure, phase, reterr);
    turn_close(&r.turn);
    return rv;
}
