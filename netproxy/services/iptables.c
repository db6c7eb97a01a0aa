/* Runs iptables and ipvsadm; see iptables.h.
 *
 *   idle ──▶ preparing ──▶ writing ──▶ idle
 *     └──────────────────────▲
 *
 * Preparing happens only while no rules are loaded. It creates the jumps and lists an earlier netproxy's rules. */
#include "common/base.h"

#include "common/closing.h"
#include "common/mem.h"
#include "netproxy/services/iptables.h"
#include "netproxy/services/iptables_ledger.h"
#include "netproxy/services/iptables_rules.h"
#include "netproxy/services/ipvs_rules.h"
#include "netproxy/services/relays.h"

#define COMMAND_WAIT_MS 60000
#define SERVERS_MS 60000 /* between two listings of IPVS, which reports no changes */
#define COMPARE_MS 3000  /* from a change of the packet filter to the listing of all chains */
#define COMPARE_SHARE 20 /* a listing takes at most one part in so many of the time */
#define WHY_BYTES 300
#define CHECK_FAILED 3 /* exit code of the script in check_jumps */

enum iptables_state { IPTABLES_IDLE, IPTABLES_PREPARING, IPTABLES_WRITING, IPTABLES_REMOVING };

struct iptables {
    struct iptables_options options;
    struct iptables_rules rules;
    struct ipvs_rules servers; /* replaces `rules` in the ipvs mode */
    char *cidr, *node_ip, *scheduler;
    enum iptables_state state;
    bool loaded;
    const struct rule_table *table; /* input of the running transaction */
    struct proc_run command;
    struct buf input;
    struct proc_run check;
    bool checks, is_lost; /* is_lost: detected during a commit */
    uint64_t checked_sum, servers_ms;
    struct iptables_ledger ledger;
    struct timer compare;
    uint64_t compare_began_ms, compare_took_ms, compared_writes;
    struct netfilter *kernel;
    struct deferred end;
    struct closing close;
};

/* Creates the jumps, and prints the existing per-Service chains. */
static const char prepare_script[] =
    "jump() {\n"
    "    table=$1 from=$2\n"
    "    shift 2\n"
    "    iptables -w 10 -t $table -C $from \"$@\" 2>/dev/null || iptables -w 10 -t $table -I $from \"$@\"\n"
    "}\n"
    "new='-m conntrack --ctstate NEW -j'\n"
    "for c in SERVICES POSTROUTING; do iptables -w 10 -t nat -N KUBE-$c 2>/dev/null; done\n"
    "for c in SERVICES EXTERNAL-SERVICES PROXY-FIREWALL FORWARD; do iptables -w 10 -N KUBE-$c 2>/dev/null; done\n"
    "set -e\n"
    "jump nat PREROUTING -j KUBE-SERVICES\n"
    "jump nat OUTPUT -j KUBE-SERVICES\n"
    "jump nat POSTROUTING -j KUBE-POSTROUTING\n"
    "jump filter INPUT $new KUBE-EXTERNAL-SERVICES\n"
    "jump filter INPUT $new KUBE-PROXY-FIREWALL\n"
    "jump filter FORWARD -j KUBE-FORWARD\n"
    "for c in SERVICES EXTERNAL-SERVICES PROXY-FIREWALL; do\n"
    "    jump filter FORWARD $new KUBE-$c\n"
    "    jump filter OUTPUT $new KUBE-$c\n"
    "done\n"
    "iptables-save -t nat | sed -nE 's/^:(KUBE-(SVC|SVL|SEP|EXT|FW)-[A-Z2-7]+) .*/\\1/p' | tr '\\n' ' '\n";

/* The portal chains come before all other rules, and the node port chains after them. */
static const char prepare_userspace_script[] =
    "first='handle ClusterIPs; NOTE: this must be before the NodePort rules'\n"
    "last='handle service NodePorts; NOTE: this must be the last rule in the chain'\n"
    "for c in PORTALS-CONTAINER PORTALS-HOST NODEPORT-CONTAINER NODEPORT-HOST POSTROUTING; do\n"
    "    iptables -w 10 -t nat -N KUBE-$c 2>/dev/null\n"
    "done\n"
    "iptables -w 10 -N KUBE-EXTERNAL-SERVICES 2>/dev/null\n"
    "set -e\n"
    "input='INPUT -m conntrack --ctstate NEW -j KUBE-EXTERNAL-SERVICES'\n"
    "iptables -w 10 -C $input 2>/dev/null || iptables -w 10 -I $input\n"
    "way() {\n"
    "    how=$1 from=$2\n"
    "    shift 2\n"
    "    iptables -w 10 -t nat -C $from \"$@\" 2>/dev/null || iptables -w 10 -t nat $how $from \"$@\"\n"
    "}\n"
    "for pair in PREROUTING:CONTAINER OUTPUT:HOST; do\n"
    "    way -I ${pair%:*} -m comment --comment \"$first\" -j KUBE-PORTALS-${pair#*:}\n"
    "    way -A ${pair%:*} -m addrtype --dst-type LOCAL -m comment --comment \"$last\" -j KUBE-NODEPORT-${pair#*:}\n"
    "done\n"
    "way -I POSTROUTING -j KUBE-POSTROUTING\n";

/* Deletes the real servers without weight and connections. Prints the existing virtual servers and addresses, which
 * are kept. The ARP settings ensure that only the announcing node responds for a Service's address. */
static const char prepare_ipvs_script[] =
    "command -v ipvsadm >/dev/null || { echo 'ipvsadm is missing (Debian: ipvsadm)' >&2; exit 1; }\n"
    "modprobe -q ip_vs\n" /* the sysctls need it; may fail if it is built in, or under systemd */
    "test -e /proc/sys/net/ipv4/vs || { echo 'ip_vs is not loaded: modprobe ip_vs' >&2; exit 1; }\n"
    "ip link show " IPVS_DEVICE " >/dev/null 2>&1 || ip link add " IPVS_DEVICE " type dummy || exit\n"
    "for s in vs.conntrack=1 vs.expire_nodest_conn=1 vs.expire_quiescent_template=1 conf.all.arp_ignore=1 "
    "conf.all.arp_announce=2; do\n"
    "    sysctl -qw net.ipv4.$s || exit\n"
    "done\n"
    "for c in SERVICES POSTROUTING; do iptables -w 10 -t nat -N KUBE-$c 2>/dev/null; done\n"
    "for c in SERVICES PROXY-FIREWALL FORWARD; do iptables -w 10 -N KUBE-$c 2>/dev/null; done\n"
    "set -e\n"
    "jump() { iptables -w 10 -t $1 -C $2 -j $3 2>/dev/null || iptables -w 10 -t $1 -I $2 -j $3; }\n"
    "for c in PREROUTING OUTPUT; do jump nat $c KUBE-SERVICES; done\n"
    "jump nat POSTROUTING KUBE-POSTROUTING\n"
    "iptables -w 10 -t mangle -N KUBE-PROXY-FIREWALL 2>/dev/null || true\n"
    "jump mangle OUTPUT KUBE-PROXY-FIREWALL\n"
    "for c in INPUT OUTPUT; do jump filter $c KUBE-SERVICES; done\n"
    "jump filter INPUT KUBE-PROXY-FIREWALL\n"
    "jump filter FORWARD KUBE-FORWARD\n"
    "ipvsadm -Ln | awk '/^[A-Z]/ { server = $1 == \"TCP\" ? $2 : \"\" }\n"
    "    server && $1 == \"->\" && $4 + $5 + $6 == 0 { print \"-d -t\", server, \"-r\", $2 }' | ipvsadm -R\n"
    "ipvsadm -S -n\n"
    "ip -o -4 addr show dev " IPVS_DEVICE " | awk '{ sub(\"/.*\", \"\", $4); print \"address \" $4 }'\n";

/* Removes the chains whose names begin with $chains, and first the jumps to them. Chains are flushed before they are
 * deleted, because they refer to each other. kube-router's enforce NetworkPolicies, and stay. */
#define REMOVE_CHAINS                                                                                                  \
    "for t in nat filter mangle; do\n"                                                                                 \
    "    iptables-save -t $t | awk -v t=$t -v chains=\"$chains\" '\n"                                                  \
    "        /KUBE-(ROUTER|NWPLCY|POD-FW)-/ { next }\n"                                                                \
    "        $0 ~ \"^-A [A-Z]+ .*-j \" chains { sub(/^-A/, \"-D\"); ways = ways $0 \"\\n\" }\n"                        \
    "        $0 ~ \"^:\" chains { c = substr($1, 2); empty = empty \"-F \" c \"\\n\"; gone = gone \"-X \" c \"\\n\" "  \
    "}\n"                                                                                                              \
    "        END { if (gone) printf \"*%s\\n%s%s%sCOMMIT\\n\", t, ways, empty, gone }' |\n"                            \
    "        iptables-restore -w 10 --noflush || exit\n"                                                               \
    "done\n"
#define REMOVE_ALL "if ip link del " IPVS_DEVICE " 2>/dev/null; then ipvsadm -C; fi; chains=KUBE-\n"

const char iptables_remove_script[] = REMOVE_ALL REMOVE_CHAINS;

/* kube-proxy uses the same names, and rewrites KUBE-POSTROUTING with a comment of its own. From then on the chains are
 * its, and it deletes those of Services that it does not need. Only the userspace mode's are unknown to it. */
const char iptables_hand_over_script[] =
    "rules=$(iptables-save -t nat 2>/dev/null)\n"
    "has() { printf %s \"$rules\" | grep -qE -e \"$1\"; }\n"
    "has 'answers have to come back here|^-A KUBE-POSTROUTING .*-m ipvs --ipvs |^:KUBE-PORTALS-HOST ' || exit 0\n"
    "if has 'kubernetes service traffic requiring SNAT'; then\n"
    "    chains='KUBE-(PORTALS|NODEPORT)-'\n"
    "else\n" REMOVE_ALL "fi\n" REMOVE_CHAINS;

static void end(struct deferred *d)
{
    struct iptables *t = container_of(d, struct iptables, end);
    iptables_rules_release(&t->rules);
    ipvs_rules_release(&t->servers);
    iptables_ledger_release(&t->ledger);
    buf_release(&t->input);
    mem_free(t->cidr);
    mem_free(t->node_ip);
    mem_free(t->scheduler);
    closing_free(t->close, t);
}

static void end_if_idle(struct iptables *t)
{
    if (t->state == IPTABLES_IDLE && !t->checks)
        loop_defer(&t->options.env->loop, &t->end);
}

static void commanded(struct proc_run *run, int status, const struct proc_exit *exit);

static void command(struct iptables *t, enum iptables_state state, const char *const *argv)
{
    t->state = state;
    t->command = (struct proc_run){.argv = argv,
                                   .input = buf_slice(&t->input),
                                   .stdout_fd = -1,
                                   .stderr_fd = -1,
                                   .timeout_ms = COMMAND_WAIT_MS,
                                   .output_bytes_max = IPTABLES_LISTING_BYTES_MAX,
                                   .done = commanded,
                                   .data = t};
    proc_run(&t->options.env->proc, &t->command);
}

static void write_rules(struct iptables *t)
{
    static const char *const argv[] = {"iptables-restore", "-w", "10", "--noflush", NULL}, *const script[] = {
                                                                                               "sh", "-es", NULL};
    buf_reset(&t->input);
    if (t->options.scheduler != NULL) {
        ipvs_rules_write(&t->servers, t->table, &t->input);
        command(t, IPTABLES_WRITING, script);
        return;
    }
    if (t->options.relays != NULL) {
        relays_write(t->options.relays, t->table, &t->input);
        buf_append_str(&t->input, "*filter\n:KUBE-EXTERNAL-SERVICES - [0:0]\n");
        iptables_hide_host(t->options.balancer_ips, "KUBE-EXTERNAL-SERVICES", &t->input);
        buf_append_str(&t->input, "COMMIT\n");
    } else {
        iptables_rules_write(&t->rules, t->table, &t->input);
    }
    command(t, IPTABLES_WRITING, argv);
}

static void report_lost(struct iptables *t)
{
    t->is_lost = t->loaded = false;
    t->options.lost(t->options.arg);
}

static void commanded(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct iptables *t = run->data;
    const enum iptables_state was = t->state;
    struct err why = run->err;
    const bool good = status == 0 && exit->code == 0 && exit->signal == 0;
    if (status == 0 && !good)
        (void)err_set(&why, ERR_IO, "iptables refused the rules: %.*s", (int)MIN(run->errors.size, (size_t)WHY_BYTES),
                      run->errors.size == 0 ? "no reason given" : run->errors.data);
    if (good && was == IPTABLES_PREPARING && run->output.size == IPTABLES_LISTING_BYTES_MAX)
        log_warn(t->options.env->log, "the earlier rules are too many to read, so some may stay: use the mode nftables",
                 "bytes=%d", IPTABLES_LISTING_BYTES_MAX);
    if (good && was == IPTABLES_PREPARING && t->options.scheduler != NULL)
        ipvs_rules_adopt(&t->servers, buf_slice(&run->output));
    else if (good && was == IPTABLES_PREPARING)
        iptables_rules_adopt(&t->rules, buf_slice(&run->output));
    if (good && was == IPTABLES_WRITING)
        iptables_ledger_take(&t->ledger, buf_slice(&t->input));
    else
        iptables_ledger_release(&t->ledger);
    buf_release(&run->output);
    buf_release(&run->errors);
    t->state = IPTABLES_IDLE;
    if (t->close.begun) {
        end_if_idle(t);
        return;
    }
    if (good && was == IPTABLES_PREPARING) {
        if (t->options.scheduler != NULL)
            ; /* that mode compares everything at each commit */
        else if (t->options.relays != NULL)
            relays_replace(t->options.relays, t->table);
        else
            rule_table_each(t->table, iptables_rules_change, &t->rules);
        write_rules(t);
        return;
    }
    t->loaded = good && was == IPTABLES_WRITING;
    t->options.committed(t->options.arg, good ? 0 : why.code, &why);
    if (t->is_lost)
        report_lost(t);
    else if (t->kernel != NULL) /* changes while it was not loaded have not been checked */
        iptables_check(t, t->kernel);
}

static void check_jumps(struct iptables *t);

static void compare_later(struct iptables *t)
{
    if (!timer_armed(&t->compare))
        loop_timer_start(&t->options.env->loop, &t->compare,
                         MAX((uint64_t)COMPARE_MS, COMPARE_SHARE * t->compare_took_ms));
}

static void finish_check(struct iptables *t, bool differs)
{
    buf_release(&t->check.output);
    buf_release(&t->check.errors);
    t->checks = false;
    if (t->close.begun) {
        end_if_idle(t);
        return;
    }
    t->is_lost = t->loaded && differs;
    if (t->is_lost && t->state == IPTABLES_IDLE)
        report_lost(t);
    else if (!t->is_lost)
        check_jumps(t);
}

static void checked(struct proc_run *run, int status, const struct proc_exit *exit)
{
    finish_check(run->data, status == 0 && exit->code == CHECK_FAILED);
}

/* A commit that runs now may have changed chains that the ledger does not know of yet. It causes another listing. */
static void compared(struct proc_run *run, int status, const struct proc_exit *exit)
{
    struct iptables *t = run->data;
    const bool is_whole =
        status == 0 && exit->code == 0 && exit->signal == 0 && run->output.size < IPTABLES_LISTING_BYTES_MAX;
    t->compare_took_ms = clock_monotonic_ms(&t->options.env->clock) - t->compare_began_ms;
    finish_check(t, is_whole && t->state == IPTABLES_IDLE &&
                        iptables_ledger_differs(&t->ledger, buf_slice(&run->output), t->compared_writes));
}

static void start_check(struct iptables *t, const char *const *argv, bool compares)
{
    t->checks = true;
    t->check = (struct proc_run){.argv = argv,
                                 .stdout_fd = -1,
                                 .stderr_fd = -1,
                                 .timeout_ms = COMMAND_WAIT_MS,
                                 .output_bytes_max = IPTABLES_LISTING_BYTES_MAX,
                                 .done = compares ? compared : checked,
                                 .data = t};
    proc_run(&t->options.env->proc, &t->check);
}

static void compare_chains(struct timer *timer)
{
    static const char *const argv[] = {"iptables-save", NULL};
    struct iptables *t = container_of(timer, struct iptables, compare);
    if (t->checks || t->is_lost || !t->loaded) {
        compare_later(t);
        return;
    }

    t->compared_writes = t->ledger.writes;
    t->compare_began_ms = clock_monotonic_ms(&t->options.env->clock);
    start_check(t, argv, true);
}

/* Reuses the mode's prepare script, with an `iptables` that runs only its -C commands. */
static void check_jumps(struct iptables *t)
{
    static const char only_check[] =
        "iptables() { case \" $* \" in *' -C '*) command iptables \"$@\" || exit 3;; esac; }\n"
        "alias iptables-save=: ipvsadm=:\n"
        "eval \"$0\"";
    static const char *const by_rules[] = {"sh", "-c", only_check, prepare_script, NULL};
    static const char *const by_servers[] = {"sh", "-c", only_check, prepare_ipvs_script, NULL};
    static const char *const by_relays[] = {"sh", "-c", only_check, prepare_userspace_script, NULL};
    if (t->checks || !t->loaded)
        return;
    const uint64_t sum =
        netfilter_iptables(t->kernel, IP_V4, "nat") * 31 + netfilter_iptables(t->kernel, IP_V4, "filter");
    if (sum == t->checked_sum)
        return;
    t->checked_sum = sum;
    if (t->options.relays != NULL)
        start_check(t, by_relays, false);
    else
        start_check(t, t->options.scheduler != NULL ? by_servers : by_rules, false);
}

void iptables_check(struct iptables *t, struct netfilter *kernel)
{
    t->kernel = kernel;
    check_jumps(t);
    compare_later(t);
}

void iptables_commit(struct iptables *t, const struct rule_table *b)
{
    /* First removes what a netproxy in another mode has left. */
    static const char other[] = "chain() { iptables -w 10 -t nat -n -L KUBE-$1 >/dev/null 2>&1; }\n"
                                "device() { ip link show " IPVS_DEVICE " >/dev/null 2>&1; }\n"
                                "if eval \"$0\"; then sh -c \"$1\"; fi; eval \"$2\"";
    static const char *const by_rules[] = {
        "sh", "-c", other, "chain PORTALS-HOST || device", iptables_remove_script, prepare_script, NULL};
    /* This mode has KUBE-SERVICES too. The last chain is of kube-proxy's ipvs mode. */
    static const char is_not_by_servers[] = "chain PORTALS-HOST || chain NODEPORTS || chain NODE-PORT";
    static const char *const by_servers[] = {
        "sh", "-c", other, is_not_by_servers, iptables_remove_script, prepare_ipvs_script, NULL};
    static const char *const by_relays[] = {
        "sh", "-c", other, "chain SERVICES || device", iptables_remove_script, prepare_userspace_script, NULL};
    ASSERT(t->state == IPTABLES_IDLE);
    t->table = b;
    buf_reset(&t->input);
    if (t->loaded)
        write_rules(t);
    else
        command(t, IPTABLES_PREPARING,
                t->options.relays != NULL      ? by_relays
                : t->options.scheduler != NULL ? by_servers
                                               : by_rules);
}

void iptables_remove(struct iptables *t)
{
    static const char *const argv[] = {"sh", "-c", iptables_remove_script, NULL};
    ASSERT(t->state == IPTABLES_IDLE);
    buf_reset(&t->input);
    command(t, IPTABLES_REMOVING, argv);
}

bool iptables_unload_if_draining(struct iptables *t)
{
    const uint64_t now_ms = clock_monotonic_ms(&t->options.env->clock);
    if (t->options.scheduler == NULL || !t->loaded || t->state != IPTABLES_IDLE || now_ms - t->servers_ms < SERVERS_MS)
        return false;

    t->servers_ms = now_ms;
    t->loaded = false;
    return true;
}

bool iptables_loaded(const struct iptables *t) { return t->loaded; }

void iptables_change(void *iptables, const struct rule *before, const struct rule *after)
{
    struct iptables *t = iptables;
    if (t->options.relays != NULL)
        relays_change(t->options.relays, before, after);
    else
        iptables_rules_change(&t->rules, before, after);
}

struct iptables *iptables_new(const struct iptables_options *o)
{
    struct iptables *t = NEW(struct iptables);
    t->options = *o;
    t->cidr = o->cidr == NULL ? NULL : mem_strdup(o->cidr);
    t->node_ip = o->node_ip == NULL ? NULL : mem_strdup(o->node_ip);
    t->scheduler = o->scheduler == NULL ? NULL : mem_strdup(o->scheduler);
    t->rules = (struct iptables_rules){.cidr = t->cidr, .hides_pods = o->hides_pods};
    t->servers = (struct ipvs_rules){
        .cidr = t->cidr, .node_ip = t->node_ip, .scheduler = t->scheduler, .hides_pods = o->hides_pods};
    t->rules.balancer_ips = t->servers.balancer_ips = o->balancer_ips;
    t->servers.abandoned = o->abandoned;
    timer_init(&t->compare, compare_chains);
    deferred_init(&t->end, end);
    return t;
}

void iptables_close(struct iptables *t, void (*closed)(void *arg), void *arg)
{
    closing_begin(&t->close, closed, arg);
    loop_timer_stop(&t->options.env->loop, &t->compare);
    end_if_idle(t);
    if (t->state != IPTABLES_IDLE)
        proc_run_kill(&t->options.env->proc, &t->command);
    if (t->checks)
        proc_run_kill(&t->options.env->proc, &t->check);
}
