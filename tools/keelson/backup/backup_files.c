/* Lists this host's backups, and removes the old ones; see backup.h. */
#include "common/base.h"
#include "tools/keelson/backup/backup.h"

#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"
#include "tools/keelson/state/removals.h"
#include "tools/keelson/membership/clocks.h"

#define KEPT 10
#define STAMP_FORMAT "%Y%m%dT%H%M%SZ"

/* --- listing --- */

void backup_stamp(time_t at_s, char ret[BACKUP_STAMP_SIZE])
{
    struct tm parts;
    (void)strftime(ret, BACKUP_STAMP_SIZE, STAMP_FORMAT, gmtime_r(&at_s, &parts));
}

int64_t backup_stamp_read(const char *path)
{
    struct tm parts = {0};
    return strptime(strrchr(path, '/') + 1, STAMP_FORMAT, &parts) != NULL ? timegm(&parts) : 0;
}

static bool has_future_name(const char *path) { return backup_stamp_read(path) >= time(NULL) + CLOCKS_APART_S; }

static void list_files(const glob_t *found, bool future, struct json_doc *d, struct json *list)
{
    for (size_t i = 0; i < found->gl_pathc; i++) {
        struct stat file;
        if (has_future_name(found->gl_pathv[i]) != future || stat(found->gl_pathv[i], &file) != 0)
            continue;
        struct json *one = json_new_object(d);
        json_set_str(d, one, "file", found->gl_pathv[i]);
        json_set_int(d, one, "bytes", file.st_size);
        json_set_int(d, one, "taken", file.st_mtime);
        json_append(list, one);
    }
}

/* The file names sort by time. Those in the future were written before the clock was set back. */
struct json *backups_here(const struct cluster *c, struct json_doc *d)
{
    struct json *list = json_new_array(d);
    SCOPED_TEXT char *pattern = mem_printf("%s/backups/*.backup", c->directory);
    glob_t found;
    if (glob(pattern, 0, NULL, &found) == 0) {
        list_files(&found, true, d, list);
        list_files(&found, false, d, list);
        globfree(&found);
    }
    return list;
}

bool backups_are_absent(const struct cluster *c)
{
    char *path = mem_printf("%s/backups", c->directory);
    DIR *listing = opendir(path);
    mem_free(path);
    if (listing == NULL)
        return false;

    const struct dirent *f;
    errno = 0;
    while ((f = readdir(listing)) != NULL && !slice_has_suffix(slice_str(f->d_name), SLICE(".backup"))) {
    }
    const bool are_absent = f == NULL && errno == 0;
    (void)closedir(listing);
    return are_absent;
}

/* --- removal --- */

/* The time in the name of a periodic backup; -1: a user or `keelson down` has named the file. */
static int64_t periodic_time_s(const char *path)
{
    struct tm parts = {0};
    const char *rest = strptime(strrchr(path, '/') + 1, STAMP_FORMAT, &parts);
    return rest != NULL && strcmp(rest, ".backup") == 0 ? timegm(&parts) : -1;
}

/* A new backup does not replace one with another key, which belongs to another cluster. */
static bool is_replaceable(const struct cluster *c, const struct json *backup)
{
    const char *path = json_string_at(backup, "file").data;
    if (periodic_time_s(path) < 0)
        return false;
    if (json_int_at(backup, "bytes", 0) == 0)
        return true;

    struct sealed_file f = {.format = &backup_format};
    SCOPED(buf_release) struct buf block = {0};
    struct err why;
    const bool opens = backup_key_bytes(c, f.key, &why) == 0 && sealed_file_open(&f, path, &why) == 0 &&
                       sealed_file_take(&f, &block, &why) == 0;
    if (!opens)
        (void)fprintf(stderr, "keeping a backup that this cluster cannot read: %s\n", why.message);
    sealed_file_close(&f);
    return opens;
}

/* Changes of the settings and jumps of the clock cause extra backups. A few of those are normal, so a backup goes
 * early only in the first half of its usual life. */
static void backup_remove(const struct cluster *c, const char *path)
{
    if (unlink(path) != 0)
        (void)fprintf(stderr, "cannot remove %s: %s\n", path, strerror(errno));
    else if (time(NULL) - periodic_time_s(path) < (int64_t)c->backup_s * KEPT / 2)
        removals_add(c, REMOVAL_BACKUP, "the backup %s, because a master keeps only %d", strrchr(path, '/') + 1, KEPT);
    else
        (void)fprintf(stderr, "old backup removed: %s\n", path);
}

void backups_remove_old(const struct cluster *c, const char *newest)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    const struct json *all = backups_here(c, d);
    size_t count = 1;
    for (size_t i = json_size(all); i-- > 0;) {
        const char *path = json_string_at(json_element(all, i), "file").data;
        if (strcmp(path, newest) != 0 && is_replaceable(c, json_element(all, i)) && ++count > KEPT)
            backup_remove(c, path);
    }
}

/* 1.2.0 kept the store's data in clear in all but the first. */
void backups_remove_leftovers(const struct cluster *c)
{
    static const char *const patterns[] = {
        "backups/????????T??????Z.backup.part",
        "backups/{????????T??????Z{,-last}.backup,before-upgrade-????????T??????Z}.store{,.part}",
        "data/snapshot",
    };
    for (size_t i = 0; i < ARRAY_LEN(patterns); i++) {
        SCOPED_TEXT char *pattern = mem_printf("%s/%s", c->directory, patterns[i]);
        SCOPED(globfree) glob_t found = {};
        (void)glob(pattern, GLOB_BRACE, NULL, &found); /* it is empty then, and the next run tries again */
        for (size_t k = 0; k < found.gl_pathc; k++)
            if (unlink(found.gl_pathv[k]) != 0)
                (void)fprintf(stderr, "cannot remove %s: %s\n", found.gl_pathv[k], strerror(errno));
    }
}
