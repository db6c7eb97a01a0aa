/* Once kube-apiserver serves again: records etcd's new directory for kubeadm, and deletes keelson's own objects. */
#include "common/base.h"
#include "tools/keelson/migrate/host.h"

#include "common/crypto/tls.h"
#include "common/kube/config_file.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/install/rbac.h"

/* `kubeadm upgrade` writes etcd's manifest from this, and would otherwise start it with the data from before the move. */
static int record_directory(struct move_host *h, struct api *a, struct err *reterr)
{
    struct json *map, *configuration;
    int rv = api_result(api_request(a, "GET", KUBEADM_CONFIG, NULL, h->doc, &map, reterr), reterr);
    if (rv == 0)
        rv = config_file_parse(h->doc, json_string_at(map, "data.ClusterConfiguration"), &configuration, reterr);
    if (rv != 0)
        return rv;

    const struct slice former = json_string_at(configuration, "etcd.local.dataDir");
    if (former.size == 0)
        return err_set(reterr, ERR_NOT_FOUND, "the ConfigMap kubeadm-config lacks etcd.local.dataDir: add it");

    struct buf text = {0};
    path_replace(json_string_at(map, "data.ClusterConfiguration"), former.data,
                 static_pod_file(&h->pods[KUBE_ETCD], "data-dir"), &text);
    json_set_string(h->doc, json_get(map, "data"), "ClusterConfiguration", buf_slice(&text));
    buf_release(&text);
    return api_result(api_request(a, "PUT", KUBEADM_CONFIG, map, h->doc, &map, reterr), reterr);
}

/* An object is keelson's if its name has this prefix, and if it did not exist before the move. */
static const struct collection {
    const char *path, *prefix;
} collections[] = {
    {RBAC "clusterrolebindings", "keelson:"},
    {RBAC "clusterroles", "keelson:"},
    {RBAC "namespaces/default/rolebindings", "keelson:"},
    {RBAC "namespaces/default/roles", "keelson:"},
    {RBAC "namespaces/kube-public/rolebindings", "keelson:"},
    {RBAC "namespaces/kube-public/roles", "keelson:"},
    {RBAC "namespaces/kube-system/rolebindings", "keelson:"},
    {RBAC "namespaces/kube-system/roles", "keelson:"},
    {"/api/v1/namespaces/kube-public/configmaps", "keelson-"},
    {"/api/v1/namespaces/kube-system/configmaps", "keelson-"},
    {"/apis/coordination.k8s.io/v1/namespaces/kube-system/leases", "keelson-"},
};

static bool is_own(const struct move_host *h, const struct collection *c, const struct json *object)
{
    return slice_has_prefix(json_string_at(object, "metadata.name"), slice_str(c->prefix)) &&
           slice_compare(json_string_at(object, "metadata.creationTimestamp"), json_string_at(h->plan, "began")) >= 0;
}

static int delete_own(struct move_host *h, struct api *a, const struct collection *c, struct err *reterr)
{
    struct json *list = NULL, *response;
    int rv = api_result(api_request(a, "GET", c->path, NULL, h->doc, &list, reterr), reterr);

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
    if (rv == 0)
        rv = cluster_load(KEELSON_STATE_DIR, &h->cluster, reterr);
    if (rv != 0)
        return rv;

    struct tls *tls = NULL;
    struct api *a = cluster_admin(&h->cluster, &tls, reterr);
    rv = a == NULL ? ERR_TLS : record_directory(h, a, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(collections); i++)
        rv = delete_own(h, a, &collections[i], reterr);

    api_close(a);
    tls_unref(tls);
    return rv;
}
