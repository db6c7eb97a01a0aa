/* Informers, the elector and the controllers in virtual time. The endpoints "a" and "b" reach one API server through
 * a network that freezes, refuses or holds back requests. */
#include "tests/support/api/direct_http.h"

#include "common/kube/client/informer.h"
#include "common/kube/heartbeat.h"
#include "controllers/controllers.h"

#define A "https://a+system:masters"
#define B "https://b+system:masters"
#define MAPS "/api/v1/namespaces/default/configmaps"
#define LEASE "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager"
#define WIDGETS "/apis/example.com/v1/namespaces/default/widgets"

struct world {
    struct fixture *f;
    struct direct_http http;
    const char *frozen, *refused; /* parts of URLs; NULL: none */
    const char *refused_too, *spared;
    bool old; /* the server ignores the request for heartbeats */
    bool replacing;
    bool mutes_discovery;
    bool expires; /* the next watch gets 410 */
    unsigned lists, cached_lists, watches, renewals_at_b, open;
    struct kube_client *client;
    struct informer *informer;
    struct controllers *controllers;
};

struct relay {
    struct world *w;
    struct http_call *outer, inner;
    struct timer end;
    int status;
    bool sent;
};

static bool has(const struct http_call *c, const char *part) { return part != NULL && strstr(c->url, part) != NULL; }

static void relay_end(struct timer *t)
{
    struct relay *r = container_of(t, struct relay, end);
    struct http_call *outer = r->outer;
    const int status = r->status;
    if (status == 0 && r->inner.response.size > 0 && outer->on_data != NULL)
        outer->on_data(outer, buf_slice(&r->inner.response));
    else
        buf_append_slice(&outer->response, buf_slice(&r->inner.response));
    buf_release(&r->inner.response);
    mem_free(r);
    outer->done(outer, status, &(struct err){.message = "ended"});
}

static void relay_end_in(struct relay *r, int status, unsigned delay_ms)
{
    r->status = status;
    loop_timer_start(&r->w->f->d.env.loop, &r->end, delay_ms);
}

static void relay_data(struct http_call *inner, struct slice bytes)
{
    struct relay *r = inner->data;
    r->outer->http_status = inner->http_status;
    if (!has(inner, r->w->frozen))
        r->outer->on_data(r->outer, bytes);
}

static void relay_done(struct http_call *inner, int status, const struct err *why)
{
    struct relay *r = inner->data;
    (void)why;
    r->sent = false;
    r->outer->http_status = inner->http_status;
    relay_end_in(r, status, 0);
}

static void relay_refuse(struct relay *r, int http_status, const char *reason)
{
    r->outer->http_status = http_status;
    buf_printf(&r->inner.response, "{\"reason\":\"%s\"}", reason);
    relay_end_in(r, 0, 0);
}

static void relay_send(struct relay *r)
{
    struct http_call *c = r->outer;
    r->inner = (struct http_call){.method = c->method,
                                  .url = c->url,
                                  .headers = c->headers,
                                  .header_count = c->header_count,
                                  .body = c->body,
                                  .on_data = c->on_data == NULL ? NULL : relay_data,
                                  .done = relay_done,
                                  .data = r};
    if (r->w->old && slice_is(c->headers[c->header_count - 1].name, HEARTBEAT_HEADER)) {
        r->inner.header_count--;
        c->http_status = 200; /* the head arrives without data */
    }
    r->sent = true;
    direct_http_start(&r->w->http, &r->inner);
}

static void relay_start(void *impl, struct http_call *c)
{
    struct world *w = impl;
    struct relay *r = c->impl = NEW(struct relay);
    *r = (struct relay){.w = w, .outer = c};
    timer_init(&r->end, relay_end);
    w->lists += has(c, "?limit=");
    w->cached_lists += has(c, "&resourceVersion=0");
    w->watches += has(c, "watch=");
    w->renewals_at_b += has(c, B LEASE);
    if (has(c, w->frozen)) {
        relay_end_in(r, ERR_TIMEOUT, c->timeout_ms != 0 ? c->timeout_ms : c->silence_ms);
    } else if (((has(c, w->refused) || has(c, w->refused_too)) && !has(c, w->spared)) ||
               (w->mutes_discovery && slice_has_suffix(slice_str(c->url), SLICE("/apis")))) {
        relay_refuse(r, 503, "ServiceUnavailable");
    } else if (w->expires && has(c, "watch=")) {
        w->expires = false;
        relay_refuse(r, 410, "Expired");
    } else {
        relay_send(r);
    }
}

static void relay_cancel(void *impl, struct http_call *c)
{
    struct world *w = impl;
    struct relay *r = c->impl;
    if (r->sent)
        direct_http_cancel(&w->http, &r->inner);
    else
        relay_end_in(r, ERR_CANCELED, 0);
}

static void run(struct world *w, uint64_t ms) { direct_run_ms(&w->f->d, ms); }
static void closed(void *arg) { ((struct world *)arg)->open--; }

static int world_setup(void **state)
{
    static const struct http_client_ops ops = {relay_start, relay_cancel};
    static const char *const endpoints[] = {A, B};
    struct world *w = NEW(struct world);
    assert_ok(setup(state));
    w->f = *state;
    direct_http_init(&w->http, w->f);
    w->f->d.env.http = (struct http_client){&ops, w};
    w->client = kube_client_new(
        &w->f->d.env, &(struct kube_client_options){.endpoints = endpoints, .endpoint_count = 2, .user_agent = "test"});
    *state = w;
    return 0;
}

static int world_teardown(void **state)
{
    struct world *w = *state;
    w->open = 2;
    if (w->informer != NULL)
        informer_close(w->informer, closed, w);
    else
        controllers_close(w->controllers, closed, w);
    run(w, 2000);
    kube_client_close(w->client, closed, w);
    run(w, 100);
    assert_int_equal(w->open, 0);
    *state = w->f;
    mem_free(w);
    return teardown(state);
}

/* Sends a request that must succeed. Its body has ' for ". */
static void must(struct world *w, const char *line, const char *format, ...)
{
    va_list args;
    char text[1024];
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;)
        *c = '"';
    assert_in_range(ask(w->f, line, text, NULL, NULL), 200, 202);
}

static bool exists(struct world *w, const char *line) { return ask(w->f, line, "", NULL, NULL) == 200; }

/* --- informers --- */

static void start_informer(struct world *w, struct informer_options o)
{
    o.path = MAPS;
    w->informer = informer_new(w->client, &o);
    run(w, 500);
}

static bool cached(const struct world *w, const char *key) { return informer_get(w->informer, slice_str(key)) != NULL; }

static void take_time(void *arg, struct object *old, struct object *new)
{
    (void)old, (void)new;
    ((struct world *)arg)->f->d.now_ms++;
}

static void on_replacing(void *arg, bool begins) { ((struct world *)arg)->replacing = begins; }

static void an_interrupted_list_changes_nothing(void **state)
{
    struct world *w = *state;
    must(w, "POST " MAPS, "{'metadata':{'name':'old'}}");
    w->refused = "watch=";
    start_informer(w, (struct informer_options){.changed = take_time, .replacing = on_replacing, .arg = w});
    must(w, "DELETE " MAPS "/old", "");
    for (int i = 0; i < 801; i++) /* more than the second list's first page */
        must(w, "POST " MAPS, "{'metadata':{'name':'new-%d'}}", i);
    w->expires = true;
    w->refused = "continue=";
    for (int i = 0; i < 100 && w->lists < 10; i++)
        run(w, 100);
    assert_true(w->lists >= 10);
    assert_int_equal(informer_objects(w->informer)->size, 1);
    assert_true(cached(w, "default/old"));
    w->refused = NULL;
    unsigned partial = 0;
    for (const uint64_t end_ms = w->f->d.now_ms + 10000; direct_step(&w->f->d, end_ms);) {
        const bool is_partial = cached(w, "default/old") && cached(w, "default/new-0");
        assert_true(!is_partial || w->replacing);
        partial += is_partial;
    }
    assert_true(partial > 0 && !w->replacing);
    assert_int_equal(informer_objects(w->informer)->size, 801);
    assert_false(cached(w, "default/old"));
}

#define OBJECT(name) SLICE("{\"metadata\":{\"name\":\"" name "\",\"uid\":\"u\",\"resourceVersion\":\"1\"}}")

static void an_interrupted_feed_leaves_nothing(void **state)
{
    struct world *w = *state;
    start_informer(w, (struct informer_options){.fed = true});
    informer_feed_begin(w->informer);
    informer_feed(w->informer, OBJECT("deleted"), false);
    informer_feed_begin(w->informer);
    informer_feed(w->informer, OBJECT("old"), false);
    informer_feed_whole(w->informer);
    assert_false(cached(w, "deleted"));
    informer_feed_begin(w->informer);
    informer_feed(w->informer, OBJECT("new"), false);
    assert_true(cached(w, "old") && !cached(w, "new"));
    informer_feed_whole(w->informer);
    assert_true(!cached(w, "old") && cached(w, "new"));
}

static void a_first_list_is_stale_only_without_a_store(void **state)
{
    struct world *w = *state;
    w->refused = "?limit=";
    w->spared = "&resourceVersion=0";
    w->informer = informer_new(w->client, &(struct informer_options){.path = MAPS});
    run(w, 300);
    assert_int_equal(w->cached_lists, 0);
    run(w, 1000);
    assert_true(informer_synced(w->informer));
}

static void a_watch_leaves_a_frozen_server(void **state)
{
    struct world *w = *state;
    start_informer(w, (struct informer_options){0});
    run(w, 90000);
    assert_int_equal(w->watches, 1);
    w->frozen = A;
    must(w, "POST " MAPS, "{'metadata':{'name':'new'}}");
    run(w, 14000);
    assert_true(cached(w, "default/new"));
    assert_int_equal(w->lists, 1);
}

static void a_narrow_watch_learns_of_omitted_changes_with_a_heartbeat(void **state)
{
    struct world *w = *state;
    start_informer(w, (struct informer_options){.field_selector = "metadata.name=mine"});
    const uint64_t listed = informer_version(w->informer);
    must(w, "POST " MAPS, "{'metadata':{'name':'other'}}");
    run(w, HEARTBEAT_PERIOD_MS);
    assert_true(informer_version(w->informer) > listed);
    assert_false(cached(w, "default/other"));
    assert_int_equal(w->watches, 1);
}

static void note_status(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    (void)body, (void)why;
    *(int *)call->data = status;
}

static void bookmarks_do_not_hide_that_requests_hang(void **state)
{
    struct world *w = *state;
    int status = ERR_TIMEOUT;
    struct kube_call call = {.done = note_status, .data = &status};
    start_informer(w, (struct informer_options){.field_selector = "metadata.name=mine"});
    w->frozen = A "/livez";
    kube_get(w->client, &call, "/livez/ping");

    for (unsigned second = 0; second < 15; second++) {
        must(w, "POST " MAPS, "{'metadata':{'name':'other-%u'}}", second);
        run(w, 1000);
    }
    const int status_in_time = status;
    run(w, 90000); /* the call must end before its memory does */
    assert_ok(status_in_time);
}

static void a_watch_leaves_a_server_that_never_responds(void **state)
{
    struct world *w = *state;
    w->frozen = A MAPS "?watch";
    start_informer(w, (struct informer_options){0});
    must(w, "POST " MAPS, "{'metadata':{'name':'new'}}");
    run(w, 14000);
    assert_true(cached(w, "default/new"));
}

static void a_refused_watch_resumes_elsewhere(void **state)
{
    struct world *w = *state;
    w->refused = A MAPS "?watch";
    start_informer(w, (struct informer_options){0});
    must(w, "POST " MAPS, "{'metadata':{'name':'new'}}");
    assert_true(cached(w, "default/new"));
    assert_int_equal(w->lists, 1);
}

/* --- leaders --- */

static void start_controllers(struct world *w)
{
    w->controllers =
        controllers_new(&w->f->d.env, &(struct controllers_options){.client = w->client, .identity = "m\"e 1"});
    run(w, 2000);
}

static void assert_works_within(struct world *w, uint64_t ms)
{
    char line[128];
    const unsigned id = (unsigned)w->f->d.now_ms;
    must(w, "POST /api/v1/namespaces", "{'metadata':{'name':'n%u'}}", id);
    run(w, ms);
    (void)snprintf(line, sizeof line, "GET /api/v1/namespaces/n%u/serviceaccounts/default", id);
    assert_true(exists(w, line));
}

static void a_leader_recovers_from_edits_of_its_lease(void **state)
{
    static const char *const specs[] = {"'holderIdentity':''", "'holderIdentity':null", "'acquireTime':null",
                                        "'acquireTime':'2020-01-01T00:00:00.000000Z'"};
    struct world *w = *state;
    start_controllers(w);
    must(w, "DELETE " LEASE, "");
    assert_works_within(w, 1000);
    for (size_t i = 0; i < 2 * ARRAY_LEN(specs); i++) {
        must(w, "PATCH " LEASE, "{'spec':{%s}}", specs[i / 2]);
        run(w, i % 2 * 3000); /* a fenced write finds out first, or a renewal */
        assert_works_within(w, 1000);
    }
    must(w, "PATCH " LEASE, "{'spec':{'holderIdentity':'other'}}");
    run(w, 2000);
    assert_false(controllers_leads(w->controllers));
    assert_works_within(w, 6000);
}

static void labels_neither_keep_nor_cost_a_lease(void **state)
{
    struct world *w = *state;
    must(w, "PUT " LEASE,
         "{'metadata':{'name':'kube-controller-manager'},'spec':{'holderIdentity':'dead','leaseDurationSeconds':5}}");
    w->http.delay_ms = 200;
    start_controllers(w);
    for (int i = 0; i < 1500; i++) { /* 10 ms each */
        must(w, "PATCH " LEASE, "{'metadata':{'labels':{'n':'%d'}}}", i);
        assert_true(i < 500 || controllers_leads(w->controllers));
    }
}

static void a_leader_stays_with_an_old_server_until_it_freezes(void **state)
{
    struct world *w = *state;
    w->old = true;
    start_controllers(w);
    w->watches = w->lists = 0;
    run(w, 120000);
    assert_int_equal(w->watches, 0);
    w->frozen = A;
    assert_works_within(w, 5000);
    assert_int_equal(w->lists, 0);
}

static void a_blind_leader_gives_up(void **state)
{
    struct world *w = *state;
    w->refused = "watch=";
    start_controllers(w);
    assert_true(controllers_leads(w->controllers));
    run(w, 22000);
    assert_false(controllers_leads(w->controllers));
    w->refused = NULL;
    assert_works_within(w, 12000);
}

static void broken_resources_do_not_affect_the_lease(void **state)
{
    struct world *w = *state;
    w->f->d.log.level = LOG_ERROR;
    w->refused = "/secrets?";
    w->refused_too = "/jobs?watch";
    start_controllers(w);
    for (int i = 0; i < 60; i++) {
        run(w, 1000);
        assert_true(controllers_leads(w->controllers));
    }
    assert_int_equal(w->renewals_at_b, 0);
}

static void define_widgets(struct world *w)
{
    must(w, "POST /apis/apiextensions.k8s.io/v1/customresourcedefinitions",
         "{'metadata':{'name':'widgets.example.com'},'spec':{'group':'example.com','scope':'Namespaced','names':{'"
         "plural':"
         "'widgets','kind':'Widget'},'versions':[{'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':"
         "{'type':'object'}}}]}}");
}

static void orphaning_waits_for_custom_resources(void **state)
{
    struct world *w = *state;
    struct json_doc *d = json_doc_new();
    struct json *owner = NULL;
    define_widgets(w);
    run(w, 1000);
    assert_int_equal(ask(w->f, "POST " MAPS, "{\"metadata\":{\"name\":\"owner\"}}", d, &owner), 201);
    must(w, "POST " WIDGETS,
         "{'apiVersion':'example.com/v1','kind':'Widget','metadata':{'name':'w','ownerReferences':[{'apiVersion':'v1',"
         "'kind':'ConfigMap','name':'owner','uid':'%s'}]}}",
         json_string_at(owner, "metadata.uid").data);
    json_doc_free(d);
    must(w, "DELETE " MAPS "/owner", "{'propagationPolicy':'Orphan'}");
    w->refused = "/keelson.io/v1/metadata";
    start_controllers(w);
    w->refused = NULL;
    run(w, 10000);
    assert_false(exists(w, "GET " MAPS "/owner"));
    assert_true(exists(w, "GET " WIDGETS "/w"));
}

#define DOOMED_WIDGETS "/apis/example.com/v1/namespaces/doomed/widgets"

static void delete_a_namespace_with_a_new_resource(struct world *w)
{
    must(w, "POST /api/v1/namespaces", "{'metadata':{'name':'doomed'}}");
    w->mutes_discovery = true;
    define_widgets(w);
    must(w, "POST " DOOMED_WIDGETS, "{'apiVersion':'example.com/v1','kind':'Widget','metadata':{'name':'w'}}");
    must(w, "DELETE /api/v1/namespaces/doomed", "{}");
    if (w->controllers == NULL)
        start_controllers(w);
    run(w, 15000);
    w->mutes_discovery = false;
    run(w, 20000);
    assert_false(exists(w, "GET /api/v1/namespaces/doomed"));
    assert_false(exists(w, "GET " DOOMED_WIDGETS "/w"));
}

static void a_namespace_waits_for_the_first_discovery(void **state) { delete_a_namespace_with_a_new_resource(*state); }

static void a_namespace_waits_for_the_discovery_of_a_new_crd(void **state)
{
    start_controllers(*state);
    delete_a_namespace_with_a_new_resource(*state);
}

static void a_namespace_loses_the_objects_of_a_crd_whose_watch_lags(void **state)
{
    struct world *w = *state;
    start_controllers(w);
    w->frozen = "/customresourcedefinitions";
    delete_a_namespace_with_a_new_resource(w);
}

#define QUOTAS "/api/v1/namespaces/default/resourcequotas"
#define NO_WIDGETS "{'count/widgets.example.com':'0'}"

static void a_quota_on_custom_resources_holds_before_the_first_discovery(void **state)
{
    struct world *w = *state;
    define_widgets(w);
    must(w, "POST " QUOTAS, "{'metadata':{'name':'q'},'spec':{'hard':" NO_WIDGETS "}}");
    must(w, "PATCH " QUOTAS "/q/status", "{'status':{'hard':" NO_WIDGETS ",'used':" NO_WIDGETS "}}");
    w->mutes_discovery = true;
    start_controllers(w);
    assert_int_equal(ask(w->f, "POST " WIDGETS,
                         "{\"apiVersion\":\"example.com/v1\",\"kind\":\"Widget\",\"metadata\":{\"name\":\"w\"}}", NULL,
                         NULL),
                     403);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(an_interrupted_list_changes_nothing),
        CASE(an_interrupted_feed_leaves_nothing),
        CASE(a_first_list_is_stale_only_without_a_store),
        CASE(a_watch_leaves_a_frozen_server),
        CASE(bookmarks_do_not_hide_that_requests_hang),
        CASE(a_narrow_watch_learns_of_omitted_changes_with_a_heartbeat),
        CASE(a_watch_leaves_a_server_that_never_responds),
        CASE(a_refused_watch_resumes_elsewhere),
        CASE(a_leader_recovers_from_edits_of_its_lease),
        CASE(labels_neither_keep_nor_cost_a_lease),
        CASE(a_leader_stays_with_an_old_server_until_it_freezes),
        CASE(a_blind_leader_gives_up),
        CASE(broken_resources_do_not_affect_the_lease),
        CASE(orphaning_waits_for_custom_resources),
        CASE(a_quota_on_custom_resources_holds_before_the_first_discovery),
        CASE(a_namespace_waits_for_the_first_discovery),
        CASE(a_namespace_waits_for_the_discovery_of_a_new_crd),
        CASE(a_namespace_loses_the_objects_of_a_crd_whose_watch_lags),
    };
    return RUN_TESTS(tests);
}
