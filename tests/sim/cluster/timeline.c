/* Prints the timeline, and records the first violation. */
#include "common/base.h"

#include "tests/sim/cluster/timeline.h"

#include "common/kube/condition.h"

#include <stdio.h>

#define REPEATS_MAX 2 /* of one warning of one program */

void timeline_add(const char *actor, const char *format, ...)
{
    if (!world.run->has_timeline)
        return;

    va_list args;
    va_start(args, format);
    printf("%9.3f  %-15s ", (double)world_now() / SECOND, actor);
    vprintf(format, args);
    printf("\n");
    va_end(args);
}

static bool is_repeated(const struct process *p, struct slice text)
{
    static struct map counts[PROGRAM_COUNT];
    text = slice_from(text, 1);
    const struct slice message = slice_cut(&text, '"');

    map_count(&counts[p->program], message, true);
    return map_counted(&counts[p->program], message) > REPEATS_MAX;
}

void timeline_log(void *process, const char *line, size_t size)
{
    const struct process *p = process;
    struct slice text = slice_of(line, size - 1);
    text = slice_from(text, slice_find(text, '"'));

    if (world.run->is_verbose || (!is_repeated(p, text) && world.has_booted))
        timeline_add(p->name, "logs %.*s", SLICE_ARGS(text));
}

void timeline_violation(const char *invariant, const char *object, const char *format, ...)
{
    struct outcome *o = world.outcome;
    if (o->invariant[0] != '\0')
        return;

    va_list args;
    va_start(args, format);
    vsnprintf(o->message, sizeof o->message, format, args);
    va_end(args);
    snprintf(o->invariant, sizeof o->invariant, "%s", invariant);
    snprintf(o->object, sizeof o->object, "%s", object);

    timeline_add("VIOLATED", "%s: %s", invariant, o->message);
    sim_violation(&world.sim, "%s", invariant);
}

/* --- writes --- */

static void print_value(const char *name, const struct json *value, struct buf *out)
{
    struct buf text = {0};
    if (value == NULL)
        buf_append_str(&text, "(none)");
    else
        json_print(value, &text);

    buf_printf(out, " %s=%.60s%s", name, text.data, text.size > 60 ? "…" : "");
    buf_release(&text);
}

static void print_conditions(const struct json *old_status, const struct json *new_status, struct buf *out)
{
    struct json_iterator i = json_iterate(json_get(new_status, "conditions"));
    while (json_next(&i)) {
        const char *type = json_string_at(i.value, "type").data, *status = json_string_at(i.value, "status").data;
        if (!field_is(condition_find(old_status, type), "status", status))
            buf_printf(out, " %s=%s", type, status);
    }

    for (i = json_iterate(json_get(old_status, "conditions")); json_next(&i);)
        if (condition_find(new_status, json_string_at(i.value, "type").data) == NULL)
            print_value(json_string_at(i.value, "type").data, NULL, out);
}

static void print_changes(const struct json *before, const struct json *after, struct buf *out)
{
    struct json_iterator i = json_iterate(after);
    while (json_next(&i)) {
        const struct json *old = json_get_slice(before, i.key);
        if (json_same(old, i.value) || slice_is(i.key, "managedFields"))
            continue;

        if (slice_is(i.key, "conditions"))
            print_conditions(before, after, out);
        else if (json_type(i.value) == JSON_OBJECT)
            print_changes(old, i.value, out);
        else
            print_value(i.key.data, i.value, out);
    }

    for (i = json_iterate(before); json_next(&i);)
        if (json_get_slice(after, i.key) == NULL)
            print_value(i.key.data, NULL, out);
}

static bool is_shown(const struct object_write *w)
{
    const char *focus = world.run->focus;
    const bool is_renewal =
        json_at(w->after, "spec.acquireTime") != NULL &&
        json_same(json_at(w->before, "metadata.annotations"), json_at(w->after, "metadata.annotations"));
    if ((!is_renewal || world.run->is_verbose) && focus != NULL && focus[0] != '\0' &&
        strstr(w->record->title, focus) != NULL)
        return true;

    if (record_is(w->record, "Lease"))
        return !json_same(json_at(w->before, "spec.acquireTime"), json_at(w->after, "spec.acquireTime"));
    if (world.has_booted && record_is(w->record, "Node") &&
        has_condition(w->before, "Ready") != has_condition(w->after, "Ready"))
        return true;
    return world.run->is_verbose;
}

void timeline_write(const struct object_write *w)
{
    if (!world.run->has_timeline || !is_shown(w))
        return;

    struct buf text = {0};
    buf_printf(&text, "%s:", w->record->title);
    if (w->after == NULL)
        buf_append_str(&text, " removed");
    else if (record_is(w->record, "Event"))
        buf_printf(&text, " %.*s", SLICE_ARGS(json_string_at(w->after, "message")));
    else if (record_is(w->record, "Lease"))
        print_value("holder", json_at(w->after, "spec.holderIdentity"), &text);
    else if (w->before == NULL)
        buf_append_str(&text, " created");
    else
        print_changes(w->before, w->after, &text);

    if (w->author.size > 0)
        buf_printf(&text, " (by %s)", w->author.data);
    timeline_add("commit", "%s", text.data);
    buf_release(&text);
}
