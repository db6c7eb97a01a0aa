/* Work that exists only while this process leads: a session is started when the Lease is won and closed when it is lost,
 * one at a time. The standby starts its session earlier, and that session writes nothing until it is promoted. What controllers and scheduler are made of. */
#ifndef COMMON_KUBE_LEADER_H
#define COMMON_KUBE_LEADER_H

#include "common/base.h"
#include "common/kube/client/client.h"

struct leader;

struct leader_options {
    const char *lease;     /* name of the Lease in kube-system */
    const char *identity;  /* unique per process */
    unsigned lease_ms, renew_ms, retry_ms; /* 0: 5000, 4500, 1500 */
    void *(*start)(void *arg);
    void *(*stand_by)(void *arg); /* starts a session that only fills its caches; NULL: no candidate does */
    /* That session may act once its caches have every change up to `version`. */
    void (*promote)(void *session, uint64_t version);
    void (*pause)(void *session, bool is_paused); /* as elector_options.overdue; NULL: the session is closed instead */
    void (*close)(void *session, void (*closed)(void *arg), void *arg);
    void *arg;
};

struct leader *leader_new(struct kube_client *client, const struct leader_options *o);
bool leader_leads(const struct leader *l); /* false while its session is paused */
uint64_t leader_deadline_ms(const struct leader *l); /* as elector_deadline_ms; only while it leads */
void leader_metrics(const struct leader *l, struct buf *out); /* appends Prometheus text */
void leader_close(struct leader *l, void (*closed)(void *arg), void *arg);

#endif
