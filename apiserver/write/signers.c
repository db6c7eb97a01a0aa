/* Who may act for a signer: the right `approve`, `sign` or `attest` on `signers`, by the signer's name or for all of its
 * domain. */
#include "common/base.h"

#include "apiserver/auth/auth.h"
#include "apiserver/auth/authz/authz.h"
#include "apiserver/kinds/auth/certificate_status.h"
#include "apiserver/write/write_parts.h"

static bool may(const struct api_request *r, const char *verb, struct slice name)
{
    struct attributes a = {.is_resource = true,
                           .verb = slice_str(verb),
                           .group = slice_str(r->route.kind->group),
                           .version = SLICE("*"),
                           .resource = SLICE("signers"),
                           .name = name};
    return authorizer_allows(r->api->authorizer, &r->user, &a, NULL);
}

static bool may_for_signer(const struct api_request *r, const char *verb, struct slice signer)
{
    struct slice rest = signer;
    const struct slice domain = slice_cut(&rest, '/');
    SCOPED_TEXT char *all = mem_printf("%.*s/*", SLICE_ARGS(domain));
    return may(r, verb, signer) || may(r, verb, slice_str(all));
}

static bool writes(const struct api_request *r, const char *subresource)
{
    return r->route.sub != NULL && strcmp(r->route.sub->name, subresource) == 0;
}

static bool changes_status(const struct api_request *r, const struct json *object, const struct json *old)
{
    return writes(r, "status") && !json_equal(json_get(object, "status"), json_get(old, "status"));
}

static int check_signing_request(struct api_request *r, const struct json *object, const struct json *old)
{
    const struct slice signer = json_string_at(old, "spec.signerName");
    const bool approves = writes(r, "approval");
    const char *verb = approves ? "approve" : "sign";
    if (signer.size == 0 || (!approves && !changes_status(r, object, old)) || may_for_signer(r, verb, signer))
        return 0;

    return failure_forbidden(&r->failure, r->route.kind, buf_slice(&r->write->name),
                             "user not permitted to %s requests with signerName \"%.*s\"", verb, SLICE_ARGS(signer));
}

/* Kubernetes reports the missing right as an invalid field. */
static int check_pod_request(struct api_request *r, const struct json *object, const struct json *old)
{
    const struct slice signer = json_string_at(old, "spec.signerName");
    struct check *c = &r->failure.check;
    if (!changes_status(r, object, old))
        return 0;

    check_certificate_status(c, object, old, r->write->facts.now_us);
    if (c->count == 0 && !may_for_signer(r, "sign", signer))
        check_fail_at(c, "spec.signerName", CHECK_FORBIDDEN, NULL,
                      "User \"%.*s\" is not permitted to \"sign\" for signer \"%.*s\"", SLICE_ARGS(r->user.name),
                      SLICE_ARGS(signer));
    return c->count == 0 ? 0 : failure_invalid(&r->failure, r->route.kind, buf_slice(&r->write->name));
}

static int check_bundle(struct api_request *r, const struct json *object, const struct json *old)
{
    const struct slice signer = json_string_at(object, "spec.signerName");
    if (r->write->kind == WRITE_DELETE || signer.size == 0 ||
        (old != NULL && only_collects_garbage(r->doc, object, old)) || may_for_signer(r, "attest", signer))
        return 0;

    return failure_forbidden(&r->failure, r->route.kind, json_string_at(object, "metadata.name"),
                             "user not permitted to attest for signerName \"%.*s\"", SLICE_ARGS(signer));
}

int signers_check(struct api_request *r, const struct json *object, const struct json *old)
{
    const struct kind *k = r->route.kind;
    if (k == &kind_certificatesigningrequest)
        return check_signing_request(r, object, old);
    if (k == &kind_podcertificaterequest)
        return check_pod_request(r, object, old);
    return k == &kind_clustertrustbundle ? check_bundle(r, object, old) : 0;
}
