/* The queries of nodeagent/node/agent_runtime.h, for a runtime without images, files and processes. The file that
 * defines the rest of that header includes this one. */
#ifndef TESTS_SAMPLES_RUNTIME_QUERIES_H
#define TESTS_SAMPLES_RUNTIME_QUERIES_H

#include "nodeagent/node/agent_runtime.h"
#include "nodeagent/runtime/cgroup.h"

struct json *agent_runtime_images(UNUSED void *agent, struct json_doc *d, UNUSED size_t max)
{
    return json_new_array(d);
}
struct json *agent_runtime_handlers(UNUSED void *agent, struct json_doc *d) { return json_new_array(d); }
const struct runtime_features *agent_runtime_features(UNUSED void *agent) { return NULL; }
const char *agent_runtime_image_directory(UNUSED const struct nodeagent *a) { return NULL; }
void agent_runtime_processes(UNUSED const struct nodeagent *a, UNUSED void (*each)(void *arg, int pid),
                             UNUSED void *arg)
{
}
void agent_runtime_collect_images(UNUSED struct nodeagent *a) {}
bool agent_runtime_is_collecting(UNUSED const struct nodeagent *a) { return false; }
const char *agent_runtime_problem(UNUSED const struct nodeagent *a) { return NULL; }
const char *agent_runtime_network_problem(UNUSED const struct nodeagent *a) { return NULL; }
void agent_runtime_metrics(UNUSED const struct nodeagent *a, UNUSED struct buf *out) {}

struct runtime_layer_usage agent_runtime_layers(UNUSED const struct nodeagent *a, UNUSED const char *uid,
                                                UNUSED const char *container)
{
    return (struct runtime_layer_usage){0};
}

char *agent_runtime_attempt_directory(UNUSED const struct nodeagent *a, UNUSED const struct pod_worker *w,
                                      UNUSED const char *container)
{
    return NULL;
}

const char *agent_runtime_container_id(const struct pod_worker *w, const char *container)
{
    return pod_worker_container_id(w, container);
}

const char *agent_runtime_cgroup_root(const struct nodeagent *a) { return a->cgroup_root; }

char *agent_runtime_cgroup(const struct nodeagent *a, const struct pod_worker *w, const char *container)
{
    return cgroup_path_of(a->cgroup_root, pod_worker_pod(w), container);
}

#endif
