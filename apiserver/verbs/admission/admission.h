/* Kubernetes' admission plugins, which the verbs call. admission.c has one row for each, in the order in which they
 * run. Pure: they read other objects through a view. */
#ifndef APISERVER_ADMISSION_H
#define APISERVER_ADMISSION_H

#include "apiserver/verbs/admission/facts.h"

/* The cluster as plugins see it: the replica's caches, or a test's objects. Trees and lists live as long as the
 * write. Other requests may share them, so they must not be changed. */
struct admission_view {
    uint64_t plugins;                              /* the enabled ones, from admission_plugins_parse */
    const struct security_settings *security;      /* configures PodSecurity; NULL: the defaults */
    const struct default_tolerations *tolerations; /* NULL: the defaults */
    const struct json *(*get)(const struct admission_view *view, const struct kind *k, struct slice namespace,
                              struct slice name);
    /* The objects of a namespace (empty: all) whose JSON contains `having` (NULL: any), and perhaps others. */
    size_t (*list)(const struct admission_view *view, const struct kind *k, struct slice namespace, const char *having,
                   const struct json *const **ret);
    /* How many of a list's first policies, bindings or webhook configurations come from static manifests. `get` does
     * not find them. The function may be NULL. */
    size_t (*static_count)(const struct admission_view *view, const struct kind *k);
    /* A label of the namespace; data NULL: it has none. */
    struct slice (*label)(const struct admission_view *view, struct slice namespace, const char *key);
    /* A label of a node, without parsing the node; data NULL: it has none. The function may be NULL. */
    struct slice (*node_label)(const struct admission_view *view, struct slice node, const char *key);
    /* Finds a custom kind, or a built-in one in another version, and makes `get` and `list` work for it. NULL: it is not
     * served, or its objects are not loaded. The function may be NULL. */
    const struct kind *(*open)(const struct admission_view *view, struct slice group, struct slice version,
                               struct slice kind);
    /* See admission_uses. The function may be NULL. */
    void (*uses)(const struct admission_view *view, const struct kind *k, const struct json *object);
    void *impl;
};

/* A policy, binding, webhook configuration, PriorityClass or RuntimeClass of the view has an effect on the write, which
 * is therefore admitted again if that object is deleted first. `object` may be NULL. */
static inline void admission_uses(const struct admission_view *view, const struct kind *k, const struct json *object)
{
    if (object != NULL && view->uses != NULL)
        view->uses(view, k, object);
}

static inline size_t admission_static_count(const struct admission_view *view, const struct kind *k)
{
    return view->static_count == NULL ? 0 : view->static_count(view, k);
}

/* One object that is being written. */
struct admission {
    const struct verb_facts *v;
    struct json_doc *d;
    struct json *object;
    const struct json *old; /* NULL: it is new */
};

struct admission_plugin {
    const char *name; /* as in Kubernetes' flags */
    bool off;         /* disabled by default */
    /* Both may be NULL if write/ or the kinds' validation implements the plugin. */
    int (*change)(const struct admission *a, struct failure *f);
    int (*validate)(const struct admission *a, struct failure *f);
};

/* The first runs before validation, the second after it. */
int admission_change(const struct admission *a, struct failure *f);
int admission_validate(const struct admission *a, struct failure *f);
/* 403 `pods "x" is forbidden: …` */
int admission_forbid(const struct admission *a, struct failure *f, const char *format, ...) PRINTF_ARGS(3, 4);

/* Parses the comma-separated plugins to enable and to disable; each may be NULL. ERR_BAD_REQUEST. */
int admission_plugins_parse(const char *enabled, const char *disabled, uint64_t *ret, struct err *reterr);
bool admission_plugin_runs(uint64_t plugins, const char *name);

/* --- plugins, and what others ask of them --- */

/* ServiceAccount: a new pod must use an existing ServiceAccount. It gets the projected token volume
 * kube-api-access-XXXXX, unless the pod or the ServiceAccount opts out. ERR_FORBIDDEN if the ServiceAccount is
 * missing; the caller has already waited for `default`. An apiserver that issues no tokens requires only a
 * ServiceAccount that the pod names. */
int admission_service_account(const struct admission *a, struct failure *f);
/* Repeats its checks after webhooks and policies have changed the pod, and applies them to ephemeral containers. */
int admission_account_validate(const struct admission *a, struct failure *f);
/* If `account` (may be NULL) enforces its mountable Secrets: checks a new pod, or an old one's ephemeral containers. */
int admission_mountable_secrets(const struct admission *a, const struct json *account, struct failure *f);
/* The ServiceAccount of a new pod; "default" if it names none. */
struct slice admission_account_name(const struct json *pod);

/* DefaultTolerationSeconds: by default, a new pod tolerates a not-ready or unreachable node for five minutes. */
int admission_tolerations(const struct admission *a, struct failure *f);

/* TaintNodesByCondition: a new node gets the not-ready taint, which the controllers remove. */
int admission_taint(const struct admission *a, struct failure *f);

/* DefaultStorageClass, DefaultIngressClass: a new PVC or Ingress without a class gets the default one of v->classes. */
int admission_storage_class(const struct admission *a, struct failure *f);
int admission_ingress_class(const struct admission *a, struct failure *f);
/* The kind of the classes that objects of kind `k` may name; NULL: they name none. */
const struct kind *admission_class_kind(const struct kind *k);
/* The class that a new object of kind `k` gets if it names none: the newest default one. NULL: there is none. */
const struct json *admission_default_class(const struct kind *k, const struct json *const *classes, size_t count);

/* StorageObjectInUseProtection: a new PVC, PV or VolumeAttributesClass gets the finalizer that keeps it while it is in
 * use. */
int admission_protection(const struct admission *a, struct failure *f);

/* PersistentVolumeClaimResize: a PVC may grow only if its class, one of v->classes, allows that. */
int admission_resize(const struct admission *a, struct failure *f);

/* CertificateSubjectRestriction: rejects a CSR for a client certificate of the group system:masters, whose
 * permissions are unlimited and cannot be revoked. */
int admission_certificate(const struct admission *a, struct failure *f);

/* LimitRanger: containers get default requests and limits from the namespace's LimitRanges. Containers, pods and
 * PVCs must stay within their ranges. */
int admission_limits_change(const struct admission *a, struct failure *f);
int admission_limits_validate(const struct admission *a, struct failure *f);

/* Priority: a pod gets the value of its PriorityClass or of the default one. Only one class may be the default. */
int admission_priority_change(const struct admission *a, struct failure *f);
int admission_priority_validate(const struct admission *a, struct failure *f);

/* RuntimeClass: a pod gets the overhead and scheduling constraints of its class. */
int admission_runtime_change(const struct admission *a, struct failure *f);
int admission_runtime_validate(const struct admission *a, struct failure *f);

/* PodTopologyLabels: a Binding, and a pod that is created on a node, get the node's zone and region as labels. */
int admission_topology_labels(const struct admission *a, struct failure *f);
void admission_binding(const struct verb_facts *v, struct json_doc *d, struct json *binding);

/* NodeDeclaredFeatureValidator, PodResizeValidator: a resize must be one that the pod's node can apply. */
int admission_node_features(const struct admission *a, struct failure *f);
int admission_node_capacity(const struct admission *a, struct failure *f);

/* Not a plugin, but a rule that reads the namespace: administrative access to devices needs a label there. */
void admission_admin_access(const struct verb_facts *v, struct check *c, const struct json *o, const struct json *old);

/* PodSecurity: the levels that the labels of a namespace demand. */
int admission_security(const struct admission *a, struct failure *f);

/* Rejects invalid expressions when a policy or webhook is written, instead of when they are evaluated. */
int admission_expressions(const struct admission *a, struct failure *f);

/* AlwaysPullImages, DenyServiceExternalIPs, LimitPodHardAntiAffinityTopology: disabled by default. */
int admission_pull_change(const struct admission *a, struct failure *f);
int admission_pull_validate(const struct admission *a, struct failure *f);
int admission_external_ips(const struct admission *a, struct failure *f);
int admission_topology(const struct admission *a, struct failure *f);

#endif
