/* Runs the probes again and again. An outage is the time between two successes. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#include <signal.h>
#include <unistd.h>

#define INTERVAL_MS 200

static void see_attempt(struct tester *t, struct tester_probe *p, const struct scenario_probe *limit)
{
    const uint64_t now_ms = tester_now(t);
    p->is_awaited = false;
    p->next_ms = now_ms + INTERVAL_MS;
    if (p->process.code != 0) {
        p->has_failed = true;
        return;
    }

    if (p->succeeded_ms != 0) {
        p->outage_ms = MAX(p->outage_ms, now_ms - p->succeeded_ms);
        if (p->has_failed)
            tester_note(t, "outages", p->succeeded_ms, "%s", limit->command);
    }
    p->succeeded_ms = now_ms;
    p->has_failed = false;
}

void probes_tick(struct tester *t)
{
    for (size_t i = 0; t->probe_log > 0 && !t->is_ending && i < t->scenario->probe_count; i++) {
        struct tester_probe *p = &t->probes[i];
        const struct scenario_probe *limit = &t->scenario->probes[i];
        if (p->succeeded_ms != 0 && tester_now(t) - p->succeeded_ms > limit->outage_ms && !tester_has_result(t)) {
            p->outage_ms = tester_now(t) - p->succeeded_ms;
            tester_note(t, "outages", p->succeeded_ms, "%s", limit->command);
            (void)tester_fail(t, "probe", limit->line, "the probe \"%s\" has not succeeded for over %g s",
                              limit->command, limit->outage_ms / 1000.0);
        }

        if (p->is_awaited && !p->process.is_running)
            see_attempt(t, p, limit);

        /* An attempt that hangs on a dead connection must leave time for another. */
        if (!p->is_awaited && tester_now(t) >= p->next_ms) {
            p->is_awaited = true;
            tester_spawn_command(t, &p->process, NULL, limit->command, t->probe_log, (limit->outage_ms + 1) / 2);
        }
    }
}

/* Returns the first probe that has not succeeded since then, or NULL. */
static const struct scenario_probe *await_successes(struct tester *t, unsigned timeout_ms)
{
    const uint64_t began_ms = tester_now(t);
    for (size_t i = 0; i < t->scenario->probe_count; i++)
        while (t->probes[i].succeeded_ms <= began_ms)
            if (tester_now(t) >= began_ms + timeout_ms || !tester_pause(t, 10))
                return &t->scenario->probes[i];
    return NULL;
}

bool probes_start(struct tester *t)
{
    if (t->scenario->probe_count == 0)
        return true;
    if ((t->probe_log = tester_open_log(t, "probes.log")) < 0)
        return false;

    const struct scenario_probe *broken = await_successes(t, t->scenario->timeout_ms);
    return broken == NULL ||
           tester_give_up(t, broken->line, "the probe does not succeed before the workload: see probes.log");
}

bool probes_await_recovery(struct tester *t) { return await_successes(t, UINT32_MAX) == NULL; /* or one's limit */ }

void probes_stop(struct tester *t)
{
    struct json *all = json_new_array(t->doc);
    json_set(t->doc, t->result, "probes", all);

    for (size_t i = 0; t->probe_log > 0 && i < t->scenario->probe_count; i++) {
        tester_signal(&t->probes[i].process, SIGKILL);
        tester_reap(&t->probes[i].process);

        struct json *probe = json_new_object(t->doc);
        json_set_str(t->doc, probe, "run", t->scenario->probes[i].command);
        json_set_int(t->doc, probe, "limit", t->scenario->probes[i].outage_ms);
        json_set_int(t->doc, probe, "outage", (int64_t)t->probes[i].outage_ms);
        json_append(all, probe);
    }

    if (t->probe_log > 0)
        (void)close(t->probe_log);
}
