/* Divides a limited resource among holders, such as users or namespaces, so that none can take all of it. Pure.
 *
 * A holder may grow while it has no more than a percentage of what is still free. At 100 percent the first holder gets
 * half of the pool, a second one half of the rest, and many small holders can still fill the pool. */
#ifndef COMMON_FAIR_SHARE_H
#define COMMON_FAIR_SHARE_H

#include "common/base.h"
#include "common/list.h"
#include "common/map.h"

#define FAIR_EXEMPT 0 /* as a percentage: never refused, and not counted */
#define FAIR_HALF 100

struct board;

/* Zero-initialised but for `capacity` and `board`. It owns memory only while it has claims. */
struct fair_pool {
    size_t capacity, used;     /* used: by this process */
    struct map holders;        /* name → struct fair_holder * */
    const struct board *board; /* makes it one pool for several processes (common/siblings.h); may be NULL */
};

/* Embedded in what uses the resource. Zero-initialised is exempt. It must not move after fair_join. */
struct fair_claim {
    struct fair_holder *holder;
    struct list link;
    size_t amount;
};

/* Makes `c` an empty claim of this holder. It first leaves the holder that it had. */
void fair_join(struct fair_pool *p, struct slice name, unsigned percent, struct fair_claim *c);
bool fair_grow(struct fair_claim *c, size_t amount); /* false: beyond the holder's share; nothing has changed */
void fair_force(struct fair_claim *c, size_t amount);
void fair_leave(struct fair_claim *c); /* harmless when repeated */

bool fair_allows(const struct fair_pool *p, struct slice name, unsigned percent, size_t amount);
/* Joins and grows by one. False: the claim is empty and has no holder. */
bool fair_take(struct fair_pool *p, struct slice name, unsigned percent, struct fair_claim *c);
size_t fair_held(const struct fair_pool *p, struct slice name);
/* The oldest claim of the holder that has most, if that is more than `above`. Otherwise NULL. */
struct fair_claim *fair_largest(const struct fair_pool *p, size_t above);

#endif
