/* Chooses an endpoint of a Service. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/proxy/proxy_target.h"
#include "apiserver/proxy/service_target.h"
#include "common/mem.h"

#include <stdio.h>

#define POD_CHECKS_MAX 100 /* endpoints whose pod is looked up for one request */

size_t service_slices(const struct apiserver *a, struct basis *b, struct json_doc *d, struct slice namespace,
                      struct slice name, const struct json ***ret)
{
    struct selection s = {.namespace = namespace};
    struct buf label = {0};
    struct cache_page page = {.count = 0};
    buf_printf(&label, "kubernetes.io/service-name=%.*s", SLICE_ARGS(name));
    if (selector_parse_labels(buf_slice(&label), &s.labels, NULL) == 0) /* otherwise no slice can have this label */
        basis_list(b, api_cache_of(a, &kind_endpoint_slice), &s, &page);
    const size_t count = page.count;
    *ret = mem_alloc((count + 1) * sizeof **ret);
    for (size_t i = 0; i < count; i++)
        (*ret)[i] = cached_parse(page.objects[i], d);
    cache_page_release(&page);
    selection_release(&s);
    buf_release(&label);
    return count;
}

size_t service_choose(struct random *random, const struct json *const *slices, size_t n, struct slice port,
                      struct slice *ret_ip, int *ret_port)
{
    size_t seen = 0;
    for (size_t i = 0; i < n; i++) {
        struct slice ip;
        size_t at = 0;
        int number;
        while (proxy_slice_next(slices[i], port, &at, &ip, &number)) {
            if (random_below(random, ++seen) != 0)
                continue;
            *ret_ip = ip;
            *ret_port = number;
        }
    }
    return seen;
}

struct candidate {
    const struct json *target; /* its targetRef */
    struct slice namespace, ip;
    int port;
};

static bool is_pod_address(struct api_request *r, const struct candidate *c)
{
    static const char *const paths[] = {"status.podIPs", "status.podIP"};
    struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    const struct cached *pod = request_find(r, &kind_pod, c->namespace, json_string_at(c->target, "name"));
    if (pod != NULL)
        (void)json_parse_paths(d, bytes_slice(pod->json), paths, ARRAY_LEN(paths), &tree, NULL); /* it was checked */
    bool found = slice_equal(json_string_at(tree, "status.podIP"), c->ip) ||
                 json_find(json_at(tree, "status.podIPs"), "ip", c->ip) != NULL;
    json_doc_free(d);
    return found;
}

bool service_choose_pod(struct api_request *r, const struct json *const *slices, size_t n, struct slice port,
                        struct slice *ret_ip, int *ret_port)
{
    size_t count = 0, capacity = 1;
    bool found = false;
    for (size_t i = 0; i < n; i++)
        capacity += json_size(json_get(slices[i], "endpoints"));
    struct candidate *all = mem_alloc(capacity * sizeof *all);
    for (size_t i = 0; i < n; i++) {
        struct candidate c = {.namespace = json_string_at(slices[i], "metadata.namespace")};
        for (size_t at = 0; proxy_slice_next(slices[i], port, &at, &c.ip, &c.port);) {
            c.target = json_get(json_element(json_get(slices[i], "endpoints"), at - 1), "targetRef");
            if (slice_equal(json_string_at(c.target, "namespace"), c.namespace))
                all[count++] = c;
        }
    }
    for (size_t checks = 0; !found && count > 0 && checks < POD_CHECKS_MAX; checks++) {
        struct candidate *c = &all[random_below(&r->api->env->random, count)];
        found = is_pod_address(r, c);
        if (found) {
            *ret_ip = c->ip;
            *ret_port = c->port;
        }
        *c = all[--count];
    }
    mem_free(all);
    return found;
}

bool extension_address(const struct apiserver *a, const struct extension *e, char ret_address[POD_TARGET_ADDRESS_MAX],
                       struct verdict *ret)
{
    char number[16];
    struct json_doc *d = json_doc_new();
    struct basis read = {.count = 0};
    const struct json *service =
        cached_parse(api_find(a, &read, &kind_service, slice_str(e->namespace), slice_str(e->service)), d);
    const struct json **slices;
    struct slice port, ip;
    int at;
    size_t n = service_slices(a, &read, d, slice_str(e->namespace), slice_str(e->service), &slices);
    ret->reason = NULL;
    bool found = !basis_has_unknown(&read) && extension_check_endpoints(e, service, slices, n, &port, ret);
    basis_release(&read);
    if (found) {
        (void)service_choose(&a->env->random, slices, n, port, &ip, &at); /* there is at least one */
        found = proxy_is_address(ip);
        if (!found)
            verdict_set(ret, "FailedDiscoveryCheck", "address not allowed: %.*s", SLICE_ARGS(ip));
    }
    if (found) {
        (void)snprintf(number, sizeof number, "%d", at); /* fits */
        pod_target_join(ip, slice_str(number), ret_address);
    }
    json_doc_free(d);
    mem_free(slices);
    return found;
}
