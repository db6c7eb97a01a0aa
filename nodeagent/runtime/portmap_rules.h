/* Removes the rules that CNI's portmap has for the node's own pod network. Release 1.2.0 leaves them, and a ruleset that
 * was saved under it brings them back at every boot. Nothing else would remove them, so they would reach later pods.
 * Other users of portmap, such as podman, keep their rules and the shared chains. pod_ports.c calls this. */
#ifndef NODEAGENT_RUNTIME_PORTMAP_RULES_H
#define NODEAGENT_RUNTIME_PORTMAP_RULES_H

#include "common/base.h"
#include "common/env/env.h"

struct portmap_rules;

/* Pure: appends the commands of nft that remove them from `listing`, the output of `nft -a list table FAMILY nat`. */
void portmap_rules_removal(struct slice listing, const char *pod_cidr, struct buf *out);

struct portmap_rules *portmap_rules_new(struct env *env, const char *pod_cidr); /* borrows `pod_cidr` */
/* Call it several times a second. It runs a program only after a change of a table that has portmap's chains. */
void portmap_rules_check(struct portmap_rules *r);
/* `stopped` runs once no child process is left, possibly inside this call. */
void portmap_rules_stop(struct portmap_rules *r, void (*stopped)(void *arg), void *arg);
void portmap_rules_free(struct portmap_rules *r);

#endif
