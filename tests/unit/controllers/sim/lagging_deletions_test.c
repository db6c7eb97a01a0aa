/* The controllers beside an API server in virtual time, while one of their watches lags. A user takes away the reason
 * for a deletion, and only the lagging watch would show that. An object named "control" lacks that step. */
#include "tests/support/api/sim_leaders.h"

#include "common/kube/fields.h"
#include "scheduler/cycle/snapshot.h"
#include "scheduler/loop/report.h"

#define CORE "/api/v1/namespaces/default"
#define APPS "/apis/apps/v1/namespaces/default"
#define JOBS "/apis/batch/v1/namespaces/default/jobs"
#define WIDGETS "/apis/example.com/v1/namespaces/default/widgets"
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define OWNER "/apis/rbac.authorization.k8s.io/v1/namespaces/default/roles/owner"
#define ADMISSION "/apis/admissionregistration.k8s.io/v1"
#define SHOP "/api/v1/namespaces/shop"
#define CONTAINERS "'containers':[{'name':'c','image':'i'}]"
#define SCHEMA "'schema':{'openAPIV3Schema':{'type':'object'}}"
#define LAG_MS 1500
#define REST_MS 5000

struct kind_row {
    const char *collection, *watch, *members;
};

static const struct kind_row dependents[] = {
    {CORE "/persistentvolumeclaims", "/persistentvolumeclaims",
     "'spec':{'accessModes':['ReadWriteOnce'],'resources':{'requests':{'storage':'1'}}}"},
    {CORE "/configmaps", "/configmaps", "'data':{}"},
    {CORE "/secrets", "/secrets", "'data':{}"},
    {WIDGETS, "/keelson.io/v1/metadata", "'apiVersion':'example.com/v1','kind':'Widget'"},
};

static struct sim s;
static struct arena texts;

#define TEXT(...) arena_printf(&texts, __VA_ARGS__)
#define SEND(line, ...) must(&s, tell(&s, line, __VA_ARGS__), line)

static void run_ms(unsigned ms) { direct_run_ms(&s.f->d, ms); }

static void define(const char *plural, const char *kind)
{
    SEND("POST " DEFINITIONS,
         "{'metadata':{'name':'%s.example.com'},'spec':{'group':'example.com','scope':'Namespaced','names':{"
         "'plural':'%s','kind':'%s'},'versions':[{'name':'v1','served':true,'storage':true," SCHEMA "}]}}",
         plural, plural, kind);
}

static int start(void **state)
{
    assert_ok(setup(state));
    sim_init(&s, *state, 1);
    define("widgets", "Widget");
    define("gadgets", "Gadget"); /* it keeps the group's version served */
    begin_leaders(&s);
    run_ms(REST_MS);
    return 0;
}

static int stop(void **state)
{
    end_leaders(&s);
    arena_clear(&texts);
    return teardown(state);
}

/* NULL: the object does not exist. */
static const char *field_of(const char *path, const char *field)
{
    struct json_doc *d = json_doc_new();
    struct json *o = NULL;
    const int status = ask(s.f, TEXT("GET %s", path), "", d, &o);
    const char *value = TEXT("%.*s", SLICE_ARGS(json_string_at(o, field)));
    json_doc_free(d);
    assert_true(status == 200 || status == 404);
    return status == 200 ? value : NULL;
}

static void assert_kept(const char *path, bool wanted)
{
    const char *deleted = field_of(path, "metadata.deletionTimestamp");
    if ((deleted != NULL && deleted[0] == '\0') != wanted)
        fail_msg("%s was %s", path, wanted ? "deleted" : "not deleted");
}

static void begin_lag(const char *watch)
{
    run_ms(200);
    s.http.lagging = watch;
}

static void end_lag(void)
{
    run_ms(LAG_MS);
    s.http.lagging = NULL;
    run_ms(REST_MS);
}

/* Creates the Role "owner" and a dependent. Returns the dependent's path. */
static const char *create_owned(const struct kind_row *k, const char *name)
{
    SEND("PUT " OWNER, "{'metadata':{'name':'owner'}}");
    SEND(TEXT("POST %s", k->collection),
         "{%s,'metadata':{'name':'%s','ownerReferences':[{'apiVersion':'rbac.authorization.k8s.io/v1','kind':'Role',"
         "'name':'owner','uid':'%s'}]}}",
         k->members, name, field_of(OWNER, "metadata.uid"));
    return TEXT("%s/%s", k->collection, name);
}

static void a_released_dependent_stays(void **state UNUSED)
{
    for (const struct kind_row *k = dependents; k < dependents + ARRAY_LEN(dependents); k++) {
        const char *released = create_owned(k, "released"), *control = create_owned(k, "control");
        begin_lag(k->watch);
        SEND(TEXT("PATCH %s", released), "{'metadata':{'ownerReferences':null}}");
        SEND("DELETE " OWNER, "{}");
        end_lag();
        assert_kept(released, true);
        assert_kept(control, false);
    }
}

/* A cache that lists again never shows an owner that has come and gone meanwhile. */
static void an_owner_that_no_cache_has_shown_takes_its_dependent_along(void **state)
{
    (void)state;
    begin_lag("/roles");
    const char *path = create_owned(&dependents[1], "dependent");
    run_ms(LAG_MS);
    assert_kept(path, true);

    assert_int_equal(ask(s.f, "DELETE " OWNER, "", NULL, NULL), 200);
    run_ms(REST_MS);
    assert_kept(path, false);
    end_lag();
}

static void a_new_dependent_is_orphaned(void **state UNUSED)
{
    for (const struct kind_row *k = dependents; k < dependents + ARRAY_LEN(dependents); k++) {
        begin_lag(k->watch);
        const char *path = create_owned(k, "new");
        SEND("DELETE " OWNER, "{'propagationPolicy':'Orphan'}");
        end_lag();
        assert_kept(path, true);
        assert_null(field_of(OWNER, "metadata.uid"));
    }
}

static void an_owner_that_changes_to_orphaning_keeps_its_dependents(void **state UNUSED)
{
    const char *blocker = create_owned(&dependents[2], "blocker");
    const char *owners = TEXT("'ownerReferences':[{'apiVersion':'rbac.authorization.k8s.io/v1','kind':'Role',"
                              "'name':'owner','uid':'%s','blockOwnerDeletion':true}]",
                              field_of(OWNER, "metadata.uid"));
    SEND(TEXT("PATCH %s", blocker), "{'metadata':{'finalizers':['example.com/hold'],%s}}", owners);
    SEND("DELETE " OWNER, "{'propagationPolicy':'Foreground'}");

    begin_lag("/roles /keelson.io/v1/metadata");
    SEND("DELETE " OWNER, "{'propagationPolicy':'Orphan'}");
    SEND("POST " CORE "/configmaps", "{'metadata':{'name':'data',%s}}", owners);
    end_lag();
    assert_kept(blocker, false);
    assert_kept(CORE "/configmaps/data", true);
}

static void orphaning_outlasts_a_cache_that_does_not_load(void **state UNUSED)
{
    const struct kind_row *custom = &dependents[ARRAY_LEN(dependents) - 1];
    const char *path = create_owned(custom, "old");
    end_leaders(&s);
    begin_lag(custom->watch);
    begin_leaders(&s);
    SEND("DELETE " OWNER, "{'propagationPolicy':'Orphan'}");
    run_ms(45000);
    end_lag();
    run_ms(REST_MS);
    assert_kept(path, true);
    assert_null(field_of(OWNER, "metadata.uid"));

    struct client events = {0};
    client_send(s.f, &events, "GET " CORE "/events?fieldSelector=reason=OrphaningDelayed", NULL, NULL, SLICE(""));
    assert_non_null(strstr(events.answer.data, "cannot read gadgets.example.com")); /* the first of both */
    client_release(&events);
}

static void orphaning_is_quick_without_a_lag(void **state UNUSED)
{
    const char *path = create_owned(&dependents[1], "orphan");
    SEND("DELETE " OWNER, "{'propagationPolicy':'Orphan'}");
    run_ms(500);
    assert_null(field_of(OWNER, "metadata.uid"));
    assert_kept(path, true);
}

/* Several changes pass while each request of the controllers travels. */
static void change_constantly(const char *path)
{
    s.http.latency_ms = 40;
    for (int i = 0; i < 150; i++)
        (void)tell(&s, TEXT("PATCH %s", path), "{'metadata':{'labels':{'n':'%d'},'annotations':{'n':'%d'}}}", i, i);
}

static void create_set(const char *name, int replicas)
{
    SEND("POST " APPS "/replicasets",
         "{'metadata':{'name':'%s'},'spec':{'replicas':%d,'selector':{'matchLabels':{'app':'%s'}},"
         "'template':{'metadata':{'labels':{'app':'%s'}},'spec':{" CONTAINERS "}}}}",
         name, replicas, name, name);
}

static void create_pod(const char *name, const char *app, const char *node)
{
    SEND("POST " CORE "/pods",
         "{'metadata':{'name':'%s','labels':{'app':'%s'}},'spec':{'nodeName':'%s'," CONTAINERS "}}", name, app, node);
}

#define TAINTED "{'spec':{'taints':[{'key':'k','effect':'NoExecute'}]}}"

static void an_object_that_changes_constantly_is_collected(void **state UNUSED)
{
    const char *dependent = create_owned(&dependents[1], "busy");
    create_pod("surplus", "web", "");
    create_set("web", 1);
    SEND("POST /api/v1/nodes", "{'metadata':{'name':'n'}}");
    create_pod("evicted", "other", "n");
    run_ms(200);
    s.http.latency_ms = 40;

    SEND("DELETE " OWNER, "{}");
    change_constantly(dependent);
    assert_kept(dependent, false);

    SEND("PATCH " APPS "/replicasets/web", "{'spec':{'replicas':0}}");
    change_constantly(CORE "/pods/surplus");
    assert_kept(CORE "/pods/surplus", false);

    SEND("PATCH /api/v1/nodes/n", TAINTED);
    change_constantly(CORE "/pods/evicted");
    assert_kept(CORE "/pods/evicted", false);
}

static void a_release_counts_at_any_moment_of_constant_change(void **state UNUSED)
{
    unsigned released = 0, moments = 0;
    for (; moments < 100 && released + 2 > moments; moments++) {
        const char *path = create_owned(&dependents[1], TEXT("busy-%u", moments));
        run_ms(200);
        s.http.latency_ms = 40;
        SEND("DELETE " OWNER, "{}");
        for (unsigned i = 0; i < moments; i++)
            (void)tell(&s, TEXT("PATCH %s", path), "{'metadata':{'labels':{'n':'%u'}}}", i);

        const bool is_released = tell(&s, TEXT("PATCH %s", path), "{'metadata':{'ownerReferences':null}}") == 200;
        run_ms(500);
        assert_kept(path, is_released);
        released += is_released;
    }
    assert_in_range(released, 1, moments - 1);
}

static void a_pod_that_left_its_set_stays(void **state UNUSED)
{
    create_pod("debugged", "web", "");
    create_pod("control", "web", "");
    create_set("web", 2);
    begin_lag("/pods");
    SEND("PATCH " CORE "/pods/debugged", "{'metadata':{'labels':{'app':'debug'}}}");
    SEND("PATCH " APPS "/replicasets/web", "{'spec':{'replicas':0}}");
    end_lag();
    assert_kept(CORE "/pods/debugged", true);
    assert_kept(CORE "/pods/control", false);
}

static void a_deleted_set_adopts_nothing(void **state UNUSED)
{
    create_set("deleted", 0);
    create_set("control", 0);
    begin_lag("/replicasets");
    SEND("DELETE " APPS "/replicasets/deleted", "{}");
    create_pod("bare", "deleted", "");
    create_pod("control", "control", "");
    end_lag();
    assert_kept(CORE "/pods/bare", true);
    assert_kept(CORE "/pods/control", false);
}

static void a_removed_taint_evicts_nothing(void **state UNUSED)
{
    SEND("POST /api/v1/nodes", "{'metadata':{'name':'repaired'}}");
    SEND("POST /api/v1/nodes", "{'metadata':{'name':'control'}}");
    SEND("PATCH /api/v1/nodes/repaired", TAINTED);
    SEND("PATCH /api/v1/nodes/control", TAINTED);
    begin_lag("/nodes");
    SEND("PATCH /api/v1/nodes/repaired", "{'spec':{'taints':null}}");
    create_pod("new", "web", "repaired");
    create_pod("control", "web", "control");
    end_lag();
    assert_kept(CORE "/pods/new", true);
    assert_kept(CORE "/pods/control", false);
}

static void a_job_whose_ttl_was_extended_stays(void **state UNUSED)
{
    static const char *const names[] = {"extended", "control"};
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        SEND("POST " JOBS,
             "{'metadata':{'name':'%s'},'spec':{'completions':0,'ttlSecondsAfterFinished':2,"
             "'template':{'spec':{'restartPolicy':'Never'," CONTAINERS "}}}}",
             names[i]);
    begin_lag("/jobs");
    SEND("PATCH " JOBS "/extended", "{'spec':{'ttlSecondsAfterFinished':3600}}");
    run_ms(1000);
    end_lag();
    assert_kept(JOBS "/extended", true);
    assert_kept(JOBS "/control", false);
}

static void a_new_namespace_of_the_same_name_keeps_its_content(void **state UNUSED)
{
    SEND("POST /api/v1/namespaces", "{'metadata':{'name':'shop'}}");
    SEND("POST " SHOP "/secrets", "{'metadata':{'name':'control','finalizers':['example.com/stuck']}}");
    SEND("DELETE " SHOP, "{}");
    run_ms(6000 + 1000); /* a deleted namespace first keeps its content */
    begin_lag("/namespaces");
    SEND("PUT " SHOP "/finalize", "{'metadata':{'name':'shop'},'spec':{'finalizers':[]}}");
    SEND("POST /api/v1/namespaces", "{'metadata':{'name':'shop'}}");
    SEND("POST " SHOP "/secrets", "{'metadata':{'name':'new'}}");
    end_lag();
    assert_kept(SHOP "/secrets/new", true);
    assert_kept(SHOP "/secrets/control", false);
}

/* The owner's former path then gives 404, although the owner exists. */
static void a_version_that_is_not_served_proves_no_deletion(void **state UNUSED)
{
    begin_lag("/keelson.io/v1/metadata /customresourcedefinitions /apiservices");
    SEND("POST " WIDGETS, "{'apiVersion':'example.com/v1','kind':'Widget','metadata':{'name':'owner'}}");
    const char *uid = field_of(WIDGETS "/owner", "metadata.uid");
    SEND("PATCH " DEFINITIONS "/widgets.example.com",
         "{'spec':{'versions':[{'name':'v1','served':false,'storage':true," SCHEMA "},"
         "{'name':'v2','served':true,'storage':false," SCHEMA "}]}}");
    SEND("POST " CORE "/secrets",
         "{'metadata':{'name':'owned','ownerReferences':[{'apiVersion':'example.com/v2','kind':'Widget',"
         "'name':'owner','uid':'%s'}]}}",
         uid);
    end_lag();
    assert_kept(CORE "/secrets/owned", true);

    SEND("DELETE /apis/example.com/v2/namespaces/default/widgets/owner", "{}");
    run_ms(REST_MS);
    assert_kept(CORE "/secrets/owned", false);
}

/* The API server deletes the listed objects one after the other, and the two changes overtake it. */
static void a_collection_spares_an_object_that_left_it(void **state UNUSED)
{
    struct client calls[3] = {0};
    for (int i = 10; i < 30; i++)
        SEND("POST " CORE "/secrets", "{'metadata':{'name':'s%d','labels':{'old':'yes'}}}", i);

    struct client watch = {0};
    client_send(s.f, &watch, "GET " CORE "/secrets?watch=true", NULL, NULL, SLICE(""));
    client_hand(s.f->api, &calls[0], "DELETE " CORE "/secrets?labelSelector=old", NULL, NULL, SLICE(""));
    for (const uint64_t end_ms = s.f->d.now_ms + 1000; strstr(watch.answer.data, "DELETED") == NULL;)
        assert_true(direct_step(&s.f->d, end_ms));
    end_watch(&watch);
    client_hand(s.f->api, &calls[1], "PATCH " CORE "/secrets/s29", NULL, "application/merge-patch+json",
                SLICE("{\"metadata\":{\"labels\":null}}"));
    client_hand(s.f->api, &calls[2], "PATCH " CORE "/secrets/s28", NULL, "application/merge-patch+json",
                SLICE("{\"metadata\":{\"labels\":{\"other\":\"label\"}}}"));
    run_ms(1000);

    assert_null(strstr(calls[0].answer.data, "\"other\"")); /* the list preceded the changes */
    assert_null(strstr(calls[0].answer.data, "\"s29\""));
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        assert_int_equal(calls[i].status, 200);
        client_release(&calls[i]);
    }
    assert_kept(CORE "/secrets/s29", true);
    assert_kept(CORE "/secrets/s28", false);
}

/* --- waiting for the caches --- */

static size_t count_of(const char *resource)
{
    struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    assert_int_equal(ask(s.f, TEXT("GET " CORE "/%s", resource), "", d, &list), 200);

    const size_t count = json_size(json_get(list, "items"));
    json_doc_free(d);
    return count;
}

static void a_long_lag_creates_no_surplus(void **state UNUSED)
{
    begin_lag("/pods");
    create_set("web", 3);
    run_ms(1000);
    SEND("PATCH " APPS "/replicasets/web", "{'spec':{'replicas':4}}");
    run_ms(35000);
    assert_in_range(count_of("pods"), 3, 4);

    end_lag();
    assert_int_equal(count_of("pods"), 4);
}

static bool reports_failed_deletion(void)
{
    struct json_doc *d = json_doc_new();
    struct json *o = NULL;
    assert_int_equal(ask(s.f, "GET " SHOP, "", d, &o), 200);

    const bool reports = json_find(json_at(o, "status.conditions"), "reason", SLICE("ContentDeletionFailed")) != NULL;
    json_doc_free(d);
    return reports;
}

static void a_successful_retry_clears_the_failure_at_once(void **state UNUSED)
{
    SEND(
        "POST " ADMISSION "/validatingadmissionpolicies",
        "{'metadata':{'name':'keep'},'spec':{'validations':[{'expression':'false'}],'matchConstraints':{"
        "'resourceRules':[{'operations':['DELETE'],'apiGroups':[''],'apiVersions':['v1'],'resources':['secrets']}]}}}");
    SEND("POST " ADMISSION "/validatingadmissionpolicybindings",
         "{'metadata':{'name':'keep'},'spec':{'policyName':'keep','validationActions':['Deny']}}");
    SEND("POST /api/v1/namespaces", "{'metadata':{'name':'shop'}}");
    SEND("POST " SHOP "/secrets", "{'metadata':{'name':'held','finalizers':['example.com/stuck']}}");
    SEND("DELETE " SHOP, "{}");
    run_ms(15000);
    assert_true(reports_failed_deletion());

    SEND("DELETE " ADMISSION "/validatingadmissionpolicybindings/keep", "{}");
    for (int i = 0; i < 100 && *field_of(SHOP "/secrets/held", "metadata.deletionTimestamp") == '\0'; i++)
        run_ms(500);
    run_ms(500);
    assert_false(reports_failed_deletion());
}

/* --- slow writes --- */

static void on_idle(UNUSED void *arg) {}

static struct object *new_preemptor(void)
{
    struct object *pod = NULL;
    assert_ok(object_new(
        SLICE("{\"metadata\":{\"namespace\":\"default\",\"name\":\"p\"},\"spec\":{\"schedulerName\":\"s\"}}"), &pod,
        NULL));
    return pod;
}

static struct placed_pod prepare_preemption(struct reporter *r, struct kube_client *client)
{
    static const struct workqueue_stats no_pods;
    reporter_init(r, &s.f->d.env, client, on_idle, NULL);
    r->pods = &no_pods;

    create_pod("victim", "web", "n");
    return (struct placed_pod){.key = TEXT("default/victim"), .uid = field_of(CORE "/pods/victim", "metadata.uid")};
}

/* The scheduler's cache shows a victim as running until both of its writes have ended. */
static void a_victim_is_preempted_once_at_a_time(void **state UNUSED)
{
    struct reporter r;
    const struct placed_pod victim = prepare_preemption(&r, s.clients[1]);
    struct object *pending = new_preemptor();

    for (size_t round = 1; round <= 2; round++) {
        for (int cycle = 0; cycle < 5; cycle++)
            report_preempted(&r, &victim, pending, "n");
        run_ms(1000);
        assert_kept(CORE "/pods/victim", false);
        assert_int_equal(count_of("events?fieldSelector=reason=Preempted"), round);
    }
    object_unref(pending);
}

static void a_preemption_overtakes_queued_events(void **state UNUSED)
{
    const char *endpoint = "https://system:kube-scheduler";
    const struct kube_client_options o = {
        .endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test", .calls_max = 1};
    struct reporter r;
    const struct placed_pod victim = prepare_preemption(&r, kube_client_new(&s.f->d.env, &o));

    struct object *pending = new_preemptor();
    s.http.latency_ms = 200;
    for (int i = 0; i < 10; i++)
        report_event(&r, pending, "Warning", "FailedScheduling", "no room", NULL);
    report_preempted(&r, &victim, pending, "n");
    run_ms(1000);
    assert_kept(CORE "/pods/victim", false);

    s.http.latency_ms = 0;
    run_ms(1000);
    kube_client_close(r.client, on_idle, NULL);
    object_unref(pending);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, start, stop)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_released_dependent_stays),
        CASE(an_owner_that_no_cache_has_shown_takes_its_dependent_along),
        CASE(a_new_dependent_is_orphaned),
        CASE(an_owner_that_changes_to_orphaning_keeps_its_dependents),
        CASE(orphaning_outlasts_a_cache_that_does_not_load),
        CASE(orphaning_is_quick_without_a_lag),
        CASE(an_object_that_changes_constantly_is_collected),
        CASE(a_release_counts_at_any_moment_of_constant_change),
        CASE(a_pod_that_left_its_set_stays),
        CASE(a_deleted_set_adopts_nothing),
        CASE(a_removed_taint_evicts_nothing),
        CASE(a_job_whose_ttl_was_extended_stays),
        CASE(a_new_namespace_of_the_same_name_keeps_its_content),
        CASE(a_version_that_is_not_served_proves_no_deletion),
        CASE(a_collection_spares_an_object_that_left_it),
        CASE(a_long_lag_creates_no_surplus),
        CASE(a_successful_retry_clears_the_failure_at_once),
        CASE(a_victim_is_preempted_once_at_a_time),
        CASE(a_preemption_overtakes_queued_events),
    };
    return RUN_TESTS(tests);
}
