/* A host's place in the store's membership, and what belongs to it in the API: its tunnel, its reserved names and its
 * report. join, down, recover, `keelson master` and the supervisor call it. votes.c decides without I/O. */
#ifndef TOOLS_KEELSON_MEMBERSHIP_MEMBERSHIP_H
#define TOOLS_KEELSON_MEMBERSHIP_MEMBERSHIP_H

#include "common/base.h"
#include "tools/keelson/api/api.h"
#include "tools/keelson/store/members.h"

/* The ConfigMap with each member's report (health/report.h). */
#define REPORTS_NAME "keelson-reports"
#define REPORTS_PATH "/api/v1/namespaces/kube-system/configmaps/" REPORTS_NAME

/* What the data directory of this host's store says, whether or not the store runs. */
struct own_store {
    uint64_t id, replaces;        /* a store that lost its log has a new ID, and replaces the old one */
    struct members_state members; /* as last seen; empty: it has never been a member */
};

/* --- votes.c --- */

const struct member_state *membership_own(const struct members_state *s, const struct own_store *own); /* or NULL */
/* The host part of a store's address, without brackets. */
struct slice membership_host(struct slice address);
/* Finds a member by its name, its address with or without the port, or its ID. ERR_NOT_FOUND; ERR_CONFLICT: several. */
int membership_find(const struct members_state *s, const char *word, const struct member_state **ret,
                    struct err *reterr);
/* True if no other member holds the store's state. */
bool membership_is_last(const struct members_state *s, const struct member_state *m);
/* ERR_UNAVAILABLE: there is no quorum now. ERR_CONFLICT: there would be none without `m`. */
int membership_can_lose(const struct members_state *s, const struct member_state *m, struct err *reterr);
/* ERR_EXISTS: a member at another address has this name. One at the same address is replaced by the new store. */
int membership_name_is_free(const struct members_state *s, const char *name, const char *host, struct err *reterr);

/* --- membership.c --- */

char *own_store_path(const struct cluster *c); /* the caller frees it */
void own_store_read(const struct cluster *c, struct own_store *ret);
/* All addresses at which this host has known another store. */
void membership_addresses(const struct cluster *c, const struct own_store *own, struct store_addresses *ret);
/* members_fetch through another store of this cluster. membership_fetch tries the host's own first. */
int membership_fetch_others(const struct cluster *c, struct members_state *ret, struct err *reterr);
int membership_fetch(const struct cluster *c, struct members_state *ret, struct err *reterr);
/* Those lists may be stale. This replaces `s` with one that a quorum has confirmed. ERR_UNAVAILABLE: `s` is unchanged. */
int membership_confirm(const struct cluster *c, struct members_state *s, struct err *reterr);
/* Checks the quorum, and removes the member through another one. */
int membership_remove(const struct cluster *c, const struct members_state *s, const struct member_state *m,
                      struct err *reterr);
/* Gives this host's member the address that `c` has. */
int membership_move(const struct cluster *c, struct err *reterr);
/* Removes the entries of `gone` from the API, except those that another member of `s` shares. */
int membership_forget(const struct cluster *c, const struct members_state *s, const struct member_state *gone,
                      struct err *reterr);
int membership_forget_tunnel(struct api *a, struct slice host, struct err *reterr); /* `a` is an administrator */
/* For a master's supervisor: forgets the members that have left or moved since its last call. A witness cannot do
 * that itself, and neither can rsctl. */
int membership_follow(const struct cluster *c, const struct members_state *s, struct err *reterr);

#endif
