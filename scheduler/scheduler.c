#include "common/base.h"

#include "common/closing.h"
#include "common/kube/client/leader.h"
#include "common/mem.h"
#include "scheduler/scheduler.h"
#include "scheduler/loop/session.h"

struct scheduler {
    struct env *env;
    struct kube_client *client;
    const struct scheduler_config *config;
    struct scheduler_config defaults;
    struct leader *leader;
    struct scheduler_session *session; /* while it leads or stands by */
    struct closing close;
};

static void *start(void *arg)
{
    struct scheduler *s = arg;
    s->session = scheduler_session_new(s->env, s->client, s->config);
    return s;
}

static void *stand_by(void *arg)
{
    struct scheduler *s = arg;
    s->session = scheduler_session_new_standby(s->env, s->client, s->config);
    return s;
}

static void promote(void *arg, uint64_t version) { scheduler_session_promote(((struct scheduler *)arg)->session, version); }
static void pause_session(void *arg, bool is_paused) { scheduler_session_pause(((struct scheduler *)arg)->session, is_paused); }

static void close_session(void *arg, void (*closed)(void *arg), void *closed_arg)
{
    struct scheduler *s = arg;
    struct scheduler_session *session = s->session;
    s->session = NULL;
    scheduler_session_close(session, closed, closed_arg);
}

struct scheduler *scheduler_new(struct env *env, const struct scheduler_options *o)
{
    struct scheduler *s = NEW(struct scheduler);
    s->env = env;
    s->client = o->client;
    scheduler_config_default(&s->defaults, "default-scheduler");
    s->config = o->config != NULL ? o->config : &s->defaults;
    struct leader_options lease = {
        .lease = "kube-scheduler",
        .identity = o->identity,
        .lease_ms = o->lease_ms,
        .renew_ms = o->renew_ms,
        .retry_ms = o->retry_ms,
        .start = start,
        .stand_by = stand_by,
        .promote = promote,
        .pause = pause_session,
        .close = close_session,
        .arg = s,
    };
    s->leader = leader_new(s->client, &lease);
    return s;
}

bool scheduler_leads(const struct scheduler *s) { return leader_leads(s->leader); }

void scheduler_metrics(const struct scheduler *s, struct buf *out)
{
    leader_metrics(s->leader, out);
    if (scheduler_leads(s))
        scheduler_session_metrics(s->session, out);
}

static void leader_closed(void *arg)
{
    struct scheduler *s = arg;
    scheduler_config_release(&s->defaults);
    closing_free(s->close, s);
}

void scheduler_close(struct scheduler *s, void (*closed)(void *arg), void *arg)
{
    closing_begin(&s->close, closed, arg);
    leader_close(s->leader, leader_closed, s);
}
