/* What etcd's clients see only after minutes, or with a thousand requests at once: on a whole store in simulated time. */
#include "tests/test.h"

#include "common/encoding/base64.h"
#include "common/encoding/json.h"
#include "raftstore/api/store_limits.h"
#include "raftstore/etcd/messages.h"
#include "tests/sim/raw_http2.h"
#include "tests/sim/whole_store.h"

#define CONNECTIONS 5
#define WRITES 200 /* on each */

static struct whole_store store;
static struct buf response, received;

static int start(void **state UNUSED)
{
    whole_store_start(&store, whole_sim_new(), true);
    return 0;
}

static int stop(void **state UNUSED)
{
    whole_store_stop(&store);
    whole_sim_free(store.sim);
    buf_release(&response);
    buf_release(&received);
    return 0;
}

static int post(const char *path, const char *body)
{
    return whole_store_ask(&store, "192.0.2.1:1", slice_str(path), slice_str(body), &response);
}

static struct raw_http2 *begin_call(const char *path, const char *header, struct slice value, struct slice message)
{
    const char *const headers[][2] = {{":method", "POST"},
                                      {":scheme", "http"},
                                      {":path", path},
                                      {":authority", "store"},
                                      {"content-type", "application/grpc"}};
    struct raw_http2 *c = NEW(struct raw_http2);
    SCOPED(buf_release) struct buf block = {0};
    raw_http2_connect(c, store.sim, WHOLE_ADDRESS);
    for (size_t i = 0; i < ARRAY_LEN(headers); i++)
        raw_field(&block, headers[i][0], slice_str(headers[i][1]));
    raw_field(&block, header, value);
    buf_append_str(&c->out, RAW_PREFACE);
    raw_frame(&c->out, NGHTTP2_SETTINGS, 0, 0, SLICE(""));
    raw_frame(&c->out, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS, 1, buf_slice(&block));
    raw_message(&c->out, 1, message, true);
    buf_reset(&received);
    c->data = &received;
    raw_http2_send(c);
    whole_sim_run(store.sim, 100);
    return c;
}

/* Reads the rest of the response, and returns the status of gRPC. */
static int end_call(struct raw_http2 *c)
{
    raw_number(&c->out, NGHTTP2_WINDOW_UPDATE, 0, 1 << 30);
    raw_number(&c->out, NGHTTP2_WINDOW_UPDATE, 1, 1 << 30);
    raw_http2_send(c);
    whole_sim_run(store.sim, 1000);

    assert_int_equal(c->answers, 1);
    const int status = (int)strtol(c->grpc_status, NULL, 10);
    raw_http2_close(c);
    mem_free(c);
    return status;
}

static int call(const char *path, const char *header, struct slice value)
{
    return end_call(begin_call(path, header, value, SLICE("\x0a\1k")));
}

static int read_with(struct slice token) { return call("/etcdserverpb.KV/Range", "token", token); }

/* etcd's Go client would send the write again after DEADLINE_EXCEEDED, if that arrives before its own timer has fired. */
static void a_write_that_misses_its_deadline_is_unavailable(void **state UNUSED)
{
    const int unavailable = 14;
    assert_int_equal(call("/v3lockpb.Lock/Lock", "grpc-timeout", SLICE("1S")), 0);
    assert_int_equal(call("/v3lockpb.Lock/Lock", "grpc-timeout", SLICE("50m")), unavailable);
}

static struct slice log_in_as(struct json_doc *d, const char *credentials)
{
    struct json *tree = NULL;
    assert_int_equal(post("/v3/auth/authenticate", credentials), 200);
    assert_ok(json_parse(d, buf_slice(&response), &tree, NULL));
    return json_string_at(tree, "token");
}

static struct slice log_in(struct json_doc *d) { return log_in_as(d, "{\"name\":\"root\",\"password\":\"word\"}"); }

static void enable_authentication(void)
{
    assert_int_equal(post("/v3/auth/user/add", "{\"name\":\"root\",\"password\":\"word\"}"), 200);
    assert_int_equal(post("/v3/auth/user/grant", "{\"user\":\"root\",\"role\":\"root\"}"), 200);
    assert_int_equal(post("/v3/auth/enable", "{}"), 200);
}

static void a_token_expires_unless_it_is_used(void **state UNUSED)
{
    const int unauthenticated = 16;
    struct json_doc *d = json_doc_new();
    enable_authentication();
    const struct slice used = log_in(d), idle = log_in(d);
    for (int i = 0; i < 2; i++) {
        whole_sim_run(store.sim, AUTH_TOKEN_MS - 10000);
        assert_int_equal(read_with(used), 0);
    }
    assert_int_equal(read_with(idle), unauthenticated);
    whole_sim_run(store.sim, AUTH_TOKEN_MS + 10000);
    assert_int_equal(read_with(used), unauthenticated);
    assert_int_equal(read_with(SLICE("YQ==")), unauthenticated);
    json_doc_free(d);
}

static void a_write_succeeds_after_a_long_pause(void **state UNUSED)
{
    assert_int_equal(post("/v3/kv/put", "{\"key\":\"aw==\"}"), 200);
    whole_sim_run(store.sim, 2 * SESSION_EXPIRY_MS);
    assert_int_equal(post("/v3/kv/put", "{\"key\":\"aw==\"}"), 200);
    assert_non_null(strstr(response.data, "\"revision\":\"3\""));
}

/* Writes that return values have a smaller window than others. */
static void a_burst_of_writes_is_applied_once(void **state UNUSED)
{
    static struct raw_http2 clients[CONNECTIONS];
    for (size_t i = 0; i < CONNECTIONS; i++)
        raw_http2_connect(&clients[i], store.sim, WHOLE_ADDRESS);
    for (size_t i = 0; i < CONNECTIONS; i++) {
        struct raw_http2 *c = &clients[i];
        buf_append_str(&c->out, RAW_PREFACE);
        raw_frame(&c->out, NGHTTP2_SETTINGS, 0, 0, SLICE(""));
        for (size_t n = 0; n < WRITES; n++) {
            const bool deletes = n % 2 == 1, returns = n + 2 >= WRITES;
            const struct slice message = deletes ? SLICE("\x0a\1x\x18\1") : SLICE("\x0a\1k\x20\1"); /* key, prev_kv */
            const uint32_t id = raw_http2_begin(c, deletes ? "/etcdserverpb.KV/DeleteRange" : "/etcdserverpb.KV/Put");
            raw_message(&c->out, id, slice_of(message.data, returns ? 5 : 3), true);
        }
        raw_http2_send(c);
    }
    whole_sim_run(store.sim, 2000);
    for (size_t i = 0; i < CONNECTIONS; i++) {
        assert_int_equal(clients[i].answers, WRITES);
        raw_http2_close(&clients[i]);
    }
    assert_int_equal(post("/v3/kv/range", "{\"key\":\"aw==\"}"), 200);
    assert_non_null(strstr(response.data, "\"version\":\"500\""));
}

static void a_connection_that_stalls_in_its_first_bytes_is_closed(void **state UNUSED)
{
    struct raw_http2 c;
    raw_http2_connect(&c, store.sim, WHOLE_ADDRESS);
    for (size_t i = 0; i < 2; i++) {
        buf_append_char(&c.out, RAW_PREFACE[i]);
        raw_http2_send(&c);
        whole_sim_run(store.sim, 1000);
    }
    assert_false(c.closed);
    whole_sim_run(store.sim, 300000);
    assert_true(c.closed);
    raw_http2_close(&c);
}

/* --- RangeStream, and the permissions of etcd 3.7. The expected values are those of etcd 3.7.4. --- */

#define KEYS 40
#define VALUE_BYTES (256 * 1024)
#define ALL_KEYS "\x0a\1k\x12\1l"

enum { INVALID_ARGUMENT = 3, PERMISSION_DENIED = 7, OUT_OF_RANGE = 11, UNIMPLEMENTED = 12 };

/* Writes the keys k00 to k39. Their values begin with `mark`, and cannot be compressed. */
static void write_keys(char mark)
{
    static char value[VALUE_BYTES];
    for (int i = 0; i < KEYS; i++) {
        SCOPED(buf_release) struct buf body = {0};
        const char key[] = {'k', (char)('0' + i / 10), (char)('0' + i % 10)};
        random_fill(&store.env.random, value, sizeof value);
        value[0] = mark;

        buf_append_str(&body, "{\"key\":\"");
        base64_append(&body, slice_of(key, sizeof key));
        buf_append_str(&body, "\",\"value\":\"");
        base64_append(&body, slice_of(value, sizeof value));
        buf_printf(&body, "\"}");
        assert_int_equal(post("/v3/kv/put", body.data), 200);
    }
}

static void compact_all(int rounds)
{
    SCOPED(buf_release) struct buf body = {0};
    buf_printf(&body, "{\"revision\":%d}", 1 + rounds * KEYS);
    assert_int_equal(post("/v3/kv/compaction", body.data), 200);
    whole_sim_run(store.sim, 1000);
}

static struct raw_http2 *begin_stream(struct slice token, struct slice request)
{
    return begin_call("/etcdserverpb.KV/RangeStream", token.size > 0 ? "token" : "none", token, request);
}

static int stream(struct slice request) { return end_call(begin_stream(SLICE(""), request)); }

struct streamed {
    uint64_t messages, keys, revision, more, count;
};

static void take_key(struct streamed *s, struct slice message, char mark)
{
    struct etcd_fields kv;
    assert_true(etcd_read_fields(message, &kv));
    assert_int_equal((kv.text[1].data[1] - '0') * 10 + kv.text[1].data[2] - '0', s->keys++);
    assert_int_equal(kv.text[5].size, VALUE_BYTES);
    assert_int_equal(kv.text[5].data[0], mark);
}

/* Checks that the received keys are in order and have the mark, and that only the last message has anything else. */
static struct streamed read_stream(char mark)
{
    struct streamed s = {0};
    for (struct slice in = buf_slice(&received); in.size > 0; s.messages++) {
        const size_t size = be32_at(in.data + 1);
        struct etcd_fields outer, range, header;
        struct proto_field f;
        assert_true(etcd_read_fields(slice_of(in.data + 5, size), &outer));
        assert_true(etcd_read_fields(outer.text[1], &range) && etcd_read_fields(range.text[1], &header));
        in = slice_from(in, 5 + size);

        assert_int_equal(s.revision + s.more + s.count, 0);
        s.revision = header.number[3], s.more = range.number[3], s.count = range.number[4];
        for (struct proto_reader r = proto_reader(outer.text[1]); proto_next(&r, &f);)
            if (f.number == 2)
                take_key(&s, f.bytes, mark);
    }
    return s;
}

static void assert_streamed(char mark, struct streamed expected)
{
    const struct streamed s = read_stream(mark);
    assert_int_equal(s.messages, expected.messages);
    assert_int_equal(s.keys, expected.keys);
    assert_int_equal(s.revision, expected.revision);
    assert_int_equal(s.more, expected.more);
    assert_int_equal(s.count, expected.count);
}

static void a_stream_takes_the_options_of_a_range(void **state UNUSED)
{
    write_keys('a');
    assert_int_equal(stream(SLICE(ALL_KEYS "\x18\x1e\x28\1")), 0); /* limit 30, ascending */
    assert_streamed('a', (struct streamed){.messages = 30, .keys = 30, .revision = 41, .more = true, .count = KEYS});
    assert_int_equal(stream(SLICE(ALL_KEYS "\x20\4")), 0); /* revision 4 */
    assert_streamed('a', (struct streamed){.messages = 3, .keys = 3, .revision = 41, .count = 3});
    assert_int_equal(stream(SLICE(ALL_KEYS "\x48\1")), 0); /* count only */
    assert_streamed('a', (struct streamed){.messages = 1, .revision = 41, .count = KEYS});
    assert_int_equal(stream(SLICE("\x0a\1x")), 0);
    assert_streamed('a', (struct streamed){.messages = 1, .revision = 41});
}

static void a_stream_refuses_other_options(void **state UNUSED)
{
    assert_int_equal(stream(SLICE(ALL_KEYS "\x28\2")), UNIMPLEMENTED);       /* descending */
    assert_int_equal(stream(SLICE(ALL_KEYS "\x28\1\x30\3")), UNIMPLEMENTED); /* by modification */
    assert_int_equal(stream(SLICE(ALL_KEYS "\x68\1")), UNIMPLEMENTED);       /* a filter */
    assert_int_equal(stream(SLICE(ALL_KEYS "\x28\3")), INVALID_ARGUMENT);
    assert_int_equal(stream(SLICE("\x28\2")), INVALID_ARGUMENT); /* no key */
    assert_int_equal(stream(SLICE(ALL_KEYS "\x20\x7f")), OUT_OF_RANGE);
}

static void a_slow_stream_keeps_its_revision(void **state UNUSED)
{
    write_keys('a');
    struct raw_http2 *c = begin_stream(SLICE(""), SLICE(ALL_KEYS));
    write_keys('b');
    compact_all(2);

    assert_int_equal(end_call(c), 0);
    assert_streamed('a', (struct streamed){.messages = KEYS, .keys = KEYS, .revision = 41, .count = KEYS});
}

static void a_stream_that_keeps_too_much_history_is_ended(void **state UNUSED)
{
    const int rounds = 2 + READ_HOLD_BYTES_MAX / (KEYS * VALUE_BYTES);
    write_keys('a');
    struct raw_http2 *c = begin_stream(SLICE(""), SLICE(ALL_KEYS));
    for (int i = 1; i < rounds; i++)
        write_keys('b');
    compact_all(rounds);

    assert_int_equal(end_call(c), OUT_OF_RANGE);
    assert_in_range(read_stream('a').keys, 1, 1 + CONNECTION_PART_WINDOW / VALUE_BYTES); /* no more was queued */
}

/* She may read and write the keys of write_keys. */
static void add_ann(void)
{
    assert_int_equal(post("/v3/auth/role/add", "{\"name\":\"r\"}"), 200);
    assert_int_equal(post("/v3/auth/role/grant",
                          "{\"name\":\"r\",\"perm\":{\"permType\":2,\"key\":\"aw==\",\"range_end\":\"bA==\"}}"),
                     200);
    assert_int_equal(post("/v3/auth/user/add", "{\"name\":\"ann\",\"password\":\"word\"}"), 200);
    assert_int_equal(post("/v3/auth/user/grant", "{\"user\":\"ann\",\"role\":\"r\"}"), 200);
}

static int call_as(struct slice token, const char *path, struct slice request)
{
    return end_call(begin_call(path, token.size > 0 ? "token" : "none", token, request));
}

static void a_stream_needs_its_permission_until_its_end(void **state UNUSED)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    write_keys('a');
    add_ann();
    enable_authentication();
    const struct slice root = log_in(d), ann = log_in_as(d, "{\"name\":\"ann\",\"password\":\"word\"}");
    assert_int_equal(stream(SLICE(ALL_KEYS)), INVALID_ARGUMENT); /* no user */
    assert_int_equal(end_call(begin_stream(ann, SLICE("\x0a\1k\x12\1m"))), PERMISSION_DENIED);
    assert_int_equal(received.size, 0);
    assert_int_equal(end_call(begin_stream(ann, SLICE(ALL_KEYS))), 0);

    struct raw_http2 *c = begin_stream(ann, SLICE(ALL_KEYS));
    assert_int_equal(call_as(root, "/etcdserverpb.Auth/UserRevokeRole", SLICE("\x0a\3ann\x12\1r")), 0);
    assert_int_equal(end_call(c), PERMISSION_DENIED);
}

static void leases_and_alarms_need_permissions(void **state UNUSED)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    assert_int_equal(post("/v3/lease/grant", "{\"TTL\":600,\"ID\":1}"), 200);
    assert_int_equal(post("/v3/lease/grant", "{\"TTL\":600,\"ID\":2}"), 200);
    assert_int_equal(post("/v3/kv/put", "{\"key\":\"aw==\",\"lease\":1}"), 200);
    add_ann();
    enable_authentication();
    const struct slice root = log_in(d), ann = log_in_as(d, "{\"name\":\"ann\",\"password\":\"word\"}");
    assert_int_equal(call_as(ann, "/etcdserverpb.Lease/LeaseLeases", SLICE("")), 0);

    assert_int_equal(call_as(root, "/etcdserverpb.KV/Put", SLICE("\x0a\1x\x18\2")), 0);
    assert_int_equal(call_as(ann, "/etcdserverpb.Lease/LeaseLeases", SLICE("")), PERMISSION_DENIED);
    assert_int_equal(call_as(ann, "/etcdserverpb.Lease/LeaseKeepAlive", SLICE("\x08\1")), 0);
    assert_int_equal(call_as(ann, "/etcdserverpb.Lease/LeaseKeepAlive", SLICE("\x08\2")), PERMISSION_DENIED);
    assert_int_equal(call_as(root, "/etcdserverpb.Lease/LeaseKeepAlive", SLICE("\x08\2")), 0);

    assert_int_equal(call_as(SLICE(""), "/etcdserverpb.Maintenance/Alarm", SLICE("")), INVALID_ARGUMENT);
    assert_int_equal(call_as(ann, "/etcdserverpb.Maintenance/Alarm", SLICE("")), 0);
    assert_int_equal(call_as(ann, "/etcdserverpb.Maintenance/Alarm", SLICE("\x08\2")), PERMISSION_DENIED);
}

static void status_and_hash_have_the_fields_of_3_6(void **state UNUSED)
{
    assert_int_equal(post("/v3/maintenance/status", "{}"), 200);
    assert_non_null(strstr(response.data, "\"storageVersion\":\"3.5.0\",\"downgradeInfo\":{}"));
    assert_int_equal(post("/v3/maintenance/hashkv", "{}"), 200);
    assert_non_null(strstr(response.data, "\"compact_revision\":\"-1\",\"hash_revision\":\"1\""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_write_that_misses_its_deadline_is_unavailable, start, stop),
        cmocka_unit_test_setup_teardown(a_token_expires_unless_it_is_used, start, stop),
        cmocka_unit_test_setup_teardown(a_write_succeeds_after_a_long_pause, start, stop),
        cmocka_unit_test_setup_teardown(a_burst_of_writes_is_applied_once, start, stop),
        cmocka_unit_test_setup_teardown(a_connection_that_stalls_in_its_first_bytes_is_closed, start, stop),
        cmocka_unit_test_setup_teardown(a_stream_takes_the_options_of_a_range, start, stop),
        cmocka_unit_test_setup_teardown(a_stream_refuses_other_options, start, stop),
        cmocka_unit_test_setup_teardown(a_slow_stream_keeps_its_revision, start, stop),
        cmocka_unit_test_setup_teardown(a_stream_that_keeps_too_much_history_is_ended, start, stop),
        cmocka_unit_test_setup_teardown(a_stream_needs_its_permission_until_its_end, start, stop),
        cmocka_unit_test_setup_teardown(leases_and_alarms_need_permissions, start, stop),
        cmocka_unit_test_setup_teardown(status_and_hash_have_the_fields_of_3_6, start, stop),
    };
    return RUN_TESTS(tests);
}
