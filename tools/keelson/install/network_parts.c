/* Publishes the settings of the network's parts; see network_parts.h. */
#include "common/base.h"
#include "tools/keelson/install/network_parts.h"

#include "common/kube/network_parts.h"
#include "tools/keelson/install/cluster_settings.h"
#include "tools/keelson/install/ingress_objects.h"
#include "tools/keelson/install/wait.h"

#define MAPS "/api/v1/namespaces/kube-system/configmaps"
#define SERVICES "/api/v1/namespaces/kube-system/services"
#define NGINX_KEY "ingress.nginx" /* only its own writer reads it */
#define ATTEMPTS_MAX 5            /* while other masters write the ConfigMap too */

/* --- the Service kube-dns --- */

/* Helm and `kubectl create` refuse a Service that exists. One with a selector already belongs to the other DNS. */
static int hand_over(struct api *a, struct json_doc *d, struct err *reterr)
{
    struct json *service, *response;
    int status = 409;
    for (int i = 0; status == 409 && i < ATTEMPTS_MAX; i++) {
        status = api_request(a, "GET", SERVICES "/kube-dns", NULL, d, &service, reterr);
        if (status == 200 && json_size(json_at(service, "spec.selector")) == 0)
            status =
                api_delete(a, SERVICES "/kube-dns", (struct api_deletion){.judged = service}, d, &response, reterr);
    }
    return status == 404 ? 0 : api_result(status, reterr);
}

/* The built-in DNS also works if another Service has its address, which the API refuses with 422. */
static int keep(struct api *a, const struct cluster *c, bool takes_back, struct json_doc *d, struct err *reterr)
{
    SCOPED(buf_release) struct buf text = {0};
    struct json *service, *response;
    dns_service_print(c, &text);
    int status = json_parse(d, buf_slice(&text), &service, reterr);
    if (status == 0)
        status = api_create(a, SERVICES, service, d, &response, reterr);
    if (status == 409 && takes_back) {
        json_set(d, json_get(service, "spec"), "selector", json_new_null(d));
        status = api_request(a, "PATCH", SERVICES "/kube-dns", service, d, &response, reterr);
    }
    return status == 409 || status == 422 ? 0 : api_result(status, reterr);
}

/* --- the ConfigMap --- */

/* The generation makes every change of the settings a write, so that a master with older ones gets a conflict. */
static struct json *data_of(const struct cluster *c, struct json_doc *d)
{
    struct json *data = json_new_object(d);
    char room[DECIMAL_TEXT_SIZE];
    json_set_str(d, data, NETWORK_PARTS_NO_DNS, c->disable_dns ? "true" : "false");
    json_set_str(d, data, NETWORK_PARTS_NO_SERVICE_PROXY, c->disable_service_proxy ? "true" : "false");
    json_set_str(d, data, NETWORK_PARTS_NO_NETWORK_POLICY, c->disable_network_policy ? "true" : "false");
    json_set_str(d, data, NETWORK_PARTS_NODE_BALANCER, c->node_load_balancer ? "true" : "false");
    json_set_str(d, data, NETWORK_PARTS_COVER_NODE, c->policies_spare_node ? "false" : "true");
    if (c->ingress_nginx)
        json_set_str(d, data, NGINX_KEY, "true");
    json_set_string(d, data, "generation", decimal_text(c->host.generation, room));
    return data;
}

/* `stored` may be NULL. Returns 1 if another master has written it since. */
static int write_map(struct api *a, const struct cluster *c, struct json *stored, struct json_doc *d,
                     struct err *reterr)
{
    struct json *map = stored != NULL ? stored : json_new_object(d), *data = data_of(c, d), *response;
    if (json_equal(data, json_get(map, "data")))
        return 0;
    json_set_str(d, json_ensure_object(d, map, "metadata"), "name", NETWORK_PARTS_NAME);
    json_set(d, map, "data", data);
    const int status = stored != NULL ? api_request(a, "PUT", MAPS "/" NETWORK_PARTS_NAME, map, d, &response, reterr)
                                      : api_request(a, "POST", MAPS, map, d, &response, reterr);
    return status == 409 ? 1 : api_result(status, reterr);
}

/* The ConfigMap is read before the settings, and written last: a run that is interrupted is repeated whole. */
static int attempt(struct api *a, struct cluster *c, struct json_doc *d, struct err *reterr)
{
    struct cluster_settings published;
    struct json *stored;
    const int status = api_request(a, "GET", MAPS "/" NETWORK_PARTS_NAME, NULL, d, &stored, reterr);
    int rv = status == 404 ? 0 : api_result(status, reterr);
    if (rv == 0)
        rv = cluster_settings_fetch(a, c, d, &published, reterr);
    if (rv == ERR_CORRUPT) /* the current settings are unknown, and the task "settings" reports that */
        return 0;
    if (rv == 0)
        rv = cluster_settings_take_newer(&published, c, reterr);
    if (rv != 0)
        return rv;
    const bool was_disabled = slice_is(json_string(json_get(json_get(stored, "data"), NETWORK_PARTS_NO_DNS)), "true");
    if (!c->disable_dns)
        rv = keep(a, c, was_disabled, d, reterr);
    else if (!was_disabled)
        rv = hand_over(a, d, reterr);
    if (rv == 0)
        rv = ingress_objects_publish(a, c, json_get(json_get(stored, "data"), NGINX_KEY) != NULL, reterr);
    return rv == 0 ? write_map(a, c, status == 200 ? stored : NULL, d, reterr) : rv;
}

int network_parts_publish(struct api *a, const struct cluster *c, struct err *reterr)
{
    struct cluster newest = *c;
    SCOPED_DOC struct json_doc *d = json_doc_new();
    int rv = 1;
    for (int i = 0; rv == 1 && i < ATTEMPTS_MAX; i++)
        rv = attempt(a, &newest, d, reterr);
    return rv == 1 ? reterr->code : rv;
}

/* --- netproxy's health --- */

static int probe_port(const char *host, unsigned port, unsigned timeout_ms, struct err *why)
{
    return api_probe(api_open_plain(host, port, timeout_ms), "/readyz", NULL, why);
}

/* kube-proxy has no /readyz, and its response must not count as netproxy's. */
int netproxy_probe(const char *host, unsigned timeout_ms, struct err *why)
{
    const int status = probe_port(host, NETPROXY_HEALTH_PORT, timeout_ms, why);
    return status == ERR_CONNECT || status == 404 ? probe_port(host, NETPROXY_SPARE_HEALTH_PORT, timeout_ms, why)
                                                  : status;
}
