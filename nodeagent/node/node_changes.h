/* Compares two versions of the agent's Node, for report.c. `before` may be NULL. */
#ifndef NODEAGENT_NODE_NODE_CHANGES_H
#define NODEAGENT_NODE_NODE_CHANGES_H

#include "common/base.h"
#include "common/encoding/json.h"

struct events;

/* Whether they differ in something that the agent's status patch sets. */
bool node_changes_need_repair(const struct json *before, const struct json *after);
/* Posts a kubelet's Events for a reboot, a cordon and the agent's conditions. `events` may be NULL. */
void node_changes_post(struct events *events, const struct json *before, const struct json *after);

#endif
