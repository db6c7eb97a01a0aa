/* The rules of the built-in signers; see csr.h. */
#include "common/base.h"

#include "common/encoding/base64.h"
#include "common/kube/fields.h"
#include "controllers/auth/csr.h"
#include "controllers/framework/shared.h"

bool csr_is(const struct json *csr, const char *condition)
{
    const struct json *c = condition_find(json_get(csr, "status"), condition);
    return c != NULL && !slice_is(json_string_at(c, "status"), "False");
}

bool csr_is_issued(const struct json *csr) { return json_string_at(csr, "status.certificate").size > 0; }

int csr_read(const struct json *csr, struct arena *arena, struct buf *ret_pem, struct pki_csr *ret, struct err *reterr)
{
    if (base64_decode(json_string_at(csr, "spec.request"), ret_pem) != 0)
        return err_set(reterr, ERR_BAD_REQUEST, "the request is not base64");
    return pki_csr_read(buf_slice(ret_pem), arena, ret, reterr);
}

/* --- the rules of each signer --- */

static bool uses(const struct json *csr, const char *usage) { return json_has(json_at(csr, "spec.usages"), usage); }

/* Requires exactly these usages. "key encipherment" is optional, because only RSA keys use it. */
static int validate_usages(const struct json *csr, const char *purpose, struct err *reterr)
{
    size_t n = 2u + uses(csr, "key encipherment");
    if (uses(csr, purpose) && uses(csr, "digital signature") && json_size(json_at(csr, "spec.usages")) == n)
        return 0;
    bool client = strcmp(purpose, "client auth") == 0; /* the message lists them alphabetically */
    return err_set(reterr, ERR_INVALID, "usages did not match [%sdigital signature key encipherment%s]",
                   client ? "client auth " : "", client ? "" : " server auth");
}

static int validate_node(const struct pki_csr *requested, struct err *reterr)
{
    if (requested->organization_count != 1 || strcmp(requested->organizations[0], "system:nodes") != 0)
        return err_set(reterr, ERR_INVALID, "subject organization is not system:nodes");
    if (!slice_has_prefix(slice_str(requested->common_name), SLICE("system:node:")))
        return err_set(reterr, ERR_INVALID, "subject common name does not begin with system:node:");
    if (requested->email_count > 0)
        return err_set(reterr, ERR_INVALID, "Email subjectAltNames are not allowed");
    if (requested->uri_count > 0)
        return err_set(reterr, ERR_INVALID, "URI subjectAltNames are not allowed");
    return 0;
}

static int validate_kubelet_client(const struct json *csr, const struct pki_csr *requested, struct err *reterr)
{
    int code = validate_node(requested, reterr);
    if (code == 0 && requested->dns_name_count > 0)
        code = err_set(reterr, ERR_INVALID, "DNS subjectAltNames are not allowed");
    if (code == 0 && requested->address_count > 0)
        code = err_set(reterr, ERR_INVALID, "IP subjectAltNames are not allowed");
    return code != 0 ? code : validate_usages(csr, "client auth", reterr);
}

static int validate_kubelet_serving(const struct json *csr, const struct pki_csr *requested, struct err *reterr)
{
    int code = validate_node(requested, reterr);
    if (code == 0 && requested->dns_name_count + requested->address_count == 0)
        code = err_set(reterr, ERR_INVALID, "DNS or IP subjectAltName is required");
    return code != 0 ? code : validate_usages(csr, "server auth", reterr);
}

/* Allows any subject, because the approver has checked it. */
static int validate_client(const struct json *csr, const struct pki_csr *requested, struct err *reterr)
{
    struct json_iterator i = json_iterate(json_at(csr, "spec.usages"));
    (void)requested;
    while (json_next(&i)) {
        struct slice usage = json_string(i.value);
        if (!slice_is(usage, "client auth") && !slice_is(usage, "digital signature") &&
            !slice_is(usage, "key encipherment"))
            return err_set(reterr, ERR_INVALID, "invalid usage for client certificate: %.*s", SLICE_ARGS(usage));
    }
    return uses(csr, "client auth")
               ? 0
               : err_set(reterr, ERR_INVALID, "missing required usage for client certificate: client auth");
}

static int validate_nothing(const struct json *csr, const struct pki_csr *requested, struct err *reterr)
{
    (void)csr, (void)requested, (void)reterr;
    return 0;
}

static const struct {
    const char *name;
    int (*validate)(const struct json *csr, const struct pki_csr *requested, struct err *reterr);
} signers[] = {
    {CSR_CLIENT_SIGNER, validate_client},
    {CSR_KUBELET_SIGNER, validate_kubelet_client},
    {CSR_SERVING_SIGNER, validate_kubelet_serving},
    {"kubernetes.io/legacy-unknown", validate_nothing},
};

bool csr_signer_is_ours(struct slice signer)
{
    for (size_t i = 0; i < ARRAY_LEN(signers); i++)
        if (slice_is(signer, signers[i].name))
            return true;
    return false;
}

int csr_validate(const struct json *csr, const struct pki_csr *requested, struct err *reterr)
{
    struct slice signer = json_string_at(csr, "spec.signerName");
    for (size_t i = 0; i < ARRAY_LEN(signers); i++)
        if (slice_is(signer, signers[i].name))
            return signers[i].validate(csr, requested, reterr);
    return err_set(reterr, ERR_INVALID, "%.*s is not a built-in signer", SLICE_ARGS(signer));
}
