/* The roles and bindings of the netproxies and ingresses of installed hosts. Every master's supervisor writes them at its
 * start, so an existing cluster gets them with the first master that is upgraded. */
#include "common/base.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/install/rbac.h"

#include <time.h>

#include "common/mem.h"
#include "common/encoding/yaml.h"
#include "tools/keelson/install/cluster_settings.h"
#include "tools/keelson/install/network_parts.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/membership/reserved.h"
#include "tools/keelson/state/files.h"

#define READS "verbs: [list, watch]"

/* In YAML. */
static const struct {
    const char *path, *object;
} objects[] = {
    /* Every apiserver of this release creates the Role, and the roles and bindings of the group HOST_NETPROXY. */
    {SYSTEM_BINDINGS, BINDING("keelson:netproxies", "Role", "keelson:netproxy", GROUP(IDENTITIES_MASTER_NETPROXY))},
    {RBAC "clusterroles", "{metadata: {name: '" IDENTITIES_MASTER_NETPROXY "'}, rules: ["
                          "{apiGroups: [''], resources: [nodes], " READS "}]}"},
    {BINDINGS,
     BINDING(IDENTITIES_MASTER_NETPROXY, "ClusterRole", IDENTITIES_MASTER_NETPROXY, GROUP(IDENTITIES_MASTER_NETPROXY))},
    /* The verb create cannot be limited to one name, so the ConfigMap is created here. */
    {"/api/v1/namespaces/kube-system/configmaps", "{metadata: {name: keelson-masters}}"},
    {RBAC "namespaces/kube-system/roles",
     "{metadata: {name: '" IDENTITIES_MASTER_NETPROXY "'}, rules: [{apiGroups: [''], resources: [configmaps], "
     "resourceNames: [keelson-masters], verbs: [list, watch, patch]}]}"},
    {SYSTEM_BINDINGS,
     BINDING(IDENTITIES_MASTER_NETPROXY, "Role", IDENTITIES_MASTER_NETPROXY, GROUP(IDENTITIES_MASTER_NETPROXY))},
    /* `keelson init` creates the Role, which reads the masters' addresses. */
    {RBAC "namespaces/default/rolebindings", BINDING(HOST_BALANCE, "Role", "keelson:masters", GROUP(HOST_BALANCE))},
    {RBAC "namespaces/kube-public/roles",
     "{metadata: {name: 'keelson:network'}, rules: [{apiGroups: [''], resources: [configmaps], "
     "resourceNames: [" CLUSTER_NETWORK_NAME "], verbs: [get]}]}"},
    {RBAC "namespaces/kube-public/rolebindings",
     BINDING("keelson:network", "Role", "keelson:network", GROUP("system:bootstrappers:keelson:nodes"))},
    {RBAC "clusterroles", "{metadata: {name: 'keelson:node-components'}, rules: [{apiGroups: [certificates.k8s.io], "
                          "resources: [certificatesigningrequests/selfnodecomponent], verbs: [create]}]}"},
    {BINDINGS, BINDING("keelson:node-components", "ClusterRole", "keelson:node-components", GROUP("system:nodes"))},
};

struct json *object_of(struct json_doc *d, const char *yaml)
{
    SCOPED(buf_release) struct buf text = {0};
    struct json *object = NULL;
    const bool parses =
        yaml_to_json(slice_str(yaml), &text, NULL) == 0 && json_parse(d, buf_slice(&text), &object, NULL) == 0;
    ASSERT(parses); /* the text is a constant */
    if (json_get(object, "roleRef") != NULL)
        json_set_str(d, json_get(object, "roleRef"), "apiGroup", "rbac.authorization.k8s.io");
    for (struct json_iterator i = json_iterate(json_get(object, "subjects")); json_next(&i);)
        json_set_str(d, i.value, "apiGroup", "rbac.authorization.k8s.io"); /* as stored, so that they compare equal */
    return object;
}

int permissions_publish(struct api *a, const struct cluster *c, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int rv = reserved_publish(a, c, reterr);
    if (rv == 0)
        rv = cluster_settings_network_publish(a, c, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(objects); i++)
        rv = api_ensure(a, objects[i].path, object_of(d, objects[i].object), reterr);
    if (rv == 0)
        rv = network_parts_publish(a, c, reterr);
    if (rv == 0)
        rv = kubeadm_publish(a, c, reterr);
    return rv;
}

static int try_object(struct api *a, const char *collection, const struct json *object, struct err *reterr)
{
    const int status = api_merge(a, collection, "?dryRun=All", object, reterr);
    if (status != 400 && status != 403 && status != 422)
        return 0;
    return err_wrap(reterr, ERR_FORBIDDEN,
                    "admission refuses an object that keelson needs. Exempt the group system:masters from this policy "
                    "or webhook, and run the command again");
}

int permissions_try(struct api *a, struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(objects); i++)
        rv = try_object(a, objects[i].path, object_of(d, objects[i].object), reterr);
    return rv;
}

int64_t permissions_due_s(const struct cluster *c) { return cluster_has_master(c) ? time(NULL) : 0; }

int permissions_publish_run(const struct cluster *c, struct err *reterr)
{
    SCOPED_API struct api *a = cluster_admin(c, reterr);
    return a == NULL ? ERR_TLS : permissions_publish(a, c, reterr);
}
