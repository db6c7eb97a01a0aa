/* The thresholds of image garbage collection, which are a kubelet's. On the simulated disk, each image takes 10 %. */
#include "tests/test.h"

#include <sys/statvfs.h>

#include "common/crypto/tls.h"
#include "common/mem.h"
#include "common/uv/uv_env.h"
#include "nodeagent/image/image_collect.h"
#include "nodeagent/image/image_layout.h"

#define IMAGES 9

static size_t count_images(const char *root)
{
    struct json_doc *d = json_doc_new();
    struct json *index;
    assert_ok(image_layout_index(root, d, &index, NULL));
    const size_t count = json_size(json_get(index, "manifests"));
    json_doc_free(d);
    return count;
}

int statvfs(const char *path, struct statvfs *ret)
{
    *ret = (struct statvfs){.f_frsize = 4096, .f_blocks = 100, .f_bavail = 100 - 10 * count_images(path)};
    return 0;
}

static void write_images(struct arena *a, const char *root)
{
    const char *entries = "";
    assert_ok(host_mkdirs(arena_printf(a, "%s/blobs/sha256", root), 0700, NULL));
    for (int i = 0; i < IMAGES; i++) {
        char hash[TLS_SHA256_TEXT];
        const struct slice manifest = slice_str(arena_printf(a, R"({"config":{"digest":"sha256:%064d"}})", i));
        tls_sha256_text(manifest, hash);
        assert_ok(host_write_file(arena_printf(a, "%s/blobs/sha256/%s", root, hash), manifest, 0600, NULL));
        entries = arena_printf(a, R"(%s%s{"digest":"sha256:%s"})", entries, i == 0 ? "" : ",", hash);
    }
    const char *index = arena_printf(a, R"({"manifests":[%s]})", entries);
    assert_ok(host_write_file(arena_printf(a, "%s/index.json", root), slice_str(index), 0600, NULL));
}

static bool is_unused(UNUSED void *arg, UNUSED const char *name) { return false; }

/* Stands in for the helper `nodeagent remove PATH...`. */
static void remove_paths(void *pending, struct proc_run *run)
{
    for (const char *const *path = run->argv + 2; *path != NULL; path++)
        assert_ok(host_remove_tree(*path, NULL));
    *(struct proc_run **)pending = run;
}

static size_t images_left(unsigned high_percent, unsigned low_percent, enum image_demand demand)
{
    char root[] = "/tmp/keelson-collect-XXXXXX";
    struct arena a = {};
    assert_non_null(mkdtemp(root));
    write_images(&a, root);

    struct uv_env *uv = uv_env_new("collect-test", LOG_ERROR);
    struct env env = *uv_env_env(uv);
    struct proc_run *pending = NULL;
    env.proc = (struct proc){&(struct proc_ops){.run = remove_paths}, &pending};
    struct image_collect *c = image_collect_new(&(struct image_collect_options){
        &env, root, root, root, "nodeagent", {{is_unused, is_unused, NULL}}, high_percent, low_percent});
    if (demand == IMAGE_DEMAND_NONE)
        image_collect_run(c, NULL, NULL);
    else
        image_collect_force(c, demand);
    while (image_collect_is_running(c))
        pending->done(pending, 0, &(struct proc_exit){});

    const size_t left = count_images(root);
    image_collect_free(c);
    uv_env_free(uv);
    assert_ok(host_remove_tree(root, NULL));
    arena_clear(&a);
    return left;
}

static void it_begins_at_the_high_threshold_and_ends_at_the_low_one(UNUSED void **state)
{
    assert_int_equal(images_left(91, 50, IMAGE_DEMAND_NONE), IMAGES);
    assert_int_equal(images_left(90, 50, IMAGE_DEMAND_NONE), 5);
    assert_int_equal(images_left(85, 80, IMAGE_DEMAND_NONE), 8);
    assert_int_equal(images_left(85, 79, IMAGE_DEMAND_NONE), 7);
    assert_int_equal(images_left(85, 0, IMAGE_DEMAND_NONE), 0);
}

static void a_failed_pull_costs_one_image_and_pressure_all(UNUSED void **state)
{
    assert_int_equal(images_left(100, 99, IMAGE_DEMAND_ONE), IMAGES - 1);
    assert_int_equal(images_left(100, 99, IMAGE_DEMAND_ALL), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(it_begins_at_the_high_threshold_and_ends_at_the_low_one),
                                       cmocka_unit_test(a_failed_pull_costs_one_image_and_pressure_all)};
    return RUN_TESTS(tests);
}
