/* The table of admission plugins, in Kubernetes' order. The mutating steps run first, then the validating ones. */
#include "common/base.h"

#include "apiserver/verbs/admission/admission.h"
#include "apiserver/verbs/admission/admission_nginx.h"
#include "apiserver/verbs/admission/admission_policy.h"
#include "common/mem.h"

#include <stdio.h>

static const struct admission_plugin plugins[] = {
    {"NamespaceLifecycle", false, NULL, NULL}, /* a condition of every write (write_commit.c) */
    {"LimitPodHardAntiAffinityTopology", true, NULL, admission_topology},
    {"LimitRanger", false, admission_limits_change, admission_limits_validate},
    {"ServiceAccount", false, admission_service_account, admission_account_validate},
    {"NodeRestriction", false, NULL, NULL}, /* depends on the user: write/node_restriction.c */
    {"TaintNodesByCondition", false, admission_taint, NULL},
    {"AlwaysPullImages", true, admission_pull_change, admission_pull_validate},
    {"PodSecurity", false, NULL, admission_security},
    {"Priority", false, admission_priority_change, admission_priority_validate},
    {"DefaultTolerationSeconds", false, admission_tolerations, NULL},
    {"DefaultStorageClass", false, admission_storage_class, NULL},
    {"StorageObjectInUseProtection", false, admission_protection, NULL},
    {"PersistentVolumeClaimResize", false, NULL, admission_resize},
    {"RuntimeClass", false, admission_runtime_change, admission_runtime_validate},
    {"CertificateApproval", false, NULL, NULL}, /* depends on the user: write/signers.c */
    {"CertificateSigning", false, NULL, NULL},
    {"ClusterTrustBundleAttest", false, NULL, NULL},
    {"CertificateSubjectRestriction", false, NULL, admission_certificate},
    {"DefaultIngressClass", false, admission_ingress_class, NULL},
    {"OwnerReferencesPermissionEnforcement", true, NULL, NULL}, /* depends on the user: write/owners.c */
    {"DenyServiceExternalIPs", true, NULL, admission_external_ips},
    {"PodTopologyLabels", false, admission_topology_labels, NULL},
    {"NodeDeclaredFeatureValidator", false, NULL, admission_node_features},
    {"PodResizeValidator", false, NULL, admission_node_capacity},
    /* These are stages of a write, or conditions of its transaction: */
    {"MutatingAdmissionPolicy", false, NULL, NULL},
    {"MutatingAdmissionWebhook", false, NULL, NULL},
    {"ValidatingAdmissionPolicy", false, NULL, admission_expressions},
    {"ValidatingAdmissionWebhook", false, NULL, NULL},
    {"ResourceQuota", false, NULL, NULL},
};
_Static_assert(ARRAY_LEN(plugins) <= 64, "one bit each");

static uint64_t usual(void)
{
    uint64_t all = 0;
    for (size_t i = 0; i < ARRAY_LEN(plugins); i++)
        all |= (uint64_t)!plugins[i].off << i;
    return all;
}

static uint64_t running(const struct admission *a) { return a->v->view == NULL ? usual() : a->v->view->plugins; }

int admission_change(const struct admission *a, struct failure *f)
{
    uint64_t on = running(a);
    int code = 0;
    for (size_t i = 0; i < ARRAY_LEN(plugins) && code == 0; i++)
        if (plugins[i].change != NULL && (on >> i & 1) != 0)
            code = plugins[i].change(a, f);
    return code;
}

int admission_validate(const struct admission *a, struct failure *f)
{
    uint64_t on = running(a);
    int code = admission_reserved_name(a, f);
    if (code == 0)
        code = admission_nginx_guards(a, f);
    for (size_t i = 0; i < ARRAY_LEN(plugins) && code == 0; i++)
        if (plugins[i].validate != NULL && (on >> i & 1) != 0)
            code = plugins[i].validate(a, f);
    return code;
}

int admission_forbid(const struct admission *a, struct failure *f, const char *format, ...)
{
    va_list args;
    struct slice name = json_string_at(a->object, "metadata.name");
    if (name.size == 0) /* it is generated after the plugins that change objects */
        name = json_string_at(a->object, "metadata.generateName");
    va_start(args, format);
    int code = failure_vforbidden(f, a->v->kind, name, format, args);
    va_end(args);
    return code;
}

/* --- flags --- */

static size_t find(struct slice name)
{
    size_t i = 0;
    while (i < ARRAY_LEN(plugins) && !slice_is(name, plugins[i].name))
        i++;
    return i;
}

static int parse(const char *flag, const char *names, uint64_t *ret, struct err *reterr)
{
    struct slice rest = slice_str(names == NULL ? "" : names);
    *ret = 0;
    while (rest.size > 0) {
        struct slice name = slice_cut(&rest, ',');
        size_t i = find(name);
        if (i == ARRAY_LEN(plugins))
            return err_set(reterr, ERR_BAD_REQUEST, "--%s plugin \"%.*s\" is unknown", flag, SLICE_ARGS(name));
        *ret |= (uint64_t)1 << i;
    }
    return 0;
}

int admission_plugins_parse(const char *enabled, const char *disabled, uint64_t *ret, struct err *reterr)
{
    uint64_t on, off;
    int code = parse("enable-admission-plugins", enabled, &on, reterr);
    if (code == 0)
        code = parse("disable-admission-plugins", disabled, &off, reterr);
    if (code != 0)
        return code;
    for (size_t i = 0; i < ARRAY_LEN(plugins); i++)
        if ((on & off) >> i & 1)
            return err_set(reterr, ERR_BAD_REQUEST,
                           "%s in enable-admission-plugins and disable-admission-plugins overlapped", plugins[i].name);
    *ret = (usual() | on) & ~off;
    return 0;
}

bool admission_plugin_runs(uint64_t running_ones, const char *name)
{
    size_t i = find(slice_str(name));
    ASSERT(i < ARRAY_LEN(plugins));
    return (running_ones >> i & 1) != 0;
}

void remark(const struct remarks *r, const char *key, struct slice text)
{
    if (r->all != NULL)
        json_set_string(r->doc, r->all, key, text);
}
