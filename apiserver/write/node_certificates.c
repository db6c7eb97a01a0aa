/* Compares a node's PodCertificateRequest with its Node, pod and ServiceAccount; see node_certificates.h.
 * A signer trusts these fields. The messages are Kubernetes'. */
#include "common/base.h"

#include "apiserver/auth/authz/authz.h"
#include "apiserver/kinds/shared/certificate_rules.h"
#include "apiserver/write/node_certificates.h"
#include "apiserver/write/write_parts.h"

struct claimed {
    struct api_request *r;
    const struct json *spec;
    struct slice name; /* the request's */
    const char *pod;   /* "namespace/name" */
};

static const char *field(const struct claimed *q, const char *name)
{
    return json_string_at(q->spec, name).data; /* validation requires each */
}

/* Finds the object that `name_field` names. */
static int find(const struct claimed *q, const struct kind *k, const char *name_field, const struct json **ret)
{
    struct api_request *r = q->r;
    const struct slice name = json_string_at(q->spec, name_field);
    *ret = r->write->view.get(&r->write->view, k, r->route.namespace, name);
    return *ret != NULL ? 0 : failure_not_found(&r->failure, k, name);
}

static const char *uid_of(const struct json *object) { return json_string_at(object, "metadata.uid").data; }

static bool has_uid(const struct claimed *q, const struct json *object, const char *uid_field)
{
    return slice_equal(json_string_at(object, "metadata.uid"), json_string_at(q->spec, uid_field));
}

static int check_node(const struct claimed *q, struct slice requester)
{
    const struct json *node;
    if (!slice_equal(json_string_at(q->spec, "nodeName"), requester))
        return request_forbid(q->r, q->name,
                              "PodCertificateRequest.Spec.NodeName=\"%s\", which is not the requesting node \"%.*s\"",
                              field(q, "nodeName"), SLICE_ARGS(requester));

    const int code = find(q, &kind_node, "nodeName", &node);
    if (code != 0 || has_uid(q, node, "nodeUID"))
        return code;
    return request_forbid(q->r, q->name,
                          "PodCertificateRequest for pod \"%s\" names node UID \"%s\", inconsistent with the running "
                          "node (\"%s\")",
                          q->pod, field(q, "nodeUID"), uid_of(node));
}

static int check_pod(const struct claimed *q, const struct json *pod)
{
    const struct slice account = json_string_at(pod, "spec.serviceAccountName");
    if (!has_uid(q, pod, "podUID"))
        return request_forbid(q->r, q->name,
                              "PodCertificateRequest for pod \"%s\" contains pod UID (\"%s\") which differs from "
                              "running pod \"%s\"",
                              q->pod, field(q, "podUID"), uid_of(pod));
    if (!slice_equal(json_string_at(pod, "spec.nodeName"), json_string_at(q->spec, "nodeName")))
        return request_forbid(q->r, q->name,
                              "pod \"%s\" is not running on node \"%s\" named in the PodCertificateRequest", q->pod,
                              field(q, "nodeName"));
    if (json_get(json_at(pod, "metadata.annotations"), "kubernetes.io/config.mirror") != NULL)
        return request_forbid(q->r, q->name, "pod \"%s\" is a mirror pod", q->pod);
    if (!slice_equal(account, json_string_at(q->spec, "serviceAccountName")))
        return request_forbid(q->r, q->name,
                              "PodCertificateRequest for pod \"%s\" contains serviceAccountName (\"%s\") that differs "
                              "from running pod (\"%.*s\")",
                              q->pod, field(q, "serviceAccountName"), SLICE_ARGS(account));
    return 0;
}

static int check_account(const struct claimed *q)
{
    const struct json *account;
    const int code = find(q, &kind_serviceaccount, "serviceAccountName", &account);
    if (code != 0 || has_uid(q, account, "serviceAccountUID"))
        return code;
    return request_forbid(q->r, q->name,
                          "PodCertificateRequest for pod \"%s\" names service account UID \"%s\", which differs from "
                          "the running service account (\"%s\")",
                          q->pod, field(q, "serviceAccountUID"), uid_of(account));
}

static bool mounts_signer(const struct json *pod, struct slice signer)
{
    for (struct json_iterator volume = json_iterate(json_at(pod, "spec.volumes")); json_next(&volume);)
        for (struct json_iterator s = json_iterate(json_at(volume.value, "projected.sources")); json_next(&s);)
            if (slice_equal(json_string_at(s.value, "podCertificate.signerName"), signer))
                return true;
    return false;
}

/* Roles can allow further signers. */
static int check_signer(const struct claimed *q, const struct json *pod)
{
    const struct slice signer = json_string_at(q->spec, "signerName");
    SCOPED_TEXT char *resource = signer_with_colon(signer);
    const struct attributes a = {.is_resource = true,
                                 .verb = SLICE("request-serviceaccounts-podcertificate-signer"),
                                 .group = slice_str(kind_podcertificaterequest.group),
                                 .version = slice_str(kind_podcertificaterequest.version),
                                 .resource = slice_str(resource),
                                 .namespace = q->r->route.namespace,
                                 .name = json_string_at(q->spec, "serviceAccountName")};
    if (mounts_signer(pod, signer) || authorizer_allows(q->r->api->authorizer, &q->r->user, &a, NULL))
        return 0;
    return request_forbid(q->r, q->name,
                          "pod \"%s\" does not mount a podCertificate projected volume for signer \"%s\"", q->pod,
                          signer.data);
}

int node_certificates_check(struct api_request *r, struct slice node, const struct json *object, const struct json *old)
{
    if (object == NULL || old != NULL)
        return request_forbid(r, json_string_at(old, "metadata.name"), "unexpected operation %s",
                              object == NULL ? "DELETE" : "UPDATE");

    SCOPED_TEXT char *pod_key =
        mem_printf("%.*s/%.*s", SLICE_ARGS(r->route.namespace), SLICE_ARGS(json_string_at(object, "spec.podName")));
    const struct claimed q = {r, json_get(object, "spec"), json_string_at(object, "metadata.name"), pod_key};
    const struct json *pod = NULL;

    int code = check_node(&q, node);
    if (code == 0)
        code = find(&q, &kind_pod, "podName", &pod);
    if (code == 0)
        code = check_pod(&q, pod);
    if (code == 0)
        code = check_account(&q);
    return code == 0 ? check_signer(&q, pod) : code;
}
