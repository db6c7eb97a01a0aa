/* The process that holds the host ports of one sandbox: `nodeagent host-ports PLAN`.
 *
 * It owns an nftables table for each family of the pod. No other program can change such a table, a flush skips it, and
 * the kernel deletes it with the process. The process outlives the agent, and exits with the sandbox or on SIGTERM. So a
 * mapping lasts as long as its pod, whichever release of the agent removes that pod.
 *
 * PLAN is a JSON object:
 *   pod        "NAMESPACE/NAME", for the tables' comment
 *   sandbox    the ID of the sandbox's process; 0: only SIGTERM ends the mapping
 *   addresses  the pod's, as in addresses.h
 *   podCIDRs   the node's, with ','
 *   ports      CNI's portMappings
 *   pidFile    gets the ID of the process
 *
 * The command returns when the ports are mapped, and the process stays in the background. */
#ifndef NODEAGENT_HOST_HOST_PORTS_H
#define NODEAGENT_HOST_HOST_PORTS_H

#define HOST_PORTS_COMMAND "host-ports"

int host_ports_main(int argc, char **argv); /* returns the exit code */

#endif
