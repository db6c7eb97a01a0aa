/* Keeps one gauge for each webhook that has been slow; see slow_calls.h. */
#include "common/base.h"
#include "apiserver/auth/remote/slow_calls.h"

#include <ctype.h>

#include "common/kube/slowness.h"

void slow_calls_note(struct env *env, struct metrics *m, struct slice webhook, uint64_t began_ms)
{
    if (clock_monotonic_ms(&env->clock) - began_ms < SLOW_RESPONSE_MS)
        return;

    struct buf name = {0};
    buf_append_str(&name, SLOW_WEBHOOK_METRIC "{webhook=\"");
    for (size_t i = 0; i < webhook.size; i++) {
        const unsigned char c = (unsigned char)webhook.data[i];
        buf_append_char(&name, (char)(isalnum(c) || c == '.' || c == '-' ? c : '_'));
    }
    buf_append_str(&name, "\"}");

    metric_set(metrics_gauge(m, name.data, "When a call of the webhook last took a second or more."),
               (int64_t)clock_wall_ms(&env->clock) / 1000);
    buf_release(&name);
}
