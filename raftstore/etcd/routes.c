/* The JSON gateway's paths, methods and messages. Names, numbers and types are etcd's. */
#include "common/base.h"
#include "raftstore/etcd/auth_messages.h"
#include "raftstore/etcd/routes.h"

#define FIELD(n, text, kind, ...) {.number = (n), .name = (text), .type = PROTOBUF_##kind, __VA_ARGS__}

static const char *const sort_order[] = {"NONE", "ASCEND", "DESCEND", NULL};
static const char *const sort_target[] = {"KEY", "VERSION", "CREATE", "MOD", "VALUE", NULL};
static const char *const compare_result[] = {"EQUAL", "GREATER", "LESS", "NOT_EQUAL", NULL};
static const char *const compare_target[] = {"VERSION", "CREATE", "MOD", "VALUE", "LEASE", NULL};
static const char *const filter_type[] = {"NOPUT", "NODELETE", NULL};
static const char *const event_type[] = {"PUT", "DELETE", NULL};
static const char *const alarm_action[] = {"GET", "ACTIVATE", "DEACTIVATE", NULL};
static const char *const alarm_type[] = {"NONE", "NOSPACE", "CORRUPT", NULL};

static const struct protobuf_field nothing[] = {{0}};
static const struct protobuf_message txn_request;
static const struct protobuf_message txn_response;

static const struct protobuf_field range_request_fields[] = {FIELD(1, "key", BYTES),
                                                             FIELD(2, "range_end", BYTES),
                                                             FIELD(3, "limit", INT64),
                                                             FIELD(4, "revision", INT64),
                                                             FIELD(5, "sort_order", ENUM, .names = sort_order),
                                                             FIELD(6, "sort_target", ENUM, .names = sort_target),
                                                             FIELD(7, "serializable", BOOL),
                                                             FIELD(8, "keys_only", BOOL),
                                                             FIELD(9, "count_only", BOOL),
                                                             FIELD(10, "min_mod_revision", INT64),
                                                             FIELD(11, "max_mod_revision", INT64),
                                                             FIELD(12, "min_create_revision", INT64),
                                                             FIELD(13, "max_create_revision", INT64),
                                                             {0}};
static const struct protobuf_message range_request = {"RangeRequest", range_request_fields};

static const struct protobuf_field response_header_fields[] = {FIELD(1, "cluster_id", UINT64),
                                                               FIELD(2, "member_id", UINT64),
                                                               FIELD(3, "revision", INT64),
                                                               FIELD(4, "raft_term", UINT64),
                                                               {0}};
static const struct protobuf_message response_header = {"ResponseHeader", response_header_fields};

static const struct protobuf_field key_value_fields[] = {FIELD(1, "key", BYTES),
                                                         FIELD(2, "create_revision", INT64),
                                                         FIELD(3, "mod_revision", INT64),
                                                         FIELD(4, "version", INT64),
                                                         FIELD(5, "value", BYTES),
                                                         FIELD(6, "lease", INT64),
                                                         {0}};
static const struct protobuf_message key_value = {"KeyValue", key_value_fields};

static const struct protobuf_field range_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "kvs", MESSAGE, .message = &key_value, .repeated = true),
    FIELD(3, "more", BOOL),
    FIELD(4, "count", INT64),
    {0}};
static const struct protobuf_message range_response = {"RangeResponse", range_response_fields};

static const struct protobuf_field put_request_fields[] = {FIELD(1, "key", BYTES),
                                                           FIELD(2, "value", BYTES),
                                                           FIELD(3, "lease", INT64),
                                                           FIELD(4, "prev_kv", BOOL),
                                                           FIELD(5, "ignore_value", BOOL),
                                                           FIELD(6, "ignore_lease", BOOL),
                                                           {0}};
static const struct protobuf_message put_request = {"PutRequest", put_request_fields};

static const struct protobuf_field put_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), FIELD(2, "prev_kv", MESSAGE, .message = &key_value), {0}};
static const struct protobuf_message put_response = {"PutResponse", put_response_fields};

static const struct protobuf_field delete_range_request_fields[] = {
    FIELD(1, "key", BYTES), FIELD(2, "range_end", BYTES), FIELD(3, "prev_kv", BOOL), {0}};
static const struct protobuf_message delete_range_request = {"DeleteRangeRequest", delete_range_request_fields};

static const struct protobuf_field delete_range_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "deleted", INT64),
    FIELD(3, "prev_kvs", MESSAGE, .message = &key_value, .repeated = true),
    {0}};
static const struct protobuf_message delete_range_response = {"DeleteRangeResponse", delete_range_response_fields};

static const struct protobuf_field compare_fields[] = {FIELD(1, "result", ENUM, .names = compare_result),
                                                       FIELD(2, "target", ENUM, .names = compare_target),
                                                       FIELD(3, "key", BYTES),
                                                       FIELD(4, "version", INT64),
                                                       FIELD(5, "create_revision", INT64),
                                                       FIELD(6, "mod_revision", INT64),
                                                       FIELD(7, "value", BYTES),
                                                       FIELD(8, "lease", INT64),
                                                       FIELD(64, "range_end", BYTES),
                                                       {0}};
static const struct protobuf_message compare = {"Compare", compare_fields};

static const struct protobuf_field request_op_fields[] = {
    FIELD(1, "request_range", MESSAGE, .message = &range_request),
    FIELD(2, "request_put", MESSAGE, .message = &put_request),
    FIELD(3, "request_delete_range", MESSAGE, .message = &delete_range_request),
    FIELD(4, "request_txn", MESSAGE, .message = &txn_request),
    {0}};
static const struct protobuf_message request_op = {"RequestOp", request_op_fields};

static const struct protobuf_field txn_request_fields[] = {
    FIELD(1, "compare", MESSAGE, .message = &compare, .repeated = true),
    FIELD(2, "success", MESSAGE, .message = &request_op, .repeated = true),
    FIELD(3, "failure", MESSAGE, .message = &request_op, .repeated = true),
    {0}};
static const struct protobuf_message txn_request = {"TxnRequest", txn_request_fields};

static const struct protobuf_field response_op_fields[] = {
    FIELD(1, "response_range", MESSAGE, .message = &range_response),
    FIELD(2, "response_put", MESSAGE, .message = &put_response),
    FIELD(3, "response_delete_range", MESSAGE, .message = &delete_range_response),
    FIELD(4, "response_txn", MESSAGE, .message = &txn_response),
    {0}};
static const struct protobuf_message response_op = {"ResponseOp", response_op_fields};

static const struct protobuf_field txn_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "succeeded", BOOL),
    FIELD(3, "responses", MESSAGE, .message = &response_op, .repeated = true),
    {0}};
static const struct protobuf_message txn_response = {"TxnResponse", txn_response_fields};

static const struct protobuf_field compaction_request_fields[] = {
    FIELD(1, "revision", INT64), FIELD(2, "physical", BOOL), {0}};
static const struct protobuf_message compaction_request = {"CompactionRequest", compaction_request_fields};

static const struct protobuf_field compaction_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), {0}};
static const struct protobuf_message compaction_response = {"CompactionResponse", compaction_response_fields};

static const struct protobuf_field watch_create_request_fields[] = {
    FIELD(1, "key", BYTES),
    FIELD(2, "range_end", BYTES),
    FIELD(3, "start_revision", INT64),
    FIELD(4, "progress_notify", BOOL),
    FIELD(5, "filters", ENUM, .names = filter_type, .repeated = true),
    FIELD(6, "prev_kv", BOOL),
    FIELD(7, "watch_id", INT64),
    FIELD(8, "fragment", BOOL),
    {0}};
static const struct protobuf_message watch_create_request = {"WatchCreateRequest", watch_create_request_fields};

static const struct protobuf_field watch_cancel_request_fields[] = {FIELD(1, "watch_id", INT64), {0}};
static const struct protobuf_message watch_cancel_request = {"WatchCancelRequest", watch_cancel_request_fields};

static const struct protobuf_message watch_progress_request = {"WatchProgressRequest", nothing};

static const struct protobuf_field watch_request_fields[] = {
    FIELD(1, "create_request", MESSAGE, .message = &watch_create_request),
    FIELD(2, "cancel_request", MESSAGE, .message = &watch_cancel_request),
    FIELD(3, "progress_request", MESSAGE, .message = &watch_progress_request),
    {0}};
static const struct protobuf_message watch_request = {"WatchRequest", watch_request_fields};

static const struct protobuf_field event_fields[] = {FIELD(1, "type", ENUM, .names = event_type),
                                                     FIELD(2, "kv", MESSAGE, .message = &key_value),
                                                     FIELD(3, "prev_kv", MESSAGE, .message = &key_value),
                                                     {0}};
static const struct protobuf_message event = {"Event", event_fields};

static const struct protobuf_field watch_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "watch_id", INT64),
    FIELD(3, "created", BOOL),
    FIELD(4, "canceled", BOOL),
    FIELD(5, "compact_revision", INT64),
    FIELD(6, "cancel_reason", STRING),
    FIELD(7, "fragment", BOOL),
    FIELD(11, "events", MESSAGE, .message = &event, .repeated = true),
    {0}};
static const struct protobuf_message watch_response = {"WatchResponse", watch_response_fields};

static const struct protobuf_field lease_grant_request_fields[] = {FIELD(1, "TTL", INT64), FIELD(2, "ID", INT64), {0}};
static const struct protobuf_message lease_grant_request = {"LeaseGrantRequest", lease_grant_request_fields};

static const struct protobuf_field lease_grant_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "ID", INT64),
    FIELD(3, "TTL", INT64),
    FIELD(4, "error", STRING),
    {0}};
static const struct protobuf_message lease_grant_response = {"LeaseGrantResponse", lease_grant_response_fields};

static const struct protobuf_field lease_revoke_request_fields[] = {FIELD(1, "ID", INT64), {0}};
static const struct protobuf_message lease_revoke_request = {"LeaseRevokeRequest", lease_revoke_request_fields};

static const struct protobuf_field lease_revoke_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), {0}};
static const struct protobuf_message lease_revoke_response = {"LeaseRevokeResponse", lease_revoke_response_fields};

static const struct protobuf_field lease_keep_alive_request_fields[] = {FIELD(1, "ID", INT64), {0}};
static const struct protobuf_message lease_keep_alive_request = {"LeaseKeepAliveRequest",
                                                                 lease_keep_alive_request_fields};

static const struct protobuf_field lease_keep_alive_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), FIELD(2, "ID", INT64), FIELD(3, "TTL", INT64), {0}};
static const struct protobuf_message lease_keep_alive_response = {"LeaseKeepAliveResponse",
                                                                  lease_keep_alive_response_fields};

static const struct protobuf_field lease_time_to_live_request_fields[] = {
    FIELD(1, "ID", INT64), FIELD(2, "keys", BOOL), {0}};
static const struct protobuf_message lease_time_to_live_request = {"LeaseTimeToLiveRequest",
                                                                   lease_time_to_live_request_fields};

static const struct protobuf_field lease_time_to_live_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "ID", INT64),
    FIELD(3, "TTL", INT64),
    FIELD(4, "grantedTTL", INT64),
    FIELD(5, "keys", BYTES, .repeated = true),
    {0}};
static const struct protobuf_message lease_time_to_live_response = {"LeaseTimeToLiveResponse",
                                                                    lease_time_to_live_response_fields};

static const struct protobuf_message lease_leases_request = {"LeaseLeasesRequest", nothing};

static const struct protobuf_field lease_status_fields[] = {FIELD(1, "ID", INT64), {0}};
static const struct protobuf_message lease_status = {"LeaseStatus", lease_status_fields};

static const struct protobuf_field lease_leases_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "leases", MESSAGE, .message = &lease_status, .repeated = true),
    {0}};
static const struct protobuf_message lease_leases_response = {"LeaseLeasesResponse", lease_leases_response_fields};

static const struct protobuf_field member_add_request_fields[] = {
    FIELD(1, "peerURLs", STRING, .repeated = true), FIELD(2, "isLearner", BOOL), {0}};
static const struct protobuf_message member_add_request = {"MemberAddRequest", member_add_request_fields};

static const struct protobuf_field member_fields[] = {FIELD(1, "ID", UINT64),
                                                      FIELD(2, "name", STRING),
                                                      FIELD(3, "peerURLs", STRING, .repeated = true),
                                                      FIELD(4, "clientURLs", STRING, .repeated = true),
                                                      FIELD(5, "isLearner", BOOL),
                                                      {0}};
static const struct protobuf_message member = {"Member", member_fields};

static const struct protobuf_field member_add_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "member", MESSAGE, .message = &member),
    FIELD(3, "members", MESSAGE, .message = &member, .repeated = true),
    {0}};
static const struct protobuf_message member_add_response = {"MemberAddResponse", member_add_response_fields};

static const struct protobuf_field member_remove_request_fields[] = {FIELD(1, "ID", UINT64), {0}};
static const struct protobuf_message member_remove_request = {"MemberRemoveRequest", member_remove_request_fields};

static const struct protobuf_field member_remove_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "members", MESSAGE, .message = &member, .repeated = true),
    {0}};
static const struct protobuf_message member_remove_response = {"MemberRemoveResponse", member_remove_response_fields};

static const struct protobuf_field member_update_request_fields[] = {
    FIELD(1, "ID", UINT64), FIELD(2, "peerURLs", STRING, .repeated = true), {0}};
static const struct protobuf_message member_update_request = {"MemberUpdateRequest", member_update_request_fields};

static const struct protobuf_field member_update_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "members", MESSAGE, .message = &member, .repeated = true),
    {0}};
static const struct protobuf_message member_update_response = {"MemberUpdateResponse", member_update_response_fields};

static const struct protobuf_field member_list_request_fields[] = {FIELD(1, "linearizable", BOOL), {0}};
static const struct protobuf_message member_list_request = {"MemberListRequest", member_list_request_fields};

static const struct protobuf_field member_list_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "members", MESSAGE, .message = &member, .repeated = true),
    {0}};
static const struct protobuf_message member_list_response = {"MemberListResponse", member_list_response_fields};

static const struct protobuf_field member_promote_request_fields[] = {FIELD(1, "ID", UINT64), {0}};
static const struct protobuf_message member_promote_request = {"MemberPromoteRequest", member_promote_request_fields};

static const struct protobuf_field member_promote_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "members", MESSAGE, .message = &member, .repeated = true),
    {0}};
static const struct protobuf_message member_promote_response = {"MemberPromoteResponse",
                                                                member_promote_response_fields};

static const struct protobuf_field alarm_request_fields[] = {FIELD(1, "action", ENUM, .names = alarm_action),
                                                             FIELD(2, "memberID", UINT64),
                                                             FIELD(3, "alarm", ENUM, .names = alarm_type),
                                                             {0}};
static const struct protobuf_message alarm_request = {"AlarmRequest", alarm_request_fields};

static const struct protobuf_field alarm_member_fields[] = {
    FIELD(1, "memberID", UINT64), FIELD(2, "alarm", ENUM, .names = alarm_type), {0}};
static const struct protobuf_message alarm_member = {"AlarmMember", alarm_member_fields};

static const struct protobuf_field alarm_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "alarms", MESSAGE, .message = &alarm_member, .repeated = true),
    {0}};
static const struct protobuf_message alarm_response = {"AlarmResponse", alarm_response_fields};

static const struct protobuf_message status_request = {"StatusRequest", nothing};

static const struct protobuf_field downgrade_info_fields[] = {
    FIELD(1, "enabled", BOOL), FIELD(2, "targetVersion", STRING), {0}};
static const struct protobuf_message downgrade_info = {"DowngradeInfo", downgrade_info_fields};

static const struct protobuf_field status_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "version", STRING),
    FIELD(3, "dbSize", INT64),
    FIELD(4, "leader", UINT64),
    FIELD(5, "raftIndex", UINT64),
    FIELD(6, "raftTerm", UINT64),
    FIELD(7, "raftAppliedIndex", UINT64),
    FIELD(8, "errors", STRING, .repeated = true),
    FIELD(9, "dbSizeInUse", INT64),
    FIELD(10, "isLearner", BOOL),
    FIELD(11, "storageVersion", STRING),
    FIELD(12, "dbSizeQuota", INT64),
    FIELD(13, "downgradeInfo", MESSAGE, .message = &downgrade_info),
    {0}};
static const struct protobuf_message status_response = {"StatusResponse", status_response_fields};

static const struct protobuf_message defragment_request = {"DefragmentRequest", nothing};

static const struct protobuf_field defragment_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), {0}};
static const struct protobuf_message defragment_response = {"DefragmentResponse", defragment_response_fields};

static const struct protobuf_message hash_request = {"HashRequest", nothing};

static const struct protobuf_field hash_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), FIELD(2, "hash", INT), {0}};
static const struct protobuf_message hash_response = {"HashResponse", hash_response_fields};

static const struct protobuf_field hash_kvrequest_fields[] = {FIELD(1, "revision", INT64), {0}};
static const struct protobuf_message hash_kvrequest = {"HashKVRequest", hash_kvrequest_fields};

static const struct protobuf_field hash_kvresponse_fields[] = {FIELD(1, "header", MESSAGE, .message = &response_header),
                                                               FIELD(2, "hash", INT),
                                                               FIELD(3, "compact_revision", INT64),
                                                               FIELD(4, "hash_revision", INT64),
                                                               {0}};
static const struct protobuf_message hash_kvresponse = {"HashKVResponse", hash_kvresponse_fields};

static const struct protobuf_field move_leader_request_fields[] = {FIELD(1, "targetID", UINT64), {0}};
static const struct protobuf_message move_leader_request = {"MoveLeaderRequest", move_leader_request_fields};

static const struct protobuf_field move_leader_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), {0}};
static const struct protobuf_message move_leader_response = {"MoveLeaderResponse", move_leader_response_fields};

static const struct protobuf_message snapshot_request = {"SnapshotRequest", nothing};

static const struct protobuf_field snapshot_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header),
    FIELD(2, "remaining_bytes", UINT64),
    FIELD(3, "blob", BYTES),
    FIELD(4, "version", STRING),
    {0}};
static const struct protobuf_message snapshot_response = {"SnapshotResponse", snapshot_response_fields};

static const struct protobuf_field lock_request_fields[] = {FIELD(1, "name", BYTES), FIELD(2, "lease", INT64), {0}};
static const struct protobuf_message lock_request = {"LockRequest", lock_request_fields};

static const struct protobuf_field lock_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), FIELD(2, "key", BYTES), {0}};
static const struct protobuf_message lock_response = {"LockResponse", lock_response_fields};

static const struct protobuf_field unlock_request_fields[] = {FIELD(1, "key", BYTES), {0}};
static const struct protobuf_message unlock_request = {"UnlockRequest", unlock_request_fields};

static const struct protobuf_field unlock_response_fields[] = {FIELD(1, "header", MESSAGE, .message = &response_header),
                                                               {0}};
static const struct protobuf_message unlock_response = {"UnlockResponse", unlock_response_fields};

static const struct protobuf_field successor_request_fields[] = {FIELD(1, "cluster", STRING), {0}};
static const struct protobuf_message successor_request = {"SuccessorRequest", successor_request_fields};

static const struct protobuf_field successor_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), FIELD(2, "cluster", STRING), {0}};
static const struct protobuf_message successor_response = {"SuccessorResponse", successor_response_fields};

static const struct protobuf_field campaign_request_fields[] = {
    FIELD(1, "name", BYTES), FIELD(2, "lease", INT64), FIELD(3, "value", BYTES), {0}};
static const struct protobuf_message campaign_request = {"CampaignRequest", campaign_request_fields};

static const struct protobuf_field leader_key_fields[] = {
    FIELD(1, "name", BYTES), FIELD(2, "key", BYTES), FIELD(3, "rev", INT64), FIELD(4, "lease", INT64), {0}};
static const struct protobuf_message leader_key = {"LeaderKey", leader_key_fields};

static const struct protobuf_field campaign_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), FIELD(2, "leader", MESSAGE, .message = &leader_key), {0}};
static const struct protobuf_message campaign_response = {"CampaignResponse", campaign_response_fields};

static const struct protobuf_field proclaim_request_fields[] = {
    FIELD(1, "leader", MESSAGE, .message = &leader_key), FIELD(2, "value", BYTES), {0}};
static const struct protobuf_message proclaim_request = {"ProclaimRequest", proclaim_request_fields};

static const struct protobuf_field proclaim_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), {0}};
static const struct protobuf_message proclaim_response = {"ProclaimResponse", proclaim_response_fields};

static const struct protobuf_field leader_request_fields[] = {FIELD(1, "name", BYTES), {0}};
static const struct protobuf_message leader_request = {"LeaderRequest", leader_request_fields};

static const struct protobuf_field leader_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &response_header), FIELD(2, "kv", MESSAGE, .message = &key_value), {0}};
static const struct protobuf_message leader_response = {"LeaderResponse", leader_response_fields};

static const struct protobuf_field resign_request_fields[] = {FIELD(1, "leader", MESSAGE, .message = &leader_key), {0}};
static const struct protobuf_message resign_request = {"ResignRequest", resign_request_fields};

static const struct protobuf_field resign_response_fields[] = {FIELD(1, "header", MESSAGE, .message = &response_header),
                                                               {0}};
static const struct protobuf_message resign_response = {"ResignResponse", resign_response_fields};

static const struct etcd_route routes[] = {
    {"/v3/kv/range", "/etcdserverpb.KV/Range", &range_request, &range_response},
    {"/v3/kv/put", "/etcdserverpb.KV/Put", &put_request, &put_response},
    {"/v3/kv/deleterange", "/etcdserverpb.KV/DeleteRange", &delete_range_request, &delete_range_response},
    {"/v3/kv/txn", "/etcdserverpb.KV/Txn", &txn_request, &txn_response},
    {"/v3/kv/compaction", "/etcdserverpb.KV/Compact", &compaction_request, &compaction_response},
    {"/v3/watch", "/etcdserverpb.Watch/Watch", &watch_request, &watch_response},
    {"/v3/lease/grant", "/etcdserverpb.Lease/LeaseGrant", &lease_grant_request, &lease_grant_response},
    {"/v3/lease/revoke", "/etcdserverpb.Lease/LeaseRevoke", &lease_revoke_request, &lease_revoke_response},
    {"/v3/lease/keepalive", "/etcdserverpb.Lease/LeaseKeepAlive", &lease_keep_alive_request,
     &lease_keep_alive_response},
    {"/v3/lease/timetolive", "/etcdserverpb.Lease/LeaseTimeToLive", &lease_time_to_live_request,
     &lease_time_to_live_response},
    {"/v3/lease/leases", "/etcdserverpb.Lease/LeaseLeases", &lease_leases_request, &lease_leases_response},
    {"/v3/cluster/member/add", "/etcdserverpb.Cluster/MemberAdd", &member_add_request, &member_add_response},
    {"/v3/cluster/member/remove", "/etcdserverpb.Cluster/MemberRemove", &member_remove_request,
     &member_remove_response},
    {"/v3/cluster/member/update", "/etcdserverpb.Cluster/MemberUpdate", &member_update_request,
     &member_update_response},
    {"/v3/cluster/member/list", "/etcdserverpb.Cluster/MemberList", &member_list_request, &member_list_response},
    {"/v3/cluster/member/promote", "/etcdserverpb.Cluster/MemberPromote", &member_promote_request,
     &member_promote_response},
    {"/v3/maintenance/alarm", "/etcdserverpb.Maintenance/Alarm", &alarm_request, &alarm_response},
    {"/v3/maintenance/status", "/etcdserverpb.Maintenance/Status", &status_request, &status_response},
    {"/v3/maintenance/defragment", "/etcdserverpb.Maintenance/Defragment", &defragment_request, &defragment_response},
    {"/v3/maintenance/hash", "/etcdserverpb.Maintenance/Hash", &hash_request, &hash_response},
    {"/v3/maintenance/hashkv", "/etcdserverpb.Maintenance/HashKV", &hash_kvrequest, &hash_kvresponse},
    {"/v3/maintenance/transfer-leadership", "/etcdserverpb.Maintenance/MoveLeader", &move_leader_request,
     &move_leader_response},
    {"/v3/maintenance/snapshot", "/etcdserverpb.Maintenance/Snapshot", &snapshot_request, &snapshot_response},
    {"/v3/auth/enable", "/etcdserverpb.Auth/AuthEnable", &auth_enable_request, &auth_changed_response},
    {"/v3/auth/disable", "/etcdserverpb.Auth/AuthDisable", &auth_disable_request, &auth_changed_response},
    {"/v3/auth/status", "/etcdserverpb.Auth/AuthStatus", &auth_status_request, &auth_status_response},
    {"/v3/auth/authenticate", "/etcdserverpb.Auth/Authenticate", &authenticate_request, &authenticate_response},
    {"/v3/auth/user/add", "/etcdserverpb.Auth/UserAdd", &auth_user_add_request, &auth_changed_response},
    {"/v3/auth/user/get", "/etcdserverpb.Auth/UserGet", &auth_user_get_request, &auth_user_get_response},
    {"/v3/auth/user/list", "/etcdserverpb.Auth/UserList", &auth_user_list_request, &auth_user_list_response},
    {"/v3/auth/user/delete", "/etcdserverpb.Auth/UserDelete", &auth_user_delete_request, &auth_changed_response},
    {"/v3/auth/user/changepw", "/etcdserverpb.Auth/UserChangePassword", &auth_user_change_password_request,
     &auth_changed_response},
    {"/v3/auth/user/grant", "/etcdserverpb.Auth/UserGrantRole", &auth_user_grant_role_request, &auth_changed_response},
    {"/v3/auth/user/revoke", "/etcdserverpb.Auth/UserRevokeRole", &auth_user_revoke_role_request,
     &auth_changed_response},
    {"/v3/auth/role/add", "/etcdserverpb.Auth/RoleAdd", &auth_role_add_request, &auth_changed_response},
    {"/v3/auth/role/get", "/etcdserverpb.Auth/RoleGet", &auth_role_get_request, &auth_role_get_response},
    {"/v3/auth/role/list", "/etcdserverpb.Auth/RoleList", &auth_role_list_request, &auth_role_list_response},
    {"/v3/auth/role/delete", "/etcdserverpb.Auth/RoleDelete", &auth_role_delete_request, &auth_changed_response},
    {"/v3/auth/role/grant", "/etcdserverpb.Auth/RoleGrantPermission", &auth_role_grant_permission_request,
     &auth_changed_response},
    {"/v3/auth/role/revoke", "/etcdserverpb.Auth/RoleRevokePermission", &auth_role_revoke_permission_request,
     &auth_changed_response},
    {"/v3/lock/lock", "/v3lockpb.Lock/Lock", &lock_request, &lock_response},
    {"/v3/lock/unlock", "/v3lockpb.Lock/Unlock", &unlock_request, &unlock_response},
    {"/v3/election/campaign", "/v3electionpb.Election/Campaign", &campaign_request, &campaign_response},
    {"/v3/election/proclaim", "/v3electionpb.Election/Proclaim", &proclaim_request, &proclaim_response},
    {"/v3/election/leader", "/v3electionpb.Election/Leader", &leader_request, &leader_response},
    {"/v3/election/observe", "/v3electionpb.Election/Observe", &leader_request, &leader_response},
    {"/v3/election/resign", "/v3electionpb.Election/Resign", &resign_request, &resign_response},
    {"/v3/keelson/successor", "/keelson.Member/Successor", &successor_request, &successor_response},
};

const struct etcd_route *etcd_route(struct slice path)
{
    const struct slice prefix = slice_has_prefix(path, SLICE("/v3beta")) ? SLICE("/v3beta") : SLICE("/v3"); /* in 3.3 */
    for (size_t i = 0; slice_has_prefix(path, prefix) && i < ARRAY_LEN(routes); i++)
        if (slice_is(slice_from(path, prefix.size), routes[i].path + strlen("/v3")))
            return &routes[i];
    return NULL;
}
