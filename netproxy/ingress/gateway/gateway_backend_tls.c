/* Applies BackendTLSPolicies to the backends of routes, and builds their statuses. Of two policies for the same
 * target, the older one counts. One for a port has precedence over one for the whole Service. */
#include "common/base.h"

#include "netproxy/ingress/gateway/gateway_parts.h"

#define ANCESTORS_MAX 16 /* these three are limits of the Gateway API */
#define TARGETS_MAX 16
#define AUTHORITIES_MAX 8

struct tls_policy {
    const struct json *object;
    bool is_read;
    const char *ca_file;
    const char *refusal, *refusal_reason;       /* NULL: it is accepted */
    const char *unresolved, *unresolved_reason; /* NULL: all its CAs are valid */
    bool wins;                                  /* for at least one of its targets */
    const struct json *ancestors[ANCESTORS_MAX];
    size_t ancestor_count;
};

struct policy_target {
    struct tls_policy *policy;
    struct slice section;
    struct policy_target *next; /* a younger one for the same Service */
};

static struct slice service_key(struct gateway_work *w, struct slice namespace, const struct json *reference)
{
    return slice_str(arena_printf(&w->model->arena, "%.*s/%.*s", SLICE_ARGS(namespace),
                                  SLICE_ARGS(json_string_at(reference, "name"))));
}

static void add_target(struct gateway_work *w, struct tls_policy *p, const struct json *reference)
{
    const struct slice key = service_key(w, json_string_at(p->object, "metadata.namespace"), reference);
    struct policy_target *added = arena_alloc(&w->model->arena, sizeof *added), *last = NULL;
    bool is_first = true;
    size_t count = 0;
    *added = (struct policy_target){p, json_string_at(reference, "sectionName"), NULL};
    for (struct policy_target *t = map_get(&w->policies, key); t != NULL; last = t, t = t->next, count++)
        is_first &= !slice_equal(t->section, added->section);
    p->wins |= is_first;
    if (last == NULL)
        map_put(&w->policies, key, added);
    else if (is_first || count < TARGETS_MAX) /* the others would only get a status */
        last->next = added;
}

void policies_read(struct gateway_work *w, const struct json *const *oldest_first)
{
    w->all_policies =
        arena_alloc(&w->model->arena, (w->in->of[GATEWAY_TLS_POLICIES].count + 1) * sizeof *w->all_policies);
    for (; *oldest_first != NULL; oldest_first++) {
        struct tls_policy *p = &w->all_policies[w->policy_count++];
        p->object = *oldest_first;
        for (struct json_iterator i = json_iterate(json_at(p->object, "spec.targetRefs")); json_next(&i);)
            if (json_string_at(i.value, "group").size == 0 && slice_is(json_string_at(i.value, "kind"), "Service"))
                add_target(w, p, i.value);
    }
}

/* --- validation --- */

static void add_authority(struct gateway_work *w, struct tls_policy *p, const struct json *reference, struct buf *out)
{
    const struct slice kind = json_string_at(reference, "kind");
    const struct slice key = service_key(w, json_string_at(p->object, "metadata.namespace"), reference);
    struct reference found = {0};
    struct err why;
    if (json_string_at(reference, "group").size > 0 || (!slice_is(kind, "ConfigMap") && !slice_is(kind, "Secret"))) {
        p->unresolved = "caCertificateRefs: only ConfigMaps and Secrets are supported";
        p->unresolved_reason = "InvalidKind";
        return;
    }
    const int rv = w->in->view.reference(
        w->in->view.arg, slice_is(kind, "Secret") ? REFERENCE_SECRET : REFERENCE_CONFIG_MAP, key, &found, &why);
    buf_append_slice(out, found.authorities);
    if (found.authorities.size > 0)
        return;
    p->unresolved = arena_printf(&w->model->arena, "%s %s: %s", kind.data, key.data,
                                 rv == 0 ? "it has no valid ca.crt" : why.message);
    p->unresolved_reason = "InvalidCACertificateRef";
}

/* HAProxy verifies the name that it sends, so that name must be among those that the policy accepts. */
static bool accepts_own_name(const struct json *validation)
{
    const struct json *names = json_get(validation, "subjectAltNames");
    for (struct json_iterator i = json_iterate(names); json_next(&i);)
        if (slice_equal(json_string_at(i.value, "hostname"), json_string_at(validation, "hostname")))
            return true;
    return json_size(names) == 0;
}

static void validate(struct gateway_work *w, struct tls_policy *p)
{
    const struct json *validation = json_at(p->object, "spec.validation");
    const struct slice host = json_string_at(validation, "hostname");
    SCOPED(buf_release) struct buf pem = {0};
    p->is_read = true;
    for (struct json_iterator i = json_iterate(json_get(validation, "caCertificateRefs"));
         json_next(&i) && i.position <= AUTHORITIES_MAX;)
        add_authority(w, p, i.value, &pem);
    if (pem.size > 0)
        p->ca_file = model_file(w->model, buf_slice(&pem));
    else if (slice_is(json_string_at(validation, "wellKnownCACertificates"), "System"))
        p->ca_file = "@system-ca";
    p->refusal_reason = p->ca_file == NULL ? "NoValidCACertificate" : "Invalid";
    p->refusal = p->ca_file == NULL                            ? "it has no valid CA"
                 : !model_is_host(host) || host.data[0] == '*' ? "validation.hostname: not a valid host name"
                 : !accepts_own_name(validation)
                     ? "subjectAltNames must include the hostname: no other name is accepted"
                 : json_size(json_at(p->object, "spec.options")) > 0 ? "options are not supported"
                                                                     : NULL;
}

/* --- use --- */

static void add_ancestors(struct gateway_work *w, struct tls_policy *p, const struct json *route)
{
    for (struct json_iterator i = json_iterate(json_at(route, "spec.parentRefs")); json_next(&i);) {
        const struct listeners *of = listeners_of(w, i.value, route);
        size_t at = 0;
        while (of != NULL && at < p->ancestor_count && p->ancestors[at] != of->gateway)
            at++;
        if (of != NULL && at == p->ancestor_count && at < ANCESTORS_MAX)
            p->ancestors[p->ancestor_count++] = of->gateway;
    }
}

bool policies_apply(struct gateway_work *w, const struct attached *a, const struct json *reference,
                    const struct service_port *port, struct backend_variant *v)
{
    const struct policy_target *best = NULL, *t = NULL;
    if (w->policies.size > 0)
        t = map_get(&w->policies, service_key(w, gateway_namespace_of(reference, a->route), reference));
    for (; t != NULL; t = t->next) {
        if (t->section.size > 0 && !slice_equal(t->section, port->port_name))
            continue;
        if (!t->policy->is_read)
            validate(w, t->policy);
        add_ancestors(w, t->policy, a->route);
        best = best == NULL || t->section.size > best->section.size ? t : best;
    }
    if (best == NULL)
        return true;
    const enum backend_protocol plain = v->protocol != BACKEND_OF_SERVICE ? v->protocol : port->protocol;
    v->protocol = plain == BACKEND_HTTP2 ? BACKEND_HTTP2_TLS : BACKEND_HTTPS;
    v->ca_file = best->policy->ca_file;
    v->server_name = json_string_at(best->policy->object, "spec.validation.hostname").data;
    v->certificate_file = a->client_file;
    return best->policy->refusal == NULL && (a->client_file == NULL || a->client_file[0] != '\0');
}

static struct json *ancestor_status(struct gateway_work *w, const struct tls_policy *p, const struct json *gateway)
{
    struct json *one = json_new_object(w->d), *reference = json_ensure_object(w->d, one, "ancestorRef");
    const char *refusal = p->wins ? p->refusal : "an older policy has the same targets";
    json_set_str(w->d, reference, "group", GATEWAY_GROUP);
    json_set_str(w->d, reference, "kind", "Gateway");
    rule_text(w->d, reference, "namespace", json_string_at(gateway, "metadata.namespace"));
    rule_text(w->d, reference, "name", json_string_at(gateway, "metadata.name"));
    json_set_str(w->d, one, "controllerName", INGRESS_CONTROLLER);
    gateway_condition(w, one, p->object, "Accepted", refusal == NULL, p->wins ? p->refusal_reason : "Conflicted",
                      refusal);
    gateway_condition(w, one, p->object, "ResolvedRefs", p->unresolved == NULL, p->unresolved_reason, p->unresolved);
    return one;
}

void policies_finish(struct gateway_work *w)
{
    for (const struct tls_policy *p = w->all_policies; p < w->all_policies + w->policy_count; p++) {
        bool was_ours;
        struct json *ancestors = gateway_foreign_entries(w, p->object, "status.ancestors", &was_ours);
        for (size_t i = 0; i < p->ancestor_count; i++)
            json_append(ancestors, ancestor_status(w, p, p->ancestors[i]));
        if (was_ours || p->ancestor_count > 0)
            json_set(w->d, gateway_status_for(w, GATEWAY_TLS_POLICIES, p->object), "ancestors", ancestors);
    }
}
