/* The hash for tables whose keys users choose. It has a secret seed, so users cannot make keys collide.
 *
 * The seed differs in each process. A value must never be stored or sent, and must not decide an order or a name: use
 * hash_bytes (map.h) for that. Tests and simulations do not set the seed, so it is 0 there. */
#ifndef COMMON_TABLE_HASH_H
#define COMMON_TABLE_HASH_H

#include "common/base.h"

uint64_t table_hash(struct slice key);

/* Only while no table has an entry and no other thread runs. Programs call uv_seed_tables. */
void table_hash_seed(uint64_t seed);

#endif
