/* Files of kube-scheduler: what is taken from them, what is refused, and what profiles make of decisions. */
#include "tests/test.h"

#include "common/mem.h"
#include "scheduler/cycle/framework.h"
#include "scheduler/cycle/plugins/plugins.h"

#define HEAD "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n"

static const char *refused(const char *text, struct err *why)
{
    struct scheduler_config c;
    *why = (struct err){0};
    if (scheduler_config_read(slice_str(text), &c, why) != 0)
        return why->message;
    scheduler_config_release(&c);
    return "";
}

static void what_is_not_honoured_is_refused(void **state)
{
    (void)state;
    struct err why;
    assert_string_equal(refused(HEAD, &why), "");
    assert_string_equal(refused(HEAD "leaderElection: {leaderElect: true}\nparallelism: 16\n", &why), "");
    assert_string_equal(refused("{}", &why), "not a KubeSchedulerConfiguration of kubescheduler.config.k8s.io/v1");
    assert_string_equal(refused(HEAD "extenders: [{urlPrefix: 'http://x', tlsConfig: {}}]\n", &why),
                        "extenders: tlsConfig is not supported");
    assert_string_equal(refused(HEAD "extenders: [{urlPrefix: 'http://x', httpTimeout: soon}]\n", &why),
                        "extenders: httpTimeout soon is not a valid duration");
    assert_string_equal(refused(HEAD "extenders: [{urlPrefix: 'http://x', bindVerb: b}, {urlPrefix: 'http://y', "
                                     "bindVerb: b, httpTimeout: 1m30s}]\n",
                                &why),
                        "extenders: only one extender can have a bindVerb");
    assert_string_equal(refused(HEAD "healthzBindAddress: x\n", &why), "healthzBindAddress is not supported");
    assert_string_equal(refused(HEAD "podInitialBackoffSeconds: 60\n", &why),
                        "podMaxBackoffSeconds is less than podInitialBackoffSeconds");
    assert_string_equal(refused(HEAD "profiles: [{schedulerName: a}, {schedulerName: a}]\n", &why),
                        "two profiles have the schedulerName a");
    assert_string_equal(refused(HEAD "profiles: [{plugins: {score: {enabled: [{name: Mine}]}}}]\n", &why),
                        "profile default-scheduler: plugins.score: unknown plugin \"Mine\"");
    assert_string_equal(refused(HEAD "profiles: [{plugins: {permit: {enabled: [{name: Mine}]}}}]\n", &why),
                        "profile default-scheduler: changing plugins.permit is not supported");
    assert_string_equal(
        refused(HEAD "profiles: [{pluginConfig: [{name: NodeResourcesFit, args: {scoringStrategy: {type: "
                     "RequestedToCapacityRatio}}}]}]\n",
                &why),
        "profile default-scheduler: pluginConfig: this scoringStrategy.type of NodeResourcesFit is not supported");
}

static void a_shape_gives_the_scores_of_storage(void **)
{
#define SHAPE(points) HEAD "profiles: [{pluginConfig: [{name: VolumeBinding, args: {shape: [" points "]}}]}]\n"
    struct scheduler_config c;
    struct err why;
    assert_ok(
        scheduler_config_read(SLICE(SHAPE("{utilization: 50, score: 2}, {utilization: 80, score: 5}")), &c, &why));
    const uint8_t *scores = c.profiles[0].storage_scores;
    assert_true(scores[0] == 20 && scores[50] == 20 && scores[61] == 31 && scores[80] == 50 && scores[100] == 50);
    assert_int_equal(c.unknown_keys.size, 0);
    scheduler_config_release(&c);

    assert_non_null(strstr(refused(SHAPE("{utilization: 5}, {utilization: 5}"), &why), "rising utilizations"));
    assert_non_null(strstr(refused(SHAPE("{score: 11}"), &why), "scores from 0 to 10"));
}

static void misspelled_keys_are_named(UNUSED void **state)
{
    static const char *const rows[][2] = {
        {"{schedulername: a, plugin: {}}", "profiles.schedulername,profiles.plugin"},
        {"{plugins: {score: {disable: [{name: '*'}]}}}", "score.disable"},
        {"{plugins: {score: {enabled: [{name: ImageLocality, wieght: 3}]}}}", "enabled.wieght"},
        {"{pluginConfig: [{name: NodeResourcesFit, arg: {}}]}", "pluginConfig.arg"},
        {"{pluginConfig: [{name: InterPodAffinity, args: {hardPodAffinity: 3}}]}", "args.hardPodAffinity"},
        {"{pluginConfig: [{name: NodeResourcesFit, args: {scoringStrategy: {typ: MostAllocated}}}]}",
         "scoringStrategy.typ"},
        {"{schedulerName: a, percentageOfNodesToScore: 5, plugins: {bind: {}, score: {disabled: [{name: '*'}]}}, "
         "pluginConfig: [{name: NodeResourcesFit, args: {kind: NodeResourcesFitArgs, scoringStrategy: "
         "{type: MostAllocated, resources: [{name: cpu, weight: 1}]}}}]}",
         ""},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct scheduler_config c;
        char *text = mem_printf(HEAD "profiles: [%s]\n", rows[i][0]);
        assert_ok(scheduler_config_read(slice_str(text), &c, NULL));
        assert_slice_equal(buf_slice(&c.unknown_keys), rows[i][1]);
        scheduler_config_release(&c);
        mem_free(text);
    }
}

static size_t place_of(const char *name)
{
    size_t i = 0;
    while (strcmp(scheduler_plugins()[i]->name, name) != 0)
        i++;
    return i;
}

static void profiles_choose_plugins(void **state)
{
    (void)state;
    struct scheduler_config c;
    static const char text[] = HEAD
        "podInitialBackoffSeconds: 2\npodMaxBackoffSeconds: 30\n"
        "profiles:\n"
        "- schedulerName: default-scheduler\n"
        "- schedulerName: packer\n"
        "  plugins:\n"
        "    score: {disabled: [{name: '*'}], enabled: [{name: NodeResourcesFit, weight: 7}, {name: ImageLocality}]}\n"
        "    filter: {disabled: [{name: TaintToleration}]}\n"
        "    postFilter: {disabled: [{name: DefaultPreemption}]}\n"
        "  pluginConfig:\n"
        "  - {name: NodeResourcesFit, args: {scoringStrategy: {type: MostAllocated, resources: [{name: cpu, weight: "
        "1}]}}}\n"
        "  - {name: InterPodAffinity, args: {hardPodAffinityWeight: 9}}\n";
    assert_ok(scheduler_config_read(slice_str(text), &c, NULL));
    assert_int_equal(c.count, 2);
    assert_int_equal(c.backoff_min_ms, 2000);
    assert_int_equal(c.backoff_max_ms, 30000);
    assert_null(scheduler_config_find(&c, SLICE("another")));
    const struct profile *usual = scheduler_config_find(&c, SLICE("default-scheduler")),
                         *packer = scheduler_config_find(&c, SLICE("packer"));
    assert_int_equal(usual->weights[place_of("TaintToleration")], 3);
    assert_int_equal(packer->weights[place_of("TaintToleration")], 0);
    assert_int_equal(packer->weights[place_of("NodeResourcesFit")], 7);
    assert_int_equal(packer->weights[place_of("ImageLocality")], 1);
    assert_true(packer->without_filter[place_of("TaintToleration")] &&
                !packer->without_filter[place_of("NodeAffinity")]);
    assert_true(packer->without_preemption && packer->packs);
    assert_int_equal(packer->hard_affinity_weight, 9);
    scheduler_config_release(&c);
}

static void points_change_only_their_plugins(void **state)
{
    static const struct {
        const char *plugins, *name;
        bool filters;
        int32_t weight;
    } rows[] = {
        {"preFilter: {disabled: [{name: '*'}]}", "TaintToleration", true, 3},
        {"preFilter: {disabled: [{name: '*'}]}", "InterPodAffinity", false, 2},
        {"filter: {disabled: [{name: NodeAffinity}]}, preFilter: {enabled: [{name: NodeAffinity}]}", "NodeAffinity",
         false, 2},
        {"preScore: {disabled: [{name: '*'}]}", "ImageLocality", true, 1},
        {"preScore: {disabled: [{name: '*'}]}", "TaintToleration", true, 0},
        {"preScore: {disabled: [{name: '*'}], enabled: [{name: TaintToleration}]}", "TaintToleration", true, 3},
        {"multiPoint: {disabled: [{name: '*'}]}", "Extender", true, 1},
        {"filter: {disabled: [{name: '*'}]}, score: {disabled: [{name: '*'}]}", "Extender", true, 1},
    };
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct scheduler_config c;
        char *text = mem_printf(HEAD "profiles: [{plugins: {%s}}]\n", rows[i].plugins);
        const size_t place = place_of(rows[i].name);
        assert_ok(scheduler_config_read(slice_str(text), &c, NULL));
        if (c.profiles[0].without_filter[place] == rows[i].filters || c.profiles[0].weights[place] != rows[i].weight)
            fail_msg("%s with %s", rows[i].name, rows[i].plugins);
        scheduler_config_release(&c);
        mem_free(text);
    }
}

static void add_node(struct snapshot *s, const char *name, const char *spec, const char *room)
{
    struct object *o;
    char *text = mem_printf("{\"metadata\":{\"name\":\"%s\"},\"spec\":{%s},\"status\":{\"allocatable\":{\"cpu\":\"%s\","
                            "\"memory\":\"8Gi\",\"pods\":\"9\"}}}",
                            name, spec, room);
    assert_ok(object_new(slice_str(text), &o, NULL));
    (void)snapshot_set_node(s, o);
    object_unref(o);
    mem_free(text);
}

/* Where a pod of one CPU goes by the profile. */
static const char *choice(struct snapshot *s, const struct profile *p)
{
    static const char text[] =
        "{\"metadata\":{\"name\":\"x\",\"namespace\":\"ns\",\"uid\":\"u\"},\"spec\":{\"containers\":[{"
        "\"image\":\"i\",\"resources\":{\"requests\":{\"cpu\":\"1\",\"memory\":\"1Gi\"}}}]}}";
    struct object *o;
    struct pod_info info;
    struct decision d;
    struct json_doc *doc = json_doc_new();
    assert_ok(object_new(SLICE(text), &o, NULL));
    pod_info_read(s, &info, o, object_tree(o, doc));
    info.profile = p;
    info.shape += (uint64_t)(uintptr_t)p;
    schedule_cycle(s, &info, 1, &d);
    pod_info_release(&info);
    json_doc_free(doc);
    object_unref(o);
    decision_release(&d);
    return d.node;
}

static void profiles_decide_differently(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct scheduler_config c;
    static const char text[] = HEAD "profiles: [{schedulerName: usual}, {schedulerName: packer, plugins: {filter: "
                                    "{disabled: [{name: TaintToleration}]}, "
                                    "score: {disabled: [{name: '*'}], enabled: [{name: NodeResourcesFit}]}}, "
                                    "pluginConfig: [{name: NodeResourcesFit, "
                                    "args: {scoringStrategy: {type: MostAllocated}}}]}]\n";
    assert_ok(scheduler_config_read(slice_str(text), &c, NULL));
    add_node(&s, "large", "", "16");
    add_node(&s, "small", "", "2");
    assert_string_equal(choice(&s, &c.profiles[0]), "large");
    assert_string_equal(choice(&s, &c.profiles[1]), "small");
    add_node(&s, "tainted", "\"taints\":[{\"key\":\"k\",\"effect\":\"NoSchedule\"}]", "1");
    assert_string_equal(choice(&s, &c.profiles[0]), "large");
    assert_string_equal(choice(&s, &c.profiles[1]), "tainted"); /* it is filled to the brim */
    scheduler_config_release(&c);
    snapshot_release(&s);
}

static void only_listed_resources_are_scored(void **state)
{
    (void)state;
    struct snapshot s = {0};
    struct scheduler_config c;
    static const char text[] =
        HEAD "profiles: [{pluginConfig: [{name: NodeResourcesFit, args: {scoringStrategy: "
             "{type: LeastAllocated, resources: [{name: memory, weight: 0}]}}}], plugins: {score: "
             "{disabled: [{name: '*'}], enabled: [{name: NodeResourcesFit, weight: 100}, {name: "
             "TaintToleration}]}}}]\n";
    assert_ok(scheduler_config_read(slice_str(text), &c, NULL));
    add_node(&s, "large", "\"taints\":[{\"key\":\"k\",\"effect\":\"PreferNoSchedule\"}]", "16");
    add_node(&s, "small", "", "2");
    assert_string_equal(choice(&s, &c.profiles[0]), "small");
    scheduler_config_release(&c);
    snapshot_release(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_not_honoured_is_refused),  cmocka_unit_test(profiles_choose_plugins),
        cmocka_unit_test(points_change_only_their_plugins), cmocka_unit_test(only_listed_resources_are_scored),
        cmocka_unit_test(profiles_decide_differently),      cmocka_unit_test(a_shape_gives_the_scores_of_storage),
        cmocka_unit_test(profiles_decide_differently),      cmocka_unit_test(misspelled_keys_are_named),
    };
    return RUN_TESTS(tests);
}
