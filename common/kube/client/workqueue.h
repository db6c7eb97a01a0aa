/* A queue of keys, each in it once however often it is added, with back-off per key: 5 ms doubling to 1000 s as
 * controller-manager has it. A key handed out is not handed out again until `done`.
 * However many wait, they are handed out a share of each loop turn. */
#ifndef COMMON_KUBE_WORKQUEUE_H
#define COMMON_KUBE_WORKQUEUE_H

#include "common/base.h"
#include "common/env/env.h"
#include "common/kube/client/workqueue_metrics.h"

struct workqueue;

struct workqueue *workqueue_new(struct env *env, unsigned concurrency, void (*work)(void *arg, struct slice key), void *arg);
/* From now on the keys of one tenant get at most half of the concurrency. The others overtake those that wait for it. */
void workqueue_share(struct workqueue *q);
/* The namespace in "NAMESPACE/NAME" or "RESOURCE|NAMESPACE/NAME". A key without a namespace is its own tenant. */
struct slice workqueue_tenant(struct slice key);
void workqueue_add(struct workqueue *q, struct slice key);
/* For a pass over all keys. While other keys are ready, such keys get one turn in eight. Any other add makes it one of those. */
void workqueue_add_unhurried(struct workqueue *q, struct slice key);
void workqueue_remove(struct workqueue *q, struct slice key); /* it must not be handed out */
void workqueue_add_after(struct workqueue *q, struct slice key, uint64_t delay_ms); /* the earlier of two wins */
/* Of keys that are ready those of the highest rank are handed out first. It is 0 unless said, and is to be said again when
 * the queue has done with a key. */
void workqueue_rank(struct workqueue *q, struct slice key, int64_t rank);
void workqueue_done(struct workqueue *q, struct slice key, bool success); /* failure: again after its back-off */
/* The key, which is handed out, is not handed out again for so long after its end, whoever adds it: it costs too much. */
void workqueue_rest(struct workqueue *q, struct slice key, uint64_t rest_ms);
void workqueue_pause(struct workqueue *q, bool paused); /* no `work` while paused */
/* True if the key is handed out, has failed, or will be handed out within `within_ms`. */
bool workqueue_is_pending(const struct workqueue *q, struct slice key, uint64_t within_ms);
size_t workqueue_length(const struct workqueue *q); /* of all keys that it knows: delayed ones, too */
const struct workqueue_stats *workqueue_stats(const struct workqueue *q);
void workqueue_free(struct workqueue *q);

#endif
