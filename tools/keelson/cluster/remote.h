/* What the commands share that reach the cluster's other hosts over ssh. Scripts do their work. */
#ifndef TOOLS_KEELSON_CLUSTER_REMOTE_H
#define TOOLS_KEELSON_CLUSTER_REMOTE_H

#include "common/mem.h"
#include "tools/keelson/cluster/inventory.h"

/* Three rows of a table of flags, for a struct inventory_access. */
#define REMOTE_FLAGS(access)                                                                                           \
    {"ssh-user",                                                                                                       \
     FLAG_TEXT,                                                                                                        \
     &(access).user,                                                                                                   \
     "user on the other hosts; by default root, and any other needs sudo without a password",                          \
     0,                                                                                                                \
     NULL},                                                                                                            \
        {"ssh-options",                                                                                                \
         FLAG_TEXT,                                                                                                    \
         &(access).options,                                                                                            \
         "arguments of ssh, separated by spaces, such as \"-i KEY -p 2222\"",                                          \
         0,                                                                                                            \
         NULL},                                                                                                        \
    {                                                                                                                  \
        "remote-dir", FLAG_TEXT, &(access).directory,                                                                  \
            "keelson's directory on the other hosts, with {host} for a host's name; by default as on this one", 0,     \
            NULL                                                                                                       \
    }

bool remote_has_flags(const struct inventory_access *access);
int remote_check(const struct cluster *c, const struct inventory_access *access,
                 struct err *reterr); /* ERR_BAD_REQUEST */
/* Asks the cluster for its hosts. With `masters_suffice`, an API that does not respond causes only a warning. */
int remote_inventory(const struct cluster *c, const struct inventory_access *access, bool masters_suffice,
                     struct buf *out, struct err *reterr);
/* Becomes the script `argv[0]`, which is a path from the top of the sources. Returns only if that fails. */
int remote_become(const char **argv, struct err *reterr);

#endif
