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

struct slice gateway_served_version(const struct json *definition)
{
    struct slice version = SLICE("");
    bool is_established = false;
    for (struct json_iterator i = json_iterate(json_at(definition, "status.conditions")); json_next(&i);)
        is_established |= slice_is(json_string_at(i.value, "type"), "Established") &&
                          slice_is(json_string_at(i.value, "status"), "True");
    for (struct json_iterator i = json_iterate(json_at(definition, "spec.versions")); is_established && json_next(&i);)
        if (json_bool_at(i.value, "served", false) && !slice_is(version, "v1"))
            version = json_string_at(i.value, "name");
    return version;
}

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

/* Among routes and rules without a host, the oldest has precedence over those of other namespaces and Gateways. */
static bool comes_second(const struct gateway_work *w, const struct host_claim *c)
{
    const struct host_claim *first = &w->hostless;
    if (first->object == NULL || slice_equal(first->namespace, c->namespace))
        return false;
    if (c->kind == OWNER_INGRESS)
        return first->kind == OWNER_ROUTE;
    return !model_is_older(c->object, first->object) && !slice_equal(first->gateway, c->gateway);
}

/* False: the route does not get the host. */
static bool add_host(struct gateway_work *w, struct attached *a, const struct listener *l, struct slice host)
{
    const struct host_claim claim = listener_claim(l, OWNER_ROUTE, a->route, host);
    struct gateway_match match = {l->door, host, .is_passthrough = l->protocol == LISTENER_TLS};
    enum host_verdict verdict = HOST_SERVED;
    if (!l->good || a->rule_count == 0 || listener_cedes(l, host))
        return true;

    if (l->door == 0 && host.size == 0) {
        if (w->hostless.object == NULL || model_is_older(a->route, w->hostless.object))
            w->hostless = claim;
        match.fallback = comes_second(w, &claim);
    } else if (l->door == 0) {
        host_owners_add(w->in->claims, claim);
        verdict = host_owners_judge(w->model->owners, &claim);
    }

    if (verdict == HOST_SERVED)
        add_matches(w, a, l, match);
    else if (a->lost.object == NULL)
        a->lost = claim;
    a->awaits_record |= verdict == HOST_UNRECORDED;
    return verdict == HOST_SERVED;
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
    return any ? NULL : host_owners_explain(w->model->owners, &a->lost, &w->model->arena);
}

/* A rejected route claims no new host, so it closes paths only where no other namespace has one. */
static void attach_rejected(struct gateway_work *w, const struct attached *a, const struct listener *l)
{
    struct slice hosts[GATEWAY_HOSTNAMES_MAX];

    if (a->rule_count == 0 || l->refusal != NULL || !l->good || !listener_allows(w, l, a))
        return;

    const size_t count = common_hosts(l, a->route, hosts);
    for (size_t i = 0; i < count; i++) {
        const struct host_claim claim = listener_claim(l, OWNER_ROUTE, a->route, hosts[i]);
        const bool yields =
            l->door == 0 &&
            (hosts[i].size == 0 ? comes_second(w, &claim) : host_owners_judge(w->model->owners, &claim) == HOST_TAKEN);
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

/* A route that is not served still speaks for its namespace's hosts, by its annotation. */
static void add_idle_claims(struct gateway_work *w, const struct json *route)
{
    struct json_iterator i = json_iterate(json_at(route, "spec.hostnames"));
    while (i.position < GATEWAY_HOSTNAMES_MAX && json_next(&i)) {
        struct host_claim c = host_claim_of(OWNER_ROUTE, route, json_string(i.value));
        c.gateway = gateway_namespace_of(json_element(json_at(route, "spec.parentRefs"), 0), route);
        c.is_idle = true;
        if (model_is_host(c.pattern))
            host_owners_add(w->in->claims, c);
    }
}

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
    add_idle_claims(w, a->route);
    if (a->lost.object != NULL)
        model_report_host(w->model, &a->lost);
    if ((a->rules != NULL || was_ours) && !a->awaits_record)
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

static void find_hostless_ingress(struct gateway_work *w)
{
    const struct model *m = w->model;
    for (size_t i = 0; w->hostless.object == NULL && i < m->route_count; i++)
        if (m->routes[i].host[0] == '\0')
            w->hostless = host_claim_of(OWNER_INGRESS, m->routes[i].ingress, SLICE(""));
}

/* An Ingress gets only what a route of another namespace, with which it shares its host, does not match. */
static void yield_to_routes(struct gateway_work *w, struct route *r)
{
    struct model *m = w->model;
    const struct host_claim claim = host_claim_of(OWNER_INGRESS, r->ingress, slice_str(r->host));
    const struct host_owner *owner = host_owners_find(m->owners, claim.pattern);
    const struct json *first = r->host[0] == '\0' ? w->hostless.object : NULL;

    r->yields = first != NULL ? comes_second(w, &claim) : host_owner_precedes(owner, &claim);
    if (!r->yields || (r > m->routes && r[-1].host == r->host))
        return;

    first = first != NULL ? first : owner->object;
    model_problem(m, r->ingress, "Taken",
                  arena_printf(&m->arena, "the route %.*s/%.*s has precedence for %s",
                               SLICE_ARGS(json_string_at(first, "metadata.namespace")),
                               SLICE_ARGS(json_string_at(first, "metadata.name")),
                               r->host[0] == '\0' ? "all other hosts" : r->host));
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
    find_hostless_ingress(&w);
    for (struct attached *a = routes; a->route != NULL; a++)
        add_route(&w, a);
    for (size_t i = 0; i < m->route_count; i++)
        yield_to_routes(&w, &m->routes[i]);
    listeners_finish(&w);
    policies_finish(&w);
    model_settle_tls(m);
    if (ret->match_count > 0)
        qsort(ret->matches, ret->match_count, sizeof *ret->matches, by_precedence);
    struct map *const maps[] = {&w.listeners, &w.grants, &w.policies, &w.doors};
    for (size_t i = 0; i < ARRAY_LEN(maps); i++)
        map_release(maps[i]);
    MAP_RELEASE_WITH(&w.bytes.claims, fair_leave);
}

/* A route claims a host only if it attaches to a listener, which takes a trial. That ignores what this node's HAProxy
 * refuses, so that all nodes agree. */
void gateways_settle_hosts(const struct model_input *ingresses, const struct gateway_input *in,
                           const struct host_record *record, struct host_owners *ret)
{
    SCOPED(model_release) struct model scratch = {};
    SCOPED(gateways_release) struct gateways made = {};
    struct gateway_input trial = *in;
    trial.excluded = NULL;
    trial.claims = ret;

    host_owners_init(ret, in->namespaces);
    model_add_claims(ingresses, ret);
    model_make(&(struct model_input){}, &scratch);
    gateways_make(&trial, &scratch, &made);
    host_record_settle(record, ret);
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
