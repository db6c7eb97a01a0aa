/* Which references get a watch. The API is simulated: it never responds. */
#include "tests/test.h"

#include "netproxy/ingress/input/references.h"
#include "tests/support/api/direct_store.h"

struct cancellation {
    struct deferred turn;
    struct http_call *call;
};

static void ignore(UNUSED void *arg) {}
static void start(UNUSED void *loop, UNUSED struct http_call *call) {}

static void canceled(struct deferred *turn)
{
    struct cancellation *c = container_of(turn, struct cancellation, turn);
    struct err why;
    c->call->done(c->call, err_set(&why, ERR_CANCELED, "canceled"), &why);
    mem_free(c);
}

static void cancel(void *loop, struct http_call *call)
{
    struct cancellation *c = NEW(struct cancellation);
    c->call = call;
    deferred_init(&c->turn, canceled);
    loop_defer(loop, &c->turn);
}

static int get(const struct references *r, enum reference_kind kind, const char *key)
{
    SCOPED(referents_release) struct referents s = {};
    struct reference found;
    struct err why;
    references_copy(r, &s);
    return referents_get(&s, kind, slice_str(key), NULL, &found, &why);
}

static void the_watches_are_limited(UNUSED void **state)
{
    static const struct http_client_ops ops = {start, cancel};
    static const char *const endpoints[] = {"http://127.0.0.1:1"};
    struct direct d;
    direct_init(&d);
    d.env.http = (struct http_client){&ops, &d.env.loop};
    struct kube_client *client = kube_client_new(
        &d.env, &(struct kube_client_options){.endpoints = endpoints, .endpoint_count = 1, .user_agent = "test"});
    struct references *r = references_new(client, NULL, ignore, NULL);

    SCOPED(referents_release) struct referents asked = {};
    for (int i = 0; i < 2 * REFERENCES_MAX; i++) {
        SCOPED_TEXT char *key = mem_printf("tenant-%d/headers", i);
        referents_want(&asked, REFERENCE_CONFIG_MAP, slice_str(key));
    }
    references_watch(r, &asked);
    referents_want(&asked, REFERENCE_CONFIG_MAP, SLICE("late/headers"));
    references_watch(r, &asked);

    assert_int_equal(get(r, REFERENCE_CONFIG_MAP, "late/headers"), ERR_TOO_LARGE);

    references_close(r, ignore, NULL);
    direct_run_ms(&d, 100);
    kube_client_close(client, ignore, NULL);
    direct_run_ms(&d, 100);
    direct_release(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_watches_are_limited)};
    return RUN_TESTS(tests);
}
