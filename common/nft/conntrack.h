/* The kernel's table of connections: UDP clients that keep on sending keep their entry, and with it where it led: to an
 * endpoint that has left, or past a service that was not there yet. After a change the proxy has such entries
 * forgotten. (TCP clients notice by themselves.) */
#ifndef COMMON_NFT_CONNTRACK_H
#define COMMON_NFT_CONNTRACK_H

#include "common/base.h"
#include "common/err.h"
#include "common/ip.h"
#include "common/map.h"

/* The bit of the connection mark that keeps host ports from a connection which a Service has not translated. */
#define CONNTRACK_MARK_SERVICE 0x1000

/* Without padding: it is a key. */
struct conntrack_flow {
    struct ip service; /* none: any address of this machine (a node port) */
    struct ip endpoint;
    uint16_t service_port, endpoint_port;
};
_Static_assert(sizeof(struct conntrack_flow) == 2 * sizeof(struct ip) + 4, "no padding");

/* What changed: the services that have endpoints or had some, and where their flows may lead. Zero-initialised is
 * empty. */
struct conntrack_changes {
    struct map flows;
};

void conntrack_service(struct conntrack_changes *c, const struct ip *service, uint16_t port);
/* Undoes conntrack_service for a Service without endpoints: its flows have nowhere else to go. */
void conntrack_spare_service(struct conntrack_changes *c, const struct ip *service, uint16_t port);
/* The last word about a flow counts. */
void conntrack_endpoint(struct conntrack_changes *c, const struct conntrack_flow *flow, bool serves);
void conntrack_release(struct conntrack_changes *c);

struct conntrack_tuple {
    struct ip source, destination;
    uint16_t source_port, destination_port;
    uint8_t protocol;
};

/* Does an entry lead where the changed services do not? `reply` is what answers are expected to look like. */
bool conntrack_is_stale(const struct conntrack_changes *c, const struct conntrack_tuple *original,
                        const struct conntrack_tuple *reply);

/* The table may hold hundreds of thousands of entries: it is read, and what is stale in it forgotten, piece by piece.
 * Zero-initialised but
 * for `family` has nothing to do. */
struct conntrack_work {
    struct conntrack_changes changes;
    enum ip_family family;
    struct mnl_socket *reader, *writer; /* while the table is being read */
    bool again; /* there were changes since the reading began */
};

/* Takes the content of `c`. */
void conntrack_work_add(struct conntrack_work *w, struct conntrack_changes *c);
/* Of one piece. 1: there is more; 0: all is done; an error ends the work. */
int conntrack_work_step(struct conntrack_work *w, size_t *ret_forgotten);
/* Like conntrack_work_step, for a work without changes: deletes the entries of any protocol that have an end for which
 * `is_gone` returns true. The call after the last one begins a new pass. */
int conntrack_work_sweep(struct conntrack_work *w, bool (*is_gone)(void *arg, const struct ip *address), void *arg);
void conntrack_work_release(struct conntrack_work *w);

struct conntrack_connection {
    struct conntrack_tuple original, reply;
    bool is_established; /* otherwise its handshake has not ended */
};

struct conntrack_connections {
    struct conntrack_connection *list; /* freed with mem_free */
    size_t count, capacity;
};

/* Replaces the content of `out` with the open TCP connections to this address and port. The kernel selects them. */
int conntrack_list(const struct ip *address, uint16_t port, struct conntrack_connections *out, struct err *reterr);
int conntrack_delete(const struct conntrack_tuple *original, struct err *reterr); /* an absent entry is no error */

#endif
