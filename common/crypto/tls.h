/* TLS credentials as the seams take them: certificate chain, key and the CA that peers must chain to. OpenSSL's home
 * together with pki.c. TLS 1.2 at least. */
#ifndef COMMON_TLS_H
#define COMMON_TLS_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "common/env/net.h"

struct tls;

struct tls_options {
    const char *certificate_file, *key_file; /* PEM; both NULL: no own certificate (a client without one) */
    const char *ca_file;                     /* PEM; what peers must chain to */
    enum tls_verify {
        TLS_VERIFY_PEER,
        TLS_VERIFY_IF_GIVEN, /* servers: a client need not show a certificate */
        TLS_VERIFY_NONE,     /* clients: whoever answers is taken, as a proxy to strangers' pods must */
    } verify;
    struct slice authorities;  /* the same as ca_file, but the PEM itself */
    bool system_authorities;   /* or whom this machine trusts */
    enum tls_http2 {           /* servers, of clients that ask for it (ALPN) */
        TLS_HTTP2_NEVER,
        TLS_HTTP2,
        TLS_HTTP2_ONLY_WANTED, /* when they do not ask for HTTP/1.1 as well */
    } http2;
};

/* Reads and checks the files: ERR_NOT_FOUND, ERR_PERMISSION, ERR_TLS (no PEM, key does not match, expired); the message
 * names the file. One reference, the caller's. A pair that does not fit is read again for a fifth of a second: it may be about to. */
int tls_new(const struct tls_options *o, struct tls **ret, struct err *reterr);
/* The text of a file of certificates, to be passed on. */
int tls_read_pem(const char *file, struct buf *out, struct err *reterr);
/* Would a server of today's OpenSSL begin with this certificate, its chain and its key, all PEM? ERR_TLS: no, with its reason,
 * such as a key that is too short. Otherwise appends the parsed certificate, chain and key to `out` as PEM, without anything
 * else that the two texts contain. */
int tls_check_own(struct slice certificate, struct slice key, struct buf *out, struct err *reterr);
struct tls *tls_ref(struct tls *t);
void tls_unref(struct tls *t); /* NULL is fine */
/* Reads the files again when one of them has changed. 1: sessions that begin from now on use what is there now; those under way stay
 * as they are. 0: nothing has changed, or nothing since the last error. An error as of tls_new, told once for each change: what
 * was in use stays so; files are written one after the other, and a key that does not fit its certificate yet may do so soon. */
int tls_refresh(struct tls *t, struct err *reterr);
const struct tls_options *tls_files(const struct tls *t);
/* For libraries that do their own TLS: what the last tls_refresh took, in PEM, until the next one. They fit each other, which two
 * files that are just being exchanged may not. Empty: it has none. */
struct tls_own {
    struct slice certificate, key;
    unsigned changes; /* so many exchanges before it */
};
struct tls_own tls_own(const struct tls *t);

/* Clients of TLS_SERVER_ASKS are asked for certificates of the authorities of `also` as well; NULL: of no others. */
void tls_ask_also(struct tls *t, struct tls *also);

/* One TLS session over memory: bytes in, bytes out, no socket. Used by uv_net.c. It outlives changes and the end of its
 * struct tls. One thread creates all sessions; tls_session_receive may run on another. */
struct tls_session;
enum tls_side {
    TLS_CLIENT,
    TLS_SERVER,
    TLS_SERVER_ASKS, /* clients may show any certificate, or none; who they are is judged afterwards (tls_session_client) */
};
struct tls_session *tls_session_new(struct tls *t, enum tls_side side, const char *server_name);
void tls_session_free(struct tls_session *s);
void tls_session_ask_http2(struct tls_session *s); /* a client, before its start: for HTTP/2 and nothing else */
bool tls_session_has_http2(struct tls_session *s); /* the other side speaks it, too */
/* Feeds received bytes; appends decrypted ones to `plain` and what must be sent to `wire`.
 * ERR_TLS with the reason; ERR_EOF on the peer's close. *ret_open turns true once the handshake is done. */
int tls_session_receive(struct tls_session *s, struct slice received, struct buf *plain, struct buf *wire, bool *ret_open,
                        struct err *reterr);
int tls_session_start(struct tls_session *s, struct buf *wire, struct err *reterr); /* client hello */
int tls_session_send(struct tls_session *s, struct slice plain, struct buf *wire, struct err *reterr);
void tls_session_close_notify(struct tls_session *s, struct buf *wire);
void tls_session_peer(struct tls_session *s, struct net_peer *ret); /* names of the verified certificate */
/* For an open session of TLS_SERVER_ASKS: fills in the client's names if the current CAs of `t` vouch for it (purpose:
 * client). ERR_NOT_FOUND: it has presented no certificate. ERR_TLS with the reason. */
int tls_session_client(struct tls_session *s, const struct tls *t, struct net_peer *ret, struct err *reterr);

#define TLS_SHA1_SIZE 20
/* SHA-1, for the protocols that ask for it (WebSocket's handshake); it protects nothing. */
void tls_sha1(struct slice bytes, uint8_t ret[TLS_SHA1_SIZE]);
/* SHA-256 in small hexadecimal digits, terminated: for names that others find in the same way. */
#define TLS_SHA256_TEXT 65
void tls_sha256_text(struct slice bytes, char ret[TLS_SHA256_TEXT]);

#endif
