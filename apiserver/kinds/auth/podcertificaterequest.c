/* PodCertificateRequest, certificates.k8s.io/v1. Its spec never changes. certificate_status.c has the rules of its
 * status, and write/node_certificates.c those for the node that creates it. */
#include "common/base.h"

#include "apiserver/fields/go_text.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/certificate_rules.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "common/crypto/pki_pod.h"
#include "common/encoding/base64.h"
#include "common/kube/names.h"

#define UID_BYTES_MAX 128
#define REQUEST_BYTES_MAX (10 * 1024)

static const struct field fields_pod_certificate_request_spec[] = {
    {.name = "signerName",
     .type = FIELD_STRING,
     .proto = 1,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Signer that is asked."},
    {.name = "podName",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name of the pod."},
    {.name = "podUID", .type = FIELD_STRING, .proto = 3, .flags = FIELD_ZERO | FIELD_ALWAYS, .doc = "UID of the pod."},
    {.name = "serviceAccountName",
     .type = FIELD_STRING,
     .proto = 4,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name of the pod's ServiceAccount."},
    {.name = "serviceAccountUID",
     .type = FIELD_STRING,
     .proto = 5,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "UID of the pod's ServiceAccount."},
    {.name = "nodeName",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "Name of the pod's node."},
    {.name = "nodeUID",
     .type = FIELD_STRING,
     .proto = 7,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "UID of the pod's node."},
    {.name = "maxExpirationSeconds",
     .type = FIELD_INT32,
     .proto = 8,
     .flags = FIELD_POINTER,
     .fallback = "86400",
     .doc = "Longest acceptable lifetime of the certificate."},
    {.name = "unverifiedUserAnnotations",
     .type = FIELD_STRING,
     .shape = FIELD_MAP,
     .proto = 11,
     .doc = "Hints from the pod's author for the signer."},
    {.name = "stubPKCS10Request",
     .type = FIELD_BYTES,
     .proto = 12,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "A PKCS #10 request in DER format, which has the public key and proves its possession."},
    {.name = NULL},
};
static const struct type type_pod_certificate_request_spec = {.name = "PodCertificateRequestSpec",
                                                              .doc = "The pod, its public key and the signer.",
                                                              .fields = fields_pod_certificate_request_spec};

static const struct field fields_pod_certificate_request_status[] = {
    CONDITIONS_ROW(type_condition, 1),
    {.name = "certificateChain",
     .type = FIELD_STRING,
     .proto = 2,
     .doc = "The certificate and its intermediates, in PEM format."},
    {.name = "notBefore", .type = FIELD_TIME, .proto = 4, .doc = "Start of the certificate's validity."},
    {.name = "beginRefreshAt",
     .type = FIELD_TIME,
     .proto = 5,
     .doc = "When the node should request the next certificate."},
    {.name = "notAfter", .type = FIELD_TIME, .proto = 6, .doc = "End of the certificate's validity."},
    {.name = NULL},
};
static const struct type type_pod_certificate_request_status = {.name = "PodCertificateRequestStatus",
                                                                .doc = "The signer's decision.",
                                                                .fields = fields_pod_certificate_request_status};

static const struct field fields_pod_certificate_request[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_pod_certificate_request_spec, FIELD_ALWAYS | FIELD_ZERO),
    STATUS_ROW(type_pod_certificate_request_status, 3),
    {.name = NULL},
};
static const struct type type_pod_certificate_request = {.name = "PodCertificateRequest",
                                                         .doc = "A node's request for a pod's certificate.",
                                                         .fields = fields_pod_certificate_request};

static void check_object_named(struct check *c, const struct json *spec, const char *name_field, const char *uid_field)
{
    const struct slice name = json_string_at(spec, name_field), uid = json_string_at(spec, uid_field);
    struct err why;
    if (name_check_subdomain(name, &why) != 0)
        check_fail_text_at(c, name_field, CHECK_INVALID, name, "%s", why.message);
    if (uid.size == 0)
        check_fail_text_at(c, uid_field, CHECK_INVALID, uid, "must not be empty");
    check_text_size(c, spec, uid_field, UID_BYTES_MAX);
}

static void check_seconds(struct check *c, const struct json *spec)
{
    const int64_t seconds = json_int_at(spec, "maxExpirationSeconds", 0);
    const int64_t most = certificate_seconds_max(json_string_at(spec, "signerName"));
    if (seconds < CERTIFICATE_SECONDS_MIN || seconds > most)
        check_fail_at(c, "maxExpirationSeconds", CHECK_INVALID, json_get(spec, "maxExpirationSeconds"),
                      "must be in the range [%d, %lld]", CERTIFICATE_SECONDS_MIN, (long long)most);
}

/* The first message also names the fields of v1beta1, as in Kubernetes. */
static void check_request(struct check *c, const struct json *spec)
{
    static const char field[] = "stubPKCS10Request";
    SCOPED(buf_release) struct buf der = {0}, key = {0};
    struct err why;
    (void)base64_decode(json_string_at(spec, field), &der); /* decoding the object has checked it */

    if (der.size == 0)
        check_fail_shown(c, "", CHECK_INVALID, NULL,
                         "exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set");
    else if (der.size > REQUEST_BYTES_MAX)
        check_fail_at(c, field, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", REQUEST_BYTES_MAX);
    else if (pki_pod_request_check(buf_slice(&der), &key, &why) == 0)
        return;
    else if (key.size > 0)
        check_fail_text_at(c, field, CHECK_INVALID, buf_slice(&key), "%s", why.message);
    else
        check_fail_shown(c, field, CHECK_INVALID, NULL, "%s", why.message);
}

static void check_create(struct check *c, const struct json *o)
{
    const struct json *spec = json_get(o, "spec");
    const size_t mark = check_enter(c, "spec"), inner = check_enter(c, "signerName");
    check_signer_name(c, json_get(spec, "signerName"));
    check_leave(c, inner);

    check_member(c, spec, "unverifiedUserAnnotations", check_signer_annotations);
    check_object_named(c, spec, "podName", "podUID");
    check_object_named(c, spec, "serviceAccountName", "serviceAccountUID");
    check_object_named(c, spec, "nodeName", "nodeUID");
    check_seconds(c, spec);
    check_request(c, spec);
    check_leave(c, mark);
}

static void check_update(struct check *c, const struct json *o, const struct json *old)
{
    if (!json_equal(json_get(o, "spec"), json_get(old, "spec")))
        check_fail_struct(c, "spec", CHECK_INVALID, &type_pod_certificate_request_spec, json_get(o, "spec"),
                          "field is immutable");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "PodName", .type = "string", .doc = "Name of the pod."},
    {.name = "ServiceAccountName", .type = "string", .doc = "Name of the pod's ServiceAccount."},
    {.name = "NodeName", .type = "string", .doc = "Name of the pod's node."},
    {.name = "SignerName", .type = "string", .doc = "Signer that is asked."},
    {.name = "State", .type = "string", .doc = "Pending, Issued, Denied or Failed."},
    {.name = "UnverifiedUserAnnotations", .type = "string", .doc = "Hints from the pod's author for the signer."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    static const char *const paths[] = {"metadata.name", "spec.podName", "spec.serviceAccountName", "spec.nodeName",
                                        "spec.signerName"};
    SCOPED(buf_release) struct buf annotations = {0};
    (void)now;

    for (size_t i = 0; i < ARRAY_LEN(paths); i++)
        cells_add(out, json_string_at(o, paths[i]));
    cells_or(out, json_string_at(json_element(json_at(o, "status.conditions"), 0), "type"), "Pending");
    labels_text(json_at(o, "spec.unverifiedUserAnnotations"), &annotations);
    cells_or(out, buf_slice(&annotations), "<none>");
}

static const struct selectable selectable[] = {
    {.label = "spec.signerName"},
    {.label = "spec.podName"},
    {.label = "spec.nodeName"},
    {.label = NULL},
};

static const struct subresource subresources[] = {
    {"status", "certificates.k8s.io", "v1", "PodCertificateRequest", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};

const struct kind kind_podcertificaterequest = {
    .group = "certificates.k8s.io",
    .version = "v1",
    .name = "PodCertificateRequest",
    .plural = "podcertificaterequests",
    .singular = "podcertificaterequest",
    .namespaced = true,
    .since = 37,
    .storage_prefix = "podcertificaterequests",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_pod_certificate_request,
    .subresources = subresources,
    .columns = columns,
    .row = row,
    .selectable = selectable,
    .check_create = check_create,
    .check_update = check_update,
    .status_keeps = KEPT_ALL,
    .update_needs_version = true,
    .no_generation = true,
};
