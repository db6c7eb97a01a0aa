/* Backups of a cluster: the store's snapshot and what makes a host a master of it, in one encrypted file
 * (keelson_archive.h). Its masters agree by the ConfigMap kube-system/keelson-backups on who takes the next one:
 *
 *   due ──(the first to write its name into "claims")──▶ taken ──(backup command)──▶ copied, or "failure" says why not
 */
#ifndef TOOLS_KEELSON_BACKUP_H
#define TOOLS_KEELSON_BACKUP_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "tools/keelson/cluster/keelson_api.h"
#include "tools/keelson/cluster/keelson_settings.h"
#include "tools/keelson/install/keelson_archive.h"

/* The key is FOLDER/backup.key: each master has it, no backup does. */
int backup_key_make(const struct cluster *c, char ret[ARCHIVE_KEY_TEXT], struct err *reterr); /* what is there stays */
int backup_key_keep(const struct cluster *c, const char *key, struct err *reterr);
int backup_key_bytes(const struct cluster *c, uint8_t ret[ARCHIVE_KEY_SIZE], struct err *reterr);
int backup_key_print(const struct cluster *c, struct json_doc *d, struct json *all, struct err *reterr);
int backup_key_take(const struct json *all, const struct cluster *c, struct err *reterr);

int backup_save(const struct cluster *c, const char *path, struct err *reterr);

/* The keeper's part. */
int64_t backup_due_s(const struct cluster *c);
int backup_run(const struct cluster *c, struct err *reterr);

void backup_describe(const struct cluster *c, struct api *a, struct buf *out); /* a line about the last one */

#endif
