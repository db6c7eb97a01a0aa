/* The node's rules for admission and preemption; see pod_admission_rules.h. */
#include "common/base.h"
#include "nodeagent/node/pod_admission_rules.h"

#include "common/kube/amounts.h"
#include "common/kube/node_selector.h"
#include "common/kube/taint.h"
#include "nodeagent/node/eviction.h"
#include "nodeagent/worker/pod_resize.h"
#include "nodeagent/pod/pod_support.h"

/* A resource that the node lacks. */
struct shortage {
    struct slice name;
    int64_t requested, used, capacity;
};

struct review {
    const struct pod *pod;
    const struct pod_admission_node *node;
    struct arena *arena;
    bool critical;
    struct amounts *takes; /* for each of the node's pods */
    struct shortage *shortages;
    size_t shortage_count;
    struct pod_admission_verdict verdict;
};

static bool reject(struct review *r, const char *reason, const char *message)
{
    r->verdict = (struct pod_admission_verdict){.reason = reason, .message = message};
    return false;
}

static const struct json *spec_at(const struct pod *p, const char *path)
{
    return json_at(json_get(p->tree, "spec"), path);
}

/* --- the pod by itself --- */

static bool tolerates_memory_pressure(const struct pod *p)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *taint = json_new_object(d);
    json_set_str(d, taint, "key", "node.kubernetes.io/memory-pressure");
    json_set_str(d, taint, "effect", "NoSchedule");
    return taint_tolerated_by(taint, spec_at(p, "tolerations")) != NULL;
}

static bool check_pressure(struct review *r)
{
    const struct pod_admission_node *n = r->node;
    const bool minds_memory =
        n->memory_pressure && r->pod->qos == POD_QOS_BEST_EFFORT && !tolerates_memory_pressure(r->pod);
    if (r->critical || !(minds_memory || n->disk_pressure || n->pid_pressure))
        return true;
    const char *conditions =
        arena_printf(r->arena, "%s%s%s", n->memory_pressure ? " MemoryPressure" : "",
                     n->disk_pressure ? " DiskPressure" : "", n->pid_pressure ? " PIDPressure" : "");
    return reject(r, "Evicted", arena_printf(r->arena, "The node had condition: [%s]. ", conditions + 1));
}

static bool check_sysctls(struct review *r)
{
    const char *why = pod_sysctls_refusal(r->pod, r->node->unsafe_sysctls, r->arena);
    return why == NULL || reject(r, "SysctlForbidden", why);
}

/* Among the features that a pod can need, this is the only one that report.c does not declare. */
static bool check_declared_features(struct review *r)
{
    return !r->pod->own_users || !r->pod->host_network ||
           reject(r, "PodFeatureUnsupported",
                  "Pod requires node features that are not available: UserNamespacesHostNetworkSupport");
}

static bool check_groups_policy(struct review *r)
{
    return !r->pod->strict_groups || json_bool_at(r->node->object, "status.features.supplementalGroupsPolicy", true) ||
           reject(r, "SupplementalGroupsPolicyNotSupported",
                  "SupplementalGroupsPolicy=Strict is not supported in this node");
}

static bool check_os(struct review *r)
{
    const struct json *label = json_get(json_at(r->pod->tree, "metadata.labels"), "kubernetes.io/os");
    const struct json *field = spec_at(r->pod, "os.name");
    if (label != NULL && !slice_is(json_string(label), "linux"))
        return reject(r, "PodOSSelectorNodeLabelDoesNotMatch",
                      "Failed to admit pod as the `kubernetes.io/os` label doesn't match node label");
    if (field != NULL && !slice_is(json_string(field), "linux"))
        return reject(r, "PodOSNotSupported", "Failed to admit pod as the OS field doesn't match node OS");
    return true;
}

static bool check_apparmor(struct review *r)
{
    for (size_t i = 0; i < r->pod->own_count && !r->node->apparmor; i++)
        if (r->pod->containers[i].apparmor != NULL)
            return reject(r, "AppArmor", "Cannot enforce AppArmor: AppArmor is not enabled on the host");
    return true;
}

/* --- resources --- */

static int64_t amount_of(const struct amounts *a, struct slice name)
{
    const struct quantity *q = amounts_get(a, name);
    return q == NULL ? 0 : MAX(slice_is(name, "cpu") ? quantity_milli(*q) : quantity_value(*q), 0);
}

static struct amounts requests_of(struct review *r, const struct pod *p)
{
    struct amounts a = pod_amounts(r->arena, json_get(p->tree, "spec"), "requests", true);
    const struct json *by_claim = json_at(p->tree, "status.extendedResourceClaimStatus.requestMappings");
    amounts_set(&a, SLICE("pods"), (struct quantity){.nano = 1000000000});
    for (struct json_iterator at = json_iterate(by_claim); json_next(&at);)
        if (slice_find(json_string_at(at.value, "resourceName"), '/') < json_string_at(at.value, "resourceName").size)
            amounts_set(&a, json_string_at(at.value, "resourceName"), (struct quantity){0});
    return a;
}

/* A resize counts once the node has granted it. */
static struct amounts takes_of(struct review *r, const struct pod *p)
{
    struct amounts a = requests_of(r, p);
    if (pod_resize_is_requested(p)) {
        const struct pod_requests has = pod_requests_of(p);
        amounts_set(&a, SLICE("cpu"), (struct quantity){.nano = (__int128)has.cpu_milli * 1000000});
        amounts_set(&a, SLICE("memory"), (struct quantity){.nano = (__int128)has.memory_bytes * 1000000000});
    }
    return a;
}

static bool is_extended(struct slice name)
{
    return slice_find(name, '/') < name.size && memmem(name.data, name.size, "kubernetes.io/", 14) == NULL;
}

static void shortage_find(struct review *r, struct slice name, const struct amounts *requests,
                          const struct amounts *allocatable)
{
    struct shortage s = {name, amount_of(requests, name), 0, amount_of(allocatable, name)};
    if (s.requested == 0 || (is_extended(name) && amounts_get(allocatable, name) == NULL)) /* an extender's */
        return;
    if (json_get_slice(r->node->plugin_resources, name) != NULL)
        return;
    for (size_t i = 0; i < r->node->pod_count; i++)
        s.used += MIN(amount_of(&r->takes[i], name), INT64_MAX / 2 - s.used);
    if (s.requested > s.capacity - s.used)
        r->shortages[r->shortage_count++] = s;
}

static bool check_resources(struct review *r)
{
    static const struct slice first[] = {SLICE("pods"), SLICE("cpu"), SLICE("memory"), SLICE("ephemeral-storage")};
    const struct amounts requests = requests_of(r, r->pod);
    const struct amounts allocatable = amounts_from_json(r->arena, json_at(r->node->object, "status.allocatable"));
    r->takes = arena_alloc(r->arena, (r->node->pod_count + 1) * sizeof *r->takes);
    r->shortages = arena_alloc(r->arena, requests.count * sizeof *r->shortages);
    for (size_t i = 0; i < r->node->pod_count; i++)
        r->takes[i] = takes_of(r, r->node->pods[i]);
    for (size_t i = 0; i < ARRAY_LEN(first); i++)
        shortage_find(r, first[i], &requests, &allocatable);
    for (size_t i = 0; i < requests.count; i++) {
        bool is_checked = false;
        for (size_t k = 0; k < ARRAY_LEN(first); k++)
            is_checked |= slice_equal(first[k], requests.list[i].name);
        if (!is_checked)
            shortage_find(r, requests.list[i].name, &requests, &allocatable);
    }
    if (r->shortage_count == 0 || r->critical)
        return true;
    const struct shortage *s = &r->shortages[0];
    return reject(
        r, arena_printf(r->arena, "OutOf%.*s", SLICE_ARGS(s->name)),
        arena_printf(r->arena, "Node didn't have enough resource: %.*s, requested: %lld, used: %lld, capacity: %lld",
                     SLICE_ARGS(s->name), (long long)s->requested, (long long)s->used, (long long)s->capacity));
}

/* --- the pod on this node --- */

static bool predicate_failed(struct review *r, const char *name, const char *why)
{
    return reject(r, name, arena_printf(r->arena, "Predicate %s failed: %s", name, why));
}

static bool check_affinity(struct review *r)
{
    const struct json *labels = json_at(r->node->object, "metadata.labels");
    const struct json *required =
        spec_at(r->pod, "affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution");
    return (node_labels_match(spec_at(r->pod, "nodeSelector"), labels) &&
            node_selector_matches(required, labels, json_string_at(r->node->object, "metadata.name"))) ||
           predicate_failed(r, "NodeAffinity", "node(s) didn't match Pod's node affinity/selector");
}

/* True if `holds` is true for a host port of a container or sidecar. */
static bool any_port(const struct pod *p, bool (*holds)(const struct json *port, const void *arg), const void *arg)
{
    static const char *const lists[] = {"containers", "initContainers"};
    for (size_t i = 0; i < ARRAY_LEN(lists); i++)
        for (struct json_iterator c = json_iterate(spec_at(p, lists[i])); json_next(&c);) {
            const bool lasts = i == 0 || slice_is(json_string(json_get(c.value, "restartPolicy")), "Always");
            for (struct json_iterator port = json_iterate(json_get(c.value, "ports")); lasts && json_next(&port);)
                if (json_int_at(port.value, "hostPort", 0) > 0 && holds(port.value, arg))
                    return true;
        }
    return false;
}

static struct slice text_or(const struct json *port, const char *key, const char *fallback)
{
    const struct slice text = json_string(json_get(port, key));
    return text.size > 0 ? text : slice_str(fallback);
}

static bool ports_conflict(const struct json *a, const void *b)
{
    if (json_int_at(a, "hostPort", 0) != json_int_at(b, "hostPort", 0))
        return false;
    const struct slice a_ip = text_or(a, "hostIP", "0.0.0.0"), b_ip = text_or(b, "hostIP", "0.0.0.0");
    return slice_equal(text_or(a, "protocol", "TCP"), text_or(b, "protocol", "TCP")) &&
           (slice_equal(a_ip, b_ip) || slice_is(a_ip, "0.0.0.0") || slice_is(b_ip, "0.0.0.0"));
}

static bool port_is_taken(const struct json *port, const void *arg)
{
    const struct pod_admission_node *node = arg;
    for (size_t i = 0; i < node->pod_count; i++)
        if (any_port(node->pods[i], ports_conflict, port))
            return true;
    return false;
}

static bool check_ports(struct review *r)
{
    return !any_port(r->pod, port_is_taken, r->node) ||
           predicate_failed(r, "NodePorts", "node(s) didn't have free ports for the requested pod ports");
}

static bool check_taints(struct review *r)
{
    return r->pod->is_static ||
           taints_tolerated(json_at(r->node->object, "spec.taints"), spec_at(r->pod, "tolerations"), "NoExecute") ||
           predicate_failed(r, "TaintToleration", "node(s) had taints that the pod didn't tolerate");
}

/* --- preemption --- */

enum fate { SPARED, CANDIDATE, VICTIM };

static bool may_preempt(const struct pod *p, const struct pod *other)
{
    return !eviction_spares(other) ||
           (!other->is_static && spec_at(p, "priority") != NULL &&
            json_int_or(spec_at(p, "priority"), 0) > json_int_or(spec_at(other, "priority"), 0));
}

/* Computes what is still missing of each resource without the victims and the candidates of QoS classes below
 * `rank`. Returns the number of resources that are still short. */
static size_t missing_after(const struct review *r, const enum fate *fates, const int *ranks, int rank, double *ret)
{
    size_t count = 0;
    for (size_t s = 0; s < r->shortage_count; s++) {
        const struct shortage *one = &r->shortages[s];
        ret[s] = (double)one->requested - (double)(one->capacity - one->used);
        for (size_t i = 0; i < r->node->pod_count; i++)
            if (fates[i] == VICTIM || (fates[i] == CANDIDATE && ranks[i] < rank))
                ret[s] -= (double)amount_of(&r->takes[i], one->name);
        count += ret[s] > 0;
    }
    return count;
}

static double distance(const struct review *r, const double *missing, size_t pod)
{
    double sum = 0;
    for (size_t s = 0; s < r->shortage_count; s++) {
        const double left = missing[s] - (double)amount_of(&r->takes[pod], r->shortages[s].name);
        if (missing[s] > 0 && left > 0)
            sum += (left / missing[s]) * (left / missing[s]);
    }
    return sum;
}

static bool is_smaller(const struct amounts *a, const struct amounts *b)
{
    const int64_t memory = amount_of(a, SLICE("memory")) - amount_of(b, SLICE("memory"));
    return memory != 0 ? memory < 0 : amount_of(a, SLICE("cpu")) <= amount_of(b, SLICE("cpu"));
}

/* The candidate of a QoS class that comes closest to freeing what is missing. The smallest wins a tie. */
static size_t closest(const struct review *r, const enum fate *fates, const int *ranks, int rank, const double *missing)
{
    size_t best = SIZE_MAX;
    double least = 0;
    for (size_t i = 0; i < r->node->pod_count; i++) {
        if (fates[i] != CANDIDATE || ranks[i] != rank)
            continue;
        const double one = distance(r, missing, i);
        if (best == SIZE_MAX || one < least || (!(one > least) && is_smaller(&r->takes[i], &r->takes[best]))) {
            best = i;
            least = one;
        }
    }
    return best;
}

static bool preemption_failed(struct review *r, const double *missing)
{
    const char *list = "";
    for (size_t s = 0; s < r->shortage_count; s++)
        if (missing[s] > 0)
            list =
                arena_printf(r->arena, "%s(res: %.*s, q: %.0f), ", list, SLICE_ARGS(r->shortages[s].name), missing[s]);
    return reject(
        r, "UnexpectedAdmissionError",
        arena_printf(r->arena,
                     "Unexpected error while attempting to recover from admission failure: preemption: error "
                     "finding a set of pods to preempt: no set of running pods found to reclaim resources: [%s]",
                     list));
}

/* A Guaranteed pod is preempted only if all Burstable and BestEffort pods together are not enough. The same holds
 * for Burstable and BestEffort. */
static bool check_preemption(struct review *r)
{
    enum { RANKS = 3 };
    const size_t count = r->node->pod_count;
    if (r->shortage_count == 0)
        return true;
    enum fate *fates = arena_alloc(r->arena, (count + 1) * sizeof *fates);
    int *ranks = arena_alloc(r->arena, (count + 1) * sizeof *ranks);
    double *missing = arena_alloc(r->arena, r->shortage_count * sizeof *missing);
    for (size_t i = 0; i < count; i++) {
        const struct pod *other = r->node->pods[i];
        fates[i] = may_preempt(r->pod, other) ? CANDIDATE : SPARED;
        ranks[i] = other->qos == POD_QOS_GUARANTEED ? 2 : other->qos == POD_QOS_BEST_EFFORT ? 0 : 1;
    }
    if (missing_after(r, fates, ranks, RANKS, missing) > 0)
        return preemption_failed(r, missing);
    r->verdict.victims = arena_alloc(r->arena, (count + 1) * sizeof(const struct pod *));
    for (int rank = RANKS - 1; rank >= 0; rank--)
        while (missing_after(r, fates, ranks, rank, missing) > 0) {
            const size_t victim = closest(r, fates, ranks, rank, missing);
            if (victim == SIZE_MAX) /* only through rounding of amounts above 2^53 */
                return preemption_failed(r, missing);
            fates[victim] = VICTIM;
            r->verdict.victims[r->verdict.victim_count++] = r->node->pods[victim];
        }
    return true;
}

struct pod_admission_verdict pod_admission_decide(const struct pod *p, const struct pod_admission_node *node,
                                                  struct arena *arena)
{
    static bool (*const checks[])(struct review *r) = {
        check_pressure, check_sysctls, check_os,         check_groups_policy, check_resources,         check_affinity,
        check_ports,    check_taints,  check_preemption, check_apparmor,      check_declared_features,
    };
    struct review r = {.pod = p, .node = node, .arena = arena, .critical = eviction_spares(p)};
    for (size_t i = 0; i < ARRAY_LEN(checks); i++)
        if (!checks[i](&r))
            break;
    return r.verdict;
}

struct pod_admission_verdict pod_admission_decide_resize(const struct pod *p, const struct pod_admission_node *node,
                                                         bool lacks_room, struct arena *arena)
{
    struct review r = {.pod = p, .node = node, .arena = arena, .critical = eviction_spares(p)};
    const bool is_admissible = check_pressure(&r) && check_affinity(&r) && check_taints(&r);
    if (is_admissible && lacks_room && r.critical && check_resources(&r))
        (void)check_preemption(&r); /* the verdict has the result */
    return r.verdict;
}
