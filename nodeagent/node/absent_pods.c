/* Confirms the deletion of pods; see absent_pods.h. A pod is listed by its name, because a node's GET of a deleted pod
 * is forbidden. That list fails if the pod is corrupt. */
#include "common/base.h"

#include "common/kube/path.h"
#include "common/mem.h"
#include "nodeagent/node/absent_pods.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/pods.h"

#define RETRY_MS 3000

struct absent_pods {
    struct nodeagent *agent;
    struct map pods; /* UID → struct absent_pod, at most one for each worker */
    struct closing close;
};

struct absent_pod {
    struct absent_pods *owner;
    char *uid, *key, *path;
    struct kube_call call; /* in flight unless the timer is armed */
    struct timer timer;
    bool warned;
};

static void forget(struct absent_pod *p)
{
    (void)map_remove(&p->owner->pods, slice_str(p->uid));
    mem_free(p->uid);
    mem_free(p->key);
    mem_free(p->path);
    mem_free(p);
}

static void finish_close(struct absent_pods *s)
{
    const struct closing closing = s->close;
    if (!closing.begun || s->pods.size > 0)
        return;
    map_release(&s->pods);
    mem_free(s);
    closing_end(closing);
}

/* NULL if the pod has reappeared or has no worker any more. */
static struct pod_worker *worker_if_absent(const struct absent_pod *p)
{
    struct nodeagent *a = p->owner->agent;
    struct pod_worker *w = agent_worker(a, p->uid);
    const struct pod *pod = w == NULL ? NULL : pod_worker_pod(w);
    const struct object *o = informer_get(a->pods, slice_str(p->key));
    return (pod != NULL && pod->is_static) || (o != NULL && strcmp(o->uid, p->uid) == 0) ? NULL : w;
}

static bool list_lacks(struct slice body, const char *uid)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *list;
    return json_parse(d, body, &list, NULL) == 0 && json_type(json_get(list, "items")) == JSON_ARRAY &&
           !slice_is(json_string_at(json_element(json_get(list, "items"), 0), "metadata.uid"), uid);
}

static void listed(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct absent_pod *p = call->data;
    struct absent_pods *s = p->owner;
    struct pod_worker *w = s->agent->close.begun ? NULL : worker_if_absent(p);
    if (w != NULL && (status != 0 || !list_lacks(body, p->uid))) {
        if (status != 0 && !p->warned)
            log_warn(s->agent->env->log, "keeping a pod whose deletion is not confirmed", "pod=%s why=%s", p->key,
                     why->message);
        p->warned |= status != 0;
        loop_timer_start(&s->agent->env->loop, &p->timer, RETRY_MS);
        return;
    }
    if (w != NULL)
        pod_worker_gone(w);
    forget(p);
    finish_close(s);
}

static void request(struct timer *t)
{
    struct absent_pod *p = container_of(t, struct absent_pod, timer);
    p->call = (struct kube_call){.done = listed, .data = p};
    kube_get(p->owner->agent->client, &p->call, p->path);
}

struct absent_pods *absent_pods_new(struct nodeagent *a)
{
    struct absent_pods *s = NEW(struct absent_pods);
    s->agent = a;
    return s;
}

void absent_pods_add(struct absent_pods *s, const char *uid)
{
    struct pod_worker *w = agent_worker(s->agent, uid);
    const char *namespace, *name;
    if (map_get(&s->pods, slice_str(uid)) != NULL)
        return;
    if (!pod_worker_name(w, &namespace, &name)) {
        pod_worker_gone(w);
        return;
    }
    struct absent_pod *p = NEW(struct absent_pod);
    p->owner = s;
    p->uid = mem_strdup(uid);
    p->key = mem_printf("%s/%s", namespace, name);
    p->path = kube_path("/api/v1/namespaces/%s/pods?fieldSelector=spec.nodeName%%3D%s,metadata.name%%3D%s", namespace,
                        s->agent->name, name);
    (void)map_put(&s->pods, slice_str(uid), p);
    timer_init(&p->timer, request);
    request(&p->timer);
}

void absent_pods_close(struct absent_pods *s, void (*closed)(void *arg), void *arg)
{
    struct map_entry *e;
    closing_begin(&s->close, closed, arg);
    for (size_t at = 0; (e = map_next(&s->pods, &at)) != NULL;) {
        struct absent_pod *p = e->value;
        if (timer_armed(&p->timer)) {
            loop_timer_stop(&s->agent->env->loop, &p->timer);
            forget(p);
        }
    }
    for (size_t at = 0; (e = map_next(&s->pods, &at)) != NULL;)
        kube_cancel(s->agent->client, &((struct absent_pod *)e->value)->call);
    finish_close(s);
}
