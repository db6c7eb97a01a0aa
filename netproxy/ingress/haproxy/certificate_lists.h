/* Changes the servers' certificates of a running HAProxy by commands, without a reload. It compares the files of
 * config_files. Pure. ingress.c calls this. */
#ifndef NETPROXY_INGRESS_HAPROXY_CERTIFICATE_LISTS_H
#define NETPROXY_INGRESS_HAPROXY_CERTIFICATE_LISTS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/map.h"

/* HAProxy's numbers for the lines of its lists, by which they are deleted. A zeroed struct is empty. */
struct certificate_lists {
    struct map by_name; /* → struct certificate_list * */
};

void certificate_lists_lay(struct certificate_lists *c, const struct map *files); /* for a new process */
/* Appends command lines for engine_update, each with its newline. False: the change needs a load, and `c` is invalid
 * until the next certificate_lists_lay. Files that are only in `old` do not count. */
bool certificate_lists_change(struct certificate_lists *c, const struct map *old, const struct map *new,
                              const char *directory, struct buf *commands);
/* False: the line is one of those commands, and HAProxy's response shows that an earlier one has had no effect. */
bool certificate_lists_confirms(const struct certificate_lists *c, struct slice line, struct slice response);
void certificate_lists_release(struct certificate_lists *c);

#endif
