/* Which responses let a storage migration count an object as rewritten, and when it trims a CRD's stored versions. */
#include "tests/test.h"

#include "common/kube/object.h"
#include "controllers/framework/resource.h"
#include "controllers/framework/rewrite.h"

#define NOTES "/apis/example.com/v2/notes"
#define NOTE(name) "/apis/example.com/v2/namespaces/n/notes/" name "?fieldManager="
#define CRD_PATH "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/notes.example.com"
#define CRD(generation)                                                                                                \
    "{\"metadata\":{\"uid\":\"c\",\"resourceVersion\":\"7\",\"generation\":" generation "},"                           \
    "\"spec\":{\"versions\":[{\"name\":\"v1\"},{\"name\":\"v2\",\"storage\":true}]}}"
#define ITEM(name) "{\"metadata\":{\"namespace\":\"n\",\"name\":\"" name "\"}}"
#define PAGE(token, items)                                                                                             \
    "{\"kind\":\"PartialObjectMetadataList\",\"metadata\":{\"continue\":\"" token "\"},\"items\":[" items "]}"
#define VERIFY NOTES "?limit=500&checkKeys=7000"
#define ABSENT "{\"details\":{\"name\":\"x\"}}"

struct fixture {
    struct arena arena;
    struct rewrite *w;
};

static enum rewrite_next respond(struct fixture *f, const char *path, int status, const char *body)
{
    if (!slice_has_prefix(slice_str(rewrite_request(f->w)->path), slice_str(path)))
        fail_msg("wanted %s, got %s", path, rewrite_request(f->w)->path);
    return rewrite_take(f->w, status, slice_str(body), &(struct err){.code = status, .message = "no"}, 0);
}

static bool patch_has(const struct fixture *f, const char *text)
{
    return strstr(rewrite_request(f->w)->patch.data, text) != NULL;
}

/* Up to the patch of the first of two objects. */
static int setup(void **state)
{
    static const struct resource notes = {
        .name = "notes.example.com", .api = "/apis/example.com/v2", .plural = "notes"};
    struct fixture *f = *state = NEW(struct fixture);
    struct object *migration;
    assert_ok(
        object_new(SLICE("{\"metadata\":{\"name\":\"m\",\"uid\":\"u\",\"resourceVersion\":\"1\"}}"), &migration, NULL));
    f->w = rewrite_new(&f->arena, &notes, migration, -7000000);
    object_unref(migration);

    respond(f, CRD_PATH, 0, CRD("1"));
    assert_true(patch_has(f, "MigrationRunning") && !patch_has(f, "storedVersions"));
    respond(f, CRD_PATH "/status", 0, "{}");
    respond(f, NOTES "?limit=500", 0, PAGE("a=", ITEM("a")));
    respond(f, NOTES "?limit=500&continue=a%3D", 0, PAGE("", ITEM("b")));
    assert_slice_equal(rewrite_request(f->w)->patch, "{}");
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    arena_clear(&f->arena);
    mem_free(f);
    return 0;
}

static void a_deleted_object_needs_no_rewrite(void **state)
{
    struct fixture *f = *state;
    respond(f, NOTE("a"), ERR_NOT_FOUND, ABSENT);
    assert_int_equal(rewrite_request(f->w)->patch.size, 0);
    respond(f, NOTE("a"), ERR_NOT_FOUND, ABSENT);
    respond(f, NOTE("b"), 0, "{}");
    respond(f, VERIFY, 0, PAGE("", ITEM("b")));
    respond(f, CRD_PATH, 0, CRD("1"));
    assert_true(patch_has(f, "\"storedVersions\":[\"v2\"]") && patch_has(f, "\"resourceVersion\":\"7\""));
    assert_int_equal(respond(f, CRD_PATH "/status", 0, "{}"), REWRITE_IS_OVER);
    assert_ok(rewrite_result(f->w)->code);
}

/* An operator's webhook often passes on the NotFound of something that the object refers to. */
static void a_denial_with_404_is_no_deletion(void **state)
{
    struct fixture *f = *state;
    for (enum rewrite_next next = REWRITE_PAUSES; next == REWRITE_PAUSES;) {
        assert_slice_equal(rewrite_request(f->w)->patch, "{}");
        respond(f, NOTE("a"), ERR_NOT_FOUND, ABSENT);
        next = respond(f, NOTE("a"), 0, ITEM("a"));
    }
    assert_string_equal(rewrite_result(f->w)->message, "2/2 not yet migrated. retrying after an error: no");
}

static void no_other_error_counts_as_done(void **state)
{
    static const int errors[] = {ERR_NOT_FOUND, ERR_CONFLICT, ERR_TIMEOUT, ERR_INTERNAL};
    struct fixture *f = *state;
    for (size_t i = 0; i < ARRAY_LEN(errors); i++)
        assert_int_equal(respond(f, NOTE("a"), errors[i], "{}"), REWRITE_PAUSES);
    assert_int_equal(respond(f, NOTE("a"), ERR_UNAVAILABLE, "{}"), REWRITE_IS_OVER);
    assert_int_equal(rewrite_result(f->w)->code, ERR_UNAVAILABLE);
    assert_null(strstr(rewrite_result(f->w)->message, REWRITE_REFUSED));
}

static void a_refusal_fails_it(void **state)
{
    struct fixture *f = *state;
    respond(f, NOTE("a"), 0, "{}");
    respond(f, NOTE("b"), ERR_FORBIDDEN, "{}");
    respond(f, CRD_PATH, 0, CRD("1"));
    assert_true(patch_has(f, "MigrationFailed") && !patch_has(f, "storedVersions"));
    assert_int_equal(respond(f, CRD_PATH "/status", 0, "{}"), REWRITE_IS_OVER);
    assert_string_equal(rewrite_result(f->w)->message, "1/2 not yet migrated. " REWRITE_REFUSED ": no");
}

static void a_changed_crd_needs_another_run(void **state)
{
    struct fixture *f = *state;
    respond(f, NOTE("a"), 0, "{}");
    respond(f, NOTE("b"), 0, "{}");
    respond(f, VERIFY, 0, PAGE("", ITEM("b")));
    respond(f, CRD_PATH, 0, CRD("1"));
    assert_int_equal(respond(f, CRD_PATH "/status", ERR_CONFLICT, "{}"), REWRITE_PAUSES);
    assert_int_equal(respond(f, CRD_PATH, 0, CRD("2")), REWRITE_IS_OVER);
    assert_int_equal(rewrite_result(f->w)->code, ERR_UNAVAILABLE);
}

static void an_object_under_a_former_key_needs_another_run(void **state)
{
    struct fixture *f = *state;
    respond(f, NOTE("a"), 0, "{}");
    respond(f, NOTE("b"), 0, "{}");
    respond(f, VERIFY, 0, PAGE("a", ITEM("a")));
    assert_int_equal(respond(f, VERIFY "&continue=a", ERR_UNAVAILABLE, "{}"), REWRITE_IS_OVER);
    assert_int_equal(rewrite_result(f->w)->code, ERR_UNAVAILABLE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_deleted_object_needs_no_rewrite, setup, teardown),
        cmocka_unit_test_setup_teardown(a_denial_with_404_is_no_deletion, setup, teardown),
        cmocka_unit_test_setup_teardown(no_other_error_counts_as_done, setup, teardown),
        cmocka_unit_test_setup_teardown(a_refusal_fails_it, setup, teardown),
        cmocka_unit_test_setup_teardown(a_changed_crd_needs_another_run, setup, teardown),
        cmocka_unit_test_setup_teardown(an_object_under_a_former_key_needs_another_run, setup, teardown),
    };
    return RUN_TESTS(tests);
}
