/* Makes and examines pods' keys and certificates with OpenSSL; see pki_pod.h. */
#include "common/base.h"

#include "common/crypto/pki_parts.h"
#include "common/crypto/pki_pod.h"
#include "common/encoding/pem.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/x509v3.h>

static const struct key_type {
    const char *name, *algorithm;
    const char *curve;  /* EC only */
    size_t bits;        /* RSA only */
    const char *digest; /* NULL: the algorithm has its own */
} key_types[] = {
    {"RSA3072", "RSA", NULL, 3072, "SHA256"},  {"RSA4096", "RSA", NULL, 4096, "SHA256"},
    {"ECDSAP256", "EC", "P-256", 0, "SHA256"}, {"ECDSAP384", "EC", "P-384", 0, "SHA384"},
    {"ECDSAP521", "EC", "P-521", 0, "SHA512"}, {"ED25519", "ED25519", NULL, 0, NULL},
};

static void key_free(EVP_PKEY **key) { EVP_PKEY_free(*key); }
static void request_free(X509_REQ **request) { X509_REQ_free(*request); }
static void certificate_free(X509 **certificate) { X509_free(*certificate); }

/* Both parsers return NULL also if bytes are left over. */
static X509 *certificate_parse(struct slice der)
{
    const unsigned char *at = (const unsigned char *)der.data;
    X509 *c = der.size == 0 ? NULL : d2i_X509(NULL, &at, (long)der.size);
    ERR_clear_error();
    if (c != NULL && (const char *)at == der.data + der.size)
        return c;

    X509_free(c);
    return NULL;
}

static X509_REQ *request_parse(struct slice der)
{
    const unsigned char *at = (const unsigned char *)der.data;
    X509_REQ *r = der.size == 0 ? NULL : d2i_X509_REQ(NULL, &at, (long)der.size);
    ERR_clear_error();
    if (r != NULL && (const char *)at == der.data + der.size)
        return r;

    X509_REQ_free(r);
    return NULL;
}

/* --- new keys --- */

static EVP_PKEY *key_generate(const struct key_type *t)
{
    if (t->curve != NULL)
        return EVP_PKEY_Q_keygen(NULL, NULL, t->algorithm, t->curve);
    return EVP_PKEY_Q_keygen(NULL, NULL, t->algorithm, t->bits);
}

static bool key_print(const EVP_PKEY *key, struct buf *out)
{
    PKCS8_PRIV_KEY_INFO *info = EVP_PKEY2PKCS8(key);
    unsigned char *der = NULL;
    const int size = info == NULL ? 0 : i2d_PKCS8_PRIV_KEY_INFO(info, &der);
    PKCS8_PRIV_KEY_INFO_free(info);
    if (size <= 0)
        return false;

    pem_append(out, "PRIVATE KEY", slice_of(der, (size_t)size));
    OPENSSL_clear_free(der, (size_t)size);
    return true;
}

static bool request_print(EVP_PKEY *key, const char *digest, struct buf *out)
{
    SCOPED(request_free) X509_REQ *r = X509_REQ_new();
    if (r == NULL || X509_REQ_set_pubkey(r, key) != 1 ||
        X509_REQ_sign(r, key, digest == NULL ? NULL : EVP_get_digestbyname(digest)) <= 0)
        return false;

    unsigned char *der = NULL;
    const int size = i2d_X509_REQ(r, &der);
    if (size > 0)
        buf_append(out, der, (size_t)size);
    OPENSSL_free(der);
    return size > 0;
}

int pki_pod_key_make(const char *type, struct buf *ret_key, struct buf *ret_request, struct err *reterr)
{
    for (const struct key_type *t = key_types; t < key_types + ARRAY_LEN(key_types); t++) {
        if (strcmp(t->name, type) != 0)
            continue;

        SCOPED(key_free) EVP_PKEY *key = key_generate(t);
        if (key == NULL || !key_print(key, ret_key) || !request_print(key, t->digest, ret_request))
            return pki_tls_error(reterr, "cannot create a key");
        return 0;
    }
    return err_set(reterr, ERR_INVALID, "unknown key type \"%s\"", type);
}

/* --- requests --- */

static const char *curve_of(const EVP_PKEY *key)
{
    char group[64];
    return EVP_PKEY_get_group_name(key, group, sizeof group, NULL) == 1 ? EC_curve_nid2nist(OBJ_sn2nid(group)) : NULL;
}

static int curve_check(const char *curve, struct buf *ret_key, struct err *reterr)
{
    for (const struct key_type *t = key_types; t < key_types + ARRAY_LEN(key_types); t++)
        if (t->curve != NULL && strcmp(t->curve, curve) == 0)
            return 0;

    buf_printf(ret_key, "curve %s", curve);
    return err_set(reterr, ERR_INVALID, "elliptic public keys must use curve P256, P384, or P521");
}

static int modulus_check(size_t bits, struct buf *ret_key, struct err *reterr)
{
    for (const struct key_type *t = key_types; t < key_types + ARRAY_LEN(key_types); t++)
        if (t->bits > 0 && t->bits == bits)
            return 0;

    buf_printf(ret_key, "%zu-bit modulus", bits);
    return err_set(reterr, ERR_INVALID, "RSA keys must have modulus size 3072 or 4096");
}

static int key_check(const EVP_PKEY *key, struct buf *ret_key, struct err *reterr)
{
    if (EVP_PKEY_is_a(key, "ED25519"))
        return 0;
    if (EVP_PKEY_is_a(key, "RSA"))
        return modulus_check((size_t)EVP_PKEY_get_size(key) * 8, ret_key, reterr);
    if (EVP_PKEY_is_a(key, "EC") && curve_of(key) != NULL)
        return curve_check(curve_of(key), ret_key, reterr);
    return err_set(reterr, ERR_INVALID, "unknown public key type; supported types are Ed25519, ECDSA, and RSA");
}

int pki_pod_request_check(struct slice request, struct buf *ret_key, struct err *reterr)
{
    SCOPED(request_free) X509_REQ *r = request_parse(request);
    EVP_PKEY *key = r == NULL ? NULL : X509_REQ_get0_pubkey(r);

    int rv =
        key == NULL ? err_set(reterr, ERR_INVALID, "must be a valid PKCS#10 CSR") : key_check(key, ret_key, reterr);
    if (rv == 0 && X509_REQ_verify(r, key) != 1)
        rv = err_set(reterr, ERR_INVALID, "invalid signature");

    ERR_clear_error();
    return rv;
}

/* --- certificates --- */

bool pki_facts_read(struct slice certificate, struct pki_facts *ret)
{
    SCOPED(certificate_free) X509 *c = certificate_parse(certificate);
    if (c == NULL || !pki_seconds_of(X509_get0_notBefore(c), &ret->from_s) ||
        !pki_seconds_of(X509_get0_notAfter(c), &ret->until_s))
        return false;

    /* X509_check_ca would also accept old certificates without this extension. */
    BASIC_CONSTRAINTS *constraints = X509_get_ext_d2i(c, NID_basic_constraints, NULL, NULL);
    ret->is_ca = constraints != NULL && constraints->ca != 0;
    BASIC_CONSTRAINTS_free(constraints);
    ERR_clear_error();
    return true;
}

bool pki_has_requested_key(struct slice certificate, struct slice request)
{
    SCOPED(certificate_free) X509 *c = certificate_parse(certificate);
    SCOPED(request_free) X509_REQ *r = request_parse(request);
    const EVP_PKEY *has = c == NULL ? NULL : X509_get0_pubkey(c), *wanted = r == NULL ? NULL : X509_REQ_get0_pubkey(r);

    const bool is_same = has != NULL && wanted != NULL && EVP_PKEY_eq(has, wanted) == 1;
    ERR_clear_error();
    return is_same;
}

void pki_text_names(struct slice certificate, void (*see)(void *arg, bool is_email, struct slice name), void *arg)
{
    SCOPED(certificate_free) X509 *c = certificate_parse(certificate);
    GENERAL_NAMES *names = c == NULL ? NULL : X509_get_ext_d2i(c, NID_subject_alt_name, NULL, NULL);

    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        int type;
        const ASN1_STRING *name = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        if (type == GEN_DNS || type == GEN_EMAIL)
            see(arg, type == GEN_EMAIL, slice_of(ASN1_STRING_get0_data(name), (size_t)ASN1_STRING_length(name)));
    }

    GENERAL_NAMES_free(names);
    ERR_clear_error();
}
