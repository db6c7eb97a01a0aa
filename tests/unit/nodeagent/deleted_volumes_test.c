/* The data of a deleted volume is kept until it expires or the disk runs short, and returns with its volume. */
#include "tests/test.h"

#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>
#include <fcntl.h>

#include "nodeagent/volume/deleted_volumes.h"

static char root[] = "/tmp/keelson-volumes-XXXXXX";
static struct log quiet = {.level = LOG_ERROR};

static bool is_named(void *arg, const char *name) { return strcmp(arg, name) == 0; }

static struct deleted_volumes sweep(int64_t now_s, const char *existing)
{
    struct deleted_volumes found = {0};
    deleted_volumes_sweep(root, now_s, &quiet, is_named, (void *)(uintptr_t)existing,
                          &found); /* NOLINT(performance-no-int-to-ptr) */
    return found;
}

static void make_and_delete(const char *name, int64_t expiry_s)
{
    assert_ok(mkdir(name, 0700));
    assert_ok(deleted_volume_keep(root, name, expiry_s, NULL));
    assert_int_equal(access(name, F_OK), -1);
}

static void data_is_kept_returned_and_doomed(void **state)
{
    (void)state;
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL) != 0)
        skip();
    assert_true(mkdtemp(root) != NULL && mount("none", root, "tmpfs", 0, "size=1m") == 0 && chdir(root) == 0);
    make_and_delete("pvc-a", 100);
    make_and_delete("pvc-b", 200);
    make_and_delete("pvc-c", 300);
    assert_ok(deleted_volume_keep(root, "pvc-never-used", 100, NULL));
    assert_int_equal(sweep(99, "").count, 3);
    assert_string_equal(sweep(99, "").doomed, "");

    assert_int_equal(sweep(99, "pvc-b").count, 2);
    assert_ok(access("pvc-b", F_OK));

    assert_true(sweep(100, "").has_expired);
    assert_string_equal(sweep(100, "pvc-a").doomed, "0-pvc-a"); /* a part of it may be gone */
    assert_ok(rmdir(DELETED_VOLUMES "/0-pvc-a"));

    assert_string_equal(sweep(100, "").doomed, "");
    const int fd = open("filler", O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    assert_true(posix_fallocate(fd, 0, (off_t)950 * 1024) == 0 && close(fd) == 0);
    assert_string_equal(sweep(100, "").doomed, "0-pvc-c");
    assert_true(chdir("/") == 0 && umount(root) == 0 && rmdir(root) == 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(data_is_kept_returned_and_doomed)};
    return RUN_TESTS(tests);
}
