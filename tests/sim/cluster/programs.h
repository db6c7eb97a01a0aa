/* What the main.c of each program does, on the simulated env. */
#ifndef TESTS_SIM_CLUSTER_PROGRAMS_H
#define TESTS_SIM_CLUSTER_PROGRAMS_H

#include "tests/sim/cluster/world.h"

#define API_PORT "6443"
#define BALANCER_PORT "6444"
#define BALANCER_HEALTH "localhost:1" /* http_client.c responds in its place */

void program_identify(struct process *p); /* sets its name and user */
void program_start(struct process *p);
bool program_leads(const struct process *p); /* it is the active scheduler or controllers */
void program_terminate(struct process *p);   /* SIGTERM for one of those two */

struct kube_client *program_api_client(struct process *p, size_t calls_max);
struct store_client *program_store_client(struct process *p);

#endif
