/* Checks the nodes' server certificates; see serving_certificates.h. */
#include "common/base.h"
#include "tools/keelson/pki/serving_certificates.h"

#include <stdio.h>

#include "common/encoding/base64.h"
#include "common/kube/host_names.h"
#include "common/map.h"
#include "common/crypto/pki_csr.h"
#include "common/mem.h"
#include "tools/keelson/settings/settings.h"

#define REQUESTS                                                                                                       \
    "/apis/certificates.k8s.io/v1/certificatesigningrequests"                                                          \
    "?fieldSelector=spec.signerName%3Dkubernetes.io%2Fkubelet-serving"
#define CONFLICT "the certificate of %.*s in the request %.*s is valid for %s, which belongs to this master"
#define CONFLICT_ADVICE "unless that key is destroyed, run keelson pki rotate-ca; then delete the request"

/* Empty if the API is unreachable, which its callers report anyway. */
static struct json_iterator list_requests(struct api *a, struct json_doc *d)
{
    struct json *list = NULL;
    struct err err;
    const bool listed = a != NULL && api_request(a, "GET", REQUESTS, NULL, d, &list, &err) == 200;
    return json_iterate(listed ? json_get(list, "items") : NULL);
}

static struct slice user_of(const struct json *csr) { return json_string_at(csr, "spec.username"); }
static struct slice name_of(const struct json *csr) { return json_string_at(csr, "metadata.name"); }

/* The master's name or address that the request's certificate is valid for, in `d`; NULL: none. */
static const char *conflict_of(const struct cluster *c, const struct json *csr, struct json_doc *d)
{
    const char *found = NULL;
    SCOPED(buf_release) struct buf pem = {0}, hosts = {0}, host = {0};
    api_names(c, &hosts);
    list_append(&hosts, slice_str(c->members[0].address));

    if (base64_decode(json_string_at(csr, "status.certificate"), &pem) == 0 && pem.size > 0)
        for (struct slice rest = buf_slice(&hosts); found == NULL && list_next(&rest, &host);)
            if (pki_certificate_covers(buf_slice(&pem), host.data))
                found = json_string(json_new_str(d, host.data)).data;

    return found;
}

void serving_certificates_warn(struct api *a, const struct cluster *c)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    for (struct json_iterator i = list_requests(a, d); json_next(&i);) {
        const char *host = conflict_of(c, i.value, d);
        if (host != NULL)
            (void)fprintf(stderr, "keelson: warning: " CONFLICT ": " CONFLICT_ADVICE "\n", SLICE_ARGS(user_of(i.value)),
                          SLICE_ARGS(name_of(i.value)), host);
    }
}

static bool is_newer(const struct json *a, const struct json *b)
{
    return slice_compare(json_string_at(a, "metadata.creationTimestamp"),
                         json_string_at(b, "metadata.creationTimestamp")) > 0;
}

void serving_certificates_check(struct api *a, const struct cluster *c,
                                void (*report)(void *arg, const char *remedy, const char *problem), void *arg)
{
    struct arena texts = {0};
    SCOPED_DOC struct json_doc *doc = json_doc_new();
    SCOPED(map_release) struct map newest = {0}; /* user → its last request; a node abandons the earlier ones */
    const struct json_iterator all = list_requests(a, doc);
    for (struct json_iterator i = all; json_next(&i);) {
        const struct json *other = map_get(&newest, user_of(i.value));
        if (other == NULL || is_newer(i.value, other))
            (void)map_put(&newest, user_of(i.value), i.value); /* the document owns both */
    }
    for (struct json_iterator i = all; json_next(&i);) {
        const char *host = conflict_of(c, i.value, doc);
        if (host != NULL)
            report(arg, CONFLICT_ADVICE,
                   arena_printf(&texts, CONFLICT, SLICE_ARGS(user_of(i.value)), SLICE_ARGS(name_of(i.value)), host));
        if (map_get(&newest, user_of(i.value)) == i.value && json_size(json_at(i.value, "status.conditions")) == 0)
            report(arg,
                   "kubectl describe csr shows why; confirm the address of a node behind NAT or with several "
                   "addresses in the ConfigMap kube-system/" HOST_NODE_NAMES,
                   arena_printf(&texts, "the request %.*s for the server certificate of %.*s is not approved",
                                SLICE_ARGS(name_of(i.value)), SLICE_ARGS(user_of(i.value))));
    }
    arena_clear(&texts);
}
