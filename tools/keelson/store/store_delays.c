/* Reads a store member's delays from its metrics; see store_delays.h. */
#include "common/base.h"
#include "tools/keelson/store/store_delays.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "tools/keelson/api/api.h"

#define ROUND_TRIP_MS_MIN 50
#define ROUND_TRIP_MS_MAX 3000
#define REQUEST_ROUND_TRIPS 8 /* TCP, TLS, the hello and the request, after attempts that timed out */

static uint64_t number_after(const struct buf *metrics, const char *prefix)
{
    const char *found = metrics->size == 0 ? NULL : strstr(metrics->data, prefix);
    return found == NULL ? 0 : strtoull(found + strlen(prefix), NULL, 10);
}

struct store_delays store_delays_fetch(const struct members_state *s, const char *address, struct tls *tls,
                                       unsigned timeout_ms)
{
    struct api *a = api_open(&(struct api_options){.address = address, .tls = tls, .timeout_ms = timeout_ms});
    SCOPED(buf_release) struct buf metrics = {0};
    struct err why;
    (void)api_probe(a, "/metrics", &metrics, &why); /* the request for its status reports a silent member */

    struct store_delays found = {.sync_ms = number_after(&metrics, "\nraftstore_disk_sync_milliseconds ")};
    for (size_t i = 0; i < s->count; i++) {
        char prefix[80];
        (void)snprintf(prefix, sizeof prefix, "\nraftstore_peer_round_trip_milliseconds{To=\"%016" PRIx64 "\"} ",
                       s->list[i].id);
        found.round_trip_ms[i] = number_after(&metrics, prefix);
    }

    return found;
}

unsigned store_delays_allowance_ms(uint64_t round_trip_ms)
{
    if (round_trip_ms < ROUND_TRIP_MS_MIN)
        return 0;
    return REQUEST_ROUND_TRIPS * (unsigned)MIN(round_trip_ms, (uint64_t)ROUND_TRIP_MS_MAX);
}
