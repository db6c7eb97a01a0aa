/* The node's queue of keys to make; see pod_keys.h. */
#include "common/base.h"
#include "nodeagent/worker/pod_keys.h"

#include "common/crypto/pki_pod.h"
#include "common/mem.h"

struct key_job {
    struct work work;
    struct pod_keys *keys;       /* NULL: it is released */
    struct pod_key_order *order; /* NULL: it is canceled */
    char *type;
    struct buf key, request;
    struct err why;
};

static void start_next(struct pod_keys *k);

static void make(struct work *work)
{
    struct key_job *job = container_of(work, struct key_job, work);
    (void)pki_pod_key_make(job->type, &job->key, &job->request, &job->why); /* `why` has the code */
}

static void on_made(struct work *work)
{
    struct key_job *job = container_of(work, struct key_job, work);
    if (job->keys != NULL) {
        job->keys->job = NULL;
        start_next(job->keys);
    }
    if (job->order != NULL)
        job->order->done(job->order, buf_slice(&job->key), buf_slice(&job->request), &job->why);

    buf_release(&job->key);
    buf_release(&job->request);
    mem_free(job->type);
    mem_free(job);
}

static void start_next(struct pod_keys *k)
{
    struct pod_key_order *o = LIST_FIRST(&k->waiting, struct pod_key_order, link);
    if (o == NULL || k->job != NULL)
        return;

    list_remove(&o->link);
    k->job = NEW(struct key_job);
    *k->job = (struct key_job){.work = {.run = make, .done = on_made}, .keys = k, .order = o};
    k->job->type = mem_strdup(o->type);
    env_submit(k->env, &k->job->work);
}

void pod_keys_init(struct pod_keys *k, struct env *env)
{
    *k = (struct pod_keys){.env = env};
    list_init(&k->waiting);
}

/* Other keys take a millisecond, so they do not wait behind RSA keys. */
void pod_keys_order(struct pod_keys *k, struct pod_key_order *o)
{
    list_init(&o->link);
    if (slice_has_prefix(slice_str(o->type), SLICE("RSA")))
        list_push_back(&k->waiting, &o->link);
    else
        list_push_front(&k->waiting, &o->link);
    start_next(k);
}

void pod_keys_cancel(struct pod_keys *k, struct pod_key_order *o)
{
    list_remove(&o->link);
    if (k->job != NULL && k->job->order == o)
        k->job->order = NULL;
}

void pod_keys_release(struct pod_keys *k)
{
    if (k->job != NULL)
        k->job->keys = NULL;
    k->job = NULL;
}
