/* Builds the requests to CSI drivers; see csi_requests.h. */
#include "common/base.h"
#include "nodeagent/volume/csi_requests.h"

#include <stdio.h>

#include "nodeagent/volume/csi_messages.h"

#define POD_INFO "csi.storage.k8s.io/"

static struct slice first_mode(const struct csi_volume *v)
{
    return json_string(json_element(json_get(v->spec, "accessModes"), 0));
}

/* Uses the volume's first access mode. Only a driver with SINGLE_NODE_MULTI_WRITER distinguishes one pod from one
 * node. */
static enum csi_access access_of(const struct csi_volume *v)
{
    struct slice mode = first_mode(v);
    bool knows = csi_driver_can(v->driver, CSI_KNOWS_SINGLE_WRITERS);
    if (slice_is(mode, "ReadOnlyMany"))
        return CSI_MULTI_NODE_READER_ONLY;
    if (slice_is(mode, "ReadWriteMany"))
        return CSI_MULTI_NODE_MULTI_WRITER;
    if (!knows)
        return CSI_SINGLE_NODE_WRITER;
    return slice_is(mode, "ReadWriteOncePod") ? CSI_SINGLE_NODE_SINGLE_WRITER : CSI_SINGLE_NODE_MULTI_WRITER;
}

static void put_copy(struct json_doc *d, struct json *to, const char *key, const struct json *value)
{
    if (json_size(value) > 0)
        json_set(d, to, key, json_copy(d, value));
}

static bool is_block(const struct csi_volume *v) { return slice_is(json_string_at(v->spec, "volumeMode"), "Block"); }

static struct json *capability_of(struct json_doc *d, const struct csi_volume *v)
{
    struct json *capability = json_new_object(d);
    struct json *mount = json_ensure_object(d, capability, is_block(v) ? "block" : "mount");
    struct slice fs_type = json_string_at(v->spec, "csi.fsType");
    json_set_int(d, json_ensure_object(d, capability, "access_mode"), "mode", access_of(v));
    if (is_block(v))
        return capability;
    if (fs_type.size > 0)
        json_set_string(d, mount, "fs_type", fs_type);
    put_copy(d, mount, "mount_flags", json_get(v->spec, "mountOptions"));
    if (v->pod->fs_group >= 0 && csi_driver_can(v->driver, CSI_GIVES_TO_GROUP)) {
        char group[32];
        (void)snprintf(group, sizeof group, "%lld", (long long)v->pod->fs_group);
        json_set_str(d, mount, "volume_mount_group", group);
    }
    return capability;
}

/* The fields that the stage and publish requests share. */
static struct json *request_of(struct json_doc *d, const struct csi_volume *v)
{
    struct json *r = json_new_object(d);
    json_set_str(d, r, "volume_id", v->handle);
    json_set(d, r, "volume_capability", capability_of(d, v));
    put_copy(d, r, "publish_context", json_at(v->attachment, "status.attachmentMetadata"));
    put_copy(d, r, "volume_context", json_at(v->spec, "csi.volumeAttributes"));
    put_copy(d, r, "secrets", v->secrets);
    if (v->staging != NULL)
        json_set_str(d, r, "staging_target_path", v->staging);
    return r;
}

struct json *csi_stage_request(struct json_doc *d, const struct csi_volume *v)
{
    ASSERT(v->staging != NULL);
    return request_of(d, v);
}

struct json *csi_publish_request(struct json_doc *d, const struct csi_volume *v)
{
    struct json *r = request_of(d, v);
    json_set_str(d, r, "target_path", v->target);
    json_set_bool(d, r, "readonly", v->read_only);
    if (v->tokens != NULL) {
        SCOPED(buf_release) struct buf text = {0};
        json_print(v->tokens, &text);
        const char *place =
            json_bool_at(v->object, "spec.serviceAccountTokenInSecrets", false) ? "secrets" : "volume_context";
        json_set_string(d, json_ensure_object(d, r, place), POD_INFO "serviceAccount.tokens", buf_slice(&text));
    }
    if (!json_bool_at(v->object, "spec.podInfoOnMount", false))
        return r;
    struct json *context = json_ensure_object(d, r, "volume_context");
    json_set_str(d, context, POD_INFO "pod.name", v->pod->name);
    json_set_str(d, context, POD_INFO "pod.namespace", v->pod->namespace);
    json_set_str(d, context, POD_INFO "pod.uid", v->pod->uid);
    json_set_str(d, context, POD_INFO "serviceAccount.name", v->pod->service_account);
    json_set_str(d, context, POD_INFO "ephemeral", v->ephemeral ? "true" : "false");
    return r;
}

struct json *csi_expand_request(struct json_doc *d, const struct csi_volume *v, int64_t bytes)
{
    struct json *r = json_new_object(d);
    json_set_str(d, r, "volume_id", v->handle);
    json_set_str(d, r, "volume_path", v->target);
    json_set_int(d, json_ensure_object(d, r, "capacity_range"), "required_bytes", bytes);
    put_copy(d, r, "secrets", v->secrets);
    json_set(d, r, "volume_capability", capability_of(d, v));
    if (v->staging != NULL)
        json_set_str(d, r, "staging_target_path", v->staging);
    return r;
}

int csi_check_mode(const struct csi_volume *v, struct err *reterr)
{
    const char *mode = v->ephemeral ? "Ephemeral" : "Persistent";
    const struct json *modes = json_at(v->object, "spec.volumeLifecycleModes");
    struct json_iterator at = json_iterate(modes);
    bool serves = json_size(modes) == 0 && !v->ephemeral; /* also without a CSIDriver */
    while (json_next(&at))
        serves |= slice_is(json_string(at.value), mode);
    return serves ? 0 : err_set(reterr, ERR_INVALID, "the CSIDriver does not list the volume lifecycle mode %s", mode);
}

bool csi_wants_group(const struct csi_volume *v)
{
    struct slice policy = json_string_at(v->object, "spec.fsGroupPolicy");
    if (v->pod->fs_group < 0 || v->read_only || is_block(v) || slice_is(policy, "None") ||
        csi_driver_can(v->driver, CSI_GIVES_TO_GROUP))
        return false;
    bool is_once = v->ephemeral;
    for (struct json_iterator at = json_iterate(json_get(v->spec, "accessModes")); json_next(&at);)
        is_once |=
            slice_is(json_string(at.value), "ReadWriteOnce") || slice_is(json_string(at.value), "ReadWriteOncePod");
    return slice_is(policy, "File") || (is_once && json_string_at(v->spec, "csi.fsType").size > 0);
}
