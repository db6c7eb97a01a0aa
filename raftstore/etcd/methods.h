/* The gRPC methods that are served, and the callbacks that encode the server's results. front.c calls them. Those of
 * watches are in parts.h. */
#ifndef RAFTSTORE_ETCD_METHODS_H
#define RAFTSTORE_ETCD_METHODS_H

#include "raftstore/etcd/parts.h"

const struct etcd_method *etcd_method(const char *path); /* NULL: there is no such method */

void etcd_range_measure(struct caller *c, uint64_t id, const struct kv_header *h, const struct kv *kvs, size_t n);
void etcd_range_part(struct caller *c, uint64_t id, const struct kv *kvs, size_t n);
void etcd_range_end(struct caller *c, uint64_t id, const struct kv_header *h, const struct kv_range_result *last);
void etcd_status(struct caller *c, uint64_t id, const struct kv_header *h, const struct member_status *m);
void etcd_hash(struct caller *c, uint64_t id, const struct kv_header *h, const struct member_hash *m);
void etcd_leases(struct caller *c, uint64_t id, const struct kv_header *h, const struct lease_list *l);
void etcd_token(struct caller *c, uint64_t id, const struct kv_header *h, struct slice token);
void etcd_hashed(struct caller *c, uint64_t id, struct slice hash);
void etcd_users(struct caller *c, uint64_t id, const struct kv_header *h, const struct auth *a, struct slice name);
void etcd_members(struct caller *c, uint64_t id, const struct kv_header *h, const struct configuration *members);
void etcd_snapshot(struct caller *c, uint64_t id, const struct kv_header *h, struct slice bytes, bool last);

/* --- for the table in methods.c --- */

/* kv.c */
void etcd_kv_range(struct etcd_call *c, struct slice message);
void etcd_kv_range_stream(struct etcd_call *c, struct slice message);
void etcd_kv_put(struct etcd_call *c, struct slice message);
void etcd_kv_delete(struct etcd_call *c, struct slice message);
void etcd_kv_txn(struct etcd_call *c, struct slice message);
void etcd_kv_written(struct etcd_call *c, const struct kv_header *h, struct unpack *u);
void etcd_kv_txn_written(struct etcd_call *c, const struct kv_header *h, struct unpack *u);
void etcd_kv_compact(struct etcd_call *c, struct slice message);
void etcd_nothing_written(struct etcd_call *c, const struct kv_header *h, struct unpack *u);
/* lease.c */
void etcd_lease_grant(struct etcd_call *c, struct slice message);
void etcd_lease_granted(struct etcd_call *c, const struct kv_header *h, struct unpack *u);
void etcd_lease_revoke(struct etcd_call *c, struct slice message);
void etcd_lease_keepalive(struct etcd_call *c, struct slice message);
void etcd_lease_renewed(struct etcd_call *c, const struct kv_header *h, struct unpack *u);
void etcd_lease_half_closed(struct etcd_call *c);
void etcd_lease_time_to_live(struct etcd_call *c, struct slice message);
void etcd_lease_list(struct etcd_call *c, struct slice message);
/* lock.c */
void etcd_lock(struct etcd_call *c, struct slice message);
void etcd_unlock(struct etcd_call *c, struct slice message);
void etcd_campaign(struct etcd_call *c, struct slice message);
void etcd_place_written(struct etcd_call *c, const struct kv_header *h, struct unpack *u);
void etcd_leader(struct etcd_call *c, struct slice message);
void etcd_proclaim(struct etcd_call *c, struct slice message);
void etcd_proclaimed(struct etcd_call *c, const struct kv_header *h, struct unpack *u);
void etcd_resign(struct etcd_call *c, struct slice message);
/* auth.c */
void etcd_authenticate(struct etcd_call *c, struct slice message);
void etcd_auth_status(struct etcd_call *c, struct slice message);
void etcd_auth_enable(struct etcd_call *c, struct slice message);
void etcd_auth_disable(struct etcd_call *c, struct slice message);
void etcd_user_add(struct etcd_call *c, struct slice message);
void etcd_user_get(struct etcd_call *c, struct slice message);
void etcd_user_list(struct etcd_call *c, struct slice message);
void etcd_user_delete(struct etcd_call *c, struct slice message);
void etcd_user_password(struct etcd_call *c, struct slice message);
void etcd_user_grant(struct etcd_call *c, struct slice message);
void etcd_user_revoke(struct etcd_call *c, struct slice message);
void etcd_role_add(struct etcd_call *c, struct slice message);
void etcd_role_get(struct etcd_call *c, struct slice message);
void etcd_role_list(struct etcd_call *c, struct slice message);
void etcd_role_delete(struct etcd_call *c, struct slice message);
void etcd_role_grant(struct etcd_call *c, struct slice message);
void etcd_role_revoke(struct etcd_call *c, struct slice message);
/* member.c */
void etcd_member_add(struct etcd_call *c, struct slice message);
void etcd_member_remove(struct etcd_call *c, struct slice message);
void etcd_member_update(struct etcd_call *c, struct slice message);
void etcd_member_promote(struct etcd_call *c, struct slice message);
void etcd_move_leader(struct etcd_call *c, struct slice message);
void etcd_member_list(struct etcd_call *c, struct slice message);
void etcd_status_ask(struct etcd_call *c, struct slice message);
void etcd_hash_ask(struct etcd_call *c, struct slice message);
void etcd_alarm(struct etcd_call *c, struct slice message);
void etcd_successor(struct etcd_call *c, struct slice message);
void etcd_done(struct etcd_call *c, struct slice message);
void etcd_healthy(struct etcd_call *c, struct slice message);
/* snapshot.c */
void etcd_snapshot_message(struct etcd_call *c, struct slice message);
void etcd_snapshot_half_closed(struct etcd_call *c);

#endif
