/* Feeds the policy index from informers, and sends its changes to the kernel in time slices; see enforcer.h.
 *
 *   idle (no policies) ──▶ listing pods and namespaces ──▶ enforcing ──▶ idle
 *
 * Pods and namespaces are no longer watched after a minute without policies.
 * If the kernel rejects a change, a new table is built from the whole index. */
#include "common/base.h"

#include "common/backoff.h"
#include "common/closing.h"
#include "common/env/clock.h"
#include "common/kube/client/share.h"
#include "common/kube/network_parts.h"
#include "common/map.h"
#include "common/mem.h"
#include "common/uv/uv_host_probe.h"
#include "common/uv/uv_route_changes.h"
#include "netproxy/policy/enforcer.h"
#include "netproxy/policy/gate.h"
#include "netproxy/policy/index.h"
#include "netproxy/policy/nft.h"
#include "netproxy/policy/ports.h"
#include "netproxy/services/view.h"
#include "netproxy/services/warnings.h"

#define SETTLE_MS 20     /* batches bursts of pods */
#define RETRY_MIN_MS 100 /* a firewall that is being reloaded flushes more than once */
#define RETRY_MAX_MS 5000
#define UNUSED_MS 60000                 /* a policy that is replaced must not make every node list all pods again */
#define WAITING_BYTES_MAX (1024 * 1024) /* no more policies are processed until the kernel has this much */
#define DNS_POD "built-in DNS"          /* no real pod can have this name */

/* The state of one IP family. */
struct side {
    struct policy_index index;
    struct policy_nft nft;
    struct err failure; /* the last one; code 0: none */
    bool begun;         /* the kernel's table follows the index */
    bool cleared;       /* the tables of an earlier netproxy are deleted */
};

struct enforcer {
    struct env *env;
    struct kube_client *client;
    struct informer *policies, *namespaces, *pods; /* the latter two: NULL while there are no policies */
    struct map changed, round;                     /* keys of policies; `round` is being processed, from `at` on */
    size_t at;
    struct side sides[IP_FAMILIES];
    size_t count;
    struct ports ports;
    struct route_changes *links;
    struct err ports_failure; /* the last one; code 0: none */
    bool needs_scan, expects_bridge;
    struct gate *gate;
    struct warnings warnings;
    struct timer settle, unused;
    uint64_t sent_ms, failures, unread;
    unsigned open, retry_ms;
    struct deferred end;
    struct closing close;
};

static void end(struct deferred *d)
{
    struct enforcer *g = container_of(d, struct enforcer, end);
    route_changes_free(g->links);
    for (size_t i = 0; i < g->count; i++) {
        policy_index_release(&g->sides[i].index);
        policy_nft_release(&g->sides[i].nft);
    }
    map_release(&g->changed);
    map_release(&g->round);
    closing_free(g->close, g);
}

static void wake(struct enforcer *g, unsigned ms)
{
    if (!g->close.begun && !timer_armed(&g->settle))
        loop_timer_start(&g->env->loop, &g->settle, ms);
}

static bool any_waits(const struct enforcer *g)
{
    for (size_t i = 0; i < g->count; i++)
        if (policy_nft_waits(&g->sides[i].nft))
            return true;
    return false;
}

/* A pod waits for this. A pause after a failure stays. */
static void hurry(struct enforcer *g)
{
    if (g->retry_ms == 0)
        loop_timer_stop(&g->env->loop, &g->settle);
    wake(g, 0);
}

/* The first change after a quiet period is sent immediately, because a new pod may already be connecting. */
static void schedule_send(struct enforcer *g)
{
    const uint64_t since_ms = clock_monotonic_ms(&g->env->clock) - g->sent_ms;
    if (any_waits(g))
        wake(g, since_ms >= SETTLE_MS ? 0 : (unsigned)(SETTLE_MS - since_ms));
}

/* --- pods and namespaces: the index keeps what it needs --- */

static bool passes(const struct object *o)
{
    (void)o;
    return true;
}

static void pod_changed(void *arg, struct object *old, struct object *new)
{
    struct enforcer *g = arg;
    const bool is_local = new != NULL && slice_is(new->node, g->sides[0].index.node_name);
    (void)old;
    if (new != NULL)
        ports_pod(&g->ports, new, is_local);
    if (is_local && gate_waits(g->gate))
        hurry(g);
    schedule_send(g);
}

static void pod_gone(void *arg, struct slice key)
{
    struct enforcer *g = arg;
    ports_no_pod(&g->ports, key);
    schedule_send(g);
}

static void namespace_changed(void *arg, struct object *old, struct object *new)
{
    struct enforcer *g = arg;
    (void)old;
    for (size_t i = 0; new != NULL && i < g->count; i++)
        policy_index_namespace(&g->sides[i].index, new);
    if (gate_waits(g->gate))
        wake(g, 0);
    schedule_send(g);
}

static void namespace_gone(void *arg, struct slice key)
{
    struct enforcer *g = arg;
    for (size_t i = 0; i < g->count; i++)
        policy_index_no_namespace(&g->sides[i].index, key);
    schedule_send(g);
}

static void synced(void *arg) { wake(arg, 0); }

static void learn(struct enforcer *g)
{
    g->open += 2;
    g->namespaces = view_informer_new(g->client, &(struct informer_options){.path = "/api/v1/namespaces",
                                                                            .reduce = netproxy_reduce_namespace,
                                                                            .passes = passes,
                                                                            .changed = namespace_changed,
                                                                            .gone = namespace_gone,
                                                                            .synced = synced,
                                                                            .arg = g});
    g->pods = view_informer_new(g->client, &(struct informer_options){.path = "/api/v1/pods",
                                                                      .reduce = netproxy_reduce_pod,
                                                                      .passes = passes,
                                                                      .changed = pod_changed,
                                                                      .gone = pod_gone,
                                                                      .synced = synced,
                                                                      .arg = g});
}

static void part_closed(void *arg);

static void close_pods(struct enforcer *g)
{
    informer_close(g->namespaces, part_closed, g);
    informer_close(g->pods, part_closed, g);
    g->namespaces = g->pods = NULL;
}

static void forget_pods(struct timer *t)
{
    struct enforcer *g = container_of(t, struct enforcer, unused);
    close_pods(g);
    ports_release(&g->ports);
    g->needs_scan = true;
    for (struct side *s = g->sides; s < g->sides + g->count; s++) {
        SCOPED_TEXT char *node_name = mem_strdup(s->index.node_name);
        ASSERT(!s->begun && s->index.policies.size == 0);
        policy_index_release(&s->index);
        policy_index_init(&s->index, s->nft.batch.family, node_name, &policy_nft_table, &s->nft);
    }
}

/* --- policies --- */

static void policy_changed(void *arg, struct object *old, struct object *new)
{
    struct enforcer *g = arg;
    loop_timer_stop(&g->env->loop, &g->unused);
    map_put(&g->changed, slice_str(new != NULL ? new->key : old->key), g);
    wake(g, 0);
}

/* Changes during a round wait for the next, because a map must not grow while it is iterated. */
static bool next_policy(struct enforcer *g, struct slice *ret)
{
    struct map_entry *e = map_next(&g->round, &g->at);
    if (e == NULL) {
        map_release(&g->round);
        g->round = g->changed;
        g->changed = (struct map){0};
        g->at = 0;
        e = map_next(&g->round, &g->at);
    }
    if (e != NULL)
        *ret = map_key(e);
    return e != NULL;
}

static void read_policy(struct enforcer *g, struct slice key)
{
    const struct object *policy = informer_get(g->policies, key);
    struct err why;
    int rv = 0;
    for (size_t i = 0; i < g->count; i++)
        if (policy == NULL)
            policy_index_no_policy(&g->sides[i].index, key);
        else
            rv = policy_index_policy(&g->sides[i].index, policy, &why);
    if (rv != 0) {
        g->unread++;
        log_error(g->env->log, "cannot parse a NetworkPolicy; it allows no traffic", "policy=%.*s reason=\"%s\"",
                  SLICE_ARGS(key), why.message);
        SCOPED_TEXT char *message =
            mem_printf("The policy cannot be parsed, so it isolates its pods and allows no traffic: %s", why.message);
        warnings_post(&g->warnings, policy,
                      &(struct warning){"networking.k8s.io/v1", "NetworkPolicy", "InvalidNetworkPolicy", message});
    }
}

static void retry_later(struct enforcer *g, const struct err *why)
{
    g->failures++;
    g->retry_ms = backoff_next_ms(g->retry_ms, RETRY_MIN_MS, RETRY_MAX_MS);
    log_error(g->env->log, "cannot apply the NetworkPolicies", "reason=\"%s\" retry_ms=%u", why->message, g->retry_ms);
    wake(g, g->retry_ms);
}

static void failed(struct enforcer *g, struct side *s, const struct err *why)
{
    s->failure = *why;
    s->begun = false;
    retry_later(g, why);
}

static void clear(struct enforcer *g, struct side *s)
{
    struct err why;
    s->begun = false;
    g->needs_scan = true;
    s->cleared = ports_clear(&g->ports, &why) == 0 && policy_nft_clear(&s->nft, &why) == 0;
    if (s->cleared)
        s->failure.code = 0;
    else
        failed(g, s, &why);
}

static bool more_policies(const struct enforcer *g)
{
    size_t at = g->at;
    return g->changed.size > 0 || map_next(&g->round, &at) != NULL;
}

/* Policies allow DNS by the namespace, label and port names of CoreDNS's pods, so the index gets such a pod. */
static void add_dns_pod(struct side *s)
{
    static const unsigned ports[] = {53, DNS_ENDPOINT_PORT};
    char address[IP_TEXT_MAX];
    SCOPED(buf_release) struct buf text = {0};
    struct object *pod;
    ip_print(&s->nft.node.dns, address);
    buf_printf(&text,
               "{\"metadata\":{\"namespace\":\"kube-system\",\"name\":\"" DNS_POD "\","
               "\"labels\":{\"k8s-app\":\"kube-dns\"}},\"status\":{\"podIP\":\"%s\"},"
               "\"spec\":{\"containers\":[{\"ports\":[",
               address);
    for (size_t i = 0; i < ARRAY_LEN(ports); i++)
        buf_printf(&text,
                   "{\"name\":\"dns\",\"containerPort\":%u,\"protocol\":\"UDP\"},"
                   "{\"name\":\"dns-tcp\",\"containerPort\":%u},",
                   ports[i], ports[i]);
    buf_printf(&text, "{\"name\":\"metrics\",\"containerPort\":%d}]}]}}", DNS_ENDPOINT_METRICS_PORT);

    const int rv = object_new(buf_slice(&text), &pod, NULL);
    ASSERT(rv == 0);
    policy_index_pod(&s->index, pod);
    object_unref(pod);
}

static bool begin(struct enforcer *g, struct side *s)
{
    struct err why;
    if (s->begun)
        return true;

    if (s->nft.node.is_covered && s->nft.node.dns.size > 0)
        add_dns_pod(s);
    else
        policy_index_no_pod(&s->index, SLICE("kube-system/" DNS_POD));
    if (policy_nft_begin(&s->nft, &why) != 0) {
        failed(g, s, &why);
        return false;
    }
    s->begun = true;
    s->cleared = false;
    policy_index_all(&s->index);
    return true;
}

static size_t waiting(const struct enforcer *g)
{
    size_t bytes = 0;
    for (size_t i = 0; i < g->count; i++)
        bytes += nft_batch_waiting(&g->sides[i].nft.batch);
    return bytes;
}

/* It precedes a new table, which must have the ports' claims from the start. */
static void scan_ports(struct enforcer *g)
{
    g->ports_failure.code = 0;
    if (!g->needs_scan)
        return;

    (void)route_changes_take(g->links); /* the scan covers them */
    g->needs_scan = ports_scan(&g->ports, &g->ports_failure) != 0;
}

/* Until the index has all policies, an isolated pod would get multicasts. */
static bool bind_ports(struct enforcer *g)
{
    if (g->ports_failure.code == 0 && (more_policies(g) || ports_send(&g->ports, &g->ports_failure) == 0))
        return true;

    retry_later(g, &g->ports_failure);
    return false;
}

static void guard_pods(struct enforcer *g)
{
    struct share share = share_begin(g->env);
    struct slice key;
    struct err why;
    bool good = true;
    scan_ports(g);
    for (size_t i = 0; i < g->count; i++)
        good = begin(g, &g->sides[i]) && good;
    if (!good)
        return;
    while (!share_is_over(&share) && waiting(g) < WAITING_BYTES_MAX && next_policy(g, &key))
        read_policy(g, key);
    g->sent_ms = clock_monotonic_ms(&g->env->clock);
    for (size_t i = 0; i < g->count; i++) {
        struct side *s = &g->sides[i];
        if (!policy_nft_waits(&s->nft) || policy_nft_send(&s->nft, !more_policies(g), &why) == 0)
            continue;
        failed(g, s, &why);
        good = false;
    }
    good = bind_ports(g) && good;
    if (good && !more_policies(g) && !any_waits(g))
        g->retry_ms = 0;
    if (good && (more_policies(g) || any_waits(g) || informer_objects(g->policies)->size == 0))
        wake(g, 0);
}

static bool has_policies(void *arg)
{
    const struct enforcer *g = arg;
    return informer_objects(g->policies)->size > 0 || g->sides[0].index.policies.size > 0;
}

static void settle(struct timer *t)
{
    struct enforcer *g = container_of(t, struct enforcer, settle);
    if (!informer_synced(g->policies))
        return;
    if (!has_policies(g)) {
        for (size_t i = 0; i < g->count; i++)
            if (!g->sides[i].cleared)
                clear(g, &g->sides[i]);
        if (g->pods != NULL && !timer_armed(&g->unused))
            loop_timer_start(&g->env->loop, &g->unused, UNUSED_MS);
    } else if (g->pods == NULL) {
        learn(g);
    } else if (informer_synced(g->namespaces) && informer_synced(g->pods)) {
        guard_pods(g);
    }
    gate_review(g->gate);
}

void enforcer_inspect(struct enforcer *g)
{
    if (g->sides[0].begun && route_changes_take(g->links)) {
        g->needs_scan = true;
        wake(g, 0);
    }
}

void enforcer_set_node(struct enforcer *g, const struct policy_node *node)
{
    for (struct side *s = g->sides; s < g->sides + g->count; s++) {
        if (s->nft.node.is_covered == node->is_covered)
            continue;
        s->nft.node = *node;
        s->begun = false;
        wake(g, 0);
    }
}

bool enforcer_repair(struct enforcer *g)
{
    bool any = ports_repair(&g->ports);
    g->sides[0].cleared &= !any;
    for (size_t i = 0; i < g->count; i++) {
        struct side *s = &g->sides[i];
        if ((s->begun || s->cleared) && policy_nft_is_damaged(&s->nft)) {
            s->begun = s->cleared = false;
            any = true;
        }
    }
    if (any)
        wake(g, 0);
    return any;
}

static const char *table_problem(const struct enforcer *g)
{
    if (!informer_synced(g->policies))
        return "they have not been listed yet";
    const bool any = informer_objects(g->policies)->size > 0;
    for (const struct side *s = g->sides; any && s < g->sides + g->count; s++)
        if (!s->begun || !s->nft.guards)
            return s->failure.code != 0 ? s->failure.message : "their pods and rules are still being loaded";
    return any && g->ports_failure.code != 0 ? g->ports_failure.message : NULL;
}

void enforcer_expect_bridge(struct enforcer *g) { g->expects_bridge = true; }

static const char *bridge_problem(const struct enforcer *g)
{
    if (host_sysctl_is_on("net.bridge.bridge-nf-call-iptables") || (!g->expects_bridge && pod_bridge_index() == 0))
        return NULL;
    return "the kernel does not filter between the pods of this node: run modprobe br_netfilter, and set the sysctl "
           "net.bridge.bridge-nf-call-iptables to 1";
}

const char *enforcer_problem(const struct enforcer *g)
{
    const char *problem = table_problem(g);
    return problem != NULL ? problem : bridge_problem(g);
}

/* --- new pods --- */

static const char *problem_of_all(void *arg) { return has_policies(arg) ? enforcer_problem(arg) : table_problem(arg); }

static bool knows_policies(void *arg, const struct gate_list *list)
{
    const struct enforcer *g = arg;
    const struct policy_index *index = &g->sides[0].index;
    const struct map_entry *e;
    bool is_equal = policy_index_count(index, slice_str(list->namespace)) == list->objects->size;
    for (size_t at = 0; is_equal && (e = map_next(list->objects, &at)) != NULL;)
        is_equal = policy_index_has_policy(index, e->value);
    return is_equal || (informer_version(g->policies) >= list->version && !more_policies(g));
}

static bool knows_namespace(void *arg, const struct gate_list *list)
{
    const struct enforcer *g = arg;
    const struct object *listed = map_get(list->objects, slice_str(list->namespace));
    const struct object *known = policy_index_get_namespace(&g->sides[0].index, slice_str(list->namespace));
    const bool is_equal = listed == NULL || known == NULL ? listed == known : listed->labels_hash == known->labels_hash;
    return is_equal || (g->namespaces != NULL && informer_version(g->namespaces) >= list->version);
}

static void look_for_ports(void *arg)
{
    struct enforcer *g = arg;
    g->needs_scan = true;
    hurry(g);
}

static const char *pod_problem(void *arg, struct slice key, const struct pod_port_owner *pod)
{
    struct enforcer *g = arg;
    if (g->needs_scan || more_policies(g) || any_waits(g))
        return "netproxy is writing the pod's rules";
    return ports_problem(&g->ports, key, pod);
}

static const struct gate_source source = {
    .problem = problem_of_all,
    .has_policies = has_policies,
    .knows_policies = knows_policies,
    .knows_namespace = knows_namespace,
    .look_for_ports = look_for_ports,
    .pod_problem = pod_problem,
};

static void ports_changed(void *arg) { gate_review(((struct enforcer *)arg)->gate); }

void enforcer_ask(struct enforcer *g, struct http_exchange *x, const struct policy_gate_key *signer)
{
    gate_ask(g->gate, x, signer);
}

/* --- life cycle --- */

struct enforcer *enforcer_new(struct env *env, struct kube_client *client, struct backend *const *backends,
                              size_t count, const char *node_name)
{
    struct enforcer *g = NEW(struct enforcer);
    g->env = env;
    g->client = client;
    for (; g->count < count; g->count++) {
        struct side *s = &g->sides[g->count];
        s->nft.backend = backends[g->count];
        s->nft.batch.family = backend_family(backends[g->count]);
        policy_index_init(&s->index, s->nft.batch.family, node_name, &policy_nft_table, &s->nft);
        g->ports.indexes[s->nft.batch.family] = &s->index;
    }
    ports_init(&g->ports, env, backends[0], ports_changed, g);
    g->links = route_changes_new(NULL);
    g->needs_scan = true;
    g->gate = gate_new(client, &source, g);
    warnings_init(&g->warnings, env, client);
    timer_init(&g->settle, settle);
    timer_init(&g->unused, forget_pods);
    deferred_init(&g->end, end);
    g->open = 3; /* the gate, the warnings, and the informer of policies */
    g->policies =
        view_informer_new(client, &(struct informer_options){.path = "/apis/networking.k8s.io/v1/networkpolicies",
                                                             .reduce = netproxy_reduce_policy,
                                                             .changed = policy_changed,
                                                             .synced = synced,
                                                             .arg = g});
    return g;
}

void enforcer_metrics(const struct enforcer *g, struct buf *out)
{
    const struct policy_index *index = &g->sides[0].index;
    const size_t pods = index->addresses.size - (map_get(&index->pods, SLICE("kube-system/" DNS_POD)) != NULL);
    buf_printf(out,
               "# TYPE keelson_netproxy_policies gauge\nkeelson_netproxy_policies %zu\n"
               "# TYPE keelson_netproxy_policy_pods gauge\nkeelson_netproxy_policy_pods %zu\n"
               "# TYPE keelson_netproxy_policy_sets gauge\nkeelson_netproxy_policy_sets %zu\n"
               "# TYPE keelson_netproxy_policy_failures_total counter\nkeelson_netproxy_policy_failures_total %llu\n",
               g->sides[0].index.policies.size, pods, g->sides[0].index.set_names.size,
               (unsigned long long)(g->failures + g->unread));
}

static void part_closed(void *arg)
{
    struct enforcer *g = arg;
    if (--g->open == 0)
        loop_defer(&g->env->loop, &g->end);
}

void enforcer_close(struct enforcer *g, void (*closed)(void *arg), void *arg)
{
    closing_begin(&g->close, closed, arg);
    loop_timer_stop(&g->env->loop, &g->settle);
    loop_timer_stop(&g->env->loop, &g->unused);
    ports_release(&g->ports);
    gate_close(g->gate, part_closed, g);
    warnings_close(&g->warnings, part_closed, g);
    informer_close(g->policies, part_closed, g);
    if (g->pods != NULL)
        close_pods(g);
}
