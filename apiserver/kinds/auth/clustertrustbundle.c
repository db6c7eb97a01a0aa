/* ClusterTrustBundle, certificates.k8s.io/v1. write/signers.c checks the right to write a signer's bundle. */
#include "common/base.h"

#include "apiserver/fields/print/columns.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/certificate_rules.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "common/crypto/pki_pod.h"
#include "common/encoding/pem.h"
#include "common/kube/names.h"
#include "common/map.h"

#define BUNDLE_BYTES_MAX (1024 * 1024)
#define OMITTED SLICE("<value omitted>")

static void check_names(struct check *c, const struct json *o);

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
                                                      .fields = fields_cluster_trust_bundle,
                                                      .check = check_names};

static void check_name_at(struct check *c, const struct json *o, const char *path, bool is_prefix)
{
    const struct slice name = json_string_at(o, path);
    if (name.size == 0)
        return;

    SCOPED_TEXT char *whole = mem_dup(name.data, name.size + 1);
    if (is_prefix && whole[name.size - 1] == '-')
        whole[name.size - 1] = 'a';

    SCOPED_TEXT char *fault = trust_bundle_name_fault(json_string_at(o, "spec.signerName"), slice_of(whole, name.size));
    if (fault != NULL)
        check_fail_text_at(c, path, CHECK_INVALID, name, "%s", fault);
}

static void check_names(struct check *c, const struct json *o)
{
    check_name_at(c, o, "metadata.generateName", true);
    check_name_at(c, o, "metadata.name", false);
    if (json_string_at(o, "spec.signerName").size > 0)
        check_member(c, o, "spec.signerName", check_signer_name);
}

static bool check_entry(struct check *c, const struct pem_block *block, size_t index)
{
    struct pki_facts facts;
    if (!slice_is(block->type, PEM_CERTIFICATE))
        check_fail_text(c, CHECK_INVALID, OMITTED, "entry %zu has bad block type: %.*s", index,
                        SLICE_ARGS(block->type));
    else if (block->has_headers)
        check_fail_text(c, CHECK_INVALID, OMITTED, "entry %zu has PEM block headers", index);
    else if (!pki_facts_read(buf_slice(&block->bytes), &facts))
        check_fail_text(c, CHECK_INVALID, OMITTED, "entry %zu does not parse as X.509", index);
    else if (!facts.is_ca)
        check_fail_text(c, CHECK_INVALID, OMITTED, "entry %zu does not have the CA bit set", index);
    else
        return true;
    return false;
}

static void add_index(struct map *indices, struct slice certificate, size_t index)
{
    struct buf *list = map_get(indices, certificate);
    if (list == NULL)
        (void)map_put(indices, certificate, list = NEW(struct buf)); /* the key is new */
    buf_printf(list, "%s%zu", list->size == 0 ? "" : " ", index);
}

static void check_entries(struct check *c, struct slice pem)
{
    SCOPED(pem_block_release) struct pem_block block = {0};
    SCOPED(map_release) struct map indices = {0}; /* certificate → struct buf: "0 2" */
    bool are_valid = true;
    for (size_t index = 0; c->count < CHECK_ERRORS_MAX && pem_next(&pem, &block); index++) {
        if (check_entry(c, &block, index))
            add_index(&indices, buf_slice(&block.bytes), index);
        else
            are_valid = false;
    }

    if (are_valid && indices.size == 0)
        check_fail_text(c, CHECK_INVALID, OMITTED, "at least one trust anchor must be provided");

    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&indices, &i)) != NULL;) {
        struct buf *list = e->value;
        if (are_valid && text_has(buf_slice(list), " "))
            check_fail_text(c, CHECK_INVALID, OMITTED, "duplicate trust anchor (indices [%s])", list->data);
        buf_release(list);
        mem_free(list);
    }
}

/* Parsing is costly, so an update checks only a changed bundle. */
static void check_bundle(struct check *c, const struct json *o)
{
    const struct slice pem = json_string_at(o, "spec.trustBundle");
    const size_t mark = check_enter(c, "spec.trustBundle");
    if (pem.size > BUNDLE_BYTES_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", BUNDLE_BYTES_MAX);
    else
        check_entries(c, pem);
    check_leave(c, mark);
}

static void check_update(struct check *c, const struct json *o, const struct json *old)
{
    const struct slice signer = json_string_at(o, "spec.signerName");
    if (!slice_equal(json_string_at(o, "spec.trustBundle"), json_string_at(old, "spec.trustBundle")))
        check_bundle(c, o);
    if (!slice_equal(signer, json_string_at(old, "spec.signerName")))
        check_fail_text_at(c, "spec.signerName", CHECK_INVALID, signer, "field is immutable");
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "SignerName", .type = "string", .doc = "Signer that the bundle belongs to."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    (void)now;
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_or(out, json_string_at(o, "spec.signerName"), "<none>");
}

static const struct selectable selectable[] = {{.label = "spec.signerName"}, {.label = NULL}};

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
    .selectable = selectable,
    .check_name = name_check_path_segment,
    .check_create = check_bundle,
    .check_update = check_update,
    .update_needs_version = true,
    .no_generation = true,
};
