/* Heartbeats of watch streams; see heartbeat.h. */
#include "common/base.h"

#include "apiserver/read/heartbeat.h"
#include "apiserver/request/request.h"
#include "common/decimal.h"
#include "common/env/beat.h"
#include "common/kube/heartbeat.h"

/* Clients within one step share a wakeup, which costs more than their writes. */
#define PHASE_STEP_MS 100

static void beat(struct timer *t)
{
    struct heartbeat *h = container_of(t, struct heartbeat, timer);
    struct env *env = h->request->api->env;
    struct http_exchange *x = h->request->x;
    if (x == NULL)
        return;
    loop_timer_start(&env->loop, t, beat_delay_ms(&env->clock, HEARTBEAT_PERIOD_MS, h->phase_ms));
    if (x->pending_bytes >= STREAM_WINDOW_BYTES)
        return;
    struct bytes *line = bytes_new(SLICE("\n"));
    http_write(x, line);
    bytes_unref(line);
    if (h->beats != NULL)
        h->beats(h);
}

void heartbeat_start(struct heartbeat *h, struct api_request *r)
{
    if (r->x == NULL || r->accept.protobuf)
        return;
    const struct slice phase = http_header_get(r->x->request.headers, r->x->request.header_count, HEARTBEAT_HEADER);
    if (phase.size == 0)
        return;
    const int64_t phase_ms = decimal_parse(phase, INT32_MAX);
    *h = (struct heartbeat){.request = r,
                            .phase_ms = phase_ms < 0 ? 0 : (unsigned)(phase_ms - phase_ms % PHASE_STEP_MS)};
    timer_init(&h->timer, beat);
    beat(&h->timer);
}

void heartbeat_stop(struct heartbeat *h)
{
    if (h->request != NULL)
        loop_timer_stop(&h->request->api->env->loop, &h->timer);
}
