/* RUNTIME_POD_CLEAN, which is the same for both runtimes. A CRI runtime removes its writable layers with the sandbox. */
#ifndef NODEAGENT_RUNTIME_POD_CLEAN_H
#define NODEAGENT_RUNTIME_POD_CLEAN_H

#include "nodeagent/runtime/runtime_work.h"

void pod_clean_start(struct runtime_work *w); /* completes the call */

#endif
