/* Attaches routes to listeners, and builds their matches and statuses; see gateway.h. */
#include "common/base.h"

#include "netproxy/ingress/gateway/gateway_parts.h"

#include <stdlib.h>

const struct gateway_names gateway_names[GATEWAY_KINDS] = {
    [GATEWAY_CLASSES] = {"GatewayClass", "gatewayclasses"},
    [GATEWAY_GATEWAYS] = {"Gateway", "gateways"},
    [GATEWAY_HTTP_ROUTES] = {"HTTPRoute", "httproutes"},
    [GATEWAY_GRPC_ROUTES] = {"GRPCRoute", "grpcroutes"},
    [GATEWAY_TLS_ROUTES] = {"TLSRoute", "tlsroutes"},
    [GATEWAY_GRANTS] = {"ReferenceGrant", "referencegrants"},
    [GATEWAY_TLS_POLICIES] = {"BackendTLSPolicy", "backendtlspolicies"},
};

/* --- routes --- */

/* The intersection of two hostnames, each of which may be a wildcard or empty. False: they are disjoint. */
static bool intersect(struct slice a, struct slice b, struct slice *ret)
{
    *ret = gateway_host_includes(a, b) ? b : a;
    return gateway_host_includes(a, b) || gateway_host_includes(b, a);
}

static bool selects(const struct listener *l, const struct json *parent)
{
    const struct slice section = json_string_at(parent, "sectionName");
    const int64_t port = json_int_at(parent, "port", 0);
    return (section.size == 0 || slice_equal(json_string_at(l->spec, "name"), section)) &&
           (port == 0 || port == json_int_at(l->spec, "port", 0));
}

static size_t common_hosts(const struct listener *l, const struct json *route, struct slice ret[GATEWAY_HOSTNAMES_MAX])
{
    const struct json *hosts = json_at(route, "spec.hostnames");
    size_t count = 0;
    if (json_size(hosts) == 0)
        ret[count++] = l->hostname;
    for (struct json_iterator i = json_iterate(hosts); count < GATEWAY_HOSTNAMES_MAX && json_next(&i);)
        count += intersect(l->hostname, json_string(i.value), &ret[count]);
    return count;
}

static void count_copies(const struct gateway_work *w, struct attached *a)
{
    struct slice hosts[GATEWAY_HOSTNAMES_MAX];
    for (struct json_iterator parent = json_iterate(json_at(a->route, "spec.parentRefs")); json_next(&parent);) {
        const struct listeners *of = listeners_of(w, parent.value, a->route);
        for (size_t i = 0; of != NULL && i < of->count; i++) {
            const size_t count = selects(&of->all[i], parent.value) ? common_hosts(&of->all[i], a->route, hosts) : 0;
            a->copies += count;
            for (size_t k = 0; k < count; k++)
                a->copies_bytes += GATEWAY_ENTRY_BYTES + hosts[k].size;
        }
    }
}

static void read_route(struct gateway_work *w, struct attached *a)
{
    a->invalid = model_excludes(w->model, w->in->excluded, a->route);
    if (json_size(json_at(a->route, "spec.parentRefs")) > GATEWAY_PARENTS_MAX)
        a->invalid = arena_printf(&w->model->arena, "parentRefs: at most %d are supported", GATEWAY_PARENTS_MAX);
    else if (json_size(json_at(a->route, "spec.hostnames")) > GATEWAY_HOSTNAMES_MAX)
        a->invalid = arena_printf(&w->model->arena, "hostnames: at most %d are supported", GATEWAY_HOSTNAMES_MAX);
    else
        count_copies(w, a);
    for (struct json_iterator host = json_iterate(json_at(a->route, "spec.hostnames")); json_next(&host);)
        if (!model_is_host(json_string(host.value)))
            a->invalid = "hostnames: an entry is not a valid host name";
    gateway_read_rules(w, a);
}

/* The owners of the hosts that a wildcard may take. All routes of a dedicated Gateway share its hosts. */
static struct json *owners_for(struct gateway_work *w, const struct attached *a, const struct listener *l)
{
    struct arena *arena = &w->model->arena;
    struct json *words = json_new_array(w->d);
    if (l->door != 0)
        return words;
    json_append(words, json_new_str(w->d, OWNER_NONE));
    json_append(words, json_new_str(w->d, arena_printf(arena, OWNER_NAMESPACE,
                                                       SLICE_ARGS(json_string_at(a->route, "metadata.namespace")))));
    json_append(words, json_new_str(w->d, arena_printf(arena, OWNER_GATEWAYS,
                                                       SLICE_ARGS(json_string_at(l->gateway, "metadata.namespace")))));
    return words;
}

static void add_matches(struct gateway_work *w, const struct attached *a, const struct listener *l,
                        struct gateway_match like)
{
    struct gateways *g = w->out;
    const bool owns_host = a->invalid == NULL && like.host.size > 0 && like.host.data[0] != '*';
    const struct json *owners = !owns_host ? owners_for(w, a, l) : NULL;
    for (const struct rule *r = a->rules; r < a->rules + a->rule_count; r++)
        for (struct json_iterator i = json_iterate(r->matches); json_next(&i);) {
            like.rule = json_share(w->d, i.value);
            like.sequence = g->match_count;
            if (l->door == 0 && !like.is_passthrough)
                json_set_bool(w->d, like.rule, "is_tls", l->protocol == LISTENER_HTTPS);
            if (l->door == 0) /* for the guards of Ingresses */
                rule_text(w->d, like.rule, "namespace", json_string_at(a->route, "metadata.namespace"));
            rule_flag(w->d, like.rule, "is_rejected", a->invalid != NULL);
            if (owners != NULL)
                json_set(w->d, like.rule, "owners", json_alias(w->d, owners));
            if (owners != NULL && l->ceded != NULL)
                json_set(w->d, like.rule, "ceded", json_alias(w->d, l->ceded));
            json_set(w->d, like.rule, "action", json_alias(w->d, r->action));
            g->matches = model_grown(g->matches, g->match_count, sizeof *g->matches);
            g->matches[g->match_count++] = like;
        }
}

/* False: another namespace has the host. */
static bool add_host(struct gateway_work *w, struct attached *a, const struct listener *l, struct slice host)
{
    struct model *m = w->model;
    if (!l->good || a->rule_count == 0 || listener_cedes(l, host))
        return true;
    const struct host_owner claimant = {OWNER_ROUTE, a->route, l->gateway, .listener = l->hostname};
    const struct host_owner *owner = l->door != 0 ? NULL : host_owners_claim(&m->owners, host, claimant);
    if (owner != NULL && host.size > 0) {
        if (a->taken == NULL)
            a->taken = arena_printf(&m->arena, "%.*s is not served: it belongs to the %s", SLICE_ARGS(host),
                                    host_owner_name(owner, &m->arena));
        return false;
    }
    add_matches(w, a, l, (struct gateway_match){l->door, host, l->protocol == LISTENER_TLS, .fallback = owner != NULL});
    return true;
}

/* Returns why the route does not attach to the listener, or NULL. */
static const char *attach(struct gateway_work *w, struct attached *a, struct listener *l, const char **ret_reason)
{
    struct slice hosts[GATEWAY_HOSTNAMES_MAX];
    bool any = false;
    *ret_reason = "NotAllowedByListeners";
    if (l->refusal != NULL)
        return "the listener is not accepted: see its conditions";
    if (!listener_allows(w, l, a))
        return "the listener's allowedRoutes does not allow the route's namespace or kind";
    const size_t count = common_hosts(l, a->route, hosts);
    *ret_reason = count == 0 ? "NoMatchingListenerHostname" : "HostnameConflict";
    if (count == 0)
        return "no hostname of the route matches the listener";
    for (size_t i = 0; i < count; i++)
        any |= add_host(w, a, l, hosts[i]);
    l->attached += any;
    return any ? NULL : a->taken;
}

/* A mistake in a route, or a listener without its certificate, must not hand the hosts to another namespace. */
static void hold_hosts(struct gateway_work *w, struct attached *a, const struct listeners *of, const struct listener *l)
{
    const struct host_owner claimant = {OWNER_ROUTE, a->route, l->gateway, .state = CLAIM_BROKEN,
                                        .listener = l->hostname};
    const bool is_served = a->invalid == NULL && l->good && a->rule_count > 0;
    struct slice hosts[GATEWAY_HOSTNAMES_MAX];

    if (is_served || !w->model->owners.notes_claims || of->is_dedicated || l->refusal != NULL ||
        !listener_allows(w, l, a))
        return;

    const size_t count = common_hosts(l, a->route, hosts);
    for (size_t i = 0; i < count && a->held_count < GATEWAY_HELD_MAX; i++, a->held_count++)
        if (!listener_cedes(l, hosts[i]))
            host_owners_note(&w->model->owners, hosts[i], claimant);
}

/* A rejected route claims no new host, so it closes paths only where no other namespace has one. */
static void attach_rejected(struct gateway_work *w, const struct attached *a, const struct listener *l)
{
    const struct host_owner claimant = {OWNER_ROUTE, a->route, .gateway = l->gateway};
    struct slice hosts[GATEWAY_HOSTNAMES_MAX];

    if (a->rule_count == 0 || l->refusal != NULL || !l->good || !listener_allows(w, l, a))
        return;

    const size_t count = common_hosts(l, a->route, hosts);
    for (size_t i = 0; i < count; i++) {
        const bool yields = l->door == 0 && host_owners_check(&w->model->owners, hosts[i], claimant) != NULL;
        if (!listener_cedes(l, hosts[i]) && (hosts[i].size == 0 || (!yields && model_is_host(hosts[i]))))
            add_matches(w, a, l, (struct gateway_match){l->door, hosts[i], .fallback = yields});
    }
}

/* Handles a parent of the route that is a Gateway of this controller. */
static void add_parent(struct gateway_work *w, struct attached *a, const struct json *parent, struct json *parents)
{
    struct listeners *of = listeners_of(w, parent, a->route);
    const char *reason = "NoMatchingParent", *message = "the Gateway has no such listener";
    bool accepted = false;
    for (size_t i = 0; i < of->count; i++)
        if (selects(&of->all[i], parent))
            hold_hosts(w, a, of, &of->all[i]);
    for (size_t i = 0; i < of->count && a->invalid == NULL; i++)
        if (selects(&of->all[i], parent)) {
            message = attach(w, a, &of->all[i], &reason);
            accepted |= message == NULL;
        }
    if (a->invalid != NULL) {
        for (size_t i = 0; i < of->count; i++)
            if (selects(&of->all[i], parent))
                attach_rejected(w, a, &of->all[i]);
        reason = "UnsupportedValue";
        message = a->invalid;
    }
    struct json *one = json_new_object(w->d);
    json_set(w->d, one, "parentRef", json_copy(w->d, parent));
    json_set_str(w->d, one, "controllerName", INGRESS_CONTROLLER);
    gateway_condition(w, one, a->route, "Accepted", accepted, reason, accepted ? NULL : message);
    gateway_condition(w, one, a->route, "ResolvedRefs", a->unresolved == NULL, a->unresolved_reason,
                      a->unresolved != NULL ? a->unresolved : a->note);
    json_append(parents, one);
}

static bool is_same_file(const char *a, const char *b) { return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0; }

/* The status entries of other controllers are kept. */
static void add_route(struct gateway_work *w, struct attached *a)
{
    struct json_iterator i = json_iterate(json_at(a->route, "spec.parentRefs"));
    bool was_ours;
    struct json *parents = gateway_foreign_entries(w, a->route, "status.parents", &was_ours);
    for (size_t count = 0; count < GATEWAY_PARENTS_MAX && json_next(&i);) {
        const struct listeners *of = listeners_of(w, i.value, a->route);
        if (of == NULL)
            continue;
        count++;
        const char *before = a->client_file;
        a->client_file = of->client_file;
        if (a->rules == NULL)
            read_route(w, a);
        else if (a->invalid == NULL && !is_same_file(before, a->client_file))
            gateway_read_rules(w, a);
        add_parent(w, a, i.value, parents);
    }
    if (w->model->owners.notes_claims)
        detached_hold_hosts(w, a->route);
    if (a->taken != NULL)
        model_problem(w->model, a->route, "Taken", a->taken);
    if (a->rules != NULL || was_ours)
        json_set(w->d, gateway_status_for(w, a->kind, a->route), "parents", parents);
}

/* --- all --- */

static int more(size_t a, size_t b) { return (a < b) - (a > b); }

/* The router prefers the most specific host and path itself. Then come the method, headers and parameters, and the
 * oldest route. */
static int by_precedence(const void *x, const void *y)
{
    const struct gateway_match *a = x, *b = y;
    const int orders[] = {
        more(json_get(a->rule, "method") != NULL, json_get(b->rule, "method") != NULL),
        more(json_size(json_get(a->rule, "headers")), json_size(json_get(b->rule, "headers"))),
        more(json_size(json_get(a->rule, "parameters")), json_size(json_get(b->rule, "parameters"))),
        more(b->sequence, a->sequence),
    };
    int order = 0;
    for (size_t i = 0; order == 0 && i < ARRAY_LEN(orders); i++)
        order = orders[i];
    return order;
}

static void claim_for_ingress(struct model *m, struct route *r)
{
    const struct host_owner claimant = {OWNER_INGRESS, r->ingress, .gateway = NULL};
    const struct host_owner *owner = host_owners_claim(&m->owners, slice_str(r->host), claimant);
    r->yields = owner != NULL;
    if (owner != NULL && (r == m->routes || r[-1].host != r->host))
        model_problem(m, r->ingress, "Taken",
                      arena_printf(&m->arena, "the %s has precedence for %s", host_owner_name(owner, &m->arena),
                                   r->host[0] == '\0' ? "all other hosts" : r->host));
}

static void claim_for_listeners(struct gateway_work *w, const struct json *gateway)
{
    const struct listeners *of =
        listeners_find(w, json_string_at(gateway, "metadata.namespace"), json_string_at(gateway, "metadata.name"));
    for (size_t i = 0; of != NULL && !of->is_dedicated && i < of->count; i++)
        if (of->all[i].refusal == NULL && of->all[i].hostname.size > 0) /* a conflict is reported for its routes */
            (void)host_owners_claim(&w->model->owners, of->all[i].hostname,
                                    (struct host_owner){OWNER_LISTENER, gateway, .gateway = gateway});

    for (struct json_iterator i = json_iterate(json_at(gateway, "spec.listeners")); json_next(&i);)
        host_owners_note(&w->model->owners, json_string_at(i.value, "hostname"),
                         (struct host_owner){OWNER_LISTENER, gateway, gateway, .state = CLAIM_DETACHED});
}

static bool is_next(const struct json *object, const struct json *other)
{
    return object != NULL && (other == NULL || !model_is_older(other, object));
}

/* Merges the three kinds by age. Within one second, Ingresses come first and routes last. */
static void add_by_age(struct gateway_work *w, const struct json **gateways, struct attached *routes)
{
    struct model *m = w->model;
    for (size_t i = 0; i < m->route_count || *gateways != NULL || routes->route != NULL;) {
        const struct json *ingress = i < m->route_count ? m->routes[i].ingress : NULL;
        if (is_next(ingress, *gateways) && is_next(ingress, routes->route))
            claim_for_ingress(m, &m->routes[i++]);
        else if (is_next(*gateways, routes->route))
            claim_for_listeners(w, *gateways++);
        else
            add_route(w, routes++);
    }
}

/* The list ends with NULL, and lacks the objects that are being deleted. */
static const struct json **oldest_first(struct gateway_work *w, enum gateway_kind kind)
{
    const struct json *const *objects = w->in->of[kind].all;
    const size_t count = w->in->of[kind].count;
    const struct json **list = arena_alloc(&w->model->arena, (count + 1) * sizeof *list);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (json_at(objects[i], "metadata.deletionTimestamp") == NULL)
            list[kept++] = objects[i];
    qsort(list, kept, sizeof *list, model_by_age);
    list[kept] = NULL;
    return list;
}

/* The same for all kinds of routes. An element begins with its object, as model_by_age expects. */
static struct attached *routes_by_age(struct gateway_work *w)
{
    size_t count = 0;
    for (unsigned kind = GATEWAY_HTTP_ROUTES; kind <= GATEWAY_TLS_ROUTES; kind++)
        count += w->in->of[kind].count;
    struct attached *routes = arena_alloc(&w->model->arena, (count + 1) * sizeof *routes), *end = routes;
    for (unsigned kind = GATEWAY_HTTP_ROUTES; kind <= GATEWAY_TLS_ROUTES; kind++)
        for (size_t i = 0; i < w->in->of[kind].count; i++)
            if (json_at(w->in->of[kind].all[i], "metadata.deletionTimestamp") == NULL)
                *end++ = (struct attached){.route = w->in->of[kind].all[i], .kind = kind, .work = w};
    qsort(routes, (size_t)(end - routes), sizeof *routes, model_by_age);
    return routes;
}

void gateways_make(const struct gateway_input *in, struct model *m, struct gateways *ret)
{
    struct gateway_work w = {
        .in = in, .model = m, .d = m->doc, .out = ret, .bytes.pool.capacity = GATEWAY_TOTAL_BYTES_MAX};
    const struct json **gateways = oldest_first(&w, GATEWAY_GATEWAYS);
    struct attached *routes = routes_by_age(&w);
    *ret = (struct gateways){.matches = NULL};
    grants_read(&w);
    policies_read(&w, oldest_first(&w, GATEWAY_TLS_POLICIES));
    for (size_t i = 0; i < in->of[GATEWAY_CLASSES].count; i++)
        listeners_add_class(&w, in->of[GATEWAY_CLASSES].all[i]);
    for (size_t i = 0; gateways[i] != NULL; i++)
        listeners_add(&w, gateways[i]);
    for (size_t i = 0; m->owners.notes_claims && gateways[i] != NULL; i++)
        detached_add_gateway(&w, gateways[i]);
    add_by_age(&w, gateways, routes);
    listeners_finish(&w);
    policies_finish(&w);
    model_settle_tls(m);
    if (ret->match_count > 0)
        qsort(ret->matches, ret->match_count, sizeof *ret->matches, by_precedence);
    struct map *const maps[] = {&w.listeners, &w.grants, &w.policies, &w.doors, &w.listener_hosts};
    for (size_t i = 0; i < ARRAY_LEN(maps); i++)
        map_release(maps[i]);
    MAP_RELEASE_WITH(&w.bytes.claims, fair_leave);
}

bool gateways_pass_through(const struct gateways *g, const struct model *m)
{
    for (size_t i = 0; i < g->match_count; i++)
        if (g->matches[i].is_passthrough && g->matches[i].door == 0)
            return true;
    for (size_t i = 0; i < m->route_count; i++)
        if (m->routes[i].sort == ROUTE_PASSTHROUGH)
            return true;
    return false;
}

void gateways_release(struct gateways *g)
{
    mem_free(g->matches);
    mem_free(g->doors);
    mem_free(g->statuses);
    mem_free(g->writes);
    *g = (struct gateways){.matches = NULL};
}
