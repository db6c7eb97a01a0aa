/* Reads a directory of manifests as Kubernetes' API server does: the files that end in .yaml, .yml or .json, in the
 * order of their names, without subdirectories. The API server and the copies for its unit use it. */
#ifndef COMMON_KUBE_CONFIG_DIRECTORY_H
#define COMMON_KUBE_CONFIG_DIRECTORY_H

#include "common/base.h"
#include "common/mem.h"
#include "common/text_file.h"

#define CONFIG_DIRECTORY_BYTES_MAX (16 * 1024 * 1024)

/* Zero-initialised is empty. */
struct config_directory {
    struct config_entry {
        const char *path, *name;
        struct slice text;
    } *files;
    size_t count;
    struct arena memory;
};

/* The errors of text_file_read, and ERR_BUSY if the files changed meanwhile. Release `ret` after an error too. */
int config_directory_read(const char *directory, struct config_directory *ret, struct err *reterr);
void config_directory_release(struct config_directory *c);
struct file_stamp config_directory_stamp(const char *directory); /* changes with each of those files */

#endif
