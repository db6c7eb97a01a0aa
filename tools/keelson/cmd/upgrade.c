/* keelson upgrade: restarts this machine's processes with the installed programs. */
#include "common/base.h"
#include "tools/keelson/cmd/commands.h"

#include <stdio.h>

#include "tools/keelson/cluster/files.h"
#include "tools/keelson/upgrade/upgrade.h"

int keelson_upgrade(struct keelson_args a)
{
    const char *directory = cluster_directory(), *to = NULL;
    const struct flag flags[] = {
        {.name = "to",
         .type = FLAG_TEXT,
         .target = &to,
         .help =
             "for a cluster of keelson up: directory with the programs of another release, for example to roll back"},
        {.name = "dir", .type = FLAG_TEXT, .target = &directory, .help = "directory of the cluster"},
        {0},
    };
    struct cluster c = {0};
    struct err err;
    int rv = cluster_open(a, flags, KEELSON_UPGRADE_USAGE, &directory, &c, NULL);
    if (rv >= 0)
        return rv;
    if (c.installed && to != NULL) {
        (void)fprintf(stderr, "keelson: --to is only for clusters of keelson up: to roll back this host, install the "
                              "older package and run its keelson upgrade\n");
        return 2;
    }
    rv = c.installed ? cluster_lock(c.directory, &err) : 0;
    if (rv == 0)
        rv = c.installed ? upgrade_host(&c, &err) : upgrade_local(&c, to, &err);
    return rv == 0 ? 0 : complain(&err);
}
