/* Connects the devices (device/devices.h) to the agent's pods and to the Node's status. nodeagent.c calls it. */
#ifndef NODEAGENT_NODE_AGENT_DEVICES_H
#define NODEAGENT_NODE_AGENT_DEVICES_H

#include "nodeagent/node/agent.h"

struct devices *agent_devices_new(struct nodeagent *a);
/* After runtime_recover: adds the pods that hold devices but never got a sandbox, so that they release them. */
void agent_devices_recover(struct nodeagent *a);
struct json *agent_devices_resources(void *agent, struct json_doc *d); /* as devices_resources */

#endif
