/* A StatefulSet behind a Service, which jepsen/run creates from statefulset.yaml. Clients add elements through the
 * node ports, and whichever pod responds stores them on its volume. Process 0 deletes the first pod now and then, so
 * that it is replaced during faults too; the second is left to the eviction of a node that is cut off. At the end,
 * every pod is read through every node. check_statefulset.c describes the operations. */
#include "common/base.h"

#include "jepsen/load/load.h"

#include "common/env/http_client.h"

#define REPLICAS 2
#define DELETE_FIRST_MS 5000
#define DELETE_EVERY_MS 15000
#define RECOVERY_MS 120000 /* for all final reads */
#define READ_AGAIN_MS 200
#define READ_MS 5000

struct service {
    struct slice nodes[KUBE_ENDPOINTS_MAX]; /* URLs */
    size_t node_count;
    int64_t added, next_delete_ms, recovered_by_ms;
};

struct client {
    struct process *process;
    struct http_call call;
    struct kube_call deletion;
    char url[160];
    bool calling;
    int64_t ordinal; /* for a final read */
};

static struct service *shared(struct process *p) { return p->load->shared; }

static void open(struct load *l)
{
    struct service *s = NEW(struct service);
    struct slice rest = slice_str(l->options.service);
    do
        s->nodes[s->node_count++] = slice_cut(&rest, ',');
    while (rest.size > 0 && s->node_count < ARRAY_LEN(s->nodes));
    s->next_delete_ms = DELETE_FIRST_MS;
    l->shared = s;
    for (int64_t i = 0; i < l->options.concurrency; i++) {
        struct client *c = NEW(struct client);
        c->process = &l->processes[i];
        l->processes[i].own = c;
    }
}

static void call_release(struct client *c)
{
    c->calling = false;
    buf_release(&c->call.response);
    buf_release(&c->call.content_type);
}

static void abandoned(struct http_call *call, int status, const struct err *why)
{
    (void)status;
    (void)why;
    call_release(call->data);
    mem_free(call->data);
}

static void close(struct load *l)
{
    for (int64_t i = 0; i < l->options.concurrency; i++) {
        struct client *c = l->processes[i].own;
        c->call.done = abandoned;
        if (c->calling)
            http_call_cancel(&l->env->http, &c->call);
        else
            mem_free(c);
    }
    mem_free(l->shared);
}

static void request(struct client *c, const char *method, unsigned timeout_ms,
                    void (*done)(struct http_call *call, int status, const struct err *why))
{
    c->calling = true;
    c->call = (struct http_call){.method = method, .url = c->url, .timeout_ms = timeout_ms, .done = done, .data = c};
    http_call_start(&c->process->load->env->http, &c->call);
}

/* Returns the response if it is a vector of `count` items that begins with two numbers, and otherwise nil. */
static struct edn response_of(struct client *c, int status, uint32_t count)
{
    struct arena *arena = &c->process->arena;
    struct edn value = {0};
    if (status == 0 && c->call.http_status == 200) {
        struct slice text = arena_slice(arena, buf_slice(&c->call.response));
        if (edn_read(&text, arena, &value, NULL, NULL) != 1 || value.kind != EDN_VECTOR || value.count != count ||
            value.items[0].kind != EDN_INT || value.items[1].kind != EDN_INT)
            value = (struct edn){0};
    }
    call_release(c);
    return value;
}

static void added(struct http_call *call, int status, const struct err *why)
{
    struct client *c = call->data;
    struct process *p = c->process;
    const struct edn pod = response_of(c, status, 2);
    if (pod.kind != EDN_NIL)
        load_complete(p, OPERATION_OK, pod, NULL);
    else
        load_complete(p, status == ERR_CONNECT ? OPERATION_FAIL : OPERATION_INFO, p->operation.value,
                      status != 0 ? why->message : "the pod's response is not an acknowledgement");
}

static void deleted(struct kube_call *call, int status, struct slice body, const struct err *why)
{
    struct process *p = call->data;
    (void)body;
    if (status == ERR_NOT_FOUND)
        load_conflict(p, "the pod has not been replaced yet");
    else
        load_complete(p, status == 0 ? OPERATION_OK : OPERATION_INFO, p->operation.value,
                      status == 0 ? NULL : why->message);
}

static void begin_delete(struct process *p)
{
    struct client *c = p->own;
    shared(p)->next_delete_ms = load_now_ms(p->load) + DELETE_EVERY_MS;
    c->deletion = (struct kube_call){.done = deleted, .data = p, .timeout_ms = load_timeout_ms(p), .gives_up = true};
    load_invoke(p, "delete-pod", edn_int(0));
    kube_delete(p->kube, &c->deletion,
                load_key(p, "/api/v1/namespaces/%s/pods/volume-0", p->load->options.namespace).data, SLICE("{}"));
}

static bool begin(struct process *p)
{
    struct service *s = shared(p);
    struct client *c = p->own;
    if (p->slot == 0 && load_now_ms(p->load) >= s->next_delete_ms) {
        begin_delete(p);
        return true;
    }
    const struct slice node = s->nodes[p->slot % s->node_count];
    (void)snprintf(c->url, sizeof c->url, "%.*s/cgi-bin/volume?%lld", SLICE_ARGS(node), (long long)++s->added);
    load_invoke(p, "add", edn_int(s->added));
    request(c, "POST", load_timeout_ms(p), added);
    return true;
}

static void volume_read(struct http_call *call, int status, const struct err *why);

static void read_again(struct timer *t)
{
    request(container_of(t, struct process, wait)->own, "GET", READ_MS, volume_read);
}

/* The Service picks the pod, so the read is repeated until the wanted one responds. */
static void volume_read(struct http_call *call, int status, const struct err *why)
{
    struct client *c = call->data;
    struct process *p = c->process;
    const struct edn volume = response_of(c, status, 4);
    (void)why; /* only the lasting absence of a response matters */
    if (volume.kind != EDN_NIL && volume.items[0].number == c->ordinal) {
        load_complete(p, OPERATION_OK, volume, NULL);
    } else if (load_now_ms(p->load) >= shared(p)->recovered_by_ms) {
        load_complete(p, OPERATION_OK, (struct edn){0}, NULL);
    } else {
        timer_init(&p->wait, read_again);
        loop_timer_start(&p->load->env->loop, &p->wait, READ_AGAIN_MS);
    }
}

static bool final(struct process *p, size_t index)
{
    struct service *s = shared(p);
    struct client *c = p->own;
    if (index >= s->node_count * REPLICAS)
        return false;
    if (s->recovered_by_ms == 0)
        s->recovered_by_ms = load_now_ms(p->load) + RECOVERY_MS;
    const struct slice node = s->nodes[index / REPLICAS];
    c->ordinal = (int64_t)(index % REPLICAS);
    (void)snprintf(c->url, sizeof c->url, "%.*s/cgi-bin/volume", SLICE_ARGS(node));
    load_invoke(p, "settle", load_pair(p, edn_int(c->ordinal), edn_string(node)));
    request(c, "GET", READ_MS, volume_read);
    return true;
}

const struct workload workload_statefulset = {
    .name = "statefulset",
    .help = "writes to the volumes of a StatefulSet, through a Service",
    .kube = true,
    .confined = true,
    .open = open,
    .close = close,
    .begin = begin,
    .final = final,
};
