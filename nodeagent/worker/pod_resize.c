/* Decides in-place resizes; see pod_resize.h. */
#include "common/base.h"
#include "nodeagent/worker/pod_resize.h"
#include "common/kube/fields.h"
#include "common/saturate.h"

#include <stdio.h>
#include <stdlib.h>

bool pod_resources_equal(const struct pod_resources *a, const struct pod_resources *b)
{
    return a->cpu_request_milli == b->cpu_request_milli && a->cpu_limit_milli == b->cpu_limit_milli &&
           a->memory_request_bytes == b->memory_request_bytes && a->memory_limit_bytes == b->memory_limit_bytes;
}

static void keep(struct pod *p, struct pod_resources *has, const struct pod_resources *before)
{
    if (pod_resources_equal(has, before))
        return;
    *has = *before;
    has->tree = json_copy(p->doc, before->tree);
}

void pod_resize_keep(struct pod *p, const struct pod *old)
{
    keep(p, &p->has, &old->has);
    for (size_t i = 0; i < MIN(p->own_count, old->own_count); i++)
        keep(p, &p->containers[i].has, &old->containers[i].has);
}

static const struct json *status_of(const struct pod *p, size_t index)
{
    const char *list = index < p->init_count ? "status.initContainerStatuses" : "status.containerStatuses";
    return json_get(json_find(json_at(p->tree, list), "name", slice_str(p->containers[index].name)), "resources");
}

bool pod_resize_is_reported(const struct pod *p, size_t index) { return status_of(p, index) != NULL; }

static void recall(int64_t *has, int64_t reported, int64_t overhead)
{
    if (*has > 0) /* otherwise the status has the containers' sum */
        *has = reported < 0 ? -1 : reported - overhead;
}

void pod_resize_recall(struct pod *p)
{
    const struct pod_resources whole = pod_resources_read(json_at(p->tree, "status.resources"));
    if (whole.tree != NULL) {
        recall(&p->has.cpu_request_milli, whole.cpu_request_milli, p->overhead_cpu_milli);
        recall(&p->has.cpu_limit_milli, whole.cpu_limit_milli, p->overhead_cpu_milli);
        recall(&p->has.memory_request_bytes, whole.memory_request_bytes, p->overhead_memory_bytes);
        recall(&p->has.memory_limit_bytes, whole.memory_limit_bytes, p->overhead_memory_bytes);
    }
    for (size_t i = 0; i < p->own_count; i++)
        if (pod_resize_is_reported(p, i))
            p->containers[i].has = pod_resources_read(status_of(p, i));
}

bool pod_resize_is_requested(const struct pod *p)
{
    for (size_t i = 0; i < p->own_count; i++)
        if (!pod_resources_equal(&p->containers[i].wanted, &p->containers[i].has))
            return true;
    return !pod_resources_equal(&p->wanted, &p->has);
}

void pod_resize_grant(struct pod *p)
{
    p->has = p->wanted;
    for (size_t i = 0; i < p->own_count; i++)
        p->containers[i].has = p->containers[i].wanted;
}

/* --- the decision --- */

/* `others` is the sum over the node's other pods. */
static enum pod_resize fit(const struct pod *p, const struct pod_requests *capacity, const struct pod_requests *others,
                           char *why)
{
    const struct pod_requests now = pod_requests_of(p), next = pod_requests_wanted(p);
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

/* A container's swap follows its memory request, and cannot shrink while it is in use. */
static bool changes_swap(const struct pod *p, const struct host_facts *host)
{
    for (size_t i = 0; i < p->own_count; i++) {
        const struct pod_container *c = &p->containers[i];
        if (c->has.memory_request_bytes != c->wanted.memory_request_bytes && !c->resize_restarts_memory &&
            pod_container_swap_bytes(c, &c->has, host) + pod_container_swap_bytes(c, &c->wanted, host) > 0)
            return true;
    }
    return false;
}

static int compare(int64_t a, int64_t b) { return (a > b) - (a < b); }

static int by_precedence(const void *first, const void *second)
{
    const struct pod_resize_rival *a = first, *b = second;
    int order = compare(json_int_at(b->pod->tree, "spec.priority", 0), json_int_at(a->pod->tree, "spec.priority", 0));
    if (order == 0)
        order = compare(b->pod->qos == POD_QOS_GUARANTEED, a->pod->qos == POD_QOS_GUARANTEED);
    if (order == 0)
        order =
            compare(a->deferred_ms == 0 ? INT64_MAX : a->deferred_ms, b->deferred_ms == 0 ? INT64_MAX : b->deferred_ms);
    return order != 0 ? order : strcmp(a->pod->uid, b->pod->uid);
}

static struct pod_requests plus(struct pod_requests a, struct pod_requests b)
{
    return (struct pod_requests){saturate_add(a.cpu_milli, b.cpu_milli), saturate_add(a.memory_bytes, b.memory_bytes)};
}

static struct pod_requests minus(struct pod_requests a, struct pod_requests b)
{
    return (struct pod_requests){a.cpu_milli - b.cpu_milli, a.memory_bytes - b.memory_bytes};
}

/* A rival that fits takes its resources when its worker retries. Until then it also keeps what it would give up. */
enum pod_resize pod_resize_decide(const struct pod_resize_rival *own, const struct pod_resize_node *node, char *why)
{
    if (changes_swap(own->pod, node->host)) {
        (void)snprintf(why, ERR_MESSAGE_MAX, "In-place resize of containers with swap is not supported."); /* fits */
        return POD_RESIZE_INFEASIBLE;
    }
    struct pod_requests all = pod_requests_of(own->pod);
    for (size_t i = 0; i < node->other_count; i++)
        all = plus(all, pod_requests_of(node->others[i].pod));
    qsort(node->others, node->other_count, sizeof *node->others, by_precedence);
    for (size_t i = 0; i < node->other_count && by_precedence(&node->others[i], own) < 0; i++) {
        const struct pod *rival = node->others[i].pod;
        const struct pod_requests now = pod_requests_of(rival), next = pod_requests_wanted(rival),
                                  rest = minus(all, now);
        if (node->others[i].deferred_ms != 0 && fit(rival, &node->capacity, &rest, why) == POD_RESIZE_GRANTED)
            all = plus(rest, (struct pod_requests){MAX(now.cpu_milli, next.cpu_milli),
                                                   MAX(now.memory_bytes, next.memory_bytes)});
    }
    const struct pod_requests others = minus(all, pod_requests_of(own->pod));
    return fit(own->pod, &node->capacity, &others, why);
}

void pod_resize_describe(const struct pod *p, bool wanted, int64_t generation, const char *error, struct buf *out)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *all = json_new_object(d);
    for (size_t i = 0; i < p->own_count; i++) {
        const struct pod_container *c = &p->containers[i];
        const struct json *resources = wanted ? c->wanted.tree : c->has.tree;
        struct json *one = json_new_object(d);
        json_set_str(d, one, "name", c->name);
        json_set(d, one, "resources", resources == NULL ? json_new_object(d) : json_copy(d, resources));
        json_append(json_ensure_array(d, all, c->init ? "initContainers" : "containers"), one);
    }
    json_set_int(d, all, "generation", generation);
    if (*error != '\0')
        json_set_str(d, all, "error", error);
    json_print(all, out);
}
