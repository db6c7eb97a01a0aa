/* A node's certificate request through the approver and the signer. The first byte chooses the signer, and whether the
 * rest is DER or already PEM. */
#include "tests/fuzz/fuzz.h"

#include "common/encoding/base64.h"
#include "common/crypto/pki.h"
#include "controllers/auth/auth.h"
#include "controllers/controllers.h"
#include "controllers/auth/csr.h"
#include "controllers/framework/shared.h"
#include "tests/support/api/csr_samples.h"

#include <stdlib.h>
#include <unistd.h>

#define NOW_S 1700000000
#define IS_PEM 4
#define PEM_LINE_BYTES 48 /* before base64 */

static const char *const signers[] = {CSR_SERVING_SIGNER, CSR_KUBELET_SIGNER, CSR_CLIENT_SIGNER,
                                      "kubernetes.io/legacy-unknown"};

/* --- a CA for the life of the process --- */

static char directory[] = "/tmp/keelson-fuzz-XXXXXX", *ca_file, *ca_key_file;

static void remove_ca(void)
{
    (void)unlink(ca_file);
    (void)unlink(ca_key_file);
    (void)rmdir(directory);
}

static void make_ca(void)
{
    if (ca_file != NULL)
        return;
    ASSERT(mkdtemp(directory) != NULL);
    ca_file = mem_printf("%s/ca.crt", directory);
    ca_key_file = mem_printf("%s/ca.key", directory);
    ASSERT(atexit(remove_ca) == 0);
    ASSERT(pki_make_ca("fuzz", NOW_S, 30, ca_file, ca_key_file, NULL) == 0);
}

/* --- a cluster with the nodes n1 and n2 --- */

enum { REQUESTS, NODES, ENDPOINTS, CONFIG_MAPS, CACHES };

static struct cache *cache_of(const struct view *v, const char *resource)
{
    static const char *const names[CACHES] = {CSRS, "nodes", "endpoints", "configmaps"};
    for (size_t i = 0; i < CACHES; i++)
        if (strcmp(resource, names[i]) == 0)
            return (struct cache *)v->impl + i;
    return NULL;
}

static void put(struct cache *c, const char *json)
{
    struct object *o;
    ASSERT(object_new(slice_str(json), &o, NULL) == 0);
    object_unref(cache_put(c, o));
}

static void fill(struct cache caches[CACHES], const char *signer, bool server, struct slice pem)
{
    struct buf csr = {0};
    buf_printf(&csr,
               "{\"metadata\":{\"name\":\"c\",\"uid\":\"u\",\"resourceVersion\":\"1\"},\"spec\":{\"signerName\":\"%s\","
               "\"usages\":[\"digital signature\",\"%s auth\"],\"username\":\"system:node:n1\",\"request\":\"",
               signer, server ? "server" : "client");
    base64_append(&csr, pem);
    buf_append_str(&csr, "\"}}");
    put(&caches[REQUESTS], csr.data);
    put(&caches[NODES], "{\"metadata\":{\"name\":\"n1\"}}");
    put(&caches[NODES], "{\"metadata\":{\"name\":\"n2\"},\"status\":{\"addresses\":[{\"address\":\"10.0.0.2\"}]}}");
    put(&caches[ENDPOINTS], "{\"metadata\":{\"name\":\"kubernetes\",\"namespace\":\"default\"},\"subsets\":[{"
                            "\"addresses\":[{\"ip\":\"10.0.0.3\"}]}]}");
    /* Every address is confirmed, so that the checks for other parties' addresses decide. */
    put(&caches[CONFIG_MAPS], "{\"metadata\":{\"name\":\"keelson-node-names\",\"namespace\":\"kube-system\"},"
                              "\"data\":{\"n1\":\"n1 0.0.0.0/0 ::/0\"}}");
    buf_release(&csr);
}

static bool is_approved(const char *signer, bool server, struct slice pem)
{
    struct cache caches[CACHES] = {{.indexed = false}};
    const struct view v = {.cache = cache_of, .wall_us = NOW_S * INT64_C(1000000), .impl = caches};
    struct plan *plan = plan_new();
    bool approved = false;
    fill(caches, signer, server, pem);
    controller_csr_approving.reconcile(&v, SLICE("c"), plan);
    for (size_t i = 0; i < plan->count; i++)
        approved = approved || plan->actions[i].kind == PLAN_UPDATE;
    plan_free(plan);
    for (size_t i = 0; i < CACHES; i++)
        cache_release(&caches[i]);
    return approved;
}

/* --- the target --- */

static void put_pem(struct slice der, struct buf *out)
{
    buf_append_str(out, "-----BEGIN CERTIFICATE REQUEST-----\n");
    for (size_t at = 0; at < der.size; at += PEM_LINE_BYTES) {
        base64_append(out, slice_of(der.data + at, MIN(der.size - at, (size_t)PEM_LINE_BYTES)));
        buf_append_char(out, '\n');
    }
    buf_append_str(out, "-----END CERTIFICATE REQUEST-----\n");
}

/* OpenSSL reads the issued certificate, so the check does not depend on what the approver saw in the request. */
static void check_approved(const struct buf *certificate, const struct pki_csr *asked)
{
    static const char *const others[] = {"10.0.0.2", "10.0.0.3", "::ffff:10.0.0.3", "127.0.0.1", "::1"};
    ASSERT(asked->organization_count == 1);
    ASSERT(strcmp(asked->organizations[0], "system:masters") != 0);
    ASSERT(asked->dns_name == NULL || strcmp(asked->dns_name, "n1") == 0);
    for (size_t i = 0; certificate->size > 0 && i < ARRAY_LEN(others); i++)
        ASSERT(!pki_has_address(buf_slice(certificate), others[i]));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    const size_t signer = data[0] % ARRAY_LEN(signers);
    const char *const usages[] = {"digital signature", signer == 0 ? "server auth" : "client auth", NULL};
    struct buf pem = {0}, certificate = {0};
    struct arena arena = {0};
    struct pki_csr asked;
    if ((data[0] & IS_PEM) != 0)
        buf_append(&pem, data + 1, size - 1);
    else
        put_pem(slice_of(data + 1, size - 1), &pem);
    make_ca();
    const bool readable = pki_csr_read(buf_slice(&pem), &arena, &asked, NULL) == 0;
    const struct pki_signing signing = {ca_file, ca_key_file, buf_slice(&pem), usages, 3600, false};
    if (readable)
        (void)pki_csr_sign(&signing, NOW_S, &certificate, NULL);
    if (is_approved(signers[signer], signer == 0, buf_slice(&pem))) {
        ASSERT(readable);
        check_approved(&certificate, &asked);
    }
    arena_clear(&arena);
    buf_release(&pem);
    buf_release(&certificate);
    return 0;
}

void fuzz_seeds(void (*add)(void *arg, const char *name, struct slice input), void *arg)
{
    static const struct {
        const char *name, *pem;
        char first;
    } seeds[] = {{"serving", CSR_NODE_SERVING, 0}, {"node", CSR_NODE, 1},     {"email", CSR_NODE_BY_EMAIL, 0},
                 {"uri", CSR_NODE_BY_URI, 0},      {"client", CSR_CLIENT, 2}, {"masters", CSR_MASTERS, 2},
                 {"two-names", CSR_TWO_NAMES, 3},  {"weak", CSR_WEAK, 3},     {"pem", CSR_NODE_SERVING, IS_PEM}};
    for (size_t i = 0; i < ARRAY_LEN(seeds); i++) {
        struct buf input = {0};
        buf_append_char(&input, seeds[i].first);
        if (seeds[i].first == IS_PEM)
            buf_append_str(&input, seeds[i].pem);
        for (struct slice rest = slice_str(seeds[i].pem); seeds[i].first != IS_PEM && rest.size > 0;) {
            const struct slice line = slice_cut(&rest, '\n');
            ASSERT(line.data[0] == '-' || base64_decode(line, &input) == 0);
        }
        add(arg, seeds[i].name, buf_slice(&input));
        buf_release(&input);
    }
    ASSERT(is_approved(CSR_SERVING_SIGNER, true, SLICE(CSR_NODE_SERVING))); /* else no mutation would be */
}
