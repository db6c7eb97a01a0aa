/* Resolves a pod's PVCs; see volume_claim.h. */
#include "common/base.h"
#include "nodeagent/volume/volume_claim.h"

#include "common/decimal.h"
#include "common/kube/host_names.h"
#include "common/kube/node_selector.h"

#define LOCAL_PATH_MODE 0777 /* writable for any user that a container runs as */

/* The PVC of a generic ephemeral volume must be owned by the pod. A matching name is not enough. */
static bool is_owned(const struct json *claim, const struct pod *p)
{
    struct json_iterator at = json_iterate(json_at(claim, "metadata.ownerReferences"));
    while (json_next(&at))
        if (json_bool_at(at.value, "controller", false) && slice_is(json_string_at(at.value, "uid"), p->uid))
            return true;
    return false;
}

static int claim_check(const struct pod *p, const struct pod_volume *v, const struct json *claim, struct err *reterr)
{
    if (v->ephemeral && !is_owned(claim, p))
        return err_set(reterr, ERR_INVALID, "PVC %s/%s was not created for pod %s/%s (pod is not owner)", p->namespace,
                       v->claim, p->namespace, p->name);
    if (slice_is(json_string_at(claim, "status.phase"), "Lost"))
        return err_set(reterr, ERR_UNAVAILABLE, "PVC has lost its volume %.*s",
                       SLICE_ARGS(json_string_at(claim, "spec.volumeName")));
    if (!slice_is(json_string_at(claim, "status.phase"), "Bound") || json_string_at(claim, "spec.volumeName").size == 0)
        return err_set(reterr, ERR_UNAVAILABLE, "PVC is not bound");
    return 0;
}

/* The PVC and the volume must refer to each other, because the volume may have been bound to another PVC meanwhile. */
static int volume_check(const struct pod *p, const struct pod_data *data, const struct json *claim,
                        const struct json *volume, struct err *reterr)
{
    struct slice name = json_string_at(volume, "metadata.name"), uid = json_string_at(claim, "metadata.uid");
    const struct pod_ref *node = pod_data_find(data, POD_REF_NODE, p->node_name);
    if (!slice_equal(json_string_at(volume, "spec.claimRef.uid"), uid))
        return err_set(
            reterr, ERR_UNAVAILABLE,
            "found PV object %.*s with pv.Spec.ClaimRef.UID that does not point to the expected claim UID %.*s",
            SLICE_ARGS(name), SLICE_ARGS(uid));
    int rv = pod_data_check(data, POD_REF_NODE, p->node_name, reterr);
    if (rv < 0)
        return rv;
    if (!node_selector_matches(json_at(volume, "spec.nodeAffinity.required"), json_at(node->tree, "metadata.labels"),
                               slice_str(p->node_name)))
        return err_set(reterr, ERR_INVALID, "PV %.*s cannot be reached from node %s: no matching NodeSelectorTerms",
                       SLICE_ARGS(name), p->node_name);
    return 0;
}

static struct slice annotation_of(const struct json *volume, const char *name)
{
    return json_string(json_get(json_at(volume, "metadata.annotations"), name));
}

static const char *mount_options(const struct json *volume, struct arena *arena)
{
    const char *older = annotation_of(volume, "volume.beta.kubernetes.io/mount-options").data, *all = "";
    if (older != NULL)
        return older;

    struct json_iterator at = json_iterate(json_at(volume, "spec.mountOptions"));
    while (json_next(&at))
        all = arena_printf(arena, "%s%s%.*s", all, *all == '\0' ? "" : ",", SLICE_ARGS(json_string(at.value)));
    return all;
}

bool volume_claim_has_option(const struct pod_volume *real, const char *option)
{
    for (struct slice rest = slice_str(real->options == NULL ? "" : real->options); rest.size > 0;)
        if (slice_is(slice_cut(&rest, ','), option))
            return true;
    return false;
}

static int source_take(const struct json *volume, struct arena *arena, struct pod_volume *ret, struct err *reterr)
{
    struct slice provisioner = annotation_of(volume, VOLUME_PROVISIONED_BY);
    const char *name = json_string_at(volume, "metadata.name").data;
    if (!pod_volume_source(json_get(volume, "spec"), arena, ret))
        return err_set(reterr, ERR_INVALID, "PV %s has an unsupported volume type", name);
    ret->is_block = slice_is(json_string_at(volume, "spec.volumeMode"), "Block");
    if (ret->is_block && ret->kind != POD_VOLUME_LOCAL && ret->kind != POD_VOLUME_CSI)
        return err_set(reterr, ERR_INVALID,
                       "PV %s has volumeMode Block, which is supported only for local and csi volumes", name);
    if (ret->is_block)
        ret->path_type = "BlockDevice";
    ret->spec_name = name;
    if (ret->kind != POD_VOLUME_CSI) /* a driver gets them */
        ret->options = mount_options(volume, arena);
    ret->read_only |= !ret->is_block && volume_claim_has_option(ret, "ro");
    ret->is_provisioned = slice_is(provisioner, LOCAL_PATH_PROVISIONER);
    ret->volumes_id = annotation_of(volume, HOST_VOLUMES_ID_ANNOTATION).data;
    if (ret->is_provisioned)
        ret->default_mode = LOCAL_PATH_MODE;
    return 0;
}

int volume_claim_resolve(const struct pod *p, const struct pod_volume *v, const struct pod_data *data,
                         struct arena *arena, struct pod_volume *ret, struct err *reterr)
{
    struct pod_volume real = *v;
    int rv = pod_data_check(data, POD_REF_CLAIM, v->claim, reterr);
    const struct json *claim = rv == 0 ? pod_data_find(data, POD_REF_CLAIM, v->claim)->tree : NULL;
    if (rv == 0)
        rv = claim_check(p, v, claim, reterr);
    const char *name = rv == 0 ? json_string_at(claim, "spec.volumeName").data : NULL;
    if (rv == 0)
        rv = pod_data_check(data, POD_REF_VOLUME, name, reterr);
    const struct json *volume = rv == 0 ? pod_data_find(data, POD_REF_VOLUME, name)->tree : NULL;
    if (rv == 0)
        rv = volume_check(p, data, claim, volume, reterr);
    if (rv == 0)
        rv = source_take(volume, arena, &real, reterr);
    if (rv < 0)
        return err_wrap(reterr, rv, "error processing PVC %s/%s", p->namespace, v->claim);
    *ret = real;
    return 0;
}

void volume_claims_keep(const struct pod *p, struct pod_data *data, const struct pod_data *before)
{
    struct arena arena = {0};
    for (const struct pod_volume *v = p->volumes; v < p->volumes + p->volume_count; v++) {
        struct pod_volume had, has;
        if (v->kind != POD_VOLUME_CLAIM || !(v->is_mounted || v->is_device) ||
            volume_claim_resolve(p, v, before, &arena, &had, NULL) < 0)
            continue;
        if (volume_claim_resolve(p, v, data, &arena, &has, NULL) == 0 && strcmp(has.spec_name, had.spec_name) == 0)
            continue;

        pod_data_revert(data, before, POD_REF_CLAIM, v->claim);
        pod_data_revert(data, before, POD_REF_VOLUME, had.spec_name);
        pod_data_revert(data, before, POD_REF_NODE, p->node_name);
    }
    arena_clear(&arena);
}

int volume_claim_is_open(const struct pod *p, const struct pod_volume *v, const struct pod_data *data,
                         struct err *reterr)
{
    const struct pod_ref *claim = pod_data_find(data, POD_REF_CLAIM, v->claim);
    if (claim == NULL || json_at(claim->tree, "metadata.deletionTimestamp") == NULL)
        return 0;

    for (struct json_iterator at = json_iterate(json_at(claim->tree, "metadata.finalizers")); json_next(&at);)
        if (slice_is(json_string(at.value), "kubernetes.io/pvc-protection"))
            return 0;
    return err_set(reterr, ERR_UNAVAILABLE, "error processing PVC %s/%s: can't start pod because PVC is being deleted",
                   p->namespace, v->claim);
}

static const struct json *volume_of(const struct pod_data *data, const char *claim)
{
    const struct pod_ref *r = pod_data_find(data, POD_REF_CLAIM, claim);
    const char *name = r == NULL ? NULL : json_string_at(r->tree, "spec.volumeName").data;
    const struct pod_ref *volume = name == NULL ? NULL : pod_data_find(data, POD_REF_VOLUME, name);
    return volume == NULL ? NULL : volume->tree;
}

void volume_claim_groups_append(struct json_doc *d, struct json *groups, const struct pod *p,
                                const struct pod_data *data)
{
    for (const struct pod_volume *v = p->volumes; v < p->volumes + p->volume_count; v++) {
        if (v->kind != POD_VOLUME_CLAIM || !(v->is_mounted || v->is_device))
            continue;

        const struct slice text = annotation_of(volume_of(data, v->claim), "pv.beta.kubernetes.io/gid");
        const int64_t gid = text.size == 0 ? -1 : decimal_parse(text, INT32_MAX);
        bool is_new = gid >= 0;
        for (struct json_iterator at = json_iterate(groups); json_next(&at);)
            is_new &= json_int_or(at.value, -1) != gid;
        if (is_new)
            json_append(groups, json_new_int(d, gid));
    }
}

bool volume_claim_is_exclusive(const struct pod_data *data, const char *claim)
{
    const struct json *modes = json_at(volume_of(data, claim), "spec.accessModes");
    return json_size(modes) == 1 && slice_is(json_string(json_element(modes, 0)), "ReadWriteOncePod");
}
