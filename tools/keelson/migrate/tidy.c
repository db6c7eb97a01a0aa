/* Keeps kubeadm-config true, and removes keelson's own objects and rules once kube-apiserver serves again. */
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

    SCOPED(buf_release) struct buf text = {0};
    path_replace(json_string_at(map, "data.ClusterConfiguration"), former.data, value, &text);
    json_set_string(h->doc, json_get(map, "data"), "ClusterConfiguration", buf_slice(&text));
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

#define BUILT_IN "kubernetes.io/bootstrapping"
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

        SCOPED_TEXT char *path = api_object_path(c->path, i.value);
        const int status = api_delete(a, path, (struct api_deletion){.judged = i.value}, h->doc, &response, reterr);
        rv = status == 404 ? 0 : api_result(status, reterr);
    }
    return rv;
}

/* --- built-in roles and bindings --- */

static struct json *grants_of(const struct json *object)
{
    return json_get(object, json_get(object, "roleRef") != NULL ? "subjects" : "rules");
}

/* Sets each one in `out` by its path. An aggregated role is left out, because it follows its parts. */
static int read_built_in(struct move_host *h, struct api *a, struct json *out, struct err *reterr)
{
    int rv = 0;
    for (const struct collection *c = collections; rv == 0 && c < collections + ARRAY_LEN(collections); c++) {
        struct json *list = NULL;
        if (c->names == NULL)
            rv = api_get(a, arena_printf(&h->memory, "%s?labelSelector=" BUILT_IN, c->path), h->doc, &list, reterr);

        for (struct json_iterator i = json_iterate(json_get(list, "items")); json_next(&i);) {
            SCOPED_TEXT char *path = api_object_path(c->path, i.value);
            if (json_get(i.value, "aggregationRule") == NULL)
                json_set_slice(h->doc, out, slice_str(path), json_copy(h->doc, i.value));
        }
    }
    return rv;
}

int move_note_former_roles(struct move_host *h, struct api *a, struct err *reterr)
{
    struct json *all = json_new_object(h->doc), *sizes = json_ensure_object(h->doc, h->plan, "formerSizes");
    const int rv = read_built_in(h, a, all, reterr);
    for (struct json_iterator i = json_iterate(all); json_next(&i);)
        json_set_int(h->doc, sizes, i.key.data, (int64_t)json_size(grants_of(i.value)));
    return rv;
}

int move_note_additions(struct move_host *h, struct api *a, struct err *reterr)
{
    if (json_get(h->plan, "additions") != NULL)
        return 0;

    struct json *all = json_new_object(h->doc), *additions = json_ensure_object(h->doc, h->plan, "additions");
    const int rv = read_built_in(h, a, all, reterr);
    for (struct json_iterator i = json_iterate(json_get(h->plan, "formerSizes")); json_next(&i);) {
        struct json *added = json_new_array(h->doc);
        for (struct json_iterator g = json_iterate(grants_of(json_get_slice(all, i.key))); json_next(&g);)
            if ((int64_t)g.position > json_int_or(i.value, INT64_MAX))
                json_append(added, json_copy(h->doc, g.value));
        json_set_slice(h->doc, additions, i.key, added);
    }
    return rv == 0 ? move_plan_write(h, reterr) : rv;
}

static int remove_additions(struct move_host *h, struct api *a, struct err *reterr)
{
    struct json *all = json_new_object(h->doc);
    int rv = read_built_in(h, a, all, reterr);
    for (struct json_iterator i = json_iterate(all); rv == 0 && json_next(&i);) {
        const struct json *added = json_get_slice(json_get(h->plan, "additions"), i.key);
        const size_t size = json_size(grants_of(i.value));
        for (struct json_iterator one = json_iterate(added); json_next(&one);)
            for (struct json_iterator g = json_iterate(grants_of(i.value)); json_next(&g);)
                if (json_equal(g.value, one.value))
                    json_iterator_remove(&g);

        if (json_size(grants_of(i.value)) < size)
            rv = api_result(api_send(a, "PUT", i.key.data, i.value, reterr), reterr);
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

    SCOPED_API struct api *a = cluster_admin(&h->cluster, reterr);
    rv = a == NULL ? ERR_TLS : record_return(h, a, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(collections); i++)
        rv = delete_own(h, a, &collections[i], reterr);
    if (rv == 0)
        rv = remove_additions(h, a, reterr);

    return rv;
}
