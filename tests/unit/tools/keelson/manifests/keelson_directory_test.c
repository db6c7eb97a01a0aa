/* A manifest that changes between the listing and its reading. */
#include "tests/test.h"

#include <stdio.h>
#include <stdlib.h>

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/manifests/directory.c"
#include "tools/keelson/manifests/documents.c"
/* NOLINTEND(bugprone-suspicious-include) */

bool path_is_absent(const char *path) { return access(path, F_OK) != 0; }

static void write_text(const char *path, const char *text)
{
    FILE *file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_ok(fclose(file));
}

static int read_listed(const struct json *file, struct buf *out)
{
    buf_reset(out);
    return directory_read(json_string_at(file, "path").data, json_string_at(file, "version").data, out, NULL);
}

static void a_file_that_was_cut_after_the_listing_waits(void **state UNUSED)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {};
    char directory[] = "/tmp/keelson-manifests-XXXXXX";
    assert_non_null(mkdtemp(directory));
    SCOPED_TEXT char *cut = mem_printf("%s/a.yaml", directory);
    SCOPED_TEXT char *other = mem_printf("%s/b.yaml", directory);
    write_text(cut, "a: 1\nb: 2\n");
    write_text(other, "c: 3\n");

    const struct json *files = directory_list(d, directory);
    write_text(cut, "a: 1\n");
    const int of_cut = read_listed(json_element(files, 0), &text);
    const int of_other = read_listed(json_element(files, 1), &text);
    assert_ok(unlink(cut) | unlink(other) | rmdir(directory));

    assert_int_equal(of_cut, ERR_BUSY);
    assert_ok(of_other);
    assert_string_equal(text.data, "c: 3\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_file_that_was_cut_after_the_listing_waits)};
    return RUN_TESTS(tests);
}
