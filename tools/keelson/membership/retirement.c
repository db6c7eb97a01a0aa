/* Finds out, records and enforces that a master is obsolete or removed; see retirement.h. */
#include "common/base.h"
#include "tools/keelson/membership/retirement.h"

#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/membership/epoch.h"
#include "tools/keelson/membership/obsolete_masters.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/process/clock.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/state/unfinished.h"

#define RETIRED_FILE "retired"
#define ASK_MS 1000 /* delays every start of a store while another master is down */
#define PATIENT_MS 3000
#define STOPPING_MS 60000

static bool has_store(const struct cluster *c) { return c->installed && cluster_has_store(c); }

/* --- the record --- */

static char *record_of(const struct cluster *c, enum retirement s)
{
    return mem_printf("%s %s %s\n", s == RETIREMENT_OBSOLETE ? "obsolete" : "removed", c->id, c->members[0].store_id);
}

void retirement_record(const struct cluster *c, enum retirement s)
{
    SCOPED_TEXT char *text = record_of(c, s);
    (void)state_write_public(c, RETIRED_FILE, slice_str(text),
                             NULL); /* otherwise the next check asks the other stores again */
}

static bool is_recorded(const struct cluster *c, enum retirement s)
{
    SCOPED_TEXT char *text = record_of(c, s);
    return state_holds(c, RETIRED_FILE, slice_str(text));
}

enum retirement retirement_known(const struct cluster *c)
{
    if (!has_store(c))
        return RETIREMENT_NONE;
    if (is_recorded(c, RETIREMENT_OBSOLETE) || epoch_seen(c) > epoch_of(slice_str(c->id)))
        return RETIREMENT_OBSOLETE;
    return is_recorded(c, RETIREMENT_REMOVED) ? RETIREMENT_REMOVED : RETIREMENT_NONE;
}

const char *retirement_text(enum retirement s)
{
    return s == RETIREMENT_OBSOLETE ? "is obsolete: its cluster has been recovered or restored without it"
                                    : "has been removed from its cluster";
}

/* --- asking --- */

static bool lacks(const struct cluster *c, const struct members_state *s, const struct own_store *own)
{
    return own->members.count > 0 && strcmp(s->cluster, c->id) == 0 && membership_own(s, own) == NULL;
}

/* A member that was down may not have heard of this one yet, so only a linearizable list counts. */
static bool leader_lacks(const struct cluster *c, const char *address, const struct own_store *own)
{
    struct store_addresses one = {0};
    struct members_state s;
    store_addresses_add(&one, slice_str(address));
    members_ask(c, &one, false, PATIENT_MS, &s);
    return lacks(c, &s, own);
}

static enum retirement ask(const struct cluster *c, unsigned timeout_ms)
{
    struct own_store own;
    struct store_addresses others;
    struct members_state lists[STORE_ADDRESSES_MAX];
    own_store_read(c, &own);
    membership_addresses(c, &own, &others);
    members_ask(c, &others, true, timeout_ms, lists);
    for (size_t i = 0; i < others.count; i++)
        if (epoch_of(slice_str(lists[i].cluster)) > epoch_of(slice_str(c->id)))
            return RETIREMENT_OBSOLETE;
    for (size_t i = 0; i < others.count; i++)
        if (lacks(c, &lists[i], &own) && leader_lacks(c, others.list[i], &own))
            return RETIREMENT_REMOVED;
    return RETIREMENT_NONE;
}

static enum retirement check(const struct cluster *c, unsigned timeout_ms)
{
    enum retirement s = retirement_known(c);
    if (s == RETIREMENT_NONE && has_store(c))
        s = ask(c, timeout_ms);
    if (s != RETIREMENT_NONE && !is_recorded(c, s))
        retirement_record(c, s);
    return s;
}

enum retirement retirement_check(const struct cluster *c) { return check(c, ASK_MS); }

/* --- enforcing --- */

/* A store that started now would create an empty data directory in the place of the one that is being written. */
static bool awaits_data(const struct cluster *c)
{
    SCOPED_TEXT char *store = own_store_path(c);
    return (unfinished_is(c, "snapshot") || unfinished_is(c, "recover")) && access(store, F_OK) != 0;
}

int retirement_allows_start(const struct cluster *c, const struct member *m, bool asks, struct err *reterr)
{
    const bool is_store = has_store(c) && m == &c->members[0];
    if (c->installed && (unfinished_is(c, "down") || (is_store && awaits_data(c))))
        return unfinished_refuse(c, "", reterr);
    const enum retirement s = !is_store ? RETIREMENT_NONE : asks ? retirement_check(c) : retirement_known(c);
    if (s == RETIREMENT_NONE)
        return 0;
    return err_set(reterr, ERR_CONFLICT,
                   "this %s %s. It stays stopped and keeps its data; keelson doctor shows how to join it again",
                   m->name, retirement_text(s));
}

/* Reads cluster.json again under the lock, because a command may have joined or recovered this host meanwhile. */
static int stop_retired(const struct cluster *c, struct err *reterr)
{
    struct cluster now = {0};
    const int lock = member_is(c, &c->members[0], PROCESS_STOPPED) ? -1 : cluster_try_lock(c->directory);
    if (lock < 0)
        return 0;
    int rv = cluster_load(c->directory, &now, reterr);
    const enum retirement s = rv == 0 ? retirement_known(&now) : RETIREMENT_NONE;
    if (s != RETIREMENT_NONE) {
        (void)fprintf(stderr, "stopping this %s, because it %s\n", now.members[0].name, retirement_text(s));
        rv = member_end(&now, &now.members[0], SIGTERM, false, reterr);
    }
    (void)close(lock);
    return rv;
}

static bool is_retired(const char *directory)
{
    struct cluster c = {0};
    return cluster_load(directory, &c, NULL) == 0 && retirement_known(&c) != RETIREMENT_NONE;
}

int retirement_lock(const char *directory, struct err *reterr)
{
    int rv = cluster_lock(directory, reterr);
    if (rv != ERR_BUSY || !is_retired(directory))
        return rv;

    (void)fprintf(stderr, "keelson: waiting for the supervisor or another command to finish\n");
    for (const uint64_t end_ms = monotonic_ms() + STOPPING_MS; rv == ERR_BUSY && monotonic_ms() < end_ms;)
        rv = cluster_lock(directory, reterr);
    if (rv == 0 && !is_retired(directory))
        return err_set(reterr, ERR_CONFLICT, "another keelson command has changed this host: see keelson status");
    return rv;
}

int64_t retirement_due_s(const struct cluster *c) { return has_store(c) ? time(NULL) : 0; }

/* True if this host's load balancer probes every member, and so would notice a newer epoch there. */
static bool balancer_watches(const struct cluster *c, const struct members_state *s)
{
    SCOPED(buf_release) struct buf learned = {0};
    bool watches = state_read(c, "apiservers", &learned);
    for (const struct member_state *m = s->list; watches && m < s->list + s->count; m++) {
        char api[80];
        ip_host_port(membership_host(slice_str(m->address)), 6443, api, sizeof api);
        watches = m->witness || strstr(learned.data, api) != NULL;
    }
    return watches;
}

/* A healthy master asks only its own store. That list is linearizable, so a removed store cannot give it. */
int retirement_run(const struct cluster *c, struct err *reterr)
{
    struct store_addresses own = {0};
    struct members_state s = {.count = 0};
    if (cluster_has_master(c) && retirement_known(c) == RETIREMENT_NONE) {
        store_addresses_add_own(&own, c);
        members_ask(c, &own, false, ASK_MS, &s);
    }
    if (retirement_known(c) == RETIREMENT_NONE && obsolete_masters_successor(c) > epoch_of(slice_str(c->id)))
        retirement_record(c, RETIREMENT_OBSOLETE);
    const bool is_watched = s.count > 0 && balancer_watches(c, &s);
    const bool is_retired = (is_watched ? retirement_known(c) : check(c, PATIENT_MS)) != RETIREMENT_NONE;
    int rv = is_retired ? stop_retired(c, reterr) : s.count > 0 ? membership_follow(c, &s, reterr) : 0;
    if (rv == 0 && !is_retired && s.count > 0)
        rv = obsolete_masters_notify(c, &s, reterr);
    return rv == 0 && (is_retired || !is_watched) ? TASK_PENDING : rv;
}
