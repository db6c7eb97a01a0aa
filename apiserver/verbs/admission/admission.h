/* What is changed and refused beyond the rules of a kind: Kubernetes' admission plugins, one row each in the order in
 * which they run (admission.c). Pure: what they look at beside the object comes through a view. */
#ifndef APISERVER_ADMISSION_H
#define APISERVER_ADMISSION_H

#include "apiserver/verbs/admission/facts.h"

/* The cluster as plugins see it: the replica's caches, or a test's objects. Trees and lists live as long as the
 * request. */
struct admission_view {
    uint64_t plugins; /* those that run, by admission_plugins_parse */
    const struct json *(*get)(const struct admission_view *view, const struct kind *k, struct slice namespace,
                              struct slice name);
    /* All of a namespace (empty: everywhere) whose text has `having`; NULL: whatever it has. */
    size_t (*list)(const struct admission_view *view, const struct kind *k, struct slice namespace, const char *having,
                   const struct json *const **ret);
    /* A label of the namespace; data NULL: it has none. */
    struct slice (*label)(const struct admission_view *view, struct slice namespace, const char *key);
    void *impl;
};

/* One object on its way into the store. */
struct admission {
    const struct verb_facts *v;
    struct json_doc *d;
    struct json *object;
    const struct json *old; /* NULL: it is new */
};

struct admission_plugin {
    const char *name; /* as Kubernetes' flags have it */
    bool off;         /* unless it is asked for */
    /* Both may be NULL: the work is done where it belongs (write/), or by the rules of the kinds. */
    int (*change)(const struct admission *a, struct failure *f);
    int (*judge)(const struct admission *a, struct failure *f);
};

/* Before the object is validated, and after. */
int admission_change(const struct admission *a, struct failure *f);
int admission_judge(const struct admission *a, struct failure *f);
/* 403 `pods "x" is forbidden: …` */
int admission_forbid(const struct admission *a, struct failure *f, const char *format, ...) PRINTF_ARGS(3, 4);

/* Plugins by name, separated by commas, beyond the usual ones and without some; NULL: none. ERR_BAD_REQUEST. */
int admission_plugins_parse(const char *enabled, const char *disabled, uint64_t *ret, struct err *reterr);
bool admission_plugin_runs(uint64_t plugins, const char *name);

/* --- plugins, and what others ask of them --- */

/* ServiceAccount: a new pod runs as an account that exists, and gets its token mounted (the projected volume
 * kube-api-access-XXXXX) unless it or the account says otherwise. ERR_FORBIDDEN when the account is missing; whoever
 * asks has waited for `default`. An apiserver that makes no tokens asks for no account but one that a pod names. */
int admission_service_account(const struct admission *a, struct failure *f);
/* The account a pod to be made asks for; "default" when it names none. */
struct slice admission_account_name(const struct json *pod);

/* DefaultTolerationSeconds: a new pod that does not say how long it stays on a node that is not ready or not reachable
 * stays for five minutes. */
int admission_tolerations(const struct admission *a, struct failure *f);

/* TaintNodesByCondition: a new node begins with the taint not-ready, which the controllers take away. */
int admission_taint(const struct admission *a, struct failure *f);

/* DefaultStorageClass, DefaultIngressClass: a new claim or ingress that names no class gets the default one of
 * v->classes. */
int admission_storage_class(const struct admission *a, struct failure *f);
int admission_ingress_class(const struct admission *a, struct failure *f);
/* The kind of the classes that objects of kind `k` may name; NULL: they name none. */
const struct kind *admission_class_kind(const struct kind *k);

/* StorageObjectInUseProtection: a new claim or volume has the finalizer by which it stays as long as it is in use. */
int admission_protection(const struct admission *a, struct failure *f);

/* PersistentVolumeClaimResize: a claim grows only if its class, one of v->classes, allows that. */
int admission_resize(const struct admission *a, struct failure *f);

/* CertificateSubjectRestriction: nobody asks for a client certificate of the group system:masters, whose members may
 * everything and from whom nothing can be taken. */
int admission_certificate(const struct admission *a, struct failure *f);

/* LimitRanger: containers get the requests and limits that the namespace's LimitRanges give them, and keep to their
 * bounds; so do pods and claims. */
int admission_limits_change(const struct admission *a, struct failure *f);
int admission_limits_judge(const struct admission *a, struct failure *f);

/* Priority: the number behind a pod's class, or behind the default one; there is one default. */
int admission_priority_change(const struct admission *a, struct failure *f);
int admission_priority_judge(const struct admission *a, struct failure *f);

/* RuntimeClass: its overhead and where its pods run become the pod's. */
int admission_runtime_change(const struct admission *a, struct failure *f);
int admission_runtime_judge(const struct admission *a, struct failure *f);

/* PodSecurity: the levels that the labels of a namespace demand. */
int admission_security(const struct admission *a, struct failure *f);

/* Expressions of policies and webhooks are refused when they are written, not when they are to judge. */
int admission_expressions(const struct admission *a, struct failure *f);

/* AlwaysPullImages, DenyServiceExternalIPs, LimitPodHardAntiAffinityTopology: off unless asked for. */
int admission_pull_change(const struct admission *a, struct failure *f);
int admission_pull_judge(const struct admission *a, struct failure *f);
int admission_external_ips(const struct admission *a, struct failure *f);
int admission_topology(const struct admission *a, struct failure *f);

#endif
