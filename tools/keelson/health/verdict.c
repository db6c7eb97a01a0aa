/* Turns the facts about a cluster into problems with remedies; see verdict.h. */
#include "common/base.h"
#include "tools/keelson/health/verdict.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/env/clock.h"
#include "common/mem.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/health/duplicates.h"
#include "tools/keelson/health/encryption.h"
#include "tools/keelson/health/pod_starts.h"
#include "tools/keelson/health/report.h"
#include "tools/keelson/membership/clocks.h"
#include "tools/keelson/pki/certificates.h"

#define BEHIND_MAX 10000 /* log entries */
#define SLOW_SYNC_MS 200
#define SLOW_ROUND_TRIP_MS 200
#define BACKUP_GRACE_S 300
#define NODES_NAMED_MAX 10
#define MEMORY_FULL_PERCENT 90
#define SPARE_MIB 400 /* the store's default floor with its margin, and a segment of the log */
#define REMEDY_HEAL "keelson chaos heal ends a partition or a pause"
#define REMEDY_FREE_SPACE "free disk space on %s, for example by deleting logs or old backups"

/* Takes ownership of both texts. */
static void report(const struct verdict *v, char *problem, char *remedy)
{
    v->report(v->arg, remedy, problem);
    mem_free(problem);
    mem_free(remedy);
}

/* --- the store --- */

struct votes {
    size_t voters, responding, needed;
};

static struct votes votes_of(const struct members_state *s)
{
    struct votes n = {0};
    for (size_t i = 0; i < s->count; i++) {
        n.voters += !s->list[i].is_learner;
        n.responding += !s->list[i].is_learner && s->list[i].responds;
    }
    n.needed = n.voters / 2 + 1;
    return n;
}

bool verdict_has_quorum(const struct members_state *s)
{
    const struct votes n = votes_of(s);
    return n.responding >= n.needed;
}

/* The responding master with the most data. NULL: only a witness responds. */
static const struct member_state *best_survivor(const struct members_state *s)
{
    const struct member_state *best = NULL;
    for (const struct member_state *m = s->list; m < s->list + s->count; m++)
        if (m->responds && !m->witness && !m->is_learner &&
            (best == NULL || m->applied > best->applied || (m->applied == best->applied && m->last > best->last)))
            best = m;
    return best;
}

static char *remedy_by_starts(const struct health_probe *f)
{
    SCOPED(buf_release) struct buf remedy = {0};
    for (const struct member_state *m = f->masters.list; m < f->masters.list + f->masters.count; m++)
        if (!m->responds)
            buf_printf(&remedy, "on %s: keelson start %s\n", f->host, m->name);
    buf_append_str(&remedy, REMEDY_HEAL);

    return mem_strdup(remedy.data);
}

static char *remedy_by_recovery(const struct members_state *s)
{
    static const char lost[] = "if a quorum cannot return";
    const struct member_state *best = best_survivor(s);
    SCOPED(buf_release) struct buf remedy = {0};
    for (const struct member_state *m = s->list; m < s->list + s->count; m++)
        if (!m->responds)
            buf_printf(&remedy, "once it is up, on %s: keelson doctor\n", m->name);
    for (const struct member_state *m = s->list; best != NULL && m < s->list + s->count; m++)
        if (m->responds && m != best)
            buf_printf(&remedy, "%s, on %s: keelson stop %s\n", lost, m->name, m->witness ? "witness" : "master");
    if (best != NULL)
        buf_printf(&remedy, "%s, on %s: keelson recover\nrecovery loses the writes that only the lost masters have",
                   lost, best->name);
    else
        buf_printf(&remedy, "%s, restore a backup with keelson snapshot restore DIRECTORY --key KEY --take-over", lost);

    return mem_strdup(remedy.data);
}

static void lost_quorum(const struct health_probe *f, struct votes n, const struct verdict *v)
{
    report(v,
           mem_printf("the store has no quorum and accepts no writes: %zu of %zu masters respond, and %zu are needed",
                      n.responding, n.voters, n.needed),
           f->is_local ? remedy_by_starts(f) : remedy_by_recovery(&f->masters));
}

/* A witness cannot remove a member. */
static const char *a_master(const struct health_probe *f)
{
    const struct member_state *best = best_survivor(&f->masters);
    for (const struct member_state *m = f->masters.list; m < f->masters.list + f->masters.count; m++)
        if (m->responds && !m->witness && strcmp(m->name, f->host) == 0)
            return f->host;
    return best == NULL ? f->host : best->name;
}

static void stopped_by_disk(const char *name, const struct verdict *v)
{
    report(v, mem_printf("the disk of the master %s is nearly full, and its store does not respond", name),
           mem_printf(REMEDY_FREE_SPACE, name));
}

static char *remedy_for_silent(const struct health_probe *f, const struct member_state *m)
{
    if (f->is_local)
        return mem_printf("on %s: keelson start %s\n" REMEDY_HEAL, f->host, m->name);
    return mem_printf("once it is up, on %s: keelson doctor\n"
                      "if %s is permanently lost, on %s: keelson master remove %016" PRIx64,
                      m->name, m->name, a_master(f), m->id);
}

static uint64_t state_mib(const struct member_state *m) { return (m->state_bytes + (1 << 20) - 1) >> 20; }

/* A member does not report the size of its disk, on which its floor depends. */
static char *remedy_for_disk(const struct member_state *m)
{
    return mem_printf(REMEDY_FREE_SPACE "\n%" PRIu64 " MiB should be free, or 2 %% of the disk plus %" PRIu64
                                        " MiB if that is more",
                      m->name, SPARE_MIB + state_mib(m), state_mib(m));
}

static bool lacks_memory(const struct member_state *m)
{
    return m->data_bytes_max > 0 && m->data_bytes > m->data_bytes_max / 100 * MEMORY_FULL_PERCENT;
}

/* Deleting objects gains about the size of the state, so it cannot make up for a small store's floor. */
static const char *remedy_for_refusal(const struct health_probe *f)
{
    bool is_over_quota = false, is_over_budget = false, is_large = false;
    for (const struct member_state *m = f->masters.list; m < f->masters.list + f->masters.count; m++) {
        is_over_quota |= m->is_over_quota;
        is_over_budget |= lacks_memory(m);
        is_large |= state_mib(m) >= SPARE_MIB;
    }

    if (f->write.code != ERR_NO_SPACE)
        return "check that the masters reach each other on port 2380";
    if (is_over_quota)
        return "delete objects, or raise the store's --quota-bytes on every master; writes then resume";
    if (is_over_budget && strstr(f->write.message, "memory budget") != NULL)
        return "delete objects, or give the masters more memory; writes then resume";
    return is_large ? "free disk space on a majority of the masters, or delete objects; writes then resume"
                    : "free disk space on a majority of the masters; writes then resume";
}

static void judge_master(const struct health_probe *f, size_t at, bool quorum, const struct verdict *v)
{
    const struct member_state *m = &f->masters.list[at];
    if (!m->responds && json_bool_at(health_probe_report(f, m), "diskFull", false))
        stopped_by_disk(m->name, v);
    if (!m->responds && quorum)
        report(v, mem_printf("the master %s (%s) does not respond", m->name, m->address), remedy_for_silent(f, m));
    if (m->responds && m->lag > BEHIND_MAX)
        report(v, mem_printf("the master %s is %" PRIu64 " entries behind", m->name, m->lag),
               mem_strdup("it should catch up automatically; otherwise its disk or network is too slow"));
    if (f->alarms[at].no_space)
        report(v,
               mem_printf("the disk of the master %s is nearly full: %" PRIu64 " MiB are free", m->name,
                          m->disk_free_bytes >> 20),
               remedy_for_disk(m));
    if (lacks_memory(m))
        report(v,
               mem_printf("the store of the master %s is short of memory: the objects take %" PRIu64
                          " MiB, and writes are refused above %" PRIu64 " MiB",
                          m->name, m->data_bytes >> 20, m->data_bytes_max >> 20),
               mem_printf("delete objects\n"
                          "or add memory to %s or raise its store's --memory-bytes, and restart that master",
                          m->name));
    if (f->alarms[at].corrupt)
        report(v, mem_printf("the state of the master %s is damaged, and it serves no clients", m->name),
               mem_printf("on %s: keelson stop master && keelson start master\n"
                          "if this happens again, test that host's memory and replace the master",
                          m->name));
}

static void judge_delays(const struct health_probe *f, size_t at, const struct verdict *v)
{
    const struct member_state *list = f->masters.list;

    if (f->delays[at].sync_ms >= SLOW_SYNC_MS)
        report(v,
               mem_printf("the disk of the master %s is slow: a sync takes %" PRIu64 " ms", list[at].name,
                          f->delays[at].sync_ms),
               mem_strdup("stop other work on that disk, or move the store to a faster one"));

    for (size_t other = at + 1; other < f->masters.count; other++) {
        const uint64_t ms = MAX(f->delays[at].round_trip_ms[other], f->delays[other].round_trip_ms[at]);
        if (ms >= SLOW_ROUND_TRIP_MS)
            report(v,
                   mem_printf("the link between the masters %s and %s is slow: a round trip takes %" PRIu64 " ms",
                              list[at].name, list[other].name, ms),
                   mem_strdup("check that network for congestion, and both hosts for a lack of CPU time"));
    }
}

void verdict_on_delays(const struct health_probe *f, const struct verdict *v)
{
    for (size_t i = 0; i < f->masters.count; i++)
        judge_delays(f, i, v);
}

/* Returns false if the store cannot accept writes for lack of members. */
static bool judge_store(const struct health_probe *f, const struct verdict *v)
{
    const struct votes n = votes_of(&f->masters);
    const bool quorum = n.responding >= n.needed;
    if (f->store.code != 0) {
        if (f->disk_is_full)
            stopped_by_disk(f->host, v);
        report(v, mem_strdup(f->store.message),
               mem_printf("on %s: keelson %s", f->host, f->is_local ? "start MEMBER" : "doctor"));
        return false;
    }
    if (!quorum)
        lost_quorum(f, n, v);
    for (size_t i = 0; i < f->masters.count; i++)
        judge_master(f, i, quorum, v);
    const char *needed = member_needed(&f->masters);
    if (needed != NULL)
        report(v, mem_printf("writes are blocked until %s is back: only that master has the latest entries", needed),
               mem_printf("once it is up, on %s: keelson doctor", needed));
    else if (quorum && f->write.code != 0)
        report(v, mem_printf("the store refuses writes: %s", f->write.message), mem_strdup(remedy_for_refusal(f)));
    return quorum && needed == NULL;
}

/* --- the masters' other processes --- */

static void judge_processes(const char *name, const struct master_check *check, const struct verdict *v)
{
    if (check->api.code != 0)
        report(v, mem_printf("the API server of the master %s does not respond: %s", name, check->api.message),
               mem_printf("on %s: keelson doctor", name));
    if (check->ready.code != 0)
        report(v, mem_printf("the API server of the master %s is not ready: %s", name, check->ready.message),
               mem_printf("on %s: keelson logs apiserver", name));
    if (check->hung != NULL)
        report(v, mem_printf("the process %s of the master %s does not respond", check->hung, name),
               mem_printf("on %s: keelson logs %s\ncheck that host's disk, and restart the process if it still hangs",
                          name, check->hung));
    if (check->misses_pods)
        report(v, mem_printf("the master %s reaches no pods, so its calls of webhooks and aggregated APIs fail", name),
               mem_strdup("make it a Ready Node with kubeadm join, or give it routes to the pods: " AFTER_THE_MOVE));
}

static void judge_host(const char *name, const struct master_check *check, const struct verdict *v)
{
    if (check->is_unsteady)
        report(v, mem_printf("some responses of the master %s are late", name),
               mem_strdup("check its network for packet loss, and the host for a lack of CPU time"));
    if (check->absent != NULL)
        report(v, mem_printf("the process %s of the master %s cannot be reached", check->absent, name),
               mem_strdup("keelson status there shows whether it runs"));
    if (llabs(check->ahead_s) > CLOCKS_APART_S)
        report(v,
               mem_printf("the clock of the master %s is %lld minutes %s this host's", name,
                          (llabs(check->ahead_s) + 30) / 60, check->ahead_s > 0 ? "ahead of" : "behind"),
               mem_strdup("set the clocks of all masters (timedatectl set-ntp true)"));
}

void verdict_on_hosts(const struct health_probe *f, const struct verdict *v)
{
    for (size_t i = 0; i < f->masters.count; i++)
        judge_host(f->masters.list[i].name, &f->checks[i], v);
}

/* --- objects in the API --- */

static char *remedy_for_node(const struct health_probe *f, const struct json *node)
{
    const struct slice name = json_string_at(node, "metadata.name");
    if (f->is_local)
        return mem_printf("if it is stopped, on %s: keelson start %.*s\n" REMEDY_HEAL, f->host, SLICE_ARGS(name));
    return mem_printf("once it is up, on %.*s: %s\n"
                      "if %.*s is permanently lost, on %s: kubectl delete node %.*s",
                      SLICE_ARGS(name), node_has_kubelet(node) ? "journalctl -u kubelet" : "keelson doctor",
                      SLICE_ARGS(name), f->masters.count > 0 ? f->host : "a master", SLICE_ARGS(name));
}

void verdict_on_nodes(const struct health_probe *f, const struct verdict *v)
{
    struct json_iterator i = json_iterate(f->nodes);
    unsigned count = 0;
    while (json_next(&i)) {
        const struct slice name = json_string_at(i.value, "metadata.name");
        if (node_is_ready(i.value) || ++count > NODES_NAMED_MAX)
            continue;
        report(v,
               mem_printf("the node %.*s is not Ready: %.*s", SLICE_ARGS(name),
                          SLICE_ARGS(json_string_at(condition_of(i.value, "Ready"), "message"))),
               remedy_for_node(f, i.value));
    }
    if (count > NODES_NAMED_MAX)
        report(v, mem_printf("%u more nodes are not Ready", count - NODES_NAMED_MAX),
               mem_strdup("kubectl get nodes lists them"));
}

static const struct {
    const char *type, *effect, *remedy;
} pressures[] = {
    {"DiskPressure", "takes no new pods", "free disk space there"},
    {"MemoryPressure", "takes no new pods without requests", "free memory there"},
    {"PIDPressure", "takes no new pods", "end processes there"},
    {"NetworkUnavailable", "takes no new pods", "repair its pod network"},
};

void verdict_on_pressure(const struct health_probe *f, const struct verdict *v)
{
    unsigned count = 0;
    for (struct json_iterator i = json_iterate(f->nodes); json_next(&i);)
        for (size_t p = 0; p < ARRAY_LEN(pressures) && node_is_ready(i.value); p++) {
            const struct json *condition = condition_of(i.value, pressures[p].type);
            if (slice_is(json_string_at(condition, "status"), "True") && ++count <= NODES_NAMED_MAX)
                report(v,
                       mem_printf("the node %.*s has %s, and %s", SLICE_ARGS(json_string_at(i.value, "metadata.name")),
                                  pressures[p].type, pressures[p].effect),
                       mem_strdup(pressures[p].remedy));
        }

    if (count > NODES_NAMED_MAX)
        report(v, mem_printf("the nodes have %u more such conditions", count - NODES_NAMED_MAX),
               mem_strdup("kubectl describe nodes shows them"));
}

/* Returns true if it reports a problem. */
static bool judge_certificate(const char *host, const struct json *certificate, int64_t now_s, const struct verdict *v)
{
    char until[TIME_TEXT_MAX];
    if (certificate == NULL || now_s < json_int_at(certificate, "late", INT64_MAX))
        return false;
    const int64_t until_s = MIN(MAX(json_int_at(certificate, "until", 0), (int64_t)0), INT64_MAX / 1000000);
    const struct slice file = json_string_at(certificate, "file");
    time_format(until_s * 1000000, 0, until);
    report(
        v,
        mem_printf("the certificate %.*s of %s %s %s", SLICE_ARGS(file), host,
                   until_s <= now_s ? "expired at" : "has not been renewed, and expires at", until),
        json_bool_at(certificate, "ca", false)
            ? mem_strdup("on a master: keelson pki rotate-ca")
            : mem_printf("keelson logs keeper there shows why\nto retry now, on %s: " REMEDY_RESTART_SUPERVISOR, host));
    return true;
}

static bool judge_newest(const char *host, const struct json *newest, int64_t now_s, const struct verdict *v)
{
    char since[TIME_TEXT_MAX];
    const struct validity validity = {.since_s = MIN(json_int_at(newest, "since", 0), INT64_MAX / 1000000)};
    if (!validity_is_future(&validity, now_s))
        return false;
    time_format(validity.since_s * 1000000, 0, since);
    report(v,
           mem_printf("the certificate %.*s of %s is not valid yet: it was issued at %s",
                      SLICE_ARGS(json_string_at(newest, "file")), host, since),
           mem_strdup("set the clocks of all hosts (timedatectl set-ntp true); the supervisor then replaces it"));
    return true;
}

static void judge_task(const char *host, struct slice task, struct slice cause, const char *age,
                       const struct verdict *v)
{
    report(v,
           mem_printf("the supervisor of %s fails at its task %.*s%s: %.*s", host, SLICE_ARGS(task), age,
                      SLICE_ARGS(cause)),
           mem_printf("remove the cause; the supervisor retries within a minute after a run has ended\n"
                      "to retry now, on %s: " REMEDY_RESTART_SUPERVISOR,
                      host));
}

void verdict_on_late_tasks(const char *host, const struct json *host_report, int64_t now_s, const struct verdict *v)
{
    for (struct json_iterator i = json_iterate(json_get(host_report, "unfinished")); json_next(&i);) {
        int64_t since_s = now_s;
        (void)json_int(i.value, &since_s); /* otherwise the age is 0 */
        since_s = MIN(MAX(since_s, (int64_t)0), now_s);
        const struct slice cause = json_string(json_get_slice(json_get(host_report, "failures"), i.key));
        SCOPED_TEXT char *age = mem_printf(", whose oldest unfinished work is %" PRId64 " s old", now_s - since_s);
        judge_task(host, i.key, cause, age, v);
    }
}

void verdict_on_report(const char *host, const struct json *host_report, int64_t now_s, const struct verdict *v)
{
    verdict_on_late_tasks(host, host_report, now_s, v);
    struct json_iterator i = json_iterate(json_get(host_report, "failures"));
    while (json_next(&i))
        if (json_get_slice(json_get(host_report, "unfinished"), i.key) == NULL)
            judge_task(host, i.key, json_string(i.value), "", v);
    for (i = json_iterate(json_at(host_report, "manifests.problems")); json_next(&i);)
        report(v, mem_printf("a manifest of %s is not applied: %.*s", host, SLICE_ARGS(json_string(i.value))),
               mem_strdup(
                   "correct the file or the cause; the other manifests are applied, but nothing is pruned meanwhile"));
    (void)judge_certificate(host, json_get(host_report, "certificate"), now_s, v);
    (void)judge_newest(host, json_get(host_report, "newest"), now_s, v);
}

const struct json *health_probe_report(const struct health_probe *f, const struct member_state *m)
{
    struct json *host_report;
    char key[17];
    (void)snprintf(key, sizeof key, "%016" PRIx64, m->id);
    const struct slice text = json_string(json_get(f->reports, key));
    return text.size > 0 && json_parse(f->d, text, &host_report, NULL) == 0 ? host_report : NULL;
}

const struct json *health_probe_node_report(const struct health_probe *f, const struct json *node)
{
    struct json *node_report;
    const struct slice text = json_string(json_get(json_at(node, "metadata.annotations"), REPORT_ANNOTATION));
    return text.size > 0 && json_parse(f->d, text, &node_report, NULL) == 0 ? node_report : NULL;
}

static void judge_reports(const struct health_probe *f, const struct verdict *v)
{
    for (const struct member_state *m = f->masters.list; m < f->masters.list + f->masters.count; m++)
        if (m->responds && strcmp(m->name, f->host) != 0)
            verdict_on_report(m->name, health_probe_report(f, m), f->now_s, v);
}

static bool is_master(const struct health_probe *f, struct slice name)
{
    for (size_t i = 0; i < f->masters.count; i++)
        if (slice_is(name, f->masters.list[i].name))
            return true;
    return false;
}

/* A node without the label may run an older release, which does not update its report. */
static void judge_node_reports(const struct health_probe *f, const struct verdict *v)
{
    unsigned count = 0;
    for (struct json_iterator i = json_iterate(f->nodes); count < NODES_NAMED_MAX && json_next(&i);) {
        const struct slice name = json_string_at(i.value, "metadata.name");
        if (json_get(json_at(i.value, "metadata.labels"), IDENTITIES_LABEL) == NULL || !node_is_ready(i.value) ||
            is_master(f, name))
            continue;
        const struct json *node_report = health_probe_node_report(f, i.value);
        count += judge_certificate(name.data, json_get(node_report, "certificate"), f->now_s, v) ||
                 judge_newest(name.data, json_get(node_report, "newest"), f->now_s, v);
    }
}

static void judge_backups(const struct health_probe *f, const struct verdict *v)
{
    const struct slice taken = json_string(json_get(f->backups, "taken"));
    int64_t taken_us;
    const bool any = time_parse(taken, &taken_us) == 0;
    const int64_t due_s = any ? taken_us / 1000000 + f->backup_s : f->created_s;
    if (f->backup_s != 0 && any && time_is_future(taken_us / 1000000, f->now_s))
        report(v, mem_printf("the time of the last backup is in the future: %.*s", SLICE_ARGS(taken)),
               mem_strdup("set the clocks of all masters (timedatectl set-ntp true); a new backup follows"));
    if (f->backup_s == 0 || due_s == 0 || f->now_s < due_s + BACKUP_GRACE_S)
        return;
    report(v,
           any ? mem_printf("a backup is overdue: the last one was taken at %.*s", SLICE_ARGS(taken))
               : mem_strdup("no backup has been taken yet"),
           mem_printf("keelson logs keeper on the masters shows why\nto retry now, on %s: " REMEDY_RESTART_SUPERVISOR,
                      f->host));
}

static void judge_rotation(const struct health_probe *f, const struct verdict *v)
{
    if (f->rotation == NULL)
        return;
    if (json_get(f->rotation, "since") == NULL)
        report(v, mem_strdup("a CA rotation is in progress or was interrupted: not every host has new certificates"),
               mem_printf("on %s: keelson pki rotate-ca", f->host));
    else
        report(v, mem_strdup("a CA rotation is in progress: the old CAs are still trusted"),
               mem_printf("on %s: keelson pki rotate-ca\n"
                          "once all users have new kubeconfigs, on %s: keelson pki rotate-ca --finish",
                          f->host, f->host));
}

static bool has_leader(const struct members_state *s)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->list[i].leads)
            return true;
    return false;
}

void verdict_on_work(const struct health_probe *f, const struct verdict *v)
{
    for (const struct member_state *m = f->masters.list; m < f->masters.list + f->masters.count; m++)
        if (m->is_lossy)
            report(v, mem_printf("the network of the master %s loses packets", m->name),
                   mem_printf("check the cable, the interface and the switch port of %s", m->name));
        else if (m->is_stuck)
            report(v, mem_printf("the store of the master %s responds, but makes no progress", m->name),
                   mem_printf("check the disk and the network of %s, or wait if it receives a snapshot", m->name));
        else if (m->is_leaderless && has_leader(&f->masters))
            report(v, mem_printf("the store of the master %s is cut off from the leader", m->name),
                   mem_strdup("check that the masters reach each other on port 2380"));

    encryption_judge(f, v);
    pod_starts_judge(f, v);
}

/* The leader itself may be out of reach only for this command. */
static bool knows_leader(const struct members_state *s)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->list[i].responds && !s->list[i].is_leaderless)
            return true;
    return false;
}

void verdict_on_local(const struct health_probe *f, const struct verdict *v)
{
    if (!verdict_has_quorum(&f->masters))
        report(v, mem_strdup("the store has no quorum and accepts no writes: too few masters respond"),
               mem_strdup("keelson start MEMBER starts a stopped master"));
    else if (!knows_leader(&f->masters))
        report(v, mem_strdup("the store has no leader and accepts no writes"),
               mem_strdup("check that the masters reach each other; keelson chaos heal ends a partition"));

    verdict_on_work(f, v);
}

void verdict_give(const struct health_probe *f, const struct verdict *v)
{
    const bool store_works = judge_store(f, v);
    verdict_on_work(f, v);
    for (size_t i = 0; i < f->masters.count && (store_works || f->api.code == 0); i++)
        judge_processes(f->masters.list[i].name, &f->checks[i], v);
    if (f->address.code != 0 && store_works)
        report(v, mem_printf("no master responds at the virtual address: %s", f->address.message),
               mem_printf("a master takes it only while its API server is ready\non %s: keelson logs keeper", f->host));
    if (f->api.code != 0) {
        if (store_works) /* otherwise it is only a consequence */
            report(v, mem_printf("the API does not respond: %s", f->api.message),
                   mem_printf("on %s: keelson logs apiserver", f->host));
        return;
    }
    verdict_on_nodes(f, v);
    duplicates_judge(f, v);
    judge_reports(f, v);
    judge_node_reports(f, v);
    judge_backups(f, v);
    judge_rotation(f, v);
}
