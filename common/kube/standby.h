/* The annotations by which the candidates for a leader's Lease agree on one warm standby.
 *
 * A candidate becomes the standby by writing its identity into STANDBY_ANNOTATION. An API server that suspects the
 * leader or the standby to be gone removes that annotation, which is a roll call. The leader responds with a renewal,
 * and the standby by writing the annotation again. A false suspicion therefore costs three writes and nothing else.
 * If only the standby is suspected, the API server replaces the value by the holder's identity. That vacates the place
 * too, but the leader need not respond. */
#ifndef COMMON_KUBE_STANDBY_H
#define COMMON_KUBE_STANDBY_H

#include "common/base.h"

#define STANDBY_ANNOTATION "keelson.io/standby"
#define STANDBY_POINTER "/metadata/annotations/keelson.io~1standby"
/* The acquireTime of a holder that fences its writes and responds to roll calls. Only such a holder is replaced before
 * its Lease expires. */
#define FENCED_TERM_ANNOTATION "keelson.io/fenced-term"
/* The acquireTime of a holder whose work may be what has lengthened its Lease. A successor would be as slow. */
#define BUSY_TERM_ANNOTATION "keelson.io/busy-term"
#define BUSY_TERM_POINTER "/metadata/annotations/keelson.io~1busy-term"
/* A standby whose writes were slow sets this now and then, to learn whether they still are. */
#define TIMED_WRITE_ANNOTATION "keelson.io/timed-write"

#endif
