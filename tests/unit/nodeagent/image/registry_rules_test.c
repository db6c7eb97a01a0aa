/* registries.conf. The sources are those of containers-registries.conf(5). */
#include "tests/test.h"

#include "nodeagent/image/registry_rules.h"

#define PINNED "@sha256:0123456789012345678901234567890123456789012345678901234567890123"
#define TABLE "[[registry]]\n"
#define R_TABLE TABLE "location = 'r.test'\n"
#define MIRRORS                                                                                                        \
    R_TABLE "mirror = [{location = 'd.test', pull-from-mirror = 'digest-only'}, # why\n"                               \
            "  {location = 't.test', pull-from-mirror = 'tag-only'},\n]"

static void registries_conf_gives_the_sources(void **state)
{
    (void)state;
    /* the files, separated by '|'; the image; the sources, with '!' if insecure, or the error */
    static const char *const rows[][3] = {
        {"[aliases]\n\"a\" = \"r.test/a\"", "a", "docker.io/library/a:latest"},
        {R_TABLE "[[registry.mirror]]\r\nlocation = \"m.test/x/\"\r\ninsecure = true", "r.test/a:1",
         "m.test/x/a:1! r.test/a:1"},
        {R_TABLE "insecure = true", "r.test:5000/a:1", "r.test:5000/a:1!"},
        {R_TABLE "insecure = true", "r.test.other/a:1", "r.test.other/a:1"},
        {R_TABLE "blocked = true\n" TABLE "prefix = 'r.test/a'\nlocation = 'o.test/b'", "r.test/a/c:1", "o.test/b/c:1"},
        {TABLE "prefix = '*.test'\nmirror = [{location = 'm.x'}]", "a.r.test/a:1", "m.x/a:1 a.r.test/a:1"},
        {R_TABLE "mirror = [{\nlocation = 'm.test',\n}]", "r.test/a:1", "m.test/a:1 r.test/a:1"},
        {MIRRORS, "r.test/a:1", "t.test/a:1 r.test/a:1"},
        {MIRRORS, "r.test/a" PINNED, "d.test/a" PINNED " r.test/a" PINNED},
        {R_TABLE "mirror-by-digest-only = true\nmirror = [{location = 'm.test'}]", "r.test/a:1", "r.test/a:1"},
        {R_TABLE "blocked = true\nmirror = [{location = 'm.test'}]", "r.test/a:1", "m.test/a:1"},
        {R_TABLE "blocked = true\n" TABLE "location = 'o.test'\nmirror = [{location = 'r.test'}]", "o.test/a:1",
         "o.test/a:1"},
        {R_TABLE "blocked = true|" R_TABLE, "r.test/a:1", "r.test/a:1"},
        {R_TABLE "Blocked = true|[aliases]", "r.test/a:1", "its registry is blocked in registries.conf"},
        {"[registries.block]\nregistries = ['r.test']", "r.test/a:1", "its registry is blocked in registries.conf"},
        {"[registries.insecure]\nregistries = ['r.test']", "r.test/a:1", "r.test/a:1!"},
        {R_TABLE "blocked = 'true'", "a", "\"blocked\" has the wrong type"},
        {"[registry]\nblocked = true", "a", "\"registry\" has the wrong type"},
        {R_TABLE "blocked = yes", "a", "line 3 is not valid TOML"},
        {R_TABLE "location = 'twice'", "a", "line 3 is not valid TOML"},
        {R_TABLE "blocked = true\nBlocked = false", "a", "line 3 is not valid TOML"},
        {TABLE "location = \"r.test\\u0000.other\"", "a", "line 2 is not valid TOML"},
        {"a = [[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]]", "a", "line 1 is not valid TOML"},
        {"[[[registry]]]", "a", "line 1 is not valid TOML"},
        {"[.]", "a", "line 1 is not valid TOML"},
        {"[", "a", "line 1 is not valid TOML"},
        {"a = [}", "a", "line 1 is not valid TOML"},
        {"a = 1979-05-27T", "a", "line 1 is not valid TOML"},
        {"\xef\xbb\xbf" R_TABLE "blocked = true\nnote = \"\\u00e9 \\\" \\\\ \\n\"\nsince = 1979-05-27 07:32:00",
         "r.test/a:1", "its registry is blocked in registries.conf"},
        {TABLE "location = 'https://r.test'", "a", "remove the scheme from \"https://r.test\""},
        {R_TABLE "mirror = [{location = 'short'}]", "r.test/a:1",
         "registries.conf maps it to \"short/a:1\", which is not a full image name"},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct registry_rules rules = {.doc = json_doc_new()};
        struct registry_source *s = NULL;
        struct image_ref ref;
        struct buf text = {0};
        struct err err;
        int rv = image_ref_parse(rows[i][1], &ref, &err);
        for (struct slice rest = slice_str(rows[i][0]); rv == 0 && rest.size > 0;)
            rv = registry_rules_add(&rules, slice_cut(&rest, '|'), &err);
        if (rv == 0)
            rv = registry_rules_sources(&rules, &ref, &s, &err);

        for (; s != NULL; s = s->next)
            buf_printf(&text, "%s%s%s", s->ref.canonical, s->insecure ? "!" : "", s->next == NULL ? "" : " ");
        assert_string_equal(rv < 0 ? err.message : text.data, rows[i][2]);
        buf_release(&text);
        json_doc_free(rules.doc);
    }
}

static void a_key_of_very_many_parts_is_refused(void **)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    SCOPED(buf_release) struct buf text = {};
    struct err err;
    for (int i = 0; i < 200000; i++)
        buf_append_str(&text, "a.");
    buf_append_str(&text, "a = true");
    assert_true(registry_rules_add(&(struct registry_rules){.doc = d}, buf_slice(&text), &err) < 0);
    assert_string_equal(err.message, "line 1 is not valid TOML");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(registries_conf_gives_the_sources),
        cmocka_unit_test(a_key_of_very_many_parts_is_refused),
    };
    return RUN_TESTS(tests);
}
