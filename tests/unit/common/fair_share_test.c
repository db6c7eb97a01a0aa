/* Shares of a pool, and of a work queue's concurrency. */
#include "tests/test.h"

#include "common/fair_share.h"
#include "common/kube/client/workqueue.h"
#include "tests/support/api/direct_store.h"

#include <stdio.h>

static size_t fill(struct fair_pool *p, const char *name, unsigned percent, struct fair_claim *c)
{
    fair_join(p, slice_str(name), percent, c);
    while (fair_grow(c, 1))
        continue;
    return c->amount;
}

static void no_holder_takes_all(void **state)
{
    (void)state;
    struct fair_pool p = {.capacity = 1024};
    struct fair_claim c[4] = {{0}};
    assert_int_equal(fill(&p, "a", FAIR_HALF, &c[0]), 512);
    assert_int_equal(fill(&p, "a", FAIR_HALF, &c[1]), 0);
    assert_int_equal(fill(&p, "b", FAIR_HALF, &c[2]), 256);
    assert_true(fair_take(&p, SLICE("a"), FAIR_EXEMPT, &c[3]));
    assert_int_equal(p.used, 768);
    assert_ptr_equal(fair_largest(&p, 511), &c[0]);
    assert_null(fair_largest(&p, 512));
    for (size_t i = 0; i < ARRAY_LEN(c); i++)
        fair_leave(&c[i]);
    assert_int_equal(fill(&p, "a", 700, &c[0]), 896);
    fair_leave(&c[0]);
}

/* As 5000 nodes with 13 watches each do. */
static void small_holders_fill_the_pool(void **state)
{
    (void)state;
    static struct fair_claim claims[5000];
    struct fair_pool p = {.capacity = 65536};
    char name[16];
    for (size_t i = 0; i < ARRAY_LEN(claims); i++) {
        (void)snprintf(name, sizeof name, "node-%zu", i);
        fair_join(&p, slice_str(name), FAIR_HALF, &claims[i]);
        assert_true(fair_grow(&claims[i], 13));
    }
    for (size_t i = 0; i < ARRAY_LEN(claims); i++)
        fair_leave(&claims[i]);
    assert_int_equal(p.used, 0);
}

struct worker {
    struct map active;
    size_t begun;
};

static void work(void *arg, struct slice key)
{
    struct worker *w = arg;
    assert_null(map_put(&w->active, key, w));
    w->begun++;
}

static void other_namespaces_overtake_a_stuck_one(void **state)
{
    (void)state;
    struct direct d;
    struct worker w = {0};
    struct map_entry *e;
    char key[32];
    direct_init(&d);
    struct workqueue *q = workqueue_new(&d.env, 8, work, &w);
    workqueue_share(q);
    for (int i = 0; i < 140; i++) { /* each twice */
        (void)snprintf(key, sizeof key, "%s|stuck/%d", i % 2 == 0 ? "pods" : "secrets", i % 70);
        workqueue_add(q, slice_str(key));
    }
    workqueue_add(q, SLICE("pods|other/a"));
    direct_run_ms(&d, 10);
    assert_int_equal(w.active.size, 5);
    assert_non_null(map_get(&w.active, SLICE("pods|other/a")));
    for (size_t at = 0; (e = map_next(&w.active, &at)) != NULL; at = 0) {
        workqueue_done(q, map_key(e), true);
        map_remove(&w.active, map_key(e));
        direct_run_ms(&d, 10);
        assert_in_range(w.active.size, 0, 5);
    }
    assert_int_equal(w.begun, 71);
    assert_int_equal(workqueue_length(q), 0);
    workqueue_free(q);
    map_release(&w.active);
    direct_release(&d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_holder_takes_all),
        cmocka_unit_test(small_holders_fill_the_pool),
        cmocka_unit_test(other_namespaces_overtake_a_stuck_one),
    };
    return RUN_TESTS(tests);
}
