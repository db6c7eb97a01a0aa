/* Judges the API servers behind the Service `kubernetes` by the responses to /readyz, for api_failover.c. Pure.
 *
 * Silence alone proves little, because the node's own link may be slow or down. A master is lost only if another one
 * responds meanwhile, and the slower that one is, the longer the silent one gets. */
#ifndef NETPROXY_SERVICES_API_MASTERS_H
#define NETPROXY_SERVICES_API_MASTERS_H

#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"

#define API_MASTERS_MAX 16
#define API_MASTER_SUSPECT_MS 500 /* after this silence, the others are asked too */

enum api_master_state { API_MASTER_SERVING, API_MASTER_UNREADY, API_MASTER_STORELESS, API_MASTER_LOST };

struct api_master {
    struct ip address; /* size 0: the slot is free */
    uint16_t port;
    bool is_listed; /* the Service has this endpoint; a former one stays while it has connections */
    bool is_used;   /* the node has connections to it */
    enum api_master_state state;
    uint64_t changed_ms;        /* when it entered its state */
    uint64_t asked_ms, took_ms; /* the start of its last probe, and the duration of the last one with a response */
    uint64_t responded_ms;      /* when it last responded */
    uint64_t silent_ms;         /* the start of the first probe since then; 0: there was none */
    uint64_t outdone_ms;        /* when another master first responded during that silence; 0: none has */
    unsigned timely;            /* quick responses in a row, while it is lost */
};

struct api_masters {
    struct api_master list[API_MASTERS_MAX];
};

/* The events of a probe. `now_ms` is never 0. `state` is what the response says. */
void api_master_ask(struct api_master *m, uint64_t now_ms);
void api_master_respond(struct api_masters *all, struct api_master *m, enum api_master_state state, uint64_t now_ms);
void api_master_fail(struct api_master *m, int status, uint64_t now_ms);
/* Finds the lost ones. `has_paused`: this process has not run for a while, so responses may be waiting unread. */
void api_masters_judge(struct api_masters *all, bool has_paused, uint64_t now_ms);

bool api_master_needs_probe(const struct api_masters *all, const struct api_master *m); /* in each round */
bool api_master_needs_comparison(const struct api_masters *all, const struct api_master *m, uint64_t now_ms); /* now */
bool api_master_is_avoided(const struct api_masters *all, const struct api_master *m);   /* by new connections */
bool api_master_is_abandoned(const struct api_masters *all, const struct api_master *m); /* by existing ones too */

#endif
