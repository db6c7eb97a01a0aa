/* PodCertificateRequest, certificates.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"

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

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique within its namespace."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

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
};
