/* Rules of the controllers for owners, quotas, namespaces, volumes and nodes, as single reconciles. The expected values are those
 * of kube-controller-manager; tests/differential/controllers_resources.js compares most of them in whole scenarios. */
#include "tests/test.h"

#include "controllers/devices/devices.h"
#include "controllers/storage/volumes.h"
#include "tests/support/fake_view.h"

/* JSON is written with ' for ". The time is 2023-11-14T22:13:20Z. */
#define IN(resource, name, more, rest)                                                                                 \
    resource " {'metadata':{'namespace':'ns','name':'" name "','uid':'u-" name "'" more "}," rest "}"
#define GOING ",'deletionTimestamp':'2023-11-14T22:13:00Z'"
#define POD(name, more, spec, status) IN("pods", name, more, "'spec':{" spec "},'status':{" status "}")
#define CLAIM(name, more, spec) IN(CLAIMS, name, more, "'spec':{" spec "},'status':{'phase':'Pending'}")
#define VOLUME(more, spec)                                                                                             \
    VOLUMES " {'metadata':{'name':'v'" more "},'spec':{'accessModes':['ReadWriteOnce'],'capacity':{'storage':'2Gi'},"  \
            "'csi':{'driver':'d.e','volumeHandle':'h'}" spec "}}"
#define NODE(name, more, spec, ready)                                                                                  \
    "nodes {'metadata':{'name':'" name "','uid':'u-" name "'" more "},'spec':{" spec "},"                              \
    "'status':{'conditions':[{'type':'Ready'," ready "}]}}"

#define NAMES_V "'volumeName':'v'"
#define FOR(claim) ",'claimRef':{'namespace':'ns','name':'" claim "','uid':'u-" claim "'}"
#define BOUND ",'annotations':{'" BIND_COMPLETED "':'yes'}"
#define OF_POD(name) ",'ownerReferences':[{'kind':'Pod','name':'" name "','uid':'u-" name "','controller':true}]"
#define USES(node, claim) "'nodeName':'" node "','volumes':[{'persistentVolumeClaim':{'claimName':'" claim "'}}]"
#define EPHEMERAL "'nodeName':'n','volumes':[{'name':'c','ephemeral':{}}]"
#define ATTACHED                                                                                                       \
    "volumeattachments.storage.k8s.io {'metadata':{'name':"                                                            \
    "'csi-3085971ed5c4a80b3231d3bd83e4a63dbb8d85160b8b17e38cd302b4c72a2a76'},"                                         \
    "'spec':{'attacher':'d.e','nodeName':'n','source':{'persistentVolumeName':'v'}}}"
#define DEFAULT_CLASS                                                                                                  \
    CLASSES " {'metadata':{'name':'s','annotations':{'storageclass.kubernetes.io/is-default-class':'true'}}}"

#define UP "'status':'True'"
#define DOWN_SINCE(time) "'status':'False','lastTransitionTime':'2023-11-14T" time "Z'"
#define TAINT(key, time) "{'key':'node.kubernetes.io/" key "','effect':'NoExecute','timeAdded':'2023-11-14T" time "Z'}"
#define SWAPPED NODE("n", "", "'taints':[" TAINT("not-ready", "22:08:00") "]", DOWN_SINCE("22:13:00"))
#define TOLERATES(key, more) "{'key':'node.kubernetes.io/" key "','operator':'Exists'" more "}"
#define LIMITED ",'tolerationSeconds':300"
#define TOLERANT(unreachable)                                                                                          \
    POD("p", "", "'nodeName':'n','tolerations':[" TOLERATES("not-ready", LIMITED) "," unreachable "]", "")
#define OLD_ZONE(zone) ",'labels':{'failure-domain.beta.kubernetes.io/zone':'" zone "'}"
#define ENDING "namespaces {'metadata':{'name':'ns'" GOING "},'spec':{'finalizers':['kubernetes']},'status':{}}"

#define PROTECTED ",'finalizers':['" CLAIM_PROTECTION "']"
#define BOUND_CLAIM(name, more, status)                                                                                \
    IN(CLAIMS, name, PROTECTED more, "'spec':{},'status':{'phase':'Bound'" status "}")
#define UNUSED_IS(status) ",'conditions':[{'type':'Unused','status':'" status "'}]"

#define RULE_WITH(selector, effect, rest)                                                                              \
    DEVICE_TAINT_RULES " {'metadata':{'name':'r','uid':'u-r','generation':2},'spec':{" selector                        \
                       "'taint':{'key':'k','effect':'" effect "','timeAdded':'2023-11-14T22:13:10Z'}}" rest "}"
#define RULE(selector, effect) RULE_WITH("'deviceSelector':{" selector "},", effect, "")
#define REPORTED(reason)                                                                                               \
    ",'status':{'conditions':[{'type':'EvictionInProgress','observedGeneration':2,'reason':'" reason "'}]}"
#define HOLDS(more)                                                                                                    \
    IN(RESOURCE_CLAIMS, "c", "",                                                                                       \
       "'status':{'reservedFor':[{'uid':'u-p'}],'allocation':{'devices':{'results':["                                  \
       "{'driver':'d.e','pool':'p','device':'a'" more "}]}}}")
#define FOR_A_WHILE ",'tolerations':[{'key':'k','operator':'Exists','effect':'NoExecute','tolerationSeconds':15}]"
#define HOLDER(more) POD("p", more, "'nodeName':'n','resourceClaims':[{'name':'x','resourceClaimName':'c'}]", "")
#define DEVICES(name, generation)                                                                                      \
    RESOURCE_SLICES " {'metadata':{'name':'" name                                                                      \
                    "'},'spec':{'driver':'d.e','pool':{'name':'p','generation':" generation                            \
                    "},'devices':[{'name':'a'},{'name':'b'}]}}"
#define BUDGET(name) IN("poddisruptionbudgets.policy", name, "", "'spec':{'selector':{'matchLabels':{'a':'b'}}}")

static const struct row {
    const char *name;
    const struct controller *controller;
    const char *key;
    const char *objects[5];
    const char *failures;
    const char *has, *lacks; /* parts of the plan's text */
} rows[] = {
    {"an owner may be named in any served version", &controller_garbage, "configmaps|ns/m",
     .objects = {IN("configmaps", "m",
                    ",'ownerReferences':[{'apiVersion':'autoscaling/v1','kind':'HorizontalPodAutoscaler','name':'h',"
                    "'uid':'u-h'}]",
                    "'data':{}")},
     .has = "/configmaps/m "},
    {"a terminating quota is still counted", &controller_resourcequota, "ns/q",
     .objects = {IN("resourcequotas", "q", GOING, "'spec':{'hard':{'pods':'1'}}")}, .has = "'used':{'pods':'0'}"},

    {"a pod without a node uses its claim", &controller_storage_protection, "ns/c",
     .objects = {BOUND_CLAIM("c", "", UNUSED_IS("True")), POD("p", "", USES("", "c"), "")}, .has = "PodUsingPVC"},
    {"so does the pod of an ephemeral volume", &controller_storage_protection, "ns/p-c",
     .objects = {BOUND_CLAIM("p-c", OF_POD("p"), ""), POD("p", "", EPHEMERAL, "")}, .has = "PodUsingPVC"},
    {"the condition is written once", &controller_storage_protection, "ns/c",
     .objects = {BOUND_CLAIM("c", "", UNUSED_IS("True"))}, .lacks = "Unused"},
    {"a pending claim has none", &controller_storage_protection, "ns/c", .objects = {CLAIM("c", PROTECTED, "")},
     .lacks = "Unused"},

    {"a rule evicts", &controller_device_taint_eviction, "ns/p",
     .objects = {RULE("'driver':'d.e','pool':'p','device':'a'", "NoExecute"), HOLDS(""), HOLDER("")},
     .has = "DeletionByDeviceTaintManager"},
    {"with an empty selector too", &controller_device_taint_eviction, "ns/p",
     .objects = {RULE("", "NoExecute"), HOLDS(""), HOLDER("")}, .has = "DeletionByDeviceTaintManager"},
    {"but not without one", &controller_device_taint_eviction, "ns/p",
     .objects = {RULE_WITH("", "NoExecute", ""), HOLDS(""), HOLDER("")}, .lacks = "pods"},
    {"nor from another device", &controller_device_taint_eviction, "ns/p",
     .objects = {RULE("'device':'b'", "NoExecute"), HOLDS(""), HOLDER("")}, .lacks = "pods"},
    {"nor with NoSchedule", &controller_device_taint_eviction, "ns/p",
     .objects = {RULE("", "NoSchedule"), HOLDS(""), HOLDER("")}, .lacks = "pods"},
    {"a toleration counts from timeAdded", &controller_device_taint_eviction, "ns/p",
     .objects = {RULE("", "NoExecute"), HOLDS(FOR_A_WHILE), HOLDER("")}, .has = " again 5001", .lacks = "pods"},
    {"the rule reports that pod", &controller_device_taint_rule, "r",
     .objects = {RULE("", "NoExecute"), HOLDS(FOR_A_WHILE), HOLDER("")},
     .has = "'message':'1 pod needs to be evicted in 1 namespace.','observedGeneration':2"},
    {"but not one that may stay", &controller_device_taint_rule, "r",
     .objects = {RULE("", "NoExecute"), HOLDS(",'tolerations':[{'operator':'Exists'}]"), HOLDER("")},
     .has = "NotStarted"},
    {"a new leader leaves a finished report", &controller_device_taint_rule, "r",
     .objects = {RULE_WITH("'deviceSelector':{},", "NoExecute", REPORTED("Completed"))}, .lacks = "status"},
    {"the effect None gives a preview", &controller_device_taint_rule, "r",
     .objects = {RULE("'pool':'p'", "None"), HOLDS(""), HOLDER(""), DEVICES("old", "1"), DEVICES("new", "2")},
     .has = "2 published devices selected. 1 allocated device selected. 1 pod would be evicted in 1 namespace if"},
    {"once", &controller_device_taint_rule, "r",
     .objects = {RULE_WITH("'deviceSelector':{},", "None", REPORTED("NoEffect")), HOLDS("")}, .lacks = "status"},

    {"a pod with two budgets is warned", &controller_overlapping_budgets, "ns/p",
     .objects = {POD("p", ",'labels':{'a':'b'}", "", ""), BUDGET("x"), BUDGET("y")},
     .has = "MultiplePodDisruptionBudgets"},
    {"one budget is fine", &controller_overlapping_budgets, "ns/p",
     .objects = {POD("p", ",'labels':{'a':'b'}", "", ""), BUDGET("x")}, .lacks = "events"},

    {"a claim is attached for its user, not for its owner", &controller_attach_detach, "disk/d.e^h",
     .objects = {NODE("n", "", "", UP), POD("p", "", "'nodeName':'n'", ""), CLAIM("p-c", OF_POD("p"), NAMES_V),
                 VOLUME("", FOR("p-c"))},
     .lacks = "volumeattachments"},
    {"an ephemeral volume is attached", &controller_attach_detach, "disk/d.e^h",
     .objects = {NODE("n", "", "", UP), POD("p", "", EPHEMERAL, ""), CLAIM("p-c", OF_POD("p"), NAMES_V),
                 VOLUME("", FOR("p-c"))},
     .has = "'nodeName':'n'"},
    {"and stays so", &controller_attach_detach, "n",
     .objects = {ATTACHED, POD("p", "", EPHEMERAL, ""), CLAIM("p-c", OF_POD("p"), NAMES_V), VOLUME("", FOR("p-c"))},
     .lacks = "volumeattachments"},
    {"an owner keeps nothing attached", &controller_attach_detach, "n",
     .objects = {ATTACHED, POD("p", "", EPHEMERAL, ""), CLAIM("p-d", OF_POD("p"), NAMES_V), VOLUME("", FOR("p-d"))},
     .has = "volumeattachments"},
    {"nor does a deleted pod that never started", &controller_attach_detach, "n",
     .objects = {ATTACHED, POD("p", GOING, USES("n", "c"), "'phase':'Pending'"), CLAIM("c", "", NAMES_V),
                 VOLUME("", FOR("c"))},
     .has = "volumeattachments"},
    {"which does not get the volume again", &controller_attach_detach, "disk/d.e^h",
     .objects = {NODE("n", "", "", UP), POD("p", GOING, USES("n", "c"), "'phase':'Pending'"), CLAIM("c", "", NAMES_V),
                 VOLUME("", FOR("c"))},
     .lacks = "volumeattachments"},
    {"it keeps the volume while an init container runs", &controller_attach_detach, "n",
     .objects = {ATTACHED,
                 POD("p", GOING, USES("n", "c"),
                     "'phase':'Pending','initContainerStatuses':[{'state':{'running':{}}}]"),
                 CLAIM("c", "", NAMES_V), VOLUME("", FOR("c"))},
     .lacks = "volumeattachments"},

    {"a claim starts with the size before an unfinished expansion", &controller_persistentvolume_binder, "ns/c",
     .objects = {CLAIM("c", BOUND, NAMES_V),
                 VOLUME(",'annotations':{'volume.alpha.kubernetes.io/pre-resize-capacity':'1Gi'}", FOR("c"))},
     .has = "'capacity':{'storage':'1Gi'}"},
    {"an empty class in the annotation refuses the default one", &controller_persistentvolume_binder, "ns/c",
     .objects = {CLAIM("c", ",'annotations':{'" BETA_CLASS "':''}", ""), DEFAULT_CLASS}, .lacks = "storageClassName"},
    {"a terminating volume is a mismatch", &controller_persistentvolume_binder, "ns/c",
     .objects = {CLAIM("c", "", NAMES_V), VOLUME(GOING, "")}, .has = "the volume is marked for deletion"},
    {"a terminating claim keeps its volume while it is used", &controller_persistentvolume_binder, "ns/c",
     .objects = {CLAIM("c", BOUND GOING, NAMES_V), VOLUME("", ""), POD("p", "", USES("n", "c"), "")},
     .has = "'claimRef'"},
    {"but no longer", &controller_persistentvolume_binder, "ns/c",
     .objects = {CLAIM("c", BOUND GOING, NAMES_V), VOLUME("", "")}, .lacks = "'claimRef'"},

    {"a taint keeps the time of the one that it replaces", &controller_node_lifecycle, "n",
     .objects = {NODE("n", ",'creationTimestamp':'2023-11-14T22:13:20Z'",
                      "'taints':[" TAINT("unreachable", "22:08:00") "]", DOWN_SINCE("22:13:00")),
                 NODE("m", "", "", UP)},
     .has = TAINT("not-ready", "22:08:00")},
    {"so a toleration of both does not begin again", &controller_taint_eviction, "ns/p",
     .objects = {SWAPPED, TOLERANT(TOLERATES("unreachable", LIMITED))}, .has = "DeletionByTaintManager"},
    {"it does if the first taint was tolerated without a limit", &controller_taint_eviction, "ns/p",
     .objects = {SWAPPED, TOLERANT(TOLERATES("unreachable", ""))}, .has = "again 280001"},
    {"the deprecated labels name zones too", &controller_node_lifecycle, "n",
     .objects = {NODE("n", ",'creationTimestamp':'2023-11-14T22:13:20Z'" OLD_ZONE("a"), "", DOWN_SINCE("22:13:00")),
                 NODE("m", OLD_ZONE("b"), "'taints':[" TAINT("not-ready", "22:13:20") "]", DOWN_SINCE("22:13:00")),
                 NODE("o", "", "", UP)},
     .has = "NoExecute"},
    {"the deprecated labels follow the stable ones", &controller_node_lifecycle, "n",
     .objects = {NODE("n",
                      ",'labels':{'kubernetes.io/os':'linux','kubernetes.io/arch':'arm64','beta.kubernetes.io/os':'x'}",
                      "", UP ",'lastHeartbeatTime':'2023-11-14T22:13:20Z'")},
     .has = "'labels':{'beta.kubernetes.io/arch':'arm64','beta.kubernetes.io/os':'linux'}"},
};

static void swap_quotes(char *text, char from, char to)
{
    for (char *c = strchr(text, from); c != NULL; c = strchr(c + 1, from))
        *c = to;
}

/* `text` is the resource, a blank and the object. */
static struct object *add(struct fake_view *v, const char *text)
{
    char *resource = mem_printf("%s", text), *json = strchr(resource, ' ');
    *json++ = '\0';
    swap_quotes(json, '\'', '"');
    struct object *o = fake_view_add(v, resource, "%s", json);
    mem_free(resource);
    return o;
}

static bool plans(struct fake_view *v, const struct row *row)
{
    struct plan *p = fake_view_reconcile(v, row->controller, row->key);
    struct buf text = {0};
    for (size_t i = 0; i < p->count; i++) {
        buf_printf(&text, "%s ", p->actions[i].path);
        json_print(p->actions[i].body, &text);
    }
    buf_printf(&text, " again %llu", (unsigned long long)p->again_ms);
    swap_quotes(text.data, '"', '\'');

    const bool is_right = (row->has == NULL || strstr(text.data, row->has) != NULL) &&
                          (row->lacks == NULL || strstr(text.data, row->lacks) == NULL);
    if (!is_right)
        print_error("%s: %s\n", row->name, text.data);
    buf_release(&text);
    plan_free(p);
    return is_right;
}

static void every_row_holds(void **state UNUSED)
{
    size_t wrong = 0;
    for (const struct row *row = rows; row < rows + ARRAY_LEN(rows); row++) {
        struct fake_view v;
        fake_view_init(&v);
        v.view.failures = slice_str(row->failures == NULL ? "" : row->failures);
        for (size_t i = 0; i < ARRAY_LEN(row->objects) && row->objects[i] != NULL; i++)
            add(&v, row->objects[i]);
        wrong += !plans(&v, row);
        fake_view_release(&v);
    }
    assert_int_equal(wrong, 0);
}

static void any_claim_that_frees_its_name_wakes_the_pod(void **state)
{
    struct fake_view *v = *state;
    struct buf keys = {0};
    add(v, POD("my-pod", "", EPHEMERAL, ""));
    struct object *claim = object_ref(add(v, CLAIM("my-pod-c", "", "")));
    fake_view_remove(v, CLAIMS, claim->key);

    fake_view_keys(v, &controller_ephemeral_volume, CLAIMS, claim, &keys);
    assert_string_equal(keys.data, "ns/my-pod ");
    object_unref(claim);
    buf_release(&keys);
}

static void a_rule_counts_the_pods_that_it_has_evicted(void **state)
{
    struct fake_view *v = *state;
    add(v, RULE("", "NoExecute"));
    add(v, HOLDS(""));
    add(v, HOLDER(""));
    struct row report = {"the report", &controller_device_taint_rule, "r", .has = "PodsPending", .lacks = "since"};
    plan_free(fake_view_reconcile(v, &controller_device_taint_eviction, "ns/p"));
    assert_true(plans(v, &report));

    add(v, HOLDER(GOING));
    report = (struct row){"the end", &controller_device_taint_rule, "r",
                          .has = "'reason':'Completed','message':'1 pod evicted since starting the controller.'"};
    assert_true(plans(v, &report));
    fake_view_remove(v, "pods", "ns/p");
    assert_true(plans(v, &report));
}

static void a_cancelled_eviction_is_reported_once(void **state)
{
    struct fake_view *v = *state;
    add(v, RULE("", "NoExecute"));
    add(v, HOLDS(FOR_A_WHILE));
    add(v, HOLDER(""));
    assert_true(plans(v, &(struct row){"it waits", &controller_device_taint_eviction, "ns/p", .lacks = "Cancelling"}));

    fake_view_remove(v, DEVICE_TAINT_RULES, "r");
    assert_true(plans(v, &(struct row){"it stays", &controller_device_taint_eviction, "ns/p", .has = "Cancelling"}));
    v->view.wall_us++;
    assert_true(plans(v, &(struct row){"once", &controller_device_taint_eviction, "ns/p", .lacks = "Cancelling"}));
}

static void a_claim_without_a_live_pod_becomes_unused(void **state)
{
    struct fake_view *v = *state;
    add(v, BOUND_CLAIM("c", "", UNUSED_IS("False")));
    add(v, POD("p", "", USES("n", "c"), "'phase':'Succeeded'"));
    add(v, POD("q", "", USES("n", "d"), ""));
    assert_true(plans(v, &(struct row){"a pod may be under way", &controller_storage_protection, "ns/c",
                                       .has = " again 1001", .lacks = "Unused"}));

    v->view.wall_us += 2000000;
    assert_true(plans(
        v, &(struct row){"none is", &controller_storage_protection, "ns/c", .has = "'type':'Unused','status':'True'"}));
}

static uint64_t before_1_37(const struct view *, const char *resource)
{
    return strcmp(resource, DEVICE_TAINT_RULES) != 0;
}

static void claims_get_no_condition_while_masters_are_mixed(void **state)
{
    struct fake_view *v = *state;
    v->view.version = before_1_37;
    add(v, BOUND_CLAIM("c", "", ""));
    add(v, POD("p", "", USES("n", "c"), ""));
    assert_true(plans(v, &(struct row){"mixed", &controller_storage_protection, "ns/c", .lacks = "Unused"}));
}

static void evicted_pods_are_collected_first(void **state)
{
    struct fake_view *v = *state;
    const struct row row = {"evicted", &controller_terminated_pod_gc, "finished", .has = "pods/b ", .lacks = "pods/a"};
    v->view.finished_pods = 1;
    add(v, POD("a", "", "", "'phase':'Failed'"));
    add(v, POD("b", "", "", "'phase':'Failed','reason':'Evicted'"));
    assert_true(plans(v, &row));
}

#define BEATING(time) NODE("n", "", "", UP ",'lastHeartbeatTime':'2023-11-14T" time "Z'")

/* Its Lease is not renewed, and the Node is written every 30 seconds. */
static void only_a_new_heartbeat_keeps_a_node_ready(void **state)
{
    static const struct {
        const char *node;
        bool is_silent;
    } writes[] = {{BEATING("22:13:20"), false},
                  {BEATING("22:14:20"), false},
                  {BEATING("22:14:50"), false},
                  {BEATING("22:14:50"), false},
                  {BEATING("22:14:50"), true}};
    struct fake_view *v = *state;
    add(v, "leases.coordination.k8s.io {'metadata':{'namespace':'kube-node-lease','name':'n'}}");
    for (size_t i = 0; i < ARRAY_LEN(writes); i++) {
        v->view.wall_us += 30000000;
        add(v, writes[i].node);
        struct plan *p = fake_view_reconcile(v, &controller_node_lifecycle, "n");
        assert_int_equal(fake_plan_count(p, PLAN_UPDATE), writes[i].is_silent);
        plan_free(p);
    }
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, fake_view_setup, fake_view_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_row_holds),
        CASE(any_claim_that_frees_its_name_wakes_the_pod),
        CASE(a_rule_counts_the_pods_that_it_has_evicted),
        CASE(a_cancelled_eviction_is_reported_once),
        CASE(a_claim_without_a_live_pod_becomes_unused),
        CASE(claims_get_no_condition_while_masters_are_mixed),
        CASE(evicted_pods_are_collected_first),
        CASE(only_a_new_heartbeat_keeps_a_node_ready),
    };
    return RUN_TESTS(tests);
}
