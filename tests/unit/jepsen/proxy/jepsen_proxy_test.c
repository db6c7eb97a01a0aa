/* What the proxy of scenarios takes a request for. tests/long/faults/scenario_*.sh send real clients through it. */
#include "tests/test.h"

#include "common/mem.h"
#include "jepsen/proxy/request.h"

static struct http_request request_of(const char *line)
{
    struct slice rest = slice_str(line);
    struct http_request q = {.method = slice_cut(&rest, ' ')};
    q.path = slice_cut(&rest, '?');
    q.query = rest;
    return q;
}

static void requests_are_reads_watches_or_writes(UNUSED void **state)
{
    static const char *const verbs[] = {"read", "watch", "write"};
    static const char *const rows[][2] = {
        {"GET /apis/apps/v1", "read /"},
        {"GET /openapi/v3/apis/apps/v1", "read /"},
        {"GET /api/v1/pods?resourceVersion=0&limit=500", "read pods/ stale"},
        {"GET /api/v1/pods?resourceVersion=07", "read pods/"},
        {"GET /api/v1/namespaces/a/pods/b?resourceVersion=0", "read pods/"},
        {"GET /api/v1/namespaces/a/pods?watch=True", "watch pods/"},
        {"GET /api/v1/namespaces?watch=false", "read namespaces/"},
        {"GET /apis/apps/v1/watch/namespaces/a/deployments", "watch deployments/"},
        {"DELETE /api/v1/namespaces/a", "write namespaces/"},
        {"PUT /api/v1/namespaces/a/finalize", "write namespaces/finalize"},
        {"PATCH /apis/x.io/v1/namespaces/a/things/b/status", "write things/status"},
        {"POST /api/v1/namespaces/a/pods/b/eviction", "write pods/eviction"},
        {"POST /api/v1/namespaces/a/pods?dryRun=All", "read pods/"},
        {"POST /api/v1/namespaces/a/pods/b/exec", "read pods/exec"},
        {"POST /apis/authorization.k8s.io/v1/subjectaccessreviews", "read subjectaccessreviews/"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const struct http_request q = request_of(rows[i][0]);
        const struct proxied_request r = proxied_request_of(&q);
        SCOPED_TEXT char *seen = mem_printf("%s %.*s/%.*s%s", verbs[r.verb], SLICE_ARGS(r.resource),
                                            SLICE_ARGS(r.subresource), r.may_be_stale ? " stale" : "");
        assert_string_equal(seen, rows[i][1]);
    }
}

static void a_stale_list_keeps_its_selectors(UNUSED void **state)
{
    SCOPED(buf_release) struct buf as_is = {}, stale = {};
    const struct http_request q = request_of("GET /api/v1/a b:c?labelSelector=a%3Db&limit=500&resourceVersion=0");
    proxied_target(&q, 0, &as_is);
    proxied_target(&q, 42, &stale);

    assert_string_equal(as_is.data, "/api/v1/a%20b:c?labelSelector=a%3Db&limit=500&resourceVersion=0");
    assert_string_equal(stale.data,
                        "/api/v1/a%20b:c?resourceVersion=42&resourceVersionMatch=Exact&labelSelector=a%3Db");
}

static void only_a_whole_event_has_a_size(UNUSED void **state)
{
    for (int is_protobuf = 0; is_protobuf < 2; is_protobuf++) {
        SCOPED(buf_release) struct buf stream = {};
        proxied_expiry(is_protobuf, &stream);
        const size_t size = stream.size;
        proxied_expiry(is_protobuf, &stream);

        for (size_t part = 0; part <= stream.size; part++)
            assert_int_equal(proxied_event_size(slice_of(stream.data, part), is_protobuf), part < size ? 0 : size);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(requests_are_reads_watches_or_writes),
                                       cmocka_unit_test(a_stale_list_keeps_its_selectors),
                                       cmocka_unit_test(only_a_whole_event_has_a_size)};
    return RUN_TESTS(tests);
}
