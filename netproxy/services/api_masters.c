/* Judges the API servers of the Service `kubernetes`; see api_masters.h. */
#include "common/base.h"
#include "netproxy/services/api_masters.h"

#define SILENCE_MS 2000
#define OWN_DELAY_MAX_MS 4000
#define TIMELY_MS 2000
#define TIMELY_MIN 2   /* a host that runs only in bursts responds too */
#define SETTLE_MS 3000 /* when the whole store fails or returns, the servers notice it at different times */
#define LATER_MS 1000

#define EACH(m, all) for (auto m = (all)->list; m < (all)->list + API_MASTERS_MAX; m++)

static void state_enter(struct api_master *m, enum api_master_state state, uint64_t now_ms)
{
    if (m->state != state)
        m->changed_ms = now_ms;
    m->state = state;
}

void api_master_ask(struct api_master *m, uint64_t now_ms)
{
    m->asked_ms = now_ms;
    if (m->silent_ms == 0)
        m->silent_ms = now_ms;
}

static bool is_suspect(const struct api_master *m, uint64_t at_ms)
{
    return m->silent_ms != 0 && m->outdone_ms == 0 && at_ms >= m->silent_ms + API_MASTER_SUSPECT_MS;
}

void api_master_respond(struct api_masters *all, struct api_master *m, enum api_master_state state, uint64_t now_ms)
{
    m->took_ms = now_ms - m->asked_ms;
    m->responded_ms = now_ms;
    m->silent_ms = m->outdone_ms = 0;
    m->timely = m->state == API_MASTER_LOST && m->took_ms < TIMELY_MS ? m->timely + 1 : 0;
    if (m->state != API_MASTER_LOST || m->timely >= TIMELY_MIN)
        state_enter(m, state, now_ms);

    EACH(other, all)
    {
        if (m->state == API_MASTER_SERVING && is_suspect(other, m->asked_ms))
            other->outdone_ms = now_ms;
    }
}

/* A quick error is no silence: a server that shuts down refuses connections while it finishes its requests. */
void api_master_fail(struct api_master *m, int status, uint64_t now_ms)
{
    m->timely = 0;
    if (now_ms < m->silent_ms + API_MASTER_SUSPECT_MS)
        m->silent_ms = 0;
    if (status == ERR_CONNECT && m->state != API_MASTER_LOST)
        state_enter(m, API_MASTER_UNREADY, now_ms);
}

/* After an outage of the node's own link, TCP's back-off can delay a response for as long again. So the time until the
 * other master responded counts twice. */
static uint64_t lost_at_ms(const struct api_master *m)
{
    return m->silent_ms + SILENCE_MS + 2 * (m->outdone_ms - m->silent_ms) +
           2 * MIN(m->took_ms, (uint64_t)OWN_DELAY_MAX_MS);
}

void api_masters_judge(struct api_masters *all, bool has_paused, uint64_t now_ms)
{
    EACH(m, all)
    {
        if (has_paused)
            m->outdone_ms = 0;
        if (m->outdone_ms != 0 && now_ms >= lost_at_ms(m))
            state_enter(m, API_MASTER_LOST, now_ms);
    }
}

/* Otherwise every node would hold a connection to every master. */
bool api_master_needs_probe(const struct api_masters *all, const struct api_master *m)
{
    bool has_trouble = false;
    EACH(other, all) has_trouble |= other->state != API_MASTER_SERVING || other->silent_ms != 0;
    return m->is_used || (m->is_listed && has_trouble);
}

bool api_master_needs_comparison(const struct api_masters *all, const struct api_master *m, uint64_t now_ms)
{
    EACH(other, all)
    {
        if (m->is_listed && other != m && other->state != API_MASTER_LOST && is_suspect(other, now_ms) &&
            !is_suspect(other, m->asked_ms))
            return true;
    }
    return false;
}

static bool serves(const struct api_master *m) { return m->is_listed && m->state == API_MASTER_SERVING; }

bool api_master_is_avoided(const struct api_masters *all, const struct api_master *m)
{
    bool has_other = false;
    EACH(other, all) has_other |= serves(other);
    return m->state != API_MASTER_SERVING && has_other;
}

/* Without a better master, a move would only interrupt watches and exec sessions. */
bool api_master_is_abandoned(const struct api_masters *all, const struct api_master *m)
{
    EACH(other, all)
    {
        const bool has_store = other->responded_ms >= MAX(m->changed_ms + LATER_MS, other->changed_ms + SETTLE_MS);
        if (serves(other) && (m->state == API_MASTER_LOST || (m->state == API_MASTER_STORELESS && has_store)))
            return true;
    }
    return false;
}
