/* HTTP between the processes. Both ends run the product's HTTP/2 code on the simulated network. */
#ifndef TESTS_SIM_CLUSTER_HTTP_H
#define TESTS_SIM_CLUSTER_HTTP_H

#include "tests/sim/cluster/world.h"

/* http_client.c */
void http_client_attach(struct process *p);

/* http_front.c */
struct front_faults {
    unsigned loss_permille;  /* of requests, responses and watch events; the stream is reset */
    uint64_t lag_us;         /* of the watches that the next two select */
    const char *lagging;     /* a resource; may be NULL */
    uint32_t lagging_hashes; /* a bit for each hash of a client and a path */
};
extern struct front_faults front_faults;

void http_front_listen(struct process *apiserver);

/* webhooks.c: two servers that allow everything. Users register each with the failurePolicy of its name. */
enum { WEBHOOK_IGNORE, WEBHOOK_FAIL, WEBHOOK_COUNT };
struct webhook_faults {
    uint64_t delay_us;
    unsigned hangs, refusals; /* faults in force */
};
extern struct webhook_faults webhook_faults[WEBHOOK_COUNT];

void webhook_review_start(struct process *p, struct http_call *call);
void webhook_review_cancel(struct process *p, struct http_call *call);

#endif
