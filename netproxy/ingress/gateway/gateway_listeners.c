/* Converts GatewayClasses and Gateways to listeners, certificates and statuses; see gateway_parts.h. */
#include "common/base.h"

#include "common/kube/object.h"
#include "netproxy/ingress/gateway/gateway_parts.h"

#define LISTENERS_MAX 64 /* as in the Gateway API; each has a bit in `narrower` */
#define ADDRESSES_MAX 16 /* in the status, as in the Gateway API */
#define SELECTOR_TERMS_MAX 64
#define CERTIFICATE_BYTES 4096 /* charged for each use of a Secret */

/* The names of the conformance suite, sorted. Only a dedicated class has them all. */
#define FEATURES                                                                                                       \
    "BackendTLSPolicy GRPCRoute GRPCRouteNamedRouteRule Gateway GatewayBackendClientCertificate "                      \
    "GatewayHTTPListenerIsolation "                                                                                    \
    "GatewayInfrastructurePropagation GatewayPort8080 HTTPRoute HTTPRoute303RedirectStatusCode "                       \
    "HTTPRoute307RedirectStatusCode HTTPRoute308RedirectStatusCode HTTPRouteBackendProtocolH2C "                       \
    "HTTPRouteBackendProtocolWebSocket HTTPRouteBackendRequestHeaderModification HTTPRouteBackendTimeout "             \
    "HTTPRouteCORS HTTPRouteDestinationPortMatching HTTPRouteHostRewrite HTTPRouteMethodMatching "                     \
    "HTTPRouteNamedRouteRule HTTPRouteParentRefPort HTTPRoutePathRedirect HTTPRoutePathRewrite "                       \
    "HTTPRoutePortRedirect HTTPRouteQueryParamMatching HTTPRouteRequestMirror HTTPRouteRequestMultipleMirrors "        \
    "HTTPRouteRequestPercentageMirror HTTPRouteRequestTimeout HTTPRouteResponseHeaderModification "                    \
    "HTTPRouteSchemeRedirect ReferenceGrant TLSRoute"

/* --- Gateways --- */

static bool is_our_class(const struct json *class)
{
    return slice_is(json_string_at(class, "spec.controllerName"), INGRESS_CONTROLLER);
}

static bool is_dedicated(const struct json *class)
{
    return slice_is(json_string(json_get(json_at(class, "metadata.annotations"), GATEWAY_DEDICATED_ANNOTATION)),
                    "true");
}

/* NULL: it is not one of this controller. */
static const struct json *class_of(const struct gateway_work *w, const struct json *gateway)
{
    const struct gateway_objects *classes = &w->in->of[GATEWAY_CLASSES];
    for (size_t i = 0; i < classes->count; i++)
        if (is_our_class(classes->all[i]) && slice_equal(json_string_at(classes->all[i], "metadata.name"),
                                                         json_string_at(gateway, "spec.gatewayClassName")))
            return classes->all[i];
    return NULL;
}

struct slice gateway_namespace_of(const struct json *reference, const struct json *object)
{
    const struct slice own = json_string_at(reference, "namespace");
    return own.size > 0 ? own : json_string_at(object, "metadata.namespace");
}

const char *gateway_charge(struct gateway_work *w, const struct json *object, size_t bytes)
{
    return model_charge(w->model, &w->bytes, object, bytes)
               ? NULL
               : "the Gateways and routes of this namespace exceed its share of the "
                 "configuration: remove or simplify some";
}

bool gateway_host_includes(struct slice pattern, struct slice host)
{
    if (pattern.size == 0 || slice_equal(pattern, host))
        return true;
    return slice_has_prefix(pattern, SLICE("*.")) && host.size >= pattern.size &&
           slice_has_suffix(host, slice_from(pattern, 1));
}

/* HAProxy's wildcards cover one label, as those of certificates do. */
static bool is_one_label_below(struct slice wildcard, struct slice host)
{
    return slice_has_prefix(wildcard, SLICE("*.")) &&
           slice_equal(slice_from(wildcard, 1), slice_from(host, slice_find(host, '.')));
}

/* HAProxy may prefer a wildcard's certificate to a host's own. host_tls.c prevents that on the shared ports. */
static void use_for_wildcard(struct gateway_work *w, const struct listener *l, struct certificate_use use,
                             struct slice wildcard)
{
    struct arena *arena = &w->model->arena;
    use.hosts = arena_alloc(arena, (1 + (size_t)__builtin_popcountll(l->narrower)) * sizeof *use.hosts);
    use.hosts[0] = arena_strdup(arena, wildcard);
    use.host_count = 1;

    for (uint64_t rest = l->narrower; rest != 0; rest &= rest - 1) {
        const struct slice host = l->siblings[__builtin_ctzll(rest)].hostname;
        if (is_one_label_below(wildcard, host))
            use.hosts[use.host_count++] = arena_printf(arena, "!%.*s", SLICE_ARGS(host));
    }
    model_add_use(w->model, use);
}

/* `names` has a line for each. Only those count whose requests the listener gets. */
static void use_for_names(struct gateway_work *w, const struct listener *l, struct certificate_use use,
                          struct slice names)
{
    use.hosts = arena_alloc(&w->model->arena, (names.size / 2 + 1) * sizeof *use.hosts);

    while (names.size > 0) {
        const struct slice name = slice_cut(&names, '\n');
        if (!model_is_host(name) || !gateway_host_includes(l->hostname, name) || listener_cedes(l, name) ||
            (use.wildcard != NULL && is_one_label_below(l->hostname, name)))
            continue;
        if (l->door == 0 && l->hostname.size == 0)
            host_owners_add(w->in->claims, host_claim_of(OWNER_CERTIFICATE, l->gateway, name));
        if (l->door != 0 && name.data[0] == '*')
            use_for_wildcard(w, l, use, name);
        else
            use.hosts[use.host_count++] = arena_strdup(&w->model->arena, name);
    }
    if (use.host_count > 0 || use.is_default)
        model_add_use(w->model, use);
}

/* A listener's wildcard covers any number of labels, so the certificate also serves its own names further below. Without
 * a hostname, it serves all of them. */
static const char *use_certificate(struct gateway_work *w, const struct listener *l, const char *secret)
{
    const bool is_wide = l->hostname.size == 0 || l->hostname.data[0] == '*';
    const struct slice names =
        is_wide && w->in->certificates != NULL ? certificates_names(w->in->certificates, slice_str(secret)) : SLICE("");
    const size_t bytes = l->hostname.size + names.size;
    const char *excess = gateway_charge(w, l->gateway, CERTIFICATE_BYTES + bytes + (bytes / 2 + 1) * sizeof(char *));
    if (excess != NULL)
        return excess;

    struct certificate_use use = {
        .secret = secret, .object = l->gateway, .door = l->door, .is_default = l->door != 0 && l->hostname.size == 0};
    if (l->hostname.size > 0) {
        use_for_names(w, l, use, l->hostname);
        use.wildcard = arena_strdup(&w->model->arena, l->hostname);
    }
    use_for_names(w, l, use, names);
    return NULL;
}

/* Returns why the Gateway cannot use the Secret, or NULL. Sets `*ret_reason` only if a grant is missing. */
static const char *find_secret(struct gateway_work *w, const struct json *gateway, const struct json *reference,
                               const char **ret_key, const char **ret_reason)
{
    struct arena *arena = &w->model->arena;
    const struct slice kind = json_string_at(reference, "kind");
    struct err why;
    *ret_key = arena_printf(arena, "%.*s/%.*s", SLICE_ARGS(gateway_namespace_of(reference, gateway)),
                            SLICE_ARGS(json_string_at(reference, "name")));
    if (json_string_at(reference, "group").size > 0 || (kind.size > 0 && !slice_is(kind, "Secret")))
        return "a certificate must be in a Secret";
    if (!grants_allow(w, GATEWAY_GATEWAYS, gateway, "Secret", reference)) {
        *ret_reason = "RefNotPermitted";
        return "no ReferenceGrant allows a Secret of another namespace";
    }
    if (w->in->view.certificate(w->in->view.arg, slice_str(*ret_key), &why) != 0)
        return arena_printf(arena, "Secret %s: %s", *ret_key, why.message);
    return NULL;
}

static const char *take_certificates(struct gateway_work *w, const struct listener *l, bool has_port,
                                     const char **ret_reason)
{
    const struct json *references = json_at(l->spec, "tls.certificateRefs");
    const char *why = json_size(references) == 0 ? "tls.certificateRefs names no Secret" : NULL, *secret;
    *ret_reason = "InvalidCertificateRef";
    for (struct json_iterator i = json_iterate(references); why == NULL && json_next(&i);) {
        why = find_secret(w, l->gateway, i.value, &secret, ret_reason);
        if (why == NULL && has_port)
            why = use_certificate(w, l, secret);
    }
    return why;
}

static void take_client_certificate(struct gateway_work *w, struct listeners *of, struct json *status)
{
    const struct json *reference = json_at(of->gateway, "spec.tls.backend.clientCertificateRef");
    const char *reason = "InvalidClientCertificateRef", *secret;
    struct reference found;
    struct err error;
    if (reference == NULL)
        return;
    const char *why = find_secret(w, of->gateway, reference, &secret, &reason);
    if (why == NULL && w->in->view.reference(w->in->view.arg, REFERENCE_SECRET, slice_str(secret), &found, &error) != 0)
        why = arena_printf(&w->model->arena, "Secret %s: %s", secret, error.message);
    if (why == NULL)
        why = gateway_charge(w, of->gateway, CERTIFICATE_BYTES + found.own.size);
    of->client_file = why == NULL ? model_file(w->model, found.own) : "";
    gateway_condition(w, status, of->gateway, "ResolvedRefs", why == NULL, reason, why);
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
static const char *validate_listener(const struct gateway_work *w, struct listener *l, bool has_own_ports)
{
    const struct slice mode = json_string_at(l->spec, "tls.mode");
    const struct slice from = json_string_at(l->spec, "allowedRoutes.namespaces.from");
    const int64_t port = json_int_at(l->spec, "port", 0);
    l->reason = "UnsupportedProtocol";
    if (l->protocol == LISTENER_OTHER)
        return "only the protocols HTTP, HTTPS and TLS are supported";
    l->reason = "PortUnavailable";
    if (port < 1 || port > UINT16_MAX)
        return "the port must be between 1 and 65535";
    if (!has_own_ports && port != (l->protocol == LISTENER_HTTP ? w->in->http_port : w->in->https_port))
        return arena_printf(
            &w->model->arena,
            "the port must be %d for HTTP and %d for HTTPS and TLS, unless the class is keelson-dedicated",
            (int)w->in->http_port, (int)w->in->https_port);
    l->reason = "UnsupportedValue";
    if (json_get(l->spec, "hostname") != NULL && !model_is_host(json_string_at(l->spec, "hostname")))
        return "hostname: not a valid host name";
    if (l->protocol == LISTENER_HTTPS && mode.size > 0 && !slice_is(mode, "Terminate"))
        return "tls.mode: only Terminate is supported for HTTPS";
    if (l->protocol == LISTENER_TLS && !slice_is(mode, "Passthrough"))
        return "tls.mode: only Passthrough is supported for TLS";
    if (slice_is(from, "Selector"))
        return read_selector(w, l);
    if (from.size > 0 && !slice_is(from, "Same") && !slice_is(from, "All"))
        return "allowedRoutes.namespaces.from: only Same, All and Selector are supported";
    return NULL;
}

/* Sets `kinds` and the status's list. False: the listener also names a kind that its protocol does not have. */
static bool read_kinds(struct gateway_work *w, struct listener *l)
{
    const struct json *named = json_at(l->spec, "allowedRoutes.kinds");
    const bool passes = slice_is(json_string_at(l->spec, "tls.mode"), "Passthrough");
    const unsigned possible = l->protocol == LISTENER_TLS     ? (unsigned)passes << GATEWAY_TLS_ROUTES
                              : l->protocol == LISTENER_OTHER ? 0
                                                              : 1u << GATEWAY_HTTP_ROUTES | 1u << GATEWAY_GRPC_ROUTES;
    size_t known = 0;
    l->kinds = json_size(named) == 0 ? possible : 0;
    (void)rule_list(w->d, l->status, "supportedKinds");
    for (unsigned kind = 0; kind < GATEWAY_KINDS; kind++) {
        for (struct json_iterator i = json_iterate(named); (possible >> kind & 1) != 0 && json_next(&i);)
            if (slice_is(json_string_at(i.value, "kind"), gateway_names[kind].kind) &&
                (json_get(i.value, "group") == NULL || slice_is(json_string_at(i.value, "group"), GATEWAY_GROUP))) {
                l->kinds |= 1u << kind;
                known++;
            }
        if ((l->kinds >> kind & 1) == 0)
            continue;
        struct json *entry = rule_element(w->d, l->status, "supportedKinds");
        json_set_str(w->d, entry, "group", GATEWAY_GROUP);
        json_set_str(w->d, entry, "kind", gateway_names[kind].kind);
    }
    return known == json_size(named);
}

/* Sets `narrower`, and returns why the listener conflicts with another. A sibling counts even if it is not served: its
 * requests must not reach the routes of a wider listener. */
static const char *compare_siblings(struct listener *l, size_t count, bool has_own_ports)
{
    const char *conflict = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct listener *other = &l->siblings[i];
        const bool is_alike = (other->protocol == LISTENER_HTTP) == (l->protocol == LISTENER_HTTP);
        if (other == l || other->protocol == LISTENER_OTHER ||
            json_int_at(l->spec, "port", 0) != json_int_at(other->spec, "port", 0))
            continue;
        if (!is_alike && has_own_ports) {
            l->reason = "ProtocolConflict";
            return "another listener has the same port, and only one of them has TLS";
        }
        if (is_alike && slice_equal(l->hostname, other->hostname)) {
            l->reason = "HostnameConflict";
            conflict = "another listener has the same port, protocol and hostname";
        } else if (is_alike && gateway_host_includes(l->hostname, other->hostname) && model_is_host(other->hostname)) {
            l->narrower |= UINT64_C(1) << i;
        }
    }
    return conflict;
}

static const char *isolate(struct gateway_work *w, struct listener *l)
{
    struct json *hosts = json_new_array(w->d);
    for (uint64_t rest = l->narrower; rest != 0; rest &= rest - 1)
        json_append(hosts, json_new_string(w->d, l->siblings[__builtin_ctzll(rest)].hostname));
    const char *excess =
        gateway_charge(w, l->gateway, GATEWAY_ENTRY_BYTES + l->hostname.size + route_map_size_of(hosts));
    if (excess == NULL && l->narrower != 0)
        l->ceded = route_map_share(&w->model->table, w->d, hosts);
    return excess;
}

static void accept_listener(struct gateway_work *w, const struct listeners *of, struct listener *l)
{
    l->refusal = validate_listener(w, l, of->is_dedicated);
    if (l->refusal == NULL)
        l->is_conflicted = (l->refusal = compare_siblings(l, of->count, of->is_dedicated)) != NULL;
    if (l->refusal == NULL)
        l->refusal = isolate(w, l);
}

/* The listeners of a door are adjacent only by chance, but its Gateway's doors are the last ones. */
static void open_door(struct gateway_work *w, const struct listener *l)
{
    struct gateways *g = w->out;
    size_t at = g->door_count - MIN(g->door_count, (size_t)LISTENERS_MAX);
    while (at < g->door_count && g->doors[at].port != l->door)
        at++;
    if (at == g->door_count) {
        g->doors = model_grown(g->doors, g->door_count, sizeof *g->doors);
        g->doors[g->door_count++] =
            (struct gateway_door){.port = l->door, .listener_port = (unsigned)json_int_at(l->spec, "port", 0)};
    }
    g->doors[at].has_http |= l->protocol == LISTENER_HTTP;
    g->doors[at].has_https |= l->protocol == LISTENER_HTTPS;
    g->doors[at].has_passthrough |= l->protocol == LISTENER_TLS;
}

static void program_listener(struct gateway_work *w, const struct listeners *of, struct listener *l)
{
    const char *unresolved = NULL, *reason = NULL;
    const bool has_port = !of->is_dedicated || l->door != 0;
    json_set_string(w->d, l->status, "name", json_string_at(l->spec, "name"));
    const bool knows_all_kinds = read_kinds(w, l);
    if (l->refusal == NULL && l->protocol == LISTENER_HTTPS)
        unresolved = take_certificates(w, l, has_port, &reason);
    const bool is_valid = l->refusal == NULL && unresolved == NULL && l->kinds != 0;
    if (unresolved == NULL && !knows_all_kinds) {
        unresolved = "allowedRoutes.kinds: HTTP and HTTPS have HTTPRoute and GRPCRoute, and TLS has TLSRoute";
        reason = "InvalidRouteKinds";
    }
    l->good = is_valid && has_port;
    if (l->good && l->door != 0)
        open_door(w, l);
    gateway_condition(w, l->status, l->gateway, "Accepted", l->refusal == NULL, l->reason, l->refusal);
    gateway_condition(w, l->status, l->gateway, "ResolvedRefs", unresolved == NULL, reason, unresolved);
    gateway_condition(w, l->status, l->gateway, "Programmed", l->good, is_valid ? "Pending" : "Invalid", NULL);
    if (l->is_conflicted)
        gateway_condition(w, l->status, l->gateway, "Conflicted", true, l->reason, l->refusal);
}

static void add_addresses(struct gateway_work *w, const struct json *addresses, struct json *status)
{
    struct json *list = json_new_array(w->d);
    struct json_iterator i = json_iterate(addresses);
    while (json_next(&i) && i.position <= ADDRESSES_MAX) {
        struct json *one = json_new_object(w->d);
        const struct slice ip = json_string_at(i.value, "ip");
        json_set_str(w->d, one, "type", ip.size > 0 ? "IPAddress" : "Hostname");
        json_set_string(w->d, one, "value", ip.size > 0 ? ip : json_string_at(i.value, "hostname"));
        json_append(list, one);
    }
    json_set(w->d, status, "addresses", list);
}

static enum listener_protocol protocol_of(struct slice name)
{
    return slice_is(name, "HTTP")    ? LISTENER_HTTP
           : slice_is(name, "HTTPS") ? LISTENER_HTTPS
           : slice_is(name, "TLS")   ? LISTENER_TLS
                                     : LISTENER_OTHER;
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
                                                 .protocol = protocol_of(json_string_at(i.value, "protocol")),
                                                 .siblings = of->all};
    of->gateway = gateway;
    of->is_dedicated = is_dedicated(class_of(w, gateway));
    map_put(&w->listeners,
            slice_str(arena_printf(arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(gateway, "metadata.namespace")),
                                   SLICE_ARGS(json_string_at(gateway, "metadata.name")))),
            of);
    return of;
}

/* Returns why the whole Gateway is refused, or NULL. */
static const char *validate_gateway(struct gateway_work *w, const struct json *gateway, const char **ret_reason)
{
    const char *excluded = model_excludes(w->model, w->in->excluded, gateway);
    struct err why;
    *ret_reason = "Invalid";
    if (json_size(json_at(gateway, "spec.listeners")) > LISTENERS_MAX)
        return arena_printf(&w->model->arena, "listeners: at most %d are supported", LISTENERS_MAX);
    if (excluded != NULL)
        return excluded;
    *ret_reason = "InvalidParameters";
    if (json_at(gateway, "spec.infrastructure.parametersRef") != NULL)
        return "spec.infrastructure.parametersRef is not supported";
    if (route_check_members(json_get(gateway, "spec"), "gatewayClassName listeners infrastructure tls", "spec", &why) !=
            0 ||
        route_check_members(json_at(gateway, "spec.tls"), "backend", "spec.tls", &why) != 0)
        return arena_strdup(&w->model->arena, slice_str(why.message));
    return NULL;
}

void listeners_add(struct gateway_work *w, const struct json *gateway)
{
    if (class_of(w, gateway) == NULL)
        return;
    struct json *status = gateway_status_for(w, GATEWAY_GATEWAYS, gateway),
                *list = rule_list(w->d, status, "listeners");
    const char *reason, *refusal = validate_gateway(w, gateway, &reason);
    struct listeners *of = refusal == NULL ? listeners_new(w, gateway) : NULL;
    const size_t count = of == NULL ? 0 : of->count;
    const bool needs_own = is_dedicated(class_of(w, gateway));
    size_t good = 0, accepted = 0;
    for (size_t i = 0; i < count; i++) {
        accept_listener(w, of, &of->all[i]);
        accepted += of->all[i].refusal == NULL;
        if (of->all[i].refusal == NULL && !needs_own)
            host_owners_add(w->in->claims, listener_claim(&of->all[i], OWNER_LISTENER, gateway, of->all[i].hostname));
    }
    const struct json *addresses = !needs_own ? w->in->addresses : of == NULL ? NULL : gateway_dedicate(w, of);
    for (size_t i = 0; i < count; i++) {
        program_listener(w, of, &of->all[i]);
        json_append(list, of->all[i].status);
        good += of->all[i].good;
    }
    add_addresses(w, addresses, status);
    if (refusal != NULL)
        gateway_condition(w, status, gateway, "Accepted", false, reason, refusal);
    else
        gateway_condition(w, status, gateway, "Accepted", accepted > 0 || count == 0, "ListenersNotValid",
                          accepted == count ? NULL : "see the conditions of the Gateway's listeners");
    if (needs_own && accepted > 0 && json_size(addresses) == 0)
        gateway_condition(w, status, gateway, "Programmed", false, "AddressNotAssigned",
                          "the Gateway's Service of type LoadBalancer has no address yet");
    else
        gateway_condition(w, status, gateway, "Programmed", good > 0, "Invalid", NULL);
    if (of != NULL)
        take_client_certificate(w, of, status);
}

void listeners_add_class(struct gateway_work *w, const struct json *class)
{
    if (!is_our_class(class))
        return;
    struct json *status = gateway_status_for(w, GATEWAY_CLASSES, class);
    const bool plain = json_at(class, "spec.parametersRef") == NULL;
    gateway_condition(w, status, class, "Accepted", plain, "InvalidParameters",
                      plain ? NULL : "spec.parametersRef is not supported");
    for (struct slice rest = SLICE(FEATURES); is_dedicated(class) && rest.size > 0;)
        rule_text(w->d, rule_element(w->d, status, "supportedFeatures"), "name", slice_cut(&rest, ' '));
}

/* --- for routes --- */

struct listeners *listeners_find(const struct gateway_work *w, struct slice namespace, struct slice name)
{
    SCOPED(buf_release) struct buf key = {0};
    buf_append_slice(&key, namespace);
    buf_append_char(&key, '/');
    buf_append_slice(&key, name);
    return map_get(&w->listeners, buf_slice(&key));
}

struct listeners *listeners_of(const struct gateway_work *w, const struct json *parent, const struct json *route)
{
    const struct slice kind = json_string_at(parent, "kind");
    if ((kind.size > 0 && !slice_is(kind, "Gateway")) ||
        (json_get(parent, "group") != NULL && !slice_is(json_string_at(parent, "group"), GATEWAY_GROUP)))
        return NULL;
    return listeners_find(w, gateway_namespace_of(parent, route), json_string_at(parent, "name"));
}

struct host_claim listener_claim(const struct listener *l, enum owner_kind kind, const struct json *object,
                                 struct slice host)
{
    struct host_claim c = host_claim_of(kind, object, host);
    c.gateway = json_string_at(l->gateway, "metadata.namespace");
    return c;
}

static struct slice label_of(void *object, struct slice key) { return object_label(object, key); }

bool listener_allows(const struct gateway_work *w, const struct listener *l, const struct attached *a)
{
    const struct slice from = json_string_at(l->spec, "allowedRoutes.namespaces.from"),
                       name = json_string_at(a->route, "metadata.namespace");
    if ((l->kinds >> a->kind & 1) == 0)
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
}
