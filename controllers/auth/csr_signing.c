/* The csr-signing controller issues the certificate for an approved request to a built-in signer, or sets the
 * condition Failed if the signer's rules forbid it. The executor does the signing, because it needs the CA's key. */
#include "common/base.h"

#include "controllers/auth/csr.h"
#include "controllers/framework/shared.h"
#include "controllers/framework/signer.h"

#define COMPONENT "csr-signing"
#define DURATION_S_MIN 600

static const struct controller_watch signing_watches[] = {{.resource = CSRS}, {0}};

static void refuse(const struct view *v, struct plan *plan, const struct object *o, struct json *csr, const char *why)
{
    struct json *status = json_ensure_object(plan->doc, csr, "status");
    (void)condition_set(plan->doc, status, "Failed", "True", "SignerValidationFailure", why, v->wall_us);
    plan_update(plan, CSRS, o->namespace, o->name, "status", csr);
}

/* The requested validity, limited by the signer's. */
static int64_t duration_s(const struct json *csr, const struct signer *signer)
{
    int64_t requested = json_int_at(csr, "spec.expirationSeconds", signer->duration_s);
    return MIN(MAX(requested, (int64_t)DURATION_S_MIN), signer->duration_s);
}

static void sign(const struct view *v, struct plan *plan, const struct object *o, struct json *csr, struct slice pem)
{
    const struct json *usages = json_at(csr, "spec.usages");
    const char **names = arena_alloc(&plan->arena, (json_size(usages) + 1) * sizeof names[0]);
    struct json_iterator i = json_iterate(usages);
    for (size_t n = 0; json_next(&i); n++)
        names[n] = arena_strdup(&plan->arena, json_string(i.value));
    const struct json *approval = condition_find(json_get(csr, "status"), "Approved");
    struct pki_signing signing = {.ca_certificate_file = v->signer->certificate_file,
                                  .ca_key_file = v->signer->key_file,
                                  .request = arena_slice(&plan->arena, pem),
                                  .usages = names,
                                  .duration_s = duration_s(csr, v->signer),
                                  .without_dns_names =
                                      slice_is(json_string_at(approval, "reason"), CSR_APPROVED_ADDRESS)};
    struct plan_told reported = {.about = plan_about(plan, CSRS, o),
                                 .component = COMPONENT,
                                 .failed_reason = "SigningFailed",
                                 .failed_text = "Cannot sign: "};
    plan_update(plan, CSRS, o->namespace, o->name, "status", csr);
    plan_signed(plan, &signing);
    plan_told(plan, &reported);
}

static void signing_reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    struct object *o = view_get(v, CSRS, key);
    struct json *csr = o == NULL || o->deleting ? NULL : object_tree(o, plan->doc);
    struct buf pem = {0};
    struct pki_csr requested;
    struct err why;
    if (csr == NULL || !csr_signer_is_ours(json_string_at(csr, "spec.signerName")) || csr_is_issued(csr) ||
        !csr_is(csr, "Approved") || csr_is(csr, "Denied") || csr_is(csr, "Failed"))
        return;
    if (v->signer == NULL)
        plan_event_once(plan, plan_about(plan, CSRS, o), COMPONENT, "Warning", "NoSigner",
                        "The approved request cannot be signed: the controllers run without "
                        "--cluster-signing-cert-file and --cluster-signing-key-file.",
                        v->wall_us);
    else if (csr_read(csr, &plan->arena, &pem, &requested, &why) != 0 || csr_validate(csr, &requested, &why) != 0)
        refuse(v, plan, o, csr, why.message);
    else
        sign(v, plan, o, csr, buf_slice(&pem));
    buf_release(&pem);
}

const struct controller controller_csr_signing = {
    .name = "csr-signing",
    .watches = signing_watches,
    .reconcile = signing_reconcile,
};
