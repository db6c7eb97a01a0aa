/* Shared resource usage of pods; see pod_requests.h. */
#include "common/base.h"

#include "common/buf.h"
#include "common/mem.h"
#include "scheduler/state/pod_requests.h"

/* Serializes the values without struct padding, as a key. */
static struct slice contents(struct buf *ret, const struct pod_requests *l, const struct need *requests)
{
    buf_append(ret, l->felt, sizeof l->felt);
    buf_append(ret, &l->request_count, sizeof l->request_count);
    for (size_t i = 0; i < l->request_count; i++) {
        buf_append(ret, &requests[i].kind, sizeof requests[i].kind);
        buf_append(ret, &requests[i].value, sizeof requests[i].value);
    }
    for (size_t i = 0; i < l->port_count; i++) {
        buf_append(ret, &l->ports[i].port, sizeof l->ports[i].port);
        buf_append(ret, l->ports[i].protocol, strlen(l->ports[i].protocol) + 1);
        buf_append(ret, l->ports[i].ip, strlen(l->ports[i].ip) + 1);
    }
    return buf_slice(ret);
}

const struct pod_requests *pod_requests_ref(struct pod_requests_pool *l, const struct needs *requests,
                                            const int64_t felt[2], const struct host_port *ports, size_t port_count)
{
    SCOPED(buf_release) struct buf text = {0};
    const struct pod_requests wanted = {.felt = {felt[0], felt[1]},
                                        .ports = (struct host_port *)(uintptr_t)ports,
                                        .port_count = port_count,
                                        .request_count = requests->count};
    struct slice key = contents(&text, &wanted, requests->all);
    struct pod_requests *load = map_get(&l->all, key);
    if (load == NULL) {
        load = mem_alloc(sizeof *load + requests->count * sizeof load->requests[0]);
        *load = wanted;
        load->ports = port_count == 0 ? NULL : mem_dup(ports, port_count * sizeof ports[0]);
        memcpy(load->requests, requests->all, requests->count * sizeof load->requests[0]);
        (void)map_put(&l->all, key, load); /* it was not there */
    }
    load->users++;
    return load;
}

static void load_free(struct pod_requests *load)
{
    mem_free(load->ports);
    mem_free(load);
}

void pod_requests_unref(struct pod_requests_pool *l, const struct pod_requests *load)
{
    struct pod_requests *own = (struct pod_requests *)(uintptr_t)load;
    struct buf text = {0};
    ASSERT(own->users > 0);
    if (--own->users > 0)
        return;
    (void)map_remove(&l->all, contents(&text, own, own->requests));
    load_free(own);
    buf_release(&text);
}

void pod_requests_pool_release(struct pod_requests_pool *l) { MAP_RELEASE_WITH(&l->all, load_free); }
