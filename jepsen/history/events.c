/* Reads and queries the events of a run; see events.h. */
#include "common/base.h"

#include "jepsen/history/events.h"

#include "common/mem.h"

#include <math.h>
#include <stdlib.h>

static const char *const kinds[] = {"state", "did", "cut", "skipped", "target", NULL};
static const char *const states[] = {"leader", "follower", "candidate", "silent", NULL};

static int index_of(const char *const *names, struct slice word)
{
    for (int i = 0; names[i] != NULL; i++)
        if (slice_is(word, names[i]))
            return i;
    return -1;
}

bool events_take_number(struct slice *line, double *ret)
{
    const struct slice word = slice_cut(line, ' ');
    char text[32] = {0}, *end;
    if (word.size == 0 || word.size >= sizeof text)
        return false;
    memcpy(text, word.data, word.size);
    *ret = strtod(text, &end);
    return *end == '\0' && isfinite(*ret);
}

size_t events_host(const struct run_events *e, struct slice name)
{
    size_t i = 0;
    while (i < e->host_count && !slice_equal(e->hosts[i].name, name))
        i++;
    return i;
}

static bool read_line(struct run_events *e, struct slice line, double began_s)
{
    const struct slice word = slice_cut(&line, ' ');
    if (slice_is(word, "host")) {
        if (e->host_count < EVENTS_HOSTS_MAX) {
            e->hosts[e->host_count].name = slice_cut(&line, ' ');
            e->hosts[e->host_count++].role = line;
        }
        return true;
    }
    if (slice_is(word, "observer")) {
        e->observer = line;
        return true;
    }
    const int kind = index_of(kinds, word);
    struct run_event v = {0};
    if (kind < 0 || !events_take_number(&line, &v.at))
        return false;
    v.kind = (enum event_kind)kind;
    v.at -= began_s;
    if (v.kind == EVENT_DID || v.kind == EVENT_SKIPPED) {
        v.what = slice_cut(&line, '\t');
        v.detail = line;
    } else {
        v.host = events_host(e, slice_cut(&line, ' '));
        v.receiver = v.kind == EVENT_CUT ? events_host(e, slice_cut(&line, ' ')) : 0;
        if (v.host == e->host_count || v.receiver == e->host_count)
            return true;
    }
    if (v.kind == EVENT_CUT) {
        if (!events_take_number(&line, &v.since))
            return false;
        v.since -= began_s;
    }
    if (v.kind == EVENT_STATE) {
        const int state = index_of(states, slice_cut(&line, ' '));
        if (state < 0 || !events_take_number(&line, &v.term))
            return false;
        v.state = (enum host_state)state;
    }
    e->list[e->count++] = v;
    return true;
}

int events_read(struct slice text, double began_s, struct run_events *ret, struct err *reterr)
{
    size_t lines = 1;
    for (size_t i = 0; i < text.size; i++)
        lines += text.data[i] == '\n';
    if (lines > EVENTS_MAX)
        return err_set(reterr, ERR_TOO_LARGE, "more than %d events", EVENTS_MAX);
    struct run_events e = {.list = mem_alloc(lines * sizeof e.list[0])};
    for (size_t number = 1; text.size > 0; number++) {
        const struct slice line = slice_cut(&text, '\n');
        if (line.size > 0 && !read_line(&e, line, began_s)) {
            mem_free(e.list);
            return err_set(reterr, ERR_BAD_REQUEST, "line %zu of the events is malformed", number);
        }
    }
    *ret = e;
    return 0;
}

bool events_is_member(const struct run_events *e, size_t host) { return !slice_is(e->hosts[host].role, "node"); }

int events_leader_at(const struct run_events *e, double at)
{
    const struct run_event *latest[EVENTS_HOSTS_MAX] = {0};
    int leader = -1;
    for (size_t i = 0; i < e->count; i++)
        if (e->list[i].kind == EVENT_STATE && e->list[i].at <= at)
            latest[e->list[i].host] = &e->list[i];
    for (size_t i = 0; i < e->host_count; i++)
        if (latest[i] != NULL && latest[i]->state == HOST_LEADER &&
            (leader < 0 || latest[i]->term > latest[leader]->term))
            leader = (int)i;
    return leader;
}

size_t events_leader_changes(const struct run_events *e)
{
    const struct run_event *last = NULL;
    size_t changes = 0;
    for (const struct run_event *v = e->list; v < e->list + e->count; v++)
        if (v->kind == EVENT_STATE && v->state == HOST_LEADER && (last == NULL || v->term > last->term)) {
            changes += last != NULL && last->host != v->host;
            last = v;
        }
    return changes;
}

void events_effect(const struct run_events *e, double from, struct fault_effect *ret)
{
    *ret = (struct fault_effect){0};
    for (const struct run_event *v = e->list; v < e->list + e->count; v++) {
        if (fabs(v->at - from) > 1e-4)
            continue;
        if (v->kind == EVENT_CUT) {
            ret->cuts = ret->cut[v->host][v->receiver] = true;
            ret->cut_since = v->since;
        }
        if (v->kind == EVENT_TARGET)
            ret->target[v->host] = true;
        if (v->kind == EVENT_DID) {
            ret->what = v->what;
            ret->detail = v->detail;
        }
    }
}

bool events_cut_off(const struct run_events *e, const struct fault_effect *f, size_t host)
{
    size_t members = 0, reached = 0;
    for (size_t i = 0; i < e->host_count; i++) {
        members += events_is_member(e, i);
        reached += events_is_member(e, i) && !f->cut[host][i] && !f->cut[i][host];
    }
    return f->cuts && 2 * reached <= members;
}
