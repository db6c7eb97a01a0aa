/* Whether the store of this master or witness still belongs to its cluster. The supervisor, doctor, join, down and
 * every start of the store call it.
 *
 *   member ──a store or the load balancer knows a newer epoch──▶ obsolete ──┐
 *     └──────the leader's member list lacks this store─────────▶ removed ───┴─keelson join──▶ member, with a new store
 *
 * An obsolete or removed master is retired: its processes stay stopped, and its data stays. The file `retired` records
 * that as "STANDING CLUSTER-ID STORE-ID", so it stops counting as soon as cluster.json has other IDs. Only masters are
 * believed, because otherwise one node's credentials could stop the control plane. */
#ifndef TOOLS_KEELSON_MEMBERSHIP_RETIREMENT_H
#define TOOLS_KEELSON_MEMBERSHIP_RETIREMENT_H

#include "common/base.h"
#include "tools/keelson/settings/plan.h"

enum retirement { RETIREMENT_NONE, RETIREMENT_OBSOLETE, RETIREMENT_REMOVED };

/* Uses only this host's files. Any other kind of host is a RETIREMENT_NONE. */
enum retirement retirement_known(const struct cluster *c);
/* Also asks the other stores, and records the result. Waits a second for those that do not respond. */
enum retirement retirement_check(const struct cluster *c);
void retirement_record(const struct cluster *c, enum retirement s);
/* Says what has happened to a retired host, as the predicate of a sentence. */
const char *retirement_text(enum retirement s);
/* ERR_CONFLICT, with the reason and the remedy, if the member must stay stopped. `asks`: use retirement_check. */
int retirement_allows_start(const struct cluster *c, const struct member *m, bool asks, struct err *reterr);
/* Like cluster_lock, but waits up to a minute on a retired host, whose supervisor holds the lock while it stops it. */
int retirement_lock(const char *directory, struct err *reterr);

/* The supervisor's task. It stops a retired master, and removes what departed members have left in the API. */
#define RETIREMENT_LOOK_S 10
int64_t retirement_due_s(const struct cluster *c);
int retirement_run(const struct cluster *c, struct err *reterr);

#endif
