/* The hosts of a cluster and the way to reach them, without I/O. Names and addresses come from the cluster, where nodes
 * choose their own, so each is validated. The fault scripts read the list as text (jepsen/README.md), in which
 * everything else is percent-encoded. */
#ifndef TOOLS_KEELSON_REMOTE_INVENTORY_H
#define TOOLS_KEELSON_REMOTE_INVENTORY_H

#include "common/encoding/json.h"
#include "tools/keelson/store/members.h"

/* The fault scripts' state, within the cluster's directory. The supervisor of 1.2.0 stops while `nemesis` exists. */
#define INJECTED_OF_LOCAL "nemesis"
#define INJECTED_OF_INSTALLED "pids/chaos/nemesis"

#define SSH_SOCKETS "/run/keelson-chaos" /* the directory of shared connections */

/* How this master reaches the other installed hosts. Any field may be NULL. */
struct inventory_access {
    const char *user;      /* other than root: commands run under sudo */
    const char *options;   /* arguments of ssh, separated by spaces */
    const char *directory; /* keelson's directory on a host, with {host} for its name; NULL: as on this one */
};

struct inventory_host {
    char name[256], address[IP_TEXT_MAX];
    enum member_kind kind;
    bool is_self;
    const struct json *node; /* NULL: it runs no pods */
};

struct inventory {
    struct inventory_host *hosts; /* the store's members come first */
    size_t count;
};

/* In these three, ERR_INVALID names a host that cannot be listed. The first two make a host of the kind MEMBER_NODE. */
int inventory_host_of(struct slice name, struct slice address, struct inventory_host *ret, struct err *reterr);
int inventory_host_of_node(const struct json *node, struct inventory_host *ret, struct err *reterr);
/* `nodes` holds the items of a NodeList. The result lives in `d`. */
int inventory_of_hosts(const struct cluster *c, const struct members_state *masters, const struct json *nodes,
                       struct json_doc *d, struct inventory *ret, struct err *reterr);

/* Appends the words that precede a command for root on that host, each with its NUL. */
void inventory_ssh(const struct inventory_access *access, const struct inventory_host *h, struct buf *out);
void inventory_directory(const struct cluster *c, const struct inventory_access *access, const struct inventory_host *h,
                         struct buf *out);

void inventory_print(const struct cluster *c, const struct inventory_access *access, const struct inventory *all,
                     struct buf *out);
void inventory_of_local(const struct cluster *c, struct buf *out); /* the text for a cluster of keelson up */

#endif
