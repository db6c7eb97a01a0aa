/* Prints each problem of this machine and its cluster with a remedy. The table `checks` has one
 * function per check, which prints nothing if it finds no problem. */
#include "common/base.h"
#include "tools/keelson/balancer/address.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/doctor/doctor.h"
#include "tools/keelson/install/network_parts.h"
#include "tools/keelson/health/injected.h"
#include "tools/keelson/health/report.h"
#include "tools/keelson/health/verdict.h"
#include "tools/keelson/pki/serving_certificates.h"
#include "tools/keelson/settings/settings.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/timex.h>
#include <time.h>
#include <unistd.h>

#include "common/carried.h"
#include "common/kube/path.h"
#include "common/kube/version.h"
#include "common/mem.h"
#include "tools/keelson/process/distribution.h"
#include "tools/keelson/backup/archive.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/cluster/keelson_host.h"
#include "tools/keelson/install/kubelets.h"
#include "tools/keelson/health/removed_early.h"
#include "tools/keelson/health/slow_responses.h"
#include "tools/keelson/upgrade/trial.h"
#include "common/plural.h"

#define REQUEST_MS 5000
#define SYNCS 20
#define SYNC_MS_MAX 20.0 /* every write waits for a sync on a majority of the masters */
#define UNREACHED "webhooks, aggregated API servers and proxied requests may fail on this master"
#define RESTARTS_NOTED 5
#define NAMED_MAX 5 /* problems of one kind that are listed individually */

void remedy_print(const char *remedy)
{
    for (struct slice rest = slice_str(remedy); rest.size > 0;) {
        const struct slice step = slice_cut(&rest, '\n');
        (void)printf("    %.*s\n", SLICE_ARGS(step));
    }
}

void doctor_report(struct doctor *d, const char *remedy, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vprintf(format, args);
    va_end(args);
    (void)putchar('\n');
    remedy_print(remedy);
    d->found++;
}

void doctor_note(const char *advice, const char *format, ...)
{
    va_list args;
    (void)printf("note: ");
    va_start(args, format);
    (void)vprintf(format, args);
    va_end(args);
    (void)printf("\n    %s\n", advice);
}

static void warn(void *has_warned, const char *remedy, const char *problem)
{
    (void)printf("warning: %s; %s\n", problem, remedy);
    *(bool *)has_warned = true;
}

bool pressure_print(const struct health_probe *f)
{
    bool has_warned = false;
    verdict_on_pressure(f, &(struct verdict){warn, &has_warned});
    return has_warned;
}

/* --- the machine --- */

static bool on_path(const char *program)
{
    const char *path = getenv("PATH");
    for (struct slice rest = slice_str(path == NULL ? "/usr/sbin:/usr/bin:/sbin:/bin" : path); rest.size > 0;) {
        struct slice directory = slice_cut(&rest, ':');
        SCOPED_TEXT char *file = mem_printf("%.*s/%s", SLICE_ARGS(directory), program);
        bool there = access(file, X_OK) == 0;
        if (there)
            return true;
    }
    return false;
}

static bool runs_containers(const struct doctor *d) { return d->c->nodes > 0 && !plan_simulates_nodes(d->c); }

static void programs(struct doctor *d)
{
    static const struct {
        const char *name, *package;
    } needed[] = {{"ip", "iproute2"}, {"crun", "crun"}, {"sysctl", "procps"}};
    char advice[INSTALL_ADVICE_MAX];
    for (size_t i = 0; runs_containers(d) && i < ARRAY_LEN(needed); i++)
        if (!on_path(needed[i].name))
            doctor_report(d, install_advice(needed[i].package, advice), "%s is missing, and nodes need it",
                          needed[i].name);
    if ((runs_containers(d) || plan_routes_only(d->c)) && strcmp(d->c->pod_network, "wireguard") == 0 && !on_path("wg"))
        doctor_report(d, install_advice("wireguard-tools", advice),
                      "wg is missing: this host cannot reach pods on other hosts");
    if (runs_containers(d) && strcmp(d->c->pod_network, "none") != 0 && access("/opt/cni/bin/bridge", X_OK) != 0 &&
        access("/usr/lib/cni/bridge", X_OK) != 0 && access(CARRIED_CNI_PLUGINS "/bridge", X_OK) != 0)
        doctor_report(d, install_advice("containernetworking-plugins", advice),
                      "the CNI plugins are missing from /opt/cni/bin and /usr/lib/cni: pods get no network");
}

/* Only a note, because the distribution's policy may allow all that this host does. */
static void selinux(UNUSED struct doctor *d)
{
    if (selinux_is_enforcing())
        doctor_note("ausearch -m avc -ts recent lists its denials; to allow them, run setenforce 0, and set "
                    "SELINUX=permissive in /etc/selinux/config",
                    "SELinux is enforcing: keelson has no policy and labels no container, so it may be denied access");
}

static void forwarding(struct doctor *d)
{
    SCOPED(buf_release) struct buf text = {0};
    if (runs_containers(d) && text_file_read("/proc/sys/net/ipv4/ip_forward", &text, NULL) == 0 && text.data[0] == '0')
        doctor_report(d, "run sysctl -w net.ipv4.ip_forward=1, and add the setting to /etc/sysctl.d/keelson.conf",
                      "IPv4 forwarding is off: pods cannot reach other hosts");
    buf_reset(&text);
    if (strchr(d->c->host.pod_cidr, ',') != NULL &&
        text_file_read("/proc/sys/net/ipv6/conf/all/forwarding", &text, NULL) == 0 && text.data[0] == '0')
        doctor_report(d,
                      "run sysctl -w net.ipv6.conf.all.forwarding=1, and add the setting to /etc/sysctl.d/keelson.conf",
                      "IPv6 forwarding is off: pods cannot reach other hosts over IPv6");
}

/* True if a container's memory limit covers swap. With cgroup v2 it always does since Linux 6.1. */
static bool accounts_swap(void)
{
    return access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0 ||
           access("/sys/fs/cgroup/memory/memory.memsw.limit_in_bytes", F_OK) == 0;
}

static void swap(struct doctor *d)
{
    SCOPED(buf_release) struct buf text = {0};
    (void)text_file_read("/proc/swaps", &text, NULL); /* absent without CONFIG_SWAP */
    struct slice devices = buf_slice(&text);
    (void)slice_cut(&devices, '\n'); /* the heading */
    const bool is_on = slice_trim(devices).size > 0;
    const struct slice first = slice_cut(&devices, ' ');
    if (is_on && runs_containers(d) && !accounts_swap())
        doctor_report(d, "boot with swapaccount=1; or swapoff -a, and remove it from /etc/fstab",
                      "swap is on (%.*s) and cgroups do not account for it: containers swap instead of being stopped "
                      "at their memory limit",
                      SLICE_ARGS(first));
    else if (is_on)
        doctor_note("encrypt it; or swapoff -a, and remove it from /etc/fstab",
                    "swap is on (%.*s): Secrets in memory can be written to it%s", SLICE_ARGS(first),
                    cluster_has_master(d->c) ? ", and a store that is paged out responds late and causes elections"
                                             : "");
}

static void space(struct doctor *d)
{
    struct statvfs fs;
    if (statvfs(d->c->directory, &fs) != 0 || fs.f_blocks == 0)
        return;
    const unsigned percent = (unsigned)(fs.f_bavail * 100 / fs.f_blocks);
    const uint64_t free_mb = (uint64_t)fs.f_bavail * fs.f_frsize >> 20;
    SCOPED_TEXT char *remedy =
        mem_printf("free disk space on %s, for example by deleting logs, unused images or old backups",
                   d->c->installed ? d->c->host.name : "this machine");
    if (percent < 10)
        doctor_report(d, remedy, "only %llu MiB are free on the disk of %s (%u %%)", (unsigned long long)free_mb,
                      d->c->directory, percent);
}

static int by_size(const void *a, const void *b)
{
    const double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static double now_ms(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t); /* cannot fail */
    return (double)t.tv_sec * 1e3 + (double)t.tv_nsec / 1e6;
}

static void syncs(struct doctor *d)
{
    static const char page[4096];
    double ms[SYNCS];
    size_t n = 0;
    char *path = mem_printf("%s/.doctor", d->c->directory);
    int fd = !cluster_has_master(d->c) ? -1 : open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    for (; fd >= 0 && n < SYNCS; n++) {
        const double began = now_ms();
        if (write(fd, page, sizeof page) != (ssize_t)sizeof page || fdatasync(fd) != 0)
            break;
        ms[n] = now_ms() - began;
    }
    if (fd >= 0) {
        (void)close(fd);
        (void)unlink(path);
    }
    mem_free(path);
    if (n < SYNCS)
        return;
    qsort(ms, SYNCS, sizeof ms[0], by_size);
    if (ms[SYNCS / 2] > SYNC_MS_MAX)
        doctor_report(d, "move the store to a dedicated or faster disk: every write to the cluster waits for it",
                      "the disk takes %.0f ms to sync 4 KiB", ms[SYNCS / 2]);
}

static void time_set(struct doctor *d)
{
    struct timex t = {.modes = 0};
    if (adjtimex(&t) == TIME_ERROR && (t.status & STA_UNSYNC) != 0)
        doctor_report(d, "run timedatectl set-ntp true, or chrony: certificates and Leases depend on the clock",
                      "the clock of this machine is not synchronized");
}

static void files(struct doctor *d)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_max < 65536)
        doctor_report(d, "raise the hard limit with LimitNOFILE= in the unit, or in /etc/security/limits.conf",
                      "the limit of open files is only %llu: every watch and every pod needs some",
                      (unsigned long long)limit.rlim_max);
}

/* --- this host's part of the cluster --- */

static void report_problem(void *arg, const char *remedy, const char *problem)
{
    doctor_report(arg, remedy, "%s", problem);
}

static const struct health_probe *facts_of(struct doctor *d)
{
    if (d->facts == NULL) {
        d->facts = NEW(struct health_probe);
        health_probe_collect(d->c, d->api, d->facts);
    }
    return d->facts;
}

/* All that needs the API fails then, and would hide the cause, which `cluster` reports. */
static bool lacks_quorum(struct doctor *d)
{
    return cluster_has_store(d->c) && facts_of(d)->store.code == 0 && !verdict_has_quorum(&facts_of(d)->masters);
}

static void certificates_and_tasks(struct doctor *d)
{
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    struct json *report = report_make(d->c, doc);
    if (json_size(json_get(report, "failures")) > 0 && lacks_quorum(d))
        json_set(doc, report, "failures", json_new_object(doc));

    verdict_on_report(d->c->installed ? d->c->host.name : "this machine", report, time(NULL),
                      &(struct verdict){report_problem, d});
}

/* For a running netproxy or ingress controller. */
static void proxy_readiness(struct doctor *d, const struct member *m, const char *name)
{
    const bool is_ingress = strcmp(name, "ingress") == 0;
    struct err err;
    if (!is_ingress && strcmp(name, "netproxy") != 0)
        return;
    const int status = is_ingress ? api_probe(api_open_plain(m->address, 10254, 0), "/readyz", NULL, &err)
                                  : netproxy_probe(m->address, 0, &err);
    if (status != 200 && !lacks_quorum(d))
        doctor_report(d, "it retries automatically; keelson logs PROCESS shows the cause",
                      "%s of %s is not ready, so %s: %s", name, plan_title(d->c, m),
                      is_ingress               ? "requests for Ingresses may fail there"
                      : plan_has_node(d->c, m) ? "Services and DNS may not work there"
                                               : UNREACHED,
                      err.message);
}

/* The state is read once, so a process that exits meanwhile is still reported. */
static void process(struct doctor *d, const struct member *m, const char *name)
{
    const enum process_state state = process_state(d->c, m, name, NULL);
    const unsigned restarts = restarts_of(d->c, m, name);
    SCOPED_TEXT char *remedy = mem_printf("keelson logs %s shows its last log lines\non %s: keelson start %s", name,
                                          d->c->installed ? d->c->host.name : "this machine", m->name);
    if (state == PROCESS_DIED)
        doctor_report(d, remedy, "%s of %s has exited unexpectedly", name, m->name);
    else if (state == PROCESS_STOPPED && d->c->installed)
        doctor_report(d, strchr(remedy, '\n') + 1, "%s of %s is stopped", name, m->name);
    else if (restarts >= RESTARTS_NOTED)
        doctor_note("keelson logs shows why it exited", "%s of %s has restarted %u time%s", name, m->name, restarts,
                    plural_s(restarts));
    if (state == PROCESS_RUNNING)
        proxy_readiness(d, m, name);
}

static void processes(struct doctor *d)
{
    for (struct process_iterator i = plan_iterate(d->c, NULL); plan_next(&i);)
        process(d, i.member, i.name);
}

static void report_injected(void *arg, const char *remedy, const char *problem)
{
    doctor_report(arg, remedy, "%s", problem);
}

static void injected_faults(struct doctor *d) { (void)injected_report(d->c, report_injected, d); }

static void master_routes(struct doctor *d)
{
    const struct member *m = &d->c->members[0];
    if (plan_routes_only(d->c) && process_state(d->c, m, "apiserver", NULL) == PROCESS_RUNNING &&
        process_state(d->c, m, "netproxy", NULL) == PROCESS_STOPPED)
        doctor_report(d, "keelson start master starts it", "netproxy is not running, so " UNREACHED);
}

static void virtual_address(struct doctor *d)
{
    struct err err;
    if (cluster_has_master(d->c) && d->c->virtual_address[0] != '\0' &&
        virtual_address_check(d->c->virtual_address, NULL, &err) != 0)
        doctor_report(d, "set a different virtualAddress in cluster.json on every master", "%s", err.message);
}

static void second_master(const struct members_state *s)
{
    unsigned voters = 0;
    for (size_t i = 0; i < s->count; i++)
        voters += !s->list[i].is_learner;
    if (voters == 2)
        doctor_note("join a third master or a witness: keelson token --master",
                    "the cluster has two masters and loses quorum if either fails");
}

static void no_master(struct doctor *d, const struct err *why)
{
    SCOPED_TEXT char *remedy = mem_printf("on a master: keelson doctor\n"
                                          "a node that has missed a CA rotation needs the next two steps too\n"
                                          "if the masters have been replaced or moved, on a master: keelson token\n"
                                          "if the masters have been replaced or moved, on %s: the printed command",
                                          d->c->host.name);
    doctor_report(d, remedy, "the API does not respond: %s", why->message);
}

/* A node asks only the API. */
static void cluster(struct doctor *d)
{
    const struct verdict v = {report_problem, d};
    const struct health_probe *f = facts_of(d);
    if (cluster_has_store(d->c))
        verdict_give(f, &v);
    else if (f->api.code == 0)
        verdict_on_nodes(f, &v);
    else
        no_master(d, &f->api);
    second_master(&f->masters);
    removed_early_print(d->c, f);
    slow_responses_print(d->c, f);
    d->has_pressure = pressure_print(f);
    if (f->api.code != 0) { /* the remaining checks would only time out */
        api_close(d->api);
        d->api = NULL;
    }
}

/* --- objects in the API --- */

static struct json *ask(struct doctor *d, struct json_doc *doc, const char *path)
{
    struct json *response = NULL;
    struct err err;
    return d->api != NULL && api_request(d->api, "GET", path, NULL, doc, &response, &err) == 200 ? response : NULL;
}

static void pod_networks(struct doctor *d)
{
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    struct json_iterator i = json_iterate(json_get(ask(d, doc, "/api/v1/nodes"), "items"));
    while (json_next(&i)) {
        const struct slice mode =
            json_string(json_get(json_at(i.value, "metadata.annotations"), "keelson.io/pod-network"));
        if (d->c->installed && (d->c->nodes > 0 || plan_routes_only(d->c)) && !slice_is(mode, d->c->pod_network) &&
            (mode.size > 0 || strcmp(d->c->pod_network, POD_NETWORK_DEFAULT) != 0))
            doctor_report(d,
                          "give all hosts the same podNetwork, with keelson config apply on a master and on each node",
                          "pods on this host and on %.*s cannot reach each other: the hosts differ in --pod-network",
                          SLICE_ARGS(json_string_at(i.value, "metadata.name")));
    }
}

static void server_certificates(struct doctor *d)
{
    if (d->c->installed && cluster_has_master(d->c))
        serving_certificates_check(d->api, d->c, report_problem, d);
}

/* Only the API server's own connection shows whether it trusts a kubelet. Kubelets are set up alike, so a few suffice. */
static void kubelet_certificates(struct doctor *d)
{
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    struct json_iterator i =
        json_iterate(cluster_has_master(d->c) ? json_get(ask(d, doc, "/api/v1/nodes"), "items") : NULL);
    for (unsigned asked = 0; asked < NAMED_MAX && json_next(&i);) {
        const struct slice name = json_string_at(i.value, "metadata.name");
        if (!node_is_ready(i.value) || !node_has_kubelet(i.value))
            continue;

        struct err why;
        SCOPED_TEXT char *path = kube_path("/api/v1/nodes/%.*s/proxy/healthz", SLICE_ARGS(name));
        if (api_text(d->api, path, NULL, &why) >= 500 && strstr(why.message, "self-signed certificate") != NULL)
            doctor_report(d,
                          "set its serverTLSBootstrap and approve the request, or add --kubelet-insecure-tls to "
                          "arguments.apiserver",
                          "logs and exec fail on %.*s: its kubelet has a self-signed certificate", SLICE_ARGS(name));
        asked++;
    }
}

#define DAMAGED_PATH "/debug/damaged-objects"
static void served_version(struct doctor *d)
{
    static const char gauge[] = "\napiserver_served_minor_version ";
    SCOPED(buf_release) struct buf metrics = {0};
    if (d->api == NULL || !cluster_has_master(d->c) || api_text(d->api, "/metrics", &metrics, &(struct err){0}) != 200)
        return;

    const char *at = metrics.size == 0 ? NULL : strstr(metrics.data, gauge);
    const long minor = at == NULL ? KUBE_MINOR_NUMBER : strtol(at + strlen(gauge), NULL, 10);
    if (minor < KUBE_MINOR_NUMBER && list_has_flag(d->c->apiserver_arguments, "emulated-version"))
        doctor_note("once you will not go back, run keelson migrate confirm, which removes that flag",
                    "--emulated-version holds the cluster at the API of Kubernetes " KUBE_MAJOR ".%ld", minor);
    else if (minor < KUBE_MINOR_NUMBER)
        doctor_note("run keelson upgrade on every master, and remove masters that will not return",
                    "the cluster serves the API of Kubernetes " KUBE_MAJOR
                    ".%ld, because not all masters are known to support " KUBE_MAJOR "." KUBE_MINOR,
                    minor);
}

#define DAMAGED_PAGES_MAX 10000

/* Replaces `path` with that of the next page, or empties it. False if the request failed. */
static bool damaged_page(struct doctor *d, struct buf *path)
{
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    const struct json *report = ask(d, doc, path->data), *keys = json_get(report, "keys");
    const int64_t more = json_int_at(report, "count", 0) - (int64_t)json_size(keys);
    struct json_iterator i = json_iterate(keys);
    while (json_next(&i))
        doctor_report(d,
                      "rsctl get KEY shows its value\n"
                      "rsctl history KEY shows earlier versions; restore one with rsctl put, or use rsctl del",
                      "the stored object %.*s is corrupt, so lists of its kind fail", SLICE_ARGS(json_string(i.value)));
    if (more > 0)
        (void)printf("and %lld more objects\n", (long long)more);
    const struct slice next = json_string_at(report, "continue");
    const bool responded = report != NULL;
    buf_reset(path);
    if (next.size > 0)
        buf_printf(path, DAMAGED_PATH "?continue=%.*s", SLICE_ARGS(next));
    return responded;
}

static void damaged_objects(struct doctor *d)
{
    SCOPED(buf_release) struct buf path = {0};
    bool complete = true;
    buf_append_str(&path, DAMAGED_PATH);
    for (size_t page = 0; path.size > 0 && page < DAMAGED_PAGES_MAX; page++)
        complete = damaged_page(d, &path) || page == 0; /* a node may not ask */
    if (!complete || path.size > 0)
        (void)printf("not all stored objects were checked for corruption\n");
}

static void pods(struct doctor *d)
{
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    struct json_iterator i =
        json_iterate(json_get(ask(d, doc, "/api/v1/pods?limit=500&fieldSelector=status.phase%3DPending"), "items"));
    unsigned waiting = 0;
    while (json_next(&i)) {
        const struct json *placed = condition_of(i.value, "PodScheduled");
        if (slice_is(json_string_at(placed, "status"), "False") && ++waiting <= NAMED_MAX)
            doctor_report(
                d, "keelson why pod/NAME -n NAMESPACE shows why each node was rejected",
                "the pod %.*s/%.*s is unschedulable: %.*s", SLICE_ARGS(json_string_at(i.value, "metadata.namespace")),
                SLICE_ARGS(json_string_at(i.value, "metadata.name")), SLICE_ARGS(json_string_at(placed, "message")));
    }
    if (waiting > NAMED_MAX)
        (void)printf("and %u more pods\n", waiting - NAMED_MAX);
}

/* A gap is no problem with a remedy: it stays until it expires. */
static void archive(struct doctor *d)
{
    SCOPED(buf_release) struct buf text = {0};
    if (archive_describe(d->c, "    ", &text) > 0)
        buf_append_str(&text, "    keelson logs keeper names the cause of a gap, and another master may not have it\n");
    if (text.size > 0)
        (void)printf("note: %s", text.data);
}

static const struct {
    void (*run)(struct doctor *d);
    enum doctor_scope scope;
} checks[] = {
    {injected_faults, DOCTOR_MACHINE},
    {programs, DOCTOR_MACHINE},
    {selinux, DOCTOR_MACHINE},
    {forwarding, DOCTOR_MACHINE},
    {doctor_firewalls, DOCTOR_ALL},
    {doctor_mtu, DOCTOR_ALL},
    {swap, DOCTOR_MACHINE},
    {space, DOCTOR_MACHINE},
    {syncs, DOCTOR_MACHINE},
    {time_set, DOCTOR_MACHINE},
    {files, DOCTOR_MACHINE},
    {certificates_and_tasks, DOCTOR_ALL},
    {processes, DOCTOR_ALL},
    {master_routes, DOCTOR_ALL},
    {virtual_address, DOCTOR_ALL},
    {cluster, DOCTOR_CLUSTER},
    {doctor_ranges, DOCTOR_ALL},
    {pod_networks, DOCTOR_ALL},
    {server_certificates, DOCTOR_ALL},
    {kubelet_certificates, DOCTOR_ALL},
    {damaged_objects, DOCTOR_ALL},
    {pods, DOCTOR_ALL},
    {doctor_parts, DOCTOR_ALL},
    {served_version, DOCTOR_ALL},
    {archive, DOCTOR_ALL},
};

unsigned doctor_run(const struct cluster *c)
{
    /* A node's own certificate cannot list Nodes. */
    const char *identity = !c->installed || cluster_has_master(c) ? "admin" : c->own_identities ? "netproxy" : "node";
    struct doctor d = {.c = c, .api = c->host.witness ? NULL : cluster_api(c, identity, NULL, REQUEST_MS, NULL)};
    trial_print(c);
    kubelets_warn_of_expiry(c);
    const enum doctor_scope scope = doctor_host_state(&d);
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        if (checks[i].scope <= scope)
            checks[i].run(&d);
    api_close(d.api);
    if (d.facts != NULL)
        health_probe_release(d.facts);
    mem_free(d.facts);

    if (d.found == 0)
        (void)puts(d.has_pressure ? "nothing else is wrong" : "nothing is wrong");
    return d.found;
}
