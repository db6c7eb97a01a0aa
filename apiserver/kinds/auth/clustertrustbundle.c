/* ClusterTrustBundle, certificates.k8s.io/v1. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/object_rows.h"

static const struct field fields_cluster_trust_bundle_spec[] = {
    {.name = "signerName", .type = FIELD_STRING, .proto = 1, .doc = "Signer that the bundle belongs to."},
    {.name = "trustBundle",
     .type = FIELD_STRING,
     .proto = 2,
     .flags = FIELD_ZERO | FIELD_ALWAYS,
     .doc = "CA certificates in PEM format."},
    {.name = NULL},
};
static const struct type type_cluster_trust_bundle_spec = {.name = "ClusterTrustBundleSpec",
                                                           .doc = "The certificates of a bundle, and their signer.",
                                                           .fields = fields_cluster_trust_bundle_spec};

static const struct field fields_cluster_trust_bundle[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_cluster_trust_bundle_spec, FIELD_ALWAYS | FIELD_ZERO),
    {.name = NULL},
};
static const struct type type_cluster_trust_bundle = {.name = "ClusterTrustBundle",
                                                      .doc = "A set of trusted CA certificates that pods can mount.",
                                                      .fields = fields_cluster_trust_bundle};

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
}

const struct kind kind_clustertrustbundle = {
    .group = "certificates.k8s.io",
    .version = "v1",
    .name = "ClusterTrustBundle",
    .plural = "clustertrustbundles",
    .singular = "clustertrustbundle",
    .since = 37,
    .storage_prefix = "clustertrustbundles",
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_cluster_trust_bundle,
    .columns = columns,
    .row = row,
};
