/* Converts GatewayClasses and Gateways to listeners, certificates and statuses; see gateway_parts.h. */
#include "common/base.h"

#include "common/kube/object.h"
#include "netproxy/ingress/gateway_parts.h"

#define GROUP "gateway.networking.k8s.io"
#define LISTENERS_MAX 64 /* as in the Gateway API; each has a bit in `narrower` */
#define SELECTOR_TERMS_MAX 64
#define CERTIFICATE_BYTES 4096 /* charged for each use of a Secret */

/* --- statuses --- */

void gateway_condition(struct gateway_work *w, struct json *status, const struct json *object, const char *type,
                       bool holds, const char *reason, const char *message)
{
    struct json *list = json_get(status, "conditions"), *one = json_new_object(w->d);
    if (list == NULL) {
        list = json_new_array(w->d);
        json_set(w->d, status, "conditions", list);
    }
    json_set_str(w->d, one, "type", type);
    json_set_str(w->d, one, "status", holds ? "True" : "False");
    json_set_str(w->d, one, "reason", reason);
    json_set_str(w->d, one, "message", message);
    json_set_int(w->d, one, "observedGeneration", json_int_at(object, "metadata.generation", 0));
    json_append(list, one);
}

struct json *gateway_status_for(struct gateway_work *w, const char *resource, const struct json *object)
{
    struct gateways *g = w->out;
    g->statuses = model_grown(g->statuses, g->status_count, sizeof *g->statuses);
    g->statuses[g->status_count] = (struct gateway_status){resource, object, json_new_object(w->d)};
    return g->statuses[g->status_count++].status;
}

/* --- Gateways --- */

static bool is_our_class(const struct json *class)
{
    return slice_is(json_string_at(class, "spec.controllerName"), INGRESS_CONTROLLER);
}

static bool is_our_gateway(const struct gateway_work *w, const struct json *gateway)
{
    for (size_t i = 0; i < w->in->class_count; i++)
        if (is_our_class(w->in->classes[i]) && slice_equal(json_string_at(w->in->classes[i], "metadata.name"),
                                                           json_string_at(gateway, "spec.gatewayClassName")))
            return true;
    return false;
}

struct slice gateway_namespace_of(const struct json *reference, const struct json *object)
{
    const struct slice own = json_string_at(reference, "namespace");
    return own.size > 0 ? own : json_string_at(object, "metadata.namespace");
}

const char *gateway_charge(struct gateway_work *w, const struct json *object, size_t bytes)
{
    const struct slice namespace = json_string_at(object, "metadata.namespace");
    struct fair_claim *share = map_get(&w->shares, namespace);
    if (share == NULL) {
        share = arena_alloc(&w->model->arena, sizeof *share);
        fair_join(&w->bytes, namespace, FAIR_HALF, share);
        map_put(&w->shares, namespace, share);
    }
    return fair_grow(share, bytes) ? NULL
                                   : "the Gateways and HTTPRoutes of this namespace exceed its share of the "
                                     "configuration: remove or simplify some";
}

bool gateway_host_includes(struct slice pattern, struct slice host)
{
    if (pattern.size == 0 || slice_equal(pattern, host))
        return true;
    return slice_has_prefix(pattern, SLICE("*.")) && host.size >= pattern.size &&
           slice_has_suffix(host, slice_from(pattern, 1));
}

/* Without a hostname, a certificate serves the names that it contains. */
static const char *use_certificate(struct gateway_work *w, const struct listener *l, const char *secret)
{
    struct model *m = w->model;
    struct slice names = l->hostname.size > 0 || w->in->certificates == NULL
                             ? l->hostname
                             : certificates_names(w->in->certificates, slice_str(secret));
    const size_t list_bytes = (names.size / 2 + 1) * sizeof(char *);
    const char *excess = gateway_charge(w, l->gateway, CERTIFICATE_BYTES + names.size + list_bytes);
    if (excess != NULL)
        return excess;
    struct certificate_use use = {.secret = secret, .hosts = arena_alloc(&m->arena, list_bytes), .object = l->gateway};
    while (names.size > 0) {
        const struct slice name = slice_cut(&names, '\n');
        if (model_is_host(name))
            use.hosts[use.host_count++] = arena_strdup(&m->arena, name);
    }
    m->certificates = model_grown(m->certificates, m->certificate_count, sizeof *m->certificates);
    m->certificates[m->certificate_count++] = use;
    return NULL;
}

static const char *take_certificates(struct gateway_work *w, const struct listener *l, const char **ret_reason)
{
    struct model *m = w->model;
    const struct json *references = json_at(l->spec, "tls.certificateRefs");
    struct json_iterator i = json_iterate(references);
    struct err why;
    *ret_reason = "InvalidCertificateRef";
    if (json_size(references) == 0)
        return "tls.certificateRefs names no Secret";
    while (json_next(&i)) {
        const struct slice kind = json_string_at(i.value, "kind"), group = json_string_at(i.value, "group");
        const struct slice namespace = gateway_namespace_of(i.value, l->gateway);
        const char *secret =
            arena_printf(&m->arena, "%.*s/%.*s", SLICE_ARGS(namespace), SLICE_ARGS(json_string_at(i.value, "name")));
        if (group.size > 0 || (kind.size > 0 && !slice_is(kind, "Secret")))
            return "tls.certificateRefs: only Secrets are supported";
        if (!slice_equal(namespace, json_string_at(l->gateway, "metadata.namespace"))) {
            *ret_reason = "RefNotPermitted";
            return "Secrets in other namespaces are not supported: ReferenceGrants have no effect";
        }
        if (w->in->view.certificate(w->in->view.arg, slice_str(secret), &why) != 0)
            return arena_printf(&m->arena, "Secret %s: %s", secret, why.message);
        const char *excess = use_certificate(w, l, secret);
        if (excess != NULL)
            return excess;
    }
    return NULL;
}

static const char *read_selector(const struct gateway_work *w, struct listener *l)
{
    struct err why;
    if (selector_from_json(json_at(l->spec, "allowedRoutes.namespaces.selector"), &l->namespaces, &why) != 0)
        return arena_printf(&w->model->arena, "allowedRoutes.namespaces.selector: %s", why.message);
    if (l->namespaces.count > SELECTOR_TERMS_MAX)
        return arena_printf(&w->model->arena, "allowedRoutes.namespaces.selector: at most %d terms are supported",
                            SELECTOR_TERMS_MAX);
    return NULL;
}

/* Returns why a listener is invalid, or NULL. */
static const char *validate_listener(const struct gateway_work *w, struct listener *l, const char **ret_reason)
{
    const struct slice protocol = json_string_at(l->spec, "protocol"), mode = json_string_at(l->spec, "tls.mode");
    const struct slice from = json_string_at(l->spec, "allowedRoutes.namespaces.from");
    const int64_t port = json_int_at(l->spec, "port", 0);
    l->secure = slice_is(protocol, "HTTPS");
    *ret_reason = "UnsupportedProtocol";
    if (!l->secure && !slice_is(protocol, "HTTP"))
        return "only the protocols HTTP and HTTPS are supported";
    *ret_reason = "PortUnavailable";
    if (port != (l->secure ? w->in->https_port : w->in->http_port))
        return arena_printf(&w->model->arena, "the port must be %d for HTTP and %d for HTTPS", (int)w->in->http_port,
                            (int)w->in->https_port);
    *ret_reason = "UnsupportedValue";
    if (json_get(l->spec, "hostname") != NULL && !model_is_host(json_string_at(l->spec, "hostname")))
        return "hostname: not a valid host name";
    if (l->secure && mode.size > 0 && !slice_is(mode, "Terminate"))
        return "tls.mode: only Terminate is supported";
    if (slice_is(from, "Selector"))
        return read_selector(w, l);
    if (from.size > 0 && !slice_is(from, "Same") && !slice_is(from, "All"))
        return "allowedRoutes.namespaces.from: only Same, All and Selector are supported";
    return NULL;
}

static bool takes_routes(const struct json *listener)
{
    const struct json *kinds = json_at(listener, "allowedRoutes.kinds");
    struct json_iterator i = json_iterate(kinds);
    while (json_next(&i))
        if (slice_is(json_string_at(i.value, "kind"), "HTTPRoute"))
            return true;
    return json_size(kinds) == 0;
}

/* Sets `narrower`, and returns whether another listener is indistinguishable. A sibling counts even if it is not
 * served: its requests must not reach the routes of a wider listener. */
static bool compare_siblings(struct listener *l, size_t count)
{
    bool conflict = false;
    for (size_t i = 0; i < count; i++) {
        const struct listener *other = &l->siblings[i];
        if (other == l || !gateway_host_includes(l->hostname, other->hostname) ||
            json_int_at(l->spec, "port", 0) != json_int_at(other->spec, "port", 0) ||
            !slice_equal(json_string_at(l->spec, "protocol"), json_string_at(other->spec, "protocol")))
            continue;
        if (slice_equal(l->hostname, other->hostname))
            conflict = true;
        else if (model_is_host(other->hostname))
            l->narrower |= UINT64_C(1) << i;
    }
    return conflict;
}

static const char *isolate(struct gateway_work *w, struct listener *l)
{
    const char *name = arena_printf(&w->model->arena, "l%zu.%td", w->listeners.size, l - l->siblings);
    struct buf tests = {0};
    for (uint64_t rest = l->narrower; rest != 0; rest &= rest - 1) {
        const struct slice host = l->siblings[__builtin_ctzll(rest)].hostname;
        const bool wildcard = host.data[0] == '*';
        buf_printf(&tests, "    acl %s var(txn.host) -m %s -- %.*s\n", name, wildcard ? "end" : "str",
                   SLICE_ARGS(slice_from(host, wildcard)));
    }
    const char *excess = gateway_charge(w, l->gateway, GATEWAY_LINE_BYTES + l->hostname.size + tests.size);
    if (excess == NULL)
        buf_append_slice(&w->out->listener_tests, buf_slice(&tests));
    l->isolation = l->narrower == 0 ? "" : arena_printf(&w->model->arena, " !%s", name);
    buf_release(&tests);
    return excess;
}

static void add_listener(struct gateway_work *w, struct listener *l, size_t sibling_count)
{
    const struct json *gateway = l->gateway, *spec = l->spec;
    const char *reason, *certificate_reason = "ResolvedRefs";
    const char *why = validate_listener(w, l, &reason);
    const bool conflict = why == NULL && compare_siblings(l, sibling_count);
    if (conflict) {
        why = "another listener has the same port, protocol and hostname";
        reason = "HostnameConflict";
    }
    if (why == NULL)
        why = isolate(w, l);
    const char *certificate = why == NULL && l->secure ? take_certificates(w, l, &certificate_reason) : NULL;
    l->refusal = why;
    l->takes_routes = takes_routes(spec);
    struct json *kinds = json_new_array(w->d);
    if (l->takes_routes) {
        struct json *kind = json_new_object(w->d);
        json_set_str(w->d, kind, "group", GROUP);
        json_set_str(w->d, kind, "kind", "HTTPRoute");
        json_append(kinds, kind);
    } else if (certificate == NULL) {
        certificate = "allowedRoutes.kinds: only HTTPRoute is supported";
        certificate_reason = "InvalidRouteKinds";
    }
    l->good = why == NULL && certificate == NULL;
    json_set_string(w->d, l->status, "name", json_string_at(spec, "name"));
    json_set(w->d, l->status, "supportedKinds", kinds);
    gateway_condition(w, l->status, gateway, "Accepted", why == NULL, why == NULL ? "Accepted" : reason,
                      why == NULL ? "" : why);
    gateway_condition(w, l->status, gateway, "ResolvedRefs", certificate == NULL,
                      certificate == NULL ? "ResolvedRefs" : certificate_reason,
                      certificate == NULL ? "" : certificate);
    gateway_condition(w, l->status, gateway, "Programmed", l->good, l->good ? "Programmed" : "Invalid", "");
    if (conflict)
        gateway_condition(w, l->status, gateway, "Conflicted", true, reason, why);
}

static void add_addresses(struct gateway_work *w, struct json *status)
{
    struct json *list = json_new_array(w->d);
    struct json_iterator i = json_iterate(w->in->addresses);
    while (json_next(&i)) {
        struct json *one = json_new_object(w->d);
        const struct slice ip = json_string_at(i.value, "ip");
        json_set_str(w->d, one, "type", ip.size > 0 ? "IPAddress" : "Hostname");
        json_set_string(w->d, one, "value", ip.size > 0 ? ip : json_string_at(i.value, "hostname"));
        json_append(list, one);
    }
    json_set(w->d, status, "addresses", list);
}

static struct listeners *listeners_new(struct gateway_work *w, const struct json *gateway)
{
    struct arena *arena = &w->model->arena;
    const struct json *specs = json_at(gateway, "spec.listeners");
    struct listeners *of = arena_alloc(arena, sizeof *of + json_size(specs) * sizeof of->all[0]);
    for (struct json_iterator i = json_iterate(specs); json_next(&i);)
        of->all[of->count++] = (struct listener){.gateway = gateway,
                                                 .spec = i.value,
                                                 .status = json_new_object(w->d),
                                                 .hostname = json_string_at(i.value, "hostname"),
                                                 .siblings = of->all};
    map_put(&w->listeners,
            slice_str(arena_printf(arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(gateway, "metadata.namespace")),
                                   SLICE_ARGS(json_string_at(gateway, "metadata.name")))),
            of);
    return of;
}

void listeners_add(struct gateway_work *w, const struct json *gateway)
{
    if (!is_our_gateway(w, gateway))
        return;
    struct json *status = gateway_status_for(w, "gateways", gateway), *list = json_new_array(w->d);
    struct err why;
    size_t good = 0, accepted = 0;
    const char *excluded = model_excludes(w->model, w->in->excluded, gateway);
    if (json_size(json_at(gateway, "spec.listeners")) > LISTENERS_MAX)
        excluded = arena_printf(&w->model->arena, "listeners: at most %d are supported", LISTENERS_MAX);
    const bool whole = excluded == NULL &&
                       route_check_members(json_get(gateway, "spec"), "gatewayClassName listeners infrastructure",
                                           "spec", &why) == 0 &&
                       json_at(gateway, "spec.infrastructure.parametersRef") == NULL;
    struct listeners *of = whole ? listeners_new(w, gateway) : NULL;
    for (size_t i = 0; whole && i < of->count; i++) {
        add_listener(w, &of->all[i], of->count);
        json_append(list, of->all[i].status);
        good += of->all[i].good;
        accepted += of->all[i].refusal == NULL;
    }
    json_set(w->d, status, "listeners", list);
    add_addresses(w, status);
    if (excluded != NULL)
        gateway_condition(w, status, gateway, "Accepted", false, "Invalid", excluded);
    else if (!whole)
        gateway_condition(w, status, gateway, "Accepted", false, "InvalidParameters",
                          json_at(gateway, "spec.infrastructure.parametersRef") != NULL
                              ? "spec.infrastructure.parametersRef is not supported"
                              : arena_strdup(&w->model->arena, slice_str(why.message)));
    else
        gateway_condition(w, status, gateway, "Accepted", accepted > 0 || of->count == 0,
                          good == of->count ? "Accepted" : "ListenersNotValid",
                          good == of->count ? "" : "see the conditions of the Gateway's listeners");
    gateway_condition(w, status, gateway, "Programmed", good > 0, good > 0 ? "Programmed" : "Invalid", "");
}

void listeners_add_class(struct gateway_work *w, const struct json *class)
{
    const bool plain = json_at(class, "spec.parametersRef") == NULL;
    if (is_our_class(class))
        gateway_condition(w, gateway_status_for(w, "gatewayclasses", class), class, "Accepted", plain,
                          plain ? "Accepted" : "InvalidParameters", plain ? "" : "spec.parametersRef is not supported");
}

/* --- for routes --- */

struct listeners *listeners_find(const struct gateway_work *w, struct slice namespace, struct slice name)
{
    struct buf key = {0};
    buf_append_slice(&key, namespace);
    buf_append_char(&key, '/');
    buf_append_slice(&key, name);
    struct listeners *of = map_get(&w->listeners, buf_slice(&key));
    buf_release(&key);
    return of;
}

static struct slice label_of(void *object, struct slice key) { return object_label(object, key); }

bool listener_allows(const struct gateway_work *w, const struct listener *l, const struct json *route)
{
    const struct slice from = json_string_at(l->spec, "allowedRoutes.namespaces.from"),
                       name = json_string_at(route, "metadata.namespace");
    if (!l->takes_routes)
        return false;
    if (!slice_is(from, "Selector"))
        return slice_is(from, "All") || slice_equal(json_string_at(l->gateway, "metadata.namespace"), name);
    struct object *namespace = w->in->namespaces == NULL ? NULL : map_get(w->in->namespaces, name);
    return namespace != NULL && selector_matches(&l->namespaces, label_of, namespace);
}

bool listener_cedes(const struct listener *l, struct slice host)
{
    for (uint64_t rest = l->narrower; rest != 0; rest &= rest - 1)
        if (gateway_host_includes(l->siblings[__builtin_ctzll(rest)].hostname, host))
            return true;
    return false;
}

void listeners_finish(struct gateway_work *w)
{
    struct map_entry *e;
    for (size_t at = 0; (e = map_next(&w->listeners, &at)) != NULL;) {
        struct listeners *of = e->value;
        for (struct listener *l = of->all; l < of->all + of->count; l++) {
            json_set_int(w->d, l->status, "attachedRoutes", l->attached);
            selector_release(&l->namespaces);
        }
    }
    map_release(&w->listeners);
    MAP_RELEASE_WITH(&w->shares, fair_leave);
}
