/* Faults of the cluster, which the scripts of jepsen/nemesis inject and heal. */
#include "common/base.h"
#include "tools/keelson/scenario/tester_parts.h"

#include <stdlib.h>

#include "tools/keelson/remote/inventory.h"
#include "tools/keelson/scenario/reader.h"
#include "tools/keelson/state/files.h"

#define SCRIPT_MS 180000
#define TIMER_GRACE_S 15 /* by which a host's timer waits longer than this process */
#define OWN_ARGUMENTS_MAX 7
#define EXIT_NOT_RUN 4

bool scripts_prepare(struct tester *t)
{
    const char *inventory = t->setting->inventory;
    if (t->setting->existing == NULL) {
        SCOPED(buf_release) struct buf text = {};
        struct err why;
        inventory = scenario_printf(t->doc, "%s/pids/chaos/inventory", t->cluster.directory);
        inventory_of_local(&t->cluster, &text);
        if (directories_make_for(inventory, 0700, &why) != 0 ||
            file_write(inventory, buf_slice(&text), 0600, &why) != 0)
            return tester_give_up(t, 0, "%s", why.message);
    }

    (void)setenv("NEMESIS_INVENTORY", inventory, 1);
    (void)setenv("NEMESIS_OWN", "1", 1);
    (void)setenv("KEELSON_BIN", t->setting->programs, 1);
    return true;
}

/* With NEMESIS_HEALS, a stop does not wait for all members, which an overlapping fault would prevent. */
static void call_script(struct tester *t, struct injection *i, const char *verb)
{
    const char **argv = i->script.argv;
    const bool stops = strcmp(verb, "stop") == 0;
    struct slice rest = slice_str(i->fault->name);
    const struct slice script = slice_cut(&rest, ' ');
    size_t count = 0;
    argv[count++] = "env";
    argv[count++] = "NEMESIS_HEALS=1";
    argv[count++] = scenario_printf(t->doc, "%s/%.*s", t->setting->scripts, SLICE_ARGS(script));
    argv[count++] = verb;

    while (!stops && rest.size > 0) {
        const struct slice word = slice_cut(&rest, ' ');
        ASSERT(count + OWN_ARGUMENTS_MAX < TESTER_ARGUMENTS_MAX);
        if (word.size > 0)
            argv[count++] = scenario_printf(t->doc, "%.*s", SLICE_ARGS(word));
    }

    argv[count++] = "--id";
    argv[count++] = scenario_printf(t->doc, "s%td", i - t->injections + 1);
    if (!stops) {
        argv[count++] = "--seed";
        argv[count++] = scenario_printf(t->doc, "%u", i->fault->seed);
    }
    if (!stops && t->setting->existing != NULL) {
        argv[count++] = "--for";
        argv[count++] = scenario_printf(t->doc, "%u", (i->fault->for_ms + 999) / 1000 + TIMER_GRACE_S);
    }

    argv[count] = NULL;
    tester_spawn(t, &i->script, -1, SCRIPT_MS);
}

/* The last line that begins with `prefix`, without that. NULL: there is none. */
static const char *last_line(struct tester *t, const struct buf *text, const char *prefix)
{
    const char *found = NULL;
    for (struct slice rest = buf_slice(text); rest.size > 0;) {
        const struct slice line = slice_cut(&rest, '\n');
        if (line.size > 0 && json_utf8(line) && slice_has_prefix(line, slice_str(prefix)))
            found = scenario_printf(t->doc, "%.*s", SLICE_ARGS(slice_from(line, strlen(prefix))));
    }
    return found;
}

static const char *reason_of(struct tester *t, const struct tester_process *p)
{
    const char *reason = last_line(t, &p->run.errors, "");
    return reason != NULL ? reason : scenario_printf(t->doc, "its script has exited with %d", p->code);
}

bool scripts_plan(struct tester *t)
{
    struct json *plan = json_new_array(t->doc);
    json_set(t->doc, t->result, "plan", plan);

    for (struct injection *i = t->injections; i < t->injections + t->order->faults.count; i++) {
        if (i->fault->kind != SCENARIO_CLUSTER)
            continue;

        call_script(t, i, "check");
        tester_reap(&i->script);
        const char *description = last_line(t, &i->script.run.output, "");
        if (i->script.code != 0 || description == NULL)
            return tester_give_up(t, i->fault->line, "%s: %s", i->fault->name, reason_of(t, &i->script));
        json_append(plan, json_new_str(
                              t->doc, scenario_printf(t->doc, "for %g s: %s", i->fault->for_ms / 1000.0, description)));
    }
    return true;
}

static void see_start(struct tester *t, struct injection *i)
{
    i->ran = i->script.code == 0;
    i->began_ms = tester_now(t);
    i->did = last_line(t, &i->script.run.output, "did ");
    i->state = INJECTION_ACTIVE;

    if (i->script.code != 0 && i->script.code != EXIT_NOT_RUN)
        (void)tester_give_up(t, i->fault->line, "%s has failed: %s", i->fault->name, reason_of(t, &i->script));
    if (i->script.code != 0 || last_line(t, &i->script.run.output, "lasts no") != NULL)
        injection_finish(t, i, reason_of(t, &i->script));
}

void scripts_tick(struct tester *t, struct injection *i)
{
    if (i->script.is_running)
        return;

    if (i->state == INJECTION_DUE && !t->is_ending && tester_now(t) >= i->began_ms + i->fault->after_ms) {
        t->has_scripted = true;
        i->state = INJECTION_STARTING;
        call_script(t, i, "start");
    } else if (i->state == INJECTION_STARTING) {
        see_start(t, i);
    } else if (i->state == INJECTION_ACTIVE && (t->is_ending || tester_now(t) >= i->began_ms + i->fault->for_ms)) {
        i->state = INJECTION_STOPPING;
        call_script(t, i, "stop");
    } else if (i->state == INJECTION_STOPPING) {
        if (i->script.code != 0)
            (void)tester_give_up(t, i->fault->line, "%s was not healed: %s", i->fault->name, reason_of(t, &i->script));
        injection_finish(t, i, NULL);
    }
}

static bool are_scripts_done(struct tester *t)
{
    for (const struct injection *i = t->injections; i < t->injections + t->order->faults.count; i++)
        if (i->fault->kind == SCENARIO_CLUSTER && i->state > INJECTION_DUE && i->state != INJECTION_OVER)
            return false;
    return true;
}

bool scripts_heal(struct tester *t)
{
    if (!t->has_scripted || t->is_healed)
        return true;
    if (!tester_await(t, are_scripts_done, UINT32_MAX)) /* each has its own timeout */
        return false;

    struct tester_process heal = {.argv = {scenario_printf(t->doc, "%s/heal", t->setting->scripts)}};
    tester_spawn(t, &heal, t->log, SCRIPT_MS);
    tester_reap(&heal);
    t->is_healed = true;
    if (heal.code == 0)
        return true;

    json_set_bool(t->doc, t->result, "unhealed", true);
    return tester_give_up(t, 0, "the cluster has not recovered from its faults%s", tester_log_tail(t, t->log));
}
