/* Builds the table of guards; see guards.h. */
#include "common/base.h"

#include "netproxy/ingress/tables/guards.h"

#include "common/crypto/tls.h"
#include "netproxy/ingress/model/rule_parts.h"
#include "netproxy/ingress/tables/sites.h"

#define ID_DIGITS 32

/* The router runs equal checks only once for a request. */
static void add_id(struct json_doc *d, struct json *guard)
{
    char id[TLS_SHA256_TEXT];
    SCOPED(buf_release) struct buf text = {0};

    json_print(guard, &text);
    tls_sha256_text(buf_slice(&text), id);
    json_set_string(d, guard, "id", slice_of(id, ID_DIGITS));
}

static struct json *guard_of(struct json_doc *d, const struct route *r)
{
    struct json *guard = json_new_object(d);
    const struct json *names = json_get(r->action, "names");

    rule_number(d, guard, "status", r->closed_status);
    if (r->closed_status != 0)
        return guard;

    if (r->access != NULL)
        json_set(d, guard, "access", json_alias(d, r->access));
    if (r->client != NULL)
        json_set(d, guard, "client", json_alias(d, r->client->rule));
    if (r->has_login && names != NULL)
        json_set(d, guard, "names", json_alias(d, names));
    rule_flag(d, guard, "is_challenge", r->has_login && r->is_challenge);
    add_id(d, guard);
    return guard;
}

static struct json *host_of(struct model *m, const struct route *r, struct map *hosts)
{
    const struct slice pattern = slice_str(r->host[0] == '\0' ? "*" : r->host);
    struct json *host = map_get(hosts, pattern);

    if (host == NULL) {
        host = json_new_object(m->doc);
        map_put(hosts, pattern, host);
    }
    return host;
}

static struct json *list_for(struct model *m, const struct route *r, struct json *site)
{
    return rule_list(m->doc, site, r->sort == ROUTE_DEFAULT ? "defaults" : "paths");
}

static void add_orphan(struct model *m, const struct route *r, struct map *hosts)
{
    json_append(list_for(m, r, json_ensure_object(m->doc, host_of(m, r, hosts), "orphans")), model_rule_of(m, r));
}

static void add_entry(struct model *m, const struct route *r, struct map *hosts)
{
    struct json *host = host_of(m, r, hosts), *entry = model_rule_of(m, r);

    rule_flag(m->doc, entry, "is_taken", r->is_taken);
    rule_flag(m->doc, entry, "is_strict", !r->is_nginx); /* its host may have both classes */
    rule_flag(m->doc, entry, "yields", r->yields || r->is_taken);
    json_append(list_for(m, r, host), entry);
}

void guards_make(struct model *m)
{
    SCOPED(map_release) struct map hosts = {0}; /* pattern → struct json * */
    struct map_entry *e;

    /* So far the table has only large checks, which the rules refer to as well. */
    route_map_copy(&m->guards, &m->table);

    for (size_t i = 0; i < m->route_count; i++) {
        struct route *r = &m->routes[i];
        if (!route_is_guarded(r))
            continue;
        r->guard = guard_of(m->doc, r);
        if (r->sort != ROUTE_PASSTHROUGH) /* the same Ingress's paths have the entries */
            add_entry(m, r, &hosts);
    }
    for (size_t i = 0; i < m->orphan_count; i++)
        add_orphan(m, &m->orphans[i], &hosts);

    for (size_t at = 0; (e = map_next(&hosts, &at)) != NULL;)
        route_map_put(&m->guards, slice_str(arena_printf(&m->arena, SHARED_DOOR ":%s", e->key)), e->value);
    route_map_finish(&m->guards);
}
