/* The table of kinds that have warnings, and the warnings that are not about pods and volumes. */
#include "common/base.h"

#include "apiserver/kinds/shared/types.h"
#include "apiserver/verbs/admission/object_warnings.h"
#include "apiserver/custom/custom.h"
#include "apiserver/fields/lookup.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/shared/shared.h"
#include "apiserver/verbs/admission/pod_warnings.h"
#include "common/crypto/pki.h"
#include "common/encoding/base64.h"
#include "common/ip.h"
#include "common/kube/ingress_annotations.h"
#include "common/kube/names.h"
#include "common/kube/quantity.h"
#include "common/mem.h"

static void say(struct strict *notes, bool applies, const char *text)
{
    if (applies)
        strict_note(notes, mem_strdup(text));
}

static bool has_annotation(const struct json *o, const char *key)
{
    return json_get(json_at(o, "metadata.annotations"), key) != NULL;
}

/* A kubernetes.io/tls Secret with an invalid key pair would keep a server from starting. */
static void note_pair(const struct json *secret, struct strict *notes)
{
    const struct json *data = json_get(secret, "data");
    SCOPED(buf_release) struct buf certificate = {0}, key = {0};
    struct err why;
    if (base64_decode(json_string(json_get_slice(data, SLICE("tls.crt"))), &certificate) == 0 &&
        base64_decode(json_string(json_get_slice(data, SLICE("tls.key"))), &key) == 0 &&
        pki_check_pair(buf_slice(&certificate), buf_slice(&key), &why) != 0)
        strict_note(notes, mem_strdup(why.message));
}

static void note_secret(const struct json *o, struct strict *notes)
{
    if (slice_is(json_string_at(o, "type"), "kubernetes.io/tls"))
        note_pair(o, notes);
}

/* Host bits after the prefix could mean the network or the one address. */
static void note_network(struct slice text, const char *path, struct strict *notes)
{
    struct ip_range network;
    struct ip address;
    char meant[IP_NETWORK_TEXT_MAX], single[IP_TEXT_MAX];
    if (!ip_network_read(text, &network) || !ip_read(slice_of(text.data, slice_find(text, '/')), &address))
        return;
    ip_network_print(&network, meant);
    ip_print(&address, single);
    if (ip_order(&address, &network.first) != 0)
        strict_note(notes,
                    mem_printf("%s: CIDR value \"%.*s\" is ambiguous in this context (should be \"%s\" or \"%s/%u\"?)",
                               path, SLICE_ARGS(text), meant, single, ip_family_bits(ip_family(&address))));
    else if (ip_family(&address) == IP_V6 && !slice_is(text, meant))
        strict_note(notes, mem_printf("%s: IPv6 CIDR value \"%.*s\" should be in RFC 5952 canonical format (\"%s\")",
                                      path, SLICE_ARGS(text), meant));
}

static void note_address(struct slice text, const char *path, struct strict *notes)
{
    struct ip address;
    char canonical[IP_TEXT_MAX];
    if (slice_find(text, '/') < text.size)
        note_network(text, path, notes);
    struct buf plain = {0};
    if (ip_has_leading_zeros(text, &plain))
        strict_note(notes, mem_printf("%s: non-standard IP address \"%.*s\" is invalid: use \"%s\"", path,
                                      SLICE_ARGS(text), plain.data));
    buf_release(&plain);
    if (!ip_read(text, &address) || ip_family(&address) != IP_V6)
        return;
    ip_print(&address, canonical);
    if (!slice_is(text, canonical))
        strict_note(notes, mem_printf("%s: IPv6 address \"%.*s\" should be in RFC 5952 canonical format (\"%s\")", path,
                                      SLICE_ARGS(text), canonical));
}

/* Visits the addresses or networks at `path`, whose lists end with "[]". `at` is the path so far, with its indexes. */
static void note_addresses(const struct json *v, struct slice path, const char *at, struct strict *notes)
{
    if (v == NULL || path.data == NULL) {
        if (json_string(v).size > 0)
            note_address(slice_trim(json_string(v)), at, notes);
        return;
    }
    struct slice step = slice_cut(&path, '.');
    const struct slice name = slice_cut(&step, '[');
    const struct json *member = json_get_slice(v, name);
    SCOPED_TEXT char *here = mem_printf("%s%s%.*s", at, *at == '\0' ? "" : ".", SLICE_ARGS(name));
    if (step.data == NULL)
        note_addresses(member, path, here, notes);
    for (struct json_iterator i = json_iterate(step.data == NULL ? NULL : member); json_next(&i);) {
        SCOPED_TEXT char *item = mem_printf("%s[%zu]", here, i.position - 1);
        note_addresses(i.value, path, item, notes);
    }
}

static void note_service(const struct json *o, struct strict *notes)
{
    const struct json *spec = json_get(o, "spec");
    const bool headless = slice_is(json_string_at(spec, "clusterIP"), "None"),
               alias = slice_is(json_string_at(spec, "type"), "ExternalName");
    const bool external = json_size(json_get(spec, "externalIPs")) > 0;
    say(notes, has_annotation(o, "service.kubernetes.io/topology-aware-hints"),
        "annotation service.kubernetes.io/topology-aware-hints is deprecated, please use "
        "service.kubernetes.io/topology-mode instead");
    say(notes, headless && json_string_at(spec, "loadBalancerIP").size > 0,
        "spec.loadBalancerIP is ignored for headless services");
    say(notes, headless && external, "spec.externalIPs is ignored for headless services");
    say(notes, headless && slice_is(json_string_at(spec, "sessionAffinity"), "ClientIP"),
        "spec.SessionAffinity is ignored for headless services");
    note_addresses(o, SLICE("spec.clusterIPs[]"), "", notes);
    note_addresses(o, SLICE("spec.externalIPs[]"), "", notes);
    say(notes, external && !headless && !alias,
        "spec.externalIPs is deprecated and may no longer be implemented in some clusters");
    note_addresses(o, SLICE("spec.loadBalancerIP"), "", notes);
    note_addresses(o, SLICE("spec.loadBalancerSourceRanges[]"), "", notes);
    say(notes, alias && external, "spec.externalIPs is ignored when spec.type is \"ExternalName\"");
    say(notes, !alias && json_string_at(spec, "externalName").size > 0,
        "spec.externalName is ignored when spec.type is not \"ExternalName\"");
    say(notes, slice_is(json_string_at(spec, "trafficDistribution"), "PreferClose"),
        "spec.trafficDistribution: \"PreferClose\" is deprecated; use \"PreferSameZone\"");
}

static void note_policy(const struct json *o, struct strict *notes)
{
    static const char *const paths[] = {"spec.ingress[].from[].ipBlock.cidr", "spec.ingress[].from[].ipBlock.except[]",
                                        "spec.egress[].to[].ipBlock.cidr", "spec.egress[].to[].ipBlock.except[]"};
    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        note_addresses(o, slice_str(paths[i]), "", notes);
}

static void note_node(const struct json *o, struct strict *notes)
{
    say(notes, json_string_at(o, "spec.externalID").size > 0,
        "spec.externalID: this field is deprecated, and is unused by Kubernetes");
    note_addresses(o, SLICE("spec.podCIDRs[]"), "", notes);
}

static void note_ingress(const struct json *o, struct strict *notes)
{
    say(notes, json_at(o, "spec.ingressClassName") == NULL && has_annotation(o, "kubernetes.io/ingress.class"),
        "annotation \"kubernetes.io/ingress.class\" is deprecated, please use 'spec.ingressClassName' instead");
    for (struct json_iterator i = json_iterate(json_at(o, "metadata.annotations")); json_next(&i);) {
        const struct ingress_verdict verdict = ingress_annotation_judge(o, i.key, json_string(i.value));
        if (verdict.class >= INGRESS_ANNOTATION_GUARDS_PATHS)
            strict_note(notes,
                        mem_printf("metadata.annotations[%.*s]: may restrict access, and %s: if the Ingress has a "
                                   "class of keelson's ingress controller, it is not served",
                                   SLICE_ARGS(i.key), verdict.reason));
        else if (verdict.class > INGRESS_ANNOTATION_HONORED)
            strict_note(notes,
                        mem_printf("metadata.annotations[%.*s]: has no effect in keelson's ingress controller: %s",
                                   SLICE_ARGS(i.key), verdict.reason));
    }
}

static void note_slice(const struct json *o, struct strict *notes)
{
    say(notes, slice_is(json_string_at(o, "addressType"), "FQDN"), "spec.addressType: FQDN endpoints are deprecated");
    if (slice_is(json_string_at(o, "addressType"), "IPv6"))
        note_addresses(o, SLICE("endpoints[].addresses[]"), "", notes);
}

static void note_endpoints(const struct json *o, struct strict *notes)
{
    note_addresses(o, SLICE("subsets[].addresses[].ip"), "", notes);
    note_addresses(o, SLICE("subsets[].notReadyAddresses[].ip"), "", notes);
}

static void note_csi_driver(const struct json *o, struct strict *notes)
{
    say(notes,
        json_size(json_at(o, "spec.tokenRequests")) > 0 && json_at(o, "spec.serviceAccountTokenInSecrets") == NULL,
        "spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to true to prevent possible "
        "logging of tokens in volume attributes");
}

static void note_resource_slice(const struct json *o, struct strict *notes)
{
    const struct slice driver = json_string_at(o, "spec.driver");
    if (driver.size > 0 && strpbrk(driver.data, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != NULL)
        strict_note(notes,
                    mem_printf("spec.driver: driver names should be lowercase; \"%.*s\" contains uppercase characters",
                               SLICE_ARGS(driver)));
}

static void note_schema(const struct json *schema, struct names *reported, struct strict *notes)
{
    static const char *const single[] = {"items", "additionalProperties", "not"}, *const several[] = {"properties",
                                                                                                      "allOf", "anyOf",
                                                                                                      "oneOf"};
    if (json_type(schema) != JSON_OBJECT)
        return;
    const struct slice format = json_string(json_get(schema, "format"));
    if (format.size > 0 && !custom_format_is_known(json_string_at(schema, "type"), format) &&
        names_add(reported, format))
        strict_note(notes, mem_printf("unrecognized format \"%.*s\"", SLICE_ARGS(format)));
    const struct slice item = json_string_at(schema, "items.type");
    if (slice_is(json_string(json_get(schema, "x-kubernetes-list-type")), "set") &&
        (slice_is(item, "object") || slice_is(item, "array")) &&
        names_add(reported, slice_is(item, "array") ? SLICE("set of arrays") : SLICE("set of objects")))
        strict_note(notes, mem_printf("x-kubernetes-list-type: set for items of type \"%.*s\" is not supported by "
                                      "server-side apply or CEL validation rules",
                                      SLICE_ARGS(item)));
    for (size_t i = 0; i < ARRAY_LEN(single); i++)
        note_schema(json_get(schema, single[i]), reported, notes);
    for (size_t i = 0; i < ARRAY_LEN(several); i++)
        for (struct json_iterator k = json_iterate(json_get(schema, several[i])); json_next(&k);)
            note_schema(k.value, reported, notes);
}

static void note_definition(const struct json *o, struct strict *notes)
{
    struct names reported = {.count = 0};
    for (struct json_iterator i = json_iterate(json_at(o, "spec.versions")); json_next(&i);)
        note_schema(json_at(i.value, "schema.openAPIV3Schema"), &reported, notes);
    names_release(&reported);
}

static void note_rule(const struct json *rule, size_t webhook, size_t index, struct strict *notes)
{
    static const struct kind *const reviews[] = {&kind_selfsubjectreview,        &kind_tokenreview,
                                                 &kind_localsubjectaccessreview, &kind_selfsubjectaccessreview,
                                                 &kind_selfsubjectrulesreview,   &kind_subjectaccessreview};
    const struct json *groups = json_get(rule, "apiGroups"), *resources = json_get(rule, "resources");
    for (size_t i = 0; i < ARRAY_LEN(reviews) && !json_has(resources, "*"); i++)
        if (json_has(groups, reviews[i]->group) && json_has(resources, reviews[i]->plural))
            strict_note(notes, mem_printf("webhooks[%zu].rules[%zu]: %s.%s is excluded from admission webhooks; this "
                                          "rule will have no effect",
                                          webhook, index, reviews[i]->plural, reviews[i]->group));
}

static void note_webhooks(const struct json *o, struct strict *notes)
{
    for (struct json_iterator w = json_iterate(json_get(o, "webhooks")); json_next(&w);)
        for (struct json_iterator i = json_iterate(json_get(w.value, "rules")); json_next(&i);)
            note_rule(i.value, w.position - 1, i.position - 1, notes);
}

static void note_account(const struct json *o, struct strict *notes)
{
    say(notes, has_annotation(o, "kubernetes.io/enforce-mountable-secrets"),
        "metadata.annotations[kubernetes.io/enforce-mountable-secrets]: deprecated in v1.32+; prefer separate "
        "namespaces to "
        "isolate access to mounted secrets");
}

/* A new object is as it was sent, so a quantity may be a number. */
static struct slice quantity_text(const struct json *v)
{
    return json_type(v) == JSON_NUMBER ? json_number_text(v) : json_string(v);
}

static void note_quota(const struct json *o, struct strict *notes)
{
    static const char *const rows[][3] = {{"requests.cpu", "cpu", "limits.cpu"},
                                          {"requests.memory", "memory", "limits.memory"},
                                          {"requests.ephemeral-storage", "", "limits.ephemeral-storage"}};
    const struct json *hard = json_at(o, "spec.hard");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *name = json_get(hard, rows[i][0]) != NULL ? rows[i][0] : rows[i][1];
        const struct slice request = quantity_text(json_get(hard, name)),
                           limit = quantity_text(json_get(hard, rows[i][2]));
        struct quantity least, most;
        if (quantity_parse(request, &least, NULL) == 0 && quantity_parse(limit, &most, NULL) == 0 &&
            quantity_compare(least, most) > 0)
            strict_note(notes, mem_printf("ResourceQuota %s (%.*s) should be less than %s (%.*s)", name,
                                          SLICE_ARGS(request), rows[i][2], SLICE_ARGS(limit)));
    }
}

static void note_stateful_set(const struct json *o, struct strict *notes)
{
    say(notes, json_int_at(o, "spec.revisionHistoryLimit", 0) < 0,
        "spec.revisionHistoryLimit: a negative value retains all historical revisions; a value >= 0 is recommended");
}

static void note_name_in(const struct json *o, const char *where, struct strict *notes)
{
    struct err why;
    if (json_string_at(o, "metadata.name").size > 0 && name_check_label(json_string_at(o, "metadata.name"), &why) != 0)
        strict_note(notes, mem_printf("metadata.name: this is used in %s, which can result in surprising behavior; a "
                                      "DNS label is recommended: [%s]",
                                      where, why.message));
}

static void note_pod_name(const struct json *o, struct strict *notes) { note_name_in(o, "the Pod's hostname", notes); }
static void note_owner_name(const struct json *o, struct strict *notes)
{
    note_name_in(o, "Pod names and hostnames", notes);
}

static void note_storage_class(const struct json *o, struct strict *notes)
{
    for (struct json_iterator t = json_iterate(json_get(o, "allowedTopologies")); json_next(&t);) {
        for (struct json_iterator i = json_iterate(json_get(t.value, "matchLabelExpressions")); json_next(&i);) {
            const struct slice key = json_string_at(i.value, "key");
            if (node_label_successor(key) != NULL)
                strict_note(notes, mem_printf("allowedTopologies[%zu].matchLabelExpressions[%zu].key: deprecated since "
                                              "%s; use \"%s\" instead",
                                              t.position - 1, i.position - 1, node_label_deprecated_since(key),
                                              node_label_successor(key)));
        }
    }
}

static const struct {
    const struct kind *kind;
    void (*note)(const struct json *object, struct strict *notes);
} warnings[] = {
    {&kind_cronjob, note_owner_name},
    {&kind_csidriver, note_csi_driver},
    {&kind_customresourcedefinition, note_definition},
    {&kind_deployment, note_owner_name},
    {&kind_endpoint_slice, note_slice},
    {&kind_endpoints, note_endpoints},
    {&kind_ingress, note_ingress},
    {&kind_job, note_owner_name},
    {&kind_mutatingwebhookconfiguration, note_webhooks},
    {&kind_networkpolicy, note_policy},
    {&kind_node, note_node},
    {&kind_persistentvolume, volume_warnings},
    {&kind_persistentvolumeclaim, claim_warnings},
    {&kind_pod, note_pod_name},
    {&kind_replicaset, note_owner_name},
    {&kind_replicationcontroller, note_owner_name},
    {&kind_resourcequota, note_quota},
    {&kind_resourceslice, note_resource_slice},
    {&kind_secret, note_secret},
    {&kind_service, note_service},
    {&kind_serviceaccount, note_account},
    {&kind_statefulset, note_stateful_set},
    {&kind_storageclass, note_storage_class},
    {&kind_validatingwebhookconfiguration, note_webhooks},
};

void object_warnings(const struct kind *kind, const struct json *object, struct strict *notes)
{
    for (size_t i = 0; i < ARRAY_LEN(warnings); i++)
        if (warnings[i].kind == kind)
            warnings[i].note(object, notes);
    if (kind->pod_spec == NULL)
        return;
    const struct json *spec = json_at(object, kind->pod_spec);
    pod_spec_warnings(object, kind->pod_spec, notes);
    if (json_get(spec, "dnsConfig") != NULL)
        note_addresses(spec, SLICE("dnsConfig.nameservers[]"), kind->pod_spec, notes);
    if (json_get(spec, "hostAliases") != NULL)
        note_addresses(spec, SLICE("hostAliases[].ip"), kind->pod_spec, notes);
}
