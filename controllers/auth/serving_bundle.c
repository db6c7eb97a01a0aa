/* The serving-bundle controller publishes the API servers' CAs as the only ClusterTrustBundle of their signer. Its name
 * ends with a hash of its content, so a rotation of the CA creates the next bundle, and then deletes the last one. */
#include "common/base.h"

#include "common/crypto/tls.h"
#include "common/encoding/pem.h"
#include "common/crypto/pki_pod.h"
#include "common/map.h"
#include "controllers/auth/auth.h"
#include "controllers/framework/shared.h"

#define BUNDLES "clustertrustbundles.certificates.k8s.io"
#define SIGNER "kubernetes.io/kube-apiserver-serving"
#define PREFIX "kubernetes.io:kube-apiserver-serving:" /* the API gives it to this signer's bundles only */
#define HASH_DIGITS 24
#define KEY "bundle"

static void bundle_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    (void)v;
    if (slice_has_prefix(o->name, SLICE(PREFIX)))
        add(arg, SLICE(KEY));
}

/* Without a bundle there would be no key at the start, or after a change of the CA. */
static void namespace_keys(const struct view *v, struct object *o, controller_add_fn *add, void *arg)
{
    (void)v;
    if (slice_is(o->name, "kube-system"))
        add(arg, SLICE(KEY));
}

static const struct controller_watch watches[] = {
    {.resource = BUNDLES, .keys = bundle_keys},
    {.resource = "namespaces", .keys = namespace_keys},
    {0},
};

/* The API refuses a bundle with a repeated certificate, or with one that is not a CA. A file may have both. */
static void print_authorities(struct slice pem, struct buf *out)
{
    SCOPED(pem_block_release) struct pem_block block = {0};
    SCOPED(map_release) struct map seen = {0};
    struct pki_facts facts;
    while (pem_next(&pem, &block)) {
        const struct slice der = buf_slice(&block.bytes);
        if (pki_facts_read(der, &facts) && facts.is_ca && map_put(&seen, der, &seen) == NULL)
            pem_append(out, PEM_CERTIFICATE, der);
    }
}

struct sweep {
    struct plan *plan;
    const struct object *current;
};

static void delete_outdated(void *arg, struct object *o)
{
    const struct sweep *s = arg;
    if (o == s->current || o->deleting || !slice_has_prefix(o->name, SLICE(PREFIX)))
        return;

    plan_premise(s->plan, BUNDLES, s->current, "spec");
    plan_delete(s->plan, BUNDLES, o, "");
}

static void reconcile(const struct view *v, struct slice key, struct plan *plan)
{
    (void)key;
    SCOPED(buf_release) struct buf pem = {0};
    print_authorities(v->root_ca, &pem);
    if (pem.size == 0 || !view_is_filled(v, BUNDLES))
        return;

    char hash[TLS_SHA256_TEXT];
    tls_sha256_text(buf_slice(&pem), hash);
    const char *name = arena_printf(&plan->arena, PREFIX "%.*s", HASH_DIGITS, hash);
    struct object *current = view_get(v, BUNDLES, slice_str(name));

    struct json_doc *d = plan->doc;
    struct json *body = json_new_object(d), *spec = json_ensure_object(d, body, "spec");
    json_set_str(d, spec, "signerName", SIGNER);
    json_set_string(d, spec, "trustBundle", buf_slice(&pem));

    if (current == NULL) {
        json_set_str(d, body, "apiVersion", "certificates.k8s.io/v1");
        json_set_str(d, body, "kind", "ClusterTrustBundle");
        json_set_str(d, json_ensure_object(d, body, "metadata"), "name", name);
        plan_create(plan, BUNDLES, SLICE(""), body);
    } else if (!json_equal(json_get(object_tree(current, d), "spec"), spec)) {
        plan_patch(plan, BUNDLES, SLICE(""), current->name, body);
    } else if (!current->deleting) {
        view_each(v, BUNDLES, delete_outdated, &(struct sweep){plan, current});
    }
}

const struct controller controller_serving_bundle = {
    .name = "serving-bundle",
    .watches = watches,
    .reconcile = reconcile,
};
