/* Many new Deployments and Services in one namespace, in virtual time. The controllers omit states that will not last,
 * and every object still gets its final one. */
#include "tests/support/api/sim_leaders.h"

#include "common/kube/fields.h"
#include "common/kube/lean_watch.h"

#define APPS "/apis/apps/v1/namespaces/default"
#define CORE "/api/v1/namespaces/default"
#define SETS 200
#define REFUSED (SETS - 1) /* its pods name a PriorityClass that does not exist */

static void create_all(struct sim *s)
{
    for (int i = 0; i < SETS; i++)
        must(s,
             tell(s, "POST " APPS "/deployments",
                  "{'metadata':{'name':'d%d'},'spec':{'replicas':3,'selector':{'matchLabels':{'app':'d%d'}},'template':"
                  "{'metadata':{'labels':{'app':'d%d'}},'spec':{%s'containers':[{'name':'c','image':'i'}]}}}}",
                  i, i, i, i == REFUSED ? "'priorityClassName':'absent'," : ""),
             "a Deployment");
}

static size_t count_items(struct sim *s, const char *line)
{
    struct json_doc *d = json_doc_new();
    const size_t count = json_size(json_get(must_get(s, d, line), "items"));
    json_doc_free(d);
    return count;
}

static void count_empty_status(void *count, const struct json *event)
{
    *(size_t *)count += json_int_at(event, "object.status.observedGeneration", 0) > 0 &&
                        json_int_at(event, "object.status.replicas", 0) == 0;
}

static void assert_deployments_are_final(struct sim *s)
{
    struct json_doc *d = json_doc_new();
    size_t refused = 0;
    for (struct json_iterator i = json_iterate(json_get(must_get(s, d, "GET " APPS "/deployments"), "items"));
         json_next(&i);) {
        const bool fails = json_find(json_at(i.value, "status.conditions"), "type", SLICE("ReplicaFailure")) != NULL;
        refused += fails;
        assert_int_equal(json_int_at(i.value, "status.replicas", 0), fails ? 0 : 3);
        assert_slice_equal(
            json_string(json_get(json_at(i.value, "metadata.annotations"), "deployment.kubernetes.io/revision")), "1");
    }
    assert_int_equal(refused, 1);
    json_doc_free(d);
}

static void passing_states_are_omitted(void **state)
{
    static const char *const lines[] = {"GET " APPS "/deployments?watch=true", "GET " APPS "/replicasets?watch=true"};
    struct client watches[ARRAY_LEN(lines)] = {0};
    struct sim s;
    sim_init(&s, *state, 1);
    s.f->d.log.level = LOG_ERROR;
    create_all(&s);
    for (size_t i = 0; i < ARRAY_LEN(lines); i++)
        client_hand(s.f->api, &watches[i], lines[i], "application/json", NULL, SLICE(""));
    s.http.delay_ms = 400;
    begin_leaders(&s);
    for (int i = 0; i < 300 && count_items(&s, "GET " CORE "/pods") == 0; i++)
        direct_run_ms(&s.f->d, 100);
    must(&s,
         tell(&s, "POST " CORE "/services",
              "{'metadata':{'name':'s'},'spec':{'selector':{'a':'b'},'clusterIP':'None'}}"),
         "a Service");
    direct_run_ms(&s.f->d, 1500);
    assert_int_equal(tell(&s, "GET " CORE "/endpoints/s", ""), 404);
    direct_run_ms(&s.f->d, 60000);
    assert_int_equal(tell(&s, "GET " CORE "/endpoints/s", ""), 200);
    assert_int_equal(count_items(&s, "GET /apis/discovery.k8s.io/v1/namespaces/default/endpointslices"), 1);
    assert_deployments_are_final(&s);
    for (size_t i = 0; i < ARRAY_LEN(lines); i++) {
        size_t read = 0, empty = 0;
        read_events(&watches[i], &read, count_empty_status, &empty);
        print_message("%s: %zu statuses without pods\n", lines[i], empty);
        assert_in_range(empty, 1, SETS / 2); /* otherwise each has one or more */
        end_watch(&watches[i]);
    }
    check_resync(&s);
    end_leaders(&s);
}

static void only_a_lean_watch_omits_managed_fields(void **state)
{
    static const char *const accepts[] = {LEAN_WATCH_ACCEPT, "application/json", LEAN_WATCH_ACCEPT};
    struct client watches[ARRAY_LEN(accepts)] = {0};
    struct sim s;
    sim_init(&s, *state, 1);
    for (size_t i = 0; i < ARRAY_LEN(accepts); i++)
        client_send(s.f, &watches[i], "GET " CORE "/configmaps?watch=true", accepts[i], NULL, SLICE(""));
    must(&s, tell(&s, "POST " CORE "/configmaps?fieldManager=m", "{'metadata':{'name':'c'},'data':{'a':'b'}}"), "c");
    for (size_t i = 0; i < ARRAY_LEN(accepts); i++) {
        struct json_doc *d = json_doc_new();
        struct json *event = NULL;
        assert_ok(json_parse(d, buf_slice(&watches[i].answer), &event, NULL));
        assert_slice_equal(json_string_at(event, "object.data.a"), "b");
        assert_int_equal(json_at(event, "object.metadata.managedFields") != NULL, i == 1);
        json_doc_free(d);
        end_watch(&watches[i]);
    }
    direct_run_ms(&s.f->d, 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(passing_states_are_omitted, setup, teardown),
        cmocka_unit_test_setup_teardown(only_a_lean_watch_omits_managed_fields, setup, teardown),
    };
    return RUN_TESTS(tests);
}
