/* Gives the host the sysctls, addresses and fixed routes that netproxy needs, and restores those that another program
 * resets. netproxy.c owns this. */
#ifndef NETPROXY_HOST_SETTINGS_H
#define NETPROXY_HOST_SETTINGS_H

#include "common/base.h"
#include "common/env/env.h"
#include "netproxy/services/conntrack_limits.h"

struct host_settings;

/* Strings are borrowed. */
struct host_settings_options {
    struct env *env;
    const char *cidr, *cidr6;       /* the pods' ranges; NULL: they lack that family */
    const char *dns_address;        /* empty: none */
    const char *former_dns_address; /* to remove, with its prefix length; may be NULL */
    bool encrypts;                  /* traffic to other nodes' pods must not leave without a tunnel */
    bool hands_over;                /* another Service proxy runs */
    struct conntrack_limits conntrack;
    void (*applied)(void *arg, const struct err *why); /* after each host_settings_apply; NULL: all are in place */
    void *arg;
};

struct host_settings *host_settings_new(const struct host_settings_options *o);
/* Runs the commands that are due, in order. After a failure, the next call continues with that command. */
void host_settings_apply(struct host_settings *h);
/* Returns the name of a setting that was in place and no longer is, and makes it due. NULL: there is none. */
const char *host_settings_take_lost(struct host_settings *h);
bool host_settings_are_due(const struct host_settings *h); /* false while a command runs */
void host_settings_close(struct host_settings *h, void (*closed)(void *arg), void *arg);

#endif
