/* An object is replaced or changed while a component's request for it is on its way. The request must have no effect.
 * The component's watches lag from then on, so that it has no reason for another write. */
#include "tests/support/api/direct_http.h"
#include "tests/support/stored_object.h"

#include "common/kube/client/elect.h"
#include "nodeagent/hollow/parts.h"
#include "scheduler/loop/session.h"
#include "scheduler/scheduler.h"

/* NOLINTBEGIN(bugprone-suspicious-include) */
#include "tests/samples/node.c"
#include "tests/samples/node_env.c"
#include "tests/samples/node_runtime.c"

#include "tests/samples/feed_nodeagent.c" /* last, because the others would shadow its names */
#include "tests/support/permissions.h"
/* NOLINTEND(bugprone-suspicious-include) */

#define REPLACED "{'metadata':{'uid':'00000000-0000-0000-0000-000000000002'}}"
#define PODS "/api/v1/namespaces/default/pods"
#define DRA "/apis/resource.k8s.io/v1"
#define POD(name, spec, limits)                                                                                        \
    "{'metadata':{'name':'" name "'},'spec':{" spec "'containers':[{'name':'c','image':'i:1',"                         \
    "'resources':{'limits':{" limits "}}}]}}"
#define ON_NODE "'nodeName':'n1',"

static struct world {
    struct fixture *f;
    struct direct_http http;
    struct kube_client *client;
    struct scheduler_config config;
    struct scheduler_session *scheduler;
    struct sample_node *node;

    const char *method, *resource, *text; /* describe the awaited request */
    char key[256];                        /* of its object in the store; "": it was not sent yet */
} world;

/* --- the race --- */

static void observe_call(void *impl, struct http_call *c)
{
    const bool is_awaited = world.method != NULL && strcmp(c->method, world.method) == 0 &&
                            strstr(c->url, world.resource) != NULL &&
                            memmem(c->body.data, c->body.size, world.text, strlen(world.text)) != NULL;
    if (is_awaited) {
        const char *name = strstr(c->url, world.resource) + strlen(world.resource);
        const char *namespace = strstr(c->url, "/default/") != NULL ? "default/" : "";
        (void)snprintf(world.key, sizeof world.key, "/registry%s%s%.*s", world.resource, namespace,
                       (int)strcspn(name, "/?"), name);
        world.method = NULL;
    }
    direct_http_ops.start(impl, c);
}

static void await_request(const char *method, const char *resource, const char *text)
{
    world.method = method;
    world.resource = resource;
    world.text = text;
}

/* Runs until the awaited request is sent, and lets the patch overtake it. */
static void overtake(const char *patch)
{
    struct direct *d = &world.f->d;
    for (const uint64_t until_ms = d->now_ms + 60000; world.key[0] == '\0';)
        assert_true(direct_step(d, until_ms));

    world.http.lagging = "pods resourceclaims persistentvolumes leases";
    assert_stored(world.f, world.key, "uid");
    stored_merge(world.f, world.key, patch);
    char *before = stored_text(world.f, world.key);

    direct_run_ms(d, 100);
    char *after = stored_text(world.f, world.key);
    assert_string_equal(after, before);
    mem_free(before);
    mem_free(after);
}

static void replace_before(const char *method, const char *resource, const char *text)
{
    await_request(method, resource, text);
    overtake(REPLACED);
}

/* The components see the change only after this has returned. */
static void change(const char *line, const char *body)
{
    struct client c = {0};
    char *text = quoted(body);
    world.http.lagging = "pods resourceclaims persistentvolumes";
    client_send(world.f, &c, line, NULL, NULL, slice_str(text));
    world.http.lagging = NULL;
    if (c.status != 200 && c.status != 201)
        fail_msg("%s: %s", line, c.answer.data);
    client_release(&c);
    mem_free(text);
}

static void await_closed(bool *closed)
{
    direct_run_ms(&world.f->d, 1000);
    assert_true(*closed);
    *closed = false;
}

static int make_world(void **state)
{
    static const char *const endpoint = "https://admin+system:masters";
    static struct http_client_ops ops;
    (void)setup(state); /* it asserts */
    world = (struct world){.f = *state};
    world.f->d.log.level = LOG_ERROR;

    direct_http_init(&world.http, world.f);
    ops = direct_http_ops;
    ops.start = observe_call;
    world.f->d.env.http.ops = &ops;
    world.client = kube_client_new(
        &world.f->d.env, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "t"});
    return 0;
}

static int free_world(void **state)
{
    bool closed = false;
    if (world.scheduler != NULL) {
        scheduler_session_close(world.scheduler, on_closed, &closed);
        await_closed(&closed);
        scheduler_config_release(&world.config);
    }
    for (int i = 0; world.node != NULL && !sample_node_stop(world.node); i++) {
        assert_true(i < 100);
        direct_run_ms(&world.f->d, 100);
    }

    kube_client_close(world.client, on_closed, &closed);
    await_closed(&closed);
    return teardown(state);
}

/* --- the scheduler --- */

#define CLAIMS_DEVICE "'resourceClaims':[{'name':'c','resourceClaimName':'c'}],"
#define SLOW_DEVICE "{'name':'d','bindingConditions':['Attached'],'bindingFailureConditions':['Failed']}"

/* Its node has one CPU and this device. */
static void start_scheduler(const char *device)
{
    change("POST /api/v1/nodes", "{'metadata':{'name':'n1'},'status':{'allocatable':{'cpu':'1','pods':'9'}}}");
    expect(world.f, "PATCH /api/v1/nodes/n1", "{'spec':{'taints':null}}", 200, "");

    char *slice = mem_printf("{'metadata':{'name':'s'},'spec':{'driver':'a.io'," ON_NODE
                             "'pool':{'name':'p','resourceSliceCount':1},'devices':[%s]}}",
                             device);
    change("POST " DRA "/resourceslices", slice);
    change("POST " DRA "/deviceclasses", "{'metadata':{'name':'gpu'},'spec':{'extendedResourceName':'a.io/gpu'}}");
    change(
        "POST " DRA "/namespaces/default/resourceclaims",
        "{'metadata':{'name':'c'},'spec':{'devices':{'requests':[{'name':'r','exactly':{'deviceClassName':'gpu'}}]}}}");
    mem_free(slice);

    scheduler_config_default(&world.config, "default-scheduler");
    world.scheduler = scheduler_session_new(&world.f->d.env, world.client, &world.config);
    direct_run_ms(&world.f->d, 500);
}

static void a_binding(UNUSED void **state)
{
    start_scheduler("");
    change("POST " PODS, POD("p", "", ""));
    replace_before("POST", "/pods/", "Binding");
}

static void the_condition_of_an_unschedulable_pod(UNUSED void **state)
{
    start_scheduler("");
    change("POST " PODS, POD("p", "", "'cpu':'2'"));
    replace_before("PATCH", "/pods/", "Unschedulable");
}

static void the_nomination_of_a_pod_that_waits_for_a_device(UNUSED void **state)
{
    start_scheduler(SLOW_DEVICE);
    change("POST " PODS, POD("p", CLAIMS_DEVICE, ""));
    replace_before("PATCH", "/pods/", "nominatedNodeName");
}

static void preempt(void)
{
    start_scheduler("");
    change("POST " PODS, POD("victim", ON_NODE, "'cpu':'1'"));
    change("POST " PODS, POD("p", "'priorityClassName':'system-node-critical',", "'cpu':'1'"));
}

static void the_condition_of_a_victim(UNUSED void **state)
{
    preempt();
    replace_before("PATCH", "/pods/", "DisruptionTarget");
}

static void the_deletion_of_a_victim(UNUSED void **state)
{
    preempt();
    replace_before("DELETE", "/pods/", "");
}

static void the_reservation_of_a_shared_claim(UNUSED void **state)
{
    start_scheduler("{'name':'d'}");
    change("POST " PODS, POD("first", CLAIMS_DEVICE, ""));
    direct_run_ms(&world.f->d, 500);

    change("POST " PODS, POD("second", CLAIMS_DEVICE, ""));
    replace_before("PATCH", "/resourceclaims/", "second");
}

static void the_name_of_a_pods_extended_claim(UNUSED void **state)
{
    start_scheduler("{'name':'d'}");
    change("POST " PODS, POD("p", "", "'a.io/gpu':'1'"));
    replace_before("PATCH", "/pods/", "extendedResourceClaimStatus");
}

static void the_deletion_of_an_extended_claim(UNUSED void **state)
{
    start_scheduler(SLOW_DEVICE);
    change("POST " PODS, POD("p", "", "'a.io/gpu':'1'"));
    direct_run_ms(&world.f->d, 590000); /* the device has ten minutes */
    replace_before("DELETE", "/resourceclaims/", "");
}

/* --- the node agent --- */

static void start_node(void)
{
    skip_unless_permitted(sample_node_isolate(), "namespaces and mounts");
    world.node = sample_node_start(&world.f->d.env, "nftables");
    direct_run_ms(&world.f->d, 2000);
}

static void the_status_of_a_pod(UNUSED void **state)
{
    start_node();
    change("POST " PODS, POD("p", ON_NODE, ""));
    replace_before("PATCH", "/pods/", "containerStatuses");
}

static void the_first_status_of_a_terminating_pod(UNUSED void **state)
{
    start_node();
    stored_merge(world.f, "/registry/pods/default/p",
                 "{'apiVersion':'v1','kind':'Pod','metadata':{'name':'p','namespace':'default',"
                 "'uid':'00000000-0000-0000-0000-000000000001','finalizers':['a.io/kept'],"
                 "'deletionTimestamp':'2020-01-01T00:00:00Z','deletionGracePeriodSeconds':0},"
                 "'spec':{" ON_NODE "'containers':[{'name':'c','image':'i:1'}]},'status':{'phase':'Running'}}");

    await_request("PATCH", "/pods/", "phase");
    overtake("{'status':{'phase':'Succeeded'}}");
}

static void the_rejection_of_a_pod(UNUSED void **state)
{
    start_node();
    change("POST " PODS, POD("p", ON_NODE, "'cpu':'9999'"));
    replace_before("PATCH", "/pods/", "Pod was rejected");
}

static void the_deletion_of_a_stopped_pod(UNUSED void **state)
{
    start_node();
    change("POST " PODS, POD("p", ON_NODE, ""));
    direct_run_ms(&world.f->d, 2000);

    change("DELETE " PODS "/p", "");
    replace_before("DELETE", "/pods/", "");
}

static void the_deletion_of_an_orphaned_mirror_pod(UNUSED void **state)
{
    start_node();
    change("POST " PODS, "{'metadata':{'name':'p','annotations':{'kubernetes.io/config.mirror':'gone'}},"
                         "'spec':{" ON_NODE "'containers':[{'name':'c','image':'i:1'}]}}");
    replace_before("DELETE", "/pods/", "");
}

static void the_release_of_a_reclaimed_volume(UNUSED void **state)
{
    start_node();
    change("POST /api/v1/persistentvolumes",
           "{'metadata':{'name':'pvc-u','annotations':{'pv.kubernetes.io/provisioned-by':'keelson.io/local-path'}},"
           "'spec':{'capacity':{'storage':'1'},'accessModes':['ReadWriteOnce'],'claimRef':{'name':'c','uid':'u'},"
           "'persistentVolumeReclaimPolicy':'Delete','local':{'path':'/var/lib/agent/volumes/pvc-u'},"
           "'nodeAffinity':{'required':{'nodeSelectorTerms':[{'matchExpressions':["
           "{'key':'kubernetes.io/hostname','operator':'In','values':['n1']}]}]}}}}");
    stored_merge(world.f, "/registry/persistentvolumes/pvc-u", "{'metadata':{'finalizers':['keelson.io/local-path']}}");
    change("DELETE /api/v1/persistentvolumes/pvc-u", "");

    await_request("PATCH", "/persistentvolumes/", "finalizers");
    overtake("{'spec':{'persistentVolumeReclaimPolicy':'Retain'}}");
}

static void the_deletion_of_a_hollow_nodes_pod(UNUSED void **state)
{
    struct hollow_node node = {.name = "n1", .user = "system:node:n1"};
    struct hollow_nodes nodes = {.list = &node, .count = 1};
    (void)map_put(&nodes.by_name, SLICE("n1"), &node);
    change("POST " PODS, POD("p", ON_NODE, ""));
    change("DELETE " PODS "/p", "");

    struct hollow_pods *pods = hollow_pods_new(&world.f->d.env, world.client, &nodes);
    replace_before("DELETE", "/pods/", "");

    bool closed = false;
    hollow_pods_close(pods, on_closed, &closed);
    await_closed(&closed);
    map_release(&nodes.by_name);
}

/* --- a leader --- */

static void on_term(UNUSED void *arg) {}

static void the_release_of_a_lease(UNUSED void **state)
{
    const struct elector_options options = {
        .namespace = "default", .name = "l", .identity = "a", .started = on_term, .stopped = on_term};
    struct elector *e = elector_new(world.client, &options);
    direct_run_ms(&world.f->d, 20500);
    assert_true(elector_leads(e));

    bool closed = false;
    await_request("PATCH", "/leases/", "holderIdentity");
    elector_close(e, on_closed, &closed);
    overtake("{'spec':{'holderIdentity':'b'}}");
    await_closed(&closed);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_binding, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_condition_of_an_unschedulable_pod, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_nomination_of_a_pod_that_waits_for_a_device, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_condition_of_a_victim, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_deletion_of_a_victim, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_reservation_of_a_shared_claim, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_name_of_a_pods_extended_claim, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_deletion_of_an_extended_claim, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_status_of_a_pod, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_first_status_of_a_terminating_pod, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_rejection_of_a_pod, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_deletion_of_a_stopped_pod, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_deletion_of_an_orphaned_mirror_pod, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_release_of_a_reclaimed_volume, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_deletion_of_a_hollow_nodes_pod, make_world, free_world),
        cmocka_unit_test_setup_teardown(the_release_of_a_lease, make_world, free_world),
    };
    return RUN_TESTS(tests);
}
