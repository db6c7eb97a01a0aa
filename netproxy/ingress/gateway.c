/* Converts HTTPRoutes to matches and statuses; see gateway.h. */
#include "common/base.h"

#include "common/work_budget.h"
#include "netproxy/ingress/gateway_parts.h"

#include <stdlib.h>

#define BACKEND_REFS_MAX 16 /* per rule; this and the weight are limits of the Gateway API, which a CRD may lack */
#define WEIGHT_MAX 1000000
#define PARENTS_MAX 32 /* these two are limits of the Gateway API too */
#define HOSTNAMES_MAX 16
#define ROUTE_MATCHES_MAX 8192 /* per route: matches × hostnames × listeners */
#define BACKEND_BYTES 1024     /* charged for a separate backend, and for each of its servers */
#define SERVER_BYTES 256

/* --- HTTPRoutes --- */

/* The intersection of two hostnames, each of which may be a wildcard or empty. False: they are disjoint. */
static bool intersect(struct slice a, struct slice b, struct slice *ret)
{
    *ret = gateway_host_includes(a, b) ? b : a;
    return gateway_host_includes(a, b) || gateway_host_includes(b, a);
}

struct rule {
    struct gateway_choice *choices;
    size_t choice_count;
    const struct json *matches;
    const char *filters; /* lines of a backend section, or NULL */
};

struct attached {
    const struct json *route;
    struct rule *rules;
    size_t rule_count;
    const char *invalid;    /* why the route is rejected, or NULL */
    const char *note;       /* a warning for its author, or NULL */
    const char *unresolved; /* a reference that cannot be resolved */
    const char *unresolved_reason;
    const char *taken; /* the message about a host of another namespace, or NULL */
    /* Each match is written once for each host and listener, so a small route can expand to gigabytes. */
    size_t copies, copies_bytes; /* their number, and the names that they add to a match */
    struct work_budget budget;   /* a unit of work is a copy of a match */
};

static const char *choice_of(struct gateway_work *w, struct attached *a, const struct json *reference)
{
    const struct slice kind = json_string_at(reference, "kind"), group = json_string_at(reference, "group");
    const struct slice own = json_string_at(a->route, "metadata.namespace"),
                       namespace = gateway_namespace_of(reference, a->route);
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
 * the prefix. `*ret_bytes` is the size of their ACLs. */
static int validate_matches(const struct json *matches, struct route_match *ret_first, size_t *ret_bytes,
                            struct err *reterr)
{
    struct json_iterator i = json_iterate(matches);
    struct buf text = {0};
    int rv = 0;
    *ret_first = (struct route_match){.path_bytes = 0};
    *ret_bytes = 0;
    while (rv == 0 && json_next(&i)) {
        struct route_match m;
        size_t tests;
        rv = route_match(i.value, "", &text, &tests, &m, reterr);
        *ret_bytes += text.size + tests * GATEWAY_LINE_BYTES;
        buf_reset(&text);
        if (i.position == 1)
            *ret_first = m;
    }
    buf_release(&text);
    return rv;
}

static int read_choices(struct gateway_work *w, struct attached *a, const struct json *references, struct rule *ret,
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

static int charge_rule(const struct gateway_work *w, struct attached *a, const struct rule *r, size_t test_bytes,
                       struct err *reterr)
{
    const size_t matches = MAX(json_size(r->matches), (size_t)1);
    size_t choice_bytes = 0, backend_bytes = 0;
    for (size_t k = 0; k < r->choice_count; k++) {
        const struct slice name = slice_str(r->choices[k].backend);
        const struct backend *like = name.size == 0 ? NULL : map_get(&w->model->backends.by_name, name);
        choice_bytes += GATEWAY_LINE_BYTES + name.size + json_string_at(a->route, "metadata.name").size;
        if (r->filters != NULL)
            backend_bytes +=
                BACKEND_BYTES + strlen(r->filters) + (like == NULL ? 0 : like->server_count * SERVER_BYTES);
    }
    if (!work_budget_spend(&a->budget, a->copies * matches, 0))
        return err_set(reterr, ERR_INVALID,
                       "combinations of matches, hostnames and listeners: at most %d are supported", ROUTE_MATCHES_MAX);
    if (!work_budget_spend(&a->budget, 0,
                           a->copies * (test_bytes + matches * choice_bytes) + matches * a->copies_bytes +
                               backend_bytes))
        return err_set(reterr, ERR_INVALID,
                       "the route expands to more than %zu MiB of configuration: use fewer hostnames, listeners, "
                       "matches or filters",
                       GATEWAY_ROUTE_BYTES_MAX >> 20);
    return 0;
}

static int read_rule(struct gateway_work *w, struct attached *a, const struct json *rule, struct rule *ret,
                     struct err *reterr)
{
    struct arena *arena = &w->model->arena;
    const struct json *references = json_get(rule, "backendRefs");
    struct route_match first;
    struct buf lines = {0};
    bool responds = false;
    size_t test_bytes = 0;
    int rv = route_check_members(rule, "name matches filters backendRefs", "rules", reterr);
    ret->matches = json_get(rule, "matches");
    ret->choices = arena_alloc(arena, (json_size(references) + 1) * sizeof *ret->choices);
    if (rv == 0)
        rv = validate_matches(ret->matches, &first, &test_bytes, reterr);
    if (rv == 0)
        rv = route_filters(json_get(rule, "filters"), first.path_bytes, &lines, &responds, reterr);
    if (rv == 0 && !responds)
        rv = read_choices(w, a, references, ret, reterr);
    if (rv == 0 && ret->choice_count == 0)
        ret->choices[ret->choice_count++] = (struct gateway_choice){responds ? NULL : BACKEND_INVALID, 1};
    ret->filters = rv == 0 && lines.size > 0 ? arena_strdup(arena, buf_slice(&lines)) : NULL;
    buf_release(&lines);
    return rv != 0 ? rv : charge_rule(w, a, ret, test_bytes, reterr);
}

/* A rule with filters gets separate backends, whose sections hold the filters. */
static void add_filtered_backends(struct gateway_work *w, const struct attached *a, size_t index)
{
    const struct rule *r = &a->rules[index];
    for (size_t k = 0; r->filters != NULL && k < r->choice_count; k++) {
        struct gateway_choice *c = &r->choices[k];
        if (c->backend != NULL && strcmp(c->backend, BACKEND_INVALID) == 0)
            continue;
        const char *name = arena_printf(&w->model->arena, "%.*s_%.*s_rule-%zu-%zu",
                                        SLICE_ARGS(json_string_at(a->route, "metadata.namespace")),
                                        SLICE_ARGS(json_string_at(a->route, "metadata.name")), index, k);
        backends_add(&w->model->backends, c->backend, name, r->filters);
        c->backend = name;
    }
}

/* NULL: the parent is not a Gateway of this controller. */
static struct listeners *listeners_of(const struct gateway_work *w, const struct json *parent, const struct json *route)
{
    const struct slice kind = json_string_at(parent, "kind");
    if (kind.size > 0 && !slice_is(kind, "Gateway"))
        return NULL;
    return listeners_find(w, gateway_namespace_of(parent, route), json_string_at(parent, "name"));
}

static bool selects(const struct listener *l, const struct json *parent)
{
    const struct slice section = json_string_at(parent, "sectionName");
    const int64_t port = json_int_at(parent, "port", 0);
    return (section.size == 0 || slice_equal(json_string_at(l->spec, "name"), section)) &&
           (port == 0 || port == json_int_at(l->spec, "port", 0));
}

static size_t common_hosts(const struct listener *l, const struct json *route, struct slice ret[HOSTNAMES_MAX])
{
    const struct json *hosts = json_at(route, "spec.hostnames");
    size_t count = 0;
    if (json_size(hosts) == 0)
        ret[count++] = l->hostname;
    for (struct json_iterator i = json_iterate(hosts); count < HOSTNAMES_MAX && json_next(&i);)
        count += intersect(l->hostname, json_string(i.value), &ret[count]);
    return count;
}

static void count_copies(const struct gateway_work *w, struct attached *a)
{
    struct slice hosts[HOSTNAMES_MAX];
    for (struct json_iterator parent = json_iterate(json_at(a->route, "spec.parentRefs")); json_next(&parent);) {
        const struct listeners *of = listeners_of(w, parent.value, a->route);
        for (size_t i = 0; of != NULL && i < of->count; i++) {
            const size_t count = selects(&of->all[i], parent.value) ? common_hosts(&of->all[i], a->route, hosts) : 0;
            a->copies += count;
            for (size_t k = 0; k < count; k++)
                a->copies_bytes += GATEWAY_LINE_BYTES + hosts[k].size;
        }
    }
}

static void read_rules(struct gateway_work *w, struct attached *a)
{
    const struct json *rules = json_at(a->route, "spec.rules");
    struct json_iterator i = json_iterate(rules), host = json_iterate(json_at(a->route, "spec.hostnames"));
    struct err why;
    a->invalid = model_excludes(w->model, w->in->excluded, a->route);
    if (json_size(json_at(a->route, "spec.parentRefs")) > PARENTS_MAX)
        a->invalid = arena_printf(&w->model->arena, "parentRefs: at most %d are supported", PARENTS_MAX);
    else if (json_size(json_at(a->route, "spec.hostnames")) > HOSTNAMES_MAX)
        a->invalid = arena_printf(&w->model->arena, "hostnames: at most %d are supported", HOSTNAMES_MAX);
    else
        count_copies(w, a);
    a->budget = (struct work_budget){.work = ROUTE_MATCHES_MAX, .bytes = GATEWAY_ROUTE_BYTES_MAX};
    while (json_next(&host))
        if (!model_is_host(json_string(host.value)))
            a->invalid = "hostnames: an entry is not a valid host name";
    a->rules = arena_alloc(&w->model->arena, (json_size(rules) + 1) * sizeof *a->rules);
    while (a->invalid == NULL && json_next(&i)) {
        if (read_rule(w, a, i.value, &a->rules[a->rule_count], &why) != 0)
            a->invalid = arena_strdup(&w->model->arena, slice_str(why.message));
        a->rule_count++;
    }
    if (a->invalid == NULL)
        a->invalid = gateway_charge(w, a->route, GATEWAY_ROUTE_BYTES_MAX - a->budget.bytes);
    for (size_t r = 0; a->invalid == NULL && r < a->rule_count; r++)
        add_filtered_backends(w, a, r);
}

/* One host of a route on one listener. */
struct place {
    const struct json *route;
    const struct listener *listener;
    struct slice host;
    bool fallback;
};

/* `match` NULL: all requests for the host. validate_matches has validated it. */
static void add_match(struct gateway_work *w, const struct place *at, const struct rule *rule, const struct json *match)
{
    const struct listener *l = at->listener;
    const struct slice host = at->host;
    struct gateways *g = w->out;
    struct arena *arena = &w->model->arena;
    struct buf tests = {0}, condition = {0};
    struct gateway_match m = {.choices = rule->choices, .choice_count = rule->choice_count, .sequence = g->match_count};
    const char *name = arena_printf(arena, "m%zu", g->match_count);
    size_t count = 0;
    m.fallback = at->fallback;
    m.any_host = host.size == 0;
    m.wildcard = slice_has_prefix(host, SLICE("*."));
    m.host_bytes = host.size;
    buf_append_str(&tests, "");
    if (!m.any_host) {
        buf_printf(&tests, "    acl %s.host var(txn.host) %s -- %.*s\n", name, m.wildcard ? "-m end" : "-m str",
                   SLICE_ARGS(m.wildcard ? slice_from(host, 1) : host));
        buf_printf(&condition, " %s.host", name);
    }
    if (m.any_host || m.wildcard) {
        buf_printf(&tests,
                   "    acl %s.owner var(txn.owner) -m sub " OWNER_NONE " " OWNER_NAMESPACE " " OWNER_GATEWAYS "\n",
                   name, SLICE_ARGS(json_string_at(at->route, "metadata.namespace")),
                   SLICE_ARGS(json_string_at(l->gateway, "metadata.namespace")));
        buf_printf(&condition, " %s.owner%s", name, l->isolation);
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

/* False: another namespace has the host. */
static bool add_host(struct gateway_work *w, struct attached *a, const struct listener *l, struct slice host)
{
    struct model *m = w->model;
    if (!l->good || a->rule_count == 0 || listener_cedes(l, host))
        return true;
    const struct host_owner *owner =
        host_owners_claim(&m->owners, host, (struct host_owner){OWNER_ROUTE, a->route, l->gateway, false});
    if (owner != NULL && host.size > 0) {
        if (a->taken == NULL)
            a->taken = arena_printf(&m->arena, "%.*s is not served: it belongs to the older %s", SLICE_ARGS(host),
                                    host_owner_name(owner, &m->arena));
        return false;
    }
    const struct place at = {a->route, l, host, .fallback = owner != NULL};
    for (size_t r = 0; r < a->rule_count; r++) {
        struct json_iterator i = json_iterate(a->rules[r].matches);
        if (json_size(a->rules[r].matches) == 0)
            add_match(w, &at, &a->rules[r], NULL);
        while (json_next(&i))
            add_match(w, &at, &a->rules[r], i.value);
    }
    return true;
}

/* Returns why the route does not attach to the listener, or NULL. */
static const char *attach(struct gateway_work *w, struct attached *a, struct listener *l, const char **ret_reason)
{
    struct slice hosts[HOSTNAMES_MAX];
    bool any = false;
    *ret_reason = "NotAllowedByListeners";
    if (l->refusal != NULL)
        return "the listener is not accepted: see its conditions";
    if (!listener_allows(w, l, a->route))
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
        reason = "UnsupportedValue";
        message = a->invalid;
    }
    struct json *one = json_new_object(w->d);
    json_set(w->d, one, "parentRef", json_copy(w->d, parent));
    json_set_str(w->d, one, "controllerName", INGRESS_CONTROLLER);
    gateway_condition(w, one, a->route, "Accepted", accepted, accepted ? "Accepted" : reason, accepted ? "" : message);
    gateway_condition(w, one, a->route, "ResolvedRefs", a->unresolved == NULL,
                      a->unresolved == NULL ? "ResolvedRefs" : a->unresolved_reason,
                      a->unresolved != NULL ? a->unresolved
                      : a->note != NULL     ? a->note
                                            : "");
    json_append(parents, one);
}

/* The status entries of other controllers are kept. */
static void add_route(struct gateway_work *w, const struct json *route)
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
        if (listeners_of(w, i.value, route) == NULL)
            continue;
        count++;
        if (a.rules == NULL)
            read_rules(w, &a);
        add_parent(w, &a, i.value, parents);
    }
    if (a.taken != NULL)
        model_problem(w->model, route, "Taken", a.taken);
    if (a.rules != NULL || was_ours)
        json_set(w->d, gateway_status_for(w, "httproutes", route), "parents", parents);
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

static void claim_for_ingress(struct model *m, const struct route *r)
{
    const struct host_owner claimant = {OWNER_INGRESS, r->ingress, NULL, strcmp(r->backend, BACKEND_FORBIDDEN) == 0};
    const struct host_owner *owner = host_owners_claim(&m->owners, slice_str(r->host), claimant);
    if (owner != NULL && (r == m->routes || r[-1].host != r->host))
        model_problem(m, r->ingress, "Taken",
                      arena_printf(&m->arena, "the older %s has precedence for %s", host_owner_name(owner, &m->arena),
                                   r->host[0] == '\0' ? "all other hosts" : r->host));
}

static void claim_for_listeners(struct gateway_work *w, const struct json *gateway)
{
    const struct listeners *of =
        listeners_find(w, json_string_at(gateway, "metadata.namespace"), json_string_at(gateway, "metadata.name"));
    for (size_t i = 0; of != NULL && i < of->count; i++)
        if (of->all[i].refusal == NULL && of->all[i].hostname.size > 0) /* a conflict is reported for its routes */
            (void)host_owners_claim(&w->model->owners, of->all[i].hostname,
                                    (struct host_owner){OWNER_LISTENER, gateway, gateway, false});
}

static bool is_next(const struct json *object, const struct json *other)
{
    return object != NULL && (other == NULL || !model_is_older(other, object));
}

/* Merges the three kinds by age. Within one second, Ingresses come first and routes last. */
static void add_by_age(struct gateway_work *w, const struct json **gateways, const struct json **routes)
{
    struct model *m = w->model;
    for (size_t i = 0; i < m->route_count || *gateways != NULL || *routes != NULL;) {
        const struct json *ingress = i < m->route_count ? m->routes[i].ingress : NULL;
        if (is_next(ingress, *gateways) && is_next(ingress, *routes))
            claim_for_ingress(m, &m->routes[i++]);
        else if (is_next(*gateways, *routes))
            claim_for_listeners(w, *gateways++);
        else
            add_route(w, *routes++);
    }
}

/* The list ends with NULL, and lacks the objects that are being deleted. */
static const struct json **oldest_first(struct arena *arena, const struct json *const *objects, size_t count)
{
    const struct json **list = arena_alloc(arena, (count + 1) * sizeof *list);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++)
        if (json_at(objects[i], "metadata.deletionTimestamp") == NULL)
            list[kept++] = objects[i];
    qsort(list, kept, sizeof *list, model_by_age);
    list[kept] = NULL;
    return list;
}

void gateways_make(const struct gateway_input *in, struct model *m, struct json_doc *d, struct gateways *ret)
{
    struct gateway_work w = {.in = in, .model = m, .d = d, .out = ret, .bytes.capacity = GATEWAY_TOTAL_BYTES_MAX};
    const struct json **gateways = oldest_first(&m->arena, in->gateways, in->gateway_count);
    *ret = (struct gateways){.matches = NULL};
    for (size_t i = 0; i < in->class_count; i++)
        listeners_add_class(&w, in->classes[i]);
    for (size_t i = 0; gateways[i] != NULL; i++)
        listeners_add(&w, gateways[i]);
    if (in->route_count > 0)
        add_by_age(&w, gateways, oldest_first(&m->arena, in->routes, in->route_count));
    listeners_finish(&w);
    model_settle_certificates(m);
    if (ret->match_count > 0)
        qsort(ret->matches, ret->match_count, sizeof *ret->matches, by_precedence);
}

void gateways_release(struct gateways *g)
{
    mem_free(g->matches);
    mem_free(g->statuses);
    buf_release(&g->listener_tests);
    *g = (struct gateways){.matches = NULL};
}
