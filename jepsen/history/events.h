/* What a run observed besides its clients' history, for the report: the hosts, the roles of the store's members over
 * time, and what each fault did. Pure. One event in each line, with times in seconds since 1970:
 *
 *   host NAME ROLE                     ROLE is that of the inventory
 *   observer NAME                      the clients run on this host
 *   state TIME NAME STATE TERM         from then on; STATE is leader, follower, candidate or silent
 *   did TIME WHAT<tab>DETAIL           TIME is when the fault's window begins (windows.h)
 *   cut TIME SENDER RECEIVER SINCE     that fault dropped the packets of this direction, from the time SINCE on
 *   target TIME NAME                   that fault acted on this host
 *   skipped TIME WHAT<tab>WHY          a fault that was not run
 *
 * Events that name an unlisted host are ignored. */
#ifndef JEPSEN_EVENTS_H
#define JEPSEN_EVENTS_H

#include "common/base.h"
#include "common/err.h"

#define EVENTS_HOSTS_MAX 16
#define EVENTS_MAX 1000000

enum event_kind { EVENT_STATE, EVENT_DID, EVENT_CUT, EVENT_SKIPPED, EVENT_TARGET };
enum host_state { HOST_LEADER, HOST_FOLLOWER, HOST_CANDIDATE, HOST_SILENT };

struct run_event {
    enum event_kind kind;
    double at;             /* seconds of the history's time */
    size_t host, receiver; /* indices of `hosts` */
    enum host_state state;
    double term, since;
    struct slice what, detail;
};

struct run_events {
    struct {
        struct slice name, role;
    } hosts[EVENTS_HOSTS_MAX];
    size_t host_count;
    struct slice observer;  /* may be empty */
    struct run_event *list; /* in the order of the lines; freed with mem_free */
    size_t count;
};

/* `ret` refers to `text`. ERR_BAD_REQUEST names the line; ERR_TOO_LARGE. */
int events_read(struct slice text, double began_s, struct run_events *ret, struct err *reterr);
bool events_take_number(struct slice *line, double *ret); /* up to the next space */

size_t events_host(const struct run_events *e, struct slice name); /* its index, or host_count */
bool events_is_member(const struct run_events *e, size_t host);    /* it runs a store */
/* The member that claimed to lead in the highest term at that time, or -1. */
int events_leader_at(const struct run_events *e, double at);
size_t events_leader_changes(const struct run_events *e);

struct fault_effect {
    struct slice what, detail;                    /* empty if the run recorded none */
    bool cut[EVENTS_HOSTS_MAX][EVENTS_HOSTS_MAX]; /* by sender and receiver */
    bool target[EVENTS_HOSTS_MAX];
    bool cuts;
    double cut_since;
};
void events_effect(const struct run_events *e, double from, struct fault_effect *ret);
/* True if the fault left the host without links in both directions to a quorum of the members. */
bool events_cut_off(const struct run_events *e, const struct fault_effect *f, size_t host);

#endif
