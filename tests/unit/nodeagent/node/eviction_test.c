/* nodeagent/node/eviction.h: thresholds as people write them, when they count, and who goes first. */
#include "tests/test.h"

#include "nodeagent/node/eviction.h"

static void thresholds(void **state)
{
    static const struct {
        const char *hard, *soft, *grace, *why;
    } rows[] = {
        {"memory.free<1Gi", "", "",
         "memory.free is not one of memory.available, nodefs.available, nodefs.inodesFree, "
         "imagefs.available, imagefs.inodesFree, pid.available"},
        {"memory.available", "", "", " is not a valid threshold for memory.available"},
        {"memory.available<101%", "", "", "101 is not a valid threshold for memory.available"},
        {"", "memory.available<1Gi", "", "the soft threshold of memory.available requires a grace period"},
        {"", "memory.available<1Gi", "memory.available=soon", "soon is not a duration such as 1m30s"},
    };
    struct eviction e;
    struct err err;
    (void)state;
    assert_ok(eviction_parse(EVICTION_HARD_DEFAULT, "pid.available<5%", "pid.available=1m30s", &e, &err));
    assert_int_equal(e.count, 4);
    assert_int_equal(eviction_amount(&e.list[0], 1), 100 << 20);
    assert_int_equal(eviction_amount(&e.list[1], 1000), 100);
    assert_ok(eviction_parse("nodefs.available<0%,imagefs.available<100%,containerfs.available<5%", "pid.available<0%",
                             "", &e, &err));
    assert_int_equal(e.count, 0);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        assert_int_equal(eviction_parse(rows[i].hard, rows[i].soft, rows[i].grace, &e, &err), ERR_BAD_REQUEST);
        assert_string_equal(err.message, rows[i].why);
    }
}

static void when(void **state)
{
    struct eviction e;
    struct err err;
    struct eviction_reading r[EVICTION_RESOURCES] = {{900, 1000}, {900, 1000}, {0, 0}, {900, 1000}};
    (void)state;
    assert_ok(eviction_parse("memory.available<100", "memory.available<500", "memory.available=10s", &e, &err));
    e.transition_ms = 60000;
    assert_null(eviction_check(&e, r, 1000)); /* inodes are not known, which is no pressure */
    r[EVICTION_MEMORY].available = 400;
    assert_null(eviction_check(&e, r, 2000));
    assert_true(eviction_pressure(&e, EVICTION_MEMORY, 2000));
    const struct eviction_threshold *t = eviction_check(&e, r, 13000);
    assert_non_null(t);
    assert_true(t->soft);
    r[EVICTION_MEMORY].available = 50;
    t = eviction_check(&e, r, 14000);
    assert_false(t->soft);
    r[EVICTION_MEMORY].available = 900;
    assert_null(eviction_check(&e, r, 15000));
    assert_true(eviction_pressure(&e, EVICTION_MEMORY, 74000));
    assert_false(eviction_pressure(&e, EVICTION_MEMORY, 74001));
    assert_false(eviction_pressure(&e, EVICTION_DISK, 15000));
    r[EVICTION_MEMORY].available = 400; /* the wait begins anew */
    assert_null(eviction_check(&e, r, 80000));
}

static void a_full_disk_hides_no_other_shortage(void **state)
{
    static const enum eviction_resource order[] = {EVICTION_POD_MEMORY, EVICTION_PIDS, EVICTION_IMAGE_DISK};
    struct eviction_reading r[EVICTION_RESOURCES] = {{0}};
    struct eviction e;
    (void)state;
    assert_ok(eviction_parse("imagefs.available<9,pid.available<9,memory.available<9", "", "", &e, NULL));
    eviction_add_allocatable(&e);

    for (size_t i = ARRAY_LEN(order); i-- > 0;) {
        r[order[i]] = (struct eviction_reading){1, 100};
        assert_int_equal(eviction_check(&e, r, 1000)->resource, order[i]);
        assert_true(eviction_pressure(&e, EVICTION_DISK, 1000));
    }
}

static void only_images_on_the_short_disk_go(UNUSED void **state)
{
    static const struct {
        struct eviction_reading images;
        bool helps;
    } cases[] = {
        {{50000, 1000000}, true}, /* the same file system */
        {{49990, 300000}, true},  /* a dataset of the same pool */
        {{80000, 100000}, false}, /* a small disk that is nearly empty */
        {{900000, 1000000}, false},
    };
    struct eviction_reading r[EVICTION_RESOURCES] = {[EVICTION_DISK] = {50000, 1000000}};
    struct eviction e;
    assert_ok(eviction_parse("nodefs.available<10%", "", "", &e, NULL));

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        r[EVICTION_IMAGE_DISK] = cases[i].images;
        assert_int_equal(eviction_images_may_help(eviction_check(&e, r, 1000), r), cases[i].helps);
    }
}

static void who(void **state)
{
    /* In the order in which they go. */
    static const struct eviction_pod order[] = {{0, 900, 100}, {0, 300, 0},  {5, 5000, 10},
                                                {0, 90, 100},  {0, 10, 100}, {7, 1, 9}};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(order); i++)
        for (size_t k = 0; k < ARRAY_LEN(order); k++)
            assert_int_equal(eviction_goes_first(&order[i], &order[k]), i < k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(thresholds), cmocka_unit_test(when), cmocka_unit_test(who),
                                       cmocka_unit_test(only_images_on_the_short_disk_go),
                                       cmocka_unit_test(a_full_disk_hides_no_other_shortage)};
    return RUN_TESTS(tests);
}
