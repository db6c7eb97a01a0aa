/* Chooses the client's endpoint. Each search starts at the client's home, so clients do not gather on one member as
 * the members fail in turn. A working connection is never given up for the home. */
#include "common/base.h"

#include "raftstore/client/client_internal.h"

static bool has_same_host(const char *endpoint, const char *address)
{
    const char *colon = address == NULL ? NULL : strrchr(address, ':');
    return colon != NULL && strncmp(endpoint, address, (size_t)(colon - address) + 1) == 0;
}

void endpoint_choose_home(struct store_client *c, const char *own_address)
{
    size_t local[STORE_ENDPOINTS_MAX], n = 0;
    for (size_t i = 0; i < c->endpoint_count; i++)
        if (has_same_host(c->endpoints[i], own_address))
            local[n++] = i;

    const size_t drawn = (size_t)random_below(&c->env->random, n > 0 ? n : c->endpoint_count);
    c->endpoint = c->home = n > 0 ? local[drawn] : drawn;
    c->is_local = n == 1 && c->endpoint_count == 1;
}

bool store_client_is_local(const struct store_client *c) { return c->is_local; }

void endpoint_choose_next(struct store_client *c)
{
    if (c->endpoint_count == 1)
        return;

    c->tried |= 1U << c->endpoint;
    if (c->tried == (1U << c->endpoint_count) - 1)
        c->tried = c->endpoint == c->home ? 1U << c->home : 0;

    c->endpoint = c->home;
    while (c->tried & 1U << c->endpoint)
        c->endpoint = (c->endpoint + 1) % c->endpoint_count;
}

void endpoint_served(struct store_client *c)
{
    c->tried = 0;
    c->served_ms = clock_monotonic_ms(&c->env->clock);
}

void endpoint_leave(struct store_client *c, int code, const char *why)
{
    if (c->endpoint_count > 1)
        client_hang_up(c, code, why);
}
