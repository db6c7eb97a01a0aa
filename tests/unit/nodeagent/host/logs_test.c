#include "tests/test.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "common/err.h"
#include "common/mem.h"
#include "nodeagent/host/host.h"
#include "nodeagent/server/log_reader.h"
#include "nodeagent/host/logs.h"

static void frames_lines(void **state)
{
    (void)state;
    struct logs_framer f = {.stream = "stdout"};
    struct buf out = {0};
    logs_frame(&f, SLICE("one\ntw"), 1700000000123456789, &out);
    logs_frame(&f, SLICE("o\n\nthree"), 1700000000123456789, &out);
    logs_frame_end(&f, 1700000000123456789, &out);
    assert_slice_equal(buf_slice(&out), "2023-11-14T22:13:20.123456789Z stdout F one\n"
                                        "2023-11-14T22:13:20.123456789Z stdout F two\n"
                                        "2023-11-14T22:13:20.123456789Z stdout F \n"
                                        "2023-11-14T22:13:20.123456789Z stdout P three\n");
    buf_release(&out);
    logs_framer_release(&f);
}

static void a_line_in_parts_has_one_timestamp_and_no_return(void **state)
{
    (void)state;
    struct logs_framer f = {.stream = "stdout"};
    struct logs_options o = {.tail_lines = -1, .limit_bytes = -1, .timestamps = true};
    struct buf file = {0}, out = {0};
    logs_frame(&f, SLICE("a"), 0, &file);
    logs_frame_end(&f, 0, &file);
    logs_frame(&f, SLICE("b\rc\r\n"), 0, &file);
    struct slice rest = buf_slice(&file);
    logs_render(&rest, &o, &out);
    assert_string_equal(out.data, "1970-01-01T00:00:00.000000000Z ab\rc\n");
    buf_reset(&out);
    rest = SLICE("2026-01-01T00:00:00.12Z stdout F a\n2026-01-01T00:00:00+01:00 stdout F b\n"); /* as containerd writes */
    logs_render(&rest, &o, &out);
    assert_string_equal(out.data, "2026-01-01T00:00:00.120000000Z a\n2026-01-01T00:00:00.000000000+01:00 b\n");
    buf_release(&file);
    buf_release(&out);
    logs_framer_release(&f);
}

static void long_lines_come_whole(void **state)
{
    (void)state;
    struct logs_framer f = {.stream = "stderr"};
    struct buf out = {0}, shown = {0};
    char *line = mem_alloc(LOGS_LINE_MAX * 2 + 11);
    memset(line, 'x', LOGS_LINE_MAX * 2 + 10);
    line[LOGS_LINE_MAX * 2 + 10] = '\n';
    logs_frame(&f, slice_of(line, LOGS_LINE_MAX * 2 + 11), 1, &out);
    struct slice rest = buf_slice(&out);
    struct logs_options o = {.tail_lines = -1, .limit_bytes = -1};
    logs_render(&rest, &o, &shown);
    assert_int_equal(shown.size, LOGS_LINE_MAX * 2 + 11);

    buf_reset(&out);
    logs_frame(&f, slice_of(line, LOGS_LINE_MAX), 1, &out);
    logs_frame(&f, SLICE("\n"), 1, &out);
    assert_int_equal(logs_tail_offset(buf_slice(&out), 1), 0); /* one entry, however the reads have split it */
    assert_int_equal(rest.size, 0);
    mem_free(line);
    buf_release(&out);
    buf_release(&shown);
    logs_framer_release(&f);
}

#define FILE "2026-01-01T00:00:00.000000000Z stdout F one\n"  \
             "2026-01-01T00:00:10.000000000Z stderr F two\n"  \
             "garbage\n"                                       \
             "2026-01-01T00:00:20.000000000Z stdout F three\n" \
             "2026-01-01T00:00:30.000000000Z stdout F unfini"

static void render(const char *query, const char *want)
{
    struct logs_options o;
    struct err err;
    struct buf out = {0};
    int64_t now_us = 1767225630000000; /* 2026-01-01T00:00:30Z */
    assert_ok(logs_options_parse(slice_str(query), now_us, &o, &err));
    struct slice file = SLICE(FILE);
    struct slice rest = slice_from(file, logs_tail_offset(file, o.tail_lines));
    buf_append_str(&out, "");
    logs_render(&rest, &o, &out);
    assert_slice_equal(buf_slice(&out), want);
    buf_release(&out);
}

static void renders(void **state)
{
    (void)state;
    render("", "one\ntwo\nthree\n");
    render("tailLines=1", "three\n");
    render("tailLines=0", "");
    render("tailLines=100", "one\ntwo\nthree\n");
    render("timestamps=true&tailLines=1", "2026-01-01T00:00:20.000000000Z three\n");
    render("sinceSeconds=15", "three\n");
    render("sinceTime=2026-01-01T00:00:10Z", "two\nthree\n");
    render("limitBytes=5", "one\nt");
    render("stream=Stderr", "two\n");
}

static void refuses_bad_queries(void **state)
{
    (void)state;
    struct logs_options o;
    struct err err;
    static const char *const bad[] = {"tailLines=x", "tailLines=-1", "limitBytes=", "sinceSeconds=1e9", "sinceTime=yesterday", "stream=both"};
    for (size_t i = 0; i < ARRAY_LEN(bad); i++)
        assert_int_equal(logs_options_parse(slice_str(bad[i]), 0, &o, &err), ERR_BAD_REQUEST);
}

/* As the shim does it. */
static void rotate(const char *path)
{
    for (int i = LOGS_FILES_DEFAULT - 1; i >= 1; i--) {
        char from[128], to[128];
        (void)snprintf(from, sizeof from, i == 1 ? "%s" : "%s.%d", path, i - 1);
        (void)snprintf(to, sizeof to, "%s.%d", path, i);
        (void)rename(from, to); /* absent at first */
    }
}

static void append(const char *path, int from, int to)
{
    struct buf lines = {0};
    int fd = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    for (int i = from; i < to; i++)
        buf_printf(&lines, "line %04d\n", i);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, lines.data, lines.size), (int)lines.size);
    assert_int_equal(close(fd), 0);
    buf_release(&lines);
}

static void follow(struct log_reader *r, struct buf *seen)
{
    bool next;
    while (log_reader_seek(r) || log_reader_read(r, 95, seen, &next) > 0)
        ;
}

/* Files that are rotated away are read to their end, in their order, however many came since the last look. */
static void rotation_loses_nothing(void **state)
{
    (void)state;
    char folder[] = "/tmp/kn4-logs-XXXXXX", path[64];
    struct log_reader r;
    struct buf seen = {0}, wanted = {0};
    assert_non_null(mkdtemp(folder));
    (void)snprintf(path, sizeof path, "%s/0.log", folder);
    log_reader_open(&r, path, -1, true); /* before there is one */
    follow(&r, &seen);
    int line = 0;
    for (int rotations = 0; rotations < LOGS_FILES_DEFAULT; rotations++) {
        append(path, line, line + 20);
        follow(&r, &seen);
        append(path, line + 20, line + 30);
        line += 30;
        for (int i = 0; i < rotations; i++) {
            rotate(path);
            append(path, line, line + 10);
            line += 10;
        }
    }
    follow(&r, &seen);
    for (int i = 0; i < line; i++)
        buf_printf(&wanted, "line %04d\n", i);
    assert_slice_equal(buf_slice(&seen), wanted.data);
    for (int i = 0; i < 2 * LOGS_FILES_DEFAULT; i++) { /* more than are kept: on with the oldest */
        rotate(path);
        append(path, line + i, line + i + 1);
    }
    buf_reset(&seen);
    follow(&r, &seen);
    buf_reset(&wanted);
    for (int i = LOGS_FILES_DEFAULT; i < 2 * LOGS_FILES_DEFAULT; i++)
        buf_printf(&wanted, "line %04d\n", line + i);
    assert_slice_equal(buf_slice(&seen), wanted.data);
    log_reader_close(&r);
    log_reader_open(&r, path, 1, false); /* a tail that is not followed ignores later lines */
    append(path, 0, 3);
    buf_reset(&seen);
    follow(&r, &seen);
    assert_int_equal(seen.size, strlen("line 0000\n"));
    log_reader_close(&r);
    buf_reset(&seen);
    log_reader_open(&r, path, 0, true);
    buf_reset(&seen);
    follow(&r, &seen);
    assert_int_equal(seen.size, 0);
    log_reader_close(&r);
    assert_ok(host_remove_tree(folder, NULL));
    buf_release(&seen);
    buf_release(&wanted);
}

static void a_long_tail_is_whole_across_a_rotation(void **state UNUSED)
{
    char directory[] = "/tmp/kn4-logs-XXXXXX", path[64];
    assert_non_null(mkdtemp(directory));
    (void)snprintf(path, sizeof path, "%s/0.log", directory);
    append(path, 100000, 500000);

    struct log_reader r;
    log_reader_open(&r, path, 399999, false);
    assert_true(log_reader_seek(&r));
    rotate(path);
    append(path, 0, 3);

    struct buf seen = {0};
    bool next;
    while (log_reader_seek(&r) || log_reader_read(&r, 1 << 20, &seen, &next) > 0)
        ;
    assert_int_equal(seen.size, 399999 * strlen("line 100001\n"));
    assert_true(slice_has_prefix(buf_slice(&seen), SLICE("line 100001\n")));

    log_reader_close(&r);
    buf_release(&seen);
    assert_ok(host_remove_tree(directory, NULL));
}

static void a_deleted_log_is_read_to_its_end(void **state UNUSED)
{
    char directory[] = "/tmp/kn4-logs-XXXXXX", path[64];
    struct log_reader r;
    struct buf seen = {0};
    assert_non_null(mkdtemp(directory));
    (void)snprintf(path, sizeof path, "%s/0.log", directory);
    append(path, 0, 1);
    log_reader_open(&r, path, -1, true);
    follow(&r, &seen);

    append(path, 1, 2);
    assert_ok(host_remove_tree(directory, NULL));
    follow(&r, &seen);
    assert_slice_equal(buf_slice(&seen), "line 0000\nline 0001\n");

    log_reader_close(&r);
    buf_release(&seen);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_long_tail_is_whole_across_a_rotation),
        cmocka_unit_test(a_deleted_log_is_read_to_its_end),
        cmocka_unit_test(frames_lines),
        cmocka_unit_test(long_lines_come_whole),
        cmocka_unit_test(a_line_in_parts_has_one_timestamp_and_no_return),
        cmocka_unit_test(renders),
        cmocka_unit_test(rotation_loses_nothing),
        cmocka_unit_test(refuses_bad_queries),
    };
    return RUN_TESTS(tests);
}
