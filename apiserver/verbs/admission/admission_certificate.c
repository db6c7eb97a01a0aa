/* The admission plugin CertificateSubjectRestriction. */
#include "common/base.h"

#include "apiserver/kinds/kinds.h"
#include "apiserver/verbs/admission/admission.h"
#include "common/encoding/base64.h"
#include "common/crypto/pki_csr.h"

#define CLIENT_SIGNER "kubernetes.io/kube-apiserver-client"

/* An unreadable request passes here. Its signer rejects it. */
static bool asks_for_group(const struct json *csr, const char *group)
{
    SCOPED(buf_release) struct buf pem = {0};
    struct arena arena = {0};
    struct pki_csr requested = {0};
    bool found = false;
    if (base64_decode(json_string_at(csr, "spec.request"), &pem) == 0 &&
        pki_csr_read(buf_slice(&pem), &arena, &requested, NULL) == 0)
        for (size_t i = 0; i < requested.organization_count; i++)
            found = found || strcmp(requested.organizations[i], group) == 0;
    arena_clear(&arena);
    return found;
}

int admission_certificate(const struct admission *a, struct failure *f)
{
    if (a->v->kind != &kind_certificatesigningrequest || a->old != NULL ||
        !slice_is(json_string_at(a->object, "spec.signerName"), CLIENT_SIGNER) ||
        !asks_for_group(a->object, "system:masters"))
        return 0;
    return admission_forbid(a, f, "use of " CLIENT_SIGNER " signer with system:masters group is not allowed");
}
