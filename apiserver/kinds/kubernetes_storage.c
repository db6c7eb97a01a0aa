/* Converts the values of a kube-apiserver's etcd. */
#include "common/base.h"

#include "apiserver/fields/convert.h"
#include "apiserver/fields/proto.h"
#include "apiserver/fields/schema.h"
#include "apiserver/kinds/internal_keys.h"
#include "apiserver/kinds/kinds.h"
#include "apiserver/kinds/kubernetes_storage.h"
#include "apiserver/kinds/stored_text.h"
#include "common/encoding/wire/protobuf_flat.h"
#include "common/kube/version.h"

#include <stdio.h>

#define PREFIX_BYTES_MAX 256

/* Allocations, and the records of the source's own processes. Their Leases would delay the first election. */
static const char *const own_prefixes[] = {"/registry/ranges/", LEASE_PREFIX, "/registry/peerserverleases/",
                                           "/registry/leasecandidates/", "/registry/storageversions/"};
static const char *const own_keys[] = {"compact_rev_key", RELEASE_KEY,
                                       "/registry/leases/kube-system/kube-controller-manager",
                                       "/registry/leases/kube-system/kube-scheduler"};

bool kubernetes_is_internal(struct slice key)
{
    for (size_t i = 0; i < ARRAY_LEN(own_prefixes); i++)
        if (slice_has_prefix(key, slice_str(own_prefixes[i])))
            return true;

    for (size_t i = 0; i < ARRAY_LEN(own_keys); i++)
        if (slice_is(key, own_keys[i]))
            return true;
    return false;
}

void kubernetes_release_record(int64_t minor, struct buf *out)
{
    const unsigned served = (unsigned)MIN(MAX(minor, (int64_t)KUBE_MINOR_OLDEST), (int64_t)KUBE_MINOR_NUMBER);
    buf_printf(out, RELEASE_RECORD, served, served);
}

static const struct kind *find_kind(struct slice api_version, struct slice kind)
{
    struct slice version = api_version, group = slice_cut(&version, '/');
    return version.data == NULL ? kinds_find_name(SLICE(""), api_version, kind) : kinds_find_name(group, version, kind);
}

/* Is the key below the prefix of a served kind? The newer kinds do not count: a kube-apiserver that has only their beta
 * versions cannot rewrite them. */
static bool is_served(struct slice key)
{
    for (const struct kind *const *k = kinds_all(); *k != NULL; k++) {
        char prefix[PREFIX_BYTES_MAX];
        if ((*k)->never_stored || (*k)->since != 0)
            continue;
        (void)snprintf(prefix, sizeof prefix, "/registry/%s/", (*k)->storage_prefix); /* fits */
        if (slice_has_prefix(key, slice_str(prefix)))
            return true;
    }
    return false;
}

/* An old object may still be stored in a version that has since been removed. */
static int unserved(struct slice key, struct slice api_version, struct slice kind, struct buf *out, struct err *reterr)
{
    if (is_served(key))
        return err_set(reterr, ERR_FORMAT,
                       "it is stored as %.*s of %.*s, which keelson cannot read: rewrite it with kube-apiserver first "
                       "(kubectl get … -o json | kubectl replace -f -)",
                       SLICE_ARGS(kind), SLICE_ARGS(api_version));
    buf_printf(out, "%.*s of %.*s", SLICE_ARGS(kind), SLICE_ARGS(api_version));
    return KUBERNETES_UNSERVED;
}

/* Kubernetes sets defaults on each read. keelson sets them on write, so they are set here. */
static int store(struct json_doc *d, const struct kind *k, const struct json *tree, struct buf *out, struct err *reterr)
{
    const struct kind *stored = kinds_stored(k);
    char version[API_VERSION_MAX];
    struct json *object;
    int code = schema_decode(d, k->type, tree, NULL, &object, reterr);
    if (code != 0)
        return code;
    schema_default(d, k->type, object);
    if (k == &kind_job) /* its default labels are those that its template got after the defaults of its creation */
        k->prepare_update(d, object, object);
    if (stored != k) {
        convert_to_stored(k, d, object);
        json_set_str(d, object, "apiVersion", kinds_api_version(stored, version));
        json_set_str(d, object, "kind", stored->name);
    }
    code = schema_decode(d, stored->type, object, NULL, &object, reterr);
    if (code != 0)
        return code;
    (void)json_remove(json_get(object, "metadata"), "resourceVersion"); /* the store keeps the revision separately */
    stored_text_print(stored, object, out);
    return KUBERNETES_CHANGED;
}

/* --- definitions of custom kinds, which Kubernetes keeps in their first version --- */

static void rename_columns(struct json_doc *d, struct json *version)
{
    for (struct json_iterator i = json_iterate(json_get(version, "additionalPrinterColumns")); json_next(&i);) {
        struct json *path = json_copy(d, json_get(i.value, "JSONPath"));
        if (path != NULL)
            json_set(d, i.value, "jsonPath", path);
    }
}

/* In v1beta1, settings that all versions share are at the top of the spec. */
static void definition_renew(struct json_doc *d, struct json *definition)
{
    static const char *const common[][2] = {{"validation", "schema"},
                                            {"subresources", "subresources"},
                                            {"additionalPrinterColumns", "additionalPrinterColumns"},
                                            {"selectableFields", "selectableFields"}};
    struct json *spec = json_ensure_object(d, definition, "spec"), *conversion = json_get(spec, "conversion");
    if (json_size(json_get(spec, "versions")) == 0) {
        struct json *versions = json_new_array(d), *only = json_new_object(d);
        json_set_string(d, only, "name", json_string_at(spec, "version"));
        json_set_bool(d, only, "served", true);
        json_set_bool(d, only, "storage", true);
        json_append(versions, only);
        json_set(d, spec, "versions", versions);
    }
    for (struct json_iterator i = json_iterate(json_get(spec, "versions")); json_next(&i);) {
        for (size_t k = 0; k < ARRAY_LEN(common); k++)
            if (json_get(spec, common[k][0]) != NULL && json_get(i.value, common[k][1]) == NULL)
                json_set(d, i.value, common[k][1], json_copy(d, json_get(spec, common[k][0])));
        rename_columns(d, i.value);
    }
    if (json_get(conversion, "webhookClientConfig") != NULL) {
        struct json *webhook = json_ensure_object(d, conversion, "webhook"),
                    *reviews = json_get(conversion, "conversionReviewVersions");
        json_set(d, webhook, "clientConfig", json_copy(d, json_get(conversion, "webhookClientConfig")));
        if (reviews != NULL)
            json_set(d, webhook, "conversionReviewVersions", json_copy(d, reviews));
    }
    json_set_str(d, definition, "apiVersion",
                 "apiextensions.k8s.io/v1"); /* its table ignores the remaining old fields */
}

/* --- values --- */

/* Kubernetes stores a kind in its beta version for one more release. These have the fields and numbers of v1, apart from
 * two deprecated ones of a PodCertificateRequest, which Kubernetes' v1 drops too. */
static struct slice served_version(struct slice api_version, struct slice kind)
{
    static const struct {
        const char *kind, *stored, *served; /* kind NULL: all of that version */
    } same[] = {
        {NULL, "resource.k8s.io/v1beta2", "resource.k8s.io/v1"},
        {NULL, "storagemigration.k8s.io/v1beta1", "storagemigration.k8s.io/v1"},
        {"ClusterTrustBundle", "certificates.k8s.io/v1beta1", "certificates.k8s.io/v1"},
        {"PodCertificateRequest", "certificates.k8s.io/v1beta1", "certificates.k8s.io/v1"},
        {"MutatingAdmissionPolicy", "admissionregistration.k8s.io/v1beta1", "admissionregistration.k8s.io/v1"},
        {"MutatingAdmissionPolicyBinding", "admissionregistration.k8s.io/v1beta1", "admissionregistration.k8s.io/v1"},
        {"IPAddress", "networking.k8s.io/v1beta1", "networking.k8s.io/v1"},
        {"ServiceCIDR", "networking.k8s.io/v1beta1", "networking.k8s.io/v1"},
        {"VolumeAttributesClass", "storage.k8s.io/v1beta1", "storage.k8s.io/v1"}};
    for (size_t i = 0; i < ARRAY_LEN(same); i++)
        if (slice_is(api_version, same[i].stored) && (same[i].kind == NULL || slice_is(kind, same[i].kind)))
            return slice_str(same[i].served);
    return api_version;
}

static int from_protobuf(struct json_doc *d, struct slice key, struct slice value, struct buf *out, struct err *reterr)
{
    struct proto_envelope e;
    struct json *tree;
    int code = proto_open(value, &e, reterr);
    if (code != 0)
        return code;
    const struct slice api_version = served_version(e.api_version, e.kind);
    const struct kind *k = find_kind(api_version, e.kind);
    if (k == NULL || k->never_stored)
        return unserved(key, e.api_version, e.kind, out, reterr);
    code = proto_decode(d, k->type, e.raw, &tree, reterr);
    if (code != 0)
        return code;
    json_set_string(d, tree, "kind", e.kind);
    json_set_string(d, tree, "apiVersion", api_version);
    return store(d, k, tree, out, reterr);
}

/* JSON values are built-in kinds, such as CRDs, or custom resources, which their schema decodes later. */
static int from_json(struct json_doc *d, struct slice value, struct buf *out, struct err *reterr)
{
    struct json *tree;
    int code = json_parse(d, value, &tree, reterr);
    if (code != 0)
        return code;
    if (slice_is(json_string_at(tree, "apiVersion"), "apiextensions.k8s.io/v1beta1"))
        definition_renew(d, tree);
    const struct slice kind = json_string_at(tree, "kind"),
                       api_version = served_version(json_string_at(tree, "apiVersion"), kind);
    const struct kind *k = find_kind(api_version, kind);
    if (k != NULL && !k->never_stored) {
        json_set_string(d, tree, "apiVersion", api_version);
        return store(d, k, tree, out, reterr);
    }
    json_print(tree, out);
    return KUBERNETES_CHANGED;
}

int kubernetes_stored(struct slice key, struct slice value, struct buf *out, struct err *reterr)
{
    if (kubernetes_is_internal(key))
        return KUBERNETES_OWN;
    if (slice_has_prefix(value, SLICE("k8s:enc:")))
        return err_set(reterr, ERR_FORMAT, "it is encrypted");
    const bool is_protobuf = slice_has_prefix(value, SLICE("k8s\0"));
    if (!is_protobuf && !slice_has_prefix(value, SLICE("{")))
        return KUBERNETES_SAME;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int code = is_protobuf ? from_protobuf(d, key, value, out, reterr) : from_json(d, value, out, reterr);
    if (code >= 0)
        return code;
    /* The decoder reports errors as for a request. */
    return err_wrap(reterr, code == ERR_BAD_REQUEST ? ERR_CORRUPT : code, "it cannot be read");
}

/* --- lost fields --- */

static const struct field *field_numbered(const struct type *t, uint64_t number)
{
    const struct field *f = type_fields(t);
    while (f->name != NULL && f->proto != number)
        f++;
    return f->name != NULL ? f : NULL;
}

static void note_lost(const struct type *t, const struct field *f, uint64_t number, struct buf *out)
{
    SCOPED_TEXT char *line = f != NULL
                                 ? mem_printf("the field %s of %s\n", f->name, t->name)
                                 : mem_printf("the protobuf field %llu of %s\n", (unsigned long long)number, t->name);
    if (out->size == 0 || strstr(out->data, line) == NULL)
        buf_append_str(out, line);
}

/* The values of a map are the field 2 of its entries. */
static struct slice message_in(const struct field *f, struct slice bytes)
{
    struct proto_field part;
    if (f->shape != FIELD_MAP)
        return bytes;

    for (struct proto_reader entry = proto_reader(bytes); proto_next(&entry, &part);)
        if (part.number == 2)
            return part.bytes;
    return SLICE("");
}

static void find_lost(const struct type *t, struct slice message, unsigned depth, struct buf *out)
{
    struct proto_field wire;
    for (struct proto_reader in = proto_reader(message); depth < PROTO_DEPTH_MAX && proto_next(&in, &wire);) {
        if (wire.wire == PROTO_VARINT ? wire.value == 0 : wire.bytes.size == 0) /* Go also writes unset fields */
            continue;

        const struct field *f = field_numbered(t, wire.number);
        if (f == NULL || f->since == SINCE_DISABLED)
            note_lost(t, f, wire.number, out);
        else if (f->type == FIELD_OBJECT && wire.wire == PROTO_BYTES)
            find_lost(f->object, message_in(f, wire.bytes), depth + 1, out);
    }
}

void kubernetes_lost_fields(struct slice value, struct buf *out)
{
    struct proto_envelope e;
    if (proto_open(value, &e, NULL) != 0) /* a custom resource keeps all its fields */
        return;

    const struct kind *k = find_kind(served_version(e.api_version, e.kind), e.kind);
    if (k != NULL)
        find_lost(k->type, e.raw, 0, out);
}
