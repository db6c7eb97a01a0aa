/* Parses and signs certificate requests; see pki_csr.h. */
#include "common/base.h"

#include "common/crypto/pki_csr.h"
#include "common/crypto/pki_parts.h"

#include <arpa/inet.h>
#include <time.h>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#define SECURITY_BITS_MIN 80 /* RSA with 1024 bits */
#define SHORT_S (8 * 3600)   /* backdating does not shorten a validity below this */

/* --- reading --- */

static BIO *memory(struct slice pem)
{
    BIO *b = pem.size == 0 || pem.size > PKI_CSR_BYTES_MAX ? NULL : BIO_new_mem_buf(pem.data, (int)pem.size);
    ERR_clear_error();
    return b;
}

static bool is_signed_by(X509_REQ *request, EVP_PKEY *key)
{
#ifdef FUZZING_BUILD_MODE_UNSAFE_FOR_PRODUCTION /* otherwise no mutated request would pass */
    (void)request, (void)key;
    return true;
#else
    return X509_REQ_verify(request, key) == 1;
#endif
}

/* Parses the request and verifies its signature with its own key. */
static int parse(struct slice pem, X509_REQ **ret, struct err *reterr)
{
    BIO *b = memory(pem);
    X509_REQ *request = b == NULL ? NULL : PEM_read_bio_X509_REQ(b, NULL, NULL, PKI_NO_PASSWORD);
    EVP_PKEY *key = request == NULL ? NULL : X509_REQ_get0_pubkey(request);
    int code = 0;
    if (request == NULL)
        code = err_set(reterr, ERR_BAD_REQUEST,
                       "the certificate request is not in PEM format, or is longer than %d bytes", PKI_CSR_BYTES_MAX);
    else if (key == NULL || EVP_PKEY_get_security_bits(key) < SECURITY_BITS_MIN)
        code = err_set(reterr, ERR_BAD_REQUEST, "the key of the request is of an unknown type or too weak");
    else if (!is_signed_by(request, key))
        code = err_set(reterr, ERR_BAD_REQUEST, "the request is not signed by its key");
    BIO_free(b);
    if (code == 0)
        *ret = request;
    else
        X509_REQ_free(request);
    return code;
}

/* The text of one entry of the subject. NULL if a NUL would truncate it to another name. */
static const char *entry_text(const X509_NAME *subject, int at, struct arena *arena)
{
    unsigned char *utf8 = NULL;
    const char *text = NULL;
    int n = ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
    if (n >= 0 && memchr(utf8, '\0', (size_t)n) == NULL)
        text = arena_strdup(arena, slice_of((const char *)utf8, (size_t)n));
    OPENSSL_free(utf8);
    return text;
}

static int read_subject(const X509_REQ *request, struct arena *arena, struct pki_csr *ret, struct err *reterr)
{
    X509_NAME *subject = X509_REQ_get_subject_name(request);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    ret->common_name = at < 0 ? "" : entry_text(subject, at, arena);
    if (at >= 0 && X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0)
        return err_set(reterr, ERR_BAD_REQUEST, "the subject has more than one common name");
    ret->organizations = arena_alloc(arena, ((size_t)X509_NAME_entry_count(subject) + 1) * sizeof(char *));
    for (at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_organizationName, at)) >= 0;)
        if ((ret->organizations[ret->organization_count++] = entry_text(subject, at, arena)) == NULL)
            break;
    bool whole = ret->common_name != NULL &&
                 (ret->organization_count == 0 || ret->organizations[ret->organization_count - 1] != NULL);
    return whole ? 0 : err_set(reterr, ERR_BAD_REQUEST, "a name in the subject is not valid text");
}

/* The requested alternative names of the supported types. *ret is NULL if none are requested. */
static int names_of(const X509_REQ *request, GENERAL_NAMES **ret, struct err *reterr)
{
    int found = -1; /* stays -1 if the extension is absent */
    STACK_OF(X509_EXTENSION) *extensions = X509_REQ_get_extensions((X509_REQ *)(uintptr_t)request);
    GENERAL_NAMES *names = X509V3_get_d2i(extensions, NID_subject_alt_name, &found, NULL);
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    if (names == NULL && found != -1)
        return err_set(reterr, ERR_BAD_REQUEST, "the subject alternative names are malformed or appear twice");
    for (int i = sk_GENERAL_NAME_num(names); i-- > 0;) {
        int type = sk_GENERAL_NAME_value(names, i)->type;
        if (type != GEN_DNS && type != GEN_IPADD && type != GEN_EMAIL && type != GEN_URI)
            GENERAL_NAME_free(sk_GENERAL_NAME_delete(names, i));
    }
    *ret = names;
    return 0;
}

/* Bytes of an address, as text. */
static const char *address_text(const unsigned char *bytes, size_t size, struct arena *arena)
{
    char text[INET6_ADDRSTRLEN];
    return arena_strdup(arena, slice_str(inet_ntop(size == 4 ? AF_INET : AF_INET6, bytes, text, sizeof text)));
}

static int count_names(const GENERAL_NAMES *names, struct arena *arena, struct pki_csr *ret, struct err *reterr)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        int type;
        const ASN1_STRING *value = GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names, i), &type);
        const unsigned char *bytes = ASN1_STRING_get0_data(value);
        size_t size = (size_t)ASN1_STRING_length(value);
        if (type == GEN_IPADD ? size != 4 && size != 16 : size == 0 || memchr(bytes, '\0', size) != NULL)
            return err_set(reterr, ERR_BAD_REQUEST,
                           "a subject alternative name is neither an IP address nor valid text");
        if (type == GEN_DNS && ret->dns_name == NULL)
            ret->dns_name = arena_strdup(arena, slice_of((const char *)bytes, size));
        if (type == GEN_IPADD && ret->address == NULL)
            ret->address = address_text(bytes, size, arena);
        ret->dns_name_count += type == GEN_DNS;
        ret->address_count += type == GEN_IPADD;
        ret->email_count += type == GEN_EMAIL;
        ret->uri_count += type == GEN_URI;
    }
    return 0;
}

static int judge(const X509_REQ *request, struct arena *arena, struct pki_csr *ret, struct err *reterr)
{
    struct pki_csr read = {0};
    GENERAL_NAMES *names = NULL;
    int code = read_subject(request, arena, &read, reterr);
    if (code == 0)
        code = names_of(request, &names, reterr);
    if (code == 0)
        code = count_names(names, arena, &read, reterr);
    GENERAL_NAMES_free(names);
    if (code == 0)
        *ret = read;
    return code;
}

int pki_csr_read(struct slice pem, struct arena *arena, struct pki_csr *ret, struct err *reterr)
{
    X509_REQ *request = NULL;
    int code = parse(pem, &request, reterr);
    if (code == 0)
        code = judge(request, arena, ret, reterr);
    X509_REQ_free(request);
    return code;
}

/* --- signing --- */

/* Key usages and extended key usages, by their names in Kubernetes and OpenSSL. */
static const struct {
    const char *name, *value;
    bool extended;
} usages[] = {
    {"signing", "digitalSignature", false},
    {"digital signature", "digitalSignature", false},
    {"content commitment", "nonRepudiation", false},
    {"key encipherment", "keyEncipherment", false},
    {"key agreement", "keyAgreement", false},
    {"data encipherment", "dataEncipherment", false},
    {"cert sign", "keyCertSign", false},
    {"crl sign", "cRLSign", false},
    {"encipher only", "encipherOnly", false},
    {"decipher only", "decipherOnly", false},
    {"any", "anyExtendedKeyUsage", true},
    {"server auth", "serverAuth", true},
    {"client auth", "clientAuth", true},
    {"code signing", "codeSigning", true},
    {"email protection", "emailProtection", true},
    {"s/mime", "emailProtection", true},
    {"ipsec end system", "ipsecEndSystem", true},
    {"ipsec tunnel", "ipsecTunnel", true},
    {"ipsec user", "ipsecUser", true},
    {"timestamping", "timeStamping", true},
    {"ocsp signing", "OCSPSigning", true},
    {"microsoft sgc", "msSGC", true},
    {"netscape sgc", "nsSGC", true},
};

static int usage_add(const char *name, struct buf *plain, struct buf *extended, struct err *reterr)
{
    for (size_t i = 0; i < ARRAY_LEN(usages); i++) {
        struct buf *out = usages[i].extended ? extended : plain;
        if (strcmp(name, usages[i].name) != 0)
            continue;
        if (out->size == 0 || strstr(out->data, usages[i].value) == NULL) /* two names may mean the same usage */
            buf_printf(out, "%s%s", out->size == 0 ? "" : ",", usages[i].value);
        return 0;
    }
    return err_set(reterr, ERR_BAD_REQUEST, "unknown usage '%s'", name);
}

static int add_usages(X509 *c, X509 *ca, const char *const *names, struct err *reterr)
{
    SCOPED(buf_release) struct buf plain = {0}, extended = {0}, critical = {0};
    int code = 0;
    for (size_t i = 0; code == 0 && names[i] != NULL; i++)
        code = usage_add(names[i], &plain, &extended, reterr);
    buf_printf(&critical, "critical,%s", plain.size == 0 ? "" : plain.data);
    if (code == 0 && ((plain.size > 0 && !pki_add_extension(c, ca, NID_key_usage, critical.data)) ||
                      (extended.size > 0 && !pki_add_extension(c, ca, NID_ext_key_usage, extended.data))))
        code = pki_tls_error(reterr, "cannot add usages");
    return code;
}

bool pki_seconds_of(const ASN1_TIME *time, int64_t *ret)
{
    struct tm parts;
    if (ASN1_TIME_to_tm(time, &parts) != 1)
        return false;
    *ret = timegm(&parts);
    return true;
}

static bool add_names(X509 *c, const X509_REQ *request, bool without_dns_names)
{
    GENERAL_NAMES *names = NULL;
    bool added = names_of(request, &names, NULL) == 0;
    for (int i = sk_GENERAL_NAME_num(names) - 1; without_dns_names && i >= 0; i--)
        if (sk_GENERAL_NAME_value(names, i)->type == GEN_DNS)
            GENERAL_NAME_free(sk_GENERAL_NAME_delete(names, i));
    added = added && (sk_GENERAL_NAME_num(names) <= 0 || X509_add1_ext_i2d(c, NID_subject_alt_name, names, 0, 0) == 1);
    GENERAL_NAMES_free(names);
    return added;
}

static int sign(const struct pki_signing *s, const X509_REQ *request, X509 *ca, EVP_PKEY *ca_key, int64_t now_s,
                X509 **ret, struct err *reterr)
{
    int64_t ca_until_s, until_s = now_s + s->duration_s - (s->duration_s < SHORT_S ? 0 : PKI_BACKDATED_S);
    if (!pki_seconds_of(X509_get0_notAfter(ca), &ca_until_s) || ca_until_s <= now_s)
        return err_set(reterr, ERR_TLS, "the CA %s has expired", s->ca_certificate_file);
    X509 *c = pki_begin_certificate(X509_REQ_get0_pubkey((X509_REQ *)(uintptr_t)request), now_s - PKI_BACKDATED_S,
                                    MIN(until_s, ca_until_s));
    int code = c == NULL ? pki_tls_error(reterr, "cannot create a certificate") : add_usages(c, ca, s->usages, reterr);
    if (code == 0 && (X509_set_subject_name(c, X509_REQ_get_subject_name(request)) != 1 ||
                      X509_set_issuer_name(c, X509_get_subject_name(ca)) != 1 ||
                      !pki_add_extension(c, ca, NID_basic_constraints, "critical,CA:FALSE") ||
                      !pki_add_extension(c, ca, NID_authority_key_identifier, "keyid") ||
                      !add_names(c, request, s->without_dns_names) || X509_sign(c, ca_key, EVP_sha256()) <= 0))
        code = pki_tls_error(reterr, "cannot sign a certificate");
    if (code == 0)
        *ret = c;
    else
        X509_free(c);
    return code;
}

static void print(X509 *certificate, struct buf *out)
{
    BIO *b = BIO_new(BIO_s_mem());
    char *text = NULL;
    int written = b == NULL ? 0 : PEM_write_bio_X509(b, certificate);
    ASSERT(written == 1); /* fails only when out of memory */
    long size = BIO_get_mem_data(b, &text);
    buf_append(out, text, (size_t)size);
    BIO_free(b);
}

int pki_csr_sign(const struct pki_signing *s, int64_t now_s, struct buf *ret_pem, struct err *reterr)
{
    X509_REQ *request = NULL;
    X509 *ca = NULL, *certificate = NULL;
    EVP_PKEY *ca_key = NULL;
    struct arena arena = {0};
    struct pki_csr requested;
    int code = parse(s->request, &request, reterr);
    if (code == 0)
        code = judge(request, &arena, &requested, reterr);
    if (code == 0)
        code = pki_load_authority(s->ca_certificate_file, s->ca_key_file, &ca, &ca_key, reterr);
    if (code == 0)
        code = sign(s, request, ca, ca_key, now_s, &certificate, reterr);
    if (code == 0)
        print(certificate, ret_pem);
    X509_free(certificate);
    EVP_PKEY_free(ca_key);
    X509_free(ca);
    X509_REQ_free(request);
    arena_clear(&arena);
    return code;
}

int pki_certificate_until(struct slice pem, int64_t *ret_s, struct err *reterr)
{
    BIO *b = memory(pem);
    X509 *c = b == NULL ? NULL : PEM_read_bio_X509(b, NULL, NULL, PKI_NO_PASSWORD);
    bool read = c != NULL && pki_seconds_of(X509_get0_notAfter(c), ret_s);
    X509_free(c);
    BIO_free(b);
    return read ? 0
                : err_set(reterr, ERR_BAD_REQUEST, "the certificate is not in PEM format, or is longer than %d bytes",
                          PKI_CSR_BYTES_MAX);
}

bool pki_certificate_covers(struct slice pem, const char *host)
{
    BIO *b = memory(pem);
    X509 *c = b == NULL ? NULL : PEM_read_bio_X509(b, NULL, NULL, PKI_NO_PASSWORD);
    const bool covers = c != NULL && (X509_check_ip_asc(c, host, 0) == 1 ||
                                      X509_check_host(c, host, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) == 1);
    X509_free(c);
    BIO_free(b);
    return covers;
}
