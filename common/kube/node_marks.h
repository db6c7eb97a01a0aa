/* Texts in a Node that its agent writes, and that the API server or `keelson` recognizes. */
#ifndef COMMON_KUBE_NODE_MARKS_H
#define COMMON_KUBE_NODE_MARKS_H

#define NODE_SIMULATED_RUNTIME "hollow://1"             /* status.nodeInfo.containerRuntimeVersion */
#define NODE_RUNTIME_FAILED "a test container failed: " /* in the message of the condition Ready */

#endif
