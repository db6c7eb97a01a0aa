/* The status of a pod as the API shows it: pure. */
#ifndef NODEAGENT_POD_STATUS_H
#define NODEAGENT_POD_STATUS_H

#include "common/base.h"
#include "common/encoding/json.h"
#include "nodeagent/worker/pod_sync.h"

#define POD_STATUS_EVICTED "Evicted"
#define POD_STATUS_PREEMPTING "Preempting" /* the reason of a pod that made way for a critical one */
#define POD_STATUS_ATTACH_LIMIT "VolumeAttachmentLimitExceeded" /* of one whose volume the node could not attach */
#define POD_STATUS_NO_DEVICES "UnexpectedAdmissionError" /* of one whose devices could not be allocated */

struct pod_status_options {
    const struct pod *pod;
    const struct pod_observed *observed;
    const struct runtime_features *features; /* NULL: none */
    const struct json *device_health;        /* as devices_health */
    const char *host_ip;
    int64_t now_ms;              /* wall */
    int64_t accepted_ms;         /* wall: when this node first saw it */
    const struct json *previous; /* status before, for transition times and conditions of others; NULL: none */
};

/* A fresh object in `d`. */
struct json *pod_status_build(const struct pod_status_options *o, struct json_doc *d);
/* The number of the container's attempts up to the one in its lastState; 0: it has no lastState. */
unsigned pod_status_last_attempts(const struct pod *p, const struct pod_observed *o, size_t index);
const char *pod_exit_reason(const struct runtime_exit *exit); /* of the state `terminated`, such as "OOMKilled" */

/* Turns a built status into a strategic merge patch. It leaves out the conditions of others, which may have changed since
 * the agent has seen the pod. */
void pod_status_to_patch(struct json_doc *d, struct json *status);

/* Identifies a stored pod's phase, readiness and states of containers. */
struct pod_status_mark {
    int64_t version; /* negative: unknown */
    uint64_t hash;
    uint64_t phase; /* a hash of it alone */
    bool is_final;
};

struct pod_status_mark pod_status_mark(struct slice object);
bool pod_status_is_final(const struct json *object);
/* True if `object` is newer than the mark and differs from it, unless it has another phase that is final. */
bool pod_status_is_replaced(const struct json *object, struct pod_status_mark mark);
/* True if a patch must not name that phase: the newer of `object` and the mark has it, or the mark's is final. */
bool pod_status_omits_phase(const struct json *object, struct pod_status_mark mark, bool is_static, struct slice phase);
/* True if the marked phase is another one, unless it is final or unknown. */
bool pod_status_lacks_phase(struct pod_status_mark mark, uint64_t phase_hash);

#endif
