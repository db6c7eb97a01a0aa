/* Parses and encodes certificates and CRLs with OpenSSL; see authorities.h. */
#include "common/base.h"

#include "common/crypto/authorities.h"

#include <openssl/err.h>
#include <openssl/pem.h>

void authorities_read(struct slice pem, bool revocations, struct buf *out)
{
    BIO *in = pem.size == 0 ? NULL : BIO_new_mem_buf(pem.data, (int)pem.size), *text = BIO_new(BIO_s_mem());
    STACK_OF(X509_INFO) *all = in == NULL ? NULL : PEM_X509_INFO_read_bio(in, NULL, NULL, (char[]){""});
    bool is_whole = text != NULL;
    for (int i = 0; is_whole && i < sk_X509_INFO_num(all); i++) {
        const X509_INFO *one = sk_X509_INFO_value(all, i);
        if (revocations && one->crl != NULL)
            is_whole = PEM_write_bio_X509_CRL(text, one->crl) == 1;
        else if (!revocations && one->x509 != NULL)
            is_whole = PEM_write_bio_X509(text, one->x509) == 1;
    }
    char *data = NULL;
    const long size = is_whole ? BIO_get_mem_data(text, &data) : 0;
    if (size > 0)
        buf_append(out, data, (size_t)size);
    sk_X509_INFO_pop_free(all, X509_INFO_free);
    BIO_free(text);
    BIO_free(in);
    ERR_clear_error();
}
