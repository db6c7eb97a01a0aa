/* All NetworkPolicies, pods and namespaces as they are, and from them what guards the pods of this node in one IP
 * family: sets of addresses and ports, a chain for each policy and way, and which chains are asked about which pod.
 * Pure.
 *
 * Pods of one namespace with the same labels and named ports are of one sort, and selectors are asked once a sort: a
 * pod that comes or goes is a few elements of sets. Sets are shared by all policies that name the same peers. */
#ifndef NETPROXY_POLICY_BOOK_H
#define NETPROXY_POLICY_BOOK_H

#include "common/base.h"
#include "common/kube/object.h"
#include "common/list.h"
#include "common/map.h"
#include "netproxy/policy/policy.h"

/* What a rule asks of a connection before it accepts it. */
struct policy_match {
    const char *peers;         /* the other side is in this set; NULL: it has one of these addresses */
    struct ip_range addresses; /* without any: all there are */
    uint8_t protocol;          /* 0: any, and any port */
    uint16_t first_port, last_port;
    const char *ports; /* instead: the server's address and port are in this set */
    const char *chain; /* asked in turn, instead of accepting; NULL: none */
};

/* Where the changes go, in this order. Whoever gets them may stop for a while after `whole`: until then a pod could
 * have less than it has before and after. Texts are borrowed for the call. */
struct policy_table {
    void (*set)(void *arg, const char *set, bool with_ports, const char *comment); /* a new one, without elements */
    void (*no_set)(void *arg, const char *set);
    void (*element)(void *arg, const char *set, const struct ip *address, uint16_t port, bool there);
    void (*chain)(void *arg, enum policy_way way, const char *chain, const struct policy_match *rules, size_t count);
    void (*no_chain)(void *arg, const char *chain);
    /* The chain at place `place` of those that are asked about a pod; `before` or `after` is NULL. */
    void (*ask)(void *arg, enum policy_way way, unsigned place, const struct ip *address, const char *before,
                const char *after);
    void (*isolate)(void *arg, enum policy_way way, const struct ip *address, bool isolated);
    void (*whole)(void *arg);
};

struct policy_book {
    const struct policy_table *table;
    void *arg;
    enum ip_family family;
    char *node_name;
    struct map spaces;    /* namespace → struct space * */
    struct map sorts;     /* what makes a sort → struct sort * */
    struct map pods;      /* "namespace/name" → struct pod * */
    struct map addresses; /* struct ip → the struct pod * that has it */
    struct map policies;  /* "namespace/name" → struct entry * */
    struct map set_names; /* what a set is of → struct named_set * */
    struct list sets;     /* of struct named_set, those about pods of all namespaces */
    unsigned made;        /* sets and chains: each has a number of its own */
    size_t displaced;     /* pods that say an address that another one has */
};

void policy_book_init(struct policy_book *b, enum ip_family family, const char *node_name,
                      const struct policy_table *table, void *arg);
void policy_book_release(struct policy_book *b); /* tells nobody */

/* As caches get them, with what policy_digest_… keep of them. */
void policy_book_pod(struct policy_book *b, const struct object *pod);
void policy_book_no_pod(struct policy_book *b, struct slice key);
void policy_book_namespace(struct policy_book *b, const struct object *space);
void policy_book_no_namespace(struct policy_book *b, struct slice name);
/* ERR_INVALID: it cannot be read, so it isolates its pods and allows nothing. */
int policy_book_policy(struct policy_book *b, const struct object *policy, struct err *reterr);
void policy_book_no_policy(struct policy_book *b, struct slice key);

/* Everything, as if it were new, for a table that is empty. */
void policy_book_all(struct policy_book *b);

void policy_digest_pod(struct slice json, struct buf *out);
void policy_digest_namespace(struct slice json, struct buf *out);
void policy_digest_policy(struct slice json, struct buf *out);

#endif
