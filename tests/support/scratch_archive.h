/* An empty archive in a temporary directory. Its key is all zeros. */
#ifndef TESTS_SUPPORT_SCRATCH_ARCHIVE_H
#define TESTS_SUPPORT_SCRATCH_ARCHIVE_H

#include "common/base.h"

#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#include "raftstore/archive.h"

/* Each file is synced, which costs nothing in memory. */
static inline void scratch_archive_make(struct archive *a)
{
    char *path = mem_printf("%s/keelson-archive-XXXXXX", access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    *a = (struct archive){.index.directory = mkdtemp(path)};
    ASSERT(a->index.directory != NULL);
}

static inline void scratch_archive_remove(struct archive *a)
{
    DIR *listing = opendir(a->index.directory);
    ASSERT(listing != NULL);
    for (const struct dirent *f; (f = readdir(listing)) != NULL;)
        (void)unlinkat(dirfd(listing), f->d_name, 0); /* it fails for . and .. */
    (void)closedir(listing);
    const int rv = rmdir(a->index.directory);
    ASSERT(rv == 0);
    archive_index_release(&a->index);
}

#endif
