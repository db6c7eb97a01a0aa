#include "tests/test.h"

#include "common/mem.h"
#include "scheduler/loop/reduce.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/plugins/plugins.h"

#include <stdio.h>

static void add_node(struct snapshot *s, const char *name, const char *cpu, const char *spec, const char *ready)
{
    char *text = mem_printf("{\"metadata\":{\"name\":\"%s\"},\"spec\":{%s},\"status\":{\"allocatable\":{\"cpu\":\"%s\","
                            "\"memory\":\"4Gi\",\"pods\":\"3\"},\"conditions\":[{\"type\":\"Ready\",\"status\":\"%s\"}]}}",
                            name, spec, cpu, ready);
    struct object *o;
    assert_ok(object_new(slice_str(text), &o, NULL));
    snapshot_set_node(s, o);
    object_unref(o);
    mem_free(text);
}

static struct object *pod(const char *name, const char *cpu, const char *node)
{
    char *text = mem_printf("{\"metadata\":{\"name\":\"%s\",\"namespace\":\"ns\",\"uid\":\"u-%s\",\"ownerReferences\":[{\"uid\":\"o\",\"controller\":true}]},"
                            "\"spec\":{%s%s%s\"containers\":[{\"resources\":{\"requests\":{\"cpu\":\"%s\"}}}]}}",
                            name, name, node[0] != '\0' ? "\"nodeName\":\"" : "", node, node[0] != '\0' ? "\"," : "", cpu);
    struct object *o;
    assert_ok(object_new(slice_str(text), &o, NULL));
    mem_free(text);
    return o;
}

static int64_t taken(const struct snapshot *s, const struct node_info *n, uint32_t kind)
{
    return (int64_t)s->table.taken[kind][n->slot];
}

static void decide(struct snapshot *s, const char *cpu, struct decision *d, bool assume)
{
    static unsigned count;
    char name[16];
    snprintf(name, sizeof name, "p%u", count++);
    struct object *o = pod(name, cpu, "");
    struct json_doc *doc = json_doc_new();
    struct pod_info info;
    pod_info_read(s, &info, o, object_tree(o, doc));
    schedule_cycle(s, &info, 12345, d);
    if (assume && d->node != NULL)
        snapshot_assume(s, &info, d->node);
    pod_info_release(&info);
    json_doc_free(doc);
    object_unref(o);
}

static void spreads_an_owners_pods(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision first, second;
    add_node(&s, "n1", "2", "", "True");
    add_node(&s, "n2", "2", "", "True");
    decide(&s, "100m", &first, true);
    decide(&s, "100m", &second, true);
    assert_string_not_equal(first.node, second.node);
    snapshot_release(&s);
}

static void each_of_the_best_nodes_wins_a_tie_equally_often(void **state)
{
    (void)state;
    static const char *const cpus[] = {"1", "4", "50m", "4", "2", "4", "1"};
    struct snapshot s = {0};
    struct buf winners = {0};
    char name[8];
    for (size_t i = 0; i < ARRAY_LEN(cpus); i++) {
        snprintf(name, sizeof name, "n%zu", i);
        add_node(&s, name, cpus[i], "", "True");
    }
    struct object *o = pod("p", "500m", "");
    struct json_doc *doc = json_doc_new();
    struct pod_info info;
    pod_info_read(&s, &info, o, object_tree(o, doc));
    for (uint64_t random = 0; random < 6; random++) {
        struct decision d;
        schedule_cycle(&s, &info, random, &d);
        buf_append_str(&winners, d.node);
        decision_release(&d);
    }
    assert_string_equal(winners.data, "n1n3n5n1n3n5");
    buf_release(&winners);
    pod_info_release(&info);
    json_doc_free(doc);
    object_unref(o);
    snapshot_release(&s);
}

static void fills_up_and_says_why_not(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision d;
    struct buf text = {0};
    decide(&s, "1", &d, false);
    decision_text(&d, &text);
    assert_string_equal(text.data, "no nodes available to schedule pods");
    add_node(&s, "small", "500m", "", "True");
    add_node(&s, "cordoned", "8", "\"unschedulable\":true", "True");
    add_node(&s, "sick", "8", "\"taints\":[{\"key\":\"a\",\"value\":\"b\",\"effect\":\"NoExecute\"}]", "Unknown");
    add_node(&s, "small2", "1000m", "", "True");
    decide(&s, "2", &d, false);
    assert_null(d.node);
    buf_reset(&text);
    decision_text(&d, &text);
    assert_string_equal(text.data, "0/4 nodes are available: 1 node(s) had untolerated taint(s), 1 node(s) were unschedulable, 2 Insufficient cpu. "
                                   "preemption: 0/4 nodes are available: 4 Preemption is not helpful for scheduling.");
    decide(&s, "900m", &d, true);
    assert_string_equal(d.node, "small2");
    decide(&s, "200m", &d, false);
    assert_string_equal(d.node, "small");
    buf_release(&text);
    snapshot_release(&s);
}

static void counts_pods_and_frees_their_room(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision d;
    add_node(&s, "n1", "8", "", "True");
    for (int i = 0; i < 3; i++) {
        decide(&s, "1m", &d, true);
        assert_non_null(d.node);
    }
    decide(&s, "1m", &d, false);
    assert_null(d.node);
    assert_string_equal(d.reasons[0].text, "Too many pods");
    struct object *o = pod("p-real", "7", "n1");
    size_t at = 0;
    struct map_entry *e = map_next(&s.placed, &at);
    snapshot_remove_pod(&s, map_key(e));
    snapshot_set_pod(&s, o);
    snapshot_set_pod(&s, o);
    struct node_info *n = map_get(&s.nodes, SLICE("n1"));
    assert_int_equal(taken(&s, n, RESOURCE_CPU), 7002);
    assert_int_equal(taken(&s, n, RESOURCE_PODS), 3);
    snapshot_remove_pod(&s, SLICE("ns/p-real"));
    assert_int_equal(taken(&s, n, RESOURCE_CPU), 2);
    object_unref(o);
    snapshot_release(&s);
}

static void an_assumption_lasts_until_the_cache_shows_the_node(void **state)
{
    (void)state;
    struct snapshot s = {0};
    add_node(&s, "n1", "8", "", "True");
    struct object *unbound = pod("p", "1", ""), *bound = pod("p", "1", "n1");
    struct json_doc *doc = json_doc_new();
    struct pod_info info;
    pod_info_read(&s, &info, unbound, object_tree(unbound, doc));
    snapshot_assume(&s, &info, "n1");
    snapshot_set_pod(&s, unbound); /* old news does not undo it */
    struct node_info *n = map_get(&s.nodes, SLICE("n1"));
    assert_int_equal(taken(&s, n, RESOURCE_CPU), 1000);
    snapshot_set_pod(&s, bound);
    snapshot_forget(&s, SLICE("ns/p")); /* it is no assumption any more */
    assert_int_equal(taken(&s, n, RESOURCE_CPU), 1000);
    snapshot_remove_node(&s, SLICE("n1"));
    snapshot_remove_pod(&s, SLICE("ns/p"));
    assert_null(map_get(&s.nodes, SLICE("n1")));
    pod_info_release(&info);
    json_doc_free(doc);
    object_unref(unbound);
    object_unref(bound);
    snapshot_release(&s);
}

/* Why a pod with that spec does not fit on the one node there is; NULL: it does. */
static const char *why_not(struct snapshot *s, const char *spec, struct decision *d)
{
    char *text = mem_printf("{\"metadata\":{\"name\":\"x\",\"namespace\":\"ns\",\"uid\":\"u-x\"},\"spec\":{%s}}", spec);
    struct object *o;
    assert_ok(object_new(slice_str(text), &o, NULL));
    struct json_doc *doc = json_doc_new();
    struct pod_info info;
    pod_info_read(s, &info, o, object_tree(o, doc));
    schedule_cycle(s, &info, 1, d);
    pod_info_release(&info);
    json_doc_free(doc);
    object_unref(o);
    mem_free(text);
    return d->node != NULL ? NULL : d->reasons[0].text;
}

static void a_node_that_lacks_two_things_counts_once(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision d;
    struct buf text = {0};
    add_node(&s, "n1", "1", "", "True");
    assert_non_null(why_not(&s, "\"containers\":[{\"resources\":{\"requests\":{\"cpu\":\"9\",\"memory\":\"9Gi\"}}}]", &d));
    decision_text(&d, &text);
    assert_string_equal(text.data, "0/1 nodes are available: 1 Insufficient cpu, 1 Insufficient memory. preemption: "
                                   "0/1 nodes are available: 1 Preemption is not helpful for scheduling.");
    buf_release(&text);
    snapshot_release(&s);
}

static void taints_keep_away_who_does_not_tolerate_them(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision d;
    add_node(&s, "n1", "8", "\"taints\":[{\"key\":\"k\",\"value\":\"v\",\"effect\":\"NoSchedule\"}]", "True");
    assert_string_equal(why_not(&s, "", &d), "node(s) had untolerated taint(s)");
    assert_null(why_not(&s, "\"tolerations\":[{\"key\":\"k\",\"value\":\"v\"}]", &d));
    assert_null(why_not(&s, "\"tolerations\":[{\"key\":\"k\",\"operator\":\"Exists\",\"effect\":\"NoSchedule\"}]", &d));
    assert_null(why_not(&s, "\"tolerations\":[{\"operator\":\"Exists\"}]", &d));
    assert_non_null(why_not(&s, "\"tolerations\":[{\"key\":\"k\",\"value\":\"w\"}]", &d));
    assert_non_null(why_not(&s, "\"tolerations\":[{\"key\":\"k\",\"operator\":\"Exists\",\"effect\":\"NoExecute\"}]", &d));
    snapshot_release(&s);
}

#define REQUIRED(terms) "\"affinity\":{\"nodeAffinity\":{\"requiredDuringSchedulingIgnoredDuringExecution\":{\"nodeSelectorTerms\":[" terms "]}}}"
#define LABEL(op, values) "{\"matchExpressions\":[{\"key\":\"cores\",\"operator\":\"" op "\",\"values\":[" values "]}]}"

static void nodes_are_selected_by_labels(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision d;
    struct object *o;
    assert_ok(object_new(SLICE("{\"metadata\":{\"name\":\"n1\",\"labels\":{\"disk\":\"ssd\",\"cores\":\"8\"}},"
                               "\"status\":{\"allocatable\":{\"cpu\":\"8\",\"memory\":\"1Gi\",\"pods\":\"9\"}}}"), &o, NULL));
    snapshot_set_node(&s, o);
    object_unref(o);
    assert_null(why_not(&s, "\"nodeSelector\":{\"disk\":\"ssd\"}", &d));
    assert_string_equal(why_not(&s, "\"nodeSelector\":{\"disk\":\"hdd\"}", &d), "node(s) didn't match Pod's node affinity/selector");
    assert_null(why_not(&s, REQUIRED(LABEL("Gt", "\"4\"")), &d));
    assert_non_null(why_not(&s, REQUIRED(LABEL("Lt", "\"4\"")), &d));
    assert_null(why_not(&s, REQUIRED(LABEL("Lt", "\"4\"") "," LABEL("In", "\"7\",\"8\"")), &d));
    assert_non_null(why_not(&s, REQUIRED(LABEL("NotIn", "\"8\"")), &d));
    assert_non_null(why_not(&s, REQUIRED(LABEL("DoesNotExist", "")), &d));
    assert_non_null(why_not(&s, REQUIRED("{}"), &d));
    assert_null(why_not(&s, REQUIRED("{\"matchFields\":[{\"key\":\"metadata.name\",\"operator\":\"In\",\"values\":[\"n1\"]}]}"), &d));
    snapshot_release(&s);
}

#define PORT(extra) "\"containers\":[{\"ports\":[{\"hostPort\":80" extra "}]}]"

static void host_ports_are_given_once(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision d;
    struct object *o;
    add_node(&s, "n1", "8", "", "True");
    assert_null(why_not(&s, PORT(""), &d));
    assert_ok(object_new(SLICE("{\"metadata\":{\"name\":\"y\",\"namespace\":\"ns\",\"uid\":\"y\"},\"spec\":{\"nodeName\":\"n1\","
                               PORT(",\"hostIP\":\"10.0.0.1\"") "}}"), &o, NULL));
    snapshot_set_pod(&s, o);
    object_unref(o);
    assert_string_equal(why_not(&s, PORT(""), &d), "node(s) didn't have free ports for the requested pod ports");
    assert_null(why_not(&s, PORT(",\"hostIP\":\"10.0.0.2\""), &d));
    assert_null(why_not(&s, PORT(",\"protocol\":\"UDP\""), &d));
    snapshot_release(&s);
}

static bool sets_node(struct snapshot *s, const char *cpu, const char *spec, const char *status)
{
    char *text = mem_printf("{\"metadata\":{\"name\":\"n1\"},\"spec\":{%s},\"status\":{\"allocatable\":{\"cpu\":\"%s\"}%s}}", spec,
                            cpu, status);
    struct object *o;
    assert_ok(object_new(slice_str(text), &o, NULL));
    bool more = snapshot_set_node(s, o);
    object_unref(o);
    mem_free(text);
    return more;
}

/* Pods that wait are looked at again for these only. */
static void a_node_tells_when_it_may_take_more(void **state)
{
    (void)state;
    struct snapshot s = {0};
    assert_true(sets_node(&s, "4", "", ""));
    assert_false(sets_node(&s, "4", "", ",\"conditions\":[{\"type\":\"Ready\"}]"));
    assert_false(sets_node(&s, "3", "", ""));
    assert_true(sets_node(&s, "5", "", ""));
    assert_false(sets_node(&s, "5", "\"unschedulable\":true", ""));
    assert_true(sets_node(&s, "5", "", ""));
    assert_true(sets_node(&s, "5", "\"taints\":[{\"key\":\"k\",\"effect\":\"NoSchedule\"}]", "")); /* other pods tolerate it */
    snapshot_release(&s);
}

/* What is kept of a pod with a node takes the room that the whole pod takes. */
static void a_reduction_takes_the_same_room(void **state)
{
    (void)state;
    static const char text[] =
        "{\"metadata\":{\"name\":\"p\",\"namespace\":\"ns\",\"uid\":\"u\",\"ownerReferences\":[{\"uid\":\"o\",\"controller\":true}]},"
        "\"spec\":{\"nodeName\":\"n1\",\"containers\":[{\"name\":\"a\",\"env\":[{\"name\":\"E\"}],\"resources\":{\"requests\":"
        "{\"cpu\":\"2\"}}},{\"name\":\"b\",\"ports\":[{\"hostPort\":80}]}],\"initContainers\":[{\"resources\":{\"requests\":"
        "{\"memory\":\"1Gi\"}}}],\"overhead\":{\"cpu\":\"1\"}},\"status\":{\"phase\":\"Running\"}}";
    struct buf kept = {0};
    scheduler_reduce(slice_str(text), &kept);
    assert_null(strstr(kept.data, "env"));
    struct slice both[] = {slice_str(text), buf_slice(&kept)};
    for (size_t i = 0; i < ARRAY_LEN(both); i++) {
        struct snapshot s = {0};
        struct object *o;
        assert_ok(object_new(both[i], &o, NULL));
        snapshot_set_pod(&s, o);
        const struct node_info *n = map_get(&s.nodes, SLICE("n1"));
        assert_int_equal(taken(&s, n, RESOURCE_CPU), 3000);
        assert_int_equal(taken(&s, n, RESOURCE_MEMORY), 1 << 30);
        const struct placed_pod *p = map_get(&s.placed, SLICE("ns/p"));
        assert_int_equal(p->load->port_count, 1);
        assert_int_equal(p->owner, hash_bytes(SLICE("o")));
        object_unref(o);
        snapshot_release(&s);
    }
    buf_release(&kept);
}

#define DEVICES(a, b) "\"containers\":[{\"resources\":{\"requests\":{\"example.com/a\":\"" a "\",\"example.com/b\":\"" b "\"}}}]"

/* What is kept of nodes for one template answers for no other. */
static void pods_that_ask_for_other_amounts_are_not_alike(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision d;
    struct object *o;
    assert_ok(object_new(SLICE("{\"metadata\":{\"name\":\"n1\"},\"status\":{\"allocatable\":{\"pods\":\"9\",\"example.com/a\":\"2\","
                               "\"example.com/b\":\"2\"}}}"), &o, NULL));
    snapshot_set_node(&s, o);
    object_unref(o);
    assert_null(why_not(&s, DEVICES("2", "2"), &d));
    assert_string_equal(why_not(&s, DEVICES("1", "963"), &d), "Insufficient example.com/b");
    snapshot_release(&s);
}

static void one_of_many_nodes_is_found(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision d;
    char name[16];
    for (int i = 0; i < 1000; i++) {
        snprintf(name, sizeof name, "n%d", i);
        add_node(&s, name, i == 777 ? "8" : "1", "", "True");
    }
    decide(&s, "4", &d, false);
    assert_string_equal(d.node, "n777");
    assert_int_equal(d.nodes, 1000);
    snapshot_release(&s);
}

/* Pods that name their node are counted whatever they request. */
static void huge_requests_do_not_wrap_around(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct decision d;
    char name[16];
    add_node(&s, "n1", "2", "", "True");
    for (int i = 0; i < 2; i++) {
        snprintf(name, sizeof name, "huge%d", i);
        struct object *o = pod(name, "9E", "n1");
        snapshot_set_pod(&s, o);
        object_unref(o);
    }
    decide(&s, "1", &d, false);
    assert_null(d.node);
    snapshot_remove_pod(&s, SLICE("ns/huge0"));
    snapshot_remove_pod(&s, SLICE("ns/huge1"));
    decide(&s, "2", &d, false);
    assert_string_equal(d.node, "n1");
    snapshot_release(&s);
}

static uint32_t kind_named(struct table *t, const char *name, bool of_node)
{
    struct arena memory = {0};
    struct amounts one = {.memory = &memory};
    struct needs needs;
    amounts_set(&one, slice_str(name), (struct quantity){.nano = 1});
    if (of_node)
        assert_true(table_set_room(t, table_add(t), &one));
    needs_read(t, &one, &needs);
    arena_clear(&memory);
    return needs.all[0].kind;
}

static void invented_resources_do_not_displace_real_ones(void **state)
{
    (void)state;
    struct table t = {0};
    char name[32];
    for (int i = 0; i < RESOURCES_MAX; i++) {
        snprintf(name, sizeof name, "example.com/r%d", i);
        (void)kind_named(&t, name, false);
    }
    (void)kind_named(&t, "example.com/gpu", true);
    assert_string_equal(table_name(&t, kind_named(&t, "example.com/gpu", false)), "example.com/gpu");
    table_release(&t);
}

static void unreadable_selectors_fail_closed(void **state)
{
#define UNREADABLE "{\"matchExpressions\":[{\"key\":\"a\",\"operator\":\"Near\"}]}"
#define TERM "{\"requiredDuringSchedulingIgnoredDuringExecution\":[{\"labelSelector\":" UNREADABLE "}]}"
    (void)state;
    struct json_doc *d = json_doc_new();
    struct json *tree;
    struct object *budget;
    struct map budgets = {0};
    assert_ok(json_parse(d, SLICE("{\"metadata\":{\"namespace\":\"ns\"},\"spec\":{\"affinity\":{\"podAffinity\":" TERM
                                  ",\"podAntiAffinity\":" TERM "}}}"), &tree, NULL));
    struct pod_terms terms = pod_terms_read(tree);
    assert_false(pod_term_matches(&terms.all[0], NULL, SLICE("ns"), NULL));
    assert_true(pod_term_matches(&terms.all[1], NULL, SLICE("ns"), NULL));
    assert_ok(object_new(SLICE("{\"metadata\":{\"name\":\"b\",\"namespace\":\"ns\"},\"spec\":{\"selector\":" UNREADABLE "}}"), &budget, NULL));
    budgets_set(&budgets, budget);
    budgets_begin(&budgets);
    assert_true(budgets_take(&budgets, SLICE("ns/p"), NULL));
    budgets_release(&budgets);
    object_unref(budget);
    pod_terms_release(&terms);
    json_doc_free(d);
}

struct cpu_and_memory {
    int milli_cpu, bytes;
};

static struct object *with_amounts(const char *name, const char *before, struct cpu_and_memory a, const char *after)
{
    char *text = mem_printf("{\"metadata\":{\"name\":\"%s\",\"uid\":\"u\"},%s{\"cpu\":\"%dm\",\"memory\":\"%d\"}%s}", name,
                            before, a.milli_cpu, a.bytes, after);
    struct object *o;
    assert_ok(object_new(slice_str(text), &o, NULL));
    mem_free(text);
    return o;
}

/* The scores are those that Kubernetes 1.36 expects in balanced_allocation_test.go. */
static void balance_scores_as_in_kubernetes(void **state UNUSED)
{
    static const struct {
        struct cpu_and_memory node, placed, pod;
        int32_t score;
    } rows[] = {
        {{4000, 10000}, {0, 0}, {3000, 5000}, 68},        {{6000, 10000}, {0, 0}, {3000, 5000}, 75},
        {{10000, 20000}, {3000, 0}, {3000, 5000}, 73},    {{10000, 20000}, {3000, 5000}, {3000, 5000}, 74},
        {{10000, 50000}, {3000, 5000}, {3000, 5000}, 70}, {{3000, 5000}, {3000, 0}, {0, 5000}, 100},
        {{3000, 5000}, {0, 0}, {0, 5000}, 50},            {{6000, 10000}, {3000, 0}, {3000, 0}, 62},
        {{6000, 10000}, {3000, 5000}, {3000, 0}, 62},     {{4000, 10000}, {0, 0}, {0, 0}, 0},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct object *node = with_amounts("n", "\"status\":{\"allocatable\":", rows[i].node, "}");
        struct object *placed = with_amounts(
            "a", "\"spec\":{\"nodeName\":\"n\",\"containers\":[{\"resources\":{\"requests\":", rows[i].placed, "}}]}");
        struct object *o = with_amounts("b", "\"spec\":{\"containers\":[{\"resources\":{\"requests\":", rows[i].pod, "}}]}");
        struct snapshot s = {0};
        snapshot_set_node(&s, node);
        snapshot_set_pod(&s, placed);

        struct json_doc *doc = json_doc_new();
        struct pod_info info;
        pod_info_read(&s, &info, o, object_tree(o, doc));
        struct cycle c = {.snapshot = &s, .table = &s.table, .pod = &info};
        assert_int_equal(plugin_resources_balance.rate(&c, NULL, map_get(&s.nodes, SLICE("n"))), rows[i].score);

        pod_info_release(&info);
        json_doc_free(doc);
        snapshot_release(&s);
        object_unref(o);
        object_unref(placed);
        object_unref(node);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_node_tells_when_it_may_take_more),
        cmocka_unit_test(a_reduction_takes_the_same_room),
        cmocka_unit_test(one_of_many_nodes_is_found),
        cmocka_unit_test(pods_that_ask_for_other_amounts_are_not_alike),
        cmocka_unit_test(spreads_an_owners_pods),
        cmocka_unit_test(each_of_the_best_nodes_wins_a_tie_equally_often),
        cmocka_unit_test(fills_up_and_says_why_not),
        cmocka_unit_test(counts_pods_and_frees_their_room),
        cmocka_unit_test(a_node_that_lacks_two_things_counts_once),
        cmocka_unit_test(taints_keep_away_who_does_not_tolerate_them),
        cmocka_unit_test(nodes_are_selected_by_labels),
        cmocka_unit_test(host_ports_are_given_once),
        cmocka_unit_test(an_assumption_lasts_until_the_cache_shows_the_node),
        cmocka_unit_test(huge_requests_do_not_wrap_around),
        cmocka_unit_test(invented_resources_do_not_displace_real_ones),
        cmocka_unit_test(unreadable_selectors_fail_closed),
        cmocka_unit_test(balance_scores_as_in_kubernetes),
    };
    return RUN_TESTS(tests);
}
