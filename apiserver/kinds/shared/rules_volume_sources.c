/* Validates the volume sources whose rules span several fields. Pods and PersistentVolumes share most of them. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/names.h"
#include "common/kube/quantity.h"

#include <ctype.h>

const char *const azure_disk_kinds[] = {"Dedicated", "Managed", "Shared", NULL};

const char *const azure_caching_modes[] = {"None", "ReadOnly", "ReadWrite", NULL};

#define QUOBYTE_TENANT_MAX 64

/* Cuts off the leading letters, digits and characters of `more`, and returns how many they were. */
static size_t cut_word(struct slice *text, const char *more)
{
    size_t n = 0;
    while (n < text->size &&
           (isalnum((unsigned char)text->data[n]) || (text->data[n] != '\0' && strchr(more, text->data[n]) != NULL)))
        n++;
    *text = slice_from(*text, n);
    return n;
}

/* "iqn.2001-04.com.example:name" (RFC 3720, section 3.2.6.3.1). */
static bool is_iqn(struct slice text)
{
    static const char form[] = "iqn.0000-00.";
    for (size_t i = 0; i < strlen(form); i++)
        if (i == text.size || (form[i] == '0' ? !isdigit((unsigned char)text.data[i]) : text.data[i] != form[i]))
            return false;
    text = slice_from(text, strlen(form));
    if (cut_word(&text, "-.") == 0 || text.size < 2 || text.data[0] != ':')
        return false;
    for (size_t i = 1; i < text.size; i++)
        if (isspace((unsigned char)text.data[i]) || strchr(",;*&$|", text.data[i]) != NULL)
            return false;
    return true;
}

static void check_iscsi_name(struct check *c, const char *field, const struct json *v)
{
    struct slice text = json_string(v), digits = slice_from(text, MIN(text.size, strlen("eui.")));
    const bool iqn = slice_has_prefix(text, SLICE("iqn")), eui = slice_has_prefix(text, SLICE("eui"));
    if (!iqn && !eui && !slice_has_prefix(text, SLICE("naa")))
        check_fail_at(c, field, CHECK_INVALID, v, "must be valid format starting with iqn, eui, or naa");
    else if (iqn ? !is_iqn(text) : cut_word(&digits, "") != (eui ? 16 : 32) || digits.size > 0)
        check_fail_at(c, field, CHECK_INVALID, v, "must be valid format");
}

/* The reference of a PersistentVolume also needs a namespace. */
static void check_secret_reference(struct check *c, const struct json *v, bool namespaced)
{
    if (json_get(v, "secretRef") == NULL)
        return;
    check_required(c, v, "secretRef.name");
    if (namespaced)
        check_required(c, v, "secretRef.namespace");
}

void check_iscsi(struct check *c, const struct json *v)
{
    if (json_string_at(v, "iqn").size > 0)
        check_iscsi_name(c, "iqn", json_get(v, "iqn"));
    if (json_get(v, "initiatorName") != NULL)
        check_iscsi_name(c, "initiatorname", json_get(v, "initiatorName"));
    if ((json_bool_at(v, "chapAuthDiscovery", false) || json_bool_at(v, "chapAuthSession", false)) &&
        json_get(v, "secretRef") == NULL)
        check_fail_at(c, "secretRef", CHECK_REQUIRED, NULL, "%s", "");
    if (c->pod_spec == NULL)
        check_secret_reference(c, v, false);
}

void check_flocker(struct check *c, const struct json *v)
{
    const struct json *name = json_get(v, "datasetName"), *uuid = json_get(v, "datasetUUID");
    if (name == NULL && uuid == NULL)
        check_fail(c, CHECK_REQUIRED, NULL, "one of datasetName and datasetUUID is required");
    if (name != NULL && uuid != NULL)
        check_fail_text(c, CHECK_INVALID, SLICE("resource"),
                        "datasetName and datasetUUID can not be specified simultaneously");
    if (text_has(json_string(name), "/"))
        check_fail_at(c, "datasetName", CHECK_INVALID, name, "must not contain '/'");
}

void check_quobyte(struct check *c, const struct json *v)
{
    if (json_string_at(v, "registry").size == 0)
        return;
    if (json_string_at(v, "tenant").size > QUOBYTE_TENANT_MAX)
        check_fail_at(c, "tenant", CHECK_REQUIRED, NULL, "must be a UUID and may not exceed a length of %d characters",
                      QUOBYTE_TENANT_MAX);
    for (struct slice rest = json_string_at(v, "registry"); rest.data != NULL;) {
        struct slice port = slice_cut(&rest, ',');
        if (slice_has_prefix(port, SLICE("[")))
            (void)slice_cut(&port, ']'); /* an IPv6 address */
        (void)slice_cut(&port, ':');     /* the host */
        if (port.data == NULL || text_has(port, ":"))
            check_fail_at(c, "registry", CHECK_INVALID, json_get(v, "registry"),
                          "must be a host:port pair or multiple pairs separated by commas");
    }
}

void check_flex_options(struct check *c, const struct json *v)
{
    SCOPED(buf_release) struct buf domain = {0};
    struct json_iterator i = json_iterate(json_get(v, "options"));
    while (json_next(&i)) {
        buf_reset(&domain);
        buf_append_char(&domain, '.');
        for (size_t k = 0; k < i.key.size && i.key.data[k] != '/'; k++)
            buf_append_char(&domain, (char)tolower((unsigned char)i.key.data[k]));
        const size_t mark = check_enter_entry(c, "options", i.key);
        if (slice_has_suffix(buf_slice(&domain), SLICE(".kubernetes.io")) ||
            slice_has_suffix(buf_slice(&domain), SLICE(".k8s.io")))
            check_fail_text(c, CHECK_INVALID, i.key, "kubernetes.io and k8s.io namespaces are reserved");
        check_leave(c, mark);
    }
}

void check_cinder(struct check *c, const struct json *v) { check_secret_reference(c, v, c->pod_spec == NULL); }

void check_azure_disk(struct check *c, const struct json *v)
{
    static const char *const managed[] = {
        "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}", NULL};
    static const char *const blob[] = {"https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd",
                                       NULL};
    const bool is_managed = slice_is(json_string_at(v, "kind"), "Managed");
    if (!is_one_of(json_string_at(v, "cachingMode"), azure_caching_modes))
        check_fail_one_of_at(c, "cachingMode", json_get(v, "cachingMode"), azure_caching_modes);
    if (!is_one_of(json_string_at(v, "kind"), azure_disk_kinds))
        check_fail_one_of_at(c, "kind", json_get(v, "kind"), azure_disk_kinds);
    if (!slice_has_prefix(json_string_at(v, "diskURI"), is_managed ? SLICE("/subscriptions/") : SLICE("https://")))
        check_fail_one_of_at(c, "diskURI", json_get(v, "diskURI"), is_managed ? managed : blob);
}

void check_scale_io(struct check *c, const struct json *v) { check_required(c, v, "volumeName"); }

void check_storage_os(struct check *c, const struct json *v)
{
    check_required(c, v, "volumeName");
    check_member(c, v, "volumeName", check_dns_label);
    check_member(c, v, "volumeNamespace", check_dns_label);
    check_secret_reference(c, v, c->pod_spec == NULL);
}

void check_inline_csi(struct check *c, const struct json *v)
{
    if (json_get(v, "driver") != NULL) /* a missing one is reported by itself */
        check_driver_name(c, "driver", json_get(v, "driver"));
    if (json_get(v, "nodePublishSecretRef") == NULL)
        return;
    check_required(c, v, "nodePublishSecretRef.name");
    check_member(c, json_get(v, "nodePublishSecretRef"), "name", check_dns_subdomain); /* Kubernetes' path */
}

void check_size_limit(struct check *c, const struct json *v)
{
    struct quantity q;
    if (quantity_parse(json_string(v), &q, NULL) == 0 && q.nano < 0)
        check_fail(c, CHECK_FORBIDDEN, NULL, "SizeLimit field must be a valid resource quantity");
}

static void check_certificate_paths(struct check *c, const struct json *source, struct names *paths)
{
    static const char *const fields[] = {"clusterTrustBundle.path", "podCertificate.credentialBundlePath",
                                         "podCertificate.keyPath", "podCertificate.certificateChainPath"};
    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        const struct json *path = json_at(source, fields[i]);
        if (json_string(path).size > 0 && !names_add(paths, json_string(path)))
            check_fail(c, CHECK_INVALID, path, "conflicting duplicate paths");
    }
}

/* A token's path may repeat another one, as in Kubernetes. */
void check_projected_paths(struct check *c, const struct json *v)
{
    struct names paths = {.count = 0};
    for (struct json_iterator s = json_iterate(json_get(v, "sources")); json_next(&s);) {
        check_certificate_paths(c, s.value, &paths);
        for (struct json_iterator source = json_iterate(s.value); json_next(&source);) {
            for (struct json_iterator i = json_iterate(json_get(source.value, "items")); json_next(&i);) {
                const struct json *path = json_get(i.value, "path"), *name = json_get(source.value, "name");
                if (path != NULL && !names_add(&paths, json_string(path)))
                    check_fail(c, CHECK_INVALID, name != NULL ? name : path, "conflicting duplicate paths");
            }
        }
    }
    names_release(&paths);
}

void check_template_metadata(struct check *c, const struct json *v)
{
    for (struct json_iterator i = json_iterate(v); json_next(&i);)
        if (!slice_is(i.key, "labels") && !slice_is(i.key, "annotations") && json_type(i.value) != JSON_NULL)
            check_fail_at(c, slice_is(i.key, "uid") ? "uID" : i.key.data, CHECK_FORBIDDEN, NULL, "cannot be set");
}

static void check_claim_name(struct check *c, struct slice pod, const struct json *volume,
                             const struct elements *volumes)
{
    const struct json *claim = json_at(volume, "persistentVolumeClaim.claimName");
    struct buf name = {0};
    struct err why;
    if (claim == NULL && json_get(volume, "ephemeral") == NULL)
        return;
    buf_printf(&name, "%.*s-", SLICE_ARGS(pod));
    if (slice_has_prefix(json_string(claim), buf_slice(&name)) &&
        json_get(elements_get(volumes, slice_from(json_string(claim), name.size)), "ephemeral") != NULL)
        check_fail_at(c, "persistentVolumeClaim.claimName", CHECK_INVALID, claim,
                      "must not reference a PVC that gets created for an ephemeral volume");
    buf_append_slice(&name, json_string_at(volume, "name"));
    if (claim == NULL && pod.size > 0 && json_get(volume, "name") != NULL &&
        name_check_subdomain(buf_slice(&name), &why) != 0)
        check_fail_at(c, "name", CHECK_INVALID, json_get(volume, "name"), "PVC name \"%s\": %s", name.data,
                      why.message);
    buf_release(&name);
}

static void check_no_token(struct check *c, const struct json *volume)
{
    for (struct json_iterator i = json_iterate(json_at(volume, "projected.sources")); json_next(&i);) {
        const size_t mark = check_enter_item(c, "projected.sources", i.position - 1);
        if (json_get(i.value, "serviceAccountToken") != NULL)
            check_fail_at(c, "serviceAccountToken", CHECK_FORBIDDEN, NULL,
                          "must not be specified when serviceAccountName is not set");
        check_leave(c, mark);
    }
}

void check_pod_volumes(struct check *c, const struct json *pod)
{
    const struct json *list = json_at(pod, "spec.volumes");
    const bool has_account = json_string_at(pod, "spec.serviceAccountName").size > 0;
    struct elements volumes;
    elements_init(&volumes, list, "name");
    for (struct json_iterator i = json_iterate(list); json_next(&i);) {
        const size_t mark = check_enter_item(c, "spec.volumes", i.position - 1);
        check_claim_name(c, json_string_at(pod, "metadata.name"), i.value, &volumes);
        if (!has_account)
            check_no_token(c, i.value);
        check_leave(c, mark);
    }
    elements_release(&volumes);
}
