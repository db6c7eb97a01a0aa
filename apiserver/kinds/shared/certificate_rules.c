/* Validates signers' names, and the projected sources clusterTrustBundle and podCertificate. */
#include "common/base.h"

#include "apiserver/fields/go_text.h"
#include "apiserver/kinds/shared/certificate_rules.h"
#include "apiserver/kinds/shared/pod_rules.h"
#include "apiserver/kinds/shared/types.h"
#include "common/kube/names.h"

#include <ctype.h>

#define DAY_SECONDS (24 * 3600)
#define SIGNER_NAME_MAX (2 * NAME_SUBDOMAIN_MAX + NAME_LABEL_MAX + 2) /* a domain, a namespace and a name */
#define ANNOTATIONS_BYTES_MAX (256 * 1024)

static void check_dotted(struct check *c, struct slice text, int (*rule)(struct slice label, struct err *reterr))
{
    struct err why;
    for (struct slice rest = text; rest.data != NULL;) {
        const struct slice label = slice_cut(&rest, '.');
        if (rule(label, &why) != 0) {
            check_fail_text(c, CHECK_INVALID, text, "validating label \"%.*s\": %s", SLICE_ARGS(label), why.message);
            return;
        }
    }
}

void check_signer_name(struct check *c, const struct json *v)
{
    struct slice path = json_string(v);
    if (path.size == 0) {
        check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
        return;
    }

    const struct slice domain = slice_cut(&path, '/');
    if (path.data == NULL || text_has(path, "/")) {
        check_fail(c, CHECK_INVALID, v,
                   "must be a fully qualified domain and path of the form 'example.com/signer-name'");
        return;
    }

    if (domain.size > NAME_SUBDOMAIN_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", NAME_SUBDOMAIN_MAX);
    check_dotted(c, domain, name_check_label);
    if (!text_has(domain, "."))
        check_fail_text(c, CHECK_INVALID, domain, "should be a domain with at least two segments separated by dots");
    check_dotted(c, path, name_check_subdomain);
    check_text_size(c, v, "", SIGNER_NAME_MAX);
}

void check_signer_annotations(struct check *c, const struct json *v)
{
    size_t bytes = 0;
    for (struct json_iterator i = json_iterate(v); json_next(&i);) {
        SCOPED_TEXT char *lower = mem_slice_dup(i.key);
        for (size_t k = 0; k < i.key.size; k++)
            lower[k] = (char)tolower((unsigned char)lower[k]);

        const struct slice key = slice_of(lower, i.key.size);
        if (key.size == 0)
            check_fail(c, CHECK_REQUIRED, NULL, "%s", "");
        else if (name_check_qualified(key, NULL) != 0)
            check_qualified_name(c, key, key);
        else if (!text_has(key, "/"))
            check_fail_text(c, CHECK_INVALID, key, "must be a domain-prefixed key (such as \"acme.io/foo\")");
        bytes += key.size + json_string(i.value).size;
    }

    if (bytes > ANNOTATIONS_BYTES_MAX)
        check_fail(c, CHECK_TOO_LONG, NULL, "may not be more than %d bytes", ANNOTATIONS_BYTES_MAX);
}

int64_t certificate_seconds_max(struct slice signer)
{
    const struct slice domain = slice_cut(&signer, '/');
    const bool is_kubernetes = slice_is(domain, "kubernetes.io") || slice_has_suffix(domain, SLICE(".kubernetes.io"));
    return is_kubernetes ? DAY_SECONDS : 91 * DAY_SECONDS;
}

static char *replaced(struct slice text, char old, char new)
{
    char *copy = mem_slice_dup(text);
    for (char *at = copy; (at = strchr(at, old)) != NULL;)
        *at = new;
    return copy;
}

char *signer_with_colon(struct slice signer) { return replaced(signer, '/', ':'); }

char *trust_bundle_name_fault(struct slice signer, struct slice name)
{
    SCOPED_TEXT char *start = signer_with_colon(signer);
    SCOPED_TEXT char *prefix = mem_printf("%s%s", start, signer.size > 0 ? ":" : "");
    struct err why;

    if (signer.size == 0 && text_has(name, ":"))
        return mem_strdup("ClusterTrustBundle without signer name must not have \":\" in its name");
    if (!slice_has_prefix(name, slice_str(prefix)))
        return mem_printf("ClusterTrustBundle for signerName %.*s must be named with prefix %s", SLICE_ARGS(signer),
                          prefix);
    return name_check_subdomain(slice_from(name, strlen(prefix)), &why) == 0 ? NULL : mem_strdup(why.message);
}

/* --- projected sources --- */

static void check_bundle_reference(struct check *c, const struct json *v)
{
    const struct slice name = json_string(v);
    const char *colon = memrchr(name.data, ':', name.size);
    SCOPED_TEXT char *signer = replaced(slice_of(name.data, colon == NULL ? 0 : (size_t)(colon - name.data)), ':', '/');
    SCOPED_TEXT char *fault = trust_bundle_name_fault(slice_str(signer), name);

    if (name.size == 0)
        check_fail(c, CHECK_REQUIRED, NULL, "must be a valid object name");
    if (fault != NULL)
        check_fail(c, CHECK_INVALID, v, "not a valid clustertrustbundlename: %s", fault);
}

void check_trust_bundle_projection(struct check *c, const struct json *v)
{
    const struct json *name = json_get(v, "name"), *signer = json_get(v, "signerName");
    if (name != NULL && signer != NULL) {
        check_fail_struct(c, "", CHECK_INVALID, &type_cluster_trust_bundle_projection, v,
                          "only one of name and signerName may be used");
    } else if (name != NULL) {
        check_member(c, v, "name", check_bundle_reference);
        if (json_get(v, "labelSelector") != NULL)
            check_fail_at(c, "labelSelector", CHECK_INVALID, json_get(v, "labelSelector"),
                          "labelSelector must be unset if name is specified");
    } else if (signer != NULL) {
        if (json_string(signer).size == 0)
            check_fail_at(c, "signerName", CHECK_REQUIRED, NULL, "must be a valid signer name");
        check_member(c, v, "signerName", check_signer_name);
    } else {
        check_fail(c, CHECK_REQUIRED, NULL, "either name or signerName must be specified");
    }
}

void check_key_type(struct check *c, const struct json *v)
{
    static const char *const types[] = {"RSA3072", "RSA4096", "ECDSAP256", "ECDSAP384", "ECDSAP521", "ED25519", NULL};
    if (!is_one_of(json_string(v), types))
        check_fail_one_of(c, v, types);
}

void check_certificate_projection(struct check *c, const struct json *v)
{
    const struct json *seconds = json_get(v, "maxExpirationSeconds");
    const int64_t most = certificate_seconds_max(json_string_at(v, "signerName"));
    if (seconds != NULL && json_int_or(seconds, 0) < CERTIFICATE_SECONDS_MIN)
        check_fail_at(c, "maxExpirationSeconds", CHECK_INVALID, seconds,
                      "if provided, maxExpirationSeconds must be >= %d", CERTIFICATE_SECONDS_MIN);
    if (json_int_or(seconds, 0) > most)
        check_fail_at(c, "maxExpirationSeconds", CHECK_INVALID, seconds,
                      "if provided, maxExpirationSeconds must be <= %lld", (long long)most);

    if (json_string_at(v, "credentialBundlePath").size == 0 && json_string_at(v, "keyPath").size == 0 &&
        json_string_at(v, "certificateChainPath").size == 0)
        check_fail(c, CHECK_REQUIRED, NULL,
                   "specify at least one of credentialBundlePath, keyPath, and certificateChainPath");
}
