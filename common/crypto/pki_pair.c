/* Checks that a certificate and a private key match, with the error texts of Go's crypto/tls. */
#include "common/base.h"

#include "common/buf.h"
#include "common/crypto/pki.h"
#include "common/crypto/pki_parts.h"

#include <string.h>

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#define PAIR_BYTES_MAX (1024 * 1024) /* for certificate and key each; a Secret's size limit */

/* Finds the first PEM block whose type ends with `wanted`, and lists the types of the skipped blocks. */
struct search {
    unsigned char *bytes; /* allocated by OpenSSL; NULL: not found */
    long size;
    unsigned skipped;
    struct buf types;
};

static struct search find_block(struct slice pem, const char *wanted)
{
    struct search s = {0};
    char *type = NULL, *header = NULL;
    BIO *b = pem.size == 0 || pem.size > PAIR_BYTES_MAX ? NULL : BIO_new_mem_buf(pem.data, (int)pem.size);
    buf_append_str(&s.types, "");
    while (b != NULL && s.bytes == NULL && PEM_read_bio(b, &type, &header, &s.bytes, &s.size) == 1) {
        if (!slice_has_suffix(slice_str(type), slice_str(wanted))) {
            buf_printf(&s.types, "%s%s", s.skipped++ > 0 ? " " : "", type);
            OPENSSL_free(s.bytes);
            s.bytes = NULL;
        }
        OPENSSL_free(type);
        OPENSSL_free(header);
    }
    BIO_free(b);
    ERR_clear_error();
    return s;
}

static int no_block(const struct search *s, bool key, struct err *reterr)
{
    const char *what = key ? "key" : "certificate";
    if (s->skipped == 0)
        return err_set(reterr, ERR_TLS, "tls: failed to find any PEM data in %s input", what);
    if (s->skipped == 1 && key && strcmp(s->types.data, "CERTIFICATE") == 0)
        return err_set(reterr, ERR_TLS, "tls: found a certificate rather than a key in the PEM for the private key");
    if (s->skipped == 1 && !key && slice_has_suffix(buf_slice(&s->types), SLICE("PRIVATE KEY")))
        return err_set(reterr, ERR_TLS,
                       "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM "
                       "inputs may have been switched");
    return err_set(
        reterr, ERR_TLS, "tls: failed to find %s in %s input after skipping PEM blocks of the following types: [%s]",
        key ? "PEM block with type ending in \"PRIVATE KEY\"" : "\"CERTIFICATE\" PEM block", what, s->types.data);
}

static int compare(const struct search *certificate, const struct search *key, struct err *reterr)
{
    const unsigned char *at = certificate->bytes, *key_at = key->bytes;
    X509 *c = d2i_X509(NULL, &at, certificate->size);
    EVP_PKEY *private = c == NULL ? NULL : d2i_AutoPrivateKey(NULL, &key_at, key->size);
    int code = 0;
    if (c == NULL)
        code = err_set(reterr, ERR_TLS, "x509: malformed certificate");
    else if (private == NULL)
        code = err_set(reterr, ERR_TLS, "tls: failed to parse private key");
    else if (X509_get0_pubkey(c) == NULL || EVP_PKEY_get_base_id(X509_get0_pubkey(c)) != EVP_PKEY_get_base_id(private))
        code = err_set(reterr, ERR_TLS, "tls: private key type does not match public key type");
    else if (X509_check_private_key(c, private) != 1)
        code = err_set(reterr, ERR_TLS, "tls: private key does not match public key");
    X509_free(c);
    EVP_PKEY_free(private);
    ERR_clear_error();
    return code;
}

int pki_check_pair(struct slice certificate, struct slice key, struct err *reterr)
{
    struct search c = find_block(certificate, "CERTIFICATE"), k = find_block(key, "PRIVATE KEY");
    int code = c.bytes == NULL   ? no_block(&c, false, reterr)
               : k.bytes == NULL ? no_block(&k, true, reterr)
                                 : compare(&c, &k, reterr);
    OPENSSL_free(c.bytes);
    OPENSSL_clear_free(k.bytes, (size_t)k.size);
    buf_release(&c.types);
    buf_release(&k.types);
    return code;
}
