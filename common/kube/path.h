/* Builds the path of every request that a component sends to the API server. Pure. */
#ifndef COMMON_KUBE_PATH_H
#define COMMON_KUBE_PATH_H

#include "common/base.h"
#include "common/buf.h"

/* Like mem_printf, but `format` may contain only %s, %.*s and %%, and each argument is encoded. Before a '?' in
 * `format` an argument is exactly one path segment, whatever bytes it has; %.*s also takes NUL bytes. An argument that
 * cannot be a name, such as "" or "a/b", yields the path of no object. After the '?' an argument is a query value. */
char *kube_path(const char *format, ...) PRINTF_ARGS(1, 2);
void kube_path_append(struct buf *path, const char *format, ...) PRINTF_ARGS(2, 3);

#endif
