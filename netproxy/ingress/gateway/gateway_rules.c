/* Reads the rules of one route: their matches, filters, timeouts and backends. */
#include "common/base.h"

#include "common/duration.h"
#include "netproxy/ingress/gateway/gateway_parts.h"

#define BACKEND_REFS_MAX 16 /* per rule; this and the weight are limits of the Gateway API, which a CRD may lack */
#define WEIGHT_MAX 1000000
#define ROUTE_MATCHES_MAX 8192 /* per route: matches × hostnames × listeners */

/* --- backends --- */

static const char *unresolved(struct attached *a, const char *reason, const char *why)
{
    a->unresolved = why;
    a->unresolved_reason = reason;
    return NULL;
}

/* NULL: requests for it must fail. */
static const char *backend_of(struct attached *a, const struct json *reference, struct backend_variant v)
{
    struct gateway_work *w = a->work;
    const struct slice kind = json_string_at(reference, "kind");
    struct json *number = json_new_object(w->d);
    const char *why = NULL;
    if (json_string_at(reference, "group").size > 0 || (kind.size > 0 && !slice_is(kind, "Service")))
        return unresolved(a, "InvalidKind", "backendRefs: only Services are supported");
    if (!grants_allow(w, a->kind, a->route, "Service", reference))
        return unresolved(a, "RefNotPermitted", "backendRefs: no ReferenceGrant allows a Service of another namespace");
    json_set_int(w->d, number, "number", json_int_at(reference, "port", 0));
    const struct service_port *port =
        backends_find(&w->model->backends, &w->in->view, gateway_namespace_of(reference, a->route),
                      json_string_at(reference, "name"), number, &why);
    if (port == NULL)
        return unresolved(a, "BackendNotFound", why);
    a->note = why == NULL ? a->note : why;
    if (a->kind == GATEWAY_TLS_ROUTES)
        v.protocol = BACKEND_TCP;
    else if (a->kind == GATEWAY_GRPC_ROUTES)
        v.protocol = BACKEND_HTTP2;
    if (a->kind != GATEWAY_TLS_ROUTES && !policies_apply(w, a, reference, port, &v))
        return NULL;
    if (v.protocol == BACKEND_HTTP2 && port->protocol == BACKEND_HTTPS)
        v.protocol = BACKEND_HTTP2_TLS;
    const char *name = backends_use(&w->model->backends, port, &v, a->route, &why);
    return name != NULL ? name : unresolved(a, "BackendNotFound", why);
}

static const char *mirror_backend(void *arg, const struct json *reference)
{
    return backend_of(arg, reference, (struct backend_variant){0});
}

/* gRPC's clients take 503 as UNAVAILABLE. */
static struct json *failing_target(const struct attached *a)
{
    return rule_response(a->work->d, a->kind == GATEWAY_GRPC_ROUTES ? 503 : 500, "the route leads to no Service");
}

static int read_targets(struct attached *a, const struct route_context *c, const struct json *references,
                        const struct backend_variant *v, struct json *targets, struct err *reterr)
{
    int rv = 0;
    if (json_size(references) > BACKEND_REFS_MAX)
        return err_set(reterr, ERR_INVALID, "backendRefs: at most %d are supported", BACKEND_REFS_MAX);
    for (struct json_iterator i = json_iterate(references); rv == 0 && json_next(&i);) {
        const int64_t weight = json_int_at(i.value, "weight", 1);
        bool responds;
        rv = route_check_members(i.value,
                                 a->kind == GATEWAY_TLS_ROUTES ? "group kind name namespace port weight"
                                                               : "group kind name namespace port weight filters",
                                 "backendRefs", reterr);
        if (rv == 0 && weight > WEIGHT_MAX)
            rv = err_set(reterr, ERR_INVALID, "backendRefs.weight: at most %d is supported", WEIGHT_MAX);
        if (rv != 0 || weight <= 0)
            continue;
        const char *backend = backend_of(a, i.value, *v);
        struct json *target = backend == NULL ? failing_target(a) : json_new_object(c->d);
        if (backend != NULL)
            backends_set_target(&a->work->model->backends, backend, c->d, target);
        rule_number(c->d, target, "weight", json_size(references) > 1 ? weight : 0);
        rv = route_filters(c, json_get(i.value, "filters"), target, &responds, reterr);
        json_append(targets, target);
    }
    return rv;
}

/* HAProxy limits the silence of a backend, which is the whole wait unless the response comes in parts. */
static int read_timeouts(const struct json *timeouts, struct backend_variant *ret, struct err *reterr)
{
    for (struct json_iterator i = json_iterate(timeouts); json_next(&i);) {
        int64_t ns;
        if (!duration_parse_ns(json_string(i.value), &ns) || ns < 0)
            return err_set(reterr, ERR_INVALID, "timeouts.%.*s is not a duration", SLICE_ARGS(i.key));
        const unsigned ms = ns == 0 || ns / 1000000 > BACKEND_TIMEOUT_MS_MAX ? BACKEND_TIMEOUT_MS_MAX
                                                                             : (unsigned)MAX(ns / 1000000, (int64_t)1);
        ret->response_ms = ret->response_ms == 0 ? ms : MIN(ret->response_ms, ms);
    }
    return route_check_members(timeouts, "request backendRequest", "timeouts", reterr);
}

/* --- rules --- */

static int read_matches(const struct route_context *c, const struct json *matches, struct rule *ret, struct err *reterr)
{
    struct json_iterator i = json_iterate(matches);
    int rv = 0;
    ret->matches = json_new_array(c->d);
    while (rv == 0 && (json_next(&i) || json_size(ret->matches) == 0)) {
        struct json *conditions = json_new_object(c->d);
        rv = route_match(c, json_size(matches) == 0 ? NULL : i.value, conditions, reterr);
        json_append(ret->matches, conditions);
    }
    return rv;
}

/* A large action is stored once, and a small one with each copy of a match. */
static int charge_rule(struct attached *a, const struct rule *r, struct err *reterr)
{
    const size_t matches = json_size(r->matches), action_bytes = route_map_size_of(r->action);
    if (!work_budget_spend(&a->budget, a->copies * matches, 0))
        return err_set(reterr, ERR_INVALID,
                       "combinations of matches, hostnames and listeners: at most %d are supported", ROUTE_MATCHES_MAX);
    if (!work_budget_spend(&a->budget, 0,
                           a->copies * route_map_size_of(r->matches) + matches * a->copies_bytes + action_bytes))
        return err_set(reterr, ERR_INVALID,
                       "the route expands to more than %zu MiB of configuration: use fewer hostnames, listeners, "
                       "matches or filters",
                       GATEWAY_ROUTE_BYTES_MAX >> 20);
    return 0;
}

static int read_rule(struct attached *a, const struct json *rule, struct rule *ret, struct err *reterr)
{
    static const char *const known[] = {[GATEWAY_HTTP_ROUTES] = "name matches filters backendRefs timeouts",
                                        [GATEWAY_GRPC_ROUTES] = "name matches filters backendRefs",
                                        [GATEWAY_TLS_ROUTES] = "name backendRefs"};
    struct json_doc *d = a->work->d;
    const struct route_context c = {d, a->route, a->kind == GATEWAY_GRPC_ROUTES, mirror_backend, a};
    struct json *policy = json_new_object(d);
    struct backend_variant variant = {0};
    bool responds = false;
    ret->action = json_new_object(d);
    struct json *targets = rule_list(d, ret->action, "targets");
    int rv = route_check_members(rule, known[a->kind], "rules", reterr);
    if (rv == 0)
        rv = read_matches(&c, json_get(rule, "matches"), ret, reterr);
    if (rv == 0)
        rv = route_filters(&c, json_get(rule, "filters"), policy, &responds, reterr);
    if (rv == 0)
        rv = read_timeouts(json_get(rule, "timeouts"), &variant, reterr);
    if (rv == 0 && !responds)
        rv = read_targets(a, &c, json_get(rule, "backendRefs"), &variant, targets, reterr);
    if (json_size(targets) == 0)
        json_append(targets, failing_target(a));
    if (json_size(policy) > 0)
        json_set(d, ret->action, "policy", policy);
    return rv != 0 ? rv : charge_rule(a, ret, reterr);
}

static bool has_guarding_filter(const struct json *object)
{
    for (struct json_iterator i = json_iterate(json_get(object, "filters")); json_next(&i);) {
        const struct slice type = json_string_at(i.value, "type");
        if (slice_is(type, "ExtensionRef") || slice_is(type, "ExternalAuth"))
            return true;
    }
    return false;
}

static bool may_be_guarded(const struct json *rule)
{
    for (struct json_iterator i = json_iterate(json_get(rule, "backendRefs")); json_next(&i);)
        if (has_guarding_filter(i.value))
            return true;
    return json_size(json_get(rule, "backendRefs")) > 0 && has_guarding_filter(rule);
}

/* The Gateway API demands an error response for the requests of a custom filter that cannot be resolved. They would
 * otherwise reach a wider rule without that filter. */
static void keep_guarded_rules(struct gateway_work *w, struct attached *a, const struct json *rules)
{
    const struct route_context c = {w->d, a->route, a->kind == GATEWAY_GRPC_ROUTES, mirror_backend, a};

    a->budget = (struct work_budget){.work = ROUTE_MATCHES_MAX, .bytes = GATEWAY_ROUTE_BYTES_MAX};
    a->rule_count = 0;
    if (a->copies == 0 || a->kind == GATEWAY_TLS_ROUTES) /* lists beyond their limits are not counted */
        return;

    for (struct json_iterator i = json_iterate(rules); json_next(&i);) {
        struct rule *r = &a->rules[a->rule_count];
        if (!may_be_guarded(i.value) || read_matches(&c, json_get(i.value, "matches"), r, NULL) != 0)
            continue;
        r->action = json_new_object(w->d);
        json_append(rule_list(w->d, r->action, "targets"),
                    rule_response(w->d, 500, "a filter of the route is not supported"));
        if (charge_rule(a, r, NULL) != 0)
            break;
        a->rule_count++;
    }

    if (a->rule_count > 0 && gateway_charge(w, a->route, GATEWAY_ROUTE_BYTES_MAX - a->budget.bytes) != NULL)
        a->rule_count = 0;
}

void gateway_read_rules(struct gateway_work *w, struct attached *a)
{
    const struct json *rules = json_at(a->route, "spec.rules");
    struct err why;
    a->budget = (struct work_budget){.work = ROUTE_MATCHES_MAX, .bytes = GATEWAY_ROUTE_BYTES_MAX};
    a->rule_count = 0;
    a->rules = arena_alloc(&w->model->arena, (json_size(rules) + 1) * sizeof *a->rules);
    for (struct json_iterator i = json_iterate(rules); a->invalid == NULL && json_next(&i);)
        if (read_rule(a, i.value, &a->rules[a->rule_count++], &why) != 0)
            a->invalid = arena_strdup(&w->model->arena, slice_str(why.message));
    if (a->invalid == NULL)
        a->invalid = gateway_charge(w, a->route, GATEWAY_ROUTE_BYTES_MAX - a->budget.bytes);
    for (size_t r = 0; a->invalid == NULL && r < a->rule_count; r++)
        a->rules[r].action = route_map_share(&w->model->table, w->d, a->rules[r].action);
    if (a->invalid != NULL)
        keep_guarded_rules(w, a, rules);
}
