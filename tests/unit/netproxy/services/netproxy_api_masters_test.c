/* When the clients of the Service kubernetes leave a master, and when they stay. */
#include "tests/test.h"

#include "netproxy/services/api_masters.h"

#define START_MS 100000
#define NEVER UINT64_MAX

static struct api_masters three(void)
{
    struct api_masters all = {};
    for (unsigned i = 0; i < 3; i++)
        all.list[i] =
            (struct api_master){.address = ip_of_v4(i + 1), .port = 6443, .is_listed = true, .is_used = i == 0};
    return all;
}

static void exchange(struct api_masters *all, size_t index, enum api_master_state state, uint64_t at_ms,
                     uint64_t took_ms)
{
    api_master_ask(&all->list[index], at_ms);
    api_master_respond(all, &all->list[index], state, at_ms + took_ms);
}

/* The first master is silent, and the second responds after `other_ms`. Returns the silence that makes the first lost. */
static uint64_t silence_allowed_ms(struct api_masters *all, uint64_t other_ms)
{
    uint64_t responds_ms = NEVER;
    api_master_ask(&all->list[0], START_MS);
    for (uint64_t now_ms = START_MS; now_ms < START_MS + 60000; now_ms += 50) {
        if (api_master_needs_comparison(all, &all->list[1], now_ms)) {
            api_master_ask(&all->list[1], now_ms);
            responds_ms = other_ms == NEVER ? NEVER : now_ms + other_ms;
        }
        if (now_ms == responds_ms)
            api_master_respond(all, &all->list[1], API_MASTER_SERVING, now_ms);

        api_masters_judge(all, false, now_ms);
        if (api_master_is_abandoned(all, &all->list[0]))
            return now_ms - START_MS;
    }
    return NEVER;
}

static void a_silent_master_is_left_only_for_a_better_one(UNUSED void **state)
{
    static const uint64_t rows[][3] = {{0, 0, 3000}, {0, 2000, 7000}, {1500, 0, 6000}, {0, NEVER, NEVER}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct api_masters all = three();
        exchange(&all, 0, API_MASTER_SERVING, START_MS / 2, rows[i][0]);
        assert_int_equal(silence_allowed_ms(&all, rows[i][1]), rows[i][2]);
        assert_false(api_master_is_avoided(&all, &all.list[1]));
    }
}

static void a_pause_of_this_process_proves_nothing(UNUSED void **state)
{
    struct api_masters all = three();
    api_master_ask(&all.list[0], START_MS);
    exchange(&all, 1, API_MASTER_SERVING, START_MS + 500, 1);
    api_masters_judge(&all, true, START_MS + 9000);
    assert_false(api_master_is_avoided(&all, &all.list[0]));
}

static void a_lost_master_returns_after_two_timely_responses(UNUSED void **state)
{
    struct api_masters all = three();
    assert_int_equal(silence_allowed_ms(&all, 0), 3000);
    api_master_respond(&all, &all.list[0], API_MASTER_SERVING, START_MS + 5000);
    exchange(&all, 0, API_MASTER_SERVING, START_MS + 6000, 1);
    assert_true(api_master_is_avoided(&all, &all.list[0]));
    exchange(&all, 0, API_MASTER_SERVING, START_MS + 7500, 1);
    assert_false(api_master_is_avoided(&all, &all.list[0]));
}

static void a_master_that_shuts_down_keeps_its_connections(UNUSED void **state)
{
    struct api_masters all = three();
    for (uint64_t now_ms = START_MS; now_ms < START_MS + 30000; now_ms += 1500) {
        api_master_ask(&all.list[0], now_ms);
        api_master_fail(&all.list[0], ERR_CONNECT, now_ms + 1);
        exchange(&all, 1, API_MASTER_SERVING, now_ms + 600, 1);
        api_masters_judge(&all, false, now_ms + 700);
        assert_true(api_master_is_avoided(&all, &all.list[0]));
        assert_false(api_master_is_abandoned(&all, &all.list[0]));
    }
}

static void an_outage_of_the_whole_store_moves_nobody(UNUSED void **state)
{
    struct api_masters all = three();
    exchange(&all, 0, API_MASTER_STORELESS, START_MS, 1);
    exchange(&all, 1, API_MASTER_SERVING, START_MS + 100, 1);
    assert_false(api_master_is_abandoned(&all, &all.list[0]));
    for (size_t i = 0; i < 3; i++)
        exchange(&all, i, API_MASTER_STORELESS, START_MS + 1500, 1);
    assert_false(api_master_is_avoided(&all, &all.list[0]));

    exchange(&all, 1, API_MASTER_SERVING, START_MS + 9000, 1);
    assert_true(api_master_is_avoided(&all, &all.list[0]));
    assert_false(api_master_is_abandoned(&all, &all.list[0]));
    exchange(&all, 1, API_MASTER_SERVING, START_MS + 12100, 1);
    assert_true(api_master_is_abandoned(&all, &all.list[0]));
}

static void unused_masters_are_probed_only_during_trouble(UNUSED void **state)
{
    struct api_masters all = three();
    assert_true(api_master_needs_probe(&all, &all.list[0]));
    assert_false(api_master_needs_probe(&all, &all.list[1]));
    exchange(&all, 0, API_MASTER_UNREADY, START_MS, 1);
    assert_true(api_master_needs_probe(&all, &all.list[1]));
    assert_false(api_master_needs_probe(&all, &all.list[3]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_silent_master_is_left_only_for_a_better_one),
        cmocka_unit_test(a_pause_of_this_process_proves_nothing),
        cmocka_unit_test(a_lost_master_returns_after_two_timely_responses),
        cmocka_unit_test(a_master_that_shuts_down_keeps_its_connections),
        cmocka_unit_test(an_outage_of_the_whole_store_moves_nobody),
        cmocka_unit_test(unused_masters_are_probed_only_during_trouble),
    };
    return RUN_TESTS(tests);
}
