/* The roles and bindings of the netproxies and ingresses of installed hosts. Every master's supervisor keeps them, so
 * an existing cluster gets them with the first master that is upgraded. identities.h describes the transition.
 */
#include "common/base.h"
#include "tools/keelson/install/identities.h"
#include "tools/keelson/install/rbac.h"

#include <time.h>

#include "common/kube/path.h"
#include "common/mem.h"
#include "common/encoding/yaml.h"
#include "tools/keelson/install/cluster_settings.h"
#include "tools/keelson/install/network_parts.h"
#include "tools/keelson/process/task.h"
#include "tools/keelson/pki/certificates.h"
#include "tools/keelson/membership/reserved.h"
#include "tools/keelson/state/files.h"

#define NODE_USER "system:node:"
#define INGRESS_USER HOST_INGRESS ":"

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

/* Older releases gave all nodes this role, which reads whole pods. Their apiservers have no pods/network. */
static const char forward_binding[] =
    "{metadata: {name: 'keelson:nodes-forward', annotations: {" HOST_OLDER_RELEASES_ANNOTATION ": 'true'}},"
    " roleRef: {kind: ClusterRole, name: 'system:node-proxier'},"
    " subjects: [" GROUP("system:nodes") "," GROUP(HOST_NETPROXY) "]}";

struct json *object_of(struct json_doc *d, const char *yaml)
{
    struct buf text = {0};
    struct json *object = NULL;
    const bool parses =
        yaml_to_json(slice_str(yaml), &text, NULL) == 0 && json_parse(d, buf_slice(&text), &object, NULL) == 0;
    ASSERT(parses); /* the text is a constant */
    if (json_get(object, "roleRef") != NULL)
        json_set_str(d, json_get(object, "roleRef"), "apiGroup", "rbac.authorization.k8s.io");
    for (struct json_iterator i = json_iterate(json_get(object, "subjects")); json_next(&i);)
        json_set_str(d, i.value, "apiGroup", "rbac.authorization.k8s.io"); /* as stored, so that they compare equal */
    buf_release(&text);
    return object;
}

/* --- subjects --- */

static void add_user(struct json_doc *d, struct json *subjects, const char *prefix, struct slice host)
{
    struct json *user = json_new_object(d);
    char *name = mem_printf("%s%.*s", prefix, SLICE_ARGS(host));
    json_set_str(d, user, "kind", "User");
    json_set_str(d, user, "apiGroup", "rbac.authorization.k8s.io");
    json_set_str(d, user, "name", name);
    json_append(subjects, user);
    mem_free(name);
}

static bool has_subjects(const struct json *binding, const struct json *subjects)
{
    const struct json *has = json_get(binding, "subjects");
    return json_size(has) == json_size(subjects) && (json_size(has) == 0 || json_equal(has, subjects));
}

struct older_nodes {
    struct json_doc *d;
    struct json *names; /* a member for each Node without the label, in the order of their names */
};

static int add_older_node(void *arg, const struct json *node, UNUSED struct err *why)
{
    const struct older_nodes *older = arg;
    json_set_slice(older->d, older->names, json_string_at(node, "metadata.name"), json_new_bool(older->d, true));
    return 0;
}

/* Writes `binding` only if the stored one has other subjects. */
static int keep_subjects(struct api *a, const char *collection, const struct json *binding, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *stored;
    char *path = api_object_path(collection, binding);
    const int status = api_request(a, "GET", path, NULL, d, &stored, reterr);
    int rv = status == 404 ? 0 : api_result(status, reterr);
    if (rv == 0 && !has_subjects(status == 200 ? stored : NULL, json_get(binding, "subjects")))
        rv = api_ensure(a, collection, binding, reterr);
    mem_free(path);
    json_doc_free(d);
    return rv;
}

static int follow_netproxies(struct api *a, struct json_doc *d, const struct json *older, struct err *reterr)
{
    struct json *all = object_of(d, BINDING("keelson:older-nodes", "ClusterRole", HOST_NETPROXY, ""));
    struct json *system = object_of(d, BINDING("keelson:older-nodes", "Role", "keelson:netproxy", ""));
    for (struct json_iterator i = json_iterate(older); json_next(&i);) {
        add_user(d, json_get(all, "subjects"), NODE_USER, i.key);
        add_user(d, json_get(system, "subjects"), NODE_USER, i.key);
    }
    const int rv = keep_subjects(a, BINDINGS, all, reterr);
    return rv == 0 ? keep_subjects(a, SYSTEM_BINDINGS, system, reterr) : rv;
}

/* --- ingresses: an administrator binds each host's --- */

/* The host whose node or ingress the subject is; empty for any other subject. */
static struct slice host_of(const struct json *subject)
{
    const struct slice name = json_string_at(subject, "name"), prefixes[] = {SLICE(NODE_USER), SLICE(INGRESS_USER)};
    for (size_t i = 0; i < ARRAY_LEN(prefixes) && slice_is(json_string_at(subject, "kind"), "User"); i++)
        if (slice_has_prefix(name, prefixes[i]))
            return slice_from(name, prefixes[i].size);
    return SLICE("");
}

/* After a rollback of the masters, no supervisor would bind a node again. The garbage collector deletes this binding
 * with `binding`. */
static struct json *rollback_binding(struct json_doc *d, const struct json *binding)
{
    struct json *o =
        object_of(d, "{metadata: {annotations: {" HOST_OLDER_RELEASES_ANNOTATION ": 'true'},"
                     " ownerReferences: [{apiVersion: rbac.authorization.k8s.io/v1, kind: "
                     "ClusterRoleBinding}]}, subjects: [], roleRef: {kind: ClusterRole, name: '" HOST_INGRESS "'}}");
    struct json *owner = json_element(json_at(o, "metadata.ownerReferences"), 0);
    char *name = mem_printf("%.*s:older-releases", SLICE_ARGS(json_string_at(binding, "metadata.name")));
    json_set_str(d, json_get(o, "metadata"), "name", name);
    json_set_string(d, owner, "name", json_string_at(binding, "metadata.name"));
    json_set_string(d, owner, "uid", json_string_at(binding, "metadata.uid"));
    mem_free(name);
    return o;
}

static int follow_ingress(struct api *a, struct json_doc *d, struct json *binding, const struct json *older,
                          struct err *reterr)
{
    struct json *rollback = rollback_binding(d, binding), *subjects = json_new_array(d), *hosts = json_new_object(d);
    for (struct json_iterator i = json_iterate(json_get(binding, "subjects")); json_next(&i);)
        if (host_of(i.value).size > 0)
            json_set_bool(d, hosts, host_of(i.value).data, true);
        else
            json_append(subjects, json_copy(d, i.value));
    for (struct json_iterator i = json_iterate(hosts); json_next(&i);) {
        add_user(d, subjects, INGRESS_USER, i.key);
        if (json_get(older, i.key.data) != NULL)
            add_user(d, subjects, NODE_USER, i.key);
        add_user(d, json_get(rollback, "subjects"), NODE_USER, i.key);
    }
    int rv = json_size(hosts) == 0 ? 0 : keep_subjects(a, BINDINGS, rollback, reterr);
    if (rv != 0 || has_subjects(binding, subjects))
        return rv;
    char *path = api_object_path(BINDINGS, binding);
    json_set(d, binding, "subjects", subjects);
    const int status = api_send(a, "PUT", path, binding, reterr);
    mem_free(path);
    /* A conflict: another master or an administrator has changed it. The next run sees that version. */
    return status == 404 || status == 409 ? 0 : api_result(status, reterr);
}

static int follow_ingresses(struct api *a, struct json_doc *d, const struct json *older, struct err *reterr)
{
    struct json *list;
    const int status = api_request(a, "GET", BINDINGS, NULL, d, &list, reterr);
    int rv = api_result(status, reterr);
    for (struct json_iterator i = json_iterate(json_get(list, "items")); status == 200 && json_next(&i);)
        if (slice_is(json_string_at(i.value, "roleRef.name"), HOST_INGRESS) &&
            json_get(json_at(i.value, "metadata.annotations"), HOST_OLDER_RELEASES_ANNOTATION) == NULL) {
            const int one = follow_ingress(a, d, i.value, older, rv == 0 ? reterr : &(struct err){0});
            rv = rv == 0 ? one : rv;
        }
    return rv;
}

/* --- entry points --- */

static int follow(struct api *a, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    struct json *older = json_new_object(d);
    char *path = kube_path("/api/v1/nodes?limit=200&labelSelector=%s", "!" IDENTITIES_LABEL);
    int rv = api_each(a, path, add_older_node, &(struct older_nodes){d, older}, reterr);
    mem_free(path);
    if (rv == 0)
        rv = follow_netproxies(a, d, older, reterr);
    if (rv == 0)
        rv = follow_ingresses(a, d, older, reterr);
    json_doc_free(d);
    return rv;
}

int permissions_publish(struct api *a, const struct cluster *c, struct err *reterr)
{
    struct json_doc *d = json_doc_new();
    int rv = reserved_publish(a, c, reterr);
    if (rv == 0)
        rv = cluster_settings_network_publish(a, c, reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(objects); i++)
        rv = api_ensure(a, objects[i].path, object_of(d, objects[i].object), reterr);
    if (rv == 0)
        rv = network_parts_publish(a, c, reterr);
    if (rv == 0)
        rv = kubeadm_publish(a, c, reterr);
    if (rv == 0)
        rv = follow(a, reterr);
    if (rv == 0) /* last, because older nodes need their new bindings first */
        rv = api_ensure(a, BINDINGS, object_of(d, forward_binding), reterr);
    json_doc_free(d);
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
    struct json_doc *d = json_doc_new();
    int rv = try_object(a, BINDINGS, object_of(d, forward_binding), reterr);
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(objects); i++)
        rv = try_object(a, objects[i].path, object_of(d, objects[i].object), reterr);
    json_doc_free(d);
    return rv;
}

int64_t permissions_due_s(const struct cluster *c) { return cluster_has_master(c) ? time(NULL) : 0; }

static int run(const struct cluster *c, bool all, struct err *reterr)
{
    struct api *a = cluster_admin(c, reterr);
    const int rv = a == NULL ? ERR_TLS : all ? permissions_publish(a, c, reterr) : follow(a, reterr);
    api_close(a);
    return rv;
}

int permissions_publish_run(const struct cluster *c, struct err *reterr) { return run(c, true, reterr); }

int permissions_follow_run(const struct cluster *c, struct err *reterr)
{
    const int rv = run(c, false, reterr);
    return rv == ERR_CONNECT ? TASK_PENDING : rv; /* a stopped apiserver must not lengthen the pause */
}
