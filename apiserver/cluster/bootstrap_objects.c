/* The bootstrap namespaces, the Service `kubernetes`, the system PriorityClasses, the default StorageClass and the
 * authentication ConfigMap of extension servers. Roles, flow control and APIServices have their own files
 * (bootstrap_parts.h). */
#include "common/base.h"

#include "apiserver/cluster/bootstrap_objects.h"
#include "apiserver/cluster/bootstrap_parts.h"

#include "common/encoding/json.h"
#include "common/kube/archive_api.h"

#define NAMESPACES "/api/v1/namespaces"
#define SERVICES "/api/v1/namespaces/default/services"
#define RBAC "/apis/rbac.authorization.k8s.io/v1/"
#define CLASSES "/apis/scheduling.k8s.io/v1/priorityclasses"
#define LEVELS "/apis/flowcontrol.apiserver.k8s.io/v1/prioritylevelconfigurations"
#define SCHEMAS "/apis/flowcontrol.apiserver.k8s.io/v1/flowschemas"
#define STORAGE "/apis/storage.k8s.io/v1/storageclasses"
#define GROUPS "/apis/apiregistration.k8s.io/v1/apiservices"
#define SYSTEM_MAPS "/api/v1/namespaces/kube-system/configmaps"

static const char *const namespaces[] = {"default", "kube-system", "kube-public", "kube-node-lease"};

static const struct {
    const char *name, *description;
    unsigned value;
} classes[] = {
    {"system-cluster-critical", "For pods that the cluster needs, and that may move to another node.", 2000000000},
    {"system-node-critical", "For pods that their node needs, and that may not move.", 2000001000},
};

static const char *const storage[] = {"local-path"};

/* --- printing --- */

void bootstrap_service_print(const char *address, unsigned port, struct buf *out)
{
    buf_printf(out,
               "{\"kind\":\"Service\",\"metadata\":{\"name\":\"kubernetes\",\"labels\":{\"component\":\"apiserver\","
               "\"provider\":\"kubernetes\"}},"
               "\"spec\":{\"clusterIP\":\"%s\",\"ports\":[{\"name\":\"https\",\"port\":443,\"protocol\":\"TCP\","
               "\"targetPort\":%u}],\"ipFamilyPolicy\":\"SingleStack\"}}",
               address, port);
}

static void put_namespace(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    buf_printf(out, "{\"kind\":\"Namespace\",\"metadata\":{\"name\":\"%s\"}}", namespaces[at]);
}

static void put_the_service(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)at;
    bootstrap_service_print(facts->address, facts->port, out);
}

static void put_text(struct json_doc *d, struct json *data, const char *name, const char *text)
{
    if (text != NULL)
        json_set_str(d, data, name, text);
}

/* Converts a comma-separated list to the text of a JSON array. */
static void put_list(struct json_doc *d, struct json *data, const char *name, const char *words)
{
    struct json *list = json_new_array(d);
    SCOPED(buf_release) struct buf text = {0};
    for (struct slice rest = slice_str(words == NULL ? "" : words); rest.size > 0;)
        json_append(list, json_new_string(d, slice_trim(slice_cut(&rest, ','))));
    json_print(list, &text);
    json_set_string(d, data, name, buf_slice(&text));
}

/* This ConfigMap gives extension servers the client CA, the front-proxy CA and the identity headers. */
static void put_map(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)at;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *o = json_new_object(d), *data = json_new_object(d);
    json_set_str(d, o, "kind", "ConfigMap");
    json_set_str(d, json_ensure_object(d, o, "metadata"), "name", "extension-apiserver-authentication");
    put_text(d, data, "client-ca-file", facts->client_ca);
    if (facts->proxy_ca != NULL) {
        put_list(d, data, "requestheader-allowed-names", facts->proxy.allowed_names);
        put_text(d, data, "requestheader-client-ca-file", facts->proxy_ca);
        put_list(d, data, "requestheader-extra-headers-prefix", facts->proxy.extra_prefixes);
        put_list(d, data, "requestheader-group-headers", facts->proxy.group_headers);
        if (facts->proxy.uid_headers != NULL)
            put_list(d, data, "requestheader-uid-headers", facts->proxy.uid_headers);
        put_list(d, data, "requestheader-username-headers", facts->proxy.user_headers);
    }
    if (json_size(data) > 0)
        json_set(d, o, "data", data);
    json_print(o, out);
}

static void put_role(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    bootstrap_role_print(at, out);
}

static void put_binding(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    bootstrap_binding_print(at, out);
}

static void put_system_role(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    bootstrap_system_role_print(at, out);
}

static void put_system_binding(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    bootstrap_system_binding_print(at, out);
}

static void put_public_role(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    bootstrap_public_role_print(at, out);
}

static void put_public_binding(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    bootstrap_public_binding_print(at, out);
}

static void put_class(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    buf_printf(out, "{\"kind\":\"PriorityClass\",\"metadata\":{\"name\":\"%s\"},\"value\":%u,\"description\":\"%s\"}",
               classes[at].name, classes[at].value, classes[at].description);
}

/* Its provisioner is one of our controllers. */
static void put_storage(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    buf_printf(
        out,
        "{\"kind\":\"StorageClass\",\"metadata\":{\"name\":\"%s\",\"annotations\":{"
        "\"storageclass.kubernetes.io/is-default-class\":\"true\",\"defaultVolumeType\":\"local\","
        "\"" KEEP_DELETED_ANNOTATION "\":\"24h\"}},"
        "\"provisioner\":\"keelson.io/local-path\","
        "\"reclaimPolicy\":\"Delete\",\"volumeBindingMode\":\"WaitForFirstConsumer\",\"allowVolumeExpansion\":true}",
        storage[at]);
}

static void put_level(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    bootstrap_level_print(at, out);
}

static void put_schema(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    bootstrap_schema_print(at, out);
}

static void put_group(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    (void)facts;
    bootstrap_group_print(at, out);
}

static const char *namespace_name(size_t at) { return at < ARRAY_LEN(namespaces) ? namespaces[at] : NULL; }
static const char *service_name(size_t at) { return at == 0 ? "kubernetes" : NULL; }
static const char *map_name(size_t at) { return at == 0 ? "extension-apiserver-authentication" : NULL; }
static const char *class_name(size_t at) { return at < ARRAY_LEN(classes) ? classes[at].name : NULL; }
static const char *storage_name(size_t at) { return at < ARRAY_LEN(storage) ? storage[at] : NULL; }

/* --- the order --- */

static const struct part {
    const char *path, *kind;
    const char *(*name)(size_t at); /* NULL: there are no more */
    void (*print)(size_t at, const struct bootstrap_facts *facts, struct buf *out);
    bool restored;
} parts[] = {
    {NAMESPACES, "Namespace", namespace_name, put_namespace, true},
    {SERVICES, "Service", service_name, put_the_service, false},
    {SYSTEM_MAPS, "ConfigMap", map_name, put_map, true},
    {RBAC "clusterroles", "ClusterRole", bootstrap_role_name, put_role, false},
    {RBAC "clusterrolebindings", "ClusterRoleBinding", bootstrap_binding_name, put_binding, false},
    {RBAC "namespaces/kube-system/roles", "Role", bootstrap_system_role_name, put_system_role, false},
    {RBAC "namespaces/kube-system/rolebindings", "RoleBinding", bootstrap_system_binding_name, put_system_binding,
     false},
    {RBAC "namespaces/kube-public/roles", "Role", bootstrap_public_role_name, put_public_role, false},
    {RBAC "namespaces/kube-public/rolebindings", "RoleBinding", bootstrap_public_role_name, put_public_binding, false},
    {CLASSES, "PriorityClass", class_name, put_class, false},
    {STORAGE, "StorageClass", storage_name, put_storage, false},
    {LEVELS, "PriorityLevelConfiguration", bootstrap_level_name, put_level, true},
    {SCHEMAS, "FlowSchema", bootstrap_schema_name, put_schema, true},
    {GROUPS, "APIService", bootstrap_group_name, put_group, false},
};

/* The part that contains object `*at`, which becomes the index within that part; NULL: past the end. */
static const struct part *find(size_t *at)
{
    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        for (size_t n = 0; parts[i].name(n) != NULL; n++)
            if ((*at)-- == 0) {
                *at = n;
                return &parts[i];
            }
    return NULL;
}

bool bootstrap_object_at(size_t at, struct bootstrap_object *ret)
{
    const struct part *part = find(&at);
    if (part != NULL)
        *ret = (struct bootstrap_object){
            .path = part->path, .kind = part->kind, .name = part->name(at), .restored = part->restored};
    return part != NULL;
}

void bootstrap_object_print(size_t at, const struct bootstrap_facts *facts, struct buf *out)
{
    const struct part *part = find(&at);
    ASSERT(part != NULL);
    part->print(at, facts, out);
}
