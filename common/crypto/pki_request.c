/* Creates certificate requests and hashes CA keys; see pki_request.h. */
#include "common/base.h"

#include "common/crypto/pki.h"
#include "common/crypto/pki_parts.h"
#include "common/crypto/pki_request.h"
#include "common/crypto/tls.h"
#include "common/ip.h"

#include <errno.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

static bool add_subject(X509_REQ *r, const struct pki_wanted *w)
{
    X509_NAME *subject = X509_REQ_get_subject_name(r);
    const struct {
        const char *field, *value;
    } rows[] = {{"O", w->organization}, {"CN", w->common_name}};
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (!pki_add_name(subject, rows[i].field, rows[i].value))
            return false;
    return true;
}

static bool add_names(X509_REQ *r, const struct pki_wanted *w)
{
    char text[512];
    if (w->dns_name == NULL && w->address == NULL)
        return true;
    (void)snprintf(
        text, sizeof text, "%s%s%s%s%s", w->dns_name == NULL ? "" : "DNS:", w->dns_name == NULL ? "" : w->dns_name,
        w->dns_name == NULL || w->address == NULL ? "" : ",",
        w->address == NULL ? "" : "IP:", w->address == NULL ? "" : w->address); /* a truncated name is refused */
    X509_EXTENSION *names = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, text);
    STACK_OF(X509_EXTENSION) *all = sk_X509_EXTENSION_new_null();
    bool added = names != NULL && sk_X509_EXTENSION_push(all, names) > 0 && X509_REQ_add_extensions(r, all) == 1;
    sk_X509_EXTENSION_free(all);
    X509_EXTENSION_free(names);
    return added;
}

int pki_request_make(const struct pki_wanted *w, struct buf *ret_pem, struct err *reterr)
{
    EVP_PKEY *key = NULL;
    int rv = access(w->key_file, F_OK) == 0 ? 0 : pki_make_key(w->key_file, reterr);
    if (rv == 0)
        rv = pki_read_key(w->key_file, &key, reterr);
    if (rv != 0)
        return rv;
    X509_REQ *r = X509_REQ_new();
    BIO *out = BIO_new(BIO_s_mem());
    if (r != NULL && out != NULL && X509_REQ_set_pubkey(r, key) == 1 && add_subject(r, w) && add_names(r, w) &&
        X509_REQ_sign(r, key, EVP_sha256()) > 0 && PEM_write_bio_X509_REQ(out, r) == 1) {
        char *text = NULL;
        long size = BIO_get_mem_data(out, &text);
        buf_append(ret_pem, text, (size_t)size);
    } else {
        rv = pki_tls_error(reterr, "cannot create a certificate request");
    }
    BIO_free(out);
    X509_REQ_free(r);
    EVP_PKEY_free(key);
    return rv;
}

static int read_certificate(struct slice pem, X509 **ret, struct err *reterr)
{
    BIO *b = pem.size == 0 || pem.size > INT32_MAX ? NULL : BIO_new_mem_buf(pem.data, (int)pem.size);
    *ret = b == NULL ? NULL : PEM_read_bio_X509(b, NULL, NULL, PKI_NO_PASSWORD);
    BIO_free(b);
    ERR_clear_error();
    return *ret != NULL ? 0 : err_set(reterr, ERR_TLS, "not a PEM certificate");
}

int pki_key_hash(struct slice certificate_pem, char ret[PKI_HASH_TEXT], struct err *reterr)
{
    X509 *c;
    unsigned char *der = NULL;
    int rv = read_certificate(certificate_pem, &c, reterr);
    if (rv != 0)
        return rv;
    int size = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(c), &der);
    if (size > 0)
        tls_sha256_text(slice_of((const char *)der, (size_t)size), ret);
    else
        rv = pki_tls_error(reterr, "cannot read the public key");
    OPENSSL_free(der);
    X509_free(c);
    return rv;
}

int pki_certificate_since(struct slice certificate_pem, int64_t *ret_s, struct err *reterr)
{
    X509 *c;
    struct tm parts;
    int rv = read_certificate(certificate_pem, &c, reterr);
    if (rv != 0)
        return rv;
    if (ASN1_TIME_to_tm(X509_get0_notBefore(c), &parts) == 1)
        *ret_s = timegm(&parts) + PKI_BACKDATED_S;
    else
        rv = pki_tls_error(reterr, "cannot read the start of the certificate's validity");
    X509_free(c);
    return rv;
}

static void see_name(const GENERAL_NAME *name, void (*see)(void *arg, const char *name), void *arg)
{
    if (name->type == GEN_DNS)
        see(arg, (const char *)ASN1_STRING_get0_data(name->d.dNSName)); /* the parser has terminated it */

    const int size = name->type == GEN_IPADD ? ASN1_STRING_length(name->d.iPAddress) : 0;
    if (size != 4 && size != 16)
        return;

    struct ip address = {.size = (uint8_t)size};
    char text[IP_TEXT_MAX];
    memcpy(address.bytes, ASN1_STRING_get0_data(name->d.iPAddress), address.size);
    ip_print(&address, text);
    see(arg, text);
}

int pki_certificate_names(struct slice certificate_pem, void (*see)(void *arg, const char *name), void *arg,
                          struct err *reterr)
{
    X509 *c;
    const int rv = read_certificate(certificate_pem, &c, reterr);
    if (rv != 0)
        return rv;

    GENERAL_NAMES *names = X509_get_ext_d2i(c, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        see_name(sk_GENERAL_NAME_value(names, i), see, arg);

    GENERAL_NAMES_free(names);
    X509_free(c);
    return 0;
}

bool pki_is_root_ca(struct slice certificate_pem)
{
    BIO *in = BIO_new_mem_buf(certificate_pem.data, (int)certificate_pem.size);
    X509 *c = in == NULL ? NULL : PEM_read_bio_X509(in, NULL, NULL, PKI_NO_PASSWORD);
    const bool is = c != NULL && X509_check_ca(c) != 0 && X509_self_signed(c, 1) == 1;
    X509_free(c);
    BIO_free(in);
    return is;
}
