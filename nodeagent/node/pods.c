/* The pod table; see pods.h. */
#include "common/base.h"

#include "common/mem.h"
#include "nodeagent/node/agent.h"
#include "nodeagent/node/pods.h"
#include "nodeagent/pod/pod_support.h"
#include "nodeagent/volume/kubelet_pod.h"
#include "nodeagent/worker/pod_status.h"

struct pod_worker *agent_worker(struct nodeagent *a, const char *uid) { return map_get(&a->workers, slice_str(uid)); }

bool agent_is_retired(const struct nodeagent *a, const char *uid)
{
    return map_get(&a->retired, slice_str(uid)) != NULL;
}

static const struct object *object_named(const struct nodeagent *a, struct slice namespace, struct slice name)
{
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    return a->close.begun ? NULL : informer_get(a->pods, slice_str(key));
}

static struct pod_worker *worker_add(struct nodeagent *a, const char *uid)
{
    struct pod_worker *w = pod_worker_new(&a->worker_options, uid);
    (void)map_remove(&a->retired, slice_str(uid));
    (void)map_put(&a->workers, slice_str(uid), w);
    return w;
}

static bool has_pods(const struct nodeagent *a, const char *namespace)
{
    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;) {
        const struct pod *p = pod_worker_pod(e->value);
        if (p != NULL && strcmp(p->namespace, namespace) == 0)
            return true;
    }
    return false;
}

static void worker_remove(struct nodeagent *a, struct pod_worker *w)
{
    const struct pod *p = pod_worker_pod(w);
    (void)map_remove(&a->workers, slice_str(pod_worker_uid(w)));

    if (p != NULL && map_get(&a->services, slice_str(p->namespace)) != NULL && !has_pods(a, p->namespace))
        mem_free(map_remove(&a->services, slice_str(p->namespace)));
    pod_worker_free(w);
}

bool agent_worker_retire(void *arg, struct pod_worker *w)
{
    struct nodeagent *a = arg;
    const struct pod *p = pod_worker_pod(w);
    const struct object *o = object_named(a, slice_str(p->namespace), slice_str(p->name));
    if (o == NULL || strcmp(o->uid, p->uid) != 0) /* its deletion is being confirmed */
        return false;

    (void)map_put(&a->retired, slice_str(p->uid), a);
    worker_remove(a, w);
    return true;
}

void agent_worker_forgotten(void *arg, struct pod_worker *w)
{
    struct nodeagent *a = arg;
    SCOPED_TEXT char *uid = mem_strdup(pod_worker_uid(w));
    worker_remove(a, w);
    cgroup_node_changed(a->cgroups);
    static_pods_ended(a->static_pods, uid);
}

void agent_run(struct nodeagent *a, const char *uid, struct pod *p)
{
    struct pod_worker *w = agent_worker(a, uid);
    if (w == NULL && p->is_static)
        pod_admission_static(a->admission, p);
    if (w == NULL)
        w = worker_add(a, uid);
    if (p->unsupported == NULL) /* static pods, and those of an earlier agent, have not passed admission here */
        p->unsupported = pod_sysctls_refusal(p, a->unsafe_sysctls, &p->arena);
    const bool is_new = pod_worker_pod(w) == NULL;
    if (is_new && !pod_status_is_final(p->tree))
        (void)kubelet_pod_make(a->root, uid, NULL); /* the start of its sandbox tries again, and logs the error */
    pod_worker_update(w, p);
    cgroup_node_changed(a->cgroups); /* a termination or resize also arrives here, as a status update */
    if (is_new)
        shutdown_pod_came(a->shutdown, w);
}

void agent_mirrored(struct nodeagent *a, const char *uid, const char *mirror)
{
    struct pod_worker *w = agent_worker(a, uid);
    if (w != NULL)
        pod_worker_mirrored(w, mirror);
}

void agent_retry(struct nodeagent *a)
{
    struct map_entry *e;
    health_started(&a->health);
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;)
        pod_worker_retry(e->value);
}

void agent_pod_found(void *arg, const struct runtime_found *f)
{
    struct nodeagent *a = arg;
    struct pod_worker *w = agent_worker(a, f->uid);
    if (w == NULL)
        w = worker_add(a, f->uid);
    pod_worker_found(w, f);
}

/* Adds the pods that have CSI volumes but never got a sandbox. Their names are not recorded, so the UID is used. */
static void add_volume_holders(struct nodeagent *a)
{
    const char *uid;
    for (size_t i = 0; (uid = csi_next_holder(a->csi, &i)) != NULL;)
        if (agent_worker(a, uid) == NULL)
            agent_pod_found(a, &(struct runtime_found){.namespace = "default", .name = uid, .uid = uid});
}

void agent_pods_known(struct nodeagent *a)
{
    struct map_entry *e;
    size_t orphans = 0;
    if (!informer_synced(a->pods) || !static_pods_known(a->static_pods))
        return;
    add_volume_holders(a);
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;) {
        const char *uid = pod_worker_uid(e->value);
        if (static_pods_keep_orphan(a->static_pods, slice_str(uid))) {
            log_warn(a->env->log, "keeping a static pod until all manifests can be read", "uid=%s", uid);
        } else if (pod_worker_pod(e->value) == NULL) {
            orphans++;
            absent_pods_add(a->absent, uid);
        }
    }
    log_info(a->env->log, "listed the pods of this node", "pods=%zu orphans=%zu",
             a->workers.size + a->retired.size - orphans, orphans);
}

struct pod_worker *agent_worker_of(struct nodeagent *a, const struct object *o)
{
    struct pod *p;
    if (agent_is_retired(a, o->uid) && pod_parse(bytes_slice(o->json), &p, NULL) == 0)
        agent_run(a, o->uid, p);
    return agent_worker(a, o->uid);
}

struct pod_worker *agent_worker_named(struct nodeagent *a, struct slice namespace, struct slice name)
{
    /* After a forced deletion, the former pod of that name may still have a worker. */
    const struct object *o = object_named(a, namespace, name);
    struct pod_worker *current = o == NULL ? NULL : agent_worker_of(a, o);
    if (current != NULL && pod_worker_pod(current) != NULL)
        return current;

    struct map_entry *e;
    for (size_t i = 0; (e = map_next(&a->workers, &i)) != NULL;) {
        const struct pod *p = pod_worker_pod(e->value);
        if (p != NULL && slice_is(namespace, p->namespace) && slice_is(name, p->name))
            return e->value;
    }
    return NULL;
}
