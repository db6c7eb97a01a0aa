/* The table of known finalizers. */
#include "common/base.h"

#include "apiserver/explain/finalizers.h"
#include "common/buf.h"

static const struct finalizer known[] = {
    {"foregroundDeletion", "the garbage collector", "its dependents are gone", WAITS_FOR_DEPENDENTS},
    {"orphan", "the garbage collector", "its dependents are orphaned", WAITS_A_MOMENT},
    {"kubernetes.io/pvc-protection", "the storage-protection controller", "no scheduled pod uses the claim",
     WAITS_FOR_PODS},
    {"kubernetes.io/pv-protection", "the storage-protection controller", "the volume is not bound to a claim",
     WAITS_FOR_CLAIM},
    {"kubernetes.io/vac-protection", "the storage-protection controller", "no claim or volume uses the class",
     WAITS_A_MOMENT},
    {"networking.k8s.io/service-cidr-finalizer", "the apiserver", "no Service's address depends on the range",
     WAITS_A_MOMENT},
    {"keelson.io/local-path", "the agent of the volume's node", "it has removed the directory", WAITS_A_MOMENT},
    {"customresourcecleanup.apiextensions.k8s.io", "the apiserver", "all objects of this kind are gone",
     WAITS_FOR_OBJECTS},
    {"batch.kubernetes.io/job-tracking", "the job controller", "it has counted the finished pod", WAITS_A_MOMENT},
    {"service.kubernetes.io/load-balancer-cleanup", "the Service's load balancer controller",
     "the load balancer is deleted", WAITS_A_MOMENT},
    {"resource.kubernetes.io/delete-protection", "the resource-claim controller", "the claim is reserved for no pod",
     WAITS_A_MOMENT},
    {"external-attacher/", "the CSI driver's external-attacher", "the volume is detached", WAITS_A_MOMENT},
    {"external-provisioner.volume.kubernetes.io/finalizer", "the CSI driver's external-provisioner",
     "it has deleted the backing storage", WAITS_A_MOMENT},
};

const struct finalizer *finalizer_find(struct slice name)
{
    for (size_t i = 0; i < ARRAY_LEN(known); i++) {
        struct slice row = slice_str(known[i].name);
        if (slice_equal(name, row) || (row.data[row.size - 1] == '/' && slice_has_prefix(name, row)))
            return &known[i];
    }
    return NULL;
}

bool finalizer_setter(const struct json *managed_fields, struct slice name, struct finalizer_setter *ret)
{
    struct json_iterator i = json_iterate(managed_fields);
    SCOPED(buf_release) struct buf element = {0};
    bool found = false;
    buf_append_str(&element, "v:"); /* an element of a set (fields/field_set.h) */
    json_print_string(name, &element);
    while (!found && json_next(&i)) {
        const struct json *set = json_get(json_get(json_get(i.value, "fieldsV1"), "f:metadata"), "f:finalizers");
        if (json_get_slice(set, buf_slice(&element)) == NULL)
            continue;
        *ret = (struct finalizer_setter){json_string_at(i.value, "manager"), json_string_at(i.value, "time")};
        found = true;
    }
    return found;
}
