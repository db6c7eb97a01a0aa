/* Reads the output of jepsen-probe; see probes.h. */
#include "common/base.h"

#include "jepsen/history/probes.h"

#include "jepsen/history/events.h"

#include "common/mem.h"

#include <math.h>

static struct write_probe *probe_named(struct write_probes *p, struct slice name)
{
    for (size_t i = 0; i < p->count; i++)
        if (slice_equal(p->list[i].name, name))
            return &p->list[i];
    if (p->count == PROBES_MAX)
        return NULL;

    p->list[p->count].name = name;
    return &p->list[p->count++];
}

enum probe_kind write_probe_kind(const struct write_probe *probe)
{
    if (slice_is(probe->name, PROBE_CONTROLLERS) || slice_is(probe->name, PROBE_SCHEDULER))
        return PROBE_OF_LEADERS;
    return slice_has_prefix(probe->name, SLICE(PROBE_PODS)) ? PROBE_OF_PODS : PROBE_OF_HOSTS;
}

static bool read_line(struct write_probes *p, struct slice line, double began_s)
{
    struct slice time = slice_cut(&line, '\t');
    double at;
    if (!events_take_number(&time, &at))
        return false;
    if (p->count == 0)
        p->from = p->to = at - began_s;
    p->to = fmax(p->to, at - began_s); /* the wall clock may be set back */

    struct write_probe *probe = probe_named(p, slice_cut(&line, '\t'));
    const struct slice result = slice_cut(&line, '\t');
    if (probe == NULL)
        return false;
    if (!slice_is(result, "ok"))
        return slice_is(result, "began") || slice_is(result, "failed") || slice_is(result, "ended");

    ARRAY_GROW(probe->writes, probe->count, probe->capacity, 256);
    probe->writes[probe->count++] = p->to;
    return true;
}

int write_probes_read(struct write_probes *p, struct slice text, double began_s, struct err *reterr)
{
    for (size_t number = 1; text.size > 0; number++)
        if (!read_line(p, slice_cut(&text, '\n'), began_s))
            return err_set(reterr, ERR_BAD_REQUEST, "line %zu of the probes is malformed", number);
    return 0;
}

void write_probes_release(struct write_probes *p)
{
    for (size_t i = 0; i < p->count; i++)
        mem_free(p->list[i].writes);
    *p = (struct write_probes){0};
}
