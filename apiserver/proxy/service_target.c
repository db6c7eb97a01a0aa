/* Chooses an endpoint of a Service. */
#include "common/base.h"

#include "apiserver/fields/lookup.h"
#include "apiserver/proxy/pod_routes.h"
#include "apiserver/proxy/proxy_target.h"
#include "apiserver/proxy/service_target.h"
#include "common/mem.h"

#include <stdio.h>

#define POD_CHECKS_MAX 100 /* endpoints whose pod is looked up for one request */

size_t service_slices(const struct apiserver *a, struct basis *b, struct json_doc *d, struct slice namespace,
                      struct slice name, const struct json ***ret)
{
    struct selection s = {.namespace = namespace};
    SCOPED(buf_release) struct buf label = {0};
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
    return count;
}

void pod_endpoint_address(const struct apiserver *a, const struct pod_endpoint *e, char ret[POD_TARGET_ADDRESS_MAX])
{
    char port[DECIMAL_TEXT_SIZE];
    pod_target_join(e->ip, decimal_text(e->port, port), ret);
    pod_routes_note(a, ret, e->node);
}

/* As proxy_slice_next. Returns the endpoint's object, or NULL after the last one. */
static const struct json *next_endpoint(const struct json *slice, struct slice port, size_t *at,
                                        struct pod_endpoint *ret)
{
    if (!proxy_slice_next(slice, port, at, &ret->ip, &ret->port))
        return NULL;
    const struct json *endpoint = json_element(json_get(slice, "endpoints"), *at - 1);
    ret->node = json_string_at(endpoint, "nodeName");
    return endpoint;
}

size_t service_choose(struct random *random, const struct json *const *slices, size_t n, struct slice port,
                      struct pod_endpoint *ret)
{
    size_t seen = 0;
    for (size_t i = 0; i < n; i++) {
        struct pod_endpoint one;
        for (size_t at = 0; next_endpoint(slices[i], port, &at, &one) != NULL;)
            if (random_below(random, ++seen) == 0)
                *ret = one;
    }
    return seen;
}

struct candidate {
    const struct json *target; /* its targetRef */
    struct slice namespace;
    struct pod_endpoint endpoint;
};

static bool is_pod_address(struct api_request *r, const struct candidate *c)
{
    static const char *const paths[] = {"status.podIPs", "status.podIP"};
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct json *tree = NULL;
    const struct cached *pod = request_find(r, &kind_pod, c->namespace, json_string_at(c->target, "name"));
    if (pod != NULL)
        (void)json_parse_paths(d, bytes_slice(pod->json), paths, ARRAY_LEN(paths), &tree, NULL); /* it was checked */
    return slice_equal(json_string_at(tree, "status.podIP"), c->endpoint.ip) ||
           json_find(json_at(tree, "status.podIPs"), "ip", c->endpoint.ip) != NULL;
}

bool service_choose_pod(struct api_request *r, const struct json *const *slices, size_t n, struct slice port,
                        struct pod_endpoint *ret)
{
    size_t count = 0, capacity = 1;
    bool found = false;
    for (size_t i = 0; i < n; i++)
        capacity += json_size(json_get(slices[i], "endpoints"));
    struct candidate *all = mem_alloc(capacity * sizeof *all);
    for (size_t i = 0; i < n; i++) {
        struct candidate c = {.namespace = json_string_at(slices[i], "metadata.namespace")};
        const struct json *endpoint;
        for (size_t at = 0; (endpoint = next_endpoint(slices[i], port, &at, &c.endpoint)) != NULL;) {
            c.target = json_get(endpoint, "targetRef");
            if (slice_equal(json_string_at(c.target, "namespace"), c.namespace))
                all[count++] = c;
        }
    }
    for (size_t checks = 0; !found && count > 0 && checks < POD_CHECKS_MAX; checks++) {
        struct candidate *c = &all[random_below(&r->api->env->random, count)];
        found = is_pod_address(r, c);
        if (found)
            *ret = c->endpoint;
        *c = all[--count];
    }
    mem_free(all);
    return found;
}

bool service_external_name(const struct json *service, int port, char ret[NET_NAMED_ADDRESS_MAX])
{
    const struct slice name = json_string_at(service, "spec.externalName");
    if (!slice_is(json_string_at(service, "spec.type"), "ExternalName"))
        return false;

    (void)snprintf(ret, NET_NAMED_ADDRESS_MAX, "%.*s:%d", (int)MIN(name.size, (size_t)254), name.data, port); /* fits */
    return true;
}

bool extension_address(const struct apiserver *a, const struct extension *e, struct dial_target *ret_target,
                       struct verdict *ret)
{
    SCOPED_DOC struct json_doc *d = json_doc_new();
    struct basis read = {.count = 0};
    const struct json *service =
        cached_parse(api_find(a, &read, &kind_service, slice_str(e->namespace), slice_str(e->service)), d);
    if (service_external_name(service, e->port, ret_target->address)) {
        ret_target->allows = proxy_is_address; /* a name must not lead where an endpoint may not */
        basis_release(&read);
        return true;
    }

    const struct json **slices;
    struct slice port;
    struct pod_endpoint chosen = {0};
    ret_target->allows = NULL;
    size_t n = service_slices(a, &read, d, slice_str(e->namespace), slice_str(e->service), &slices);
    ret->reason = NULL;
    bool found = !basis_has_unknown(&read) && extension_check_endpoints(e, service, slices, n, &port, ret);
    basis_release(&read);
    if (found) {
        (void)service_choose(&a->env->random, slices, n, port, &chosen); /* there is at least one */
        found = proxy_is_address(chosen.ip);
        if (!found)
            verdict_set(ret, "FailedDiscoveryCheck", "address not allowed: %.*s", SLICE_ARGS(chosen.ip));
    }
    if (found)
        pod_endpoint_address(a, &chosen, ret_target->address);
    mem_free(slices);
    return found;
}
