/* Scheduling while this process leads: caches, the queue of pending pods, bindings under way. */
#ifndef SCHEDULER_SESSION_H
#define SCHEDULER_SESSION_H

#include "common/base.h"
#include "common/buf.h"
#include "common/env/env.h"
#include "common/kube/client/client.h"
#include "scheduler/cycle/profile.h"

struct scheduler_session;

/* `config` outlives it. */
struct scheduler_session *scheduler_session_new(struct env *env, struct kube_client *client,
                                                const struct scheduler_config *config);
/* It fills its caches and its queue, and writes nothing until it is promoted. */
struct scheduler_session *scheduler_session_new_standby(struct env *env, struct kube_client *client,
                                                        const struct scheduler_config *config);
/* Scheduling starts when all caches have every change up to `version`. */
void scheduler_session_promote(struct scheduler_session *s, uint64_t version);
void scheduler_session_pause(struct scheduler_session *s, bool is_paused); /* no cycle begins meanwhile */
void scheduler_session_metrics(const struct scheduler_session *s, struct buf *out);
void scheduler_session_close(struct scheduler_session *s, void (*closed)(void *arg), void *arg);

#endif
