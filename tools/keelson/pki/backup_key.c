/* Reads and writes a master's backup.key; see backup_key.h. */
#include "common/base.h"
#include "tools/keelson/pki/backup_key.h"

#include <errno.h>
#include <stdio.h>
#include <time.h>

#include "common/hex.h"
#include "common/mem.h"
#include "tools/keelson/state/files.h"

bool key_from_hex(struct slice text, uint8_t *ret, size_t size)
{
    return hex_is_lower(text) && hex_parse(text, ret, size);
}

static int key_read(const struct cluster *c, struct buf *out, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/backup.key", c->directory);
    int rv = text_file_read(path, out, reterr);
    while (rv == 0 && out->size > 0 && out->data[out->size - 1] == '\n')
        out->data[--out->size] = '\0';
    return rv;
}

/* Backups of an earlier cluster on this host may need the key that is replaced. */
static int set_other_key_aside(const struct cluster *c, const char *path, const char *key, struct err *reterr)
{
    SCOPED(buf_release) struct buf old = {0};
    SCOPED_TEXT char *aside = mem_printf("%s.%lld", path, (long long)time(NULL));
    int rv = key_read(c, &old, reterr);
    if (rv == ERR_NOT_FOUND && path_is_absent(path))
        rv = 0;
    else if (rv == 0 && old.size > 0 && !slice_is(buf_slice(&old), key)) {
        rv = path_is_absent(aside) ? file_rename(path, aside, reterr)
                                   : err_set(reterr, ERR_EXISTS, "%s exists already: run this again", aside);
        if (rv == 0)
            (void)printf("the key of this host's earlier backups is kept in %s\n", aside);
    }
    return rv;
}

int backup_key_retire(const struct cluster *c, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/backup.key", c->directory);
    return set_other_key_aside(c, path, "", reterr);
}

int backup_key_keep(const struct cluster *c, const char *key, struct err *reterr)
{
    SCOPED_TEXT char *path = mem_printf("%s/backup.key", c->directory), *line = mem_printf("%s\n", key);
    int rv = set_other_key_aside(c, path, key, reterr);
    if (rv == 0)
        rv = file_write_durably(path, slice_str(line), 0600, reterr);
    return rv;
}

int backup_key_make(const struct cluster *c, char ret[SEALED_KEY_TEXT], struct err *reterr)
{
    SCOPED(buf_release) struct buf old = {0};
    uint8_t bytes[SEALED_KEY_SIZE];
    int rv = 0;
    if (key_read(c, &old, NULL) == 0 && sealed_key_parse(buf_slice(&old), bytes, NULL) == 0)
        (void)snprintf(ret, SEALED_KEY_TEXT, "%s", old.data);
    else if ((rv = sealed_key_make(ret, reterr)) == 0)
        rv = backup_key_keep(c, ret, reterr);
    return rv;
}

int backup_key_bytes(const struct cluster *c, uint8_t ret[SEALED_KEY_SIZE], struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    int rv = key_read(c, &text, reterr);
    if (rv == 0)
        rv = sealed_key_parse(buf_slice(&text), ret, reterr);
    return rv;
}

int backup_key_print(const struct cluster *c, struct json_doc *d, struct json *all, struct err *reterr)
{
    SCOPED(buf_release) struct buf key = {0};
    int rv = key_read(c, &key, reterr);
    json_set_string(d, all, "backupKey", buf_slice(&key));
    return rv;
}

int backup_key_take(const struct json *all, const struct cluster *c, struct err *reterr)
{
    char key[SEALED_KEY_TEXT];
    (void)snprintf(key, sizeof key, "%.*s", SLICE_ARGS(json_string_at(all, "backupKey")));
    return backup_key_keep(c, key, reterr);
}
