/* The status of a PVC during a resize; see claim_resize.h. */
#include "common/base.h"
#include "nodeagent/volume/claim_resize.h"

#include "common/kube/path.h"
#include "common/kube/quantity.h"
#include "common/mem.h"

bool claim_resize_is_due(const struct json *claim, const struct json *spec)
{
    struct quantity has, volume;
    const struct slice state = json_string_at(claim, "status.allocatedResourceStatuses.storage");
    return quantity_parse(json_string_at(spec, "capacity.storage"), &volume, NULL) == 0 &&
           quantity_parse(json_string_at(claim, "status.capacity.storage"), &has, NULL) == 0 &&
           quantity_compare(has, volume) < 0 &&
           (state.size == 0 || slice_is(state, "NodeResizePending") || slice_is(state, "NodeResizeInProgress"));
}

int64_t claim_resize_bytes(const struct json *claim)
{
    struct quantity has;
    return quantity_parse(json_string_at(claim, "status.capacity.storage"), &has, NULL) == 0 ? quantity_value(has) : 0;
}

bool claim_resize_is_done_elsewhere(const struct json *claim, int64_t bytes)
{
    bool is_shared = false;
    for (struct json_iterator at = json_iterate(json_at(claim, "spec.accessModes")); json_next(&at);)
        is_shared |= slice_is(json_string(at.value), "ReadWriteMany");

    return is_shared && bytes > 0 && bytes < claim_resize_bytes(claim) &&
           json_at(claim, "status.allocatedResourceStatuses.storage") == NULL &&
           json_get(json_at(claim, "metadata.annotations"), "volume.kubernetes.io/node-expansion-not-required") == NULL;
}

struct json *claim_resize_conditions(struct json_doc *d, const struct json *claim, bool succeeded)
{
    struct json *kept = json_new_array(d);
    struct json_iterator at = json_iterate(json_at(claim, "status.conditions"));
    while (json_next(&at)) {
        const struct slice type = json_string_at(at.value, "type");
        const bool of_resize = slice_is(type, "Resizing") || slice_is(type, "FileSystemResizePending") ||
                               slice_is(type, "ControllerResizeError");
        if (!slice_is(type, "NodeResizeError") && !(succeeded && of_resize))
            json_append(kept, json_copy(d, at.value));
    }
    return kept;
}

struct json *claim_resize_finished(struct json_doc *d, const struct json *claim, const struct json *spec)
{
    struct json *status = json_new_object(d);
    json_set_string(d, json_ensure_object(d, status, "capacity"), "storage", json_string_at(spec, "capacity.storage"));
    json_set(d, status, "conditions", claim_resize_conditions(d, claim, true));
    return status;
}

void claim_resize_write(struct kube_client *client, struct kube_call *call, struct json_doc *d,
                        const struct json *claim, struct json *status, const char *state)
{
    struct json *body = json_new_object(d);
    SCOPED(buf_release) struct buf text = {0};
    json_set(d, json_ensure_object(d, status, "allocatedResourceStatuses"), "storage",
             state == NULL ? json_new_null(d) : json_new_str(d, state));
    json_set(d, body, "status", status);
    json_set_string(d, json_ensure_object(d, body, "metadata"), "resourceVersion",
                    json_string_at(claim, "metadata.resourceVersion"));
    json_print(body, &text);
    SCOPED_TEXT char *path = kube_path("/api/v1/namespaces/%.*s/persistentvolumeclaims/%.*s/status",
                                       SLICE_ARGS(json_string_at(claim, "metadata.namespace")),
                                       SLICE_ARGS(json_string_at(claim, "metadata.name")));
    kube_patch(client, call, path, KUBE_PATCH_MERGE, buf_slice(&text));
}
