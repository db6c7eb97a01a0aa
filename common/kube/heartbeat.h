/* Heartbeats of watches, by which keelson's own clients tell a quiet API server from a frozen one. A watch with this
 * header gets an empty line at once, and then one in every period. Its value is the phase in milliseconds: the watches
 * of one client share a wakeup, and those of thousands of clients do not. */
#ifndef COMMON_KUBE_HEARTBEAT_H
#define COMMON_KUBE_HEARTBEAT_H

#include "common/base.h"

#define HEARTBEAT_HEADER "Keelson-Heartbeat"
#define HEARTBEAT_PERIOD_MS 9000
#define HEARTBEAT_SILENCE_MS 12000 /* then the client gives the server up */

#endif
