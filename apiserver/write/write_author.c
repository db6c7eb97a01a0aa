/* Records the time and the user of a write in its own transaction, for the archive (raftstore/archive/change.h). */
#include "common/base.h"

#include "apiserver/write/write_parts.h"
#include "common/kube/archive_api.h"
#include "raftstore/archive.h"

/* Each record is one more version in the store's history. A burst of the cluster's own writes gets only some. */
#define AUTOMATIC_EVERY_MS 50
#define AUTOMATIC_BURST 200

bool author_is_component(struct slice user)
{
    return slice_is(user, "system:kube-controller-manager") || slice_is(user, "system:kube-scheduler") ||
           slice_is(user, SELF_USER) || slice_has_prefix(user, SLICE("system:node:"));
}

void author_join(struct api_request *r, struct write_txn *t)
{
    const struct write *w = r->write;
    const struct kv object = {.key = buf_slice(&w->key), .lease = w->lease};
    const bool deletes = w->result.action == VERB_DELETE;
    if (r->api->archive_directory == NULL || t->dry_run || !change_key_is_archived(&object) ||
        (change_key_is_renewed(object.key) && !w->creating && !deletes))
        return;
    const struct author author = {.time_ms = clock_wall_ms(&r->api->env->clock),
                                  .user = r->user.name,
                                  .is_deliberate =
                                      !author_is_component(r->user.name) && !slice_is(r->route.subresource, "status"),
                                  .is_undo = slice_is(buf_slice(&w->manager), UNDO_MANAGER)};
    if (!author.is_deliberate && !rate_limit_take(&r->api->automatic_authors, clock_monotonic_ms(&r->api->env->clock),
                                                  AUTOMATIC_EVERY_MS, AUTOMATIC_BURST))
        return;
    SCOPED(buf_release) struct buf text = {0};
    author_print(&author, &text);
    txn_do(t, (struct kv_op){.kind = KV_OP_PUT,
                             .put = {.key = SLICE(AUTHOR_KEY), .value = arena_slice(&t->memory, buf_slice(&text))}});
}
