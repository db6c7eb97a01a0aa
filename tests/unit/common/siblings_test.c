/* What the processes of one server share: pools, reports and messages, and how their metrics are merged. */
#include "tests/test.h"

#include "common/fair_share.h"
#include "common/ledger.h"
#include "common/mem.h"
#include "common/metrics_merge.h"
#include "tests/support/fake_siblings.h"

#include <sched.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

static int setup(void **state)
{
    fake_siblings_init(*state = NEW(struct fake_siblings));
    return 0;
}

static int teardown(void **state)
{
    fake_siblings_release(*state);
    mem_free(*state);
    return 0;
}

static void boards_are_found_by_name(void **state)
{
    struct fake_siblings *f = *state;
    const struct board *a = siblings_board(&f->views[0], "a"), *b = siblings_board(&f->views[1], "b");
    ledger_add(a, SLICE("x"), 3);
    ledger_add(b, SLICE("x"), 4);
    assert_int_equal(ledger_used_elsewhere(a), 0);
    assert_int_equal(ledger_used_elsewhere(siblings_board(&f->views[1], "a")), 3);
    assert_int_equal(ledger_held_elsewhere(siblings_board(&f->views[2], "b"), SLICE("x")), 4);
    assert_int_equal(ledger_held_elsewhere(siblings_board(&f->views[2], "b"), SLICE("y")), 0);
}

static size_t fill(struct fair_pool *p, const char *name, struct fair_claim *c)
{
    fair_join(p, slice_str(name), FAIR_HALF, c);
    while (fair_grow(c, 1))
        continue;
    return c->amount;
}

/* The amounts are those of one process in fair_share_test. */
static void a_pool_spans_all_processes(void **state)
{
    struct fake_siblings *f = *state;
    struct fair_pool p[FAKE_SIBLINGS];
    struct fair_claim c[4] = {{0}};
    for (size_t i = 0; i < FAKE_SIBLINGS; i++)
        p[i] = (struct fair_pool){.capacity = 1024, .board = siblings_board(&f->views[i], "pool")};
    assert_int_equal(fill(&p[1], "a", &c[0]), 512);
    assert_int_equal(fill(&p[0], "a", &c[1]), 0);
    assert_int_equal(fill(&p[2], "b", &c[2]), 256);
    assert_false(fair_allows(&p[0], SLICE("b"), FAIR_HALF, 1));
    assert_true(fair_allows(&p[0], SLICE("c"), FAIR_HALF, 128));
    fair_force(&c[1], 1);
    assert_ptr_equal(fair_largest(&p[0], 512), &c[1]);
    assert_null(fair_largest(&p[0], 513));
    fair_leave(&c[2]);
    siblings_mark_exited(&f->views[0], 1);
    assert_int_equal(fill(&p[2], "a", &c[3]), 511);
    for (size_t i = 0; i < ARRAY_LEN(c); i++)
        fair_leave(&c[i]);
}

static void many_holders_do_not_refuse_each_other(void **state)
{
    struct fake_siblings *f = *state;
    const struct board *own = siblings_board(&f->views[0], "pool"), *other = siblings_board(&f->views[1], "pool");
    char name[16];
    ledger_add(other, SLICE("flood"), 30000);
    for (int round = 0; round < 2; round++)
        for (size_t i = 0; i < 5000; i++) {
            (void)snprintf(name, sizeof name, "node-%zu", i);
            if (round == 0)
                ledger_add(other, slice_str(name), 1);
            else
                assert_in_range(ledger_held_elsewhere(own, slice_str(name)), 1, 10);
        }
}

static void a_report_is_due_until_it_is_published(void **state)
{
    struct fake_siblings *f = *state;
    struct buf text = {0};
    assert_int_equal(siblings_report_due(&f->views[1]), 0);
    for (size_t round = 1; round <= 3; round++) {
        const uint64_t request = siblings_request_reports(&f->views[0]);
        assert_int_equal(f->wakes[1], round);
        assert_false(siblings_has_reported(&f->views[0], 1, request));
        assert_true(siblings_read_report(&f->views[0], 1, &text));
        assert_int_equal(text.size, round - 1);
        siblings_publish(&f->views[1], siblings_report_due(&f->views[1]), slice_of("abc", round));
        assert_true(siblings_has_reported(&f->views[0], 1, request));
        assert_int_equal(siblings_report_due(&f->views[1]), 0);
    }
    siblings_mark_exited(&f->views[0], 1);
    assert_true(siblings_read_report(&f->views[2], 1, &text));
    assert_string_equal(text.data, "abc");
    buf_release(&text);
}

static void message_make(size_t number, size_t size, struct buf *out)
{
    buf_reset(out);
    buf_reserve(out, size);
    memset(out->data, (int)(number % 251), size);
    out->size = size;
}

/* The outbox is never empty, so its messages wrap around its end. */
static void an_outbox_fills_and_wraps(void **state)
{
    struct fake_siblings *f = *state;
    const size_t size = SIBLINGS_OUTBOX_BYTES / 4 + 1001;
    struct buf sent = {0}, received = {0};
    size_t next = 0;
    for (size_t taken = 0; taken < 6; taken++) {
        for (message_make(next, size, &sent); siblings_send(&f->views[2], buf_slice(&sent));)
            message_make(++next, size, &sent);
        assert_int_equal(next, taken + 3);
        assert_true(siblings_receive(&f->views[0], 2, &received));
        message_make(taken, size, &sent);
        assert_true(slice_equal(buf_slice(&received), buf_slice(&sent)));
    }
    assert_int_equal(f->wakes[0], 1);
    assert_false(siblings_receive(&f->views[0], 1, &received));
    buf_release(&sent);
    buf_release(&received);
}

#define RACED_MESSAGES 20000

static size_t raced_size(size_t number) { return 1 + number * 7919 % 600; }

static void messages_of_a_real_process_arrive_in_order(void **state)
{
    struct fake_siblings *f = *state;
    struct buf sent = {0}, received = {0};
    int status = 0;
    const pid_t child = fork();
    assert_true(child >= 0);
    for (size_t i = 0; child == 0 && i < RACED_MESSAGES; i++) {
        message_make(i, raced_size(i), &sent);
        if (!siblings_send(&f->views[1], buf_slice(&sent)))
            _exit(1);
    }
    if (child == 0)
        _exit(0);
    size_t count = 0;
    for (bool exited = false, is_last = false; !is_last; exited = exited || waitpid(child, &status, WNOHANG) == child) {
        is_last = exited;
        for (; siblings_receive(&f->views[0], 1, &received); count++) {
            message_make(count, raced_size(count), &sent);
            assert_true(slice_equal(buf_slice(&received), buf_slice(&sent)));
        }
        (void)sched_yield();
    }
    assert_int_equal(status, 0);
    assert_int_equal(count, RACED_MESSAGES);
    buf_release(&sent);
    buf_release(&received);
}

static bool is_objects(struct slice family) { return slice_is(family, "objects"); }

static void metrics_are_merged_by_their_meaning(void **state)
{
    static const char first[] = "# HELP total All.\n# TYPE total counter\ntotal{a=\"x y\"} 9007199254\n"
                                "# TYPE open gauge\nopen 2\n# TYPE objects gauge\nobjects 7\n"
                                "# TYPE s histogram\ns_bucket{le=\"+Inf\"} 1\ns_sum{} 0.1\ns_count{} 1\n",
                      second[] = "# TYPE objects gauge\nobjects 8\n# TYPE open gauge\nopen 3\n"
                                 "# HELP total All.\n# TYPE total counter\ntotal{a=\"z\"} 1\ntotal{a=\"x y\"} 1\n"
                                 "# TYPE s histogram\ns_bucket{le=\"+Inf\"} 2\ns_sum{} 2e-01\ns_count{} 2\n",
                      stuck[] = "# TYPE open gauge\nopen 100\n# TYPE objects gauge\nobjects 100\n"
                                "# TYPE total counter\ntotal{a=\"z\"} 4\n";
    struct metrics_merge m = {.is_repeated = is_objects};
    struct buf out = {0};
    (void)state;
    metrics_merge_add(&m, SLICE(first), true);
    metrics_merge_add(&m, SLICE(second), true);
    metrics_merge_add(&m, SLICE(stuck), false);
    metrics_merge_print(&m, &out);
    assert_string_equal(out.data,
                        "# HELP total All.\n# TYPE total counter\ntotal{a=\"x y\"} 9007199255\ntotal{a=\"z\"} 5\n"
                        "# TYPE open gauge\nopen 5\n# TYPE objects gauge\nobjects 8\n"
                        "# TYPE s histogram\ns_bucket{le=\"+Inf\"} 3\ns_sum{} 0.3\ns_count{} 3\n");
    metrics_merge_release(&m);
    buf_release(&out);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(boards_are_found_by_name),
        CASE(a_pool_spans_all_processes),
        CASE(many_holders_do_not_refuse_each_other),
        CASE(a_report_is_due_until_it_is_published),
        CASE(an_outbox_fills_and_wraps),
        CASE(messages_of_a_real_process_arrive_in_order),
        cmocka_unit_test(metrics_are_merged_by_their_meaning),
    };
    return RUN_TESTS(tests);
}
