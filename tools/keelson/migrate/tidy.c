/* Keeps kubeadm-config true, and deletes keelson's own objects once kube-apiserver serves again. */
#include "common/base.h"
#include "tools/keelson/migrate/host.h"

#include <stdlib.h>

#include "common/kube/config_file.h"
#include "common/kube/host_names.h"
#include "common/kube/ingress_names.h"
#include "common/kube/network_parts.h"
#include "tools/keelson/backup/backup.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/install/cluster_settings.h"
#include "tools/keelson/install/rbac.h"
#include "tools/keelson/membership/membership.h"
#include "tools/keelson/pki/rotation.h"

static bool is_same_minor(const char *one, const char *other)
{
    return strncmp(one, "v1.", 3) == 0 && strncmp(other, "v1.", 3) == 0 &&
           strtol(one + 3, NULL, 10) == strtol(other + 3, NULL, 10);
}

static int record(struct move_host *h, struct api *a, const char *field, const char *value, struct err *reterr)
{
    struct json *map, *configuration;
    int rv = api_get(a, KUBEADM_CONFIG, h->doc, &map, reterr);
    if (rv == 0)
        rv = config_file_parse(h->doc, json_string_at(map, "data.ClusterConfiguration"), &configuration, reterr);
    if (rv != 0)
        return rv;

    const struct slice former = json_string_at(configuration, field);
    if (former.size == 0)
        return err_set(reterr, ERR_NOT_FOUND, "the ConfigMap kubeadm-config lacks %s: add it", field);
    if (is_same_minor(former.data, value))
        return 0;

    struct buf text = {0};
    path_replace(json_string_at(map, "data.ClusterConfiguration"), former.data, value, &text);
    json_set_string(h->doc, json_get(map, "data"), "ClusterConfiguration", buf_slice(&text));
    buf_release(&text);
    return api_result(api_request(a, "PUT", KUBEADM_CONFIG, map, h->doc, &map, reterr), reterr);
}

int move_record_version(struct move_host *h, const char *version, struct err *reterr)
{
    struct api *a = cluster_admin(&h->cluster, reterr);
    const int rv = a == NULL ? ERR_TLS : record(h, a, "kubernetesVersion", version, reterr);

    api_close(a);
    if (rv == 0 || rv == ERR_NOT_FOUND) /* a cluster that no longer uses kubeadm may have deleted it */
        return 0;
    return err_wrap(reterr, rv, "record the version in kubeadm-config");
}

/* `kubeadm upgrade` writes the manifests from this. It would start etcd with the data from before the move. */
static int record_return(struct move_host *h, struct api *a, struct err *reterr)
{
    struct json *served;
    int rv = api_get(a, "/version", h->doc, &served, reterr);
    if (rv == 0 && json_string_at(served, "gitVersion").size > 0)
        rv = record(h, a, "kubernetesVersion", json_string_at(served, "gitVersion").data, reterr);
    return rv == 0 ? record(h, a, "etcd.local.dataDir", static_pod_file(&h->pods[KUBE_ETCD], "data-dir"), reterr) : rv;
}

#define OWN_MAPS                                                                                                       \
    BACKUPS_NAME " " CLUSTER_NETWORK_NAME " " CLUSTER_SETTINGS_NAME " " HOST_NODE_NAMES " " HOST_RESERVED_NAMES        \
                 " " INGRESS_CLAIMS_NAME " " NETWORK_PARTS_NAME " " REPORTS_NAME " " ROTATION_NAME " keelson-masters"

static const struct collection {
    const char *path;
    const char *names; /* keelson's objects; NULL: those with its prefix for roles and bindings */
} collections[] = {
    {RBAC "clusterrolebindings", NULL},
    {RBAC "clusterroles", NULL},
    {RBAC "namespaces/default/rolebindings", NULL},
    {RBAC "namespaces/default/roles", NULL},
    {RBAC "namespaces/kube-public/rolebindings", NULL},
    {RBAC "namespaces/kube-public/roles", NULL},
    {RBAC "namespaces/kube-system/rolebindings", NULL},
    {RBAC "namespaces/kube-system/roles", NULL},
    {"/api/v1/namespaces/kube-public/configmaps", OWN_MAPS},
    {"/api/v1/namespaces/kube-system/configmaps", OWN_MAPS},
    {"/apis/coordination.k8s.io/v1/namespaces/kube-system/leases", "keelson-upgrade keelson-virtual-address"},
};

static bool is_own(const struct move_host *h, const struct collection *c, const struct json *object)
{
    if (slice_compare(json_string_at(object, "metadata.creationTimestamp"), json_string_at(h->plan, "began")) < 0)
        return false;

    const struct slice name = json_string_at(object, "metadata.name");
    return c->names == NULL ? slice_has_prefix(name, SLICE("keelson:")) : list_has(c->names, name);
}

static int delete_own(struct move_host *h, struct api *a, const struct collection *c, struct err *reterr)
{
    struct json *list = NULL, *response;
    int rv = api_get(a, c->path, h->doc, &list, reterr);

    for (struct json_iterator i = json_iterate(json_get(list, "items")); rv == 0 && json_next(&i);) {
        if (!is_own(h, c, i.value))
            continue;

        char *path = api_object_path(c->path, i.value);
        const int status = api_delete(a, path, (struct api_deletion){.judged = i.value}, h->doc, &response, reterr);
        rv = status == 404 ? 0 : api_result(status, reterr);
        mem_free(path);
    }
    return rv;
}

int move_tidy(struct move_host *h, struct err *reterr)
{
    int rv = kubeadm_read(h, KUBEADM_MANIFESTS, reterr);
    if (rv == 0) /* the kubelet may have restarted it while the other masters were starting theirs */
        rv = kubeadm_await(h, KUBE_APISERVER, KUBEADM_START_MS, reterr);
    if (rv == 0)
        rv = cluster_load(KEELSON_STATE_DIR, &h->cluster, reterr);
    if (rv != 0)
        return rv;

    struct api *a = cluster_admin(&h->cluster, reterr);
    rv = a == NULL ? ERR_TLS : record_return(h, a, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(collections); i++)
        rv = delete_own(h, a, &collections[i], reterr);

    api_close(a);
    return rv;
}
