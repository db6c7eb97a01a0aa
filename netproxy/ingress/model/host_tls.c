/* Decides between the certificates and redirects that several namespaces have for a host. HAProxy must not choose: it
 * prefers a wildcard's ECDSA certificate to a host's own RSA one. Pure. gateways_make calls this when all hosts have
 * their owners. */
#include "common/base.h"

#include "netproxy/ingress/model/model_parts.h"

/* HAProxy limits a line of a certificate list to 2048 words and 64 KiB. */
#define EXCEPTIONS_MAX 2000
#define EXCEPTION_BYTES_MAX 60000

struct settling {
    struct model *m;
    struct map routed; /* the keys of model_tenant_key for all routes */
    struct map asking; /* host, as in routes → an Ingress that asks for client certificates there */
    struct map chosen; /* host, as in routes → the oldest struct certificate_use * */
};

static struct slice pattern_of(const char *host) { return slice_str(host + (host[0] == '*')); }

/* The pattern of the wildcard that covers a host name. It is empty for any other pattern. */
static struct slice domain_of(struct slice host)
{
    const bool is_name = host.size > 0 && host.data[0] != '.' && host.data[0] != '*';
    return is_name ? slice_from(host, slice_find(host, '.')) : SLICE("");
}

/* Whether an Ingress or a Gateway may set the certificate or the redirect of a host, by the pattern `named`. */
static bool may_secure(const struct settling *s, const struct json *object, struct slice host, struct slice named)
{
    const struct host_owner *owner = host_owners_find(s->m->owners, host);
    const struct slice namespace = json_string_at(object, "metadata.namespace");
    if (owner == NULL || host_owner_admits(owner, namespace) || host_tenant_is(owner->gateway, namespace))
        return true;

    const bool is_gateway = json_at(object, "spec.gatewayClassName") != NULL;
    const bool is_wildcard = host.data[0] == '.'; /* the hosts of its own namespace may depend on it */
    return (is_gateway || is_wildcard) && host_owners_tls_rank(s->m->owners, object, named) < owner->rank;
}

/* A namespace that serves paths of a shared host may do so too, but not by a wildcard. */
static bool may_name(const struct settling *s, const struct json *object, struct slice host, struct slice named)
{
    return may_secure(s, object, host, named) || map_get(&s->routed, model_tenant_key(s->m, host, object)) != NULL;
}

/* --- certificates --- */

static struct slice named_by(const struct certificate_use *use, struct slice host)
{
    return use->wildcard != NULL ? slice_str(use->wildcard) : host;
}

/* As for requests, the object that names the host more closely wins. */
static size_t closeness(const struct certificate_use *use)
{
    return use->wildcard == NULL ? SIZE_MAX : strlen(use->wildcard);
}

static bool precedes(const struct model *m, struct slice host, const struct certificate_use *a,
                     const struct certificate_use *b)
{
    if (closeness(a) != closeness(b))
        return closeness(a) > closeness(b);
    if (host.data[0] != '.' || model_same_namespace(a->object, b->object))
        return model_is_older(a->object, b->object);
    return host_owners_tls_rank(m->owners, a->object, named_by(a, host)) <
           host_owners_tls_rank(m->owners, b->object, named_by(b, host));
}

static void choose_oldest(struct settling *s)
{
    map_release(&s->chosen);
    for (size_t i = 0; i < s->m->certificate_count; i++) {
        struct certificate_use *use = &s->m->certificates[i];
        for (size_t k = 0; use->door == 0 && k < use->host_count; k++) {
            const struct slice host = pattern_of(use->hosts[k]);
            const struct certificate_use *other = map_get(&s->chosen, host);
            if (may_name(s, use->object, host, named_by(use, host)) &&
                (other == NULL || precedes(s->m, host, use, other)))
                map_put(&s->chosen, host, use);
        }
    }
}

static void report_taken(struct settling *s, const struct certificate_use *use, const char *host)
{
    struct model *m = s->m;
    const struct certificate_use *chosen = map_get(&s->chosen, pattern_of(host));
    const char *message;

    if (chosen != NULL)
        message = arena_printf(&m->arena, "the certificate of %s is already set by Secret %s", host, chosen->secret);
    else
        message = arena_printf(&m->arena, "Secret %s is not used for %s, which belongs to %s", use->secret, host,
                               host_owner_name(host_owners_find(m->owners, pattern_of(host)), &m->arena));
    model_problem(m, use->object, "Taken", message);
}

static void drop_taken_hosts(struct settling *s, struct certificate_use *use)
{
    size_t kept = 0;
    for (size_t i = 0; i < use->host_count; i++) {
        const struct certificate_use *chosen = map_get(&s->chosen, pattern_of(use->hosts[i]));
        if (chosen != NULL && model_same_namespace(chosen->object, use->object) && closeness(chosen) == closeness(use))
            use->hosts[kept++] = use->hosts[i];
        else if (kept == i && use->wildcard == NULL) /* one Event for a Secret, and only about what its object names */
            report_taken(s, use, use->hosts[i]);
    }
    use->host_count = kept;
}

/* HAProxy would use a certificate without hosts for all of its names. */
static void drop_unused(struct model *m)
{
    size_t kept = 0;
    for (size_t i = 0; i < m->certificate_count; i++)
        if (m->certificates[i].host_count > 0 || m->certificates[i].is_default)
            m->certificates[kept++] = m->certificates[i];
    m->certificate_count = kept;
}

/* A host that asks for client certificates has a line of its own, which needs the certificate of its wildcard. */
static void lend_wildcards(struct settling *s)
{
    struct model *m = s->m;
    struct certificate_use *lent = arena_alloc(&m->arena, (m->clients.size + 1) * sizeof *lent);
    struct map_entry *e;
    size_t count = 0;

    for (size_t at = 0; (e = map_next(&m->clients, &at)) != NULL;) {
        const struct certificate_use *wide = map_get(&s->chosen, domain_of(map_key(e)));
        if (wide != NULL && map_get(&s->chosen, map_key(e)) == NULL &&
            may_secure(s, wide->object, map_key(e), named_by(wide, domain_of(map_key(e)))))
            lent[count++] = model_use_for(m, wide->object, wide->secret, map_key(e));
    }
    for (size_t i = 0; i < count; i++)
        model_add_use(m, lent[i]);
}

/* --- hosts that a wildcard's certificate leaves out --- */

bool model_except_host(struct model *m, const struct json *of, struct slice host)
{
    if (map_get(&m->excepted, host) != NULL)
        return true;

    struct wildcard_exceptions *list = map_get(&m->exceptions, domain_of(host));
    if (list == NULL) {
        list = arena_alloc(&m->arena, sizeof *list);
        map_put(&m->exceptions, domain_of(host), list);
    }
    if (list->is_full)
        return false;

    list->bytes += host.size + strlen(" !");
    list->is_full = list->count == EXCEPTIONS_MAX || list->bytes > EXCEPTION_BYTES_MAX;
    if (list->is_full) {
        model_problem(m, of, "NotSupported",
                      arena_printf(&m->arena,
                                   "too many hosts are exceptions from *%.*s, so %.*s may get its certificate",
                                   SLICE_ARGS(domain_of(host)), SLICE_ARGS(host)));
        return false;
    }

    ARENA_GROW(&m->arena, list->hosts, list->count, list->capacity, 4);
    list->hosts[list->count++] = arena_strdup(&m->arena, host);
    map_put(&m->excepted, host, m);
    return true;
}

/* A wildcard without a certificate has a line too, if it asks for those of clients. */
static void except_from_wildcard(struct settling *s, struct slice host)
{
    struct model *m = s->m;
    const struct slice domain = domain_of(host);
    const struct certificate_use *wide = map_get(&s->chosen, domain), *own = map_get(&s->chosen, host);
    const struct json *of = wide != NULL ? wide->object : map_get(&s->asking, domain);
    if (of == NULL)
        return;

    const bool is_other = own != NULL && (wide == NULL || strcmp(own->secret, wide->secret) != 0);
    if (is_other || !may_secure(s, of, host, wide == NULL ? domain : named_by(wide, domain)))
        (void)model_except_host(m, of, host); /* it reports a failure */
}

/* --- redirects to HTTPS --- */

static void add_redirects(struct settling *s)
{
    struct model *m = s->m;
    struct map_entry *e;

    for (size_t at = 0; (e = map_next(&m->tls_hosts, &at)) != NULL;) {
        struct slice key = map_key(e);
        const struct slice host = slice_cut(&key, ' ');
        if (map_get(&m->secure, host) == NULL && may_name(s, e->value, host, host))
            map_put(&m->secure, host, e->value);
    }
}

static void except_from_redirect(struct settling *s, struct slice host, const struct host_owner *owner)
{
    struct model *m = s->m;
    const struct json *wide = map_get(&m->secure, domain_of(host));

    if (wide == NULL || map_get(&m->secure, host) != NULL || may_secure(s, wide, host, domain_of(host)))
        return;
    SCOPED_TEXT char *key = mem_printf("%.*s %.*s", SLICE_ARGS(domain_of(host)), SLICE_ARGS(owner->tenant->name));
    if (map_get(&m->tls_hosts, slice_str(key)) == NULL)
        map_put(&m->plain, host, m);
}

/* --- all --- */

void model_settle_tls(struct model *m)
{
    struct settling s = {.m = m};
    struct map_entry *e;

    for (const struct route *r = m->routes; r < m->routes + m->route_count; r++) {
        map_put(&s.routed, model_tenant_key(m, slice_str(r->host), r->ingress), m);
        if (r->client != NULL && map_get(&s.asking, slice_str(r->host)) == NULL)
            map_put(&s.asking, slice_str(r->host), (void *)(uintptr_t)r->ingress);
    }

    choose_oldest(&s);
    for (size_t i = 0; i < m->certificate_count; i++)
        if (m->certificates[i].door == 0)
            drop_taken_hosts(&s, &m->certificates[i]);
    lend_wildcards(&s);
    drop_unused(m);
    choose_oldest(&s); /* the uses have moved */

    add_redirects(&s);
    for (size_t at = 0; m->owners != NULL && (e = map_next(&m->owners->by_pattern, &at)) != NULL;) {
        except_from_wildcard(&s, map_key(e));
        except_from_redirect(&s, map_key(e), e->value);
    }
    for (size_t at = 0; (e = map_next(&s.chosen, &at)) != NULL;)
        except_from_wildcard(&s, map_key(e));

    map_release(&s.routed);
    map_release(&s.asking);
    map_release(&s.chosen);
}
