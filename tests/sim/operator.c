/* Requests for membership changes: to a member's server in histories of the whole store, else to the leader's driver.
 * An acknowledged one must show in a configuration that was committed between the request and its response. */
#include "common/base.h"

#include "tests/sim/sim.h"

#include "common/mem.h"
#include "raftstore/server/store_api.h"

#include <inttypes.h>

struct request {
    struct list link; /* of node->requests, while it has a caller */
    struct sim_node *node;
    enum member_verb verb;
    struct member member;
    bool held_before;   /* when it was made */
    size_t first_later; /* of the committed configurations */
    struct caller caller;
    struct proposal proposal;
};

static bool holds(const struct request *r, const struct configuration *c)
{
    const struct member *m = configuration_member(c, r->member.id);
    switch (r->verb) {
    case MEMBER_REMOVE: return m == NULL;
    case MEMBER_PROMOTE: return m != NULL && m->voter;
    case MEMBER_UPDATE: return m != NULL && strcmp(m->client_address, r->member.client_address) == 0;
    default: return m != NULL;
    }
}

static void acknowledged(const struct request *r)
{
    struct sim *s = r->node->sim;
    bool held = r->held_before;
    causes_check(r->node); /* this very event may have committed it */
    for (size_t i = r->first_later; i < s->truth.configuration_count; i++)
        held |= holds(r, &s->truth.configurations[i]);
    if (!held)
        sim_violation(s, "member %zu acknowledges change %d of member ID %" PRIu64 ", which is not committed",
                      r->node->index, (int)r->verb, r->member.id);
}

/* --- through the server --- */

static void on_error(struct caller *c, uint64_t id, const struct kv_header *h, int status, const char *message)
{
    (void)c, (void)id, (void)h, (void)status, (void)message; /* a refused change promises nothing */
}

static void on_members(struct caller *c, uint64_t id, const struct kv_header *h, const struct configuration *members)
{
    (void)id, (void)h, (void)members;
    acknowledged(container_of(c, struct request, caller));
}

static void on_refuse(struct caller *c, int status, const char *message) { on_error(c, 0, NULL, status, message); }

static void ask_server(struct request *r, bool force)
{
    static const struct caller_front front = {.error = on_error, .members = on_members, .refuse = on_refuse};
    const struct member_request request = {.verb = r->verb,
                                           .id = r->member.id,
                                           .force = force,
                                           .peer_address = slice_str(r->member.peer_address),
                                           .client_address = slice_str(r->member.client_address)};
    list_push_back(&r->node->requests, &r->link);
    caller_begin(&r->caller, r->node->server, &front, NULL);
    serve_member(&r->caller, 0, &request);
}

void operator_disconnect(struct sim_node *n)
{
    LIST_FOR_EACH(node, &n->requests)
    {
        struct request *r = container_of(node, struct request, link);
        list_remove(&r->link);
        caller_end(&r->caller);
        mem_free(r);
    }
}

/* --- through the driver --- */

static void proposed(struct proposal *p, int status, uint64_t index)
{
    struct request *r = container_of(p, struct request, proposal);
    (void)index;
    if (status == 0)
        acknowledged(r);
    mem_free(r);
}

static bool derive(const struct request *r, bool force, struct configuration *c)
{
    struct driver *d = r->node->driver;
    const struct member *m = &r->member;
    switch (r->verb) {
    case MEMBER_REMOVE: return (force || driver_can_lose(d, m->id)) && member_remove(c, m->id, NULL) == 0;
    case MEMBER_PROMOTE: return member_promote(c, m->id, driver_in_sync(d, m->id), NULL) == 0;
    case MEMBER_UPDATE: return member_update(c, m->id, m->peer_address, m->client_address, NULL) == 0;
    default: return member_add(c, m, NULL) == 0;
    }
}

void operator_request(struct sim_node *n, enum member_verb verb, const struct member *m, bool force)
{
    struct configuration c = *driver_newest(n->driver, NULL);
    struct request *r = NEW(struct request);
    *r = (struct request){.node = n,
                          .verb = verb,
                          .member = *m,
                          .first_later = n->sim->truth.configuration_count,
                          .proposal.done = proposed};
    r->held_before = holds(r, causes_committed(n->sim));
    if (n->server != NULL)
        ask_server(r, force);
    else if (derive(r, force, &c))
        driver_propose_configuration(n->driver, &r->proposal, &c);
    else
        mem_free(r);
}
