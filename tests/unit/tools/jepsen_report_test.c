/* The report of a run, from a small history with known figures. */
#include "tests/test.h"

#include "jepsen/plot/plot.h"

#define OPERATION(from, to, type, f, more)                                                                             \
    "{:time " #from "000000 :process 0 :type :invoke :f :" f " :value 1}\n"                                            \
    "{:time " #to "000000 :process 0 :type :" type " :f :" f " :value 1 " more "}\n"
#define WRITE(from, to) OPERATION(from, to, "ok", "write", "")
#define FAILURE(from, to, why) OPERATION(from, to, "fail", "write", ":error \"" why "\"")

static const char *const operations[] = {
    WRITE(100, 101),
    FAILURE(200, 201, HISTORY_CONFLICT "another value"),
    FAILURE(300, 301, "<b>refused at port 1"),
    WRITE(999, 1000),
    FAILURE(2100, 2200, "<b>refused at port 2"),
    WRITE(3499, 3500),
    OPERATION(3600, 60000, "ok", "read", ""), /* a slow final read is no outage */
};
static const char faults[] = "1002 1002.5 1004 1004.1 partition leader\n1005 1005 1005 1005 failed: process kill\n";
static const char events[] = "host a master\nhost b master\nhost c witness\nhost n node\n"
                             "state 1000 a leader 2\nstate 1000 b follower 2\nstate 1003 b leader 3\n"
                             "state 1004.2 a follower 3\nstate 1003 unlisted leader 9\n"
                             "did 1002 cut the leader off\t{a} | {b c}\n"
                             "cut 1002 a b 1002.2\ncut 1002 b a 1002.2\ncut 1002 a c 1002.2\n"
                             "skipped 1005 kill the store\tno <process>\n";

static void has(const struct buf *page, const char *text)
{
    if (strstr(page->data, text) == NULL)
        fail_msg("the report lacks %s", text);
}

static void report_shows_the_run(void **state)
{
    struct history h = {0};
    struct plot p = {0};
    struct buf page = {0};
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(operations); i++)
        assert_ok(history_read(&h, slice_str(operations[i]), NULL));
    assert_ok(history_attempts(&h, &p.attempts, &p.count, NULL));
    assert_ok(windows_read(slice_str(faults), 1000, &p.faults, &p.fault_count, NULL));
    assert_ok(events_read(slice_str(events), 1000, &p.events, NULL));
    plot_page(&p, &(struct page){plot_verdict_find("invalid"), SLICE("<i>"), SLICE("anomaly lost: 2\n")}, &page);
    has(&page, "<h1>Failed</h1>");
    has(&page, "<pre>anomaly lost: 2</pre><small>&#60;i&#62;");
    has(&page, "Longest outage<b>2.50 s</b><small>no write succeeded from 1.0 s on, in fault 1");
    has(&page, "Faults<b>1 run");
    has(&page, "1 not run; changes of leader: 1");
    has(&page, "2 of 7 operations"); /* the conflict is no error */
    has(&page, "cut: a&nbsp;↔&nbsp;b, a&nbsp;→&nbsp;c<");
    has(&page, "<td>a<td>b<td"); /* a still claims to lead, in an older term */
    has(&page, "no &#60;process&#62;");
    has(&page, "&#60;b&#62;refused at port 1<td>none<td class=\"n\">1<td class=\"n bad\">1\n");

    struct fault_effect f;
    events_effect(&p.events, 2, &f);
    assert_true(events_cut_off(&p.events, &f, 0));
    assert_false(events_cut_off(&p.events, &f, 1));
    assert_false(events_cut_off(&p.events, &f, 3));
    buf_release(&page);
    mem_free(p.events.list);
    mem_free(p.faults);
    mem_free(p.attempts);
    history_release(&h);
}

static void empty_run_has_a_report(void **state)
{
    struct buf page = {0};
    (void)state;
    plot_page(&(struct plot){0}, &(struct page){.verdict = plot_verdict_find("unknown")}, &page);
    has(&page, "This is not a pass");
    assert_null(strstr(page.data, "nan"));
    buf_release(&page);
}

static void malformed_events_are_refused(void **state)
{
    static const char *const lines[] = {"state",
                                        "what 1",
                                        "did x y",
                                        "did inf y",
                                        "host a master\nstate 1 a king 2",
                                        "host a master\nstate 1 a leader"};
    struct run_events e;
    (void)state;
    for (size_t i = 0; i < ARRAY_LEN(lines); i++)
        assert_int_equal(events_read(slice_str(lines[i]), 0, &e, NULL), ERR_BAD_REQUEST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(report_shows_the_run), cmocka_unit_test(empty_run_has_a_report),
                                       cmocka_unit_test(malformed_events_are_refused)};
    return RUN_TESTS(tests);
}
