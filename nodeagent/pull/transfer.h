/* One HTTP request with libcurl, and its redirects. It blocks. registry.c calls this.
 *
 * The request's secrets go only to the origin of its URL, and to no server after a redirect has left that origin. */
#ifndef NODEAGENT_PULL_TRANSFER_H
#define NODEAGENT_PULL_TRANSFER_H

#include "common/base.h"
#include "common/buf.h"
#include "common/err.h"
#include "nodeagent/image/image_ref.h"

/* Keeps the connections of one thread. The caller sets the first group of fields and zeroes the rest. */
struct transfer_client {
    bool insecure;               /* accepts any certificate */
    struct buf cas, certificate; /* from registry_files_certificates; released with the client */
    uint64_t stall_ms;

    void *handle;
};

void transfer_client_release(struct transfer_client *c);

/* The caller sets the first group of fields and zeroes the rest. It may be run again. */
struct transfer {
    const char *url;
    const char *accept;        /* may be NULL, like the next two */
    const char *authorization; /* a secret */
    const char *form;          /* a secret; makes it a POST */
    bool is_head, needs_tls;   /* needs_tls: also after a redirect */
    int fd;                    /* above 0: gets the body of a success, and a further run continues it */
    uint64_t bytes_max;        /* limits such a body; 0: no limit */

    uint64_t received_bytes; /* in `fd` */
    int code;                /* the last response's; 0: there was none */
    bool is_elsewhere;       /* a redirect has left the origin */
    struct buf last_url, body;
    struct buf challenge; /* the first for Bearer, or else one for Basic */
    char digest[IMAGE_DIGEST_SIZE];
    uint64_t retry_after_s;
};

/* Returns 0 for a complete response with any code. ERR_EOF: the connection broke. ERR_TIMEOUT: it stalled. ERR_CONNECT,
 * ERR_TLS, ERR_TOO_LARGE, or the error of a write. The message lacks the URL. */
int transfer_run(struct transfer_client *c, struct transfer *t, struct err *reterr);
void transfer_release(struct transfer *t);

#endif
