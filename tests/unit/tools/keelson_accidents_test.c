/* Which edits of the manifests let a missing Secret wait for a confirmation. */
#include "tests/support/json_text.h"
#include "tests/support/unlinked.h"

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/manifests/accidents.c"
#include "tools/keelson/manifests/directory.c"
#include "tools/keelson/manifests/documents.c"
#include "tools/keelson/settings/settings.c"
#include "tools/keelson/state/files.c"
/* NOLINTEND(bugprone-suspicious-include) */

UNLINKED(api_open, directory_make, directory_sync, file_write, file_write_durably, plan_api_address, plan_domain,
         plan_endpoint, plan_kubeconfig, plan_parse, plan_print, plan_ranges, plan_rsctl_env, plan_warnings);

#define SECRET "{\"apiVersion\":\"v1\",\"kind\":\"Secret\"}"

/* Each letter is an object. A dot makes the file a single JSON value. A dot alone is a blank file. */
static void read_letters(struct manifest_scan *r, struct json *applied, const char *path, struct slice letters,
                         struct map *declared)
{
    struct json *listed = json_new_object(r->d), *objects = json_new_array(r->d), *ids = json_new_array(r->d);
    json_set_str(r->d, listed, "path", path);
    json_set(r->d, listed, "parents", json_new_array(r->d));
    const bool is_json = letters.data[0] == '.';
    for (size_t i = is_json; i < letters.size; i++) {
        json_append(objects, parse(r->d, SECRET));
        json_append(ids, json_new_string(r->d, slice_of(letters.data + i, 1)));
    }
    const struct slice text = is_json ? SLICE("{}") : SLICE("---");
    manifest_scan_add(r, listed, json_size(ids) > 0 ? text : SLICE("\n"), objects, ids);

    for (struct json_iterator i = json_iterate(ids); json_next(&i);) {
        const struct slice id = json_string(i.value);
        if (map_put(declared, id, r) != NULL)
            continue;
        if (json_get_slice(applied, id) == NULL)
            json_set_slice(r->d, applied, id, parse(r->d, SECRET));
        manifest_scan_record(r, path, json_element(objects, 0), json_get_slice(applied, id));
    }
}

/* Spaces separate the passes, and commas the files. */
static bool waits(struct slice passes)
{
    static const char *const paths[] = {"/manifests/1", "/manifests/2", "/manifests/3"};
    struct json_doc *d = json_doc_new();
    struct json *applied = json_new_object(d);
    struct manifest_scan r = {0};
    while (passes.size > 0) {
        const struct json *earlier_files = r.files;
        struct slice files = slice_cut(&passes, ' ');
        struct map declared = {0};

        r = manifest_scan_begin(d, "/manifests", applied);
        for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
            const struct slice letters = slice_cut(&files, ',');
            if (letters.size > 0)
                read_letters(&r, applied, paths[i], letters, &declared);
        }
        manifest_scan_note_moves(&r, earlier_files, &declared);
        map_release(&declared);
    }

    const bool result =
        may_hold_or_guard_data(json_get(applied, "S")) && manifest_scan_may_have_cut_off(&r, json_get(applied, "S"));
    json_doc_free(d);
    return result;
}

static void only_a_possible_cut_needs_a_confirmation(UNUSED void **state)
{
    static const struct {
        const char *edit, *passes;
        bool waits;
    } rows[] = {
        {"a removal from the middle", "aSb ab", false},
        {"a removed file", "aS,b ,b", false},
        {"the same beside repeated files", "S,n,n ,n,n", false},
        {"the same after an earlier edit", "S,a S,ab ,ab", false},
        {"the same after a repaired cut", "S,a ,ab S,ab ,ab", false},
        {"the end of a JSON value", ".aS .a", false},
        {"a lost end", "aS a", true},
        {"a cut after a repeated object", "aSa a", true},
        {"a stream that is cut to one JSON value", "aS .a", true},
        {"a split", "aDSb aDSb,D ab,D", true},
        {"a blank successor", "S,a S,a,. ,a,.", true},
        {"a merge", "D,S D,S,D ,,D", true},
        {"a new file", "S ,b ,b", true},
        {"a new file after the removal", "S,a ,a ,a,b", true},
        {"another end of another file", "aSb,c ab,cd ab,cd", true},
        {"a successor before the removal", "aS aS,ab ,ab ,ab", true},
        {"a successor that sorts first", ",aS ab,aS ab ab", true},
    };
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (waits(slice_str(rows[i].passes)) != rows[i].waits)
            fail_msg("%s", rows[i].edit);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_a_possible_cut_needs_a_confirmation)};
    return RUN_TESTS(tests);
}
