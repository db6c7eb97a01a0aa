/* Reads the small files of a store's data directory; see store_files.h. */
#include "common/base.h"
#include "tools/keelson/store/store_files.h"

#include <stdio.h>

#include "common/uv/uv_env.h"
#include "raftstore/log/identity.h"

void store_files_read(const char *path, struct store_files *ret)
{
    struct uv_env *uv = uv_env_new("keelson", LOG_ERROR + 1);
    struct configuration saved = {0};
    struct identity identity = {0};
    struct err ignored;
    if (uv_env_add_files(uv, path, &ignored) == 0 && identity_load(&uv_env_env(uv)->disk, &identity, &ignored) >= 0)
        identity_members_load(&uv_env_env(uv)->disk, &saved);
    uv_env_free(uv);
    *ret = (struct store_files){
        .id = identity.member_id, .replaces = identity.replaces, .count = MIN(saved.count, ARRAY_LEN(ret->members))};
    for (size_t i = 0; i < ret->count; i++) {
        ret->members[i].id = saved.members[i].id;
        ret->members[i].witness = saved.members[i].witness;
        (void)snprintf(ret->members[i].address, sizeof ret->members[i].address, "%.63s",
                       saved.members[i].client_address);
    }
}
