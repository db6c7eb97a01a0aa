/* Decides in-place resizes; see pod_resize.h. */
#include "common/base.h"
#include "nodeagent/worker/pod_resize.h"
#include "common/kube/fields.h"

#include <stdio.h>

bool pod_resources_equal(const struct pod_resources *a, const struct pod_resources *b)
{
    return a->cpu_request_milli == b->cpu_request_milli && a->cpu_limit_milli == b->cpu_limit_milli &&
           a->memory_request_bytes == b->memory_request_bytes && a->memory_limit_bytes == b->memory_limit_bytes;
}

void pod_resize_keep(struct pod *p, const struct pod *old)
{
    for (size_t i = 0; i < MIN(p->own_count, old->own_count); i++) {
        const struct pod_resources *before = &old->containers[i].has;
        if (!pod_resources_equal(&p->containers[i].has, before))
            p->containers[i].has = pod_resources_read(json_copy(p->doc, before->tree));
    }
}

static const struct json *status_of(const struct pod *p, size_t index)
{
    const char *list = index < p->init_count ? "status.initContainerStatuses" : "status.containerStatuses";
    return json_get(json_find(json_at(p->tree, list), "name", slice_str(p->containers[index].name)), "resources");
}

bool pod_resize_is_reported(const struct pod *p, size_t index) { return status_of(p, index) != NULL; }

void pod_resize_recall(struct pod *p)
{
    for (size_t i = 0; i < p->own_count; i++)
        if (pod_resize_is_reported(p, i))
            p->containers[i].has = pod_resources_read(status_of(p, i));
}

bool pod_resize_is_requested(const struct pod *p)
{
    for (size_t i = 0; i < p->own_count; i++)
        if (!pod_resources_equal(&p->containers[i].wanted, &p->containers[i].has))
            return true;
    return false;
}

void pod_resize_grant(struct pod *p)
{
    for (size_t i = 0; i < p->own_count; i++)
        p->containers[i].has = p->containers[i].wanted;
}

static struct pod_requests requests_of(const struct pod_resources *r)
{
    return (struct pod_requests){MAX(r->cpu_request_milli < 0 ? r->cpu_limit_milli : r->cpu_request_milli, 0),
                                 MAX(r->memory_request_bytes < 0 ? r->memory_limit_bytes : r->memory_request_bytes, 0)};
}

/* Init containers run one at a time before the others. Sidecars keep running with them. */
static struct pod_requests sum_of(const struct pod *p, bool wanted)
{
    struct pod_requests all = {0}, most = {0};
    for (size_t i = 0; i < p->own_count; i++) {
        const struct pod_container *c = &p->containers[i];
        const struct pod_requests one = requests_of(wanted ? &c->wanted : &c->has);
        const bool passes = c->init && !c->sidecar;
        most.cpu_milli = MAX(most.cpu_milli, all.cpu_milli + one.cpu_milli);
        most.memory_bytes = MAX(most.memory_bytes, all.memory_bytes + one.memory_bytes);
        all.cpu_milli += passes ? 0 : one.cpu_milli;
        all.memory_bytes += passes ? 0 : one.memory_bytes;
    }
    return (struct pod_requests){most.cpu_milli + p->overhead_cpu_milli, most.memory_bytes + p->overhead_memory_bytes};
}

struct pod_requests pod_requests_of(const struct pod *p) { return sum_of(p, false); }

enum pod_resize pod_resize_decide(const struct pod *p, const struct pod_requests *capacity,
                                  const struct pod_requests *others, char *why)
{
    const struct pod_requests now = sum_of(p, false), next = sum_of(p, true);
    const struct {
        const char *name;
        int64_t now, next, capacity, others;
    } resources[] = {
        {"cpu", now.cpu_milli, next.cpu_milli, capacity->cpu_milli, others->cpu_milli},
        {"memory", now.memory_bytes, next.memory_bytes, capacity->memory_bytes, others->memory_bytes},
    };
    enum pod_resize verdict = POD_RESIZE_GRANTED;
    why[0] = '\0';
    for (size_t i = 0; i < ARRAY_LEN(resources); i++) {
        const long long requested = resources[i].next, all = resources[i].capacity, used = resources[i].others;
        if (resources[i].next <= resources[i].now) /* a reduction is never refused */
            continue;
        if (requested > all) {
            (void)snprintf(why, ERR_MESSAGE_MAX,
                           "Node didn't have enough capacity: %s, requested: %lld, capacity: %lld", resources[i].name,
                           requested, all); /* fits */
            return POD_RESIZE_INFEASIBLE;
        }
        if (requested > all - used && verdict == POD_RESIZE_GRANTED) {
            (void)snprintf(why, ERR_MESSAGE_MAX,
                           "Node didn't have enough resource: %s, requested: %lld, used: %lld, capacity: %lld",
                           resources[i].name, requested, used, all); /* fits */
            verdict = POD_RESIZE_DEFERRED;
        }
    }
    return verdict;
}
