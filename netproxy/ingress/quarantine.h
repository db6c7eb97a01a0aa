/* Finds the Ingresses, Gateways and routes that make HAProxy refuse a configuration, so that the others can be
 * served without them. Pure: the caller runs `haproxy -c` on each configuration and reports the result.
 *
 *   idle ──begin──▶ checking ──checked, until all remaining objects pass──▶ found ──end──▶ idle
 *
 * The search bisects a snapshot. Changes during the search can neither prolong it nor change its result.
 */
#ifndef NETPROXY_INGRESS_QUARANTINE_H
#define NETPROXY_INGRESS_QUARANTINE_H

#include "common/base.h"
#include "common/map.h"
#include "netproxy/ingress/input/input.h"

enum quarantine_state { QUARANTINE_IDLE, QUARANTINE_CHECKING, QUARANTINE_FOUND };

/* A zeroed struct is idle and excludes nothing. */
struct quarantine {
    enum quarantine_state state;
    struct map refused; /* uid → struct refusal * */
    struct map retried; /* the same from before quarantine_retry, until that search ends */
    struct snapshot snapshot;
    struct suspect *suspects;
    size_t count;
    size_t probe;       /* number of suspects in the configuration to check */
    size_t least, most; /* the shortest refused prefix has a length in this range; most > count: none is known */
    char *reason;       /* why HAProxy refused `most` suspects */
};

void quarantine_begin(struct quarantine *q, const struct input *live);
/* The same, with the refused objects as the only suspects, because the cause may have been outside them. */
void quarantine_retry(struct quarantine *q, const struct input *live);
bool quarantine_has_namespace(const struct quarantine *q, struct slice namespace); /* it has a refused object */
/* The input of the next configuration: the snapshot during a search, else `live`. */
struct input quarantine_input(const struct quarantine *q, const struct input *live);
/* Adds the objects that the next configuration omits: uid → reason, valid until the next call on `q`. While idle, it
 * first releases the objects that have changed or whose Secrets have. The reason is empty for a suspect that is not
 * part of this check. */
void quarantine_exclude(struct quarantine *q, const struct input *in, struct map *ret);
void quarantine_exclude_refused(const struct quarantine *q,
                                struct map *ret); /* without those suspects, and with the retried */
/* `refusal`: HAProxy's message, or NULL if the configuration passed. False if HAProxy refuses even a configuration
 * without objects; the search has then ended. */
bool quarantine_checked(struct quarantine *q, const char *refusal);
void quarantine_end(struct quarantine *q);
void quarantine_release(struct quarantine *q);

#endif
