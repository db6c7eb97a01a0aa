/* The certificates of Ingresses, their redirects to HTTPS, and the CAs for their clients. */
#include "common/base.h"

#include "netproxy/ingress/model_parts.h"

/* --- certificates --- */

static void add_secure(struct work *w, struct slice host)
{
    struct model *m = w->out;
    const char *pattern = model_host_pattern(w, host);
    if (host.size == 0 || map_put(&w->secure, slice_str(pattern), w) != NULL)
        return;
    m->secure = model_grown(m->secure, m->secure_count, sizeof *m->secure);
    m->secure[m->secure_count++] = pattern;
}

static void add_host(struct work *w, const struct json *ingress, struct certificate_use *use, struct slice host)
{
    const char *owner = map_get(&w->secrets, host);
    if (owner == NULL) {
        map_put(&w->secrets, host, (void *)use->secret);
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
    const struct json *annotations = json_at(ingress, "metadata.annotations"), *hosts = json_get(tls, "hosts");
    const bool from_rules = json_size(hosts) == 0;
    const bool redirects = !slice_is(json_string(json_get(annotations, "keelson.io/ssl-redirect")), "false");
    const struct slice secret = json_string_at(tls, "secretName");
    struct err why;
    bool usable = secret.size > 0, has_host = false;
    struct certificate_use use = {.object = ingress,
                                  .secret = arena_printf(&m->arena, "%.*s/%.*s",
                                                         SLICE_ARGS(json_string_at(ingress, "metadata.namespace")),
                                                         SLICE_ARGS(secret))};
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
            add_secure(w, host);
    }
    if (usable && !has_host)
        model_problem(
            w->out, ingress, "NoCertificate",
            arena_printf(&m->arena, "Secret %s is not used: name its hosts in spec.tls or in the rules", use.secret));
    if (use.host_count == 0)
        return;
    m->certificates = model_grown(m->certificates, m->certificate_count, sizeof *m->certificates);
    m->certificates[m->certificate_count++] = use;
}

void model_add_certificates(struct work *w, const struct json *ingress)
{
    for (struct json_iterator tls = json_iterate(json_at(ingress, "spec.tls")); json_next(&tls);)
        add_certificate(w, ingress, tls.value);
}

void model_add_alias_certificate(struct work *w, const struct json *ingress, struct slice host, struct slice alias)
{
    struct model *m = w->out;
    struct certificate_use use = {.object = ingress, .secret = host.size == 0 ? NULL : map_get(&w->secrets, host)};
    struct slice secret = slice_str(use.secret == NULL ? "" : use.secret);
    if (host.size > 0 && map_get(&w->secure, slice_str(model_host_pattern(w, host))) != NULL)
        add_secure(w, alias);
    if (!slice_equal(slice_cut(&secret, '/'), json_string_at(ingress, "metadata.namespace")) || use.secret == NULL ||
        map_get(&w->secrets, alias) != NULL)
        return;
    use.hosts = arena_alloc(&m->arena, sizeof *use.hosts);
    add_host(w, ingress, &use, alias);
    m->certificates = model_grown(m->certificates, m->certificate_count, sizeof *m->certificates);
    m->certificates[m->certificate_count++] = use;
}

static void drop_taken_hosts(struct model *m, const struct map *oldest, struct certificate_use *use)
{
    size_t kept = 0;
    for (size_t i = 0; i < use->host_count; i++) {
        const struct certificate_use *owner = map_get(oldest, slice_str(use->hosts[i]));
        if (model_same_namespace(owner->object, use->object))
            use->hosts[kept++] = use->hosts[i];
        else if (kept == i) /* one Event for a Secret */
            model_problem(m, use->object, "Taken",
                          arena_printf(&m->arena, "the certificate of %s is already set by Secret %s", use->hosts[i],
                                       owner->secret));
    }
    use->host_count = kept;
}

void model_settle_certificates(struct model *m)
{
    struct map oldest = {0}; /* host → struct certificate_use * */
    size_t kept = 0;
    for (size_t i = 0; i < m->certificate_count; i++) {
        struct certificate_use *use = &m->certificates[i];
        for (size_t k = 0; use->door == 0 && k < use->host_count; k++) {
            const struct certificate_use *other = map_get(&oldest, slice_str(use->hosts[k]));
            if (other == NULL || model_is_older(use->object, other->object))
                map_put(&oldest, slice_str(use->hosts[k]), use);
        }
    }
    for (size_t i = 0; i < m->certificate_count; i++)
        if (m->certificates[i].door == 0)
            drop_taken_hosts(m, &oldest, &m->certificates[i]);
    for (size_t i = 0; i < m->certificate_count; i++)
        if (m->certificates[i].host_count > 0 ||
            m->certificates[i].is_default) /* else HAProxy would use it for all of its names */
            m->certificates[kept++] = m->certificates[i];
    m->certificate_count = kept;
    map_release(&oldest);
}

/* --- client certificates --- */

static bool differs(const struct client_check *a, const struct client_check *b)
{
    return a != NULL && strcmp(a->ca, b->ca) != 0;
}

/* HAProxy may prefer a wildcard's certificate to a host's own, and would then verify the client with the wildcard's CA.
 * `below` has a CA of the hosts in each domain, or `mixed` if they have several. */
static const char *claim_client(struct work *w, const struct route *r, struct map *below)
{
    static const struct client_check mixed = {.ca = ""};
    struct model *m = w->out;
    const struct slice host = slice_str(r->host), domain = slice_from(host, slice_find(host, '.'));
    const struct annotated *first = model_noted(w, NOTE_USED, r->host, NULL);
    const bool is_new = map_get(&m->clients, host) == NULL;
    if (host.size == 0)
        return "they need a host name";
    if (is_new && first != NULL && !model_same_namespace(first->ingress, r->ingress))
        return "an older Ingress of another namespace has the host";
    if (differs(map_get(&m->clients, host), r->client) || differs(map_get(&m->clients, domain), r->client) ||
        differs(map_get(below, host), r->client))
        return "an older Ingress has another CA for the host or its domain";
    map_put(&m->clients, host, (void *)(uintptr_t)r->client);
    map_put(below, domain, (void *)(uintptr_t)(differs(map_get(below, domain), r->client) ? &mixed : r->client));
    return NULL;
}

void model_settle_clients(struct work *w)
{
    struct model *m = w->out;
    struct map below = {0};
    for (size_t i = 0; i < m->route_count; i++) {
        struct route *r = &m->routes[i];
        const char *why = r->client == NULL ? NULL : claim_client(w, r, &below);
        if (why == NULL)
            continue;
        model_problem(m, r->ingress, "Refused",
                      arena_printf(&m->arena, "%s is not served: client certificates cannot be checked, because %s",
                                   r->host[0] == '\0' ? "a rule" : r->host, why));
        model_close_route(w, r, 403);
    }
    map_release(&below);
}
