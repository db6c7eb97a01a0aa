/* Finds out, records and enforces that a master is obsolete or removed; see keelson_standing.h. */
#include "common/base.h"
#include "tools/keelson/install/keelson_standing.h"

#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/cluster/keelson_files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/install/keelson_epoch.h"
#include "tools/keelson/install/keelson_former.h"
#include "tools/keelson/install/keelson_membership.h"
#include "tools/keelson/install/keelson_task.h"
#include "tools/keelson/install/keelson_unfinished.h"

#define RETIRED_FILE "%s/retired"
#define ASK_MS 1000 /* delays every start of a store while another master is down */
#define PATIENT_MS 3000

static bool has_store(const struct cluster *c) { return c->installed && (c->masters > 0 || c->witness); }

/* --- the record --- */

static char *record_of(const struct cluster *c, enum standing s)
{
    return mem_printf("%s %s %s\n", s == STANDING_OBSOLETE ? "obsolete" : "removed", c->id, c->members[0].store_id);
}

void standing_record(const struct cluster *c, enum standing s)
{
    char *path = mem_printf(RETIRED_FILE, c->directory), *text = record_of(c, s);
    if (file_write(path, slice_str(text), 0644, NULL) == 0) /* otherwise the next check asks the other stores again */
        (void)file_sync(path, NULL);
    mem_free(path);
    mem_free(text);
}

static bool is_recorded(const struct cluster *c, enum standing s)
{
    struct buf found = {0};
    char *path = mem_printf(RETIRED_FILE, c->directory), *text = record_of(c, s);
    const bool is = text_file_read(path, &found, NULL) == 0 && slice_is(buf_slice(&found), text);
    buf_release(&found);
    mem_free(path);
    mem_free(text);
    return is;
}

enum standing standing_known(const struct cluster *c)
{
    if (!has_store(c))
        return STANDING_MEMBER;
    if (is_recorded(c, STANDING_OBSOLETE) || epoch_seen(c) > epoch_of(slice_str(c->id)))
        return STANDING_OBSOLETE;
    return is_recorded(c, STANDING_REMOVED) ? STANDING_REMOVED : STANDING_MEMBER;
}

const char *standing_text(enum standing s)
{
    return s == STANDING_OBSOLETE ? "is obsolete: its cluster has been recovered or restored without it"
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

static enum standing ask(const struct cluster *c, unsigned timeout_ms)
{
    struct own_store own;
    struct store_addresses others;
    struct members_state lists[STORE_ADDRESSES_MAX];
    own_store_read(c, &own);
    membership_addresses(c, &own, &others);
    members_ask(c, &others, true, timeout_ms, lists);
    for (size_t i = 0; i < others.count; i++)
        if (epoch_of(slice_str(lists[i].cluster)) > epoch_of(slice_str(c->id)))
            return STANDING_OBSOLETE;
    for (size_t i = 0; i < others.count; i++)
        if (lacks(c, &lists[i], &own) && leader_lacks(c, others.list[i], &own))
            return STANDING_REMOVED;
    return STANDING_MEMBER;
}

static enum standing check(const struct cluster *c, unsigned timeout_ms)
{
    enum standing s = standing_known(c);
    if (s == STANDING_MEMBER && has_store(c))
        s = ask(c, timeout_ms);
    if (s != STANDING_MEMBER && !is_recorded(c, s))
        standing_record(c, s);
    return s;
}

enum standing standing_check(const struct cluster *c) { return check(c, ASK_MS); }

/* --- enforcing --- */

/* A store that started now would create an empty data directory in the place of the one that is being written. */
static bool awaits_data(const struct cluster *c)
{
    char *store = own_store_path(c);
    const bool awaits = (unfinished_is(c, "snapshot") || unfinished_is(c, "recover")) && access(store, F_OK) != 0;
    mem_free(store);
    return awaits;
}

int standing_allows_start(const struct cluster *c, const struct member *m, bool asks, struct err *reterr)
{
    const bool is_store = has_store(c) && m == &c->members[0];
    if (c->installed && (unfinished_is(c, "down") || (is_store && awaits_data(c))))
        return unfinished_refuse(c, "", reterr);
    const enum standing s = !is_store ? STANDING_MEMBER : asks ? standing_check(c) : standing_known(c);
    if (s == STANDING_MEMBER)
        return 0;
    return err_set(reterr, ERR_CONFLICT,
                   "this %s %s. It stays stopped and keeps its data; keelson doctor shows how to join it again",
                   m->name, standing_text(s));
}

static bool is_stopped(const struct cluster *c, const struct member *m)
{
    struct process_plan plans[KEELSON_PROCESSES_MAX];
    bool stopped = true;
    for (size_t i = 0, count = plan_processes(c, m, plans); i < count; i++) {
        stopped = stopped && process_state(c, m, plans[i].name, NULL) == PROCESS_STOPPED;
        plan_release(&plans[i]);
    }
    return stopped;
}

/* Reads cluster.json again under the lock, because a command may have joined or recovered this host meanwhile. */
static int stop_retired(const struct cluster *c, struct err *reterr)
{
    struct cluster now = {0};
    const int lock = is_stopped(c, &c->members[0]) ? -1 : cluster_try_lock(c->directory);
    if (lock < 0)
        return 0;
    int rv = cluster_load(c->directory, &now, reterr);
    const enum standing s = rv == 0 ? standing_known(&now) : STANDING_MEMBER;
    if (s != STANDING_MEMBER) {
        (void)fprintf(stderr, "stopping this %s, because it %s\n", now.members[0].name, standing_text(s));
        rv = member_end(&now, &now.members[0], SIGTERM, false, reterr);
    }
    (void)close(lock);
    return rv;
}

int64_t standing_due_s(const struct cluster *c) { return has_store(c) ? time(NULL) : 0; }

/* True if this host's load balancer probes every member, and so would notice a newer epoch there. */
static bool balancer_watches(const struct cluster *c, const struct members_state *s)
{
    struct buf learned = {0};
    char *path = mem_printf("%s/apiservers", c->directory);
    bool watches = text_file_read(path, &learned, NULL) == 0;
    for (const struct member_state *m = s->list; watches && m < s->list + s->count; m++) {
        char api[80];
        ip_host_port(membership_host(slice_str(m->address)), 6443, api, sizeof api);
        watches = m->witness || strstr(learned.data, api) != NULL;
    }
    buf_release(&learned);
    mem_free(path);
    return watches;
}

/* A healthy master asks only its own store. That list is linearizable, so a removed store cannot give it. */
int standing_run(const struct cluster *c, struct err *reterr)
{
    struct store_addresses own = {0};
    struct members_state s = {.count = 0};
    if (c->masters > 0 && standing_known(c) == STANDING_MEMBER) {
        store_addresses_add_own(&own, c);
        members_ask(c, &own, false, ASK_MS, &s);
    }
    if (standing_known(c) == STANDING_MEMBER && former_successor(c) > epoch_of(slice_str(c->id)))
        standing_record(c, STANDING_OBSOLETE);
    const bool is_watched = s.count > 0 && balancer_watches(c, &s);
    const bool is_retired = (is_watched ? standing_known(c) : check(c, PATIENT_MS)) != STANDING_MEMBER;
    int rv = is_retired ? stop_retired(c, reterr) : s.count > 0 ? membership_follow(c, &s, reterr) : 0;
    if (rv == 0 && !is_retired && s.count > 0)
        rv = former_notify(c, &s, reterr);
    return rv == 0 && (is_retired || !is_watched) ? TASK_PENDING : rv;
}
