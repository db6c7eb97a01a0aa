/* A netlink socket for nf_tables. Calls return when the kernel has responded. This directory calls it, and
 * the process that owns the tables of host ports. */
#ifndef COMMON_NFT_NFT_SOCKET_H
#define COMMON_NFT_NFT_SOCKET_H

#include "common/base.h"

struct nlmsghdr;

/* Zeroed, it opens at its first use. */
struct nft_socket {
    struct mnl_socket *mnl;
};

/* Makes an unused `s` a duplicate of that socket, and drops the responses that a killed process has left in it. Returns
 * 0 or an errno. */
int nft_socket_share(struct nft_socket *s, int fd);
uint32_t nft_socket_port(const struct nft_socket *s); /* the socket must be shared */

/* Sends the messages as one transaction. Returns 0 or an errno. */
int nft_socket_transact(struct nft_socket *s, struct slice messages);

struct nft_question {
    unsigned type;     /* NFT_MSG_GET… */
    unsigned protocol; /* NFPROTO_… */
    const char *table; /* may be NULL */
    const char *set;   /* the elements' set; may be NULL */
    bool dumps;
};

/* Calls `each` for every response. Returns 0 or an errno: ENOENT if there is no such object, and EINTR if a
 * transaction has interrupted a dump. */
int nft_socket_ask(struct nft_socket *s, const struct nft_question *q,
                   void (*each)(const struct nlmsghdr *m, void *arg), void *arg);

/* The same for the tables of all families. It repeats an interrupted dump, so `each` may get a table twice. */
int nft_socket_tables(struct nft_socket *s, void (*each)(const struct nlmsghdr *m, void *arg), void *arg);

void nft_socket_release(struct nft_socket *s); /* the kernel deletes its tables with its last duplicate */

#endif
