/* Converts Gateways and HTTPRoutes to matches and statuses; see gateway.h. */
#include "common/base.h"

#include "netproxy/ingress/gateway.h"

#include <stdlib.h>

#define GROUP "gateway.networking.k8s.io"
#define BACKEND_REFS_MAX 16 /* per rule; this and the weight are limits of the Gateway API, which a CRD may lack */
#define WEIGHT_MAX 1000000
#define LISTENERS_MAX 64 /* these three are limits of the Gateway API too; the lists are compared with each other */
#define PARENTS_MAX 32
#define HOSTNAMES_MAX 16
#define ROUTE_MATCHES_MAX 8192 /* per route: matches × hostnames × listeners */

/* A listener of a Gateway of this controller. */
struct listener {
    const struct json *gateway, *spec;
    struct json *status; /* its entry in the Gateway's status */
    bool good, secure;
    int64_t attached;
};

struct work {
    const struct gateway_input *in;
    struct model *model;
    struct json_doc *d;
    struct gateways *out;
    struct listener *listeners;
    size_t listener_count;
};

/* --- statuses --- */

static void condition(struct work *w, struct json *status, const struct json *object, const char *type, bool holds,
                      const char *reason, const char *message)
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

static struct json *status_for(struct work *w, const char *resource, const struct json *object)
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

static bool is_our_gateway(const struct work *w, const struct json *gateway)
{
    for (size_t i = 0; i < w->in->class_count; i++)
        if (is_our_class(w->in->classes[i]) && slice_equal(json_string_at(w->in->classes[i], "metadata.name"),
                                                           json_string_at(gateway, "spec.gatewayClassName")))
            return json_at(gateway, "metadata.deletionTimestamp") == NULL;
    return false;
}

static struct slice namespace_of(const struct json *reference, const struct json *object)
{
    const struct slice own = json_string_at(reference, "namespace");
    return own.size > 0 ? own : json_string_at(object, "metadata.namespace");
}

/* Adds certificates for the listener's hostname. Without one, each certificate serves the names that it contains. */
static const char *take_certificates(struct work *w, const struct listener *l, const char **ret_reason)
{
    struct model *m = w->model;
    const struct json *references = json_at(l->spec, "tls.certificateRefs");
    const struct slice host = json_string_at(l->spec, "hostname");
    struct json_iterator i = json_iterate(references);
    struct err why;
    *ret_reason = "InvalidCertificateRef";
    if (json_size(references) == 0)
        return "tls.certificateRefs names no Secret";
    while (json_next(&i)) {
        const struct slice kind = json_string_at(i.value, "kind"), group = json_string_at(i.value, "group");
        const struct slice namespace = namespace_of(i.value, l->gateway);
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
        struct certificate_use use = {.secret = secret, .hosts = arena_alloc(&m->arena, sizeof *use.hosts)};
        if (host.size > 0)
            use.hosts[use.host_count++] = arena_strdup(&m->arena, host);
        m->certificates = model_grown(m->certificates, m->certificate_count, sizeof *m->certificates);
        m->certificates[m->certificate_count++] = use;
    }
    return NULL;
}

/* Returns why a listener is invalid, or NULL. */
static const char *validate_listener(const struct work *w, struct listener *l, const char **ret_reason)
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
    if (from.size > 0 && !slice_is(from, "Same") && !slice_is(from, "All"))
        return "allowedRoutes.namespaces.from: only Same and All are supported";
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

static bool add_listener(struct work *w, const struct json *gateway, const struct json *spec, struct json *list)
{
    struct listener l = {.gateway = gateway, .spec = spec, .status = json_new_object(w->d)};
    const char *reason, *certificate_reason = "ResolvedRefs";
    const char *why = validate_listener(w, &l, &reason);
    const char *certificate = why == NULL && l.secure ? take_certificates(w, &l, &certificate_reason) : NULL;
    struct json *kinds = json_new_array(w->d);
    if (takes_routes(spec)) {
        struct json *kind = json_new_object(w->d);
        json_set_str(w->d, kind, "group", GROUP);
        json_set_str(w->d, kind, "kind", "HTTPRoute");
        json_append(kinds, kind);
    } else if (certificate == NULL) {
        certificate = "allowedRoutes.kinds: only HTTPRoute is supported";
        certificate_reason = "InvalidRouteKinds";
    }
    l.good = why == NULL && certificate == NULL;
    json_set_string(w->d, l.status, "name", json_string_at(spec, "name"));
    json_set(w->d, l.status, "supportedKinds", kinds);
    condition(w, l.status, gateway, "Accepted", why == NULL, why == NULL ? "Accepted" : reason, why == NULL ? "" : why);
    condition(w, l.status, gateway, "ResolvedRefs", certificate == NULL,
              certificate == NULL ? "ResolvedRefs" : certificate_reason, certificate == NULL ? "" : certificate);
    condition(w, l.status, gateway, "Programmed", l.good, l.good ? "Programmed" : "Invalid", "");
    json_append(list, l.status);
    w->listeners = model_grown(w->listeners, w->listener_count, sizeof *w->listeners);
    w->listeners[w->listener_count++] = l;
    return l.good;
}

static void add_addresses(struct work *w, struct json *status)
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

static void add_gateway(struct work *w, const struct json *gateway)
{
    struct json *status = status_for(w, "gateways", gateway), *list = json_new_array(w->d);
    struct json_iterator i = json_iterate(json_at(gateway, "spec.listeners"));
    struct err why;
    size_t good = 0;
    const char *excluded = model_excludes(w->model, w->in->excluded, gateway);
    if (json_size(json_at(gateway, "spec.listeners")) > LISTENERS_MAX)
        excluded = arena_printf(&w->model->arena, "listeners: at most %d are supported", LISTENERS_MAX);
    const bool whole = excluded == NULL &&
                       route_check_members(json_get(gateway, "spec"), "gatewayClassName listeners infrastructure",
                                           "spec", &why) == 0 &&
                       json_at(gateway, "spec.infrastructure.parametersRef") == NULL;
    while (json_next(&i))
        good += whole && add_listener(w, gateway, i.value, list);
    json_set(w->d, status, "listeners", list);
    add_addresses(w, status);
    if (excluded != NULL)
        condition(w, status, gateway, "Accepted", false, "Invalid", excluded);
    else if (!whole)
        condition(w, status, gateway, "Accepted", false, "InvalidParameters",
                  json_at(gateway, "spec.infrastructure.parametersRef") != NULL
                      ? "spec.infrastructure.parametersRef is not supported"
                      : arena_strdup(&w->model->arena, slice_str(why.message)));
    else
        condition(w, status, gateway, "Accepted", true, good == i.position ? "Accepted" : "ListenersNotValid",
                  good == i.position ? "" : "see the conditions of the Gateway's listeners");
    condition(w, status, gateway, "Programmed", good > 0, good > 0 ? "Programmed" : "Invalid", "");
}

/* --- HTTPRoutes --- */

/* The intersection of two hostnames, each of which may be a wildcard or empty. False: they are disjoint. */
static bool intersect(struct slice a, struct slice b, struct slice *ret)
{
    const bool a_wild = slice_has_prefix(a, SLICE("*.")), b_wild = slice_has_prefix(b, SLICE("*."));
    *ret = a.size == 0 || (a_wild && b.size >= a.size) ? b : a;
    if (a.size == 0 || b.size == 0 || slice_equal(a, b))
        return true;
    return (a_wild && b.size > a.size - 1 && slice_has_suffix(b, slice_from(a, 1))) ||
           (b_wild && a.size > b.size - 1 && slice_has_suffix(a, slice_from(b, 1)));
}

struct rule {
    struct gateway_choice *choices;
    size_t choice_count;
    const struct json *matches;
};

struct attached {
    const struct json *route;
    struct rule *rules;
    size_t rule_count;
    const char *invalid;    /* why the route is rejected, or NULL */
    const char *note;       /* a warning for its author, or NULL */
    const char *unresolved; /* a reference that cannot be resolved */
    const char *unresolved_reason;
};

static const char *choice_of(struct work *w, struct attached *a, const struct json *reference)
{
    const struct slice kind = json_string_at(reference, "kind"), group = json_string_at(reference, "group");
    const struct slice own = json_string_at(a->route, "metadata.namespace"),
                       namespace = namespace_of(reference, a->route);
    const char *why = NULL, *name = BACKEND_UNAVAILABLE;
    const char *reason = "BackendNotFound";
    if (group.size > 0 || (kind.size > 0 && !slice_is(kind, "Service"))) {
        why = "backendRefs: only Services are supported";
        reason = "InvalidKind";
    } else if (!slice_equal(own, namespace)) {
        why = "backendRefs: Services in other namespaces are not supported: ReferenceGrants have no effect";
        reason = "RefNotPermitted";
    } else {
        struct json *port = json_new_object(w->d);
        json_set_int(w->d, port, "number", json_int_at(reference, "port", 0));
        name =
            backends_find(&w->model->backends, &w->in->view, namespace, json_string_at(reference, "name"), port, &why);
    }
    if (strcmp(name, BACKEND_UNAVAILABLE) != 0) {
        a->note = why == NULL ? a->note : why;
        return name;
    }
    a->unresolved = why;
    a->unresolved_reason = reason;
    return BACKEND_INVALID;
}

/* Validates all matches of a rule. `*ret_first` describes the first, which must be the only one if a filter replaces
 * the prefix. */
static int validate_matches(const struct json *matches, struct route_match *ret_first, struct err *reterr)
{
    struct json_iterator i = json_iterate(matches);
    struct buf ignored = {0};
    int rv = 0;
    *ret_first = (struct route_match){.path_bytes = 0};
    while (rv == 0 && json_next(&i)) {
        struct route_match m;
        size_t tests;
        rv = route_match(i.value, "", &ignored, &tests, &m, reterr);
        if (i.position == 1)
            *ret_first = m;
    }
    buf_release(&ignored);
    return rv;
}

static int read_choices(struct work *w, struct attached *a, const struct json *references, struct rule *ret,
                        struct err *reterr)
{
    struct json_iterator i = json_iterate(references);
    int rv = 0;
    if (json_size(references) > BACKEND_REFS_MAX)
        return err_set(reterr, ERR_INVALID, "backendRefs: at most %d are supported", BACKEND_REFS_MAX);
    while (rv == 0 && json_next(&i)) {
        const int64_t weight = json_int_at(i.value, "weight", 1);
        rv = route_check_members(i.value, "group kind name namespace port weight", "backendRefs", reterr);
        if (rv == 0 && weight > WEIGHT_MAX)
            rv = err_set(reterr, ERR_INVALID, "backendRefs.weight: at most %d is supported", WEIGHT_MAX);
        if (rv == 0 && weight > 0)
            ret->choices[ret->choice_count++] = (struct gateway_choice){choice_of(w, a, i.value), (unsigned)weight};
    }
    return rv;
}

/* A rule with filters gets separate backends, whose sections hold the filters. */
static int read_rule(struct work *w, struct attached *a, const struct json *rule, struct rule *ret, struct err *reterr)
{
    struct arena *arena = &w->model->arena;
    const struct json *references = json_get(rule, "backendRefs");
    struct route_match first;
    struct buf lines = {0};
    bool responds = false;
    int rv = route_check_members(rule, "name matches filters backendRefs", "rules", reterr);
    ret->matches = json_get(rule, "matches");
    ret->choices = arena_alloc(arena, (json_size(references) + 1) * sizeof *ret->choices);
    if (rv == 0)
        rv = validate_matches(ret->matches, &first, reterr);
    if (rv == 0)
        rv = route_filters(json_get(rule, "filters"), first.path_bytes, &lines, &responds, reterr);
    if (rv == 0 && !responds)
        rv = read_choices(w, a, references, ret, reterr);
    if (rv == 0 && ret->choice_count == 0)
        ret->choices[ret->choice_count++] = (struct gateway_choice){responds ? NULL : BACKEND_INVALID, 1};
    for (size_t k = 0; rv == 0 && lines.size > 0 && k < ret->choice_count; k++) {
        struct gateway_choice *c = &ret->choices[k];
        if (c->backend != NULL && strcmp(c->backend, BACKEND_INVALID) == 0)
            continue;
        const char *name =
            arena_printf(arena, "%.*s_%.*s_rule-%zu-%zu", SLICE_ARGS(json_string_at(a->route, "metadata.namespace")),
                         SLICE_ARGS(json_string_at(a->route, "metadata.name")), a->rule_count, k);
        backends_add(&w->model->backends, c->backend, name, arena_strdup(arena, buf_slice(&lines)));
        c->backend = name;
    }
    buf_release(&lines);
    return rv;
}

static bool is_parent(const struct listener *l, const struct json *parent, const struct json *route)
{
    const struct slice kind = json_string_at(parent, "kind");
    return (kind.size == 0 || slice_is(kind, "Gateway")) &&
           slice_equal(json_string_at(l->gateway, "metadata.name"), json_string_at(parent, "name")) &&
           slice_equal(json_string_at(l->gateway, "metadata.namespace"), namespace_of(parent, route));
}

static bool selects(const struct listener *l, const struct json *parent, const struct json *route)
{
    const struct slice section = json_string_at(parent, "sectionName");
    const int64_t port = json_int_at(parent, "port", 0);
    return is_parent(l, parent, route) &&
           (section.size == 0 || slice_equal(json_string_at(l->spec, "name"), section)) &&
           (port == 0 || port == json_int_at(l->spec, "port", 0));
}

/* Each match is written once for each host and listener, so a small route can expand to millions of lines. */
static bool is_too_large(const struct work *w, const struct json *route)
{
    const struct json *hosts = json_at(route, "spec.hostnames");
    struct slice both;
    size_t matches = 0, copies = 0;
    for (struct json_iterator rule = json_iterate(json_at(route, "spec.rules")); json_next(&rule);)
        matches += MAX(json_size(json_get(rule.value, "matches")), (size_t)1);
    for (struct json_iterator parent = json_iterate(json_at(route, "spec.parentRefs")); json_next(&parent);)
        for (size_t i = 0; i < w->listener_count; i++) {
            if (!selects(&w->listeners[i], parent.value, route))
                continue;
            copies += json_size(hosts) == 0;
            for (struct json_iterator host = json_iterate(hosts); json_next(&host);)
                copies += intersect(json_string_at(w->listeners[i].spec, "hostname"), json_string(host.value), &both);
            if (copies * matches > ROUTE_MATCHES_MAX)
                return true;
        }
    return false;
}

static void read_rules(struct work *w, struct attached *a)
{
    const struct json *rules = json_at(a->route, "spec.rules");
    struct json_iterator i = json_iterate(rules), host = json_iterate(json_at(a->route, "spec.hostnames"));
    struct err why;
    a->invalid = model_excludes(w->model, w->in->excluded, a->route);
    if (json_size(json_at(a->route, "spec.parentRefs")) > PARENTS_MAX)
        a->invalid = arena_printf(&w->model->arena, "parentRefs: at most %d are supported", PARENTS_MAX);
    else if (json_size(json_at(a->route, "spec.hostnames")) > HOSTNAMES_MAX)
        a->invalid = arena_printf(&w->model->arena, "hostnames: at most %d are supported", HOSTNAMES_MAX);
    else if (is_too_large(w, a->route))
        a->invalid =
            arena_printf(&w->model->arena, "combinations of matches, hostnames and listeners: at most %d are supported",
                         ROUTE_MATCHES_MAX);
    while (json_next(&host))
        if (!model_is_host(json_string(host.value)))
            a->invalid = "hostnames: an entry is not a valid host name";
    a->rules = arena_alloc(&w->model->arena, (json_size(rules) + 1) * sizeof *a->rules);
    while (a->invalid == NULL && json_next(&i)) {
        if (read_rule(w, a, i.value, &a->rules[a->rule_count], &why) != 0)
            a->invalid = arena_strdup(&w->model->arena, slice_str(why.message));
        a->rule_count++;
    }
}

/* `match` NULL: all requests for the host. validate_matches has validated it. */
static void add_match(struct work *w, const struct listener *l, struct slice host, const struct rule *rule,
                      const struct json *match)
{
    struct gateways *g = w->out;
    struct arena *arena = &w->model->arena;
    struct buf tests = {0}, condition = {0};
    struct gateway_match m = {.choices = rule->choices, .choice_count = rule->choice_count, .sequence = g->match_count};
    const char *name = arena_printf(arena, "m%zu", g->match_count);
    size_t count = 0;
    m.any_host = host.size == 0;
    m.wildcard = slice_has_prefix(host, SLICE("*."));
    m.host_bytes = host.size;
    buf_append_str(&tests, "");
    if (!m.any_host) {
        buf_printf(&tests, "    acl %s.host var(txn.host) %s -- %.*s\n", name, m.wildcard ? "-m end" : "-m str",
                   SLICE_ARGS(m.wildcard ? slice_from(host, 1) : host));
        buf_printf(&condition, " %s.host", name);
    }
    buf_append_str(&condition, l->secure ? " { ssl_fc }" : " !{ ssl_fc }");
    (void)route_match(match, name, &tests, &count, &m.match, NULL);
    for (size_t i = 0; i < count; i++)
        buf_printf(&condition, " %s.%zu", name, i);
    m.tests = arena_strdup(arena, buf_slice(&tests));
    m.condition = arena_strdup(arena, buf_slice(&condition));
    buf_release(&tests);
    buf_release(&condition);
    g->matches = model_grown(g->matches, g->match_count, sizeof *g->matches);
    g->matches[g->match_count++] = m;
}

static void add_host(struct work *w, const struct attached *a, const struct listener *l, struct slice host)
{
    for (size_t r = 0; l->good && r < a->rule_count; r++) {
        struct json_iterator i = json_iterate(a->rules[r].matches);
        if (json_size(a->rules[r].matches) == 0)
            add_match(w, l, host, &a->rules[r], NULL);
        while (json_next(&i))
            add_match(w, l, host, &a->rules[r], i.value);
    }
}

static bool allows(const struct listener *l, const struct json *route)
{
    return takes_routes(l->spec) &&
           (slice_is(json_string_at(l->spec, "allowedRoutes.namespaces.from"), "All") ||
            slice_equal(json_string_at(l->gateway, "metadata.namespace"), json_string_at(route, "metadata.namespace")));
}

/* False: no hostname of the route matches the listener. */
static bool attach(struct work *w, const struct attached *a, struct listener *l)
{
    const struct json *hosts = json_at(a->route, "spec.hostnames");
    struct json_iterator i = json_iterate(hosts);
    const struct slice own = json_string_at(l->spec, "hostname");
    struct slice host;
    bool any = json_size(hosts) == 0;
    if (any)
        add_host(w, a, l, own);
    while (json_next(&i))
        if (intersect(own, json_string(i.value), &host)) {
            any = true;
            add_host(w, a, l, host);
        }
    l->attached += any;
    return any;
}

/* Handles a parent of the route that is a Gateway of this controller. */
static void add_parent(struct work *w, const struct attached *a, const struct json *parent, struct json *parents)
{
    const char *reason = "NoMatchingParent", *message = "the Gateway has no such listener";
    bool accepted = false;
    for (size_t i = 0; i < w->listener_count && a->invalid == NULL; i++) {
        struct listener *l = &w->listeners[i];
        if (!selects(l, parent, a->route))
            continue;
        if (!allows(l, a->route)) {
            reason = "NotAllowedByListeners";
            message = "the listener's allowedRoutes does not allow the route's namespace or kind";
        } else if (!attach(w, a, l)) {
            reason = "NoMatchingListenerHostname";
            message = "no hostname of the route matches the listener";
        } else {
            accepted = true;
        }
    }
    if (a->invalid != NULL) {
        reason = "UnsupportedValue";
        message = a->invalid;
    }
    struct json *one = json_new_object(w->d);
    json_set(w->d, one, "parentRef", json_copy(w->d, parent));
    json_set_str(w->d, one, "controllerName", INGRESS_CONTROLLER);
    condition(w, one, a->route, "Accepted", accepted, accepted ? "Accepted" : reason, accepted ? "" : message);
    condition(w, one, a->route, "ResolvedRefs", a->unresolved == NULL,
              a->unresolved == NULL ? "ResolvedRefs" : a->unresolved_reason,
              a->unresolved != NULL ? a->unresolved
              : a->note != NULL     ? a->note
                                    : "");
    json_append(parents, one);
}

static bool is_ours(const struct work *w, const struct json *parent, const struct json *route)
{
    for (size_t i = 0; i < w->listener_count; i++)
        if (is_parent(&w->listeners[i], parent, route))
            return true;
    return false;
}

/* The status entries of other controllers are kept. */
static void add_route(struct work *w, const struct json *route)
{
    struct attached a = {.route = route};
    struct json *parents = json_new_array(w->d);
    struct json_iterator given = json_iterate(json_at(route, "status.parents")),
                         i = json_iterate(json_at(route, "spec.parentRefs"));
    bool was_ours = false;
    while (json_next(&given))
        if (slice_is(json_string_at(given.value, "controllerName"), INGRESS_CONTROLLER))
            was_ours = true;
        else
            json_append(parents, json_copy(w->d, given.value));
    for (size_t count = 0; count < PARENTS_MAX && json_next(&i);) {
        if (!is_ours(w, i.value, route))
            continue;
        count++;
        if (a.rules == NULL)
            read_rules(w, &a);
        add_parent(w, &a, i.value, parents);
    }
    if (a.rules != NULL || was_ours)
        json_set(w->d, status_for(w, "httproutes", route), "parents", parents);
}

/* --- all --- */

static int more(size_t a, size_t b) { return (a < b) - (a > b); }

/* The order of HTTPRouteRule: the most specific host, path, method, headers and parameters, then the oldest route. */
static int by_precedence(const void *x, const void *y)
{
    const struct gateway_match *a = x, *b = y;
    const int orders[] = {
        more(!a->any_host && !a->wildcard, !b->any_host && !b->wildcard),
        more(a->host_bytes, b->host_bytes),
        more(a->match.exact, b->match.exact),
        more(a->match.path_bytes, b->match.path_bytes),
        more(a->match.method, b->match.method),
        more(a->match.headers, b->match.headers),
        more(a->match.parameters, b->match.parameters),
        more(b->sequence, a->sequence),
    };
    int order = 0;
    for (size_t i = 0; order == 0 && i < ARRAY_LEN(orders); i++)
        order = orders[i];
    return order;
}

void gateways_make(const struct gateway_input *in, struct model *m, struct json_doc *d, struct gateways *ret)
{
    struct work w = {.in = in, .model = m, .d = d, .out = ret};
    const struct json **routes = mem_alloc((in->route_count + 1) * sizeof *routes);
    *ret = (struct gateways){.matches = NULL};
    for (size_t i = 0; i < in->class_count; i++)
        if (is_our_class(in->classes[i])) {
            const bool plain = json_at(in->classes[i], "spec.parametersRef") == NULL;
            condition(&w, status_for(&w, "gatewayclasses", in->classes[i]), in->classes[i], "Accepted", plain,
                      plain ? "Accepted" : "InvalidParameters", plain ? "" : "spec.parametersRef is not supported");
        }
    for (size_t i = 0; i < in->gateway_count; i++)
        if (is_our_gateway(&w, in->gateways[i]))
            add_gateway(&w, in->gateways[i]);
    if (in->route_count > 0)
        memcpy(routes, in->routes, in->route_count * sizeof *routes);
    qsort(routes, in->route_count, sizeof *routes, model_by_age);
    for (size_t i = 0; i < in->route_count; i++)
        if (json_at(routes[i], "metadata.deletionTimestamp") == NULL)
            add_route(&w, routes[i]);
    for (size_t i = 0; i < w.listener_count; i++)
        json_set_int(d, w.listeners[i].status, "attachedRoutes", w.listeners[i].attached);
    if (ret->match_count > 0)
        qsort(ret->matches, ret->match_count, sizeof *ret->matches, by_precedence);
    mem_free(w.listeners);
    mem_free(routes);
}

void gateways_release(struct gateways *g)
{
    mem_free(g->matches);
    mem_free(g->statuses);
    *g = (struct gateways){.matches = NULL};
}
