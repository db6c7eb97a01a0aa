/* Three candidates for the controllers' Lease beside an API server in virtual time. Their processes die, their hosts
 * are cut off and their connections break. */
#include "tests/support/api/direct_http.h"

#include "controllers/controllers.h"

#define LEASE "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager"
#define SETS "/apis/apps/v1/namespaces/default/replicasets"
#define CANDIDATES 3

enum condition { HEALTHY, DEAD, CUT_OFF };

struct candidate {
    char identity[4];
    struct kube_client *client;
    struct controllers *controllers;
    enum condition condition;
    bool is_deaf;                     /* it renews its Lease, but learns nothing about it */
    unsigned pod_lists, other_writes; /* other_writes: of anything but the Lease */
};

struct world {
    struct fixture *f;
    struct direct_http http;
    struct candidate candidates[CANDIDATES];
    struct list relays;
    bool is_old; /* the API server ignores catchUp */
    unsigned open;
};

/* One request. That of a candidate that is not healthy never arrives, and gets no response. */
struct relay {
    struct world *w;
    struct candidate *from;
    struct http_call *outer, inner;
    char *url;
    struct timer end;
    struct list link;
    bool is_sent, is_canceled;
};

static void relay_finish(struct relay *r, int status)
{
    struct http_call *outer = r->outer;
    outer->http_status = r->inner.http_status;
    buf_append_slice(&outer->response, buf_slice(&r->inner.response));
    buf_release(&r->inner.response);
    list_remove(&r->link);
    mem_free(r->url);
    mem_free(r);
    outer->done(outer, status, &(struct err){.message = "ended"});
}

static void relay_timeout(struct timer *t) { relay_finish(container_of(t, struct relay, end), ERR_TIMEOUT); }

static bool is_unheard(const struct relay *r)
{
    return r->from->is_deaf && strcmp(r->outer->method, "GET") == 0 &&
           strstr(r->outer->url, "/kube-system/leases") != NULL;
}

static void relay_data(struct http_call *inner, struct slice bytes)
{
    struct relay *r = inner->data;
    r->outer->http_status = inner->http_status;
    if (r->from->condition == HEALTHY && (!is_unheard(r) || slice_is(bytes, "\n")))
        r->outer->on_data(r->outer, bytes);
}

static void relay_done(struct http_call *inner, int status, const struct err *why)
{
    (void)why;
    relay_finish(inner->data, status);
}

static void relay_start(void *impl, struct http_call *c)
{
    struct world *w = impl;
    struct relay *r = c->impl = NEW(struct relay);
    *r = (struct relay){.w = w, .from = &w->candidates[strchr(c->url, '+')[1] - 'a'], .outer = c};
    timer_init(&r->end, relay_timeout);
    list_push_back(&w->relays, &r->link);
    r->from->pod_lists += strstr(c->url, "/api/v1/pods?limit=") != NULL;
    r->from->other_writes += strcmp(c->method, "GET") != 0 && strstr(c->url, "/leases") == NULL;
    if (r->from->condition != HEALTHY || (is_unheard(r) && c->on_data == NULL)) {
        loop_timer_start(&w->f->d.env.loop, &r->end, c->timeout_ms != 0 ? c->timeout_ms : c->silence_ms);
        return;
    }
    r->url = mem_strdup(c->url);
    if (w->is_old && strstr(r->url, "&catchUp") != NULL)
        *strstr(r->url, "&catchUp") = '\0';
    r->inner = (struct http_call){.method = c->method,
                                  .url = r->url,
                                  .headers = c->headers,
                                  .header_count = c->header_count,
                                  .body = c->body,
                                  .on_data = c->on_data == NULL ? NULL : relay_data,
                                  .done = relay_done,
                                  .data = r};
    r->is_sent = true;
    direct_http_start(&w->http, &r->inner);
}

/* The server does not learn that a host which is cut off has closed a connection. */
static void relay_cancel(void *impl, struct http_call *c)
{
    struct world *w = impl;
    struct relay *r = c->impl;
    r->is_canceled = true;
    if (!r->is_sent)
        loop_timer_start(&w->f->d.env.loop, &r->end, 0);
    else if (r->from->condition != CUT_OFF)
        direct_http_cancel(&w->http, &r->inner);
}

static void break_connections(struct world *w, const struct candidate *c, bool only_canceled)
{
    LIST_FOR_EACH(node, &w->relays)
    {
        struct relay *r = container_of(node, struct relay, link);
        if (r->from == c && r->is_sent && (r->is_canceled || !only_canceled))
            direct_http_cancel(&w->http, &r->inner);
    }
}

static void run(struct world *w, uint64_t ms) { direct_run_ms(&w->f->d, ms); }
static void closed(void *arg) { ((struct world *)arg)->open--; }

static void start(struct world *w, struct candidate *c)
{
    char url[64];
    const char *endpoint = url;
    (void)snprintf(url, sizeof url, "https://system:kube-controller-manager+%s", c->identity);
    c->condition = HEALTHY;
    c->client = kube_client_new(
        &w->f->d.env, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test"});
    c->controllers =
        controllers_new(&w->f->d.env, &(struct controllers_options){.client = c->client, .identity = c->identity});
}

static void stop(struct world *w, struct candidate *c)
{
    if (c->controllers == NULL)
        return;
    w->open = 2;
    controllers_close(c->controllers, closed, w);
    c->controllers = NULL;
    break_connections(w, c, true);
    for (int i = 0; i < 200 && w->open > 1; i++)
        run(w, 10);
    kube_client_close(c->client, closed, w);
    run(w, 10);
    assert_int_equal(w->open, 0);
}

static void kill_process(struct world *w, struct candidate *c)
{
    c->condition = DEAD;
    break_connections(w, c, false);
}

static bool stands_by(const struct candidate *c)
{
    struct buf text = {0};
    controllers_metrics(c->controllers, &text);
    const bool is = strstr(text.data, "leader_election_standby_status{name=\"kube-controller-manager\"} 1") != NULL;
    buf_release(&text);
    return is;
}

static bool leads(const struct candidate *c) { return controllers_leads(c->controllers); }

/* Exactly one healthy candidate must have the role. */
static struct candidate *the_one(struct world *w, bool (*has_role)(const struct candidate *c))
{
    size_t found = 0, count = 0;
    for (size_t i = 0; i < CANDIDATES; i++) {
        const struct candidate *c = &w->candidates[i];
        if (c->controllers != NULL && c->condition == HEALTHY && has_role(c)) {
            found = i;
            count++;
        }
    }
    assert_int_equal(count, 1);
    return &w->candidates[found];
}

static int world_setup(void **state)
{
    static const struct http_client_ops ops = {relay_start, relay_cancel};
    struct world *w = *state = NEW(struct world);
    struct fixture *f = w->f = NEW(struct fixture);
    direct_init(&f->d);
    const struct apiserver_options o = {.store = (struct store_client *)&f->d, .advertise = "10.0.0.1:6443"};
    assert_ok(apiserver_new(&f->d.env, &o, &f->api, NULL));
    run(w, 1000);
    direct_http_init(&w->http, f);
    w->http.delay_ms = 10;
    f->d.env.http = (struct http_client){&ops, w};
    list_init(&w->relays);
    for (size_t i = 0; i < CANDIDATES; i++) {
        w->candidates[i].identity[0] = (char)('a' + i);
        start(w, &w->candidates[i]);
    }
    run(w, 8000);
    return 0;
}

static int world_teardown(void **state)
{
    struct world *w = *state;
    for (size_t i = 0; i < CANDIDATES; i++) {
        w->candidates[i].condition = DEAD;
        stop(w, &w->candidates[i]);
    }
    *state = w->f;
    mem_free(w);
    return teardown(state);
}

/* Sends a request that must succeed. Its body has ' for ". */
static void must(struct world *w, const char *line, const char *body)
{
    char *text = mem_strdup(body);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    assert_in_range(ask(w->f, line, text, NULL, NULL), 200, 201);
    mem_free(text);
}

static void create_set(struct world *w)
{
    must(w, "POST " SETS,
         "{'metadata':{'name':'web'},'spec':{'replicas':3,'selector':{'matchLabels':{'a':'b'}},'template':{'metadata':{"
         "'labels':{'a':'b'}},'spec':{'containers':[{'name':'c','image':'i'}]}}}}");
}

static size_t count_pods(struct world *w)
{
    struct json_doc *d = json_doc_new();
    struct json *list = NULL;
    assert_int_equal(ask(w->f, "GET /api/v1/pods", "", d, &list), 200);
    const size_t count = json_size(json_get(list, "items"));
    json_doc_free(d);
    return count;
}

/* The ReplicaSet is created at once, so the standby sees it before it leads. */
static void assert_takes_over_within(struct world *w, struct candidate *standby, uint64_t ms)
{
    const uint64_t began_ms = w->f->d.now_ms;
    standby->pod_lists = 0;
    create_set(w);
    while (count_pods(w) < 3)
        assert_in_range(w->f->d.now_ms - began_ms, 0, ms);
    print_message("pods after %llu ms\n", (unsigned long long)(w->f->d.now_ms - began_ms));
    assert_ptr_equal(the_one(w, leads), standby);
    assert_int_equal(standby->pod_lists, w->is_old);
    run(w, 5000);
    assert_int_equal(count_pods(w), 3);
    assert_ptr_not_equal(the_one(w, stands_by), standby);
}

static void one_candidate_is_warm_and_writes_nothing(void **state)
{
    struct world *w = *state;
    const struct candidate *leader = the_one(w, leads), *standby = the_one(w, stands_by);
    create_set(w);
    run(w, 5000);
    const int64_t before = mvcc_revision(w->f->d.mvcc);
    run(w, 90000);
    const int64_t with_standby = mvcc_revision(w->f->d.mvcc) - before;
    for (struct candidate *c = w->candidates; c < w->candidates + CANDIDATES; c++) {
        assert_int_equal(c->pod_lists, c == leader || c == standby);
        assert_int_equal(c->other_writes > 0, c == leader);
        if (c != leader)
            stop(w, c);
    }
    run(w, 5000);
    const int64_t alone = mvcc_revision(w->f->d.mvcc);
    run(w, 90000);
    assert_int_equal(with_standby, mvcc_revision(w->f->d.mvcc) - alone);
}

static void the_standby_follows_a_dead_process_within_a_second(void **state)
{
    struct world *w = *state;
    struct candidate *standby = the_one(w, stands_by);
    kill_process(w, the_one(w, leads));
    assert_takes_over_within(w, standby, 800);
}

static void the_standby_follows_a_leader_that_stops(void **state)
{
    struct world *w = *state;
    struct candidate *standby = the_one(w, stands_by);
    stop(w, the_one(w, leads));
    assert_takes_over_within(w, standby, 500);
}

/* The worst moment is just after a renewal. */
static void the_standby_follows_a_lost_host_within_five_seconds(void **state)
{
    struct world *w = *state;
    struct candidate *standby = the_one(w, stands_by), *leader = the_one(w, leads);
    run(w, 1500 - (uint64_t)clock_wall_ms(&w->f->d.env.clock) % 1500 + 20);
    leader->condition = CUT_OFF;
    assert_takes_over_within(w, standby, 5000);
    leader->condition = HEALTHY;
    break_connections(w, leader, false);
    run(w, 10000);
    assert_ptr_equal(the_one(w, leads), standby);
    assert_non_null(the_one(w, stands_by));
}

static void a_restarted_leader_yields_to_the_standby(void **state)
{
    struct world *w = *state;
    struct candidate *standby = the_one(w, stands_by), *leader = the_one(w, leads);
    struct candidate before = *leader;
    leader->condition = CUT_OFF;
    controllers_close(leader->controllers, closed, w); /* its watches stay open at the server */
    run(w, 1100);
    start(w, leader);
    assert_takes_over_within(w, standby, 500);
    break_connections(w, leader, true);
    run(w, 100);
    kube_client_close(before.client, closed, w);
    run(w, 100);
}

static void an_older_api_server_costs_a_list(void **state)
{
    struct world *w = *state;
    struct candidate *standby = the_one(w, stands_by);
    w->is_old = true;
    kill_process(w, the_one(w, leads));
    assert_takes_over_within(w, standby, 2000);
}

static void a_leader_that_nobody_has_replaced_continues_with_its_caches(void **state)
{
    struct world *w = *state;
    struct candidate *leader = the_one(w, leads);
    for (struct candidate *c = w->candidates; c < w->candidates + CANDIDATES; c++)
        if (c != leader)
            stop(w, c);

    leader->condition = CUT_OFF;
    run(w, 8000);
    assert_false(leads(leader));

    leader->condition = HEALTHY;
    create_set(w);
    run(w, 10000);
    assert_int_equal(count_pods(w), 3);
    assert_int_equal(leader->pod_lists, 1);
}

static void a_false_alarm_changes_no_role(void **state)
{
    struct world *w = *state;
    struct candidate *leader = the_one(w, leads), *standby = the_one(w, stands_by);
    for (int i = 0; i < 12; i++) {
        break_connections(w, i % 3 == 0 ? standby : leader, false);
        run(w, 6100);
        assert_ptr_equal(the_one(w, leads), leader);
        assert_ptr_equal(the_one(w, stands_by), standby);
    }
    assert_int_equal(leader->pod_lists + standby->pod_lists, 2);
}

static void a_leader_need_not_answer_a_roll_call_for_the_standby(void **state)
{
    struct world *w = *state;
    struct candidate *leader = the_one(w, leads), *standby = the_one(w, stands_by);
    leader->is_deaf = true;
    for (int i = 0; i < 5; i++) {
        break_connections(w, standby, false);
        run(w, 6100);
        direct_put(&w->f->d, SLICE("/registry/masterleases/10.0.0.2"), SLICE("{}")); /* an API server's last sign */
        run(w, 19000);
    }
    assert_ptr_equal(the_one(w, leads), leader);
    assert_int_equal(leader->pod_lists, 1);
}

static void a_dead_standby_is_replaced(void **state)
{
    struct world *w = *state;
    const struct candidate *leader = the_one(w, leads);
    kill_process(w, the_one(w, stands_by));
    run(w, 3500);
    assert_ptr_equal(the_one(w, leads), leader);
    assert_ptr_not_equal(the_one(w, stands_by), leader);
}

static void a_standby_whose_host_is_lost_is_replaced(void **state)
{
    struct world *w = *state;
    struct candidate *lost = the_one(w, stands_by);
    direct_put(&w->f->d, SLICE("/registry/masterleases/10.0.0.2"), SLICE("{}")); /* its API server's last sign */
    lost->condition = CUT_OFF;
    run(w, 19000);
    struct candidate *next = the_one(w, stands_by);
    lost->condition = HEALTHY;
    break_connections(w, lost, false);
    run(w, 5000);
    assert_ptr_equal(the_one(w, stands_by), next);
}

/* kube-controller-manager and older releases neither respond to a roll call nor promise to fence their writes. */
static void a_foreign_holder_keeps_its_whole_lease(void **state)
{
    struct world *w = *state;
    struct candidate *standby = the_one(w, stands_by), *leader = the_one(w, leads);
    must(w, "PATCH " LEASE,
         "{'spec':{'holderIdentity':'foreign','acquireTime':'2020-01-01T00:00:00.000000Z','leaseDurationSeconds':15}}");
    kill_process(w, leader);
    run(w, 14900);
    assert_ptr_equal(the_one(w, stands_by), standby);
    assert_takes_over_within(w, standby, 600);
}

/* A standby that was cut off has seen no node's Lease for a long time. */
static void the_silence_of_nodes_counts_from_the_takeover(void **state)
{
    struct world *w = *state;
    struct json_doc *d = json_doc_new();
    struct json *node = NULL;
    struct candidate *standby = the_one(w, stands_by);
    must(w, "POST /api/v1/nodes",
         "{'metadata':{'name':'n'},'status':{'conditions':[{'type':'Ready','status':'True'}]}}");
    must(w, "POST /apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases", "{'metadata':{'name':'n'}}");
    for (struct candidate *c = w->candidates; c < w->candidates + CANDIDATES; c++)
        c->condition = CUT_OFF;
    run(w, 120000);
    standby->condition = HEALTHY;
    break_connections(w, standby, true);
    run(w, 40000);
    assert_ptr_equal(the_one(w, leads), standby);
    assert_int_equal(ask(w->f, "GET /api/v1/nodes/n", "", d, &node), 200);
    assert_true(slice_is(json_string_at(json_element(json_at(node, "status.conditions"), 0), "status"), "True"));
    json_doc_free(d);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(one_candidate_is_warm_and_writes_nothing),
        CASE(the_standby_follows_a_dead_process_within_a_second),
        CASE(the_standby_follows_a_leader_that_stops),
        CASE(the_standby_follows_a_lost_host_within_five_seconds),
        CASE(a_restarted_leader_yields_to_the_standby),
        CASE(an_older_api_server_costs_a_list),
        CASE(a_leader_that_nobody_has_replaced_continues_with_its_caches),
        CASE(a_false_alarm_changes_no_role),
        CASE(a_leader_need_not_answer_a_roll_call_for_the_standby),
        CASE(a_dead_standby_is_replaced),
        CASE(a_standby_whose_host_is_lost_is_replaced),
        CASE(a_foreign_holder_keeps_its_whole_lease),
        CASE(the_silence_of_nodes_counts_from_the_takeover),
    };
    return RUN_TESTS(tests);
}
