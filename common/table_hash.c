/* The seeded hash for tables; see table_hash.h. */
#include "common/base.h"

#include "common/table_hash.h"

#include <xxhash.h>

/* A global, because maps and JSON trees are zero-initialised and have no env. It is constant after the start. */
static uint64_t process_seed;

uint64_t table_hash(struct slice key) { return XXH3_64bits_withSeed(key.data, key.size, process_seed); }

void table_hash_seed(uint64_t seed) { process_seed = seed; }
