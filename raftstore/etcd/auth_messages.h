/* Messages of the Auth service, for the rows in routes.c. All requests that change something have the same response. */
#ifndef RAFTSTORE_ETCD_AUTH_MESSAGES_H
#define RAFTSTORE_ETCD_AUTH_MESSAGES_H

#include "common/encoding/wire/protobuf.h"

extern const struct protobuf_message auth_enable_request, auth_disable_request, auth_status_request,
    auth_status_response, authenticate_request, authenticate_response, auth_user_add_request, auth_user_get_request,
    auth_user_get_response, auth_user_list_request, auth_user_list_response, auth_user_delete_request,
    auth_user_change_password_request, auth_user_grant_role_request, auth_user_revoke_role_request,
    auth_role_add_request, auth_role_get_request, auth_role_get_response, auth_role_list_request,
    auth_role_list_response, auth_role_delete_request, auth_role_grant_permission_request,
    auth_role_revoke_permission_request, auth_changed_response;

#endif
