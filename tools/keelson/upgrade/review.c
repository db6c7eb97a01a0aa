/* Finds the objects that an upgrade affects in a cluster whose API servers of 1.2.0 are lenient; see review.h. They are
 * lenient if an earlier release has created the cluster, or if it was imported from Kubernetes 1.32. */
#include "common/base.h"
#include "tools/keelson/upgrade/review.h"

#include <stdio.h>
#include <stdlib.h>

#include "apiserver/kinds/internal_keys.h"
#include "common/ip.h"
#include "common/kube/fields.h"
#include "common/map.h"
#include "common/mem.h"
#include "tools/keelson/settings/settings.h"
#include "tools/keelson/state/files.h"
#include "tools/keelson/store/members.h"

#define RBAC "/apis/rbac.authorization.k8s.io/v1/"
#define ADMISSION "/apis/admissionregistration.k8s.io/v1/"
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define ENFORCE "pod-security.kubernetes.io/enforce"
#define PLAINTEXT_METRIC "\napiserver_storage_transformation_operations_total{resource=\""

struct review {
    struct api *api;
    struct map enforcing; /* the set of namespaces whose Pod Security refuses the host of a probe */
    struct map readers;   /* the set of roles, as NAMESPACE/NAME, that allow `get` on a stream of a pod */
    const struct collection *visited;
    struct buf *out;
};

static const char *const streams[] = {"exec", "attach", "portforward"};

static void affect(struct review *r, const char *kind, const struct json *o, const char *why)
{
    const struct slice namespace = json_string_at(o, "metadata.namespace");
    buf_printf(r->out, "%s %.*s%s%.*s: %s\n", kind, SLICE_ARGS(namespace), namespace.size > 0 ? "/" : "",
               SLICE_ARGS(json_string_at(o, "metadata.name")), why);
}

static bool is_ambiguous(struct slice text)
{
    struct ip address;
    struct ip_range network;
    text = slice_trim(text);
    return ip_read_any(slice_of(text.data, slice_find(text, '/')), &address) &&
           (ip_is_mapped(&address) || (ip_network_read(text, &network) && ip_order(&address, &network.first) != 0));
}

static bool is_ambiguous_address(struct slice name, const struct json *v)
{
    return is_ambiguous(json_string(v)) &&
           list_has("ip cidr except addresses externalIPs nameservers podCIDRs loadBalancerSourceRanges", name);
}

static bool is_remote_action(struct slice name, const struct json *v)
{
    return (slice_is(name, "httpGet") || slice_is(name, "tcpSocket")) && json_string_at(v, "host").size > 0;
}

/* An element of a list has the name of the list. The parser limits the depth. */
static const struct json *search(struct slice name, const struct json *v, bool (*is)(struct slice, const struct json *))
{
    const struct json *found = is(name, v) ? v : NULL;
    for (struct json_iterator i = json_iterate(v); found == NULL && json_next(&i);)
        found = search(json_type(v) == JSON_ARRAY ? name : i.key, i.value, is);
    return found;
}

static void see_object(struct review *r, const char *kind, const struct json *o)
{
    const struct json *address = search(SLICE(""), o, is_ambiguous_address);
    if (address != NULL) {
        SCOPED_TEXT char *why = mem_printf("the address %.*s is ambiguous, so the object could not be created again",
                                           SLICE_ARGS(json_string(address)));
        affect(r, kind, o, why);
    }
    if (map_get(&r->enforcing, json_string_at(o, "metadata.namespace")) != NULL &&
        search(SLICE(""), json_get(o, "spec"), is_remote_action) != NULL)
        affect(r, kind, o, "Pod Security would refuse its pods, because a probe or hook names a host");
}

static void see_owner(struct review *r, const char *kind, const struct json *o)
{
    if (json_at(o, "metadata.ownerReferences") == NULL)
        see_object(r, kind, o);
}

static void see_namespace(struct review *r, UNUSED const char *kind, const struct json *o)
{
    const struct json *labels = json_at(o, "metadata.labels");
    const struct slice level = json_string(json_get(labels, ENFORCE));
    SCOPED_TEXT char *version = mem_slice_dup(json_string(json_get(labels, ENFORCE "-version")));
    if (level.size > 0 && !slice_is(level, "privileged") &&
        (strncmp(version, "v1.", 3) != 0 || strtol(version + 3, NULL, 10) >= 34))
        (void)map_put(&r->enforcing, json_string_at(o, "metadata.name"), r); /* names are unique */
}

static bool lists(const struct json *rule, const char *field, const char *names)
{
    for (struct json_iterator i = json_iterate(json_get(rule, field)); json_next(&i);)
        if (slice_is(json_string(i.value), "*") || list_has(names, json_string(i.value)))
            return true;
    return false;
}

static char *role_key(struct slice namespace, struct slice name)
{
    return mem_printf("%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
}

static void see_role(struct review *r, UNUSED const char *kind, const struct json *o)
{
    SCOPED_TEXT char *key = role_key(json_string_at(o, "metadata.namespace"), json_string_at(o, "metadata.name"));
    for (struct json_iterator i = json_iterate(json_get(o, "rules")); json_next(&i);)
        if ((json_has(json_get(i.value, "apiGroups"), "") || lists(i.value, "apiGroups", "*")) &&
            lists(i.value, "verbs", "get") &&
            lists(i.value, "resources", "pods/exec pods/attach pods/portforward */exec */attach */portforward"))
            (void)map_put(&r->readers, slice_str(key), r); /* once is enough */
}

static bool may(struct review *r, const struct json *subject, struct slice namespace, const char *verb,
                const char *stream)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *body = json_new_object(d), *spec = json_ensure_object(d, body, "spec"), *response = NULL;
    struct json *attributes = json_ensure_object(d, spec, "resourceAttributes");
    const struct slice kind = json_string_at(subject, "kind"), name = json_string_at(subject, "name"),
                       home = json_string_at(subject, "namespace");
    SCOPED_TEXT char *account =
        mem_printf("system:serviceaccount:%.*s:%.*s", SLICE_ARGS(home.size > 0 ? home : namespace), SLICE_ARGS(name));
    struct err why;
    if (slice_is(kind, "Group"))
        json_append(json_ensure_array(d, spec, "groups"), json_new_string(d, name));
    else
        json_set_string(d, spec, "user", slice_is(kind, "User") ? name : slice_str(account));
    json_set_string(d, attributes, "namespace", namespace);
    json_set_str(d, attributes, "verb", verb);
    json_set_str(d, attributes, "resource", "pods");
    json_set_str(d, attributes, "subresource", stream);
    if (api_request(r->api, "POST", "/apis/authorization.k8s.io/v1/subjectaccessreviews", body, d, &response, &why) !=
        201)
        buf_printf(r->out, "cannot check the rights of %.*s: %s\n", SLICE_ARGS(name), why.message);
    return json_bool_at(response, "status.allowed", false);
}

static void see_subject(struct review *r, const char *kind, const struct json *binding, const struct json *subject)
{
    const struct slice namespace = json_string_at(binding, "metadata.namespace");
    for (size_t i = 0; i < ARRAY_LEN(streams); i++) {
        if (may(r, subject, namespace, "create", streams[i]) || !may(r, subject, namespace, "get", streams[i]))
            continue;
        SCOPED_TEXT char *why = mem_printf("the %.*s %.*s would need the verb create on pods/%s",
                                           SLICE_ARGS(json_string_at(subject, "kind")),
                                           SLICE_ARGS(json_string_at(subject, "name")), streams[i]);
        affect(r, kind, binding, why);
        return;
    }
}

static void see_binding(struct review *r, const char *kind, const struct json *o)
{
    const bool local = slice_is(json_string_at(o, "roleRef.kind"), "Role");
    SCOPED_TEXT char *key =
        role_key(local ? json_string_at(o, "metadata.namespace") : SLICE(""), json_string_at(o, "roleRef.name"));
    if (map_get(&r->readers, slice_str(key)) != NULL &&
        json_get(json_at(o, "metadata.labels"), "kubernetes.io/bootstrapping") == NULL)
        for (struct json_iterator i = json_iterate(json_get(o, "subjects")); json_next(&i);)
            see_subject(r, kind, o, i.value);
}

static bool names_only_pod_bindings(struct slice name, const struct json *v)
{
    return slice_is(name, "resources") && json_has(v, "pods/binding") && !json_has(v, "bindings") && !json_has(v, "*");
}

static void see_admission(struct review *r, const char *kind, const struct json *o)
{
    if (search(SLICE(""), o, names_only_pod_bindings) != NULL)
        affect(r, kind, o, "its rule for pods/binding would also have to name the resource bindings");
}

static void see_policy(struct review *r, const char *kind, const struct json *o)
{
    bool matches = false;
    for (struct json_iterator i = json_iterate(json_at(o, "spec.matchConstraints.resourceRules")); json_next(&i);)
        matches |= lists(i.value, "apiGroups", "admissionregistration.k8s.io") &&
                   lists(i.value, "resources", "validatingwebhookconfigurations mutatingwebhookconfigurations */*");
    if (matches)
        affect(r, kind, o, "it could deny writes of webhook configurations, of which it now only warns");
    see_admission(r, kind, o);
}

/* Only a create validates the rules that are stored already. It then fails with 409. */
static void see_definition(struct review *r, const char *kind, const struct json *o)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *copy = json_copy(d, o), *response = NULL;
    SCOPED(buf_release) struct buf text = {0};
    struct err why;
    (void)json_remove(json_get(copy, "metadata"), "resourceVersion"); /* it is there */
    const int status = api_request(r->api, "POST", DEFINITIONS "?dryRun=All", copy, d, &response, &why);
    if (status == 422)
        json_print(response, &text);
    if (status < 0 || status >= 500)
        affect(r, kind, o, why.message);
    else if (text.size > 0 && strstr(text.data, "compilation failed") != NULL)
        affect(r, kind, o, "a validation rule does not compile, so it would refuse new values");
}

/* Later rows use what earlier ones have found. */
static const struct collection {
    const char *kind, *path;
    void (*see)(struct review *r, const char *kind, const struct json *object);
} collections[] = {
    {"Namespace", "/api/v1/namespaces", see_namespace},
    {"ClusterRole", RBAC "clusterroles", see_role},
    {"Role", RBAC "roles", see_role},
    {"ClusterRoleBinding", RBAC "clusterrolebindings", see_binding},
    {"RoleBinding", RBAC "rolebindings", see_binding},
    {"Deployment", "/apis/apps/v1/deployments", see_object},
    {"StatefulSet", "/apis/apps/v1/statefulsets", see_object},
    {"DaemonSet", "/apis/apps/v1/daemonsets", see_object},
    {"CronJob", "/apis/batch/v1/cronjobs", see_object},
    {"Job", "/apis/batch/v1/jobs", see_owner},
    {"ReplicaSet", "/apis/apps/v1/replicasets", see_owner},
    {"ReplicationController", "/api/v1/replicationcontrollers", see_object},
    {"Pod", "/api/v1/pods", see_owner},
    {"Node", "/api/v1/nodes", see_object},
    {"Service", "/api/v1/services", see_object},
    {"Endpoints", "/api/v1/endpoints", see_object},
    {"EndpointSlice", "/apis/discovery.k8s.io/v1/endpointslices", see_owner},
    {"NetworkPolicy", "/apis/networking.k8s.io/v1/networkpolicies", see_object},
    {"ValidatingAdmissionPolicy", ADMISSION "validatingadmissionpolicies", see_policy},
    {"ValidatingWebhookConfiguration", ADMISSION "validatingwebhookconfigurations", see_admission},
    {"MutatingWebhookConfiguration", ADMISSION "mutatingwebhookconfigurations", see_admission},
};

/* Other controllers create pods, whose `reference` a webhook can still fill in. */
static void see_creator(struct review *r, const char *kind, const struct json *o)
{
    const struct json *spec = json_at(o, strcmp(kind, "CronJob") == 0 ? "spec.jobTemplate.spec" : "spec");
    bool lacks = false;
    for (struct json_iterator i = json_iterate(json_at(spec, "template.spec.volumes")); json_next(&i);)
        lacks |= json_get(i.value, "image") != NULL && json_string_at(i.value, "image.reference").size == 0;
    if (lacks)
        affect(r, kind, o, "an image volume has no reference, so its next Job or ReplicaSet would be refused");
}

static int see_item(void *review, const struct json *item, UNUSED struct err *why)
{
    struct review *r = review;
    r->visited->see(r, r->visited->kind, item);
    return 0;
}

static void visit(struct review *r, const struct collection *c)
{
    SCOPED_TEXT char *path = mem_printf("%s?limit=500", c->path);
    struct err why;
    r->visited = c;
    if (api_each(r->api, path, see_item, r, &why) != 0)
        buf_printf(r->out, "cannot check the kind %s: %s\n", c->kind, why.message);
}

void review_objects(struct api *api, struct buf *out)
{
    struct review r = {.api = api, .out = out};
    for (size_t i = 0; i < ARRAY_LEN(collections); i++)
        visit(&r, &collections[i]);
    map_release(&r.enforcing);
    map_release(&r.readers);
}

/* --- plaintext --- */

static void see_value(void *out, const struct kv *kv)
{
    if (!slice_has_prefix(kv->value, SLICE("k8s:enc:")))
        buf_printf(out, "%.*s: it is stored unencrypted, and the upgrade would trust and encrypt it\n",
                   SLICE_ARGS(kv->key));
}

/* The API server counts the resources whose plaintext it has read without the provider identity. The count stays after a
 * rewrite, so the store decides. Only the keys of custom resources have the group. */
static int review_plaintext(const struct cluster *c, const char *metrics, struct buf *out, struct err *reterr)
{
    int rv = 0;
    for (const char *at = metrics; rv == 0 && (at = strstr(at, PLAINTEXT_METRIC)) != NULL;) {
        at += strlen(PLAINTEXT_METRIC);
        struct slice group = slice_of(at, strcspn(at, "\""));
        const struct slice plural = slice_cut(&group, '.');
        SCOPED_TEXT char *built_in = mem_printf("/registry/%.*s/", SLICE_ARGS(plural));
        rv = members_each(c, built_in, see_value, out, reterr);
        if (rv != 0 || group.size == 0)
            continue;
        SCOPED_TEXT char *custom = mem_printf("/registry/%.*s/%.*s/", SLICE_ARGS(group), SLICE_ARGS(plural));
        rv = members_each(c, custom, see_value, out, reterr);
    }
    return rv;
}

/* --- the cluster --- */

static int find_affected(const struct cluster *c, struct api *api, struct buf *out, struct err *reterr)
{
    static const struct collection definitions = {"CustomResourceDefinition", DEFINITIONS, see_definition};
    static const struct collection creators[] = {{"Deployment", "/apis/apps/v1/deployments", see_creator},
                                                 {"CronJob", "/apis/batch/v1/cronjobs", see_creator}};
    const struct kv_op read = {.kind = KV_OP_RANGE, .range.span.key = SLICE(RELEASE_KEY)};
    SCOPED(buf_release) struct buf text = {0}, metrics = {0};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *record = NULL;
    int rv = members_do(c, &read, &text, reterr);
    if (rv != 0)
        return rv;

    for (size_t i = 0; i < ARRAY_LEN(creators); i++) /* in every cluster */
        visit(&(struct review){.api = api, .out = out}, &creators[i]);

    (void)json_parse(d, buf_slice(&text), &record, NULL); /* without a record, an API server is lenient */
    const bool has_old_rules = json_int_at(record, "created", 0) == 0;
    const bool has_old_data =
        !json_bool_at(record, "strictData", false) && !list_has_flag(c->apiserver_arguments, "strict-data");
    if (!has_old_rules && !has_old_data)
        return 0;

    rv = api_result(api_text(api, "/metrics", &metrics, reterr), reterr);
    if (rv != 0)
        return rv;
    buf_append_char(&metrics, '\n');

    if (has_old_rules && strstr(metrics.data, "\napiserver_strict_rules 1\n") == NULL) /* the setting strictRules */
        review_objects(api, out);
    if (has_old_data && json_int_at(record, "imported", 0) != 0)
        visit(&(struct review){.api = api, .out = out}, &definitions);
    return has_old_data ? review_plaintext(c, metrics.data, out, reterr) : 0;
}

bool review_print_affected(const struct cluster *c, const struct config *chosen)
{
    SCOPED(buf_release) struct buf lines = {0};
    struct err why;
    struct api *api = cluster_admin(c, &why);
    if (api == NULL || find_affected(c, api, &lines, &why) != 0 || review_defaults(c, chosen, api, &lines, &why) != 0)
        buf_printf(&lines, "cannot check the cluster: %s\n", why.message);
    api_close(api);
    if (lines.size == 0)
        return false;

    (void)printf("after the upgrade, this cluster enforces the rules of a new one:\n");
    for (struct slice rest = buf_slice(&lines); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        (void)printf("  %.*s\n", SLICE_ARGS(line));
    }
    (void)fflush(stdout);
    return true;
}

int review_cluster(const struct cluster *c, bool is_forced, struct err *reterr)
{
    if (!review_print_affected(c, NULL) || is_forced)
        return 0;
    return err_set(reterr, ERR_CONFLICT,
                   "nothing was changed. Change these objects, or accept the result with --force: see "
                   "\"What the dry run finds\" in docs/upgrade.md");
}
