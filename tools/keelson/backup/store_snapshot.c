/* Reads the store's snapshots; see store_snapshot.h. */
#include "common/base.h"
#include "tools/keelson/backup/store_snapshot.h"

#include "common/uv/uv_env.h"
#include "raftstore/log/snapfile.h"
#include "raftstore/raftstore.h"
#include "raftstore/state/apply.h"

int store_snapshot_read_position(struct slice start, struct store_snapshot_position *ret, struct err *reterr)
{
    struct snapfile_info info;
    const int rv = snapfile_parse_header(start, &info, reterr);
    if (rv != 0)
        return rv;

    memcpy(ret->cluster_id, info.cluster_id, sizeof ret->cluster_id);
    ret->index = info.index;
    return 0;
}

static void on_file(void *snapshot, const char *name)
{
    uint64_t index, term;
    if (snapfile_parse_name(name, &index, &term))
        snapfile_name(index, term, snapshot);
}

static int read_nodes(struct env *env, store_snapshot_node_fn *each, void *arg, struct err *reterr)
{
    char snapshot[SNAPFILE_NAME_MAX] = "";
    struct raftstore_backup state;
    int rv = disk_list(&env->disk, on_file, snapshot, reterr);
    if (rv == 0)
        rv = raftstore_backup_open(env, snapshot, &state, reterr);
    if (rv != 0)
        return rv;

    const struct kv_range range = {.span = {SLICE("/registry/minions/"), SLICE("/registry/minions0")}};
    struct kv_range_result nodes;
    struct arena arena = {0};
    rv = mvcc_range(apply_mvcc(state.apply), &range, &arena, &nodes, reterr);
    for (size_t i = 0; rv == 0 && i < nodes.kv_count; i++)
        each(arg, nodes.kvs[i].value);

    arena_clear(&arena);
    raftstore_backup_release(&state);
    return rv;
}

int store_snapshot_each_node(const char *directory, store_snapshot_node_fn *each, void *arg, struct err *reterr)
{
    struct uv_env *uv = uv_env_new("keelson", LOG_WARN);
    int rv = uv_env_add_files(uv, directory, reterr);
    if (rv == 0)
        rv = read_nodes(uv_env_env(uv), each, arg, reterr);
    uv_env_free(uv);
    return rv;
}
