/* The field tables of the Auth service's messages; see auth_messages.h. */
#include "common/base.h"

#include "raftstore/etcd/auth_messages.h"

#define FIELD(n, text, kind, ...) {.number = (n), .name = (text), .type = PROTOBUF_##kind, __VA_ARGS__}

static const char *const rights[] = {"READ", "WRITE", "READWRITE", NULL};
static const struct protobuf_field nothing[] = {{0}};

static const struct protobuf_field header_fields[] = {FIELD(1, "cluster_id", UINT64),
                                                      FIELD(2, "member_id", UINT64),
                                                      FIELD(3, "revision", INT64),
                                                      FIELD(4, "raft_term", UINT64),
                                                      {0}};
static const struct protobuf_message header = {"ResponseHeader", header_fields};

static const struct protobuf_field permission_fields[] = {
    FIELD(1, "permType", ENUM, .names = rights), FIELD(2, "key", BYTES), FIELD(3, "range_end", BYTES), {0}};
static const struct protobuf_message permission = {"Permission", permission_fields};

static const struct protobuf_field user_add_options_fields[] = {FIELD(1, "no_password", BOOL), {0}};
static const struct protobuf_message user_add_options = {"UserAddOptions", user_add_options_fields};

const struct protobuf_message auth_enable_request = {"AuthEnableRequest", nothing};

const struct protobuf_message auth_disable_request = {"AuthDisableRequest", nothing};

const struct protobuf_message auth_status_request = {"AuthStatusRequest", nothing};

static const struct protobuf_field auth_status_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &header), FIELD(2, "enabled", BOOL), FIELD(3, "authRevision", UINT64), {0}};
const struct protobuf_message auth_status_response = {"AuthStatusResponse", auth_status_response_fields};

static const struct protobuf_field authenticate_request_fields[] = {
    FIELD(1, "name", STRING), FIELD(2, "password", STRING), {0}};
const struct protobuf_message authenticate_request = {"AuthenticateRequest", authenticate_request_fields};

static const struct protobuf_field authenticate_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &header), FIELD(2, "token", STRING), {0}};
const struct protobuf_message authenticate_response = {"AuthenticateResponse", authenticate_response_fields};

static const struct protobuf_field auth_user_add_request_fields[] = {
    FIELD(1, "name", STRING),
    FIELD(2, "password", STRING),
    FIELD(3, "options", MESSAGE, .message = &user_add_options),
    FIELD(4, "hashedPassword", STRING),
    {0}};
const struct protobuf_message auth_user_add_request = {"AuthUserAddRequest", auth_user_add_request_fields};

static const struct protobuf_field auth_user_get_request_fields[] = {FIELD(1, "name", STRING), {0}};
const struct protobuf_message auth_user_get_request = {"AuthUserGetRequest", auth_user_get_request_fields};

static const struct protobuf_field auth_user_get_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &header), FIELD(2, "roles", STRING, .repeated = true), {0}};
const struct protobuf_message auth_user_get_response = {"AuthUserGetResponse", auth_user_get_response_fields};

const struct protobuf_message auth_user_list_request = {"AuthUserListRequest", nothing};

static const struct protobuf_field auth_user_list_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &header), FIELD(2, "users", STRING, .repeated = true), {0}};
const struct protobuf_message auth_user_list_response = {"AuthUserListResponse", auth_user_list_response_fields};

static const struct protobuf_field auth_user_delete_request_fields[] = {FIELD(1, "name", STRING), {0}};
const struct protobuf_message auth_user_delete_request = {"AuthUserDeleteRequest", auth_user_delete_request_fields};

static const struct protobuf_field auth_user_change_password_request_fields[] = {
    FIELD(1, "name", STRING), FIELD(2, "password", STRING), FIELD(3, "hashedPassword", STRING), {0}};
const struct protobuf_message auth_user_change_password_request = {"AuthUserChangePasswordRequest",
                                                                   auth_user_change_password_request_fields};

static const struct protobuf_field auth_user_grant_role_request_fields[] = {
    FIELD(1, "user", STRING), FIELD(2, "role", STRING), {0}};
const struct protobuf_message auth_user_grant_role_request = {"AuthUserGrantRoleRequest",
                                                              auth_user_grant_role_request_fields};

static const struct protobuf_field auth_user_revoke_role_request_fields[] = {
    FIELD(1, "name", STRING), FIELD(2, "role", STRING), {0}};
const struct protobuf_message auth_user_revoke_role_request = {"AuthUserRevokeRoleRequest",
                                                               auth_user_revoke_role_request_fields};

static const struct protobuf_field auth_role_add_request_fields[] = {FIELD(1, "name", STRING), {0}};
const struct protobuf_message auth_role_add_request = {"AuthRoleAddRequest", auth_role_add_request_fields};

static const struct protobuf_field auth_role_get_request_fields[] = {FIELD(1, "role", STRING), {0}};
const struct protobuf_message auth_role_get_request = {"AuthRoleGetRequest", auth_role_get_request_fields};

static const struct protobuf_field auth_role_get_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &header),
    FIELD(2, "perm", MESSAGE, .message = &permission, .repeated = true),
    {0}};
const struct protobuf_message auth_role_get_response = {"AuthRoleGetResponse", auth_role_get_response_fields};

const struct protobuf_message auth_role_list_request = {"AuthRoleListRequest", nothing};

static const struct protobuf_field auth_role_list_response_fields[] = {
    FIELD(1, "header", MESSAGE, .message = &header), FIELD(2, "roles", STRING, .repeated = true), {0}};
const struct protobuf_message auth_role_list_response = {"AuthRoleListResponse", auth_role_list_response_fields};

static const struct protobuf_field auth_role_delete_request_fields[] = {FIELD(1, "role", STRING), {0}};
const struct protobuf_message auth_role_delete_request = {"AuthRoleDeleteRequest", auth_role_delete_request_fields};

static const struct protobuf_field auth_role_grant_permission_request_fields[] = {
    FIELD(1, "name", STRING), FIELD(2, "perm", MESSAGE, .message = &permission), {0}};
const struct protobuf_message auth_role_grant_permission_request = {"AuthRoleGrantPermissionRequest",
                                                                    auth_role_grant_permission_request_fields};

static const struct protobuf_field auth_role_revoke_permission_request_fields[] = {
    FIELD(1, "role", STRING), FIELD(2, "key", BYTES), FIELD(3, "range_end", BYTES), {0}};
const struct protobuf_message auth_role_revoke_permission_request = {"AuthRoleRevokePermissionRequest",
                                                                     auth_role_revoke_permission_request_fields};

static const struct protobuf_field auth_changed_response_fields[] = {FIELD(1, "header", MESSAGE, .message = &header),
                                                                     {0}};
const struct protobuf_message auth_changed_response = {"AuthResponse", auth_changed_response_fields};
