/* Converts the backend of an Ingress's rule to a target of the router. */
#include "common/base.h"

#include "common/crypto/tls.h"
#include "netproxy/ingress/model/model_parts.h"

static struct json *numbered_port(struct json_doc *d, int64_t number)
{
    struct json *port = json_new_object(d);
    json_set_int(d, port, "number", number);
    return port;
}

/* --- Services by their DNS names --- */

/* A view in which a Service and its EndpointSlices have only these ports. */
struct with_ports {
    const struct view *view;
    struct json_doc *doc;
    struct json *ports;
};

static const struct json *service_with_ports(void *arg, struct slice key)
{
    const struct with_ports *p = arg;
    struct json *service = json_copy(p->doc, p->view->service(p->view->arg, key));
    json_set(p->doc, json_get(service, "spec"), "ports", json_alias(p->doc, p->ports));
    return service;
}

static const struct json *slice_with_ports(void *arg, struct slice key, size_t *at)
{
    const struct with_ports *p = arg;
    struct json *slice = json_share(p->doc, p->view->slice_next(p->view->arg, key, at));
    if (slice != NULL)
        json_set(p->doc, slice, "ports", json_alias(p->doc, p->ports));
    return slice;
}

/* The name of a headless Service stands for its pods' addresses, so any port of theirs can follow it. */
static const struct service_port *pods_port(struct work *w, struct slice namespace, struct slice name, int64_t port)
{
    SCOPED_TEXT char *key = mem_printf("%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(name));
    const struct json *service = w->in->view.service(w->in->view.arg, slice_str(key));
    if (!slice_is(json_string_at(service, "spec.clusterIP"), "None") || port < 1 || port > UINT16_MAX)
        return NULL;

    struct with_ports p = {&w->in->view, w->out->doc, json_new_array(w->out->doc)};
    const struct view view = {service_with_ports, slice_with_ports, .arg = &p};
    const char *why;
    json_append(p.ports, json_new_object(p.doc));
    json_set_int(p.doc, json_element(p.ports, 0), "port", port);
    return backends_find(&w->out->backends, &view, namespace, name, numbered_port(p.doc, port), &why);
}

const struct service_port *nginx_cluster_port(struct work *w, struct slice host, int64_t port)
{
    const struct slice service = slice_cut(&host, '.'), namespace = slice_cut(&host, '.');
    const char *why;
    if (!slice_is(slice_cut(&host, '.'), "svc"))
        return NULL;

    const struct service_port *listed =
        backends_find(&w->out->backends, &w->in->view, namespace, service, numbered_port(w->out->doc, port), &why);
    return listed != NULL ? listed : pods_port(w, namespace, service, port);
}

static const struct json *service_of(struct work *w, const struct json *ingress, struct slice name)
{
    return w->in->view.service(
        w->in->view.arg,
        slice_str(arena_printf(&w->out->arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(ingress, "metadata.namespace")),
                               SLICE_ARGS(name))));
}

/* --- ExternalName --- */

/* Its port need not be listed. */
static int64_t external_port(const struct json *service, const struct json *wanted)
{
    const struct slice name = json_string_at(wanted, "name");
    const int64_t number = json_int_at(wanted, "number", 0);
    for (struct json_iterator i = json_iterate(json_at(service, "spec.ports")); json_next(&i);)
        if (name.size > 0 ? slice_equal(json_string_at(i.value, "name"), name)
                          : json_int_at(i.value, "port", 0) == number)
            return json_int_at(i.value, "targetPort", json_int_at(i.value, "port", 0));
    return number;
}

/* The shared backends for other hosts take only a timeout. NULL: the rule needs a setting that protects the pods' traffic. */
static struct json *outside_target(struct work *w, const struct backend_variant *v, struct slice host, int64_t port)
{
    struct json_doc *d = w->out->doc;
    struct json *target = json_new_object(d);
    if (v->ca_file != NULL || v->certificate_file != NULL || v->protocol > BACKEND_HTTPS || port < 1 ||
        port > UINT16_MAX)
        return NULL;
    w->out->reaches_outside = true;
    json_set_str(d, target, "backend", v->protocol == BACKEND_HTTPS ? "outside-tls" : "outside");
    json_set_string(d, target, "host", host);
    json_set_int(d, target, "port", port);
    rule_number(d, target, "timeout_ms", v->response_ms);
    return target;
}

/* --- pods --- */

static void add_cookie(struct work *w, const struct annotated *a, const struct service_port *port, struct slice path,
                       struct json *target)
{
    struct json_doc *d = w->out->doc;
    struct json *cookie = json_ensure_object(d, target, "cookie");
    const struct slice name = annotation(a, "session-cookie-name"), own_path = annotation(a, "session-cookie-path");
    const char *const options[][2] = {{"session-cookie-max-age", "Max-Age"}, {"session-cookie-domain", "Domain"}};
    SCOPED(buf_release) struct buf text = {0};
    char tag[TLS_SHA256_TEXT];
    for (size_t i = 0; i < ARRAY_LEN(options); i++)
        if (annotation(a, options[i][0]).size > 0)
            buf_printf(&text, "; %s=%s", options[i][1], annotation(a, options[i][0]).data);
    path = own_path.size > 0 ? own_path : path;
    const bool is_plain = path.size > 0 && nginx_is_text(path) && strcspn(path.data, ";\\") >= path.size;
    buf_printf(&text, "; Path=%.*s", SLICE_ARGS(is_plain ? path : SLICE("/")));
    buf_append_str(&text, annotation_is_on(a, "session-cookie-secure", false) ? "; Secure; HttpOnly" : "; HttpOnly");
    if (annotation(a, "session-cookie-samesite").size > 0)
        buf_printf(&text, "; SameSite=%s", annotation(a, "session-cookie-samesite").data);
    tls_sha256_text(slice_str(port->name), tag);
    json_set_string(d, cookie, "name", name.size > 0 ? name : SLICE("INGRESSCOOKIE"));
    json_set_string(d, cookie, "tag", slice_of(tag, 16));
    json_set_string(d, cookie, "attributes", buf_slice(&text));
    rule_flag(d, cookie, "is_secure_with_tls", annotation(a, "session-cookie-secure").size == 0);
    rule_number(d, cookie, "expires_s", nginx_number(annotation(a, "session-cookie-expires")));
}

static struct json *pod_target(struct work *w, const struct annotated *a, const struct service_port *port,
                               struct slice path, const char **ret_why)
{
    struct json_doc *d = w->out->doc;
    struct backend_variant v = a->variant;
    struct json *target = json_new_object(d);
    const char *backend = backends_use(&w->out->backends, port, &v, a->ingress, ret_why);
    if (backend == NULL)
        return NULL;
    backends_set_target(&w->out->backends, backend, d, target);
    if (v.has_cookie)
        add_cookie(w, a, port, path, target);
    if (v.is_hashed)
        rule_text(d, target, "hash", annotation(a, "upstream-hash-by"));
    if (annotation(a, "backend-protocol").size != strlen("auto_http"))
        return target;
    v.protocol = BACKEND_HTTPS;
    if ((backend = backends_use(&w->out->backends, port, &v, a->ingress, ret_why)) == NULL)
        return NULL;
    json_set_str(d, target, "tls_backend", backend);
    return target;
}

/* The Service of the annotation default-backend gets the requests at its first port. NULL: it has no pods either. */
static struct json *spare_target(struct work *w, const struct annotated *a)
{
    struct json_doc *d = w->out->doc;
    const struct slice name = annotation(a, "default-backend");
    const struct json *first =
        name.size == 0 ? NULL : json_element(json_at(service_of(w, a->ingress, name), "spec.ports"), 0);
    const char *why = NULL;
    const struct service_port *port =
        first == NULL ? NULL
                      : backends_find(&w->out->backends, &w->in->view, json_string_at(a->ingress, "metadata.namespace"),
                                      name, numbered_port(d, json_int_at(first, "port", 0)), &why);
    if (port == NULL || port->server_count == 0)
        return NULL;
    struct json *target = json_new_object(d), *step = rule_step(d, target, "steps", "request_headers");
    backends_set_target(&w->out->backends, backends_use(&w->out->backends, port, NULL, a->ingress, &why), d, target);
    rule_flag(d, step, "expands", true);
    rule_header(d, step, "set", SLICE("x-code"), SLICE("503"));
    rule_header(d, step, "set", SLICE("x-format"), SLICE("$http_accept"));
    rule_header(d, step, "set", SLICE("x-namespace"), json_string_at(a->ingress, "metadata.namespace"));
    rule_header(d, step, "set", SLICE("x-ingress-name"), json_string_at(a->ingress, "metadata.name"));
    return target;
}

struct json *nginx_target(struct work *w, const struct annotated *a, const struct annotated *like,
                          const struct json *backend, struct slice path)
{
    const struct slice name = json_string_at(backend, "service.name");
    const struct json *wanted = json_at(backend, "service.port");
    const char *why = "resource backends are not supported: use a Service";
    const struct service_port *port = NULL;
    struct json *target = NULL;
    if (json_get(backend, "service") != NULL)
        port = backends_find(&w->out->backends, &w->in->view, json_string_at(a->ingress, "metadata.namespace"), name,
                             wanted, &why);
    const struct json *external = port == NULL && a->is_nginx && name.size > 0 ? service_of(w, a->ingress, name) : NULL;
    struct slice host = json_string_at(external, "spec.externalName");
    host.size -= slice_has_suffix(host, SLICE("."));
    if (slice_is(json_string_at(external, "spec.type"), "ExternalName") && host.size > 0) {
        const int64_t number = external_port(external, wanted);
        port = nginx_cluster_port(w, host, number);
        target = port != NULL ? NULL : outside_target(w, &like->variant, host, number);
        why = port != NULL || target != NULL
                  ? NULL
                  : "an ExternalName needs a port, and HTTP or HTTPS without proxy-ssl-secret";
    }
    if (target == NULL && (port == NULL || port->server_count == 0))
        target = spare_target(w, like);
    if (target == NULL && port != NULL)
        target = pod_target(w, like, port, path, &why);
    if (why != NULL)
        model_problem(w->out, a->ingress, port == NULL || target == NULL ? "NoBackend" : "NotSupported", why);
    if (target != NULL)
        return target;
    target = json_new_object(w->out->doc);
    json_set_str(w->out->doc, target, "backend", "unavailable");
    return target;
}
