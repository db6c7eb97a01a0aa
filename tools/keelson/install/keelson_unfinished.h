/* The file `unfinished` of an installed host names a command that has begun to change the host. It holds the arguments
 * of `keelson` that complete the change, such as "down --delete-volumes". join, down, recover and restore write it, and
 * `keelson doctor` prints it. */
#ifndef TOOLS_KEELSON_UNFINISHED_H
#define TOOLS_KEELSON_UNFINISHED_H

#include "common/base.h"
#include "tools/keelson/cluster/keelson_plan.h"

int unfinished_begin(const struct cluster *c, const char *arguments, struct err *reterr);
void unfinished_end(const struct cluster *c);
bool unfinished_read(const struct cluster *c, struct buf *out);   /* appends the arguments; false: there are none */
bool unfinished_is(const struct cluster *c, const char *command); /* compares the first word */
/* ERR_CONFLICT names an unfinished command other than `command`. */
int unfinished_refuse(const struct cluster *c, const char *command, struct err *reterr);
/* The same record for `keelson config apply FILE`. It has its own file, because it must not block other commands. */
#define UNFINISHED_APPLY_FILE "%s/unfinished-apply"
/* Appends a space and `word`, quoted if a shell would change it. */
void unfinished_append(struct buf *out, const char *word);

#endif
