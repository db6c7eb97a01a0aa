/* CertificateSigningRequest, certificates.k8s.io/v1. Its spec never changes; who approves writes conditions through
 * `approval`, who signs the certificate through `status`. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/fields/check.h"
#include "apiserver/fields/print/columns.h"
#include "apiserver/fields/names.h"
#include "apiserver/fields/user.h"
#include "apiserver/kinds/auth/auth.h"
#include "apiserver/kinds/shared/certificate_rules.h"
#include "apiserver/kinds/shared/object_rows.h"
#include "apiserver/kinds/shared/types.h"
#include "common/crypto/pki_csr.h"
#include "common/crypto/pki_pod.h"
#include "common/encoding/base64.h"
#include "common/encoding/pem.h"
#include "common/kube/host_names.h"
#include "common/mem.h"

#define SECONDS_MIN 600

static const char *const usages[] = {"any",
                                     "cert sign",
                                     "client auth",
                                     "code signing",
                                     "content commitment",
                                     "crl sign",
                                     "data encipherment",
                                     "decipher only",
                                     "digital signature",
                                     "email protection",
                                     "encipher only",
                                     "ipsec end system",
                                     "ipsec tunnel",
                                     "ipsec user",
                                     "key agreement",
                                     "key encipherment",
                                     "microsoft sgc",
                                     "netscape sgc",
                                     "ocsp signing",
                                     "s/mime",
                                     "server auth",
                                     "signing",
                                     "timestamping",
                                     NULL};
static const char *const statuses[] = {"True", "False", "Unknown", NULL};

static void check_request(struct check *c, const struct json *v);
static void check_signer(struct check *c, const struct json *v);
static void check_seconds(struct check *c, const struct json *v);
static void check_usages(struct check *c, const struct json *v);
static void check_conditions(struct check *c, const struct json *v);
static void check_csr_condition(struct check *c, const struct json *v);
static void check_csr_spec(struct check *c, const struct json *v);

static const struct field fields_certificate_signing_request_spec[] = {
    {.name = "request",
     .type = FIELD_BYTES,
     .proto = 1,
     .flags = FIELD_REQUIRED | FIELD_TOLD,
     .check = check_request,
     .doc = "Certificate request (PKCS#10) in PEM."},
    {.name = "username", .type = FIELD_STRING, .proto = 2, .doc = "Name of the requester; set by the server."},
    {.name = "uid", .type = FIELD_STRING, .proto = 3, .doc = "UID of the requester; set by the server."},
    {.name = "groups",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 4,
     .doc = "Groups of the requester; set by the server."},
    {.name = "usages",
     .type = FIELD_STRING,
     .shape = FIELD_LIST,
     .proto = 5,
     .check = check_usages,
     .published = usages,
     .doc = "Key usages, such as \"client auth\"."},
    {.name = "extra",
     .type = FIELD_RAW,
     .shape = FIELD_MAP,
     .proto = 6,
     .doc = "Additional attributes of the requester; set by the server."},
    {.name = "signerName",
     .type = FIELD_STRING,
     .proto = 7,
     .flags = FIELD_REQUIRED,
     .check = check_signer,
     .doc = "Requested signer: a domain and a path."},
    {.name = "expirationSeconds",
     .type = FIELD_INT32,
     .proto = 8,
     .flags = FIELD_POINTER,
     .check = check_seconds,
     .doc = "Requested validity in seconds, at least 600. The signer may choose less."},
    {.name = NULL},
};
static const struct type type_certificate_signing_request_spec = {
    .name = "CertificateSigningRequestSpec",
    .doc = "The certificate request and its requester.",
    .fields = fields_certificate_signing_request_spec,
    .check = check_csr_spec,
};

static const struct field fields_certificate_signing_request_condition[] = {
    {.name = "type", .type = FIELD_STRING, .proto = 1, .flags = FIELD_REQUIRED, .doc = "Approved, Denied or Failed."},
    {.name = "reason", .type = FIELD_STRING, .proto = 2, .doc = "Machine-readable reason, in one word."},
    {.name = "message", .type = FIELD_STRING, .proto = 3, .doc = "Human-readable details."},
    {.name = "lastUpdateTime",
     .type = FIELD_TIME,
     .proto = 4,
     .flags = FIELD_ALWAYS,
     .doc = "When the condition was last written."},
    {.name = "lastTransitionTime",
     .type = FIELD_TIME,
     .proto = 5,
     .flags = FIELD_ALWAYS,
     .doc = "When the status last changed."},
    {.name = "status",
     .type = FIELD_STRING,
     .proto = 6,
     .flags = FIELD_REQUIRED,
     .doc = "True, False or Unknown; always True for a decision."},
    {.name = NULL},
};
static const struct type type_certificate_signing_request_condition = {
    .name = "CertificateSigningRequestCondition",
    .doc = "A decision about a request, or its failure.",
    .fields = fields_certificate_signing_request_condition,
    .check = check_csr_condition,
};

static const struct field fields_certificate_signing_request_status[] = {
    {.name = "conditions",
     .type = FIELD_OBJECT,
     .shape = FIELD_LIST,
     .object = &type_certificate_signing_request_condition,
     .proto = 1,
     .list = LIST_MAP,
     .list_keys = "type",
     .check = check_conditions,
     .doc = "Decisions about the request."},
    {.name = "certificate", .type = FIELD_BYTES, .proto = 2, .doc = "The signed certificate in PEM, with its issuers."},
    {.name = NULL},
};
static const struct type type_certificate_signing_request_status = {
    .name = "CertificateSigningRequestStatus",
    .doc = "Outcome of the request.",
    .fields = fields_certificate_signing_request_status,
};

static const struct field fields_certificate_signing_request[] = {
    OBJECT_ROWS,
    SPEC_ROW(type_certificate_signing_request_spec, FIELD_REQUIRED | FIELD_ALWAYS),
    STATUS_ROW(type_certificate_signing_request_status, 3),
    {.name = NULL},
};
static const struct type type_certificate_signing_request = {
    .name = "CertificateSigningRequest",
    .doc = "Requests a certificate from a signer.",
    .fields = fields_certificate_signing_request,
};



static void check_request(struct check *c, const struct json *v)
{
    struct buf pem = {0};
    (void)base64_decode(json_string(v), &pem); /* decoding the object has checked it */
    if (!text_has(buf_slice(&pem), "-----BEGIN CERTIFICATE REQUEST-----") ||
        !text_has(buf_slice(&pem), "-----END CERTIFICATE REQUEST-----"))
        check_fail(c, CHECK_INVALID, v, "PEM block type must be CERTIFICATE REQUEST");
    buf_release(&pem);
}

static void check_csr_spec(struct check *c, const struct json *v)
{
    if (json_string_at(v, "request").size == 0)
        check_fail_shown(c, "request", CHECK_INVALID, "null", "PEM block type must be CERTIFICATE REQUEST");
    if (json_size(json_get(v, "usages")) == 0)
        check_fail_at(c, "usages", CHECK_REQUIRED, NULL, "%s", "");
}

static void check_usages(struct check *c, const struct json *v)
{
    check_each_of(c, v, usages);
    check_each_once(c, v);
}

static void check_signer(struct check *c, const struct json *v)
{
    check_signer_name(c, v);
    if (slice_is(json_string(v), "kubernetes.io/legacy-unknown"))
        check_fail(c, CHECK_INVALID, v, "the legacy signerName is not allowed via this API version");
}

static void check_seconds(struct check *c, const struct json *v)
{
    if (json_int_or(v, 0) < SECONDS_MIN)
        check_fail(c, CHECK_INVALID, v, "may not specify a duration less than %d seconds (10 minutes)", SECONDS_MIN);
}

static void check_csr_condition(struct check *c, const struct json *v)
{
    static const char *const final[] = {"Approved", "Denied", "Failed"}, *const only_true[] = {"True", NULL};
    bool is_final = false;
    const struct json *status = json_get(v, "status");
    for (size_t i = 0; i < ARRAY_LEN(final); i++)
        is_final |= slice_is(json_string_at(v, "type"), final[i]);
    if (json_string(status).size == 0)
        return; /* told as missing */
    const char *const *allowed = is_final ? only_true : statuses;
    for (size_t i = 0; allowed[i] != NULL; i++)
        if (slice_is(json_string(status), allowed[i]))
            return;
    check_fail_one_of_at(c, "status", status, allowed);
}

static const struct json *condition(const struct json *list, const char *type)
{
    struct json_iterator i = json_iterate(list);
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "type"), type))
            return i.value;
    return NULL;
}

static void check_conditions(struct check *c, const struct json *v)
{
    struct json_iterator i = json_iterate(v);
    struct seen seen = {0};
    bool approved = condition(v, "Approved") != NULL;
    while (json_next(&i)) {
        struct slice type = json_string_at(i.value, "type");
        size_t mark = check_enter_index(c, i.position - 1);
        if (seen_text_before(&seen, type))
            check_fail_text_at(c, "type", CHECK_DUPLICATE, type, "%s", "");
        check_leave(c, mark);
        if (approved && slice_is(type, "Denied"))
            check_fail_text(c, CHECK_INVALID, type, "Approved and Denied conditions are mutually exclusive");
    }
    seen_release(&seen);
}

/* Every reader of the request sees this field, so a signer must not put a key there. */
static void check_blocks(struct check *c, struct slice pem)
{
    const struct slice shown = SLICE("<certificate data>");
    SCOPED(pem_block_release) struct pem_block block = {0};
    struct pki_facts facts;
    const size_t first = c->count;
    bool has_block = false;

    while (c->count == first && pem_next(&pem, &block)) {
        has_block = true;
        if (!slice_is(block.type, PEM_CERTIFICATE))
            check_fail_text(c, CHECK_INVALID, shown, "only CERTIFICATE PEM blocks are allowed, found \"%.*s\"",
                            (int)MIN(block.type.size, (size_t)64), block.type.data);
        else if (block.has_headers)
            check_fail_text(c, CHECK_INVALID, shown, "no PEM headers are permitted");
        else if (!pki_facts_read(buf_slice(&block.bytes), &facts))
            check_fail_text(c, CHECK_INVALID, shown, "x509: malformed certificate");
    }
    if (!has_block)
        check_fail_text(c, CHECK_INVALID, shown, "must contain at least one CERTIFICATE PEM block");
}

static void check_certificate(struct check *c, const struct json *now, const struct json *was)
{
    struct buf pem = {0};
    if (json_same(now, was))
        return;
    const size_t mark = check_enter(c, "status.certificate");
    (void)base64_decode(json_string(now), &pem); /* decoding the object has checked it */
    if (was != NULL)
        check_fail(c, CHECK_FORBIDDEN, NULL, "updates may not modify existing certificate content");
    else if (pem.size > PKI_CSR_BYTES_MAX) /* it is parsed on the event loop */
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", PKI_CSR_BYTES_MAX);
    else
        check_blocks(c, buf_slice(&pem));
    check_leave(c, mark);
    buf_release(&pem);
}

/* What was decided stays, and only who signs writes the certificate. */
static void check_update(struct check *c, const struct json *object, const struct json *old)
{
    static const char *const final[] = {"Approved", "Denied", "Failed"};
    for (size_t i = 0; i < ARRAY_LEN(final); i++)
        if (condition(json_at(old, "status.conditions"), final[i]) != NULL &&
            condition(json_at(object, "status.conditions"), final[i]) == NULL)
            check_fail_at(c, "status.conditions", CHECK_FORBIDDEN, NULL,
                          "updates may not remove a condition of type \"%s\"", final[i]);
    for (size_t i = 0; i < 2 && (c->subresource == NULL || strcmp(c->subresource, "approval") != 0); i++)
        if (condition(json_at(old, "status.conditions"), final[i]) == NULL &&
            condition(json_at(object, "status.conditions"), final[i]) != NULL)
            check_fail_at(c, "status.conditions", CHECK_FORBIDDEN, NULL, "updates may not add a condition of type \"%s\"", final[i]);
    check_certificate(c, json_at(object, "status.certificate"), json_at(old, "status.certificate"));
}

/* Once, because the request cannot change and its signature is costly to verify. */
static void check_create(struct check *c, const struct json *object)
{
    struct buf pem = {0};
    struct arena memory = {0};
    struct pki_csr request;
    struct err why;
    if (c->count == 0 && base64_decode(json_string_at(object, "spec.request"), &pem) == 0 &&
        pki_csr_read(buf_slice(&pem), &memory, &request, &why) != 0)
        check_fail_text_at(c, "spec.request", CHECK_INVALID, SLICE("<request data>"), "%s", why.message);
    arena_clear(&memory);
    buf_release(&pem);
}


/* Times that a client leaves out; of a condition that was there before, what stood there. */
static void fill_times(struct json_doc *d, struct json *list, const struct json *old, const char *now)
{
    struct json_iterator i = json_iterate(list);
    struct elements before;
    elements_init(&before, old, "type");
    while (json_next(&i)) {
        const struct json *was = elements_get(&before, json_string_at(i.value, "type"));
        struct slice since = {NULL, 0};
        if (was != NULL && json_equal(json_get(was, "status"), json_get(i.value, "status")))
            since = json_string_at(was, "lastTransitionTime");
        if (json_string_at(i.value, "lastUpdateTime").size == 0)
            json_set_str(d, i.value, "lastUpdateTime", now);
        if (json_string_at(i.value, "lastTransitionTime").size == 0)
            json_set_string(d, i.value, "lastTransitionTime", since.size > 0 ? since : slice_str(now));
    }
    elements_release(&before);
}

/* Restores the condition of this type, in its place if the client has sent it. Validation refuses a new one. */
static struct json *restore(struct json_doc *d, const struct json *list, const struct json *before, const char *type)
{
    const struct json *was = condition(before, type), *sent = condition(list, type);
    struct json *out = json_new_array(d);
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        json_append(out, json_copy(d, was != NULL && i.value == sent ? was : i.value));
    if (was != NULL && sent == NULL)
        json_append(out, json_copy(d, was));
    return out;
}

/* `approval` writes the conditions alone, `status` everything but decisions, which it takes from before. */
static void keep(struct json_doc *d, struct json *object, const struct json *old, const char *subresource,
                 const char *now)
{
    bool of_approval = strcmp(subresource, "approval") == 0;
    struct json *merged = json_copy(d, json_at(object, "status.conditions"));
    const struct json *before = json_at(old, "status.conditions");
    struct json *status = json_ensure_object(d, object, "status");
    fill_times(d, merged, before, now);
    if (!of_approval)
        merged = restore(d, restore(d, merged, before, "Approved"), before, "Denied");
    if (json_size(merged) > 0)
        json_set(d, status, "conditions", merged);
    else
        (void)json_remove(status, "conditions"); /* absent is as good */
    if (of_approval && json_at(old, "status.certificate") != NULL)
        json_set(d, status, "certificate", json_copy(d, json_at(old, "status.certificate")));
    else if (of_approval)
        (void)json_remove(status, "certificate"); /* absent is as good */
    json_set(d, object, "spec", json_copy(d, json_get(old, "spec")));
}

/* The approver's evidence that a node has an address. Headers such as X-Forwarded-For are the client's own text. */
static void stamp_source(struct json_doc *d, struct json *spec, const struct user *user)
{
    (void)json_remove(json_get(spec, "extra"), HOST_SOURCE_EXTRA); /* an authenticator cannot supply it */
    if (user->address.size == 0 || !slice_has_prefix(user->name, SLICE("system:node:")) ||
        !slice_is(json_string_at(spec, "signerName"), "kubernetes.io/kubelet-serving"))
        return;
    struct json *list = json_new_array(d);
    json_append(list, json_new_string(d, user->address));
    json_set(d, json_ensure_object(d, spec, "extra"), HOST_SOURCE_EXTRA, list);
}

/* Who asks is what the server knows, not what the request says. */
static void stamp_user(struct json_doc *d, struct json *o, const struct user *user)
{
    static const char *const own[] = {"username", "uid", "groups", "extra"};
    struct json *spec = json_ensure_object(d, o, "spec");
    for (size_t i = 0; i < ARRAY_LEN(own); i++)
        (void)json_remove(spec, own[i]); /* absent is as good */
    json_set_string(d, spec, "username", user->name);
    if (user->uid.size > 0)
        json_set_string(d, spec, "uid", user->uid);
    if (user->group_count > 0)
        json_set(d, spec, "groups", user_groups(user, d));
    if (json_size(user->extra) > 0)
        json_set(d, spec, "extra", json_copy(d, user->extra));
    stamp_source(d, spec, user);
}

static void prepare_update(struct json_doc *d, struct json *o, const struct json *old)
{
    json_set(d, o, "spec", json_copy(d, json_get(old, "spec")));
}

static const struct column columns[] = {
    {.name = "Name", .type = "string", .format = "name", .doc = "Name of the object, unique in the cluster."},
    {.name = "Age", .type = "string", .doc = "Time since the object was created."},
    {.name = "SignerName", .type = "string", .doc = "Requested signer."},
    {.name = "Requestor", .type = "string", .doc = "The user who made the request."},
    {.name = "RequestedDuration", .type = "string", .doc = "Requested validity of the certificate."},
    {.name = "Condition", .type = "string", .doc = "Outcome of the request."},
    {.name = NULL},
};

static void row(const struct json *o, const struct column_now *now, struct cells *out)
{
    const struct json *conditions = json_at(o, "status.conditions");
    int64_t seconds = json_int_at(o, "spec.expirationSeconds", -1);
    char age[AGE_TEXT_MAX] = "<none>";
    if (seconds >= 0)
        age_text(seconds, age);
    cells_add(out, json_string_at(o, "metadata.name"));
    cells_age(out, json_string_at(o, "metadata.creationTimestamp"), now);
    cells_or(out, json_string_at(o, "spec.signerName"), "<none>");
    cells_add(out, json_string_at(o, "spec.username"));
    cells_str(out, age);
    cells_printf(out, "%s%s%s",
                 condition(conditions, "Denied") != NULL     ? "Denied"
                 : condition(conditions, "Approved") != NULL ? "Approved"
                                                             : "Pending",
                 condition(conditions, "Failed") != NULL ? ",Failed" : "",
                 json_string_at(o, "status.certificate").size > 0 ? ",Issued" : "");
}

static const char *const short_names[] = {"csr", NULL};
static const struct subresource subresources[] = {
    {"approval", "certificates.k8s.io", "v1", "CertificateSigningRequest", "get,patch,update", CONNECTS_NOT},
    {"status", "certificates.k8s.io", "v1", "CertificateSigningRequest", "get,patch,update", CONNECTS_NOT},
    {.name = NULL},
};
static const struct selectable selectable[] = {
    {.label = "spec.signerName"},
    {.label = NULL},
};

const struct kind kind_certificatesigningrequest = {
    .group = "certificates.k8s.io",
    .version = "v1",
    .name = "CertificateSigningRequest",
    .plural = "certificatesigningrequests",
    .singular = "certificatesigningrequest",
    .short_names = short_names,
    .storage_prefix = "certificatesigningrequests",
    .check_name = name_check_path_segment,
    .verbs = "create,delete,deletecollection,get,list,patch,update,watch",
    .type = &type_certificate_signing_request,
    .subresources = subresources,
    .selectable = selectable,
    .columns = columns,
    .row = row,
    .stamp_user = stamp_user,
    .prepare_update = prepare_update,
    .check_update = check_update,
    .keep = keep,
    .no_generation = true,
    .spec_has_no_manager = true,
    .check_create = check_create,
};
