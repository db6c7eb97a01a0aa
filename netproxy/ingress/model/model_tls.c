/* The certificates of Ingresses, their redirects to HTTPS, and the CAs for their clients. */
#include "common/base.h"

#include "netproxy/ingress/model/model_parts.h"

/* --- certificates --- */

static struct slice key_of(struct work *w, const struct json *ingress, struct slice host)
{
    return model_tenant_key(w->out, slice_str(model_host_pattern(w, host)), ingress);
}

static void add_secure(struct work *w, const struct json *ingress, struct slice host)
{
    const struct slice key = key_of(w, ingress, host);
    if (host.size > 0 && map_get(&w->out->tls_hosts, key) == NULL)
        map_put(&w->out->tls_hosts, key, (void *)(uintptr_t)ingress);
}

static bool wants_redirect(const struct json *ingress)
{
    const struct json *annotations = json_at(ingress, "metadata.annotations");
    return !slice_is(json_string(json_get(annotations, "keelson.io/ssl-redirect")), "false");
}

static const char *secret_of(struct work *w, const struct json *ingress, const struct json *tls)
{
    return arena_printf(&w->out->arena, "%.*s/%.*s", SLICE_ARGS(json_string_at(ingress, "metadata.namespace")),
                        SLICE_ARGS(json_string_at(tls, "secretName")));
}

void model_add_use(struct model *m, struct certificate_use use)
{
    m->certificates = model_grown(m->certificates, m->certificate_count, sizeof *m->certificates);
    m->certificates[m->certificate_count++] = use;
}

struct certificate_use model_use_for(struct model *m, const struct json *object, const char *secret, struct slice host)
{
    const char *name = arena_strdup(&m->arena, host);
    return (struct certificate_use){secret, arena_dup(&m->arena, &name, sizeof name), 1, .object = object};
}

static void add_host(struct work *w, const struct json *ingress, struct certificate_use *use, struct slice host)
{
    const struct slice key = key_of(w, ingress, host);
    const char *owner = map_get(&w->secrets, key);
    if (owner == NULL) {
        map_put(&w->secrets, key, (void *)use->secret);
        use->hosts[use->host_count++] = arena_strdup(&w->out->arena, host);
    } else if (strcmp(owner, use->secret) != 0) {
        model_problem(w->out, ingress, "Taken",
                      arena_printf(&w->out->arena, "the certificate of %.*s is already set by Secret %s",
                                   SLICE_ARGS(host), owner));
    }
}

/* Adds a TLS entry's hosts. An entry without hosts applies to the hosts of the rules. */
static void add_certificate(struct work *w, const struct json *ingress, const struct json *tls)
{
    struct model *m = w->out;
    const struct json *hosts = json_get(tls, "hosts");
    const bool from_rules = json_size(hosts) == 0;
    const bool redirects = wants_redirect(ingress);
    const struct slice secret = json_string_at(tls, "secretName");
    struct err why;
    bool usable = secret.size > 0, has_host = false;
    struct certificate_use use = {.object = ingress, .secret = secret_of(w, ingress, tls)};
    if (usable && w->in->view.certificate(w->in->view.arg, slice_str(use.secret), &why) != 0) {
        usable = false;
        model_problem(w->out, ingress, "NoCertificate",
                      arena_printf(&m->arena, "Secret %s: %s", use.secret, why.message));
    }
    struct json_iterator i = json_iterate(from_rules ? json_at(ingress, "spec.rules") : hosts);
    use.hosts = arena_alloc(&m->arena, (json_size(i.container) + 1) * sizeof *use.hosts);
    while (json_next(&i)) {
        const struct slice host = from_rules ? json_string_at(i.value, "host") : json_string(i.value);
        has_host = has_host || host.size > 0;
        if (!model_host_is_usable(w, ingress, host))
            continue;
        if (usable && host.size > 0)
            add_host(w, ingress, &use, host);
        if (redirects)
            add_secure(w, ingress, host);
    }
    if (usable && !has_host)
        model_problem(
            w->out, ingress, "NoCertificate",
            arena_printf(&m->arena, "Secret %s is not used: name its hosts in spec.tls or in the rules", use.secret));
    if (use.host_count > 0)
        model_add_use(m, use);
}

void model_add_certificates(struct work *w, const struct json *ingress)
{
    for (struct json_iterator tls = json_iterate(json_at(ingress, "spec.tls")); json_next(&tls);)
        add_certificate(w, ingress, tls.value);
}

/* --- hosts that spec.tls does not list --- */

/* False: there is no Secret, or the host has one already. */
static bool add_unlisted(struct work *w, const struct json *ingress, const char *secret, struct slice host)
{
    const struct slice key = key_of(w, ingress, host);
    if (secret == NULL || map_get(&w->secrets, key) != NULL)
        return false;

    map_put(&w->secrets, key, (void *)(uintptr_t)secret);
    model_add_use(w->out, model_use_for(w->out, ingress, secret, host));
    return true;
}

static void index_name(struct work *w, struct slice name, const char *secret, struct map *index)
{
    const struct slice pattern = slice_str(model_host_pattern(w, name));
    if (name.size > 0 && map_get(index, pattern) == NULL)
        map_put(index, pattern, (void *)(uintptr_t)secret);
}

/* Host, as in routes → the first usable Secret of the Ingress whose entry or certificate has that name. */
static struct map index_names(struct work *w, const struct json *ingress)
{
    struct map index = {0}, seen = {0};
    struct err why; /* add_certificate has reported it */

    for (struct json_iterator tls = json_iterate(json_at(ingress, "spec.tls")); json_next(&tls);) {
        const char *secret = secret_of(w, ingress, tls.value);
        if (json_string_at(tls.value, "secretName").size == 0 ||
            w->in->view.certificate(w->in->view.arg, slice_str(secret), &why) != 0)
            continue;

        for (struct json_iterator host = json_iterate(json_get(tls.value, "hosts")); json_next(&host);)
            index_name(w, json_string(host.value), secret, &index);
        if (w->in->certificates == NULL || map_put(&seen, slice_str(secret), w) != NULL)
            continue;
        for (struct slice names = certificates_names(w->in->certificates, slice_str(secret)); names.size > 0;)
            index_name(w, slice_cut(&names, '\n'), secret, &index);
    }

    map_release(&seen);
    return index;
}

/* As in ingress-nginx, a rule's host gets a certificate of its Ingress that covers it. Only that class also redirects. */
void model_add_implied_certificates(struct work *w, const struct annotated *a)
{
    SCOPED(map_release) struct map index = index_names(w, a->ingress);
    const bool redirects = a->is_nginx && wants_redirect(a->ingress);

    for (struct json_iterator i = json_iterate(json_at(a->ingress, "spec.rules")); index.size > 0 && json_next(&i);) {
        const struct slice host = json_string_at(i.value, "host");
        if (!model_is_host(host))
            continue;

        const char *secret = map_get(&index, host);
        if (secret == NULL)
            secret = map_get(&index, slice_from(host, slice_find(host, '.')));
        if (add_unlisted(w, a->ingress, secret, host) && redirects)
            add_secure(w, a->ingress, host);
    }
}

void model_add_alias_certificate(struct work *w, const struct json *ingress, struct slice host, struct slice alias)
{
    const struct slice key = key_of(w, ingress, host);

    if (map_get(&w->out->tls_hosts, key) != NULL)
        add_secure(w, ingress, alias);
    (void)add_unlisted(w, ingress, map_get(&w->secrets, key), alias); /* the alias may have its own */
}

/* --- client certificates --- */

static bool differs(const struct client_check *a, const struct client_check *b)
{
    return a != NULL && strcmp(a->ca, b->ca) != 0;
}

static const char *claim_client(struct work *w, const struct route *r)
{
    struct model *m = w->out;
    const struct slice host = slice_str(r->host);
    const struct annotated *first = model_noted(w, NOTE_USED, r->host, NULL);
    const bool is_new = map_get(&m->clients, host) == NULL;
    if (host.size == 0)
        return "they need a host name";
    if (is_new && first != NULL && !model_same_namespace(first->ingress, r->ingress))
        return "an older Ingress of another namespace has the host";
    if (differs(map_get(&m->clients, host), r->client))
        return "an older Ingress has another CA for the host";
    map_put(&m->clients, host, (void *)(uintptr_t)r->client);
    return NULL;
}

/* HAProxy may prefer a wildcard's certificate to a host's own, and would then verify the client with the wildcard's CA. */
static const char *leave_wildcard(struct work *w, const struct route *r)
{
    struct model *m = w->out;
    const struct slice host = slice_str(r->host), domain = slice_from(host, slice_find(host, '.'));
    if (!differs(map_get(&m->clients, domain), r->client))
        return NULL;
    return model_except_host(m, r->ingress, host) ? NULL : "too many hosts have another CA than their wildcard";
}

static void check_clients(struct work *w, const char *(*find_obstacle)(struct work *w, const struct route *r))
{
    struct model *m = w->out;
    for (size_t i = 0; i < m->route_count; i++) {
        struct route *r = &m->routes[i];
        const char *why = r->client == NULL ? NULL : find_obstacle(w, r);
        if (why == NULL)
            continue;
        model_problem(m, r->ingress, "Refused",
                      arena_printf(&m->arena, "%s is not served: client certificates cannot be checked, because %s",
                                   r->host[0] == '\0' ? "a rule" : r->host, why));
        model_close_route(w, r, 403);
    }
}

void model_settle_clients(struct work *w)
{
    check_clients(w, claim_client);
    check_clients(w, leave_wildcard);
}
