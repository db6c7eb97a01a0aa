#include "common/base.h"

#include "common/closing.h"
#include "common/kube/client/elect.h"
#include "common/kube/client/leader.h"
#include "common/mem.h"
#include "common/transition.h"

/*  waiting ──────────────▶ leading (a session) ──▶ ending ──▶ waiting, and on at once if it was elected meanwhile
 *     └──▶ standing by (a session) ──┴────────────────▲ */
enum leader_state { LEADER_WAITING, LEADER_STANDING_BY, LEADER_LEADING, LEADER_ENDING };

struct leader {
    struct leader_options options;
    struct elector *elector;
    void *session;
    enum leader_state state;
    struct closing close;
};

static void finish(struct leader *l)
{
    closing_free(l->close, l);
}

static void begin(struct leader *l)
{
    TRANSITION(l->state, FROM(LEADER_WAITING), LEADER_LEADING);
    l->session = l->options.start(l->options.arg);
    if (elector_is_overdue(l->elector))
        l->options.pause(l->session, true);
}

static void stand_by(struct leader *l)
{
    TRANSITION(l->state, FROM(LEADER_WAITING), LEADER_STANDING_BY);
    l->session = l->options.stand_by(l->options.arg);
}

static void ended(void *arg)
{
    struct leader *l = arg;
    l->session = NULL;
    TRANSITION(l->state, FROM(LEADER_ENDING), LEADER_WAITING);
    if (l->close.begun && l->elector == NULL)
        finish(l);
    else if (!l->close.begun && elector_leads(l->elector))
        begin(l);
    else if (!l->close.begun && elector_stands_by(l->elector))
        stand_by(l);
}

static void won(void *arg)
{
    struct leader *l = arg;
    if (l->state == LEADER_WAITING) {
        begin(l);
    } else if (l->state == LEADER_STANDING_BY) {
        l->state = LEADER_LEADING;
        l->options.promote(l->session, elector_term_version(l->elector));
    }
}

static void end(struct leader *l)
{
    TRANSITION(l->state, FROM(LEADER_STANDING_BY, LEADER_LEADING), LEADER_ENDING);
    l->options.close(l->session, ended, l);
}

static void lost(void *arg)
{
    struct leader *l = arg;
    if (l->state == LEADER_LEADING)
        end(l);
}

static void overdue(void *arg, bool is_overdue)
{
    struct leader *l = arg;
    if (l->state == LEADER_LEADING)
        l->options.pause(l->session, is_overdue);
}

static void standing_by(void *arg, bool stands_by)
{
    struct leader *l = arg;
    if (stands_by && l->state == LEADER_WAITING)
        stand_by(l);
    else if (!stands_by && l->state == LEADER_STANDING_BY)
        end(l);
}

struct leader *leader_new(struct kube_client *client, const struct leader_options *o)
{
    struct leader *l = NEW(struct leader);
    l->options = *o;
    struct elector_options lease = {
        .namespace = "kube-system",
        .name = o->lease,
        .identity = o->identity,
        .lease_ms = o->lease_ms != 0 ? o->lease_ms : 5000,
        .renew_ms = o->lease_ms != 0 ? o->renew_ms : 4500,
        .retry_ms = o->lease_ms != 0 ? o->retry_ms : 1500,
        .started = won,
        .stopped = lost,
        .standing_by = o->stand_by != NULL ? standing_by : NULL,
        .overdue = o->pause != NULL ? overdue : NULL,
        .arg = l,
    };
    l->elector = elector_new(client, &lease);
    return l;
}

bool leader_leads(const struct leader *l) { return l->state == LEADER_LEADING && !elector_is_overdue(l->elector); }

uint64_t leader_deadline_ms(const struct leader *l) { return elector_deadline_ms(l->elector); }

void leader_metrics(const struct leader *l, struct buf *out)
{
    buf_printf(out,
               "# TYPE leader_election_master_status gauge\nleader_election_master_status{name=\"%s\"} %d\n"
               "# TYPE leader_election_standby_status gauge\nleader_election_standby_status{name=\"%s\"} %d\n",
               l->options.lease, leader_leads(l), l->options.lease, l->state == LEADER_STANDING_BY);
}

static void elector_closed(void *arg)
{
    struct leader *l = arg;
    l->elector = NULL;
    if (l->state == LEADER_WAITING)
        finish(l);
}

void leader_close(struct leader *l, void (*closed)(void *arg), void *arg)
{
    closing_begin(&l->close, closed, arg);
    elector_close(l->elector, elector_closed, l);
}
