/* Writes that say by which Lease their sender leads. */
#include "tests/support/api/api_fixture.h"

#define LEASES "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases"
#define PODS "/api/v1/namespaces/default/pods"
#define FIRST "2026-01-01T10:00:00.000000Z"
#define SECOND "2026-01-01T10:00:05.000000Z"

static int ask_leading(struct fixture *f, const char *leads, const char *line, const char *body)
{
    struct client c = {.header_count = 1};
    c.headers[0] = (struct http_header){SLICE("Keelson-Leads"), slice_str(leads)};
    client_send(f, &c, line, "application/json", strncmp(line, "PATCH", 5) == 0 ? "application/merge-patch+json" : NULL,
                slice_str(body));
    int status = c.status;
    if (status == 409)
        assert_non_null(strstr(c.answer.data, "the sender no longer holds the Lease "));
    client_release(&c);
    return status;
}

static int make_pod(struct fixture *f, const char *leads, const char *name)
{
    char body[128];
    (void)snprintf(body, sizeof body,
                   "{\"metadata\":{\"name\":\"%s\"},\"spec\":{\"containers\":[{\"name\":\"c\",\"image\":\"i\"}]}}",
                   name);
    return ask_leading(f, leads, "POST " PODS, body);
}

static void only_while_it_leads(void **state)
{
    struct fixture *f = *state;
    assert_int_equal(make_pod(f, "kube-system/boss " FIRST, "too-early"), 409);
    assert_int_equal(ask(f, "POST " LEASES,
                         "{\"metadata\":{\"name\":\"boss\"},\"spec\":{\"holderIdentity\":\"a\",\"acquireTime\":\"" FIRST
                         "\",\"renewTime\":\"" FIRST "\",\"leaseDurationSeconds\":5}}",
                         NULL, NULL),
                     201);
    assert_int_equal(make_pod(f, "kube-system/boss " FIRST, "a"), 201);
    assert_int_equal(ask(f, "PATCH " LEASES "/boss", "{\"spec\":{\"renewTime\":\"" SECOND "\"}}", NULL, NULL), 200);
    assert_int_equal(make_pod(f, "kube-system/boss " FIRST, "b"), 201);
    assert_int_equal(make_pod(f, "kube-system/boss " SECOND, "c"), 409);
    /* It takes the Lease over, which it does not lead by yet. */
    assert_int_equal(ask_leading(f, "kube-system/boss " SECOND, "PATCH " LEASES "/boss",
                                 "{\"spec\":{\"holderIdentity\":\"b\",\"acquireTime\":\"" SECOND "\"}}"),
                     200);
    assert_int_equal(make_pod(f, "kube-system/boss " FIRST, "d"), 409);
    assert_int_equal(ask_leading(f, "kube-system/boss " FIRST, "DELETE " PODS "/a", ""), 409);
    assert_int_equal(make_pod(f, "kube-system/boss " SECOND, "e"), 201);
    assert_int_equal(make_pod(f, "nonsense", "f"), 409); /* it is no one's */
}

/* The cache shows an old Lease: the store has the last word, once with the right one and once with the wrong one. */
static void renewed_at_the_same_time(void **state)
{
    struct fixture *f = *state;
    static const char lease[] = "{\"kind\":\"Lease\",\"apiVersion\":\"coordination.k8s.io/v1\",\"metadata\":{\"name\":"
                                "\"boss\",\"namespace\":\"kube-system\",\"uid\":\"u\"},\"spec\":{\"holderIdentity\":"
                                "\"a\",\"acquireTime\":\"%s\"}}";
    char text[512];
    const struct slice key = SLICE("/registry/leases/kube-system/boss");
    (void)snprintf(text, sizeof text, lease, FIRST);
    direct_put(&f->d, key, slice_str(text));
    direct_run_ms(&f->d, 10);
    f->d.mute = true;
    f->d.muted = "/registry/leases/";
    direct_put(&f->d, key, slice_str(text));
    assert_int_equal(make_pod(f, "kube-system/boss " FIRST, "a"), 201);
    (void)snprintf(text, sizeof text, lease, SECOND);
    direct_put(&f->d, key, slice_str(text));
    assert_int_equal(make_pod(f, "kube-system/boss " FIRST, "b"), 409);
    assert_int_equal(make_pod(f, "kube-system/boss " SECOND, "c"), 201);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_while_it_leads, setup, teardown),
        cmocka_unit_test_setup_teardown(renewed_at_the_same_time, setup, teardown),
    };
    return RUN_TESTS(tests);
}
