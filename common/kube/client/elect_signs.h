/* What the elector learns from its process's client and from its watch. client.c and informer.c implement it. */
#ifndef COMMON_KUBE_CLIENT_ELECT_SIGNS_H
#define COMMON_KUBE_CLIENT_ELECT_SIGNS_H

#include "common/base.h"

struct informer;
struct kube_client;

uint64_t kube_client_writes(const struct kube_client *c); /* that were begun, without the urgent ones */
/* `interrupted` gets the informer's `arg` whenever a watch ends that the server has not completed. */
void informer_on_interruption(struct informer *i, void (*interrupted)(void *arg));

#endif
