/* Slow is not dead: calls, watches, leaders, the node's Lease and the data of pods, with a slow API server in virtual
 * time. */
#include "tests/support/api/sim_leaders.h"

#include "common/http/connect_timeouts.h"
#include "common/kube/client/elect.h"
#include "common/kube/client/informer.h"
#include "common/kube/client/own_server.h"
#include "common/kube/condition.h"
#include "common/kube/fields.h"
#include "nodeagent/node/report.h"
#include "nodeagent/pod/pod_data.h"
#include "nodeagent/worker/events.h"
#include "scheduler/scheduler.h"

#define A "https://a+system:masters"
#define B "https://b+system:masters"
#define MAPS "/api/v1/namespaces/default/configmaps"
#define LEASE "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler"
#define NODE "/api/v1/nodes/n"
#define NODE_LEASE "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/n"
#define PODS 30
#define CONTENT_BYTES 100000
#define PENDING 1 /* as a call's status */

struct user {
    struct pod_fetch fetch;
    struct pod_data *data;
    bool is_done;
};

static struct world {
    struct sim sim;
    struct json_doc *doc;
    struct kube_client *client, *clients[2]; /* of both endpoints; of one each */
    struct kube_call call;
    int status;
    struct elector *electors[3]; /* the third has the client of both endpoints */
    unsigned leaders, terms;     /* an overdue one is no leader */
    bool is_overdue[3];
    bool may_overlap; /* fencing alone stops the former leader */
    struct shared_objects objects;
    struct map services;
    struct informer *nodes; /* these three are for the report; NULL: none */
    struct events *events;
    const char *trouble;
    struct pod *pod;
    struct user users[PODS];
} w;

static void run(uint64_t ms) { direct_run_ms(&w.sim.f->d, ms); }

static struct kube_client *client_new(size_t first, size_t count)
{
    static const char *const endpoints[] = {A, B};
    const struct kube_client_options o = {
        .endpoints = endpoints + first, .endpoint_count = count, .user_agent = "test", .calls_max = 32};
    return kube_client_new(&w.sim.f->d.env, &o);
}

static int world_setup(void **state)
{
    assert_ok(setup(state));
    w = (struct world){.doc = json_doc_new()};
    sim_init(&w.sim, *state, 1);
    w.sim.f->d.log.level = LOG_ERROR;
    w.sim.http.has_timeouts = true;

    w.client = w.objects.client = client_new(0, 2);
    for (size_t i = 0; i < 2; i++)
        w.clients[i] = client_new(i, 1);
    return 0;
}

static int world_teardown(void **state)
{
    for (size_t i = 0; i < ARRAY_LEN(w.electors) && w.electors[i] != NULL; i++)
        elector_close(w.electors[i], NULL, NULL);
    for (size_t i = 0; i < PODS; i++)
        pod_data_free(w.users[i].data);
    assert_int_equal(w.objects.objects.size, 0);
    if (w.nodes != NULL)
        informer_close(w.nodes, NULL, NULL);
    run(2000);

    kube_client_close(w.client, NULL, NULL);
    for (size_t i = 0; i < 2; i++)
        kube_client_close(w.clients[i], NULL, NULL);
    run(100);

    events_free(w.events);
    MAP_RELEASE_WITH(&w.services, mem_free);
    pod_free(w.pod);
    json_doc_free(w.doc);
    return teardown(state);
}

static const struct json *stored(const char *line, const char *path)
{
    return json_at(must_get(&w.sim, w.doc, line), path);
}

/* --- calls and watches --- */

static void on_called(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    (void)call, (void)body, (void)why;
    w.status = status;
}

static int create_within(struct kube_client *client, uint64_t ms)
{
    w.status = PENDING;
    w.call = (struct kube_call){.done = on_called};
    kube_create(client, &w.call, MAPS, SLICE("{\"metadata\":{\"generateName\":\"m\"}}"));
    run(ms);
    return w.status;
}

static void a_write_waits_for_three_hanging_webhooks(void **state)
{
    (void)state;
    w.sim.http.held = MAPS;
    w.sim.http.held_ms = 90000;
    assert_ok(create_within(w.client, 91000));
}

static void a_call_leaves_a_frozen_server_after_ten_seconds(void **state)
{
    (void)state;
    w.sim.http.frozen = A;
    assert_int_equal(create_within(w.client, 10010), ERR_TIMEOUT);
    assert_ok(create_within(w.client, 10));
}

static void timeouts_lengthen_and_shorten_again(void **state)
{
    (void)state;
    w.sim.http.delayed = A;
    w.sim.http.delayed_ms = 14000;
    assert_int_equal(create_within(w.clients[0], 20000), ERR_TIMEOUT);
    assert_ok(create_within(w.clients[0], 20000));

    w.sim.http.delayed = NULL;
    assert_ok(create_within(w.clients[0], 10));
    w.sim.http.frozen = A;
    assert_int_equal(create_within(w.clients[0], 10010), ERR_TIMEOUT);
}

static void an_informer_works_with_a_delay_of_fourteen_seconds(void **state)
{
    (void)state;
    w.sim.http.held = A;
    w.sim.http.held_ms = 14000;
    struct informer *informer = informer_new(w.clients[0], &(struct informer_options){.path = MAPS});
    run(60000);

    must_tell(&w.sim, "POST " MAPS, "{'metadata':{'name':'new'}}");
    assert_non_null(informer_get(informer, SLICE("default/new")));
    informer_close(informer, NULL, NULL);
}

static void connects_get_more_time_until_one_is_quick(void **state)
{
    static const unsigned expected_ms[] = {3000, 3000, 3000, 7000, 10000, 30000};
    struct connect_timeouts t = {0};
    (void)state;

    for (size_t i = 0; i < ARRAY_LEN(expected_ms); i++) {
        assert_int_equal(connect_timeouts_get(&t, "a", i), expected_ms[i]);
        connect_timeouts_expired(&t, "a", i >= 3, i);
    }
    assert_int_equal(connect_timeouts_get(&t, "b", 10), 3000);

    connect_timeouts_opened(&t, "a", 12000, 10);
    assert_int_equal(connect_timeouts_get(&t, "a", 10), 30000);
    connect_timeouts_opened(&t, "a", 5, 10);
    assert_int_equal(connect_timeouts_get(&t, "a", 10), 3000);
}

/* --- leaders --- */

static void on_overdue(void *is_overdue, bool is)
{
    *(bool *)is_overdue = is;
    if (is)
        w.leaders--;
    else
        assert_in_range(++w.leaders, 1, w.may_overlap ? 2 : 1);
}

static void on_started(void *is_overdue)
{
    w.terms++;
    on_overdue(is_overdue, false);
}

static void on_stopped(void *is_overdue) { w.leaders -= !*(bool *)is_overdue; }

static void on_standing_by(void *arg, bool stands_by) { (void)arg, (void)stands_by; }

static void start_elector(size_t i)
{
    const struct elector_options o = {.namespace = "kube-system",
                                      .name = "kube-scheduler",
                                      .identity = (const char *[]){"a", "b", "c"}[i],
                                      .lease_ms = 5000,
                                      .renew_ms = 4500,
                                      .retry_ms = 1500,
                                      .started = on_started,
                                      .stopped = on_stopped,
                                      .standing_by = on_standing_by,
                                      .overdue = on_overdue,
                                      .arg = &w.is_overdue[i]};
    w.electors[i] = elector_new(i < 2 ? w.clients[i] : w.client, &o);
}

static void start_electors(void)
{
    for (size_t i = 0; i < 2; i++) {
        start_elector(i);
        run(5000);
    }
}

static int64_t lease_seconds(void) { return json_int_at(stored("GET " LEASE, "spec"), "leaseDurationSeconds", 0); }

static void a_lease_follows_the_speed_of_writes(void **state)
{
    (void)state;
    start_electors();
    for (w.sim.http.write_ms = 2000; w.sim.http.write_ms <= 8000; w.sim.http.write_ms += 3000) {
        run(60000);
        w.terms = 0;
        run(120000);
        assert_int_equal(w.leaders, 1);
        assert_int_equal(w.terms, 0);
    }

    w.sim.http.write_ms = 0;
    run(30000);
    assert_int_equal(w.terms, 0);
    assert_int_equal(lease_seconds(), 5);
}

/* Kubernetes' leaders give up a write after five seconds. */
static void a_leader_survives_a_sudden_slowdown(void **state)
{
    (void)state;
    start_electors();
    for (unsigned ms = 2000; ms <= 5000; ms += 125) {
        w.sim.http.write_ms = ms;
        run(60000);
        w.sim.http.write_ms = 0;
        run(30000 + ms % 1500);
        if (w.terms != 1 || lease_seconds() != 5)
            fail_msg("%u terms after writes of %u ms", w.terms, ms);
    }
    assert_true(elector_leads(w.electors[0]));
}

/* They also survive ten seconds without a response. */
static void an_overdue_leader_resumes_its_term(void **state)
{
    (void)state;
    start_elector(0);
    run(5000);
    w.sim.http.frozen = A;
    run(10000);
    assert_int_equal(w.leaders, 0);

    w.sim.http.frozen = NULL;
    run(10000);
    assert_int_equal(w.leaders, 1);
    assert_int_equal(w.terms, 1);

    w.sim.http.frozen = A;
    run(70000);
    assert_false(elector_leads(w.electors[0]));
    w.sim.http.frozen = NULL;
}

static void a_changed_annotation_costs_a_renewal_no_second_write(void **state)
{
    (void)state;
    start_electors();
    w.sim.http.counted = A LEASE;
    must_tell(&w.sim, "PATCH " LEASE, "{'metadata':{'annotations':{'owner':'operations'}}}");
    run(1500);

    assert_int_equal(w.sim.http.count, 1);
    assert_non_null(stored("GET " LEASE, "metadata.annotations.owner"));
}

static void a_new_standby_leaves_an_overdue_renewal_alone(void **state)
{
    (void)state;
    start_elector(0);
    run(5000);
    w.sim.http.frozen = "PUT " A LEASE;
    w.sim.http.counted = "PATCH " B LEASE;
    start_elector(1);
    run(2600);
    assert_int_equal(w.sim.http.count, 0);

    w.sim.http.frozen = NULL;
    run(10000);
    assert_true(elector_leads(w.electors[0]));
    assert_true(elector_stands_by(w.electors[1]));
}

static void distant_masters_get_a_longer_lease(void **state)
{
    (void)state;
    start_electors();
    w.sim.http.write_ms = 600;
    run(10000);
    assert_int_equal(lease_seconds(), 10);
}

static void a_slow_leader_stops_before_its_successor_starts(void **state)
{
    (void)state;
    start_electors();
    w.sim.http.write_ms = 2000;
    run(30000);
    assert_int_equal(lease_seconds(), 10);
    assert_int_equal(w.terms, 1);

    w.sim.http.frozen = A;
    run(10000 + 2 * w.sim.http.write_ms);
    assert_true(elector_leads(w.electors[1]));
}

static void a_quick_standby_replaces_a_leader_that_alone_is_slow(void **state)
{
    (void)state;
    start_electors();
    w.may_overlap = true;
    w.sim.http.delayed = A;
    w.sim.http.delayed_ms = 2000;
    run(9000);
    assert_true(elector_leads(w.electors[1]));

    run(120000);
    assert_int_equal(w.terms, 2);
    assert_int_equal(w.leaders, 1);
}

/* As under overload, where only the leader has work. */
static void slowness_that_follows_the_leader_moves_the_lease_once(void **state)
{
    (void)state;
    start_electors();
    w.may_overlap = true;
    w.sim.http.delayed_ms = 2000;
    for (int i = 0; i < 1800; i++) {
        w.sim.http.delayed = elector_leads(w.electors[1]) ? B : A;
        run(100);
    }
    assert_int_equal(w.terms, 2);

    w.sim.http.delayed = NULL;
    run(60000);
    w.sim.http.delayed = B;
    run(9000);
    assert_true(elector_leads(w.electors[0]));
}

static void a_quick_standby_does_not_wait_for_the_long_lease_of_a_sick_leader(void **state)
{
    (void)state;
    start_elector(0);
    w.sim.http.delayed = A;
    for (w.sim.http.delayed_ms = 2000; w.sim.http.delayed_ms <= 5000; w.sim.http.delayed_ms += 1500)
        run(30000);
    assert_int_equal(lease_seconds(), 40);

    w.may_overlap = true;
    start_elector(1);
    for (int i = 0; i < 300 && !elector_stands_by(w.electors[1]); i++)
        run(100);
    w.sim.http.frozen = A;
    run(4000);
    assert_true(elector_leads(w.electors[1]));

    w.sim.http.frozen = w.sim.http.delayed = NULL;
    assert_true(elector_leads(w.electors[0]));
    assert_int_equal(create_within(w.clients[0], 100), ERR_CONFLICT);
    assert_ok(create_within(w.clients[1], 100));
}

/* Most stalls lengthen the Lease, so the standby starts a roll call while writes are quick again. */
static void assert_survives_stalls(void)
{
    w.sim.http.counted = "PATCH " B LEASE;
    for (unsigned i = 0; i < 40; i++) {
        for (w.sim.http.write_ms = 1500 + 20 * i; w.sim.http.write_ms > 0;
             w.sim.http.write_ms -= 20) /* all responses end together */
            run(20);
        run(2000 + 1370 * (i % 7));
    }
    assert_true(w.sim.http.count > 10);
    assert_int_equal(w.terms, 1);
    assert_true(elector_stands_by(w.electors[1]));
}

static void a_leader_survives_stalls_of_the_store(UNUSED void **state)
{
    start_electors();
    assert_survives_stalls();
}

static void a_leader_survives_stalls_while_its_watch_lags(UNUSED void **state)
{
    start_electors();
    w.sim.http.lagging = "leases";
    assert_survives_stalls();
}

static void call_roll(void)
{
    must_tell(&w.sim, "PATCH " LEASE, "{'metadata':{'annotations':{'keelson.io/standby':null}}}");
}

static void a_leader_answers_roll_calls_that_its_watch_lacks(UNUSED void **state)
{
    start_electors();
    w.sim.http.frozen = A "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases?";
    for (int i = 0; i < 15; i++) {
        run(3100);
        call_roll();
    }
    assert_int_equal(w.terms, 1);

    w.sim.http.frozen = NULL;
    run(60000);
    w.sim.http.counted = "GET " A LEASE;
    run(10000);
    assert_int_equal(w.sim.http.count, 0);
}

static void free_call(struct kube_call *call, UNUSED int status, UNUSED struct slice body, UNUSED const struct err *why)
{
    mem_free(call);
}

/* The first candidate writes twenty times a second. */
static void work(uint64_t ms)
{
    for (uint64_t i = 0; i < ms / 50; i++) {
        struct kube_call *call = NEW(struct kube_call);
        call->done = free_call;
        kube_patch(w.clients[0], call, "/api/v1/namespaces/default", KUBE_PATCH_MERGE, SLICE("{}"));
        run(50);
    }
}

static void overload_the_leader(void)
{
    start_electors();
    w.may_overlap = true;
    w.sim.http.delayed = A;
    w.sim.http.delayed_ms = 2000;
    work(40000);
    assert_int_equal(w.terms, 1);
}

static void a_slow_leader_stays_while_it_is_busy(UNUSED void **state)
{
    overload_the_leader();
    run(15000);
    assert_true(elector_leads(w.electors[1]));
}

static void a_busy_leader_that_is_cut_off_is_replaced(UNUSED void **state)
{
    overload_the_leader();
    w.sim.http.held = A;
    w.sim.http.held_ms = 10000;
    run(8000);
    assert_true(elector_leads(w.electors[1]));
}

static void a_busy_leader_that_exits_is_replaced_at_once(UNUSED void **state)
{
    overload_the_leader();
    w.sim.http.held = A;
    w.sim.http.held_ms = 10000;
    call_roll();
    run(500);
    assert_true(elector_leads(w.electors[1]));
}

static void roll_calls_pause_while_all_writes_are_slow(void **state)
{
    (void)state;
    start_electors();
    w.sim.http.write_ms = 2000;
    w.sim.http.counted = "PATCH " B LEASE;
    run(240000);
    assert_in_range(w.sim.http.count, 2, 2 + 240 / 24); /* one roll call, and then a write in the time of twelve */
    assert_int_equal(w.terms, 1);
}

static void roll_calls_resume_when_only_the_leader_stays_slow(void **state)
{
    (void)state;
    start_electors();
    w.may_overlap = true;
    w.sim.http.write_ms = 450;
    run(40000);
    assert_true(elector_leads(w.electors[0]) && elector_stands_by(w.electors[1]));

    w.sim.http.write_ms = 0;
    w.sim.http.delayed = A;
    w.sim.http.delayed_ms = 700;
    run(15000);
    assert_true(elector_leads(w.electors[1]));
}

static void an_earlier_slow_period_does_not_delay_roll_calls(void **state)
{
    (void)state;
    start_electors();
    w.may_overlap = true;
    w.sim.http.write_ms = 450;
    run(60000);
    w.sim.http.write_ms = 0;
    w.sim.http.held = "PUT " A LEASE;
    w.sim.http.held_ms = 100; /* each renewal arrives just after the standby's look */
    run(120000);

    w.sim.http.delayed = A;
    w.sim.http.delayed_ms = 700;
    run(6000);
    assert_true(elector_leads(w.electors[1]));
}

static void a_shorter_lease_binds_a_leader_that_gets_no_response(void **state)
{
    (void)state;
    start_electors();
    w.sim.http.write_ms = 2000;
    run(30000);

    w.sim.http.write_ms = 0;
    w.sim.http.delayed = A;
    w.sim.http.delayed_ms = 100;
    for (int i = 0; i < 2000 && lease_seconds() != 5; i++) /* 10 ms each */
        continue;
    w.sim.http.frozen = A;
    run(5000);
    assert_true(elector_leads(w.electors[1]));
}

static void a_distant_leader_survives_roll_calls(void **state)
{
    (void)state;
    w.sim.http.latency_ms = 300;
    w.sim.http.held = A;
    w.sim.http.held_ms = 600;
    start_electors();

    for (int i = 0; i < 20; i++) {
        call_roll();
        run(10100);
    }
    assert_int_equal(w.terms, 1);
    assert_int_equal(w.leaders, 1);
}

static void only_a_lasting_loss_of_the_store_cuts_a_host_off(void **state)
{
    (void)state;
    static const char *const endpoint = A;
    struct own_server *s = own_server_new(
        w.client, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test"});
    w.sim.http.frozen = A;
    run(10000);
    assert_false(kube_client_is_cut_off(w.client));
    w.sim.http.frozen = NULL;
    w.sim.http.refused = A;
    run(10000);
    assert_false(kube_client_is_cut_off(w.client));

    w.sim.http.refused = NULL;
    w.sim.f->d.leaderless = true;
    run(4000);
    assert_false(kube_client_is_cut_off(w.client));
    run(3000);
    assert_true(kube_client_is_cut_off(w.client));

    w.sim.f->d.leaderless = false;
    run(2000);
    assert_false(kube_client_is_cut_off(w.client));
    own_server_close(s, NULL, NULL);
}

static void a_leader_that_is_cut_off_yields_until_that_ends(void **state)
{
    (void)state;
    start_electors();
    kube_client_set_cut_off(w.clients[0], true);
    run(1600);
    assert_true(elector_leads(w.electors[1]));
    run(60000);
    assert_false(elector_stands_by(w.electors[0]));

    kube_client_set_cut_off(w.clients[0], false);
    run(5000);
    assert_true(elector_stands_by(w.electors[0]));
    assert_int_equal(w.terms, 2);
}

static void a_third_candidate_passes_a_leader_and_a_standby_that_are_cut_off(void **state)
{
    (void)state;
    start_electors();
    start_elector(2);
    run(5000);
    assert_true(elector_stands_by(w.electors[1]));

    for (size_t i = 0; i < 2; i++)
        kube_client_set_cut_off(w.clients[i], true);
    run(4100);
    assert_true(elector_leads(w.electors[2]));
    run(60000);
    assert_int_equal(w.terms, 2);
}

static void one_candidate_keeps_leading_if_all_are_cut_off(void **state)
{
    (void)state;
    start_electors();
    for (size_t i = 0; i < 2; i++)
        kube_client_set_cut_off(w.clients[i], true);
    run(7000);
    assert_int_equal(w.leaders, 1);
    run(60000);
    assert_int_equal(w.leaders, 1);
    assert_int_equal(w.terms, 2);

    const size_t holder = elector_leads(w.electors[1]);
    for (size_t i = 0; i < 2; i++)
        kube_client_set_cut_off(w.clients[i], false);
    run(5000);
    kube_client_set_cut_off(w.clients[holder], true);
    run(1600);
    assert_true(elector_leads(w.electors[1 - holder]));
}

static void create_pod(const char *namespace, int number, const char *spec)
{
    char *line = mem_printf("POST /api/v1/namespaces/%s/pods", namespace);
    must_tell(
        &w.sim, line,
        "{'metadata':{'name':'p%d'},'spec':{%s'tolerations':[{'operator':'Exists'}],'containers':[{'name':'c','image':"
        "'i'}]}}",
        number, spec);
    mem_free(line);
}

/* The webhook is in the namespace of the Lease. */
static void a_hanging_namespace_stops_neither_the_scheduler_nor_its_lease(void **state)
{
    (void)state;
    must_tell(&w.sim, "POST /api/v1/nodes",
              "{'metadata':{'name':'n'},'status':{'allocatable':{'pods':'200','cpu':'1','memory':'1Gi'}}}");
    (void)ask(w.sim.f, "POST /api/v1/namespaces/default/serviceaccounts", "{\"metadata\":{\"name\":\"default\"}}", NULL,
              NULL); /* it may exist */
    must_tell(&w.sim, "POST /api/v1/namespaces/kube-system/serviceaccounts", "{'metadata':{'name':'default'}}");
    struct scheduler *s =
        scheduler_new(&w.sim.f->d.env, &(struct scheduler_options){.client = w.client, .identity = "s"});
    run(1000);

    w.sim.http.held = "/api/v1/namespaces/kube-system/";
    w.sim.http.held_ms = 30000;
    for (int i = 0; i < 150; i++)
        create_pod("kube-system", i, i % 2 == 0 ? "" : "'nodeSelector':{'no':'node'},");
    create_pod("default", 0, "");
    run(1000);
    assert_non_null(stored("GET /api/v1/namespaces/default/pods/p0", "spec.nodeName"));

    for (int i = 0; i < 400; i++) {
        run(100);
        assert_true(scheduler_leads(s));
    }
    assert_non_null(stored("GET /api/v1/namespaces/kube-system/pods/p0", "spec.nodeName"));
    scheduler_close(s, NULL, NULL);
}

static void a_pending_pod_has_one_report_at_a_time(void **state)
{
    (void)state;
    must_tell(&w.sim, "POST /api/v1/namespaces/kube-system/serviceaccounts", "{'metadata':{'name':'default'}}");
    struct scheduler *s =
        scheduler_new(&w.sim.f->d.env, &(struct scheduler_options){.client = w.client, .identity = "s"});
    w.sim.http.held = w.sim.http.counted = "/pods/p0/status";
    w.sim.http.held_ms = 30000;
    create_pod("kube-system", 0, "'nodeSelector':{'no':'node'},");

    for (int i = 0; i < 4; i++) {
        run(6000);
        must_tell(&w.sim, "POST /api/v1/nodes", "{'metadata':{'name':'n%d'},'status':{'allocatable':{'pods':'9'}}}", i);
    }
    run(60000);

    const struct json *conditions = stored("GET /api/v1/namespaces/kube-system/pods/p0", "status.conditions");
    assert_true(slice_has_prefix(json_string_at(json_element(conditions, 0), "message"), SLICE("0/4 nodes")));
    assert_int_equal(w.sim.http.count, 2);
    scheduler_close(s, NULL, NULL);
}

/* --- the Node and its Lease --- */

static struct json *no_images(void *arg, struct json_doc *d, size_t max)
{
    (void)arg, (void)max;
    return json_new_array(d);
}

static struct json *watched_node(void *arg, struct json_doc *d)
{
    const struct object *o = w.nodes == NULL ? NULL : informer_get(w.nodes, SLICE("n"));
    struct json *node = NULL;
    (void)arg;
    return o != NULL && json_parse(d, bytes_slice(o->json), &node, NULL) == 0 ? node : NULL;
}

static const char *node_trouble(UNUSED void *arg) { return w.trouble; }
static void ignore_change(UNUSED void *arg, UNUSED struct object *old, UNUSED struct object *new) {}

static struct report *start_report(const char *labels)
{
    const struct report_facts facts = {.name = "n",
                                       .node_ip = "192.0.2.1,2001:db8::1",
                                       .pod_cidr = "10.244.0.0/24",
                                       .runtime_version = "r",
                                       .agent_version = "v",
                                       .labels = labels,
                                       .volumes_id = labels,
                                       .host = {.architecture = "amd64", .boot_id = "new"}};
    struct report *r = report_new(&(struct report_options){.env = &w.sim.f->d.env,
                                                           .client = w.client,
                                                           .facts = facts,
                                                           .images = no_images,
                                                           .node = watched_node,
                                                           .events = w.events,
                                                           .trouble = node_trouble});
    run(100);
    return r;
}

static void assert_node_renews(void)
{
    for (int i = 0; i < 8; i++) {
        const struct json *before = stored("GET " NODE_LEASE, "spec.renewTime");
        run(10100);
        assert_false(json_equal(before, stored("GET " NODE_LEASE, "spec.renewTime")));
    }
}

static void a_node_renews_while_its_writes_are_refused(void **state)
{
    (void)state;
    report_close(start_report(NULL), NULL, NULL);
    must_tell(&w.sim, "DELETE " NODE_LEASE, "{}");
    w.sim.http.refused = "PATCH " A NODE;
    struct report *r = start_report("disk=ssd");
    assert_node_renews();

    w.sim.http.refused = NULL;
    run(12000);
    assert_non_null(stored("GET " NODE, "metadata.labels.disk"));
    assert_int_equal(json_size(stored("GET " NODE, "metadata.annotations")), 1);
    report_close(r, NULL, NULL);
}

static void a_node_renews_while_responses_are_late(void **state)
{
    (void)state;
    struct report *r = start_report(NULL);
    w.sim.http.write_ms = 60000;
    assert_node_renews();
    report_close(r, NULL, NULL);
}

static void a_restarted_agent_writes_only_its_status(void **state)
{
    (void)state;
    report_close(start_report("disk=ssd"), NULL, NULL);
    w.sim.http.counted = "PATCH " A NODE;
    struct report *r = start_report("disk=ssd");
    run(60000);
    assert_int_equal(w.sim.http.count, 1);

    must_tell(&w.sim, "DELETE " NODE, "{}");
    must_tell(&w.sim, "DELETE " NODE_LEASE, "{}");
    run(10100);
    const struct json *owner = json_element(stored("GET " NODE_LEASE, "metadata.ownerReferences"), 0);
    assert_true(json_equal(json_get(owner, "uid"), stored("GET " NODE, "metadata.uid")));
    report_close(r, NULL, NULL);
}

static void a_node_reports_its_status_after_a_partition(void **state)
{
    (void)state;
    struct report *r = start_report(NULL);
    w.sim.http.frozen = "/";
    run(REPORT_STATUS_MS - 60000);
    must_tell(&w.sim, "PATCH " NODE "/status", "{'status':{'conditions':null}}");

    w.sim.http.frozen = NULL;
    run(10100);
    assert_non_null(stored("GET " NODE, "status.conditions"));
    report_close(r, NULL, NULL);
}

static struct slice node_condition(const char *type, const char *field)
{
    return json_string_at(condition_find(stored("GET " NODE, "status"), type), field);
}

static bool has_event(const char *reason)
{
    return json_find(stored("GET /api/v1/namespaces/default/events", "items"), "reason", slice_str(reason)) != NULL;
}

static void a_new_agent_continues_the_stored_status(void **state)
{
    (void)state;
    w.events = events_new(&w.sim.f->d.env, w.client, "kubelet", "n");
    must_tell(
        &w.sim, "POST /api/v1/nodes",
        "{'metadata':{'name':'n'},'status':{'capacity':{'hugepages-3Mi':'3Mi'},'volumesAttached':[{'name':'v'}],"
        "'nodeInfo':{'bootID':'old','swap':{'capacity':1}},'addresses':[{'type':'ExternalIP','address':'192.0.2.9'}],"
        "'conditions':[{'type':'KernelDeadlock','status':'True'},"
        "{'type':'Ready','status':'True','lastTransitionTime':'2001-01-01T00:00:00Z'}]}}");
    report_close(start_report(NULL), NULL, NULL);

    assert_slice_equal(node_condition("KernelDeadlock", "status"), "True");
    assert_slice_equal(node_condition("Ready", "lastTransitionTime"), "2001-01-01T00:00:00Z");
    assert_int_equal(json_size(stored("GET " NODE, "status.addresses")), 3);
    assert_null(json_find(stored("GET " NODE, "status.addresses"), "type", SLICE("ExternalIP")));
    assert_null(stored("GET " NODE, "status.allocatable.hugepages-3Mi"));
    assert_null(stored("GET " NODE, "status.nodeInfo.swap"));
    assert_true(has_event("Rebooted") && !has_event("NodeReady"));
}

static void an_agent_repairs_its_node(void **state)
{
    (void)state;
    w.events = events_new(&w.sim.f->d.env, w.client, "kubelet", "n");
    w.nodes = informer_new(w.client, &(struct informer_options){.path = "/api/v1/nodes", .changed = ignore_change});
    struct report *r = start_report(NULL);
    const struct slice first_ready = node_condition("Ready", "lastTransitionTime");
    assert_int_equal(json_size(stored("GET " NODE, "status.addresses")), 3);
    w.sim.http.counted = "PATCH " A NODE;

    must_tell(&w.sim, "PATCH " NODE "/status", "{'status':{'conditions':[{'type':'Ready','status':'False'}]}}");
    run(30000);
    assert_slice_equal(node_condition("Ready", "status"), "True");
    assert_false(slice_equal(node_condition("Ready", "lastTransitionTime"), first_ready));

    must_tell(&w.sim, "PATCH " NODE, "{'metadata':{'labels':{'kubernetes.io/os':null}}}");
    run(30000);
    assert_non_null(json_get(stored("GET " NODE, "metadata.labels"), "kubernetes.io/os"));

    must_tell(&w.sim, "PATCH " NODE, "{'spec':{'unschedulable':true}}");
    run(30000);
    assert_true(has_event("NodeReady") && has_event("NodeNotSchedulable") && !has_event("Rebooted"));
    assert_int_equal(w.sim.http.count, 2);

    w.trouble = "one cause";
    run(11000);
    w.trouble = "another";
    run(11000);
    assert_true(slice_has_suffix(node_condition("Ready", "message"), SLICE("another")));
    report_close(r, NULL, NULL);
}

static void events_pass_those_of_a_hanging_namespace(void **state)
{
    (void)state;
    struct events *e = events_new(&w.sim.f->d.env, w.client, "kubelet", "n");
    w.sim.http.held = "/kube-system/";
    w.sim.http.held_ms = 30000;
    for (int i = 0; i < EVENTS_QUEUED_MAX; i++)
        events_post(e, &(struct events_subject){"Pod", "kube-system", "p", "1", NULL}, false, "Started", "%d",
                    i % EVENTS_BURST);
    events_post(e, &(struct events_subject){"Pod", "default", "p", "2", NULL}, false, "Started", "once");
    run(100);
    assert_int_equal(json_size(stored("GET /api/v1/namespaces/default/events", "items")), 1);

    w.sim.http.held = NULL;
    run(31000);
    events_free(e);
}

static void a_flood_of_events_is_limited(UNUSED void **state)
{
    struct events *e = events_new(&w.sim.f->d.env, w.client, "kubelet", "n");
    const struct events_subject pod = {"Pod", "default", "p", "1", NULL};
    for (int i = 0; i < 100; i++) {
        events_post(e, &pod, true, "BackOff", "again");
        events_post(e, &pod, true, "Unhealthy", "%d", i);
    }
    events_post(e, &pod, false, "Killing", "once");
    run(EVENTS_REFILL_MS);
    const struct json *items = stored("GET /api/v1/namespaces/default/events", "items");
    assert_int_equal(json_size(items), EVENTS_BURST + 2);
    assert_int_equal(json_int_at(json_find(items, "reason", SLICE("BackOff")), "count", 0), EVENTS_BURST);

    events_post(e, &pod, true, "BackOff", "again");
    run(1000);
    items = stored("GET /api/v1/namespaces/default/events", "items");
    assert_int_equal(json_int_at(json_find(items, "reason", SLICE("BackOff")), "count", 0), 101);
    events_free(e);
}

/* --- the data of pods --- */

/* The annotation is as large as that of kubectl apply. */
static void write_content(const char *line, char first)
{
    must_tell(&w.sim, line, "{'metadata':{'name':'m','annotations':{'a':'%*s'}},'data':{'k':'%c%*s'}}",
              CONTENT_BYTES / 2, "", first, CONTENT_BYTES / 2, "");
}

static void create_content(void)
{
    char text[] = "{'metadata':{'namespace':'default','name':'p','uid':'u'},"
                  "'spec':{'containers':[{'name':'c','envFrom':[{'configMapRef':{'name':'m'}}]}]}}";
    assert_ok(pod_parse(slice_str(with_double_quotes(text)), &w.pod, NULL));
    write_content("POST " MAPS, '1');
    w.sim.http.counted = w.sim.http.delayed = MAPS;
}

static void on_fetched(struct pod_fetch *f)
{
    struct user *u = container_of(f, struct user, fetch);
    pod_data_free(u->data);
    u->data = f->result;
    u->is_done = true;
}

static bool always(struct pod_fetch *f, const char *kind, const char *name)
{
    (void)f, (void)kind, (void)name;
    return true;
}

static void fetch(size_t user, bool is_patient, uint64_t run_ms)
{
    struct user *u = &w.users[user];
    struct pod_data *wanted;
    assert_ok(pod_data_new(w.pod, &wanted, NULL));

    u->is_done = false;
    u->fetch =
        (struct pod_fetch){.done = on_fetched, .keeps_waiting = is_patient ? always : NULL, .services = &w.services};
    pod_fetch_start(&u->fetch, &w.sim.f->d.env, &w.objects, w.pod, wanted, u->data);
    run(run_ms);
}

/* The content's first character, or an error. */
static int content_of(size_t user)
{
    assert_true(w.users[user].is_done);
    const struct pod_ref *r = pod_data_find(w.users[user].data, POD_REF_CONFIG_MAP, "m");
    return r->tree == NULL ? r->status : json_string_at(r->tree, "data.k").data[0];
}

static void pods_share_one_download(void **state)
{
    (void)state;
    create_content();
    w.sim.http.delayed_ms = 20000;
    for (int round = 0; round < 3; round++) {
        for (size_t i = 0; i < PODS; i++)
            fetch(i, true, 10);
        run(45000);
        for (size_t i = 0; i < PODS; i++)
            assert_int_equal(content_of(i), '1');
    }
    assert_in_range(w.sim.http.bytes, CONTENT_BYTES, CONTENT_BYTES * 11 / 10);
}

static void ignore(struct deferred *d) { (void)d; }

static void on_fetched_alone(struct pod_fetch *f)
{
    struct deferred *next_iteration = f->data;
    assert_true(list_empty(&next_iteration->link));
    loop_defer(&w.sim.f->d.env.loop, next_iteration);
    on_fetched(f);
}

static void waiting_pods_continue_in_separate_iterations(void **state)
{
    struct deferred next_iteration;
    (void)state;
    deferred_init(&next_iteration, ignore);
    create_content();

    w.sim.http.delayed_ms = 2000;
    for (size_t i = 0; i < PODS; i++) {
        fetch(i, true, 10);
        w.users[i].fetch.done = on_fetched_alone;
        w.users[i].fetch.data = &next_iteration;
    }
    run(5000);
    assert_int_equal(content_of(PODS - 1), '1');
}

static void a_new_pod_sees_a_change_during_a_download(void **state)
{
    (void)state;
    create_content();
    w.sim.http.delayed_ms = 8000;
    fetch(0, true, 1000);
    write_content("PUT " MAPS "/m", '2');
    fetch(1, true, 30000);

    assert_int_equal(content_of(0), '1');
    assert_int_equal(content_of(1), '2');
}

static void a_pod_that_joins_a_download_needs_no_further_round_trip(void **state)
{
    (void)state;
    create_content();
    w.sim.http.delayed_ms = 8000;
    fetch(0, true, 1000);
    w.sim.http.delayed_ms = 2000;
    fetch(1, true, 7100);

    assert_int_equal(content_of(1), '1');
}

static void a_download_outlasts_the_fetch_of_a_running_pod(void **state)
{
    (void)state;
    create_content();
    w.sim.http.delayed_ms = 20000;
    fetch(0, false, 45000);
    assert_int_equal(content_of(0), ERR_TIMEOUT);

    fetch(0, false, POD_FETCH_MAX_MS + 10);
    assert_int_equal(content_of(0), '1');
}

static void an_error_is_neither_absence_nor_a_current_copy(void **state)
{
    (void)state;
    create_content();
    fetch(0, true, 100);

    w.sim.http.refused = MAPS;
    fetch(0, true, 100);
    fetch(1, true, 100);
    assert_int_equal(content_of(0), '1');
    assert_true(content_of(1) < 0 && content_of(1) != ERR_NOT_FOUND);

    w.sim.http.refused = NULL;
    must_tell(&w.sim, "DELETE " MAPS "/m", "{}");
    fetch(0, true, 100);
    assert_int_equal(content_of(0), ERR_NOT_FOUND);

    write_content("POST " MAPS, '2');
    fetch(1, true, 100);
    assert_int_equal(content_of(1), '2');
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(a_write_waits_for_three_hanging_webhooks),
        CASE(a_call_leaves_a_frozen_server_after_ten_seconds),
        CASE(timeouts_lengthen_and_shorten_again),
        CASE(an_informer_works_with_a_delay_of_fourteen_seconds),
        CASE(connects_get_more_time_until_one_is_quick),
        CASE(a_lease_follows_the_speed_of_writes),
        CASE(a_leader_survives_a_sudden_slowdown),
        CASE(an_overdue_leader_resumes_its_term),
        CASE(a_changed_annotation_costs_a_renewal_no_second_write),
        CASE(a_new_standby_leaves_an_overdue_renewal_alone),
        CASE(distant_masters_get_a_longer_lease),
        CASE(a_slow_leader_stops_before_its_successor_starts),
        CASE(a_quick_standby_replaces_a_leader_that_alone_is_slow),
        CASE(slowness_that_follows_the_leader_moves_the_lease_once),
        CASE(a_quick_standby_does_not_wait_for_the_long_lease_of_a_sick_leader),
        CASE(a_leader_survives_stalls_of_the_store),
        CASE(a_leader_survives_stalls_while_its_watch_lags),
        CASE(a_leader_answers_roll_calls_that_its_watch_lacks),
        CASE(a_slow_leader_stays_while_it_is_busy),
        CASE(a_busy_leader_that_is_cut_off_is_replaced),
        CASE(a_busy_leader_that_exits_is_replaced_at_once),
        CASE(roll_calls_pause_while_all_writes_are_slow),
        CASE(an_earlier_slow_period_does_not_delay_roll_calls),
        CASE(roll_calls_resume_when_only_the_leader_stays_slow),
        CASE(a_shorter_lease_binds_a_leader_that_gets_no_response),
        CASE(a_distant_leader_survives_roll_calls),
        CASE(only_a_lasting_loss_of_the_store_cuts_a_host_off),
        CASE(a_leader_that_is_cut_off_yields_until_that_ends),
        CASE(a_third_candidate_passes_a_leader_and_a_standby_that_are_cut_off),
        CASE(one_candidate_keeps_leading_if_all_are_cut_off),
        CASE(a_hanging_namespace_stops_neither_the_scheduler_nor_its_lease),
        CASE(a_pending_pod_has_one_report_at_a_time),
        CASE(a_node_renews_while_its_writes_are_refused),
        CASE(a_node_renews_while_responses_are_late),
        CASE(a_restarted_agent_writes_only_its_status),
        CASE(a_node_reports_its_status_after_a_partition),
        CASE(a_new_agent_continues_the_stored_status),
        CASE(an_agent_repairs_its_node),
        CASE(events_pass_those_of_a_hanging_namespace),
        CASE(a_flood_of_events_is_limited),
        CASE(pods_share_one_download),
        CASE(waiting_pods_continue_in_separate_iterations),
        CASE(a_new_pod_sees_a_change_during_a_download),
        CASE(a_pod_that_joins_a_download_needs_no_further_round_trip),
        CASE(a_download_outlasts_the_fetch_of_a_running_pod),
        CASE(an_error_is_neither_absence_nor_a_current_copy),
    };
    return RUN_TESTS(tests);
}
