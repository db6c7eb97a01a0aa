#include "common/base.h"

#include "common/hex.h"
#include "common/crypto/tls_policy.h"
#include "common/mem.h"
#include "common/separated.h"
#include "common/text_file.h"
#include "common/crypto/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include <openssl/evp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

struct stamps {
    struct file_stamp of[3]; /* certificate, key, authority; zero: no such file */
};

#define PEM_BYTES_MAX 65536
#define CLIENT_CHAIN_MAX 8 /* certificates; further ones are ignored */
#define PAIR_TRIES 20
#define PAIR_TRY_MS 10
/* Else OpenSSL would ask for one at the terminal, and wait. */
#define NO_PASSWORD ((void *)(uintptr_t) "")

/* Its own certificate and key: the texts that the context was made of. */
struct own {
    struct buf certificate, key;
};

struct tls {
    unsigned references, changes;
    SSL_CTX *context;
    struct own own;
    struct tls_options files;    /* owned copies */
    struct stamps loaded, tried; /* tried: that could not be used */
    struct tls *also;            /* tls_ask_also */
    bool needs_tls13;            /* tls_restrict */
    struct buf ciphers;          /* likewise, by OpenSSL's names; empty: its defaults */
};

/* The result of verifying a client's chain against one set of CAs. */
struct verdict {
    X509_STORE *cas;          /* a reference; NULL: unused */
    int why;                  /* OpenSSL's reason; X509_V_OK: accepted */
    const ASN1_TIME *expires; /* the chain's first end of validity, if accepted; the session or `cas` owns it */
};

/* It holds its own references and no pointer to its struct tls, so any one thread at a time may use it. */
struct tls_session {
    SSL *ssl;
    struct slice received; /* during a call: what was not taken yet, and where to write */
    struct buf *wire;
    bool open, judged_later;
    struct verdict verdicts[2]; /* of TLS_SERVER_ASKS: by its own CAs, and by those of tls_ask_also */
};

static int openssl_error(struct err *reterr, const char *what, const char *file)
{
    char text[160] = "no reason given";
    unsigned long code = ERR_get_error();
    if (code != 0)
        ERR_error_string_n(code, text, sizeof text);
    ERR_clear_error();
    return err_set(reterr, ERR_TLS, "%s%s%s: %s", what, file == NULL ? "" : " ", file == NULL ? "" : file, text);
}

static int readable(const char *file, struct err *reterr)
{
    return access(file, R_OK) == 0 ? 0 : err_set_errno(reterr, errno, "cannot read %s", file);
}

static BIO *text_of(const struct buf *pem)
{
    BIO *in = BIO_new_mem_buf(pem->data, (int)pem->size);
    if (in == NULL)
        PANIC("out of memory for certificates");
    return in;
}

/* The leaf, and behind it what links it to its authority. */
static bool take_chain(SSL_CTX *context, const struct buf *pem)
{
    BIO *in = text_of(pem);
    X509 *one = PEM_read_bio_X509_AUX(in, NULL, NULL, NO_PASSWORD);
    bool taken = one != NULL && SSL_CTX_use_certificate(context, one) == 1;
    X509_free(one);
    while (taken && (one = PEM_read_bio_X509(in, NULL, NULL, NO_PASSWORD)) != NULL)
        if (!(taken = SSL_CTX_add0_chain_cert(context, one) == 1))
            X509_free(one);
    BIO_free(in);
    if (taken)
        ERR_clear_error(); /* the end of the text is one */
    return taken;
}

static bool take_key(SSL_CTX *context, const struct buf *pem)
{
    BIO *in = text_of(pem);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, NO_PASSWORD);
    bool taken = key != NULL && SSL_CTX_use_PrivateKey(context, key) == 1 && SSL_CTX_check_private_key(context) == 1;
    EVP_PKEY_free(key);
    BIO_free(in);
    return taken;
}

static int load_own(SSL_CTX *context, const struct tls_options *o, struct own *own, struct err *reterr)
{
    int rv = readable(o->certificate_file, reterr);
    if (rv == 0)
        rv = readable(o->key_file, reterr);
    if (rv == 0)
        rv = tls_read_pem(o->certificate_file, &own->certificate, reterr);
    if (rv == 0)
        rv = tls_read_pem(o->key_file, &own->key, reterr);
    if (rv != 0)
        return rv;
    if (!take_chain(context, &own->certificate))
        return openssl_error(reterr, "no usable certificate in", o->certificate_file);
    if (!take_key(context, &own->key))
        return openssl_error(reterr, "no private key that matches the certificate in", o->key_file);
    return 0;
}

static int load_ca(SSL_CTX *context, const char *file, struct err *reterr)
{
    int rv = readable(file, reterr);
    if (rv != 0)
        return rv;
    if (SSL_CTX_load_verify_locations(context, file, NULL) != 1)
        return openssl_error(reterr, "no usable CA certificate in", file);
    STACK_OF(X509_NAME) *names = SSL_load_client_CA_file(file);
    if (names == NULL)
        return openssl_error(reterr, "no usable CA certificate in", file);
    SSL_CTX_set_client_CA_list(context, names);
    return 0;
}

static int take_authorities(SSL_CTX *context, struct slice pem, struct err *reterr)
{
    BIO *in = BIO_new_mem_buf(pem.data, (int)pem.size);
    X509 *one;
    size_t n = 0;
    if (in == NULL)
        PANIC("out of memory for certificates");
    for (; (one = PEM_read_bio_X509(in, NULL, NULL, NULL)) != NULL; n++) {
        (void)X509_STORE_add_cert(SSL_CTX_get_cert_store(context), one); /* one that stands there twice is no harm */
        X509_free(one);
    }
    BIO_free(in);
    ERR_clear_error(); /* the end of the text is one */
    return n > 0 ? 0 : err_set(reterr, ERR_TLS, "the PEM data contains no CA certificate");
}

static void own_release(struct own *own)
{
    buf_release(&own->certificate);
    if (own->key.size > 0)
        OPENSSL_cleanse(own->key.data, own->key.size);
    buf_release(&own->key);
}

/* `arg`: what is spoken, best first. Who asks for nothing of it goes on without an answer. */
static int choose_protocol(SSL *ssl, const unsigned char **ret, unsigned char *ret_size, const unsigned char *asked, unsigned size, void *arg)
{
    const unsigned char *spoken = arg;
    unsigned char *chosen;
    (void)ssl;
    if (SSL_select_next_proto(&chosen, ret_size, spoken, (unsigned)strlen(arg), asked, size) != OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    *ret = chosen;
    return SSL_TLSEXT_ERR_OK;
}

static bool has_issued(X509 *ca, X509 *leaf)
{
    int security_bits = 0;
    NAME_CONSTRAINTS *names = X509_get_ext_d2i(ca, NID_name_constraints, NULL, NULL);
    const bool good = X509_check_ca(ca) == 1 && X509_check_purpose(ca, X509_PURPOSE_SSL_SERVER, 1) == 1 &&
                      (X509_get_extension_flags(ca) & (EXFLAG_INVALID | EXFLAG_CRITICAL)) == 0 &&
                      X509_cmp_current_time(X509_get0_notBefore(ca)) < 0 &&
                      X509_cmp_current_time(X509_get0_notAfter(ca)) > 0 &&
                      (names == NULL || NAME_CONSTRAINTS_check(leaf, names) == X509_V_OK) &&
                      X509_get_signature_info(leaf, NULL, NULL, &security_bits, NULL) == 1 && security_bits >= 112 &&
                      X509_verify(leaf, X509_get0_pubkey(ca)) == 1;
    NAME_CONSTRAINTS_free(names);
    return good;
}

/* Checks name, validity and key usage of the leaf, with the leaf as its own trust anchor. */
static int verify_leaf_alone(X509_STORE_CTX *outer, X509 *leaf)
{
    X509_STORE_CTX *alone = X509_STORE_CTX_new();
    STACK_OF(X509) *trusted = sk_X509_new_null();
    if (alone == NULL || sk_X509_push(trusted, leaf) <= 0 || X509_STORE_CTX_init(alone, NULL, leaf, NULL) != 1 ||
        X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(alone), X509_STORE_CTX_get0_param(outer)) != 1)
        PANIC("out of memory for a certificate check");
    X509_STORE_CTX_set0_trusted_stack(alone, trusted);
    const int verified = X509_verify_cert(alone);
    X509_STORE_CTX_set_error(outer, verified == 1 ? X509_V_OK : X509_STORE_CTX_get_error(alone));
    X509_STORE_CTX_free(alone);
    sk_X509_free(trusted);
    return verified == 1;
}

static bool verifies_in_handshake(const struct tls_session *s)
{
    return !s->judged_later && SSL_get_verify_mode(s->ssl) != SSL_VERIFY_NONE;
}

/* Verifies a server as Go does. Any trusted certificate is an anchor, an intermediate or the leaf too. A leaf may have the
 * subject of its CA and no authority key identifier, as the webhooks of Knative and Tekton do; OpenSSL takes such a leaf
 * for self-signed and never looks at the CA. */
static int verify_peer(X509_STORE_CTX *store, void *arg)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    (void)arg;
    if (!verifies_in_handshake(BIO_get_data(SSL_get_rbio(ssl))))
        return 1; /* the peer must still prove that it has the certificate's key */
    if (SSL_is_server(ssl))
        return X509_verify_cert(store) == 1;
    X509_STORE_CTX_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    if (X509_verify_cert(store) == 1)
        return 1;
    if (X509_STORE_CTX_get_error(store) != X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT)
        return 0;
    X509 *leaf = X509_STORE_CTX_get0_cert(store);
    STACK_OF(X509) *candidates = X509_STORE_CTX_get1_certs(store, X509_get_issuer_name(leaf));
    bool issued = false;
    for (int i = 0; !issued && i < sk_X509_num(candidates); i++)
        issued = has_issued(sk_X509_value(candidates, i), leaf);
    sk_X509_pop_free(candidates, X509_free);
    ERR_clear_error(); /* of signatures that did not match */
    return issued && verify_leaf_alone(store, leaf);
}

/* A certificate file without a chain gets the intermediate CAs that the trusted ones include. OpenSSL would search
 * and verify them in every handshake, and also send the root, which the peer must have already and would parse. */
static void complete_chain(SSL_CTX *context)
{
    STACK_OF(X509) *chain = NULL;
    if (SSL_CTX_get0_chain_certs(context, &chain) == 1 && sk_X509_num(chain) > 0)
        return;
    (void)SSL_CTX_build_cert_chain(context, SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR); /* or the leaf is sent alone */
    ERR_clear_error();
}

static int load(const struct tls_options *o, SSL_CTX **ret, struct own *ret_own, struct err *reterr)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    struct own own = {0};
    if (context == NULL)
        return openssl_error(reterr, "cannot create a TLS context", NULL);
    SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_options(context, SSL_OP_NO_TICKET); /* the same for TLS 1.2 */
    SSL_CTX_set_cert_verify_callback(context, verify_peer, NULL);
    /* The cheapest cipher of those that a client offers: all are as good as any. */
    if (o->certificate_file != NULL)
        SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE);
    if (SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") != 1)
        ERR_clear_error(); /* a library without one of them keeps its own list */
    static const char both[] = "\x02h2\x08http/1.1", older_first[] = "\x08http/1.1\x02h2";
    if (o->http2 != TLS_HTTP2_NEVER)
        SSL_CTX_set_alpn_select_cb(context, choose_protocol, (void *)(uintptr_t)(o->http2 == TLS_HTTP2 ? both : older_first));
    int rv = o->certificate_file == NULL ? 0 : load_own(context, o, &own, reterr);
    if (rv == 0 && o->ca_file != NULL)
        rv = load_ca(context, o->ca_file, reterr);
    if (rv == 0 && o->authorities.size > 0)
        rv = take_authorities(context, o->authorities, reterr);
    if (rv == 0 && o->system_authorities && SSL_CTX_set_default_verify_paths(context) != 1)
        rv = openssl_error(reterr, "cannot load the system's CA certificates", NULL);
    if (rv == 0 && o->certificate_file != NULL)
        complete_chain(context);
    if (rv == 0) {
        *ret = context;
        *ret_own = own;
    } else {
        SSL_CTX_free(context);
        own_release(&own);
    }
    return rv;
}

static struct stamps stamps_of(const struct tls_options *o)
{
    const char *const files[] = {o->certificate_file, o->key_file, o->ca_file};
    struct stamps s = {0};
    for (size_t i = 0; i < ARRAY_LEN(files); i++)
        if (files[i] != NULL)
            s.of[i] = file_stamp(files[i]);
    return s;
}

_Static_assert(sizeof(struct file_stamp) == 3 * sizeof(uint64_t), "stamps have no padding");
static bool same(const struct stamps *a, const struct stamps *b) { return memcmp(a, b, sizeof *a) == 0; }

int tls_new(const struct tls_options *o, struct tls **ret, struct err *reterr)
{
    if ((o->certificate_file == NULL) != (o->key_file == NULL))
        return err_set(reterr, ERR_BAD_REQUEST, "%s: a certificate and its key must be given together",
                       o->key_file != NULL ? o->key_file : o->certificate_file);
    SSL_CTX *context;
    struct own own;
    struct stamps stamps = stamps_of(o); /* before they are read: what changes meanwhile is read again */
    int rv = load(o, &context, &own, reterr);
    for (int i = 0; rv == ERR_TLS && o->key_file != NULL && i < PAIR_TRIES; i++) { /* perhaps read while a new pair came */
        (void)nanosleep(&(struct timespec){.tv_nsec = PAIR_TRY_MS * 1000000l}, NULL);
        stamps = stamps_of(o);
        rv = load(o, &context, &own, reterr);
    }
    if (rv != 0)
        return rv;
    struct tls *t = NEW(struct tls);
    t->references = 1;
    t->context = context;
    t->own = own;
    t->loaded = stamps;
    t->files = (struct tls_options){
        .certificate_file = mem_strdup(o->certificate_file),
        .key_file = mem_strdup(o->key_file),
        .ca_file = mem_strdup(o->ca_file),
        .verify = o->verify,
        .authorities = slice_of(mem_slice_dup(o->authorities), o->authorities.size),
        .system_authorities = o->system_authorities,
        .http2 = o->http2,
    };
    *ret = t;
    return 0;
}

int tls_refresh(struct tls *t, struct err *reterr)
{
    SSL_CTX *context;
    struct own own;
    struct stamps now = stamps_of(&t->files);
    if (same(&now, &t->loaded) || same(&now, &t->tried))
        return 0;
    int rv = load(&t->files, &context, &own, reterr);
    if (rv != 0) {
        t->tried = now;
        return rv;
    }
    SSL_CTX_free(t->context); /* sessions under way hold theirs */
    own_release(&t->own);
    t->context = context;
    t->own = own;
    t->changes++;
    t->loaded = now;
    return 1;
}

int tls_read_pem(const char *file, struct buf *out, struct err *reterr)
{
    FILE *f = fopen(file, "re");
    if (f == NULL)
        return err_set(reterr, ERR_IO, "%s cannot be read: %s", file, strerror(errno));
    SCOPED_TEXT char *bytes = mem_alloc(PEM_BYTES_MAX);
    size_t size = fread(bytes, 1, PEM_BYTES_MAX, f);
    bool whole = feof(f) && !ferror(f);
    buf_append_slice(out, slice_of(bytes, size));
    (void)fclose(f); /* it was only read */
    return whole ? 0 : err_set(reterr, ERR_IO, "%s cannot be read, or is longer than %d bytes", file, PEM_BYTES_MAX);
}

static bool print_own(SSL_CTX *context, struct buf *out)
{
    STACK_OF(X509) *chain = NULL;
    char *text = NULL;
    BIO *pem = BIO_new(BIO_s_secmem());
    bool printed = pem != NULL && PEM_write_bio_X509(pem, SSL_CTX_get0_certificate(context)) == 1 &&
                   SSL_CTX_get0_chain_certs(context, &chain) == 1;
    for (int i = 0; printed && i < sk_X509_num(chain); i++)
        printed = PEM_write_bio_X509(pem, sk_X509_value(chain, i)) == 1;
    printed = printed && PEM_write_bio_PrivateKey(pem, SSL_CTX_get0_privatekey(context), NULL, NULL, 0, NULL, NULL) == 1;
    if (printed) {
        const long size = BIO_get_mem_data(pem, &text);
        buf_append(out, text, (size_t)size);
    }
    BIO_free(pem);
    return printed;
}

int tls_check_own(struct slice certificate, struct slice key, struct buf *out, struct err *reterr)
{
    SSL_CTX *context = SSL_CTX_new(TLS_server_method());
    struct own own = {.certificate = {0}};
    if (context == NULL)
        PANIC("out of memory for certificates");
    buf_append_slice(&own.certificate, certificate);
    buf_append_slice(&own.key, key);
    int rv = !take_chain(context, &own.certificate) ? openssl_error(reterr, "no usable certificate", NULL)
             : !take_key(context, &own.key)         ? openssl_error(reterr, "no private key that matches the certificate", NULL)
             : !print_own(context, out)             ? openssl_error(reterr, "cannot encode the certificate", NULL)
                                                    : 0;
    own_release(&own);
    SSL_CTX_free(context);
    return rv;
}

void tls_ask_also(struct tls *t, struct tls *also)
{
    struct tls *before = t->also;
    t->also = also == NULL ? NULL : tls_ref(also);
    tls_unref(before);
}

/* Clients choose what they show by these names. */
static void name_authorities(SSL *ssl, struct tls *t)
{
    STACK_OF(X509_NAME) *all = SSL_dup_CA_list(SSL_CTX_get_client_CA_list(t->context)),
                        *more = SSL_dup_CA_list(SSL_CTX_get_client_CA_list(t->also->context));
    while (all != NULL && sk_X509_NAME_num(more) > 0)
        (void)sk_X509_NAME_push(all, sk_X509_NAME_pop(more)); /* fails for want of memory only */
    sk_X509_NAME_free(more);
    SSL_set_client_CA_list(ssl, all); /* which is the session's now */
}

struct tls *tls_ref(struct tls *t)
{
    t->references++;
    return t;
}

void tls_unref(struct tls *t)
{
    if (t == NULL || --t->references > 0)
        return;
    tls_unref(t->also);
    buf_release(&t->ciphers);
    SSL_CTX_free(t->context);
    own_release(&t->own);
    mem_free((char *)(uintptr_t)t->files.certificate_file);
    mem_free((char *)(uintptr_t)t->files.key_file);
    mem_free((char *)(uintptr_t)t->files.ca_file);
    mem_free((char *)(uintptr_t)t->files.authorities.data);
    mem_free(t);
}

/* Go also knows the ChaCha20 suites without the name of their hash. Older lists permit suites that stay off. */
static int cipher_append(struct slice name, struct buf *out, struct err *reterr)
{
    char *standard = mem_printf("%.*s%s", SLICE_ARGS(name), slice_has_suffix(name, SLICE("_POLY1305")) ? "_SHA256" : "");
    const char *own = OPENSSL_cipher_name(standard);
    const bool is_obsolete = strstr(standard, "_3DES_") != NULL || strstr(standard, "_RC4_") != NULL;
    mem_free(standard);
    if (!is_obsolete && (strcmp(own, "(NONE)") == 0 || strstr(own, "NULL") != NULL))
        return err_set(reterr, ERR_BAD_REQUEST, "--tls-cipher-suites: \"%.*s\" is not supported", SLICE_ARGS(name));

    buf_printf(out, "%s:", is_obsolete ? "" : own);
    return 0;
}

int tls_restrict(struct tls *t, const struct tls_policy *policy, struct err *reterr)
{
    const struct slice version = slice_str(policy->min_version);
    t->needs_tls13 = slice_is(version, "VersionTLS13");
    if (version.size > 0 && !t->needs_tls13 && !separated_has(SLICE("VersionTLS10 VersionTLS11 VersionTLS12"), ' ', version))
        return err_set(reterr, ERR_BAD_REQUEST, "--tls-min-version must be VersionTLS12 or VersionTLS13");

    int rv = 0;
    for (struct slice rest = slice_str(policy->cipher_suites); rv == 0 && rest.size > 0;)
        rv = cipher_append(slice_trim(slice_cut(&rest, ',')), &t->ciphers, reterr);
    return rv;
}

/* For each session, because tls_refresh replaces the context. A list without a suite of TLS 1.2 leaves only 1.3. */
static void apply_policy(const struct tls *t, SSL *ssl)
{
    if (t->needs_tls13 || (t->ciphers.size > 0 && SSL_set_cipher_list(ssl, t->ciphers.data) != 1)) {
        SSL_set_min_proto_version(ssl, TLS1_3_VERSION);
        ERR_clear_error();
    }
}

const struct tls_options *tls_files(const struct tls *t) { return &t->files; }

struct tls_own tls_own(const struct tls *t)
{
    return (struct tls_own){buf_slice(&t->own.certificate), buf_slice(&t->own.key), t->changes};
}

static void expect_name(SSL *ssl, const char *name)
{
    unsigned char address[16];
    X509_VERIFY_PARAM *param = SSL_get0_param(ssl);
    if (inet_pton(AF_INET, name, address) == 1 || inet_pton(AF_INET6, name, address) == 1) {
        X509_VERIFY_PARAM_set1_ip_asc(param, name);
        return;
    }
    SSL_set_tlsext_host_name(ssl, name);
    X509_VERIFY_PARAM_set1_host(param, name, 0);
}

/* The library reads from what has been received, and writes where its caller wants it: nothing is copied in between. */
static int take_received(BIO *bio, char *to, int size)
{
    struct tls_session *s = BIO_get_data(bio);
    const size_t n = MIN((size_t)size, s->received.size);
    BIO_clear_retry_flags(bio);
    if (n == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(to, s->received.data, n);
    s->received = slice_from(s->received, n);
    return (int)n;
}

static int put_on_wire(BIO *bio, const char *bytes, int size)
{
    struct tls_session *s = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    buf_append(s->wire, bytes, (size_t)size);
    return size;
}

static long control(BIO *bio, int what, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return what == BIO_CTRL_FLUSH; /* nothing is held back */
}

static BIO_METHOD *memory_method(void)
{
    static BIO_METHOD *method; /* for good; only one thread creates sessions */
    if (method != NULL)
        return method;
    method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "received bytes");
    if (method == NULL || BIO_meth_set_read(method, take_received) != 1 || BIO_meth_set_write(method, put_on_wire) != 1 ||
        BIO_meth_set_ctrl(method, control) != 1)
        PANIC("out of memory for TLS sessions");
    return method;
}

static struct verdict verdict_of(const struct tls *t)
{
    X509_STORE *cas = SSL_CTX_get_cert_store(t->context);
    if (X509_STORE_up_ref(cas) != 1)
        PANIC("cannot share the CA certificates");
    return (struct verdict){.cas = cas, .why = X509_V_ERR_UNSPECIFIED};
}

struct tls_session *tls_session_new(struct tls *t, enum tls_side side, const char *server_name)
{
    struct tls_session *s = NEW(struct tls_session);
    s->ssl = SSL_new(t->context);
    BIO *bio = BIO_new(memory_method());
    if (s->ssl == NULL || bio == NULL)
        PANIC("out of memory for a TLS session");
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(s->ssl, bio, bio);
    apply_policy(t, s->ssl);
    int mode = SSL_VERIFY_PEER;
    if (side != TLS_CLIENT) {
        SSL_set_accept_state(s->ssl);
        if (t->files.verify == TLS_VERIFY_PEER && side == TLS_SERVER)
            mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    } else {
        SSL_set_connect_state(s->ssl);
        if (t->files.verify == TLS_VERIFY_NONE)
            mode = SSL_VERIFY_NONE;
        if (server_name != NULL)
            expect_name(s->ssl, server_name);
    }
    SSL_set_verify(s->ssl, mode, NULL);
    s->judged_later = side == TLS_SERVER_ASKS;
    if (s->judged_later)
        s->verdicts[0] = verdict_of(t);
    if (s->judged_later && t->also != NULL) {
        s->verdicts[1] = verdict_of(t->also);
        name_authorities(s->ssl, t);
    }
    return s;
}

void tls_session_ask_http2(struct tls_session *s)
{
    (void)SSL_set_alpn_protos(s->ssl, (const unsigned char *)"\x02h2", 3); /* fails for want of memory only */
}

bool tls_session_has_http2(struct tls_session *s)
{
    const unsigned char *chosen;
    unsigned size;
    SSL_get0_alpn_selected(s->ssl, &chosen, &size);
    return slice_is(slice_of(chosen, size), "h2");
}

void tls_session_free(struct tls_session *s)
{
    if (s == NULL)
        return;
    SSL_free(s->ssl);
    for (size_t i = 0; i < ARRAY_LEN(s->verdicts); i++)
        X509_STORE_free(s->verdicts[i].cas);
    mem_free(s);
}

static int session_error(struct tls_session *s, struct err *reterr)
{
    long verify = verifies_in_handshake(s) ? SSL_get_verify_result(s->ssl) : X509_V_OK;
    if (verify != X509_V_OK) {
        ERR_clear_error();
        return err_set(reterr, ERR_TLS, "the peer's certificate was refused: %s", X509_verify_cert_error_string(verify));
    }
    return openssl_error(reterr, "TLS", NULL);
}

static const ASN1_TIME *first_expiry(const STACK_OF(X509) *chain)
{
    const ASN1_TIME *first = NULL;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        const ASN1_TIME *end = X509_get0_notAfter(sk_X509_value(chain, i));
        if (first == NULL || ASN1_TIME_compare(end, first) < 0)
            first = end;
    }
    return first;
}

static void verify_client(SSL *ssl, struct verdict *v)
{
    X509 *leaf = SSL_get0_peer_certificate(ssl);
    if (leaf == NULL || v->cas == NULL)
        return;
    const STACK_OF(X509) *shown = SSL_get_peer_cert_chain(ssl); /* on a server it lacks the leaf */
    STACK_OF(X509) *others = sk_X509_new_reserve(NULL, CLIENT_CHAIN_MAX);
    X509_STORE_CTX *context = X509_STORE_CTX_new();
    for (int i = 0; others != NULL && i < MIN(sk_X509_num(shown), CLIENT_CHAIN_MAX - 1); i++)
        (void)sk_X509_push(others, sk_X509_value(shown, i)); /* the space is reserved */
    if (others == NULL || context == NULL || X509_STORE_CTX_init(context, v->cas, leaf, others) != 1)
        PANIC("out of memory for a certificate check");
    X509_STORE_CTX_set_default(context, "ssl_client");
    if (X509_verify_cert(context) == 1) {
        v->why = X509_V_OK;
        v->expires = first_expiry(X509_STORE_CTX_get0_chain(context));
    } else if (X509_STORE_CTX_get_error(context) != X509_V_OK) {
        v->why = X509_STORE_CTX_get_error(context);
    }
    X509_STORE_CTX_free(context);
    sk_X509_free(others);
    ERR_clear_error();
}

static int handshake(struct tls_session *s, struct err *reterr)
{
    int n = SSL_do_handshake(s->ssl);
    if (n == 1) {
        s->open = true;
        for (size_t i = 0; i < ARRAY_LEN(s->verdicts); i++) /* now, because this may be a worker thread */
            verify_client(s->ssl, &s->verdicts[i]);
        return 0;
    }
    int why = SSL_get_error(s->ssl, n);
    return why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE ? 0 : session_error(s, reterr);
}

#define READ_STEP_BYTES (16 * 1024)

static int decrypt(struct tls_session *s, struct buf *plain, struct err *reterr)
{
    while (s->received.size > 0 || SSL_has_pending(s->ssl) == 1) {
        buf_reserve(plain, READ_STEP_BYTES);
        int n = SSL_read(s->ssl, plain->data + plain->size, READ_STEP_BYTES);
        if (n > 0) {
            plain->size += (size_t)n;
            continue;
        }
        int why = SSL_get_error(s->ssl, n);
        if (why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE)
            return 0;
        if (why == SSL_ERROR_ZERO_RETURN)
            return err_set(reterr, ERR_EOF, "the peer closed the connection");
        return session_error(s, reterr);
    }
    return 0;
}

int tls_session_start(struct tls_session *s, struct buf *wire, struct err *reterr)
{
    ERR_clear_error();
    s->wire = wire;
    return handshake(s, reterr);
}

/* SSL_get_error needs an empty queue. It nearly always is, and clearing it takes far longer than looking. */
static void forget_errors(void)
{
    if (ERR_peek_error() != 0)
        ERR_clear_error();
}

int tls_session_receive(struct tls_session *s, struct slice received, struct buf *plain, struct buf *wire, bool *ret_open,
                        struct err *reterr)
{
    forget_errors();
    ASSERT(received.size <= INT32_MAX);
    s->received = received;
    s->wire = wire;
    int rv = s->open ? 0 : handshake(s, reterr);
    if (rv == 0 && s->open)
        rv = decrypt(s, plain, reterr);
    *ret_open = s->open;
    return rv;
}

int tls_session_send(struct tls_session *s, struct slice plain, struct buf *wire, struct err *reterr)
{
    forget_errors();
    s->wire = wire;
    while (plain.size > 0) {
        int n = SSL_write(s->ssl, plain.data, (int)MIN(plain.size, (size_t)1 << 20));
        if (n <= 0)
            return session_error(s, reterr);
        plain = slice_from(plain, (size_t)n);
    }
    return 0;
}

void tls_session_close_notify(struct tls_session *s, struct buf *wire)
{
    ERR_clear_error();
    s->wire = wire;
    if (s->open)
        (void)SSL_shutdown(s->ssl); /* one-way: the socket is closed after it whatever the peer answers */
}

static bool copy_entry(X509_NAME *subject, int at, char text[NET_PEER_NAME_MAX])
{
    ASN1_STRING *value = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
    unsigned char *utf8 = NULL;
    int n = ASN1_STRING_to_UTF8(&utf8, value);
    text[0] = '\0';
    /* A name that is too long or holds a NUL would be cut to another name: it is nobody's instead. */
    const bool fits = n == 0 || (n > 0 && n < NET_PEER_NAME_MAX && memchr(utf8, '\0', (size_t)n) == NULL);
    if (fits && n > 0) {
        memcpy(text, utf8, (size_t)n);
        text[n] = '\0';
    }
    OPENSSL_free(utf8);
    return fits;
}

/* As in Kubernetes, a certificate with an empty UID, or with several, names no user. */
static void copy_uid(X509_NAME *subject, struct net_peer *ret)
{
    ASN1_OBJECT *attribute = OBJ_txt2obj("1.3.6.1.4.1.57683.2", 1);
    const int at = attribute == NULL ? -1 : X509_NAME_get_index_by_OBJ(subject, attribute, -1);
    ret->uid[0] = '\0';
    if (at >= 0)
        copy_entry(subject, at, ret->uid);
    if (at >= 0 && (ret->uid[0] == '\0' || X509_NAME_get_index_by_OBJ(subject, attribute, at) >= 0))
        ret->refusal = "the client certificate has an empty UID, or several";
    ASN1_OBJECT_free(attribute);
}

static void names_of(X509 *certificate, struct net_peer *ret)
{
    X509_NAME *subject = X509_get_subject_name(certificate);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at >= 0)
        copy_entry(subject, at, ret->common_name);
    ret->refusal = NULL;
    copy_uid(subject, ret);
    uint8_t hash[EVP_MAX_MD_SIZE];
    unsigned size;
    if (X509_digest(certificate, EVP_sha256(), hash, &size) == 1)
        hex_print(hash, size, ret->fingerprint);
    struct tm end;
    ret->expires_s = ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1 ? timegm(&end) : 0;
    ret->organization_count = 0;
    for (at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_organizationName, at)) >= 0;)
        if (ret->organization_count == NET_PEER_GROUPS_MAX) /* a policy may deny that very group */
            ret->refusal = "the client certificate has more than 8 groups";
        else if (!copy_entry(subject, at, ret->organizations[ret->organization_count++]))
            ret->refusal = "the client certificate has a group of more than 255 bytes, or one that is not text";
    _Static_assert(NET_PEER_GROUPS_MAX == 8 && NET_PEER_NAME_MAX == 256, "the messages above");
    if (ret->refusal != NULL) {
        ret->common_name[0] = ret->uid[0] = '\0';
        ret->organization_count = 0;
    }
}

void tls_session_peer(struct tls_session *s, struct net_peer *ret)
{
    X509 *certificate = SSL_get0_peer_certificate(s->ssl);
    if (certificate != NULL && !s->judged_later)
        names_of(certificate, ret);
}

/* The handshake's result holds unless the CAs have been reloaded or the chain has expired since. */
static int current_verdict(struct tls_session *s, const struct tls *t)
{
    for (size_t i = 0; i < ARRAY_LEN(s->verdicts); i++) {
        const struct verdict *v = &s->verdicts[i];
        if (v->cas == SSL_CTX_get_cert_store(t->context) && (v->why != X509_V_OK || X509_cmp_current_time(v->expires) > 0))
            return v->why;
    }
    struct verdict again = verdict_of(t);
    verify_client(s->ssl, &again);
    X509_STORE_free(again.cas);
    return again.why;
}

int tls_session_client(struct tls_session *s, const struct tls *t, struct net_peer *ret, struct err *reterr)
{
    ASSERT(s->open);
    X509 *leaf = SSL_get0_peer_certificate(s->ssl);
    if (leaf == NULL)
        return err_set(reterr, ERR_NOT_FOUND, "the client has presented no certificate");
    const int why = current_verdict(s, t);
    if (why != X509_V_OK)
        return err_set(reterr, ERR_TLS, "the client's certificate was refused: %s", X509_verify_cert_error_string(why));
    names_of(leaf, ret);
    return 0;
}

void tls_sha1(struct slice bytes, uint8_t ret[TLS_SHA1_SIZE])
{
    unsigned size = 0;
    if (EVP_Digest(bytes.data, bytes.size, ret, &size, EVP_sha1(), NULL) != 1 || size != TLS_SHA1_SIZE)
        PANIC("OpenSSL has no SHA-1");
}

void tls_sha256_text(struct slice bytes, char ret[TLS_SHA256_TEXT])
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    if (EVP_Digest(bytes.data, bytes.size, hash, &size, EVP_sha256(), NULL) != 1 || size * 2 + 1 != TLS_SHA256_TEXT)
        PANIC("OpenSSL has no SHA-256");
    hex_print(hash, size, ret);
}
