/* The linker passes fsync through this file (--wrap), which notes what is durable. */
#include "common/base.h"

#include "tests/sim/cluster/synced_files.h"

#include "common/map.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

struct durable {
    off_t size;
    bool has_name;
};

static struct map durables; /* by inode */

static struct durable *durable_of(ino_t inode)
{
    const struct slice key = slice_of(&inode, sizeof inode);
    if (map_get(&durables, key) == NULL)
        map_put(&durables, key, NEW(struct durable));
    return map_get(&durables, key);
}

int __wrap_fsync(int fd);
int __wrap_fsync(int fd)
{
    struct stat st;
    if (fstat(fd, &st) != 0)
        return -1;
    if (!S_ISDIR(st.st_mode)) {
        *durable_of(st.st_ino) = (struct durable){.size = st.st_size};
        return 0;
    }

    DIR *listing = fdopendir(openat(fd, ".", O_RDONLY));
    ASSERT(listing != NULL);
    for (const struct dirent *f; (f = readdir(listing)) != NULL;)
        durable_of(f->d_ino)->has_name = true;
    return closedir(listing);
}

int synced_files_rename(const char *from, const char *to, struct err *reterr) { return file_rename(from, to, reterr); }

void synced_files_lose_power(const char *directory)
{
    DIR *listing = opendir(directory);
    ASSERT(listing != NULL);
    for (const struct dirent *f; (f = readdir(listing)) != NULL;) {
        if (f->d_name[0] == '.')
            continue;

        char *path = mem_printf("%s/%s", directory, f->d_name);
        const struct durable *d = durable_of(f->d_ino);
        const int rv = d->has_name ? truncate(path, d->size) : unlink(path);
        ASSERT(rv == 0);
        mem_free(path);
    }
    closedir(listing);
}
