/* Lists and reads a directory of manifests; see config_directory.h. */
#include "common/base.h"

#include "common/kube/config_directory.h"
#include "common/map.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <strings.h>

static int is_manifest(const struct dirent *e)
{
    const char *extension = strrchr(e->d_name, '.');
    return e->d_type != DT_DIR && extension != NULL &&
           (strcasecmp(extension, ".yaml") == 0 || strcasecmp(extension, ".yml") == 0 ||
            strcasecmp(extension, ".json") == 0);
}

static int list(const char *directory, struct config_directory *c, struct err *reterr)
{
    struct dirent **entries;
    const int count = scandir(directory, &entries, is_manifest, alphasort);
    if (count < 0)
        return err_set(reterr, ERR_IO, "cannot read the directory %s: %s", directory, strerror(errno));

    c->files = arena_alloc(&c->memory, ((size_t)count + 1) * sizeof c->files[0]);
    for (; c->count < (size_t)count; c->count++) {
        const char *path = arena_printf(&c->memory, "%s/%s", directory, entries[c->count]->d_name);
        c->files[c->count] = (struct config_entry){.path = path, .name = path + strlen(directory) + 1};
        free(entries[c->count]);
    }
    free((void *)entries);
    return 0;
}

struct file_stamp config_directory_stamp(const char *directory)
{
    SCOPED(config_directory_release) struct config_directory c = {0};
    SCOPED(buf_release) struct buf all = {0};
    if (list(directory, &c, NULL) != 0)
        return (struct file_stamp){0};

    for (size_t i = 0; i < c.count; i++) {
        const struct file_stamp one = file_stamp(c.files[i].path);
        buf_append(&all, &one, sizeof one);
        buf_append_str(&all, c.files[i].name);
    }
    return (struct file_stamp){.inode = hash_bytes(buf_slice(&all)), .size = c.count};
}

int config_directory_read(const char *directory, struct config_directory *ret, struct err *reterr)
{
    const struct file_stamp before = config_directory_stamp(directory);
    int code = list(directory, ret, reterr);
    for (size_t i = 0, bytes = 0; code == 0 && i < ret->count; i++) {
        SCOPED(buf_release) struct buf text = {0};
        code = text_file_read(ret->files[i].path, &text, reterr);
        ret->files[i].text = arena_slice(&ret->memory, buf_slice(&text));
        bytes += text.size;
        if (bytes > CONFIG_DIRECTORY_BYTES_MAX)
            code = err_set(reterr, ERR_TOO_LARGE, "the files of %s exceed %d bytes", directory,
                           CONFIG_DIRECTORY_BYTES_MAX);
    }

    if (!file_stamp_same(before, config_directory_stamp(directory)))
        return err_set(reterr, ERR_BUSY, "the files of %s changed while they were read", directory);
    return code;
}

void config_directory_release(struct config_directory *c) { arena_clear(&c->memory); }
