/* Reads a certificate's names with OpenSSL; see server_names.h. */
#include "common/base.h"

#include "common/crypto/server_names.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

static void put_name(const ASN1_STRING *name, struct buf *out)
{
    for (int i = 0; i < ASN1_STRING_length(name); i++)
        buf_append_char(out, (char)tolower(ASN1_STRING_get0_data(name)[i]));
    buf_append_char(out, '\n');
}

void server_names_read(struct slice pem, struct buf *out)
{
    BIO *in = BIO_new_mem_buf(pem.data, (int)pem.size);
    X509 *certificate = in == NULL ? NULL : PEM_read_bio_X509(in, NULL, NULL, NULL);
    if (certificate != NULL) {
        GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
        const X509_NAME *subject = X509_get_subject_name(certificate);
        for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
            if (sk_GENERAL_NAME_value(names, i)->type == GEN_DNS)
                put_name(sk_GENERAL_NAME_value(names, i)->d.dNSName, out);
        for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;)
            put_name(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i)), out);
        GENERAL_NAMES_free(names);
    }
    X509_free(certificate);
    BIO_free(in);
    ERR_clear_error();
}
