/* Gives up this process's privileges for good, once it has opened what it needs. */
#ifndef COMMON_UV_UV_CONFINE_H
#define COMMON_UV_UV_CONFINE_H

#include "common/base.h"
#include "common/err.h"

/* Drops all capabilities; an error if it cannot. Where the system permits, the process also becomes the user nobody and
 * loses all access to files (Landlock). It is killed when its parent exits. Call it before any thread starts. */
int uv_confine(const char *process_name, struct err *reterr);

enum confine_access {
    CONFINE_READ,    /* read and execute */
    CONFINE_DEVICE,  /* read and write */
    CONFINE_SOCKETS, /* read, remove files, and create Unix sockets */
    CONFINE_FILES,   /* create, read, write and remove regular files */
};

struct confine_path {
    const char *path; /* a file, or a directory with all below it; ignored if it does not exist */
    enum confine_access access;
};

bool uv_has_landlock(void);
/* Limits this process and its descendants to these files. They also cannot trace other processes or read their memory.
 * Keeps the user and the capabilities. An error if the kernel lacks Landlock, or if `secret` is still readable. Call it
 * before any thread starts. */
int uv_confine_files(const struct confine_path *paths, size_t count, const char *secret, struct err *reterr);

#endif
