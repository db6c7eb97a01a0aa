/* The part of a source that is specific to the etcd of another Kubernetes cluster. source.c calls it. */
#ifndef TOOLS_KEELSON_BACKUP_FOREIGN_H
#define TOOLS_KEELSON_BACKUP_FOREIGN_H

#include "common/base.h"
#include "tools/keelson/backup/source.h"

/* Sets s->foreign by the content of s->path. ERR_FORMAT has the remedy for the other files of k3s. */
int foreign_recognize(struct source *s, struct err *reterr);
/* Surveys the data, and completes the handover from it. */
int foreign_open(const struct source_options *o, struct source *s, struct err *reterr);
const char *foreign_hash_flag(const struct source *s); /* for rsctl */

#endif
