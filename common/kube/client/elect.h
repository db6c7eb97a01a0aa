/* Leader election on a Lease (coordination.k8s.io/v1): 15 s lease, 10 s renew deadline, 2 s retry, as client-go's
 * leaderelection package; times observed locally on the monotonic clock, so skewed clocks do not matter. */
#ifndef COMMON_KUBE_ELECT_H
#define COMMON_KUBE_ELECT_H

#include "common/base.h"
#include "common/kube/client/client.h"

struct elector;

struct elector_options {
    const char *namespace, *name;  /* of the Lease */
    const char *identity;          /* unique per process: host name and a random part */
    unsigned lease_ms, renew_ms, retry_ms; /* 0: 15000, 10000, 2000 */
    void (*started)(void *arg);    /* leading from now on */
    void (*stopped)(void *arg);    /* no longer: act on nothing more */
    /* This candidate becomes, or ceases to be, the one warm standby (common/kube/standby.h). A standby that wins gets
     * `started` first. NULL: this Lease has no standby. */
    void (*standing_by)(void *arg, bool stands_by);
    /* The deadline has passed, and another may lead by now: begin nothing until this is called with false. `stopped`
     * follows if the term turns out to be over. NULL: the term ends at the deadline. */
    void (*overdue)(void *arg, bool is_overdue);
    void *arg;
};

struct elector *elector_new(struct kube_client *c, const struct elector_options *o);
bool elector_leads(const struct elector *e);
uint64_t elector_deadline_ms(const struct elector *e); /* monotonic: it stops leading then, unless it renews */
bool elector_is_overdue(const struct elector *e);
bool elector_stands_by(const struct elector *e);
/* The resourceVersion of the write that began the current term. Every fenced write of an earlier term has a lower one. */
uint64_t elector_term_version(const struct elector *e);
void elector_close(struct elector *e, void (*closed)(void *arg), void *arg); /* gives the Lease back when leading */

#endif
