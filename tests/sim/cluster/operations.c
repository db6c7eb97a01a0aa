/* What users do. Each operation is one function and one row. The API server may refuse any request, so the invariants
 * rely only on what the store has committed. */
#include "common/base.h"

#include "tests/sim/cluster/users.h"

#include "tests/sim/cluster/applications.h"
#include "tests/sim/cluster/objects.h"

#define VOLUMES 8
#define ADMISSION "/apis/admissionregistration.k8s.io/v1"
#define DEFINITIONS "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
#define IN_OWN_NAMESPACES "'namespaceSelector':{'matchLabels':{'team':'own'}}"

static const char *core_path(const char *namespace, const char *rest)
{
    return TEXT("/api/v1/namespaces/%s/%s", namespace, rest);
}
static const char *path_of_pod(const struct record *pod)
{
    return core_path(pod->namespace, TEXT("pods/%s", pod->name));
}
const char *path_of_eviction(const struct record *pod) { return TEXT("%s/eviction", path_of_pod(pod)); }

static void create(struct user *u, const char *collection, const char *name, const char *members)
{
    user_request(u, "POST", collection, TEXT("{'metadata':{'name':'%s'},%s}", name, members));
}

static void create_or_patch(struct user *u, const char *collection, const char *name, const char *members)
{
    create(u, collection, name, members);
    user_request(u, "PATCH", TEXT("%s/%s", collection, name), TEXT("{%s}", members));
}

/* --- an application's data: a ConfigMap, a claim and a custom resource --- */

static const char *widgets_of(const struct application *a)
{
    return TEXT("/apis/example.com/v1/namespaces/%s/widgets", a->namespace);
}

static void set_owners(struct user *u, const struct application *a, const char *owners)
{
    const char *patch = TEXT("{'metadata':{'ownerReferences':%s}}", owners);
    user_request(u, "PATCH", TEXT("%s/%s", widgets_of(a), a->name), patch);
    user_request(u, "PATCH", core_path(a->namespace, TEXT("configmaps/%s", a->name)), patch);
    user_request(u, "PATCH", core_path(a->namespace, TEXT("persistentvolumeclaims/%s", a->name)), patch);
}

static const char *adopt_data(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    user_request(u, "GET", a.path, "");
    create(u, widgets_of(&a), a.name, "'apiVersion':'example.com/v1','kind':'Widget'");
    create(u, core_path(a.namespace, "configmaps"), a.name, "'data':{'a':'b'}");
    create(u, core_path(a.namespace, "persistentvolumeclaims"), a.name, "'spec':" CLAIM_SPEC);

    set_owners(u, &a,
               TEXT("[{'apiVersion':'%s','kind':'%s','name':'%s','uid':'$UID'}]", a.api_version, a.kind, a.name));
    return TEXT("makes %s the owner of its data", a.title);
}

static const char *release_data(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    set_owners(u, &a, "null");
    return TEXT("releases the data of %s", a.title);
}

static const char *delete_claim(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    user_request(u, "DELETE", core_path(a.namespace, TEXT("persistentvolumeclaims/%s", a.name)), "");
    return TEXT("deletes the claim %s/%s", a.namespace, a.name);
}

static const char *free_volumes(struct user *u, UNUSED const struct step *s)
{
    FOR_EACH(volume, "PersistentVolume")
    {
        if (!field_is(volume->json, "status.phase", "Released"))
            continue;
        user_request(
            u, "PATCH", TEXT("/api/v1/persistentvolumes/%s", volume->name),
            TEXT("{'metadata':{'resourceVersion':'%lld'},'spec':{'claimRef':null}}", (long long)volume->revision));
    }
    return "makes the released volumes available";
}

/* --- workloads --- */

static unsigned settings_kib_of(const struct step *s) { return ONE_OF(s->variant / 64, 1, 200, 800); }

static const char *settings_of(const struct step *s)
{
    return TEXT("'data':{'text':'%0*u'}", (int)settings_kib_of(s) * 1024, s->variant);
}

static const char *create_application(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    const unsigned replicas = a.replicas_max - s->variant % (a.replicas_max / 2 + 1);
    const char *description =
        a.replicas_max > 0 ? TEXT("creates %s with %u replicas", a.title, replicas) : TEXT("creates %s", a.title);

    user_request(u, "POST", "/api/v1/namespaces",
                 TEXT("{'metadata':{'name':'%s','labels':{'team':'own'}}}", a.namespace));
    if (strstr(a.pod_spec, "settings") != NULL && record_named("ConfigMap", a.namespace, SLICE("settings")) == NULL) {
        create(u, core_path(a.namespace, "configmaps"), "settings", settings_of(s));
        description = TEXT("%s, which mount %u KiB", description, settings_kib_of(s));
    }

    user_request(u, "POST", a.collection, application_manifest(&a, replicas));
    adopt_data(u, s);
    return description;
}

static const char *delete_application(struct user *u, const struct step *s)
{
    static const char *const policies[] = {"Background", "Background", "Foreground", "Orphan"};
    const struct application a = application_of(s);
    const char *policy = policies[s->variant % ARRAY_LEN(policies)];
    const bool keeps_data = s->variant % 3 != 0;

    if (keeps_data)
        release_data(u, s);
    user_request(u, "DELETE", a.path,
                 TEXT("{'apiVersion':'v1','kind':'DeleteOptions','propagationPolicy':'%s'}", policy));
    return TEXT("%sdeletes %s (%s)", keeps_data ? "releases its data, and " : "", a.title, policy);
}

static const char *scale(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    if (a.replicas_max == 0)
        return NULL;

    const unsigned replicas = s->variant % (a.replicas_max + 1);
    user_request(u, "PATCH", TEXT("%s/scale", a.path), TEXT("{'spec':{'replicas':%u}}", replicas));
    return TEXT("scales %s to %u", a.title, replicas);
}

/* With few templates, some rollouts are rollbacks. A Job's template is immutable, so its TTL changes instead. */
static const char *roll(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    if (strcmp(a.kind, "Job") == 0) {
        const char *ttl = s->variant % 2 == 0 ? "3" : "null";
        user_request(u, "PATCH", a.path, TEXT("{'spec':{'ttlSecondsAfterFinished':%s}}", ttl));
        return TEXT("sets the TTL of %s to %s", a.title, ttl);
    }

    user_request(u, "PATCH", a.path,
                 TEXT("{'spec':{'template':{'metadata':{'annotations':{'round':'%u'}}}}}", s->variant % 4));
    return TEXT("rolls %s to template %u", a.title, s->variant % 4);
}

static const char *annotate(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    user_request(u, "PATCH", a.path, TEXT("{'metadata':{'annotations':{'seen':'%u'}}}", s->variant));
    return TEXT("annotates %s", a.title);
}

static const char *change_settings(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    user_request(u, "PATCH", core_path(a.namespace, "configmaps/settings"), TEXT("{'data':{'edit':'%u'}}", s->variant));
    return TEXT("changes the ConfigMap %s/settings", a.namespace);
}

/* Several Services ask for the same address and port. */
static const char *expose(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    const char *address = s->variant % 3 == 0 ? "10.96.0.50" : "";
    const unsigned port = s->variant % 3 == 1 ? 30050 : 0;

    user_request(u, "DELETE", core_path(a.namespace, TEXT("services/%s", a.name)), "");
    create(u, core_path(a.namespace, "services"), a.name,
           TEXT("'spec':{'type':'LoadBalancer','clusterIP':'%s','selector':{'app':'%s'},'ports':[{'port':80,'nodePort':"
                "%u}]}",
                address, a.name, port));
    return TEXT("replaces the Service of %s", a.title);
}

/* --- pods and nodes --- */

static const struct record *a_pod(const struct step *s)
{
    const struct application a = application_of(s);
    const struct record *chosen = NULL;
    unsigned seen = 0;
    FOR_EACH(pod, "Pod")
    {
        if (strcmp(pod->namespace, a.namespace) == 0 && strstr(pod->name, a.name) == pod->name &&
            s->variant % ++seen == 0)
            chosen = pod;
    }
    return chosen;
}

static const char *delete_pod(struct user *u, const struct step *s)
{
    const struct record *pod = a_pod(s);
    if (pod == NULL)
        return NULL;

    user_request(u, "DELETE", path_of_pod(pod), "");
    return TEXT("deletes %s", pod->title);
}

/* Its controller then releases or adopts it. */
static const char *relabel_pod(struct user *u, const struct step *s)
{
    const struct record *pod = a_pod(s);
    if (pod == NULL)
        return NULL;

    const char *label = field_is(pod->json, "metadata.labels.app", "debug") ? application_of(s).name : "debug";
    user_request(u, "PATCH", path_of_pod(pod), TEXT("{'metadata':{'labels':{'app':'%s'}}}", label));
    return TEXT("labels %s with app=%s", pod->title, label);
}

static void cordon(struct user *u, const struct host *node, const char *value)
{
    user_request(u, "PATCH", TEXT("/api/v1/nodes/%s", node->name), TEXT("{'spec':{'unschedulable':%s}}", value));
}

static const char *drain(struct user *u, const struct step *s)
{
    const struct host *node = world_node(s->variant);
    cordon(u, node, "true");
    FOR_EACH(pod, "Pod")
    {
        if (field_is(pod->json, "spec.nodeName", node->name) && !record_is(record_controller(pod), "DaemonSet"))
            create(u, path_of_eviction(pod), pod->name, "'apiVersion':'policy/v1','kind':'Eviction'");
    }
    return TEXT("drains %s", node->name);
}

/* --- namespaces and CRDs --- */

static const char *delete_namespace(struct user *u, const struct step *s)
{
    const char *namespace = application_of(s).namespace;
    user_request(u, "DELETE", TEXT("/api/v1/namespaces/%s", namespace), "");
    return TEXT("deletes the namespace %s", namespace);
}

static const char *toggle_definition(struct user *u, UNUSED const struct step *s)
{
    if (record_named("CustomResourceDefinition", "", SLICE("widgets.example.com")) != NULL) {
        user_request(u, "DELETE", DEFINITIONS "/widgets.example.com", "");
        return "deletes the CRD";
    }

    create(u, DEFINITIONS, "widgets.example.com",
           "'spec':{'group':'example.com','scope':'Namespaced','names':{'plural':'widgets','kind':'Widget'},"
           "'versions':[{'name':'v1','served':true,'storage':true,'schema':{'openAPIV3Schema':{'type':'object'}}}]}");
    return "creates the CRD";
}

/* --- guards --- */

static const char *set_quota(struct user *u, const struct step *s)
{
    const char *namespace = application_of(s).namespace;
    const unsigned pods = ONE_OF(s->variant, 3, 8, 15, 40);
    create_or_patch(u, core_path(namespace, "resourcequotas"), "pods", TEXT("'spec':{'hard':{'pods':'%u'}}", pods));
    return TEXT("limits the namespace %s to %u pods", namespace, pods);
}

static const char *set_budget(struct user *u, const struct step *s)
{
    const struct application a = application_of(s);
    const unsigned pods = 1 + s->variant % (a.replicas_max * 3 / 4 + 1);
    create_or_patch(u, TEXT("/apis/policy/v1/namespaces/%s/poddisruptionbudgets", a.namespace), a.name,
                    TEXT("'spec':{'minAvailable':%u,'selector':{'matchLabels':{'app':'%s'}}}", pods, a.name));
    return TEXT("gives %s a budget of %u available pods", a.title, pods);
}

static void set_pod_security(struct user *u, const char *namespace, const char *level)
{
    user_request(u, "PATCH", TEXT("/api/v1/namespaces/%s", namespace),
                 TEXT("{'metadata':{'labels':{'pod-security.kubernetes.io/enforce':'%s'}}}", level));
}

/* No application meets this level. */
static const char *restrict_pods(struct user *u, const struct step *s)
{
    const char *namespace = application_of(s).namespace;
    set_pod_security(u, namespace, "restricted");
    return TEXT("enforces the restricted level in the namespace %s", namespace);
}

static const char *lift_guards(struct user *u, UNUSED const struct step *s)
{
    FOR_EACH(quota, "ResourceQuota")
    {
        user_request(u, "DELETE", core_path(quota->namespace, "resourcequotas/pods"), "");
    }
    set_pod_security(u, "a", "privileged");
    set_pod_security(u, "b", "privileged");
    for (size_t i = 0; i < world.shape->nodes; i++)
        cordon(u, world_node(i), "null");
    return "lifts all quotas, Pod Security levels and cordons";
}

static const char *set_webhook(struct user *u, const char *type, const char *policy, unsigned choice)
{
    static const char *const groups[] = {"'pods'", "'pods/status','pods/binding','events'", "'nodes','nodes/status'",
                                         "'replicasets','persistentvolumeclaims'"};
    const char *resources = "'services'";
    for (size_t i = 0; i < ARRAY_LEN(groups); i++)
        if ((choice >> 2 * i & 3) != 0)
            resources = TEXT("%s,%s", resources, groups[i]);

    create_or_patch(u, TEXT(ADMISSION "/%swebhookconfigurations", type), "own",
                    TEXT("'webhooks':[{'name':'own.example.com','clientConfig':{'url':'https://hook.invalid/%s'},"
                         "'failurePolicy':'%s','sideEffects':'None','admissionReviewVersions':['v1']," IN_OWN_NAMESPACES
                         ",'rules':[{'operations':['*'],'apiGroups':['*'],'apiVersions':['*'],'resources':[%s]}]}]",
                         policy, policy, resources));
    return TEXT("%s for %s", policy, resources);
}

static const char *set_webhooks(struct user *u, const struct step *s)
{
    const bool is_swapped = s->variant % 3 == 0;
    const char *optional = set_webhook(u, is_swapped ? "validating" : "mutating", "Ignore", s->variant);
    const char *required = set_webhook(u, is_swapped ? "mutating" : "validating", "Fail", s->variant >> 8);
    return TEXT("sets the webhooks: %s; %s", optional, required);
}

static const char *delete_webhook(struct user *u, const struct step *s)
{
    const char *type = s->variant % 2 == 0 ? "mutating" : "validating";
    user_request(u, "DELETE", TEXT(ADMISSION "/%swebhookconfigurations/own", type), "");
    return TEXT("deletes the %s webhook", type);
}

static const char *set_up(struct user *u, UNUSED const struct step *s)
{
    create(u, "/apis/scheduling.k8s.io/v1/priorityclasses", "idle", "'value':-10");
    for (unsigned i = 0; i < VOLUMES; i++)
        create(u, "/api/v1/persistentvolumes", TEXT("v%u", i),
               "'spec':{'storageClassName':'manual','accessModes':['ReadWriteOnce'],'capacity':{'storage':'1Gi'},"
               "'hostPath':{'path':'/v'}}");
    return "creates a PriorityClass and volumes";
}

const struct operation operations[] = {
    {create_application, 4, false},
    {delete_application, 6, false},
    {scale, 4, false},
    {roll, 6, false},
    {annotate, 1, false},
    {change_settings, 1, false},
    {expose, 2, true},
    {adopt_data, 2, false},
    {release_data, 4, false},
    {delete_claim, 1, false},
    {free_volumes, 1, false},
    {delete_pod, 2, false},
    {relabel_pod, 2, false},
    {drain, 3, false},
    {delete_namespace, 1, false},
    {toggle_definition, 1, true},
    {set_quota, 1, false},
    {set_budget, 2, true},
    {restrict_pods, 1, false},
    {lift_guards, 2, false},
    {set_webhooks, 1, false},
    {delete_webhook, 1, false},
};
const size_t operation_count = ARRAY_LEN(operations);

const struct operation operation_set_up = {.prepare = set_up};
const struct operation operation_set_webhooks = {.prepare = set_webhooks};
const struct operation operation_lift_guards = {.prepare = lift_guards};
