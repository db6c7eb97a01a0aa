/* Reads and writes etcd's database format, for import, export and etcd's Snapshot call. It is a bbolt file
 * (common/encoding/bolt). The bucket `key` holds each version of a key under its revision, and a few small buckets hold
 * the rest. A snapshot is a database followed by its SHA-256.
 *
 * An export has everything that is readable here: the newest version of each key, the history from the compact revision
 * on, leases, users and roles. */
#ifndef RAFTSTORE_ETCDFILE_H
#define RAFTSTORE_ETCDFILE_H

#include "common/base.h"
#include "common/encoding/bolt/writer.h"
#include "common/env/env.h"
#include "common/crypto/sha256.h"
#include "raftstore/log/state_import.h"
#include "raftstore/log/snapfile.h"
#include "raftstore/state/apply.h"

#define ETCD_STORAGE_VERSION "3.5.0" /* the files' schema: etcd opens older ones, but no newer ones */

struct etcdfile_lease;

/* The contents of a small bucket, captured at the start. */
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
    struct arena memory; /* holds the following fields' data */
    struct etcdfile_pairs auth, users, roles;
    uint64_t file_bytes; /* size of the whole file; known after the first part */
    bool last;

    /* the rest is private to etcdfile_make.c */
    const struct tree_node *root;
    int64_t revision, compact_revision;
    const struct version **old; /* readable versions that are older than the history, by revision */
    size_t old_count;
    struct etcdfile_place {
        size_t bucket, old;
        const struct history_chunk *chunk;
        size_t chunk_at;
        uint64_t left; /* remainder of the history */
        int64_t main, sub;
    } begin, at;
    struct bolt_writer writer;
    struct sha256 *sum;
    struct buf key, value;
    bool begun;
};

/* Pins the state as of now. `info`: index, term and configuration. */
void etcdfile_begin(struct etcdfile_maker *m, struct apply *a, const struct snapfile_info *info);
/* Compares the pinned state with its hashes, which etcd's file cannot carry. Once, on any thread. ERR_CORRUPT. */
int etcdfile_verify(struct etcdfile_maker *m, struct err *reterr);
/* Appends the next part, about 256 KiB or one version, and sets m->last with the checksum. May run on any thread,
 * one call at a time. The first call visits every key, and needs 8 bytes of memory for each that is older than the
 * history. */
void etcdfile_make(struct etcdfile_maker *m, struct buf *out);
void etcdfile_end(struct etcdfile_maker *m); /* unpins */

/* Transforms a version before it is imported. Returns 0, 1 to skip it, or an error. Memory that `kv` then borrows
 * stays valid until the next call. */
struct etcdfile_change {
    int (*run)(void *arg, struct kv *kv, struct err *reterr);
    void *arg;
};

/* True if the file begins like a bbolt database. False if it cannot be read. */
bool etcdfile_is(struct env *env, const char *name);
/* Verifies only a snapshot's checksum. ERR_CORRUPT, ERR_INVALID if it has none, ERR_IO. */
int etcdfile_check(struct env *env, const char *name, struct err *reterr);
/* Reads a whole file into `t`, which must be new. A database that was copied from a member's data directory has no
 * checksum, which is ERR_INVALID unless `unchecked`. Other errors are ERR_CORRUPT, ERR_FORMAT, ERR_IO and those of
 * state_import.h; the message names the file. `change` may be NULL. */
int etcdfile_read(struct env *env, const char *name, bool unchecked, const struct etcdfile_change *change,
                  struct state_import *t, struct err *reterr);

#endif
