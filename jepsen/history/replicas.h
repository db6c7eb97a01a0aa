/* The operations of the workload replicas, which its clients record and its checker reads.
 *
 *   :prepare [kind guard server nil]        creates something that the guard needs
 *   :change  [kind guard server admits?]    after it, the guard must admit or refuse its probe
 *   :probe   [kind guard server nil]        sent right after a change; → [kind guard server admitted?]
 *   :recheck [kind guard server nil]        the same for a standing guard
 *   :write   [object step server nil]       → [object step server version]; 0 if the response has no version
 *   :list    [mode server nil nil]          → [mode server version [[object step version] …]]
 *   :watch   [server from nil nil]          → [server from opened-ms [[object step version ms] …]]
 *
 * `server` is the index of an API server, or REPLICAS_BALANCER. Each step of an object is sent at most once.
 * The nemesis operations :start-frozen and :stop-frozen have a server's index as their text. */
#ifndef JEPSEN_HISTORY_REPLICAS_H
#define JEPSEN_HISTORY_REPLICAS_H

#include "common/base.h"

#define REPLICAS_BALANCER (-1)

enum object_step { STEP_CREATE, STEP_UPDATE, STEP_DELETE, STEP_COUNT };

enum list_mode { LIST_CONSISTENT, LIST_CACHED, LIST_PAGED, LIST_MODE_COUNT };

enum guard_kind {
    GUARD_POD_SECURITY,
    GUARD_LABEL,
    GUARD_LIMIT_RANGE,
    GUARD_QUOTA,
    GUARD_POLICY,
    GUARD_WEBHOOK,
    GUARD_ROLE_BINDING,
    GUARD_ROLE,
    GUARD_SERVICE_ACCOUNT,
    GUARD_TOKEN,
    GUARD_NAMESPACE,
    GUARD_CRD,
    GUARD_KIND_COUNT,
};

static const char *const list_mode_names[LIST_MODE_COUNT] = {"consistent", "cached", "paged"};
static const char *const guard_kind_names[GUARD_KIND_COUNT] = {
    "pod-security", "label", "limit-range",     "quota", "policy",    "webhook",
    "role-binding", "role",  "service-account", "token", "namespace", "crd",
};

#endif
