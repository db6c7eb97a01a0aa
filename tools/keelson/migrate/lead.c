/* Reads the masters' records, asks move_phase_next, and carries out its choice; see migrate.h. */
#include "common/base.h"
#include "tools/keelson/migrate/migrate.h"

#include <signal.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "common/process/version.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/store/members.h"

#define ALL_MASTERS (~0u)

static bool member_is_listed(const struct members_state *all, struct slice name)
{
    for (size_t i = 0; i < all->count; i++)
        if (slice_is(name, all->list[i].name))
            return true;
    return false;
}

/* Changes only the memory. Without a quorum nothing is known to have left, and the way back is refused later. */
static void forget_departed(struct migration *m)
{
    struct move_host *h = &m->self;
    struct members_state all;
    struct cluster cluster = {0};
    if (cluster_load(KEELSON_STATE_DIR, &cluster, NULL) != 0 ||
        members_fetch_confirmed(&cluster, &all, &(struct err){0}) != 0)
        return;

    const struct slice self = json_string_at(h->plan, "self");
    const char *first = member_is_listed(&all, slice_str(h->record.first)) ? h->record.first : self.data;
    m->left = json_new_array(h->doc);
    json_append(m->left, json_new_str(h->doc, first));
    for (struct json_iterator i = json_iterate(json_get(h->plan, "masters")); json_next(&i);) {
        const struct slice name = json_string_at(i.value, "name");
        if (!member_is_listed(&all, name))
            (void)printf("%s has left the cluster, and gets no control plane.\n", name.data);
        else if (!slice_is(name, first))
            json_append(m->left, json_new_string(h->doc, name));
    }
    (void)move_regroup(h, m->left); /* another master may have missed an earlier change */
}

static int read_hosts(struct migration *m, enum move_phase goal, struct err *reterr)
{
    int rv = move_plan_read(&m->self, reterr);
    if (rv == 0 && goal == PHASE_KUBEADM && move_record_is_settled(&m->self.record))
        forget_departed(m);
    if (rv == ERR_NOT_FOUND || (rv == 0 && !move_is_first(&m->self)))
        return err_set(reterr, ERR_CONFLICT,
                       "run this on %s, which leads the move. If it is lost, run keelson master remove %s first",
                       m->self.record.first, m->self.record.first);

    for (struct json_iterator i = json_iterate(json_get(m->self.plan, "masters")); rv == 0 && json_next(&i);)
        rv = inventory_host_of(json_string_at(i.value, "name"), json_string_at(i.value, "address"),
                               &m->hosts[m->count++], reterr);
    m->hosts[0].is_self = true;
    return rv;
}

int migration_open(struct migration *m, enum move_phase goal, struct err *reterr)
{
    struct move_record *own = &m->self.record;
    const int rv = cluster_lock(MOVE_DIRECTORY, reterr);
    const int lock = rv == 0 ? move_host_lock(&m->self, reterr) : rv;
    if (lock < 0)
        return lock;
    (void)close(lock);

    if (move_record_is_free(own) && path_is_absent(MOVE_PLAN)) /* another master has led the last move */
        *own = (struct move_record){.turn = own->turn};
    return own->phase == PHASE_KUBEADM ? 0 : read_hosts(m, goal, reterr);
}

/* --- requests --- */

struct request {
    const char *verb, *argument;
    unsigned masters;
    bool sends_plan, sends_snapshot;
};

static struct remote_call call_of(struct migration *m, const struct request *r, const struct inventory_host *host)
{
    struct move_host *h = &m->self;
    const char *program = host->is_self ? move_program(h, "keelson") : "keelson";
    struct remote_call call = {&m->access, host, .argv = {program, "migrate", "host", r->verb, r->argument}};

    if (r->sends_snapshot)
        call.input_file = MOVE_SNAPSHOT;
    if (r->sends_plan) {
        struct json *plan = json_copy(h->doc, h->plan);
        json_set_str(h->doc, plan, "self", host->name);
        call.input = slice_str(move_json_text(h, plan));
    }
    return call;
}

static void report(const struct inventory_host *host, const struct err *why)
{
    static const char prefix[] = "keelson: ";
    const size_t skipped = strncmp(why->message, prefix, strlen(prefix)) == 0 ? strlen(prefix) : 0;
    (void)fprintf(stderr, "keelson: %s: %s\n", host->name, why->message + skipped);
}

/* Asks the masters at the same time, except lost ones. The response of one that fails is NULL. */
static void ask(struct migration *m, struct request r, struct json *ret[MOVE_MASTERS_MAX])
{
    struct remote_call calls[MOVE_MASTERS_MAX] = {0};
    struct buf outputs[MOVE_MASTERS_MAX] = {0};
    for (size_t i = 0; i < m->count; i++) {
        if ((r.masters & 1u << i) == 0 || m->views[i].is_lost)
            continue;

        calls[i] = call_of(m, &r, &m->hosts[i]);
        calls[i].output = &outputs[i];
        remote_start(&calls[i]);
    }

    for (size_t i = 0; i < m->count; i++) {
        struct err why;
        ret[i] = NULL;
        if (calls[i].host == NULL)
            continue;

        if (remote_wait(&calls[i], &why) != 0 ||
            json_parse(m->self.doc, remote_last_line(&outputs[i]), &ret[i], &why) != 0) {
            report(&m->hosts[i], &why);
            m->views[i].has_failed = true;
        }
        buf_release(&outputs[i]);
    }
}

/* Another release may number its steps differently. */
static int take_view(const struct json *response, struct move_view *view, struct err *reterr)
{
    const struct slice version = json_string_at(response, "version");
    if (!slice_is(version, keelson_version))
        return err_set(reterr, ERR_CONFLICT, "it has keelson %.*s, but needs %s", SLICE_ARGS(version), keelson_version);

    view->has_kube_api = json_bool_at(response, "hasKubeAPI", true);
    return move_record_from_json(json_get(response, "record"), &view->record, reterr);
}

/* A lost master is not asked again, because each attempt would lengthen the outage. */
static void read_views(struct migration *m)
{
    struct json *responses[MOVE_MASTERS_MAX];
    ask(m, (struct request){"record", "", .masters = ALL_MASTERS}, responses);

    for (size_t i = 0; i < m->count; i++) {
        struct err why;
        m->views[i].is_lost = responses[i] == NULL || take_view(responses[i], &m->views[i], &why) != 0;
        if (m->views[i].is_lost && responses[i] != NULL)
            report(&m->hosts[i], &why);
    }
}

int migration_reach(struct migration *m, struct err *reterr)
{
    for (size_t i = 1; i < m->count; i++)
        if (remote_reach(&m->access, &m->hosts[i], reterr) != 0)
            return ERR_CONNECT;

    read_views(m);
    for (size_t i = 0; i < m->count; i++)
        if (m->views[i].is_lost)
            return err_set(reterr, MIGRATE_REFUSED, "nothing was changed. Every master needs keelson %s",
                           keelson_version);
    return 0;
}

/* Prints each sentence once, with its masters unless all have it. Returns their number. */
static size_t print_findings(struct migration *m, struct json *const *responses, const char *key, const char *title)
{
    struct json_doc *d = m->self.doc;
    struct json *all = json_new_object(d);
    for (size_t n = 0; n < m->count; n++)
        for (struct json_iterator i = json_iterate(json_get(responses[n], key)); json_next(&i);) {
            const int64_t masters = json_int_or(json_get_slice(all, json_string(i.value)), 0);
            json_set_slice(d, all, json_string(i.value), json_new_int(d, masters | 1 << n));
        }

    if (json_size(all) > 0)
        (void)printf("%s\n", title);
    for (struct json_iterator i = json_iterate(all); json_next(&i);) {
        const int64_t masters = json_int_or(i.value, 0);
        (void)printf("  ");
        for (size_t n = 0; masters != (1 << m->count) - 1 && n < m->count; n++)
            if ((masters & 1 << n) != 0)
                (void)printf("%s: ", m->hosts[n].name);
        (void)printf("%s\n", i.key.data);
    }
    return json_size(all);
}

int migration_survey(struct migration *m, const char *verb, const char *argument, struct json **ret, struct err *reterr)
{
    ask(m, (struct request){verb, argument, .masters = ALL_MASTERS}, ret);
    (void)print_findings(m, ret, "notes", "Differences:");

    size_t obstacles = print_findings(m, ret, "refusals", "Obstacles:");
    for (size_t i = 0; i < m->count; i++)
        obstacles += ret[i] == NULL;
    return obstacles == 0 ? 0 : err_set(reterr, MIGRATE_REFUSED, "nothing was changed");
}

int migration_regroup(struct migration *m, struct err *reterr)
{
    struct json *responses[MOVE_MASTERS_MAX];
    if (m->left == NULL)
        return 0;

    ask(m, (struct request){"regroup", move_json_text(&m->self, m->left), .masters = ALL_MASTERS}, responses);
    for (size_t i = 0; i < m->count; i++)
        if (responses[i] == NULL)
            return err_set(reterr, ERR_UNAVAILABLE,
                           "keelson still runs the cluster: remove the cause, and run this again");
    return 0;
}

/* --- steps --- */

/* The turn is the time, so that it is new even if the records were deleted. etcd's new directory is named after it. */
static int take_phase(struct migration *m, enum move_phase c, struct err *reterr)
{
    struct move_host *h = &m->self;
    const int64_t known = h->record.turn;
    struct move_record next = {.phase = c, .turn = MAX((int64_t)time(NULL), known + 1)};
    (void)snprintf(next.first, sizeof next.first, "%.63s", m->hosts[0].name);
    for (size_t i = 0; i < m->count; i++) {
        next.turn = MAX(next.turn, m->views[i].record.turn + 1);
        m->views[i].has_failed = false;
    }

    const int lock = move_host_lock(h, reterr);
    if (lock < 0)
        return lock;

    int rv = h->record.turn == known ? 0 : err_set(reterr, ERR_CONFLICT, "%s has begun another move", h->record.first);
    if (rv == 0 && c == PHASE_ENTER)
        rv = move_plan_write(h, reterr);
    if (rv == 0)
        rv = move_record_write(h, &next, reterr);
    if (rv == 0 && c == PHASE_KUBEADM)
        move_files_remove(h);
    (void)close(lock);
    return rv;
}

static void run_step(struct migration *m, const struct move_next *next, uint64_t began_ms)
{
    const enum move_action action = move_phase_action(&next->record);
    const char *step = move_json_text(&m->self, move_record_to_json(m->self.doc, &next->record));
    struct json *responses[MOVE_MASTERS_MAX];

    (void)printf("%5.1f s  %s:", (double)(monotonic_ms() - began_ms) / 1000, move_action_text(action));
    for (size_t i = 0; i < m->count; i++)
        if ((next->masters & 1u << i) != 0)
            (void)printf(" %s", m->hosts[i].name);
    (void)printf("\n");

    ask(m, (struct request){"step", step, next->masters, action == MOVE_PREPARE, action == MOVE_RESTORE_ETCD},
        responses);
}

static int conclude(const struct migration *m, const struct move_next *next, enum move_phase goal, struct err *reterr)
{
    if (next->kind == NEXT_CONFLICT)
        return err_set(
            reterr, ERR_CONFLICT,
            "%s has kube-apiserver's manifest again, but etcd lacks keelson's writes. Remove the control plane "
            "from " KUBEADM_MANIFESTS " there, and run this again",
            m->hosts[__builtin_ctz(next->masters)].name);
    if (next->kind == NEXT_STUCK)
        return err_set(reterr, ERR_UNAVAILABLE, "not all masters have finished: remove the cause, and run this again");

    if (m->self.record.phase == goal)
        return 0;
    return err_set(reterr, ERR_UNAVAILABLE, "the move was abandoned: %s control plane runs again, with all writes",
                   goal == PHASE_KEELSON ? "kubeadm's" : "keelson's");
}

int migration_lead(struct migration *m, enum move_phase goal, struct err *reterr)
{
    const enum move_phase first = move_phase_towards(m->self.record.phase, goal);
    const uint64_t began_ms = monotonic_ms();

    /* Each would leave the cluster without an API. */
    (void)signal(SIGHUP, SIG_IGN);
    (void)signal(SIGINT, SIG_IGN);
    (void)signal(SIGPIPE, SIG_IGN);

    int rv = first == m->self.record.phase ? 0 : take_phase(m, first, reterr);
    while (rv == 0) {
        read_views(m);
        m->views[0].is_lost |= m->views[0].record.turn != m->self.record.turn; /* to another master's move */

        const struct move_next next = move_phase_next(m->views, m->count);
        if (next.kind == NEXT_STEP)
            run_step(m, &next, began_ms);
        else if (next.kind == NEXT_PHASE)
            rv = take_phase(m, next.record.phase, reterr);
        else
            return conclude(m, &next, goal, reterr);
    }
    return rv;
}
