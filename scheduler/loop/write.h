/* Sends a write that a plugin has asked for. binding.c and report.c call it. */
#ifndef SCHEDULER_LOOP_WRITE_H
#define SCHEDULER_LOOP_WRITE_H

#include "common/base.h"
#include "common/kube/client/client.h"
#include "scheduler/cycle/framework.h"

static inline void write_send(struct kube_client *client, struct kube_call *call, const struct write *w)
{
    const struct slice body = slice_str(w->patch);
    switch (w->verb) {
    case WRITE_MERGE: kube_patch(client, call, w->path, KUBE_PATCH_MERGE, body); break;
    case WRITE_STRATEGIC: kube_patch(client, call, w->path, KUBE_PATCH_STRATEGIC, body); break;
    case WRITE_UPDATE: kube_update(client, call, w->path, body); break;
    case WRITE_CREATE: kube_create(client, call, w->path, body); break;
    case WRITE_DELETE: kube_delete(client, call, w->path, body); break;
    }
}

#endif
