/* The store's client makes every kind of call to a whole store, and the input damages frames on their way, in both
 * directions. Each call must end exactly once, and afterwards the store must serve a new client. */
#include "tests/fuzz/fuzz.h"

#include "common/encoding/wire/frame.h"
#include "raftstore/client/client.h"
#include "tests/sim/whole_store.h"

#include <stdio.h>

#define TIMEOUT_MS 1000
#define LEASE 7

enum damage { CUT, SET, INSERT, REPEAT, DAMAGES };

struct edit {
    uint8_t frame, damage, from_end, value;
};

static struct talk {
    struct sim *sim;
    struct slice edits;
    unsigned frames; /* written so far */
    const struct net_ops *net;
    struct store_client *client;
    struct store_call call;
    unsigned ends, failures, events, open_watches;
} talk;

/* --- the network --- */

static void put_frame(struct buf *out, struct slice payload)
{
    const size_t mark = frame_begin(out);
    buf_append_slice(out, payload);
    frame_end(out, mark);
}

static void put_damaged(struct buf *out, struct slice original)
{
    struct buf payload = {0};
    struct edit e;
    buf_append_slice(&payload, original);
    for (size_t i = 0; i + sizeof e <= talk.edits.size && payload.size > 0; i += sizeof e) {
        memcpy(&e, talk.edits.data + i, sizeof e);
        const size_t at = payload.size - 1 - e.from_end % payload.size;
        switch (e.frame == talk.frames ? e.damage % DAMAGES : DAMAGES) {
        case CUT: payload.size = at; break;
        case SET: payload.data[at] = (char)e.value; break;
        case INSERT:
            buf_append_char(&payload, 0);
            memmove(payload.data + at + 1, payload.data + at, payload.size - at - 1);
            payload.data[at + 1] = (char)e.value;
            break;
        case REPEAT: put_frame(out, buf_slice(&payload)); break;
        default: break;
        }
    }
    put_frame(out, buf_slice(&payload));
    talk.frames++;
    buf_release(&payload);
}

static void write_damaged(struct net_conn *c, const struct slice *parts, size_t n)
{
    struct buf out = {0};
    for (size_t i = 0; i < n; i++) {
        struct slice rest = parts[i], payload;
        while (frame_next(&rest, rest.size, &payload, NULL) == 1)
            put_damaged(&out, payload);
        ASSERT(rest.size == 0);
    }
    const struct slice all = buf_slice(&out);
    talk.net->write(c, &all, 1);
    buf_release(&out);
}

/* The simulation has no host for the address of an added member. */
static void connect_to_store(void *impl, struct net_conn *c, const struct net_connect_options *o UNUSED)
{
    talk.net->connect(impl, c, &(struct net_connect_options){.address = WHOLE_ADDRESS});
}

/* --- the client --- */

static void on_done(struct store_call *call UNUSED, int status, const struct err *why UNUSED)
{
    talk.ends++;
    talk.failures += status != 0;
}

static void on_events(struct store_watch *w UNUSED, int64_t revision UNUSED, const struct kv_event *events UNUSED,
                      size_t n)
{
    talk.events += (unsigned)n;
}

static void on_watch_closed(struct store_watch *w UNUSED, int status UNUSED, int64_t compact_revision UNUSED,
                            const struct err *why UNUSED)
{
    ASSERT(talk.open_watches > 0);
    talk.open_watches--;
}

static void on_closed(void *arg UNUSED) { talk.client = NULL; }

static void await_call(void)
{
    for (unsigned ms = 0; talk.ends == 0 && ms < 2 * TIMEOUT_MS; ms += 10)
        whole_sim_run(talk.sim, 10);
    ASSERT(talk.ends == 1);
    talk.ends = 0;
    talk.call = (struct store_call){.done = on_done};
}

#define CALL(function, ...) (function(talk.client, &talk.call, ##__VA_ARGS__, TIMEOUT_MS), await_call())

static void start_watch(struct store_watch *w, int64_t revision)
{
    *w = (struct store_watch){.on_events = on_events, .on_closed = on_watch_closed};
    talk.open_watches++;
    store_watch_start(
        talk.client, w,
        &(struct store_watch_options){.span = {SLICE("a"), SLICE("z")}, .start_revision = revision, .prev_kv = true});
}

static void write_key(int64_t lease)
{
    struct kv_op ops[] = {
        {.kind = KV_OP_PUT, .put = {.key = SLICE("k"), .value = SLICE("v"), .lease = lease, .prev_kv = true}},
        {.kind = KV_OP_RANGE, .range = {.span = {SLICE("a"), SLICE("z")}}},
    };
    struct kv_compare compare = {.span = {.key = SLICE("x")}, .target = KV_COMPARE_MOD, .result = KV_EQUAL};
    const struct kv_txn txn = {.compares = &compare, .compare_count = 1, .success = ops, .success_count = 2};
    CALL(store_txn, &txn);
}

static void make_every_call(struct store_watch watches[2])
{
    const struct store_member_request added = {
        .verb = STORE_MEMBER_ADD, .id = 9, .name = "n", .peer_address = "h:1", .client_address = "h:2"};
    const struct store_member_request moved = {.verb = STORE_MEMBER_UPDATE, .id = 9, .client_address = "h:3"};
    const struct store_member_request removed = {.verb = STORE_MEMBER_REMOVE, .id = 9};
    const struct auth_change role = {.verb = AUTH_ROLE_ADD, .role = SLICE("r")};
    const struct kv_range range = {.span = {SLICE("a"), SLICE("z")}};
    start_watch(&watches[0], 0);
    store_watch_progress(talk.client, &watches[0]);
    CALL(store_lease_grant, LEASE, 600);
    write_key(0);
    write_key(LEASE);
    CALL(store_range, &range);
    CALL(store_lease_keepalive, &(int64_t){LEASE}, 1);
    CALL(store_lease_list, LEASE, true);
    CALL(store_lease_revoke, LEASE);
    CALL(store_compact, 3);
    start_watch(&watches[1], 1);
    CALL(store_status);
    CALL(store_hashkv);
    CALL(store_auth, &role);
    CALL(store_snapshot, 0);
    CALL(store_member_list, false);
    CALL(store_member_change, &added);
    CALL(store_member_change, &moved);
    CALL(store_member_change, &removed);
}

/* A codec that may have to wait for a key makes the client read each frame twice. */
static struct slice seal(void *data UNUSED, struct slice key UNUSED, struct slice value, struct arena *arena UNUSED)
{
    return value;
}

static struct slice unseal(void *data UNUSED, struct slice key UNUSED, struct slice stored, struct arena *arena UNUSED,
                           bool *ret_outdated)
{
    *ret_outdated = false;
    return stored;
}

static bool is_ready(void *data UNUSED, struct slice key UNUSED, struct slice stored UNUSED) { return true; }

static void open_client(struct env *env)
{
    static const char *const endpoint = WHOLE_ADDRESS;
    static const struct store_codec codec = {.seal = seal, .open = unseal, .ready = is_ready};
    talk.client = store_client_new(
        env, &(struct store_client_options){.endpoints = &endpoint, .endpoint_count = 1, .codec = &codec});
}

static void close_client(void)
{
    store_client_close(talk.client, on_closed, NULL);
    whole_sim_run(talk.sim, 50);
    ASSERT(talk.client == NULL && talk.open_watches == 0 && talk.ends == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct whole_store w;
    struct store_watch watches[2];
    talk = (struct talk){
        .sim = whole_sim_new(), .edits = slice_of(data, MIN(size, 64 * sizeof(struct edit))), .call.done = on_done};
    whole_store_start(&w, talk.sim, false);
    struct env env = sim_host_add(talk.sim)->env;
    talk.net = env.net.ops;
    w.net_ops.write = write_damaged;
    w.net_ops.connect = connect_to_store;
    env.net.ops = &w.net_ops;

    open_client(&env);
    make_every_call(watches);
    ASSERT(size > 0 || (talk.failures == 0 && talk.events == 3 && talk.open_watches == 1));
    close_client();

    talk.edits.size = talk.failures = 0;
    open_client(&env);
    write_key(0);
    ASSERT(talk.failures == 0);
    close_client();
    whole_store_stop(&w);
    whole_sim_free(talk.sim);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    (void)LLVMFuzzerTestOneInput(NULL, 0); /* counts the frames */
    for (unsigned frame = 0, frames = talk.frames; frame < frames; frame++)
        for (unsigned damage = 0; damage < DAMAGES; damage++) {
            const struct edit e = {.frame = (uint8_t)frame, .damage = (uint8_t)damage, .value = 0xff};
            char name[32];
            (void)snprintf(name, sizeof name, "frame-%u-%u", frame, damage);
            add(arg, name, slice_of(&e, sizeof e));
        }
}
