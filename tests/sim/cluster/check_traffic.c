/* A node wastes nothing of a slow link: it keeps its connections, and what it has downloaded. */
#include "common/base.h"

#include "tests/sim/cluster/invariants.h"

#include "apiserver/apiserver.h"
#include "common/table_hash.h"
#include "tests/sim/cluster/faults.h"
#include "tests/sim/cluster/timeline.h"

#define AFTERMATH_US (90 * SECOND)
#define DOWNLOADS_MAX 3 /* an agent whose watch lags may drop its copy before it sees the next pod */

void invariants_check_abort(const struct process *p)
{
    const bool is_of_node = p->program == PROGRAM_BALANCER && p->host->processes[PROGRAM_AGENT] != NULL;
    if (is_of_node && world.has_booted && !faults_excuse(UPSETS_ALL, AFTERMATH_US))
        timeline_violation("a node keeps its connections", "", "%s cuts one, but all masters work", p->name);
}

/* --- downloads --- */

struct download {
    const struct record *pod; /* it has needed the content since the first of them; may be NULL */
    unsigned count;
};

static const struct record *pod_that_mounts(const struct host *node, struct slice path)
{
    FOR_EACH(pod, "Pod")
    {
        const struct slice map = json_string_at(json_element(json_at(pod->json, "spec.volumes"), 0), "configMap.name");
        if (map.size > 0 && is_active_pod(pod->json) && field_is(pod->json, "spec.nodeName", node->name) &&
            slice_is(path, TEXT("/api/v1/namespaces/%s/configmaps/%s", pod->namespace, map.data)))
            return pod;
    }
    return NULL;
}

static void count_download(const struct process *agent, struct slice path, struct slice body)
{
    static struct map downloads;
    const uint64_t fields[] = {agent->host->index, agent->node->generation, table_hash(body)};
    const struct slice key = slice_of(fields, sizeof fields);
    if (map_get(&downloads, key) == NULL)
        map_put(&downloads, key, LASTING(struct download));

    struct download *d = map_get(&downloads, key);
    if (d->pod == NULL || d->pod->gone_us != 0 || !is_active_pod(d->pod->json))
        *d = (struct download){.pod = pod_that_mounts(agent->host, path)};

    if (++d->count > DOWNLOADS_MAX)
        timeline_violation("a node keeps what it has downloaded", "", "%s gets the same %zu bytes of %.*s %u times",
                           agent->name, body.size, SLICE_ARGS(path), d->count);
}

void invariants_check_download(const struct http_request *r, struct slice body)
{
    if (!slice_is(r->method, "GET") || r->query.size > 0 || faults_excuse(UPSETS_ALL, AFTERMATH_US))
        return;

    FOR_EACH_PROCESS(p)
    {
        if (p->program == PROGRAM_AGENT && strcmp(p->name, r->peer->uid) == 0)
            count_download(p, r->path, body);
    }
}
