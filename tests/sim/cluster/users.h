/* The users of the cluster. Each looks after one application, and performs one operation at a time. */
#ifndef TESTS_SIM_CLUSTER_USERS_H
#define TESTS_SIM_CLUSTER_USERS_H

#include "tests/sim/cluster/world.h"

#define USER_NAME "admin"
#define USERS_MAX 16

struct record;
struct user;

struct operation {
    /* Adds its requests, and returns its description; NULL: there is nothing to do. */
    const char *(*prepare)(struct user *u, const struct step *s);
    unsigned weight;
    bool is_initial; /* a script may also begin with it */
};

/* operations.c */
extern const struct operation operations[]; /* the first creates an application */
extern const size_t operation_count;
extern const struct operation operation_set_up, operation_set_webhooks, operation_lift_guards;
const char *path_of_eviction(const struct record *pod);

void users_start(struct process *p);
void users_perform(const struct step *s); /* keeps the step */
bool users_are_idle(void);
/* Whether one attempt of a request for that path has spanned both times. */
bool users_had_in_flight(const char *path, uint64_t from_us, uint64_t until_us);

/* A body has ' for ". $UID in it stands for the UID in the response to the operation's last GET. A request is repeated
 * until the API server accepts or refuses it. */
void user_request(struct user *u, const char *method, const char *path, const char *body);

#endif
