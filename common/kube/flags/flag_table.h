/* Looks up the flags and configuration fields of Kubernetes' components in table.txt, whose head describes a row.
 * Pure. Each lookup scans the table, so it is for the start of a process. */
#ifndef COMMON_KUBE_FLAGS_FLAG_TABLE_H
#define COMMON_KUBE_FLAGS_FLAG_TABLE_H

#include "common/base.h"

enum flag_support { SUPPORT_FULL, SUPPORT_NEEDLESS, SUPPORT_ABSENT };

/* The texts are static. A part that the row lacks is empty. */
struct flag_row {
    struct slice flag, field; /* the flag has no dashes */
    bool is_boolean;
    enum flag_support support;
    struct slice reason;
    struct slice ours; /* keelson's flag, if the row is supported */
    struct slice form, values;
};

/* `program` is Kubernetes' name, such as "kubelet". False: it has no such setting, or it is NULL. */
bool flag_table_flag(const char *program, struct slice flag, struct flag_row *ret);
bool flag_table_field(const char *program, struct slice path, struct flag_row *ret);
const char *flag_table_counterpart(const char *component); /* "kubelet" for "nodeagent"; NULL: it has none */
const char *flag_table_owner(struct slice flag); /* the first of keelson's components that supports it, or NULL */

bool flag_row_lists(const struct flag_row *row, struct slice value); /* each comma-separated item is in `values` */

#endif
