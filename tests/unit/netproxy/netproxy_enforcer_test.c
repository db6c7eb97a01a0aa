/* The enforcer watches pods and namespaces only while NetworkPolicies need them. It runs against an API server in
 * virtual time, and against the kernel in its own network namespace. Needs root. */
#include "tests/support/api/api_expect.h"
#include "tests/support/api/direct_http.h"
#include "tests/support/permissions.h"

#include "netproxy/policy/enforcer.h"

#include <sched.h>

#define POLICIES "/apis/networking.k8s.io/v1/namespaces/default/networkpolicies"
#define PODS "/api/v1/namespaces/default/pods"

static void assert_state(struct fixture *f, const struct enforcer *g, unsigned watches, unsigned pods)
{
    struct buf metrics = {0};
    char *open = mem_printf("\napiserver_watches %u\n", watches);
    char *known = mem_printf("\nkeelson_netproxy_policy_pods %u\n", pods);
    direct_run_ms(&f->d, 1000);
    expect(f, "GET /metrics", "", 200, open);
    enforcer_metrics(g, &metrics);
    assert_non_null(strstr(metrics.data, known));
    assert_null(enforcer_problem(g));
    buf_release(&metrics);
    mem_free(open);
    mem_free(known);
}

static void create_policy(struct fixture *f) { expect(f, "POST " POLICIES, "{'metadata':{'name':'p'}}", 201, ""); }
static void delete_policy(struct fixture *f) { expect(f, "DELETE " POLICIES "/p", "", 200, ""); }

static void pods_are_watched_while_policies_exist(void **state)
{
    struct fixture *f = *state;
    const char *endpoint = "https://admin+system:masters";
    struct direct_http http;
    struct backend *backend;
    bool closed[2] = {false, false};
    skip_unless_permitted(unshare(CLONE_NEWNET) == 0, "network namespaces");
    expect(f, "POST " PODS, "{'metadata':{'name':'a'},'spec':{'containers':[{'name':'c','image':'i'}]}}", 201, "");
    expect(f, "PATCH " PODS "/a/status", "{'status':{'phase':'Running','podIP':'10.244.0.5'}}", 200, "");
    direct_http_init(&http, f);
    struct kube_client *client = kube_client_new(
        &f->d.env, &(struct kube_client_options){.endpoints = &endpoint, .endpoint_count = 1, .user_agent = "test"});
    assert_ok(backend_new("10.244.0.0/16", &backend, NULL));
    struct enforcer *g = enforcer_new(&f->d.env, client, &backend, 1, "n1");
    assert_state(f, g, 1, 0);
    create_policy(f);
    assert_state(f, g, 3, 1);

    delete_policy(f);
    direct_run_ms(&f->d, 50000);
    assert_state(f, g, 3, 1);
    create_policy(f);
    direct_run_ms(&f->d, 50000);
    assert_state(f, g, 3, 1);

    delete_policy(f);
    direct_run_ms(&f->d, 60000);
    assert_state(f, g, 1, 0);
    create_policy(f);
    assert_state(f, g, 3, 1);

    enforcer_close(g, on_closed, &closed[0]);
    direct_run_ms(&f->d, 100);
    kube_client_close(client, on_closed, &closed[1]);
    direct_run_ms(&f->d, 100);
    assert_true(closed[0] && closed[1]);
    backend_free(backend);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(pods_are_watched_while_policies_exist, setup, teardown),
    };
    return RUN_TESTS(tests);
}
