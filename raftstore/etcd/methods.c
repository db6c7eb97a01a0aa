/* The table of gRPC methods; see methods.h. */
#include "common/base.h"
#include "raftstore/etcd/methods.h"

/* The most frequent methods come first. */
static const struct etcd_method methods[] = {
    {"/etcdserverpb.KV/Range", etcd_kv_range, NULL, NULL, false},
    {"/etcdserverpb.KV/Txn", etcd_kv_txn, etcd_kv_txn_written, NULL, false},
    {"/etcdserverpb.KV/Put", etcd_kv_put, etcd_kv_written, NULL, false},
    {"/etcdserverpb.KV/DeleteRange", etcd_kv_delete, etcd_kv_written, NULL, false},
    {"/etcdserverpb.Watch/Watch", etcd_watch_message, NULL, etcd_watch_half_closed, false},
    {"/etcdserverpb.Lease/LeaseKeepAlive", etcd_lease_keepalive, etcd_lease_renewed, etcd_lease_half_closed, false},
    {"/etcdserverpb.KV/RangeStream", etcd_kv_range_stream, NULL, NULL, false},
    {"/etcdserverpb.KV/Compact", etcd_kv_compact, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Lease/LeaseGrant", etcd_lease_grant, etcd_lease_granted, NULL, false},
    {"/etcdserverpb.Lease/LeaseRevoke", etcd_lease_revoke, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Lease/LeaseTimeToLive", etcd_lease_time_to_live, NULL, NULL, false},
    {"/etcdserverpb.Lease/LeaseLeases", etcd_lease_list, NULL, NULL, false},
    {"/etcdserverpb.Cluster/MemberAdd", etcd_member_add, NULL, NULL, false},
    {"/etcdserverpb.Cluster/MemberRemove", etcd_member_remove, NULL, NULL, false},
    {"/etcdserverpb.Cluster/MemberUpdate", etcd_member_update, NULL, NULL, false},
    {"/etcdserverpb.Cluster/MemberList", etcd_member_list, NULL, NULL, false},
    {"/etcdserverpb.Cluster/MemberPromote", etcd_member_promote, NULL, NULL, false},
    {"/etcdserverpb.Maintenance/Status", etcd_status_ask, NULL, NULL, false},
    {"/etcdserverpb.Maintenance/Alarm", etcd_alarm, NULL, NULL, false},
    {"/etcdserverpb.Maintenance/Defragment", etcd_done, NULL, NULL, false},
    {"/etcdserverpb.Maintenance/Hash", etcd_hash_ask, NULL, NULL, false},
    {"/etcdserverpb.Maintenance/HashKV", etcd_hash_ask, NULL, NULL, false},
    {"/etcdserverpb.Maintenance/MoveLeader", etcd_move_leader, NULL, NULL, false},
    {"/etcdserverpb.Maintenance/Snapshot", etcd_snapshot_message, NULL, etcd_snapshot_half_closed, false},
    {"/etcdserverpb.Auth/Authenticate", etcd_authenticate, NULL, NULL, false},
    {"/etcdserverpb.Auth/AuthStatus", etcd_auth_status, NULL, NULL, false},
    {"/etcdserverpb.Auth/AuthEnable", etcd_auth_enable, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/AuthDisable", etcd_auth_disable, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/UserAdd", etcd_user_add, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/UserGet", etcd_user_get, NULL, NULL, false},
    {"/etcdserverpb.Auth/UserList", etcd_user_list, NULL, NULL, false},
    {"/etcdserverpb.Auth/UserDelete", etcd_user_delete, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/UserChangePassword", etcd_user_password, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/UserGrantRole", etcd_user_grant, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/UserRevokeRole", etcd_user_revoke, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/RoleAdd", etcd_role_add, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/RoleGet", etcd_role_get, NULL, NULL, false},
    {"/etcdserverpb.Auth/RoleList", etcd_role_list, NULL, NULL, false},
    {"/etcdserverpb.Auth/RoleDelete", etcd_role_delete, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/RoleGrantPermission", etcd_role_grant, etcd_nothing_written, NULL, false},
    {"/etcdserverpb.Auth/RoleRevokePermission", etcd_role_revoke, etcd_nothing_written, NULL, false},
    {"/v3lockpb.Lock/Lock", etcd_lock, etcd_place_written, NULL, true},
    {"/v3lockpb.Lock/Unlock", etcd_unlock, etcd_nothing_written, NULL, true},
    {"/v3electionpb.Election/Campaign", etcd_campaign, etcd_place_written, NULL, true},
    {"/v3electionpb.Election/Proclaim", etcd_proclaim, etcd_proclaimed, NULL, true},
    {"/v3electionpb.Election/Leader", etcd_leader, NULL, NULL, true},
    {"/v3electionpb.Election/Observe", etcd_leader, NULL, etcd_watch_half_closed, true},
    {"/v3electionpb.Election/Resign", etcd_resign, etcd_nothing_written, NULL, true},
    {"/keelson.Member/Successor", etcd_successor, NULL, NULL, false},
    {"/grpc.health.v1.Health/Check", etcd_healthy, NULL, NULL, false},
};

const struct etcd_method *etcd_method(const char *path)
{
    for (size_t i = 0; i < ARRAY_LEN(methods); i++)
        if (strcmp(methods[i].path, path) == 0)
            return &methods[i];
    return NULL;
}
