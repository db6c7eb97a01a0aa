/* Timeouts of new connections; see connect_timeouts.h. */
#include "common/base.h"
#include "common/http/connect_timeouts.h"

#include <stdio.h>

#define SLOW_CONNECT_MS 7000
#define SLOW_HANDSHAKE_MS 10000 /* clients that keep starting over would keep a crowded server busy */
#define SLOWEST_HANDSHAKE_MS 30000
#define REMEMBERED_MS 45000
/* A host that accepts nothing is usually down, and its return is noticed sooner by short attempts. */
#define SLOW_CONNECT_EVERY 3

static struct slow_address *find(struct connect_timeouts *t, const char *address, uint64_t now_ms)
{
    for (size_t i = 0; i < CONNECT_ADDRESSES_MAX; i++)
        if (now_ms < t->slow[i].until_ms && strcmp(t->slow[i].address, address) == 0)
            return &t->slow[i];
    return NULL;
}

static struct slow_address *add(struct connect_timeouts *t, const char *address)
{
    struct slow_address *oldest = &t->slow[0];
    for (size_t i = 1; i < CONNECT_ADDRESSES_MAX; i++)
        if (t->slow[i].until_ms < oldest->until_ms)
            oldest = &t->slow[i];

    *oldest = (struct slow_address){0};
    (void)snprintf(oldest->address, sizeof oldest->address, "%s", address); /* fits */
    return oldest;
}

unsigned connect_timeouts_get(struct connect_timeouts *t, const char *address, uint64_t now_ms)
{
    const struct slow_address *s = find(t, address, now_ms);
    if (s == NULL)
        return CONNECT_TIMEOUT_MS;
    if (s->handshakes > 0)
        return s->handshakes == 1 ? SLOW_HANDSHAKE_MS : SLOWEST_HANDSHAKE_MS;
    return s->connects % SLOW_CONNECT_EVERY == 0 ? SLOW_CONNECT_MS : CONNECT_TIMEOUT_MS;
}

void connect_timeouts_expired(struct connect_timeouts *t, const char *address, bool accepted, uint64_t now_ms)
{
    struct slow_address *s = find(t, address, now_ms);
    if (s == NULL)
        s = add(t, address);

    s->until_ms = now_ms + REMEMBERED_MS;
    s->handshakes = accepted ? s->handshakes + 1 : 0;
    s->connects = accepted ? 0 : s->connects + 1;
}

void connect_timeouts_opened(struct connect_timeouts *t, const char *address, uint64_t took_ms, uint64_t now_ms)
{
    struct slow_address *s = find(t, address, now_ms);
    if (s != NULL)
        s->until_ms = took_ms < CONNECT_TIMEOUT_MS / 2 ? 0 : now_ms + REMEMBERED_MS;
}
