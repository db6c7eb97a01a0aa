/* Builds the sites that router/sites.lua reads; see sites.h. */
#include "common/base.h"

#include "netproxy/ingress/tables/sites.h"

#include "netproxy/ingress/tables/guards.h"
#include "netproxy/ingress/model/rule_parts.h"

struct sites {
    struct model *m;
    struct map by_key; /* → struct json * */
    struct buf key;
};

static struct json *site_of(struct sites *s, unsigned door, bool is_passthrough, struct slice pattern)
{
    buf_reset(&s->key);
    buf_append_str(&s->key, is_passthrough ? "tls" : "");
    if (door == 0)
        buf_append_str(&s->key, SHARED_DOOR);
    else
        buf_append_int(&s->key, door);
    buf_append_char(&s->key, ':');
    buf_append_slice(&s->key, pattern.size == 0 ? SLICE("*") : pattern);
    struct json *site = map_get(&s->by_key, buf_slice(&s->key));
    if (site == NULL) {
        site = json_new_object(s->m->doc);
        map_put(&s->by_key, buf_slice(&s->key), site);
    }
    return site;
}

static void add_route(struct sites *s, const struct route *r)
{
    struct json_doc *d = s->m->doc;
    struct json *site = site_of(s, 0, r->sort == ROUTE_PASSTHROUGH, slice_str(r->host)), *rule = model_rule_of(s->m, r);
    json_set(d, rule, "action", json_alias(d, r->action));
    if (r->sort == ROUTE_PASSTHROUGH) {
        const char *own =
            arena_printf(&s->m->arena, OWNER_NAMESPACE, SLICE_ARGS(json_string_at(r->ingress, "metadata.namespace")));
        json_append(rule_list(d, rule, "owners"), json_new_str(d, own));
        json_append(rule_list(d, rule, "owners"), json_new_str(d, OWNER_NONE));
        json_append(rule_list(d, site, "routes"), rule);
        return;
    }
    rule_flag(d, site, "is_nginx", r->is_nginx && json_size(site) == 0);
    if (r->sort == ROUTE_DEFAULT)
        json_set(d, site, "default", rule);
    else
        json_append(rule_list(d, site, "rules"), rule);
}

static void add_owners(struct sites *s, bool is_passthrough)
{
    struct map_entry *e;
    for (size_t at = 0; s->m->owners != NULL && (e = map_next(&s->m->owners->by_pattern, &at)) != NULL;)
        json_set_str(s->m->doc, site_of(s, 0, is_passthrough, map_key(e)), "owner",
                     host_owner_text(e->value, &s->m->arena));
}

static void add_tenants(struct sites *s)
{
    struct map_entry *e;
    for (size_t at = 0; s->m->owners != NULL && (e = map_next(&s->m->owners->by_pattern, &at)) != NULL;)
        json_set_str(s->m->doc, site_of(s, 0, false, map_key(e)), "tenants",
                     host_owner_tenants(e->value, &s->m->arena));
}

void sites_make(struct model *m, const struct gateways *g)
{
    struct sites s = {.m = m};
    struct map_entry *e;
    guards_make(m);
    for (size_t i = 0; i < m->route_count; i++)
        if (!m->routes[i].is_taken)
            add_route(&s, &m->routes[i]);
    for (size_t at = 0; (e = map_next(&m->secure, &at)) != NULL;)
        json_set_bool(m->doc, site_of(&s, 0, false, map_key(e)), "is_secure", true);
    for (size_t at = 0; (e = map_next(&m->plain, &at)) != NULL;)
        json_set_bool(m->doc, site_of(&s, 0, false, map_key(e)), "is_secure", false);
    for (size_t at = 0; (e = map_next(&m->clients, &at)) != NULL;)
        json_set_str(m->doc, site_of(&s, 0, false, map_key(e)), "client_ca",
                     ((const struct client_check *)e->value)->ca);
    for (size_t i = 0; i < g->match_count; i++) {
        const struct gateway_match *one = &g->matches[i];
        struct json *site = site_of(&s, one->door, one->is_passthrough, one->host);
        json_append(rule_list(m->doc, site, one->fallback ? "fallbacks" : "routes"), one->rule);
        rule_flag(m->doc, site, "has_rejected", json_get(one->rule, "is_rejected") != NULL);
    }
    if (g->match_count > 0)
        add_owners(&s, false);
    add_tenants(&s);
    if (gateways_pass_through(g, m))
        add_owners(&s, true);
    for (size_t at = 0; (e = map_next(&s.by_key, &at)) != NULL;)
        route_map_put(&m->table, map_key(e), e->value);
    route_map_finish(&m->table);
    map_release(&s.by_key);
    buf_release(&s.key);
}
