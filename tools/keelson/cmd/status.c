/* keelson status: prints this machine's processes and the cluster's state, as text or JSON. On an installed master it
 * also judges the whole cluster (health/verdict.h). */
#include "common/base.h"
#include "tools/keelson/backup/archive.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/health/injected.h"
#include "tools/keelson/health/removed_early.h"
#include "tools/keelson/health/slow_responses.h"
#include "tools/keelson/health/report.h"
#include "tools/keelson/health/verdict.h"
#include "tools/keelson/doctor/doctor.h"

#include <stdio.h>
#include <time.h>

#include "common/env/clock.h"
#include "common/process/flags.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/cmd/commands.h"
#include "common/mem.h"
#include "common/process/version.h"
#include "tools/keelson/state/unfinished.h"
#include "tools/keelson/upgrade/trial.h"
#include "common/plural.h"

#define REQUEST_MS 3000
#define CONTROLLERS_LEASE "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager"
#define SCHEDULER_LEASE "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler"

static const char *const states[] = {"stopped", "running", "DIED"};

struct row { /* a process */
    const struct member *member;
    const char *name;
    enum process_state state;
    int pid;
    unsigned restarts;
};

static size_t look(const struct cluster *c, struct row *rows)
{
    size_t n = 0;
    for (struct process_iterator i = plan_iterate(c, NULL); plan_next(&i);) {
        struct row *r = &rows[n++];
        *r = (struct row){.member = i.member, .name = i.name};
        r->state = process_state(c, r->member, r->name, &r->pid);
        r->restarts = restarts_of(c, r->member, r->name);
    }
    return n;
}

/* What is known of the cluster beyond this machine's processes. */
struct responses {
    struct api *api; /* NULL: the API does not respond (see `facts`), or this host is not a master */
    struct health_probe facts;
    struct json *problems; /* objects with "problem" and "remedy" */
    bool judges_all;       /* this host judges the whole cluster */
};

static void add_problem(void *arg, const char *remedy, const char *problem)
{
    struct responses *all = arg;
    struct json *one = json_new_object(all->facts.d);
    json_set_str(all->facts.d, one, "problem", problem);
    json_set_str(all->facts.d, one, "remedy", remedy);
    json_append(all->problems, one);
}

static void add_unfinished(void *arg, const char *arguments)
{
    SCOPED_TEXT char *remedy = mem_printf("on %s: keelson %s", ((struct responses *)arg)->facts.host, arguments);
    SCOPED_TEXT char *problem = mem_printf("keelson %.*s is still running on this host, or has not finished",
                                           (int)strcspn(arguments, " "), arguments);
    add_problem(arg, remedy, problem);
}

static void add_died(struct responses *all, const struct row *r)
{
    SCOPED_TEXT char *remedy = mem_printf("on %s: keelson logs %s", all->facts.host, r->name);
    SCOPED_TEXT char *problem = mem_printf("%s of %s has exited unexpectedly", r->name, all->facts.host);
    add_problem(all, remedy, problem);
}

static void ask_cluster(const struct cluster *c, struct responses *all)
{
    const struct verdict v = {add_problem, all};
    *all = (struct responses){.api = cluster_has_master(c) ? cluster_api(c, "admin", NULL, REQUEST_MS, NULL) : NULL};
    health_probe_collect(c, all->api, &all->facts);
    if (all->facts.api.code != 0) {
        api_close(all->api);
        all->api = NULL;
    }
    all->problems = json_new_array(all->facts.d);
    (void)injected_report(c, add_problem, all); /* first, because it explains the others */
    all->judges_all = c->installed && cluster_has_store(c);
    if (!all->judges_all) {
        (c->installed ? verdict_on_work : verdict_on_local)(&all->facts, &v);
        verdict_on_late_tasks(c->installed ? c->host.name : "this machine", report_make(c, all->facts.d), time(NULL),
                              &v);
        return;
    }
    struct buf arguments = {0};
    if (unfinished_read(c, &arguments))
        add_unfinished(all, arguments.data);
    buf_release(&arguments);
    unfinished_changes(c, add_unfinished, all);
    verdict_give(&all->facts, &v);
    verdict_on_report(c->host.name, report_make(c, all->facts.d), all->facts.now_s, &v);
}

static void responses_release(struct responses *all)
{
    api_close(all->api);
    health_probe_release(&all->facts);
}

/* --- the leaders of a local cluster; "": unknown --- */

static const char *store_leader(const struct cluster *c, const struct members_state *s)
{
    for (const struct member *master = c->members; master < c->members + c->masters; master++) {
        char address[80];
        plan_store_address(master, address, sizeof address);
        for (const struct member_state *m = s->list; m < s->list + s->count; m++)
            if (m->leads && strcmp(m->address, address) == 0)
                return master->name;
    }
    return "";
}

static const char *lease_holder(const struct responses *all, const char *path)
{
    struct json *lease = NULL;
    if (all->api != NULL)
        (void)api_get(all->api, path, all->facts.d, &lease, &(struct err){0}); /* an error names no holder */

    const struct slice holder = json_string_at(lease, "spec.holderIdentity");
    return holder.size > 0 ? holder.data : "";
}

/* --- as JSON --- */

struct listing {
    struct json_doc *d;
    struct json *list;
};

static struct json *add(struct listing *l)
{
    struct json *made = json_new_object(l->d);
    json_append(l->list, made);
    return made;
}

static struct listing list_in(struct json_doc *d, struct json *all, const char *name)
{
    struct json *list = json_new_array(d);
    json_set_slice(d, all, slice_str(name), list);
    return (struct listing){d, list};
}

static void add_certificate(void *arg, const char *file, int64_t until_s)
{
    struct listing *l = arg;
    struct json *made = add(l);
    char until[TIME_TEXT_MAX];
    time_format(until_s * 1000000, 0, until);
    json_set_str(l->d, made, "name", file);
    json_set_str(l->d, made, "until", until);
    json_set_int(l->d, made, "daysLeft", MAX(until_s - (int64_t)time(NULL), (int64_t)0) / 86400);
}

static void add_masters(const struct health_probe *f, struct json_doc *d, struct json *all)
{
    const struct members_state *s = &f->masters;
    struct listing l = list_in(d, all, "masters");
    if (f->store.code != 0) {
        json_set_str(d, all, "problem", f->store.message);
        return;
    }
    json_set_int(d, all, "term", (int64_t)s->term);
    if (member_needed(s) != NULL)
        json_set_str(d, all, "needed", member_needed(s));
    for (size_t i = 0; i < s->count; i++) {
        struct json *made = add(&l);
        json_set_str(d, made, "name", s->list[i].name);
        json_set_str(d, made, "address", s->list[i].address);
        json_set_str(d, made, "role", member_role(&s->list[i]));
        json_set_int(d, made, "behind", (int64_t)s->list[i].lag);
        json_set_int(d, made, "diskFreeBytes", (int64_t)s->list[i].disk_free_bytes);
    }
}

static void add_leaders(const struct cluster *c, const struct responses *api, struct json_doc *d, struct json *all)
{
    struct json *made = json_ensure_object(d, all, "leaders");
    json_set_str(d, made, "store", store_leader(c, &api->facts.masters));
    json_set_str(d, made, "controllers", lease_holder(api, CONTROLLERS_LEASE));
    json_set_str(d, made, "scheduler", lease_holder(api, SCHEDULER_LEASE));
}

static void print_json(const struct cluster *c, const struct row *rows, size_t count, const struct responses *api)
{
    char endpoint[80];
    struct json_doc *d = api->facts.d;
    struct json *all = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    plan_endpoint(c, endpoint, sizeof endpoint);
    json_set_str(d, all, "host", c->host.name);
    json_set_str(d, all, "folder", c->directory);
    json_set_str(d, all, "endpoint", endpoint);
    json_set_str(d, all, "version", keelson_version);
    json_set_str(d, all, "commit", keelson_commit);
    if (c->host.trial)
        json_set_bool(d, all, "trial", true);
    struct listing processes = list_in(d, all, "processes");
    for (size_t i = 0; i < count; i++) {
        struct json *made = add(&processes);
        json_set_str(d, made, "member", rows[i].member->name);
        json_set_str(d, made, "address", rows[i].member->address);
        json_set_str(d, made, "process", rows[i].name);
        json_set_str(d, made, "state", rows[i].state == PROCESS_DIED ? "died" : states[rows[i].state]);
        if (rows[i].state == PROCESS_RUNNING)
            json_set_int(d, made, "pid", rows[i].pid);
        json_set_int(d, made, "restarts", rows[i].restarts);
    }
    if (api->judges_all || json_size(api->problems) > 0)
        json_set(d, all, "problems", api->problems);
    if (api->judges_all)
        add_masters(&api->facts, d, all);
    if (c->installed && cluster_has_master(c)) {
        struct listing nodes = list_in(d, all, "nodes");
        struct json_iterator i = json_iterate(api->facts.nodes);
        while (json_next(&i)) {
            struct json *made = add(&nodes);
            json_set_string(d, made, "name", json_string_at(i.value, "metadata.name"));
            json_set_bool(d, made, "ready", node_is_ready(i.value));
        }
    } else if (!c->installed) {
        add_leaders(c, api, d, all);
    }
    if (cluster_has_master(c) && api->api == NULL)
        json_set_str(d, all, "apiProblem", api->facts.api.message);
    json_set(d, all, "removedEarly", removed_early_collect(c, &api->facts));
    json_set(d, all, "slow", slow_responses_collect(c, &api->facts));
    struct listing certificates = list_in(d, all, "certificates");
    certificates_each(c, add_certificate, &certificates);
    json_print_pretty(all, &text);
    (void)printf("%s\n", text.data);
}

/* --- as text --- */

static const char *named(const char *name) { return name[0] == '\0' ? "an unknown member" : name; }

static void print_leaders(const struct cluster *c, const struct responses *api)
{
    const char *store = store_leader(c, &api->facts.masters);
    if (store[0] == '\0') {
        (void)printf("the store has no leader\n");
        return;
    }
    (void)printf("the store is led by %s, controllers by %s, scheduler by %s\n", store,
                 named(lease_holder(api, CONTROLLERS_LEASE)), named(lease_holder(api, SCHEDULER_LEASE)));
}

static void print_nodes(const struct json *nodes)
{
    struct json_iterator i = json_iterate(nodes);
    for (bool first = true; json_next(&i); first = false) {
        if (first)
            (void)printf("%-20s %s\n", "NODE", "STATE");
        (void)printf("%-20.*s %s\n", SLICE_ARGS(json_string_at(i.value, "metadata.name")),
                     node_is_ready(i.value) ? "Ready" : "NOT Ready");
    }
}

static void print_verdict(const struct json *problems, bool has_pressure)
{
    struct json_iterator i = json_iterate(problems);
    while (json_next(&i)) {
        (void)printf("PROBLEM: %s\n", json_string_at(i.value, "problem").data);
        remedy_print(json_string_at(i.value, "remedy").data);
    }
    if (json_size(problems) == 0)
        (void)puts(has_pressure ? "the control plane is healthy" : "the cluster is healthy");
}

static void print_text(const struct cluster *c, const struct row *rows, size_t count, bool died,
                       const struct responses *api)
{
    char endpoint[80], place[600];
    struct buf idle = {0};
    plan_endpoint(c, endpoint, sizeof endpoint);
    if (c->installed)
        (void)printf("%s, %s of a cluster, in %s\n", c->host.name,
                     c->host.witness          ? "a witness"
                     : !cluster_has_master(c) ? "a node"
                     : c->nodes == 0          ? "a master"
                                              : "a master that runs pods",
                     c->directory);
    else
        (void)printf("cluster %s, https://%s, %u master%s, %u %snode%s\n", c->directory, endpoint, c->masters,
                     plural_s(c->masters), c->nodes, plan_simulates_nodes(c) ? "simulated " : "", plural_s(c->nodes));
    size_t width = 16;
    for (size_t i = 0; i < count; i++)
        width = MAX(width, strlen(rows[i].member->address)); /* IPv6 addresses are longer */
    (void)printf("%-12s %-*s %-12s %-8s %-8s %s\n", "MEMBER", (int)width, "ADDRESS", "PROCESS", "STATE", "PID",
                 "RESTARTS");
    for (size_t i = 0; i < count; i++) {
        const struct row *r = &rows[i];
        char number[16] = "-";
        if (r->state == PROCESS_RUNNING)
            (void)snprintf(number, sizeof number, "%d", r->pid);
        (void)printf("%-12s %-*s %-12s %-8s %-8s %u\n", r->member->name, (int)width, r->member->address, r->name,
                     states[r->state], number, r->restarts);
    }
    if (api->facts.masters.count > 0)
        members_print(&api->facts.masters);
    if (c->installed)
        print_nodes(api->facts.nodes);
    else
        print_leaders(c, api);
    if (cluster_has_master(c) && api->api == NULL)
        (void)printf("the API does not respond, so nodes, backups and idle objects are unknown: %s\n",
                     api->facts.api.message);
    if (c->installed && api->api != NULL)
        backup_describe(c, api->facts.backups, &api->facts.masters, &idle);
    (void)archive_describe(c, "  ", &idle); /* its gaps are in the text */
    certificates_print(c, &idle);
    if (idle.size > 0)
        (void)printf("%s", idle.data);
    buf_release(&idle);
    if (died)
        (void)printf("a process has died: %s has its last log lines; %skeelson start MEMBER restarts it\n",
                     c->host.units ? "keelson logs PROCESS" : log_location(c, place, sizeof place),
                     c->host.units ||
                             process_state(c, &c->members[c->member_count - 1], "keeper", NULL) == PROCESS_RUNNING
                         ? "it restarts automatically after a delay, or "
                         : "");
    (void)printf("this is keelson %s (commit %s)\n", keelson_version, keelson_commit);
    trial_print(c);
    kubelets_warn_of_expiry(c);
    removed_early_print(c, &api->facts);
    slow_responses_print(c, &api->facts);
    const bool has_pressure = pressure_print(&api->facts);
    if (api->judges_all || json_size(api->problems) > 0)
        print_verdict(api->problems, has_pressure);
}

int keelson_status(struct keelson_args a)
{
    const char *directory = cluster_directory_to_read(), *output = "";
    const struct flag flags[] = {
        {.name = "output",
         .letter = 'o',
         .type = FLAG_TEXT,
         .target = &output,
         .help = "output format: json; default: text"},
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "directory of the cluster"},
        {0},
    };
    struct cluster c = {0};
    struct row rows[KEELSON_MEMBERS_MAX * KEELSON_PROCESSES_MAX];
    bool died = false;
    int rv = cluster_open(a, flags, KEELSON_STATUS_USAGE, &directory, &c, NULL);
    if (rv >= 0)
        return rv;
    const bool json = strcmp(output, "json") == 0;
    if (!json && output[0] != '\0')
        return complain_usage(KEELSON_STATUS_USAGE);
    const size_t count = look(&c, rows);
    for (size_t i = 0; i < count; i++)
        died |= rows[i].state == PROCESS_DIED;
    struct responses api;
    ask_cluster(&c, &api);
    for (size_t i = 0; api.judges_all && i < count; i++)
        if (rows[i].state == PROCESS_DIED)
            add_died(&api, &rows[i]);
    if (json)
        print_json(&c, rows, count, &api);
    else
        print_text(&c, rows, count, died, &api);
    const bool healthy = !died && json_size(api.problems) == 0;
    responses_release(&api);
    return healthy ? 0 : 3;
}
