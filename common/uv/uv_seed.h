/* Seeds the hash tables (table_hash.h) from the real env's source of randomness. */
#ifndef COMMON_UV_UV_SEED_H
#define COMMON_UV_UV_SEED_H

/* The first call of main: a table that is filled earlier would lose its keys. */
void uv_seed_tables(void);

#endif
