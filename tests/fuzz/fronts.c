/* What clients of etcd send, into a whole store on the simulation. The first byte says how: odd, the rest is a path, a
 * newline and JSON for the gateway; even, it is HTTP/2 behind the preface, in pieces whose size that byte has, too. */
#include "tests/fuzz/fuzz.h"

#include "tests/sim/raw_http2.h"
#include "tests/sim/whole_store.h"

static void speak_http2(struct sim *s, struct slice in, size_t piece_bytes)
{
    struct raw_http2 c;
    raw_http2_connect(&c, s, WHOLE_ADDRESS);
    c.answers_pings = false;
    c.reads_headers = false;
    buf_append_str(&c.out, RAW_PREFACE);
    raw_frame(&c.out, NGHTTP2_SETTINGS, 0, 0, SLICE(""));
    while (in.size > 0 && !c.closed) {
        const size_t size = MIN(in.size, piece_bytes);
        buf_append(&c.out, in.data, size);
        in = slice_from(in, size);
        raw_http2_send(&c);
        whole_sim_run(s, 2);
    }
    whole_sim_run(s, 50);
    raw_http2_close(&c);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct whole_store w;
    struct buf answer = {0};
    if (size == 0)
        return 0;
    struct slice in = slice_of(data + 1, size - 1);
    struct sim *s = whole_sim_new();
    whole_store_start(&w, s, true);
    if (data[0] % 2 == 0) {
        speak_http2(s, in, data[0] == 0 ? in.size : data[0]);
    } else {
        const struct slice path = slice_cut(&in, '\n');
        (void)whole_store_ask(&w, "192.0.2.1:1", path, in, &answer);
    }
    whole_store_stop(&w);
    whole_sim_free(s);
    buf_release(&answer);
    return 0;
}

static const struct {
    const char *name, *path;
    struct slice message;
    bool ends;
} calls[] = {
    {"put", "/etcdserverpb.KV/Put", SLICE("\x0a\1k\x12\1v"), true},
    {"range", "/etcdserverpb.KV/Range", SLICE("\x0a\1a\x12\1z\x18\5"), true},
    {"txn", "/etcdserverpb.KV/Txn", SLICE("\x0a\5\x10\1\x1a\1k\x12\5\x12\3\x0a\1k\x1a\5\x0a\3\x0a\1k"), true},
    {"watch", "/etcdserverpb.Watch/Watch", SLICE("\x0a\5\x0a\1k\x18\1"), false},
    {"grant", "/etcdserverpb.Lease/LeaseGrant", SLICE("\x08\5\x10\7"), true},
    {"renew", "/etcdserverpb.Lease/LeaseKeepAlive", SLICE("\x08\7"), false},
    {"lock", "/v3lockpb.Lock/Lock", SLICE("\x0a\1l\x10\7"), true},
    {"observe", "/v3electionpb.Election/Observe", SLICE("\x0a\1l"), true},
    {"compact", "/etcdserverpb.KV/Compact", SLICE("\x08\2"), true},
    {"status", "/etcdserverpb.Maintenance/Status", SLICE(""), true},
};

static void begin_seed(struct buf *b, char piece_bytes)
{
    buf_reset(b);
    buf_append_char(b, piece_bytes);
    raw_frame(b, NGHTTP2_SETTINGS, NGHTTP2_FLAG_ACK, 0, SLICE(""));
}

static void put_call(struct buf *b, size_t i)
{
    raw_request(b, 2 * (uint32_t)i + 1, calls[i].path);
    raw_message(b, 2 * (uint32_t)i + 1, calls[i].message, calls[i].ends);
}

static void put_other_frames(struct buf *b)
{
    struct buf block = {0};
    raw_field(&block, "token", SLICE("late"));
    raw_frame(b, NGHTTP2_HEADERS, NGHTTP2_FLAG_END_HEADERS | NGHTTP2_FLAG_END_STREAM, 11, buf_slice(&block));
    raw_frame(b, NGHTTP2_PING, 0, 0, SLICE("12345678"));
    raw_setting(b, NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 3);
    raw_number(b, NGHTTP2_WINDOW_UPDATE, 7, 100);
    raw_number(b, NGHTTP2_RST_STREAM, 7, NGHTTP2_CANCEL);
    raw_frame(b, NGHTTP2_GOAWAY, 0, 0, SLICE("\0\0\0\0\0\0\0\0"));
    buf_release(&block);
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    static const char long_key[40000] = "\x0a\xbc\xb8\2";
    struct buf b = {0};
    for (size_t i = 0; i < ARRAY_LEN(calls); i++) {
        begin_seed(&b, 0);
        put_call(&b, i);
        add(arg, calls[i].name, buf_slice(&b));
    }
    begin_seed(&b, 100);
    for (size_t i = 0; i < ARRAY_LEN(calls); i++)
        put_call(&b, i);
    put_other_frames(&b);
    add(arg, "all", buf_slice(&b));
    begin_seed(&b, 0);
    raw_request(&b, 1, calls[0].path);
    raw_message(&b, 1, slice_of(long_key, sizeof long_key), true);
    add(arg, "long", buf_slice(&b));
    add(arg, "json-put", SLICE("\1/v3/kv/put\n{\"key\":\"aw==\",\"value\":\"dg==\",\"prev_kv\":true}"));
    add(arg, "json-txn",
        SLICE("\1/v3/kv/"
              "txn\n{\"compare\":[{\"key\":\"aw==\",\"target\":\"CREATE\",\"create_revision\":\"0\"}],\"success\":[{"
              "\"request_range\":{\"key\":\"aw==\"}}]}"));
    add(arg, "json-watch", SLICE("\1/v3/watch\n{\"create_request\":{\"key\":\"aw==\",\"filters\":[\"NOPUT\"]}}"));
    add(arg, "json-grant", SLICE("\1/v3/lease/grant\n{\"TTL\":5,\"ID\":\"7\"}"));
    buf_release(&b);
}
