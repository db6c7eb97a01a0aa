/* Takes Ingresses, Gateways and HTTPRoutes through the ingress controller's model to HAProxy's files. */
#include "common/base.h"

#include "tests/samples/samples.h"

#include "netproxy/ingress/haproxy/config.h"
#include "netproxy/ingress/haproxy/last_good.h"
#include "netproxy/ingress/tables/sites.h"

/* Samples are in one namespace. */
static bool names(struct slice key, struct slice name)
{
    (void)slice_cut(&key, '/');
    return slice_equal(key, name);
}

static const struct json *find_service(void *cluster, struct slice key)
{
    for (struct json_iterator i = json_iterate(json_get(cluster, "services")); json_next(&i);)
        if (names(key, json_string_at(i.value, "metadata.name")))
            return i.value;
    return NULL;
}

static const struct json *next_slice(void *cluster, struct slice key, size_t *at)
{
    const struct json *slice;
    while ((slice = json_element(json_get(cluster, "endpointslices"), (*at)++)) != NULL)
        if (names(key, json_string(json_get(json_at(slice, "metadata.labels"), "kubernetes.io/service-name"))))
            break;
    return slice;
}

static int accept_certificate(UNUSED void *cluster, UNUSED struct slice key, UNUSED struct err *reterr) { return 0; }

static int no_reference(UNUSED void *cluster, UNUSED enum reference_kind kind, UNUSED struct slice key,
                        UNUSED struct reference *ret, struct err *reterr)
{
    return err_set(reterr, ERR_NOT_FOUND, "not found");
}

static const struct json **array_of(const struct json *list, struct arena *arena, size_t *ret_count)
{
    const struct json **all = arena_alloc(arena, (json_size(list) + 1) * sizeof(struct json *));
    for (struct json_iterator i = json_iterate(list); json_next(&i);)
        all[i.position - 1] = i.value;
    *ret_count = json_size(list);
    return all;
}

/* Each status is compared with the stored one, and with itself as if it had been written. */
static void make_gateways(const struct json *cluster, const struct view *view, struct model *m, struct json_doc *d,
                          struct gateways *ret)
{
    static const char now[] = "2025-11-21T00:00:00Z";
    struct gateway_input in = {.http_port = 80, .https_port = 443, .view = *view};
    for (size_t k = 0; k < GATEWAY_KINDS; k++)
        in.of[k].all = array_of(json_get(cluster, gateway_names[k].resource), &m->arena, &in.of[k].count);
    gateways_make(&in, m, ret);
    for (struct gateway_status *s = ret->statuses; s < ret->statuses + ret->status_count; s++) {
        struct json *again = json_copy(d, s->status);
        (void)gateway_status_differs(d, s->status, json_get(s->object, "status"), now);
        ASSERT(!gateway_status_differs(d, again, s->status, now));
    }
}

void sample_feed_ingress(const struct json *cluster)
{
    static const struct config_options options = {.directory = "/x",
                                                  .address = "127.0.0.1",
                                                  .http_port = 80,
                                                  .https_port = 443,
                                                  .header_bytes = 32768,
                                                  .proxies = "",
                                                  .proxy_protocol = "",
                                                  .access_log = "",
                                                  .metrics = "",
                                                  .secret = "0123456789abcdef0123456789abcdef0"};
    struct model_input in = {.view = {.service = find_service,
                                      .slice_next = next_slice,
                                      .certificate = accept_certificate,
                                      .reference = no_reference,
                                      .arg = (void *)(uintptr_t)cluster}};
    struct arena arena = {0};
    struct json_doc *d = json_doc_new();
    struct model m;
    struct gateways gateways;
    struct servers servers = {0};
    struct buf out = {0};
    struct map files = {0};
    in.ingresses = array_of(json_get(cluster, "ingresses"), &arena, &in.ingress_count);
    in.classes = array_of(json_get(cluster, "ingressclasses"), &arena, &in.class_count);
    model_make(&in, &m);
    make_gateways(cluster, &in.view, &m, d, &gateways);
    servers_lay(&servers, &m.backends);
    (void)servers_enable(&servers, &m.backends, &out); /* nothing has changed */
    (void)servers_disable(&servers, &m.backends, &out);
    config_main(&m, &gateways, &options, &servers, &out);
    sites_make(&m, &gateways);
    route_map_print(&m.table, &out);
    config_files(&m, &gateways, &files);
    files_release(&files);
    buf_release(&out);
    servers_release(&servers);
    gateways_release(&gateways);
    model_release(&m);
    json_doc_free(d);
    arena_clear(&arena);
}
