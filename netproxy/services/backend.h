/* What carries rules out. One backend exists: nftables, one table `ip kube-proxy`, or `ip6 kube-proxy` for IPv6, in the
 * network namespace of the process. Calls return when the kernel has taken the change, as one transaction: all of it or nothing. */
#ifndef NETPROXY_BACKEND_H
#define NETPROXY_BACKEND_H

#include "common/base.h"
#include "common/err.h"
#include "common/nft/nft_keeper.h"
#include "common/uv/uv_netfilter.h"
#include "netproxy/services/model.h"

#define BACKEND_MASQUERADE 0x4000 /* the bit of the connection mark that asks for masquerading */

struct backend;

/* `cluster_cidr` ("10.244.0.0/16"), whose family is the backend's: sources outside of it are masqueraded. Nothing is touched before the first commit.
 */
int backend_new(const char *cluster_cidr, struct backend **ret, struct err *reterr);
/* Before the first commit. Pods speak to what is no pod in the name of their node: others do not know the way back to them. */
void backend_hide_pods(struct backend *b);
void backend_beside_other_proxy(struct backend *b); /* before backend_redirect_dns */
enum ip_family backend_family(const struct backend *b);
void backend_free(struct backend *b); /* the rules stay: traffic flows on while the proxy restarts */

/* Changes are collected, and carried out by backend_commit. After an error the kernel holds what it held; then, and in
 * the beginning, the backend is not loaded, and the next commit needs all rules: after backend_begin, as changes from
 * nothing. */
bool backend_loaded(const struct backend *b);
/* Has an earlier proxy left rules? They serve until all of them are replaced at once. */
bool backend_is_there(struct backend *b);
void backend_begin(struct backend *b);
/* A rule_table_changed_fn; `backend` is the struct backend. */
void backend_change(void *backend, const struct rule *before, const struct rule *after);
/* From the next commit on, the host's own servers are unreachable at the keys of `addresses`. */
void backend_set_balancer_ips(struct backend *b, const struct map *addresses);
size_t backend_pending(const struct backend *b); /* elements that the next commit adds or removes */
int backend_commit(struct backend *b, struct err *reterr);
/* The two steps of backend_commit that need no kernel. */
void backend_render(struct backend *b);
void backend_applied(struct backend *b);
/* After a commit: has a piece of the UDP connections forgotten that lead past what changed. False: there is nothing more to
 * do. */
bool backend_forget(struct backend *b);

int backend_remove(struct backend *b, struct err *reterr); /* deletes the table of Services */
/* Appends the deletion of that table, unless it is kube-proxy's, which has the same name. */
void backend_delete_own(struct backend *b, struct nft_batch *changes);
/* nft_batch_commit, counted in the figures. The batch keeps the backend's keeper for later sends. */
int backend_send(struct backend *b, struct nft_batch *changes, struct err *reterr);

/* For another who carries out the rules: what they change for UDP connections (backend_forget). The first is a
 * rule_table_changed_fn; the second is to be called when the kernel has taken them. */
void backend_note_flows(void *backend, const struct rule *before, const struct rule *after);
void backend_flows_noted(struct backend *b);

/* To be called before route_localnet is set, which node ports on 127.0.0.1 and host ports need: without it
 * neighbours would reach what listens on loopback addresses only (CVE-2020-8558). nft_keeper_restore repairs it. */
int backend_guard_loopback(struct backend *b, struct err *reterr);

/* Sends what comes to `port` of a local address to its port `served`, before other rules can send it elsewhere.
 * `endpoint` is where this node serves DNS_ENDPOINT_PORT, or empty. Call backend_forget afterwards. */
int backend_redirect_dns(struct backend *b, const char *address, unsigned port, unsigned served, const char *endpoint,
                         struct err *reterr);
int backend_remove_dns(struct backend *b, struct err *reterr);

/* Has another program changed a table that this backend has written? As of the last nft_keeper_inspect. */
enum backend_table { BACKEND_SERVICES, BACKEND_DNS, BACKEND_TABLES };
bool backend_is_damaged(struct backend *b, enum backend_table t);
void backend_unload(struct backend *b); /* the next commit needs all rules again */
struct netfilter *backend_kernel(struct backend *b);
struct nft_keeper *backend_keeper(const struct backend *b);
/* Before the first change. With two keepers, each would take the other's changes for another program's. */
void backend_share_keeper(struct backend *b, const struct backend *with);

struct backend_figures {
    uint64_t transactions, failures;
    uint64_t flows_forgotten; /* UDP entries that led past what changed */
    size_t elements;          /* of all maps and sets */
    size_t last_changed;      /* elements added or removed by the last transaction */
};
struct backend_figures backend_figures(const struct backend *b);

#endif
