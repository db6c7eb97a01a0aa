/* Reads and writes PEM blocks (RFC 7468) as Go does, because Kubernetes' rules for certificates count those blocks.
 * Pure. */
#ifndef COMMON_ENCODING_PEM_H
#define COMMON_ENCODING_PEM_H

#include "common/base.h"
#include "common/buf.h"

#define PEM_CERTIFICATE "CERTIFICATE"

/* Zero-initialised is ready for use. */
struct pem_block {
    struct slice type; /* borrowed from the text */
    bool has_headers;
    struct buf bytes;
};

/* Takes the next block off `rest`. Other text and malformed blocks are skipped. False: no block is left. */
bool pem_next(struct slice *rest, struct pem_block *ret);
void pem_block_release(struct pem_block *b);

void pem_append(struct buf *out, const char *type, struct slice bytes);

#endif
