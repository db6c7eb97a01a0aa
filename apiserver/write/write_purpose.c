/* Decides which writes pass while the store is short of space. write_commit.c calls it.
 *
 * A deletion takes updates too: of the object, of the status of its owner or volume, and of the Leases of the
 * controllers that finish it. No object is created, and users change no content. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/write/write_parts.h"

#define METADATA_BYTES_MAX 4096 /* a whole Lease, or what managedFields and conditions add to an object */

static bool removes_finalizer(const struct write *w)
{
    return w->result.object != NULL && json_size(json_at(w->result.object, "metadata.finalizers")) <
                                           json_size(json_at(w->tree, "metadata.finalizers"));
}

static bool advances_deletion(const struct api_request *r)
{
    const struct write *w = r->write;
    return json_at(w->tree, "metadata.deletionTimestamp") != NULL &&
           w->result.bytes.size <= w->old_bytes + METADATA_BYTES_MAX &&
           (removes_finalizer(w) || slice_is(r->route.subresource, "status") ||
            slice_is(r->route.subresource, "finalize"));
}

enum store_purpose write_purpose(const struct api_request *r)
{
    const struct write *w = r->write;
    if (w->creating)
        return STORE_FOR_ANYTHING;
    if (w->kind == WRITE_DELETE || w->result.action == VERB_DELETE || advances_deletion(r))
        return STORE_FOR_DELETION;
    if (r->route.kind == &kind_lease && w->result.bytes.size <= METADATA_BYTES_MAX)
        return STORE_FOR_UPKEEP;
    return author_is_component(r->user.name) ? STORE_FOR_UPKEEP : STORE_FOR_ANYTHING;
}
