/* Compresses large values as they are written, for mvcc_version.c; a Kubernetes object shrinks to a tenth.
 *
 * This is invisible from outside: hashes, sizes and snapshots are those of the uncompressed values. */
#include "common/base.h"

#include "raftstore/state/mvcc_internal.h"

#ifdef KEELSON_SLOW_CHECKS
#define VALUE_BYTES_MIN 32 /* the tests' values are small */
#define PLAIN_BYTES 0
#else
#define VALUE_BYTES_MIN 320
#define PLAIN_BYTES (1024u * 1024) /* the first values stay as they are: the compressor's tables would take more */
#endif

struct slice pack_value(struct mvcc *m, struct slice value, struct dictionary **ret)
{
    struct mvcc_pack *p = &m->pack;
    if (value.size < VALUE_BYTES_MIN)
        return (struct slice){NULL, 0};
    p->seen_bytes += value.size;
    if (p->seen_bytes <= PLAIN_BYTES)
        return (struct slice){NULL, 0};
    if (p->compressor == NULL)
        p->compressor = compressor_new();
    return compressor_run(p->compressor, value, MIN(value.size / 4 * 3, (size_t)VERSION_PACKED_MAX), ret);
}

void pack_free(struct mvcc *m) { compressor_free(m->pack.compressor); }
