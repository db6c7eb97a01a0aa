/* Connects devices to the agent's pods and to the Node's status; see agent_devices.h. */
#include "common/base.h"
#include "nodeagent/node/agent_devices.h"

#include "nodeagent/node/pods.h"

static void on_changed(void *arg)
{
    struct nodeagent *a = arg;
    struct map_entry *e;
    if (a->close.begun)
        return;
    if (a->report != NULL)
        report_changed(a->report);
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
        pod_worker_devices_changed(e->value);
}

static bool is_leaving(void *arg, const char *uid)
{
    const struct pod_worker *w = agent_worker(arg, uid);
    return w == NULL || pod_worker_is_over(w) || pod_worker_pod(w)->deleting;
}

static const struct pod *next_pod(void *arg, size_t *index)
{
    const struct nodeagent *a = arg;
    const struct map_entry *e;
    while ((e = map_next(&a->workers, index)) != NULL)
        if (!pod_worker_is_over(e->value))
            return pod_worker_pod(e->value);
    return NULL;
}

struct devices *agent_devices_new(struct nodeagent *a)
{
    return devices_new(&(struct devices_options){.env = a->env,
                                                 .client = a->client,
                                                 .registry = a->registry,
                                                 .node = a->name,
                                                 .root = a->root,
                                                 .self = a->self,
                                                 .changed = on_changed,
                                                 .is_leaving = is_leaving,
                                                 .next_pod = next_pod,
                                                 .arg = a});
}

/* Their names are not recorded, so the UID is used. */
void agent_devices_recover(struct nodeagent *a)
{
    const char *uid;
    for (size_t i = 0; (uid = devices_next_holder(a->devices, &i)) != NULL;)
        if (agent_worker(a, uid) == NULL)
            agent_pod_found(a, &(struct runtime_found){.namespace = "default", .name = uid, .uid = uid});
}

struct json *agent_devices_resources(void *agent, struct json_doc *d)
{
    return devices_resources(((const struct nodeagent *)agent)->devices, d);
}
