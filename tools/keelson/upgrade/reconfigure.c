/* Changes the settings of this host: the actions of change_phases (phases.h). */
#include "common/base.h"
#include "tools/keelson/upgrade/reconfigure.h"

#include <stdio.h>
#include <unistd.h>

#include "tools/keelson/state/files.h"
#include "tools/keelson/state/generated.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/install/install.h"
#include "tools/keelson/install/network_parts.h"
#include "tools/keelson/install/node_labels.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/membership/reserved.h"
#include "tools/keelson/upgrade/phases.h"
#include "tools/keelson/upgrade/turn.h"

#define PREVIOUS_FILE "pids/settings.previous"
#define PENDING_FILE "pids/reconfiguring" /* the processes that may not have the saved settings yet */
#define READY_MS 60000
#define LOOK_MS 200
#define PROBE_MS 2000

/* --- processes --- */

/* Where each serves /readyz, in the order of their restarts. */
static const struct process {
    const char *name;
    bool on_loopback;
    unsigned port;
    const char *identity; /* the certificate for HTTPS; NULL: plain HTTP */
} processes[] = {
    {"raftstore", true, 2381, NULL},     {"apiserver", false, 6443, "admin"}, {"balance", true, 6443, "admin"},
    {"controllers", true, 10257, NULL},  {"scheduler", true, 10259, NULL},    {"netproxy", false, 10256, NULL},
    {"nodeagent", false, 10250, "node"}, {"ingress", false, 10254, NULL},
};

/* Returns the member that has this process, or NULL. `ret`, which may be NULL, gets a plan to release. */
static const struct member *find_process(const struct cluster *c, const char *name, struct process_plan *ret)
{
    const struct member *found = NULL;
    for (size_t i = 0; i < c->member_count; i++) {
        struct process_plan plans[KEELSON_PROCESSES_MAX];
        for (size_t j = 0, count = plan_processes(c, &c->members[i], plans); j < count; j++) {
            const bool is = found == NULL && strcmp(plans[j].name, name) == 0;
            found = is ? &c->members[i] : found;
            if (is && ret != NULL)
                *ret = plans[j];
            else
                plan_release(&plans[j]);
        }
    }
    return found;
}

static bool settings_restart(const struct cluster *c, const struct cluster *wanted, const char *process)
{
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (s->restarts != NULL && list_has(s->restarts, slice_str(process)) && setting_differs(s, c, wanted))
            return true;
    if (strcmp(process, "controllers") == 0)
        return c->host.trial != wanted->host.trial && plan_has_address_pool(wanted);
    return strcmp(process, "apiserver") == 0 && (c->has_encryption_key != wanted->has_encryption_key ||
                                                 plan_tunnels_to_pods(c) != plan_tunnels_to_pods(wanted));
}

/* A process that `keelson stop` has stopped stays so. One that is new starts if its member runs. */
static bool is_stopped(const struct cluster *c, const struct cluster *wanted, const char *name)
{
    const struct member *m = find_process(c, name, NULL);
    if (m != NULL)
        return process_state(c, m, name, NULL) == PROCESS_STOPPED;
    return find_process(wanted, name, NULL) == NULL ||
           process_state(c, &c->members[0], "apiserver", NULL) == PROCESS_STOPPED;
}

bool reconfigure_runs_other_release(const struct cluster *c, const char *name)
{
    SCOPED(plan_release) struct process_plan plan = {};
    const struct member *m = find_process(c, name, &plan);
    int pid = 0;
    return m != NULL && process_state(c, m, name, &pid) == PROCESS_RUNNING && process_is_old(pid, plan.argv[0]);
}

static bool is_stale(const struct cluster *c, const struct cluster *wanted, const struct buf *pending, const char *name)
{
    return (pending->size > 0 && list_has(pending->data, slice_str(name))) ||
           (settings_restart(c, wanted, name) && !is_stopped(c, wanted, name));
}

/* A restart takes the installed programs, and the node agent starts no pods beside the netproxy of an older release. */
void reconfigure_processes(const struct cluster *c, const struct cluster *wanted, struct buf *out)
{
    SCOPED(buf_release) struct buf pending = {0};
    (void)state_read(c, PENDING_FILE, &pending); /* it exists only after an interruption */
    for (const struct process *p = processes; p < processes + ARRAY_LEN(processes); p++)
        if (is_stale(c, wanted, &pending, p->name) ||
            (strcmp(p->name, "netproxy") == 0 && is_stale(c, wanted, &pending, "nodeagent") &&
             reconfigure_runs_other_release(c, p->name)))
            list_append(out, slice_str(p->name));
}

/* Returns the HTTP status of its /readyz, or an error. */
static int probe(const struct cluster *c, const struct process *p, struct err *why)
{
    const char *host = p->on_loopback ? "127.0.0.1" : c->members[0].address;
    if (strcmp(p->name, "netproxy") == 0)
        return netproxy_probe(host, PROBE_MS, why);
    if (p->identity == NULL)
        return api_probe(api_open_plain(host, p->port, PROBE_MS), "/readyz", NULL, why);

    char address[80];
    ip_host_port(slice_str(host), p->port, address, sizeof address);
    return api_probe(cluster_api(c, p->identity, address, PROBE_MS, why), "/readyz", NULL, why);
}

bool reconfigure_host_serves(const struct cluster *c)
{
    struct err why;
    return cluster_has_store(c) && probe(c, &processes[c->host.witness ? 0 : 1], &why) == 200;
}

/* Without `needs_ready`, any response is enough: the process was not ready before either. */
static int await_ready(const struct cluster *c, const struct member *m, const struct process *p, bool needs_ready,
                       struct err *reterr)
{
    const uint64_t end_ms = monotonic_ms() + READY_MS;
    struct err why;
    for (unsigned before = restarts_of(c, m, p->name);; sleep_ms(LOOK_MS)) {
        const int status = probe(c, p, &why);
        const unsigned restarts = restarts_of(c, m, p->name);
        /* A unit has no process while it is being prepared, but systemd counts each exit. */
        if (c->host.units ? restarts > before : process_state(c, m, p->name, NULL) == PROCESS_DIED)
            return install_report_exit(c, m, p->name, reterr);
        if (status == 200 || (status > 0 && !needs_ready))
            return 0;
        if (status == ERR_CANCELED)
            return err_set(reterr, status, "%s", why.message);
        if (monotonic_ms() >= end_ms)
            return err_set(reterr, ERR_TIMEOUT, "%s was not ready within %d s: %s", p->name, READY_MS / 1000,
                           why.message);
        before = restarts;
    }
}

static int restart(const struct cluster *from, const struct cluster *to, const struct process *p, struct err *reterr)
{
    struct process_plan plan = {0};
    struct err why;
    const struct member *old = find_process(from, p->name, NULL), *m = find_process(to, p->name, &plan);
    const bool was_unready = old != NULL && probe(from, p, &why) == 503;
    (void)printf("%s %s\n", m == NULL ? "stopping" : old == NULL ? "starting" : "restarting", p->name);
    (void)fflush(stdout);

    int rv = 0;
    if (old != NULL && m != NULL && from->host.units) /* it stays enabled, in case the power fails before its start */
        rv = unit_stop(p->name, reterr);
    else if (old != NULL)
        rv = process_end(from, old, p->name, reterr);
    if (rv == 0 && m == NULL && strcmp(p->name, "netproxy") == 0) /* its guard would drop another network's VXLAN */
        host_netproxy_clean_up(from);

    if (rv == 0 && m != NULL)
        rv = process_start(to, m, &plan, reterr);
    if (rv == 0 && m != NULL)
        rv = await_ready(to, m, p, !was_unready, reterr);
    plan_release(&plan);
    return rv;
}

/* --- files and objects --- */

static bool names_differ(const struct cluster *a, const struct cluster *b)
{
    return cluster_has_master(a) &&
           (strcmp(a->public_name, b->public_name) != 0 || strcmp(a->virtual_address, b->virtual_address) != 0 ||
            strcmp(a->certificate_names, b->certificate_names) != 0);
}

static int issue_server_certificates(const struct cluster *c, struct err *reterr)
{
    struct leaf leaves[LEAVES_MAX];
    const int lock = certificates_lock(c, reterr);
    int rv = lock < 0 ? ERR_IO : 0;
    for (size_t i = 0, count = leaves_of(c, leaves); rv == 0 && i < count; i++)
        if (leaves[i].server)
            rv = leaf_issue(c, &leaves[i], reterr);
    if (lock >= 0)
        (void)close(lock);
    return rv;
}

static int update_objects(const struct cluster *from, const struct cluster *to, struct err *reterr)
{
    const bool marks =
        to->nodes > 0 && (strcmp(from->labels, to->labels) != 0 || strcmp(from->taints, to->taints) != 0);
    /* A restore publishes the address afterwards, and there survives a refusal. */
    const bool moves = names_differ(from, to) || (from->host.trial != to->host.trial && !unfinished_is(to, "snapshot"));
    if (!marks && !moves)
        return 0;
    char own[80]; /* in a trial, the load balancer may just have started */
    plan_api_address(&to->members[0], own, sizeof own);
    struct api *a =
        cluster_api(to, cluster_has_master(to) ? "admin" : "node", from->host.trial ? own : NULL, 0, reterr);
    if (a == NULL)
        return ERR_TLS;
    int rv = marks ? node_labels_update(a, from, to, reterr) : 0;
    if (rv == 0 && names_differ(from, to))
        rv = reserved_publish(a, to, reterr);
    if (rv == 0 && moves)
        rv = install_publish_ca(a, to, reterr);
    api_close(a);
    return rv;
}

/* --- the previous settings --- */

int reconfigure_save(const struct cluster *c, const char *name, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    plan_print(c, &text);
    return state_write(c, name, buf_slice(&text), reterr);
}

bool reconfigure_load(struct cluster *c, const char *name)
{
    struct buf text = {0};
    struct cluster saved;
    struct err why;
    const bool found = state_read(c, name, &text) && plan_parse(buf_slice(&text), &saved, &why) == 0;
    buf_release(&text);
    if (!found)
        return false;
    for (const struct setting *s = settings; s->key != NULL; s++)
        if (!s->fixed)
            memcpy(setting_field(s, c), setting_field(s, &saved), s->size);
    c->has_encryption_key = saved.has_encryption_key;
    c->host.trial = saved.host.trial;
    c->host.generation = saved.host.generation;
    return true;
}

bool reconfigure_previous(const struct cluster *c, struct cluster *ret)
{
    *ret = *c;
    return reconfigure_load(ret, PREVIOUS_FILE) && ret->host.generation == c->host.generation;
}

bool reconfigure_is_unproven(const struct cluster *c)
{
    return state_exists(c, PREVIOUS_FILE) && state_exists(c, PENDING_FILE);
}

void reconfigure_commit(const struct cluster *c) { state_remove(c, PREVIOUS_FILE); }

/* --- a change --- */

struct change {
    struct procedure procedure;
    const struct cluster *settings[2]; /* by the steps' parameter */
    struct buf restarts[2];            /* the same; lists of processes */
    unsigned facts;
    bool has_turned_back;
};

static bool names(const struct buf *list, const char *name)
{
    return list->size > 0 && list_has(list->data, slice_str(name));
}

static unsigned facts(const struct procedure *p)
{
    const struct change *change = container_of(p, struct change, procedure);
    return change->facts | (state_exists(change->settings[CHANGE_TO_OLD], PENDING_FILE) ? CHANGE_HAS_STALE : 0u);
}

static int write_files(struct change *change, unsigned to, struct err *reterr)
{
    change->has_turned_back = to == CHANGE_TO_OLD;
    if (change->has_turned_back)
        (void)printf("restoring the previous settings\n");

    int rv = generated_write(change->settings[to], reterr);
    if (rv == 0 && names_differ(change->settings[!to], change->settings[to]))
        rv = issue_server_certificates(change->settings[to], reterr);
    return rv == 0 ? cluster_save(change->settings[to], reterr) : rv;
}

/* The way back restarts the processes that were reached, and those that an earlier change has left stale. */
static int restart_all(struct change *change, unsigned to, struct err *reterr)
{
    int rv = 0;
    for (const struct process *process = processes; rv == 0 && process < processes + ARRAY_LEN(processes); process++) {
        if (!names(&change->restarts[to], process->name))
            continue;
        if (!names(&change->restarts[CHANGE_TO_OLD], process->name))
            list_append(&change->restarts[CHANGE_TO_OLD], slice_str(process->name));
        rv = restart(change->settings[!to], change->settings[to], process, reterr);
    }
    return rv;
}

static int act(struct procedure *p, const struct phase_step *step, struct err *reterr)
{
    struct change *change = container_of(p, struct change, procedure);
    const struct cluster *c = change->settings[CHANGE_TO_OLD];
    const unsigned to = step->parameter;

    switch ((enum change_action)step->action) {
    case CHANGE_CHECK_MASTERS: return masters_check_health(c, reterr);
    case CHANGE_NOTE_PREVIOUS: return reconfigure_save(c, PREVIOUS_FILE, reterr);
    case CHANGE_UPDATE_OBJECTS: return update_objects(change->settings[!to], change->settings[to], reterr);
    case CHANGE_NOTE_STALE: return state_write(c, PENDING_FILE, buf_slice(&change->restarts[CHANGE_TO_WANTED]), reterr);
    case CHANGE_WRITE_FILES: return write_files(change, to, reterr);
    case CHANGE_RESTART: return restart_all(change, to, reterr);
    case CHANGE_FORGET_STALE: state_remove(c, PENDING_FILE); break;
    case CHANGE_FORGET_PREVIOUS: reconfigure_commit(c); break;
    }
    return 0;
}

int reconfigure(struct cluster *c, const struct cluster *wanted, struct err *reterr)
{
    struct change change = {.procedure = {.phases = change_phases, .act = act, .facts = facts},
                            .settings = {[CHANGE_TO_WANTED] = wanted, [CHANGE_TO_OLD] = c}};
    struct buf *restarts = &change.restarts[CHANGE_TO_WANTED];
    reconfigure_processes(c, wanted, restarts);
    reconfigure_processes(c, c, &change.restarts[CHANGE_TO_OLD]);
    if ((names(restarts, "raftstore") || names(restarts, "apiserver")) && reconfigure_host_serves(c))
        change.facts |= CHANGE_INTERRUPTS;
    if (!state_exists(c, PREVIOUS_FILE))
        change.facts |= CHANGE_IS_FIRST;

    const int rv = procedure_run(&change.procedure, CHANGE_PREPARE, reterr);
    const struct err *later = &change.procedure.later_failure;
    if (rv == 0)
        *c = *wanted;
    else if (change.has_turned_back)
        (void)err_set(reterr, rv, "%.300s; %s%.150s", change.procedure.failure.message,
                      later->code == 0 ? "the previous settings are restored" : "with the previous settings: ",
                      later->code == 0 ? "" : later->message);

    buf_release(restarts);
    buf_release(&change.restarts[CHANGE_TO_OLD]);
    return rv;
}
