/* The record of users' data that was removed early, for lack of space or by a limit. The node agent and the supervisor
 * write one file for each kind of data, and `keelson status` shows them. A file is a JSON array of objects with "time"
 * in Unix seconds and "text", oldest first. */
#ifndef COMMON_KUBE_EARLY_REMOVALS_H
#define COMMON_KUBE_EARLY_REMOVALS_H

#include "common/base.h"
#include "common/buf.h"

#define EARLY_REMOVALS_FILE "removed-early."                 /* followed by the kind */
#define EARLY_REMOVALS_OF_NODE EARLY_REMOVALS_FILE "volumes" /* in the node agent's directory */
#define EARLY_REMOVALS_MAX 5                                 /* in one file; the log has all */

/* The volume's name and a comma follow. An undo reads them. */
#define EARLY_REMOVAL_OF_VOLUME "the data of the deleted volume "

/* Pure. Adds an entry to a file's content, which may be empty or damaged. */
void early_removals_add(struct buf *content, int64_t now_s, const char *text);

#endif
