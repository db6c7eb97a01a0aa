/* Knows what the caches cannot tell about the record of the hosts' owners: what it said before it was deleted, and
 * which of its namespaces are gone. ingress.c owns this. */
#ifndef NETPROXY_INGRESS_INPUT_RECORD_KEEPER_H
#define NETPROXY_INGRESS_INPUT_RECORD_KEEPER_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "common/kube/object.h"
#include "common/map.h"

struct record_keeper;

/* A zeroed struct is empty. */
struct record_memory {
    struct object *last; /* the newest record that had its data; may be NULL */
    struct map gone;     /* as in struct host_record */
};

/* `changed` asks for another pass. */
struct record_keeper *record_keeper_new(struct env *env, struct kube_client *client, void (*changed)(void *arg),
                                        void *arg);
void record_keeper_see(struct record_keeper *k, struct object *record); /* may be NULL */
void record_keeper_copy(const struct record_keeper *k, struct record_memory *ret);
/* Asks the API about each "NAME UID" of the set, and forgets all others. */
void record_keeper_confirm(struct record_keeper *k, const struct map *missing);
void record_keeper_close(struct record_keeper *k, void (*closed)(void *arg), void *arg);
void record_memory_release(struct record_memory *m);

#endif
