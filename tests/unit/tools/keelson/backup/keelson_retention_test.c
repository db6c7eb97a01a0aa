/* Which backups a master keeps, and which removals of backups and of the archive's files it reports as early. */
#include "tests/support/synced_files.h"
#include "tests/support/unlinked.h"

/* keelson is a program, not a library. NOLINTBEGIN(bugprone-suspicious-include) */
#include "tools/keelson/backup/archive_expire.c"
#include "tools/keelson/backup/backup_files.c"
/* NOLINTEND(bugprone-suspicious-include) */

UNLINKED(monotonic_ms, sleep_ms);

#define HOUR_S 3600

const struct sealed_format backup_format = {"keelson test 001", "a backup", 64, 0600};
static const struct cluster master = {.directory = ".", .backup_s = HOUR_S};
static unsigned reports[2]; /* by enum removal_kind */

void removals_add(UNUSED const struct cluster *c, enum removal_kind kind, UNUSED const char *format, ...)
{
    reports[kind]++;
}

int backup_key_bytes(UNUSED const struct cluster *c, uint8_t ret[SEALED_KEY_SIZE], UNUSED struct err *reterr)
{
    memset(ret, 0, SEALED_KEY_SIZE);
    return 0;
}

int64_t archive_copied_revision(UNUSED const struct cluster *c) { return INT64_MAX; }

static bool exists(const char *path) { return access(path, F_OK) == 0; }

/* This cluster's key is 0. */
static const char *write_backup(time_t at_s, const char *suffix, uint8_t key)
{
    char stamp[BACKUP_STAMP_SIZE];
    backup_stamp(at_s, stamp);
    const char *path = arena_printf(&synced.memory, "./backups/%s%s.backup", stamp, suffix);
    struct sealed_file f = {.format = &backup_format, .key = {key}};
    assert_ok(host_mkdirs("backups", 0700, NULL));
    assert_ok(sealed_file_create(&f, path, NULL));
    assert_ok(sealed_file_put(&f, SLICE("data"), true, NULL));
    sealed_file_close(&f);
    return path;
}

static void check_backups(time_t period_s, unsigned expected_reports)
{
    const time_t now_s = time(NULL);
    const char *periodic[12];
    for (time_t age = 0; age < 12; age++)
        periodic[age] = write_backup(now_s - age * period_s, "", 0);
    const char *named = write_backup(now_s - 20 * period_s, "-last", 0);
    const char *foreign = write_backup(now_s - 21 * period_s, "", 1);

    reports[REMOVAL_BACKUP] = 0;
    backups_remove_old(&master, periodic[0]);
    for (size_t age = 0; age < 12; age++)
        assert_int_equal(exists(periodic[age]), age < 10);
    assert_true(exists(named));
    assert_true(exists(foreign));
    assert_int_equal(reports[REMOVAL_BACKUP], expected_reports);
}

static void the_ten_newest_periodic_backups_stay(UNUSED void **state) { check_backups(HOUR_S, 0); }
static void young_backups_that_go_are_reported(UNUSED void **state) { check_backups(60, 2); }

static void only_expired_files_of_the_archive_go_without_a_report(UNUSED void **state)
{
    const struct archive_entry old = {.is_base = true, .after = 1, .last = 1};
    const struct archive_entry base = {.is_base = true, .after = 2, .last = 2};
    for (struct archive_expiry expiry = {&base, ARCHIVE_BY_AGE}; expiry.cause <= ARCHIVE_BY_BACKLOG; expiry.cause++) {
        struct archive_index x = {.directory = mem_strdup(".")};
        archive_index_add(&x, &old);
        archive_index_add(&x, &base);
        archive_index_sort(&x, 2);
        SCOPED_TEXT char *path = archive_entry_path(&x, &old);
        assert_ok(host_write_file(path, SLICE("data"), 0600, NULL));

        reports[REMOVAL_ARCHIVE] = 0;
        files_remove(&master, &x, &expiry);
        assert_false(exists(path));
        assert_int_equal(x.total, 1);
        assert_int_equal(reports[REMOVAL_ARCHIVE], expiry.cause != ARCHIVE_BY_AGE);
        archive_index_release(&x);
    }
}

#define BASES 4

static const char *add_base(struct archive *a, int64_t revision, bool is_damaged)
{
    const struct archive_entry e = {.is_base = true, .after = revision, .last = revision, .bytes = 100};
    SCOPED(archive_writer_release) struct archive_writer w = {};
    SCOPED_TEXT char *path = archive_entry_path(&a->index, &e);
    assert_ok(archive_writer_begin(&w, a->index.directory, &a->key, SLICE("{}"), NULL));
    assert_ok(archive_writer_end(&w, &e, NULL));
    assert_ok(rename(w.path, path));

    struct stat file;
    assert_ok(stat(path, &file));
    if (is_damaged)
        assert_ok(truncate(path, file.st_size - 1));
    archive_index_add(&a->index, &e);
    return arena_strdup(&synced.memory, slice_str(path));
}

/* The size limit has room for one base. `damaged` has a bit for each. */
static void check_bases(unsigned damaged)
{
    struct archive a = {.index.directory = mem_strdup(".")};
    const char *paths[BASES];
    int first_kept = 0;
    for (int i = 0; i < BASES; i++) {
        const bool is_damaged = damaged & 1u << i;
        paths[i] = add_base(&a, i + 1, is_damaged);
        first_kept = is_damaged ? first_kept : i;
    }
    archive_index_order(&a.index, master.id);

    (void)archive_expire(&master, &a, &(struct archive_limits){INT64_MAX, 100});
    for (int i = 0; i < BASES; i++)
        if (exists(paths[i]) != (i >= first_kept))
            fail_msg("base %d must %s with the damaged bases %#x", i, i >= first_kept ? "stay" : "go", damaged);
    if (first_kept > 0)
        assert_durable(paths[first_kept]);
    archive_index_release(&a.index);
}

static void only_a_whole_and_durable_base_replaces_older_files(UNUSED void **state)
{
    for (unsigned damaged = 0; damaged < 1u << BASES; damaged++)
        check_bases(damaged);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        SYNCED_TEST(only_a_whole_and_durable_base_replaces_older_files),
        SYNCED_TEST(the_ten_newest_periodic_backups_stay),
        SYNCED_TEST(young_backups_that_go_are_reported),
        SYNCED_TEST(only_expired_files_of_the_archive_go_without_a_report),
    };
    return RUN_TESTS(tests);
}
