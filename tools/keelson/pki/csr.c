/* Requests a node's certificates from the cluster: with a token when it joins, and with its current certificate when
 * it renews. */
#include "common/base.h"
#include "tools/keelson/pki/certificates.h"

#include <stdio.h>
#include <time.h>

#include "common/encoding/base64.h"
#include "common/kube/host_names.h"
#include "common/kube/path.h"
#include "common/mem.h"
#include "common/crypto/pki_request.h"
#include "tools/keelson/state/files.h"
#include "common/crypto/pki_csr.h"
#include "common/env/clock.h"

#define CSRS "/apis/certificates.k8s.io/v1/certificatesigningrequests"
#define PREVIOUS "%s.previous"
#define SIGNED_MS 30000

static bool is_decided(const struct json *csr)
{
    struct json_iterator i = json_iterate(json_at(csr, "status.conditions"));
    if (json_string_at(csr, "status.certificate").size > 0)
        return true;
    while (json_next(&i))
        if (!slice_is(json_string_at(i.value, "type"), "Approved"))
            return true;
    return false;
}

/* --- wrong clocks --- */

/* `suffix` follows ".key" and ".crt" in the names of the copies. */
static int pair_copy(const struct cluster *c, const char *from, const char *to, const char *suffix, struct err *reterr)
{
    static const char *const endings[] = {"key", "crt"};
    int rv = 0;
    for (size_t i = 0; rv == 0 && i < ARRAY_LEN(endings); i++) {
        SCOPED(buf_release) struct buf text = {0};
        SCOPED_TEXT char *source = mem_printf("%s.%s", from, endings[i]),
                         *target = mem_printf("%s/pki/%s.%s%s", c->directory, to, endings[i], suffix);
        rv = pki_read(c, source, &text, reterr);
        if (rv == 0)
            rv = file_write_durably(target, buf_slice(&text), i == 0 ? 0600 : 0644, reterr);
    }
    return rv;
}

/* The previous pair is complete while its certificate exists. */
static void keep_previous(const struct cluster *c, const char *file)
{
    SCOPED_TEXT char *previous = mem_printf(PREVIOUS, file), *certificate = mem_printf("pki/%s.crt", previous);
    state_remove(c, certificate);
    (void)pair_copy(c, file, previous, "", NULL); /* the renewal matters more */
}

static bool is_valid_now(const struct cluster *c, const char *file)
{
    struct validity validity;
    return certificate_validity(c, file, &validity, NULL) == 0 && validity_covers(&validity, time(NULL));
}

void node_certificate_fall_back(const struct cluster *c, const char *file)
{
    struct leaf previous = {.ca_file = "ca"};
    (void)snprintf(previous.file, sizeof previous.file, PREVIOUS, file);
    if (is_valid_now(c, file) || !is_valid_now(c, previous.file) || !leaf_is_current(c, &previous) ||
        pair_copy(c, previous.file, file, ".next", NULL) != 0)
        return;
    keep_previous(c, file);
    if (pair_install(c, file, NULL) == 0)
        (void)fprintf(stderr, "the certificate %s is not valid at this time: using the one that it replaced\n", file);
}

/* If the signer's clock and this host's disagree, either may be wrong. So the current certificate stays while it has time left. One that is due at once would be requested again without end. */
static int check_issued(const struct cluster *c, const char *file, const struct validity *issued, struct err *reterr)
{
    struct validity current;
    char since[TIME_TEXT_MAX];
    const int64_t now_s = time(NULL);
    const bool is_urgent = certificate_validity(c, file, &current, NULL) == 0 && now_s >= certificate_late_s(&current);
    if (certificate_due_s(issued) > now_s && (is_urgent || !validity_is_future(issued, now_s)))
        return 0;
    time_format(issued->since_s * 1000000, 0, since);
    return err_set(reterr, ERR_BAD_REQUEST,
                   "the cluster has signed the certificate %s at %s: set the clock of this host or of the masters",
                   file, since);
}

/* --- requests --- */

static int keep(const struct cluster *c, const char *file, const struct json *csr, int64_t *ret_since_s,
                struct err *reterr)
{
    SCOPED(buf_release) struct buf pem = {0};
    struct validity issued = {0};
    SCOPED_TEXT char *path = mem_printf("%s/pki/%s.crt.next", c->directory, file);
    int rv = base64_decode(json_string_at(csr, "status.certificate"), &pem) == 0 && pem.size > 0
                 ? pki_certificate_since(buf_slice(&pem), &issued.since_s, reterr)
                 : err_set(reterr, ERR_FORBIDDEN, "the cluster refused the certificate: %.*s",
                           SLICE_ARGS(json_string_at(json_element(json_at(csr, "status.conditions"), 0), "message")));
    *ret_since_s = issued.since_s;
    if (rv == 0)
        rv = pki_certificate_until(buf_slice(&pem), &issued.until_s, reterr);
    if (rv == 0)
        rv = check_issued(c, file, &issued, reterr);
    if (rv == 0 && c->exists)
        keep_previous(c, file);
    if (rv == 0)
        rv = file_write_durably(path, buf_slice(&pem), 0644, reterr);
    if (rv == 0)
        rv = pair_install(c, file, reterr);
    return rv;
}

static struct json *request_of(struct json_doc *d, struct slice pem, const char *signer, bool server)
{
    struct json *csr = json_new_object(d), *spec = json_ensure_object(d, csr, "spec"), *usages = json_new_array(d);
    SCOPED(buf_release) struct buf base64 = {0};
    base64_append(&base64, pem);
    json_set_str(d, json_ensure_object(d, csr, "metadata"), "generateName", HOST_REQUEST_PREFIX);
    json_set_string(d, spec, "request", buf_slice(&base64));
    json_set_str(d, spec, "signerName", signer);
    json_append(usages, json_new_str(d, "digital signature"));
    json_append(usages, json_new_str(d, server ? "server auth" : "client auth"));
    json_set(d, spec, "usages", usages);
    return csr;
}

struct request {
    const char *file, *signer;
    struct pki_wanted wanted;
    unsigned timeout_ms;
};

static int submit(struct api *a, const struct cluster *c, const struct request *r, int64_t *ret_since_s,
                  struct err *reterr)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *made;
    SCOPED(buf_release) struct buf pem = {0};
    int rv = pki_request_make(&r->wanted, &pem, reterr);
    if (rv == 0) {
        const struct json *csr = request_of(d, buf_slice(&pem), r->signer, r->wanted.address != NULL);
        int status = api_request(a, "POST", CSRS, csr, d, &made, reterr);
        rv = api_result(status, reterr);
    }
    if (rv == 0) {
        SCOPED_TEXT char *name = mem_slice_dup(json_string_at(made, "metadata.name")),
                         *path = kube_path(CSRS "/%s", name);
        rv = api_await(a, path, is_decided, r->timeout_ms, d, &made, reterr);
        if (rv == 0)
            rv = keep(c, r->file, made, ret_since_s, reterr);
        else
            rv = err_wrap(reterr, rv,
                          "the certificate %s was not signed (see kubectl describe csr %s; keelson status on a master "
                          "names a webhook that is down)",
                          r->file, name);
    }
    return rv;
}

int node_certificate(struct api *a, const struct cluster *c, const char *file, bool server, int64_t *ret_since_s,
                     struct err *reterr)
{
    const bool component =
        strcmp(file, "netproxy") == 0 || strcmp(file, "ingress") == 0 || strcmp(file, "balance") == 0;
    SCOPED_TEXT char *key = mem_printf("%s/pki/%s.key.next", c->directory, file);
    SCOPED_TEXT char *group = component ? mem_printf("keelson:%s", file) : mem_strdup("system:nodes");
    SCOPED_TEXT char *user = mem_printf("%s:%s", component ? group : "system:node", c->host.name);
    struct request r = {.file = file,
                        .signer = component ? "kubernetes.io/kube-apiserver-client"
                                  : server  ? "kubernetes.io/kubelet-serving"
                                            : "kubernetes.io/kube-apiserver-client-kubelet",
                        .wanted = {.common_name = user,
                                   .organization = group,
                                   .dns_name = server ? c->host.name : NULL,
                                   .address = server ? c->members[0].address : NULL,
                                   .key_file = key},
                        .timeout_ms = SIGNED_MS};
    return submit(a, c, &r, ret_since_s, reterr);
}
