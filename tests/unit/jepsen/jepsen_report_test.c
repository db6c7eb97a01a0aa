/* The report of a run, from a small history with known figures. */
#include "tests/test.h"

#include "jepsen/check/hashes.h"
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

/* Each probe writes once a second, except that those in `silent` write nothing between the seconds 2 and 9. */
static void expect_worst(const char *windows, const char *effects, const char *silent, const char *figure)
{
    struct buf lines = {0}, recorded = {0}, out = {0};
    struct plot p = {0};
    for (int s = 0; s <= 10; s++)
        for (const char *name = "abcL"; *name != '\0'; name++)
            buf_printf(&lines, "%d\t%c\t%s\t\n", s, *name, s > 2 && s < 9 && strchr(silent, *name) ? "failed" : "ok");
    buf_printf(&recorded, "host a master\nhost b master,node\nhost c master\n%s", effects);

    assert_ok(write_probes_read(&p.probes, buf_slice(&lines), 0, NULL));
    assert_ok(windows_read(slice_str(windows), 0, &p.faults, &p.fault_count, NULL));
    assert_ok(events_read(buf_slice(&recorded), 0, &p.events, NULL));
    plot_figures(&p, &out);
    plot_page(&p, &(struct page){0}, &out);
    has(&out, figure);
    has(&out, ">via L<");

    write_probes_release(&p.probes);
    mem_free(p.events.list);
    mem_free(p.faults);
    buf_release(&lines);
    buf_release(&recorded);
    buf_release(&out);
}

static void worst_healthy_client_counts(UNUSED void **state)
{
    const char *fault = "2 2 7 7 x\n", *recovery = "address: 2.000 s, from 7.0 s on (a)";
    expect_worst(fault, "target 2 a", "a", recovery);
    expect_worst(fault, "target 2 a", "ab", "address: 7.000 s, from 2.0 s on (b); fault: x\n");
    expect_worst("1 1 2.5 2.5 y\n3 3 7 7 x\n", "target 1 a\ntarget 3 a", "b", "from 2.0 s on (b); fault: x\n");
    expect_worst(fault, "target 2 a", "aL", "client<b>7.00 s</b><small>no write succeeded through L from 2.0 s");
    expect_worst(fault, "target 2 a\ntarget 2 b", "abcL", recovery);

    expect_worst(fault, "cut 2 a b 2\ncut 2 c a 2", "aL", "address: 7.000 s, from 2.0 s on (L)");
    expect_worst(fault, "cut 2 a b 2\ncut 2 c a 2\nobserver a", "aL", recovery);
    expect_worst(fault, "cut 2 a b 2", "a", "address: 7.000 s, from 2.0 s on (a)");

    expect_worst("3 3 4 4 y\n2 2 7 7 x\n", "target 2 a\ncut 3 b c 3", "b", "address: 5.000 s, from 4.0 s on (b)");
    expect_worst("0 0 10 10 x\n", "target 0 a", "a", "outage of a: not measured");
}

/* Neither changes the figure of the hosts' clients. A pod's outage is excused only while its node reaches no master. */
static void pods_and_controllers_have_their_own_figures(UNUSED void **state)
{
    static const char *const names[] = {"a", "controllers", "pods on n"};
    static const char *const cuts[][2] = {{"", "pods<b>7.00 s"}, {"cut 2 a n 2\n", "pods<b>2.00 s"}};
    for (size_t i = 0; i < ARRAY_LEN(cuts); i++) {
        SCOPED(buf_release) struct buf lines = {0}, recorded = {0}, out = {0};
        struct plot p = {0};
        for (int s = 0; s <= 10; s++)
            for (size_t j = 0; j < ARRAY_LEN(names); j++)
                buf_printf(&lines, "%d\t%s\t%s\t\n", s, names[j], s > 2 && s < 9 && j > 0 ? "failed" : "ok");
        buf_printf(&recorded, "host a master\nhost n node\n%s", cuts[i][0]);

        assert_ok(write_probes_read(&p.probes, buf_slice(&lines), 0, NULL));
        assert_ok(windows_read(SLICE("2 2 7 7 x\n"), 0, &p.faults, &p.fault_count, NULL));
        assert_ok(events_read(buf_slice(&recorded), 0, &p.events, NULL));
        plot_page(&p, &(struct page){0}, &out);
        has(&out, "Worst healthy client<b>1.00 s");
        has(&out, "scheduler<b>7.00 s</b><small>no Lease was renewed by the controllers from 2.0 s");
        has(&out, cuts[i][1]);

        write_probes_release(&p.probes);
        mem_free(p.events.list);
        mem_free(p.faults);
    }
}

/* Only the last sample decides. */
static void expect_hashes(const struct hash_sample *samples, size_t count, enum verdict verdict)
{
    struct hash_comparison c = {.members = 3};
    for (size_t i = 0; i < count; i++)
        assert_int_equal(hash_comparison_add(&c, samples[i]), i + 1 == count ? verdict : VERDICT_UNKNOWN);
    hash_comparison_release(&c);
}

static void hashes_are_matched_by_revision(UNUSED void **state)
{
    const struct hash_sample moving[] = {{0, 5, 50}, {1, 6, 60}, {2, 7, 70}, {0, 7, 70}, {2, 9, 90}, {1, 9, 90}};
    const struct hash_sample different[] = {{0, 5, 50}, {0, 6, 60}, {1, 5, 51}};
    const struct hash_sample stuck[] = {{0, 5, 50}, {1, 5, 50}, {2, 7, 70}, {0, 5, 50}, {1, 5, 50}, {1, 7, 70}};
    expect_hashes(moving, ARRAY_LEN(moving), VERDICT_VALID);
    expect_hashes(different, ARRAY_LEN(different), VERDICT_INVALID);
    expect_hashes(stuck, ARRAY_LEN(stuck), VERDICT_UNKNOWN);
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
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(report_shows_the_run),           cmocka_unit_test(empty_run_has_a_report),
        cmocka_unit_test(worst_healthy_client_counts),    cmocka_unit_test(pods_and_controllers_have_their_own_figures),
        cmocka_unit_test(hashes_are_matched_by_revision), cmocka_unit_test(malformed_events_are_refused)};
    return RUN_TESTS(tests);
}
