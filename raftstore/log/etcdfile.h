/* etcd's database, which is also what its snapshots are: bbolt's format (common/bolt) with a bucket `key`, where each
 * version of a key stands under its revision, and small ones beside it. Behind a snapshot stands the SHA-256 of all
 * before it.
 *
 * What is made has all that is readable here: the newest version of each key, and the history from the compact revision
 * on; leases, users and roles. */
#ifndef RAFTSTORE_ETCDFILE_H
#define RAFTSTORE_ETCDFILE_H

#include "common/base.h"
#include "common/encoding/bolt/writer.h"
#include "common/env/env.h"
#include "common/crypto/sha256.h"
#include "raftstore/log/intake.h"
#include "raftstore/log/snapfile.h"
#include "raftstore/state/apply.h"

struct etcdfile_lease;

/* What stands in a small bucket, as of the beginning. */
struct etcdfile_pairs {
    struct slice (*pairs)[2]; /* key and value, in order */
    size_t count;
};

struct etcdfile_maker {
    struct apply *apply;
    struct snapfile_info info;
    void *pin;
    struct etcdfile_lease *leases;
    size_t lease_count;
    struct arena memory; /* of the next ones */
    struct etcdfile_pairs auth, users, roles;
    uint64_t file_bytes; /* of all that comes; known after the first part */
    bool last;

    /* what follows is of etcdfile_make.c */
    const struct tree_node *root;
    int64_t revision, compact_revision;
    const struct version **old; /* what is readable and older than the history, by revision */
    size_t old_count;
    struct etcdfile_place {
        size_t bucket, old;
        const struct history_chunk *chunk;
        size_t chunk_at;
        uint64_t left; /* of the history */
        int64_t main, sub;
    } begin, at;
    struct bolt_writer writer;
    struct sha256 *sum;
    struct buf key, value;
    bool begun;
};

/* Pins the state as of now. `info`: index, term and configuration. */
void etcdfile_begin(struct etcdfile_maker *m, struct apply *a, const struct snapfile_info *info);
/* Appends what comes next, about 256 KiB or one version; sets m->last with the checksum. On any thread, one call at a
 * time. The first one takes a look at every key, and 8 bytes of memory for each that is older than the history. */
void etcdfile_make(struct etcdfile_maker *m, struct buf *out);
void etcdfile_end(struct etcdfile_maker *m); /* unpins */

/* Changes a version before it is taken: 0; 1: it is left out; or why it cannot be. What `kv` borrows then lives until
 * the next call. */
struct etcdfile_change {
    int (*run)(void *arg, struct kv *kv, struct err *reterr);
    void *arg;
};

/* Does the file begin like a database of bbolt? False too when it cannot be read. */
bool etcdfile_is(struct env *env, const char *name);
/* Only the checksum of a snapshot. ERR_CORRUPT, ERR_INVALID: it has none, ERR_IO. */
int etcdfile_check(struct env *env, const char *name, struct err *reterr);
/* All of a file into `t`, which is new. A database that was copied from a member's folder has no checksum: ERR_INVALID
 * then, unless `unchecked`. ERR_CORRUPT, ERR_FORMAT, ERR_IO, and those of intake.h; the message names the file.
 * `change` may be NULL. */
int etcdfile_read(struct env *env, const char *name, bool unchecked, const struct etcdfile_change *change,
                  struct intake *t, struct err *reterr);

#endif
