/* Decides between the claims to a host; see host_owners.h. */
#include "common/base.h"

#include "netproxy/ingress/model/host_owners.h"

#include "common/kube/ingress_names.h"
#include "common/kube/ingress_nginx.h"
#include "common/kube/object.h"
#include "netproxy/ingress/model/model.h"

#include <stdio.h>
#include <stdlib.h>

#define PATTERN_BYTES 256
#define SHARES_BYTES_MAX 1024
#define RECORD "the ConfigMap kube-system/" INGRESS_CLAIMS_NAME

void host_owners_init(struct host_owners *o, const struct map *namespaces)
{
    *o = (struct host_owners){.namespaces = namespaces};
    list_init(&o->lines);
}

void host_owners_release(struct host_owners *o)
{
    struct map *const maps[] = {&o->tenants, &o->by_key, &o->by_pattern, &o->planned, &o->served, &o->listeners};
    for (size_t i = 0; i < ARRAY_LEN(maps); i++)
        map_release(maps[i]);
    arena_clear(&o->arena);
}

/* --- the rule --- */

/* The owner of the pattern, or else of the most specific wildcard that includes it. */
static struct host_owner *find(const struct map *owners, struct slice pattern)
{
    struct host_owner *owner = map_get(owners, pattern);
    if (owner == NULL && pattern.size > 0 && pattern.data[0] != '*')
        owner = map_get(owners, slice_from(pattern, slice_find(pattern, '.')));

    for (size_t i = 0; owner == NULL && i < pattern.size; i++) {
        char wildcard[PATTERN_BYTES];
        if (pattern.data[i] != '.')
            continue;
        (void)snprintf(wildcard, sizeof wildcard, "*%.*s", SLICE_ARGS(slice_from(pattern, i)));
        owner = map_get(owners, slice_str(wildcard));
    }
    return owner;
}

bool host_tenant_is(const struct host_tenant *t, struct slice namespace)
{
    return t != NULL && t->is_present && slice_equal(t->name, namespace);
}

/* Each host of the owner has a copy of the list, so a long one admits no namespace. */
static struct slice shares_of(const struct host_owner *owner)
{
    const struct json *annotations = json_at(owner->object, "metadata.annotations");
    const struct slice list = json_string(json_get(annotations, OWNER_SHARES_ANNOTATION));
    return list.size == 0 || list.size > SHARES_BYTES_MAX ? SLICE("") : slice_trim(list);
}

bool host_owner_admits(const struct host_owner *owner, struct slice namespace)
{
    struct slice rest = shares_of(owner);
    if (host_tenant_is(owner->tenant, namespace) || slice_is(rest, "*"))
        return true;

    for (struct slice item; (item = nginx_next_item(&rest)).size > 0;)
        if (slice_equal(item, namespace))
            return true;
    return false;
}

bool host_owner_precedes(const struct host_owner *owner, const struct host_claim *c)
{
    if (owner == NULL || host_tenant_is(owner->tenant, c->namespace))
        return false;
    if (c->kind != OWNER_INGRESS)
        return !host_tenant_is(owner->gateway, c->gateway);
    if (owner->kind == OWNER_INGRESS)
        return !host_owner_admits(owner, c->namespace);
    return owner->kind == OWNER_ROUTE;
}

/* A listener does not stop an Ingress, but the wildcard that has served its hosts does. */
static const struct host_owner *rival_of(const struct host_owners *o, const struct map *owners,
                                         const struct host_claim *c)
{
    const struct host_owner *closest = find(owners, c->pattern);
    if (closest == NULL || host_tenant_is(closest->tenant, c->namespace))
        return NULL;
    if (closest->kind == OWNER_LISTENER && c->kind == OWNER_INGRESS)
        closest = find(&o->served, c->pattern);
    return host_owner_precedes(closest, c) ? closest : NULL;
}

/* --- claims --- */

struct host_claim host_claim_of(enum owner_kind kind, const struct json *object, struct slice pattern)
{
    return (struct host_claim){kind, pattern, json_string_at(object, "metadata.namespace"), .object = object};
}

/* Ingresses and routes have the same lines, so a namespace keeps its host when it replaces one by the other. But a
 * route's wildcard covers more hosts than an Ingress's. */
struct slice host_claim_key(const struct host_claim *c, struct arena *arena)
{
    static const char *const uses[] = {[OWNER_INGRESS] = "serves",
                                       [OWNER_ROUTE] = "serves",
                                       [OWNER_LISTENER] = "listens",
                                       [OWNER_CERTIFICATE] = "secures"};
    const char *use = c->kind == OWNER_ROUTE && c->pattern.data[0] == '*' ? "routes" : uses[c->kind];

    return slice_str(
        arena_printf(arena, "%s %s%.*s", use, c->pattern.data[0] == '.' ? "*" : "", SLICE_ARGS(c->pattern)));
}

void host_owners_add(struct host_owners *o, struct host_claim c)
{
    if (o == NULL || c.pattern.size == 0)
        return;

    c.key = host_claim_key(&c, &o->arena);
    if (!model_is_host(slice_from(c.key, slice_find(c.key, ' ') + 1))) /* a bad line would freeze the record */
        return;

    c.pattern = slice_from(c.key, c.key.size - c.pattern.size);
    c.sequence = o->claim_count;
    ARENA_GROW(&o->arena, o->claims, o->claim_count, o->claim_capacity, 16);
    o->claims[o->claim_count++] = c;
}

static int by_precedence(const void *x, const void *y)
{
    const struct host_claim *a = x, *b = y;
    const int orders[] = {
        a->is_idle - b->is_idle,
        slice_compare(json_string_at(a->object, "metadata.creationTimestamp"),
                      json_string_at(b->object, "metadata.creationTimestamp")),
        (int)a->kind - (int)b->kind,
    };

    for (size_t i = 0; i < ARRAY_LEN(orders); i++)
        if (orders[i] != 0)
            return orders[i];
    return (a->sequence > b->sequence) - (a->sequence < b->sequence);
}

void host_owners_sort(struct host_owners *o)
{
    if (o->claim_count > 0)
        qsort(o->claims, o->claim_count, sizeof *o->claims, by_precedence);
}

/* --- lines --- */

struct host_tenant *host_owners_tenant(struct host_owners *o, struct slice name)
{
    struct host_tenant *t = map_get(&o->tenants, name);
    if (t != NULL)
        return t;

    const struct object *cached = o->namespaces == NULL ? NULL : map_get(o->namespaces, name);
    t = arena_alloc(&o->arena, sizeof *t);
    *t = (struct host_tenant){.name = arena_slice(&o->arena, name),
                              .uid = slice_str(cached == NULL ? "" : cached->uid),
                              .is_present = cached != NULL || o->namespaces == NULL};
    map_put(&o->tenants, name, t);
    return t;
}

bool host_owners_charge(struct host_owners *o, struct host_tenant *t, size_t bytes)
{
    if (t->bytes + o->bytes + 2 * bytes > OWNERS_BYTES_MAX)
        return false;

    t->bytes += bytes;
    o->bytes += bytes;
    return true;
}

/* A tenant's first line also needs one with its UID. */
static size_t line_bytes(const struct host_tenant *t, const struct host_claim *c)
{
    return t->name.size + c->key.size + 2 + (t->bytes == 0 ? t->name.size + t->uid.size + 2 : 0);
}

static void index_line(struct map *owners, struct host_owner *line)
{
    if (line->kind != OWNER_CERTIFICATE && (line->kind != OWNER_LISTENER || map_get(owners, line->pattern) == NULL))
        map_put(owners, line->pattern, line);
}

static struct host_tenant *gateway_of(struct host_owners *o, const struct host_claim *c)
{
    struct host_tenant *t = c->gateway.size == 0 ? NULL : host_owners_tenant(o, c->gateway);
    return t != NULL && t->is_present ? t : NULL;
}

static struct host_owner *add_line(struct host_owners *o, const struct host_claim *c, struct host_owner *next)
{
    struct host_owner *line = arena_alloc(&o->arena, sizeof *line);
    *line = (struct host_owner){c->kind,          c->pattern,         c->key, host_owners_tenant(o, c->namespace),
                                gateway_of(o, c), .object = c->object};

    list_insert_before(next == NULL ? &o->lines : &next->link, &line->link);
    map_put(&o->by_key, line->key, line);
    index_line(&o->planned, line);
    if (line->kind != OWNER_CERTIFICATE)
        map_put(line->kind == OWNER_LISTENER ? &o->listeners : &o->served, line->pattern, line);
    return line;
}

struct host_owner *host_owners_restore(struct host_owners *o, const struct host_claim *c, struct host_owner *next)
{
    if (map_get(&o->by_key, c->key) != NULL)
        return NULL;

    struct host_owner *line = add_line(o, c, next);
    const size_t bytes = line_bytes(line->tenant, c);
    line->tenant->bytes += bytes;
    o->bytes += bytes;
    index_line(&o->by_pattern, line);
    return line;
}

/* 1.2.0 decides again at every change, from the top. So a line precedes the one whose consent it has needed, and
 * outlasts that consent after a rollback too. */
struct host_owner *host_owners_place(const struct host_owners *o, const struct host_claim *c)
{
    struct host_owner *closest = find(&o->planned, c->pattern), *served = find(&o->served, c->pattern);
    if (closest == NULL || c->kind == OWNER_CERTIFICATE || map_get(&o->served, c->pattern) != NULL)
        return NULL;

    const bool is_single = c->kind == OWNER_ROUTE && c->pattern.data[0] != '*';
    return is_single && !host_tenant_is(closest->tenant, c->namespace) ? closest : served;
}

/* --- deciding --- */

static struct host_owner *own_line(const struct host_owners *o, const struct host_claim *c)
{
    struct host_owner *line = map_get(&o->by_key, c->key);
    return line != NULL && host_tenant_is(line->tenant, c->namespace) ? line : NULL;
}

/* A route that moves away does not take a listener's hostname from that listener's other routes. */
static bool stays_shared(const struct host_owners *o, const struct host_owner *line, const struct host_claim *oldest)
{
    const struct host_owner *listener = find(&o->listeners, line->pattern);
    return oldest->is_idle || (oldest->kind == OWNER_ROUTE && listener != NULL && listener->tenant == line->gateway);
}

/* A line keeps its Gateway while its tenant serves the host through it, or not at all. */
static void follow_objects(struct host_owners *o)
{
    SCOPED(map_release) struct map used = {}, followed = {};

    for (const struct host_claim *c = o->claims; c < o->claims + o->claim_count; c++) {
        const struct host_owner *line = own_line(o, c);
        if (line != NULL && !c->is_idle && host_tenant_is(line->gateway, c->gateway))
            map_put(&used, c->key, o);
    }

    for (const struct host_claim *c = o->claims; c < o->claims + o->claim_count; c++) {
        struct host_owner *line = own_line(o, c);
        if (line == NULL || c->object == NULL || map_put(&followed, c->key, o) != NULL)
            continue;
        line->kind = c->kind;
        line->object = c->object;
        if (map_get(&used, c->key) == NULL && !stays_shared(o, line, c))
            line->gateway = gateway_of(o, c);
    }
}

static void grant(struct host_owners *o, const struct host_claim *c)
{
    struct host_tenant *t = host_owners_tenant(o, c->namespace);
    if (c->is_idle || !t->is_present || map_get(&o->by_key, c->key) != NULL ||
        (c->kind != OWNER_CERTIFICATE && rival_of(o, &o->planned, c) != NULL))
        return;

    if (host_owners_charge(o, t, line_bytes(t, c)))
        add_line(o, c, host_owners_place(o, c))->is_new = true;
    else
        t->is_full = true;
}

void host_owners_grant(struct host_owners *o)
{
    size_t rank = 0;

    follow_objects(o);
    for (size_t i = 0; i < o->claim_count; i++)
        grant(o, &o->claims[i]);
    LIST_FOR_EACH(at, &o->lines)
    container_of(at, struct host_owner, link)->rank = rank++;
}

void host_owners_assume_written(struct host_owners *o)
{
    LIST_FOR_EACH(at, &o->lines)
    {
        struct host_owner *line = container_of(at, struct host_owner, link);
        line->is_new = false;
        index_line(&o->by_pattern, line);
    }
}

/* --- results --- */

const struct host_owner *host_owners_find(const struct host_owners *o, struct slice pattern)
{
    return o == NULL ? NULL : find(&o->by_pattern, pattern);
}

enum host_verdict host_owners_judge(const struct host_owners *o, const struct host_claim *c)
{
    if (o == NULL)
        return HOST_SERVED;

    const struct host_owner *owner = host_owners_find(o, c->pattern);
    const bool is_owned = owner != NULL && owner->kind != OWNER_LISTENER;
    if (is_owned && c->kind == OWNER_INGRESS && host_owner_admits(owner, c->namespace))
        return HOST_SERVED;
    if (rival_of(o, &o->by_pattern, c) != NULL)
        return HOST_TAKEN;
    if (is_owned)
        return HOST_SERVED;

    const struct host_tenant *t = map_get(&o->tenants, c->namespace);
    return t != NULL && t->is_full ? HOST_NO_ROOM : HOST_UNRECORDED;
}

static const char *obstacle(const struct host_owners *o, const struct host_claim *c, struct arena *arena)
{
    const enum host_verdict verdict = host_owners_judge(o, c);
    if (verdict == HOST_UNRECORDED)
        return o->record_fault != NULL ? o->record_fault : "its line in " RECORD " has not been written yet";
    if (verdict == HOST_NO_ROOM)
        return "this namespace has used its share of " RECORD ": remove the lines of its former hosts there";

    const struct host_owner *owner = rival_of(o, &o->by_pattern, c);
    const char *name = host_owner_name(owner, arena);
    if (owner->object == NULL)
        return arena_printf(arena, "it belongs to the %s, by the line \"%.*s %.*s\" of " RECORD, name,
                            SLICE_ARGS(owner->tenant->name), SLICE_ARGS(owner->key));
    if (c->kind != OWNER_INGRESS)
        return arena_printf(arena, "it belongs to the %s", name);
    return arena_printf(
        arena, "it belongs to the %s, whose annotation " OWNER_SHARES_ANNOTATION " does not list this namespace", name);
}

const char *host_owners_explain(const struct host_owners *o, const struct host_claim *c, struct arena *arena)
{
    return arena_printf(arena, "%s%.*s is not served: %s", c->pattern.data[0] == '.' ? "*" : "", SLICE_ARGS(c->pattern),
                        obstacle(o, c, arena));
}

size_t host_owners_tls_rank(const struct host_owners *o, const struct json *object, struct slice pattern)
{
    static const enum owner_kind kinds[] = {OWNER_LISTENER, OWNER_CERTIFICATE};
    SCOPED(arena_clear) struct arena keys = {};
    size_t rank = SIZE_MAX;

    for (size_t i = 0; o != NULL && pattern.size > 0 && i < ARRAY_LEN(kinds); i++) {
        struct host_claim c = host_claim_of(kinds[i], object, pattern);
        c.key = host_claim_key(&c, &keys);
        const struct host_owner *line = own_line(o, &c);
        if (line != NULL && !line->is_new)
            rank = MIN(rank, line->rank);
    }
    return rank;
}

static struct slice present_name(const struct host_tenant *t) { return t->is_present ? t->name : SLICE(""); }

const char *host_owner_tenants(const struct host_owner *owner, struct arena *arena)
{
    SCOPED(buf_release) struct buf text = {};
    struct slice rest = shares_of(owner);
    if (slice_is(rest, "*"))
        return OWNER_NONE;

    buf_printf(&text, OWNER_NAMESPACE, SLICE_ARGS(present_name(owner->tenant)));
    for (struct slice item; (item = nginx_next_item(&rest)).size > 0;)
        buf_printf(&text, "%.*s/", SLICE_ARGS(item));
    return arena_strdup(arena, buf_slice(&text));
}

const char *host_owner_name(const struct host_owner *owner, struct arena *arena)
{
    static const char *const kinds[] = {
        [OWNER_INGRESS] = "Ingress", [OWNER_LISTENER] = "Gateway", [OWNER_ROUTE] = "route"};

    if (owner->object == NULL)
        return arena_printf(arena, "namespace %.*s", SLICE_ARGS(owner->tenant->name));
    return arena_printf(arena, "%s %.*s/%.*s", kinds[owner->kind], SLICE_ARGS(owner->tenant->name),
                        SLICE_ARGS(json_string_at(owner->object, "metadata.name")));
}

const char *host_owner_text(const struct host_owner *owner, struct arena *arena)
{
    if (owner->gateway == NULL)
        return arena_printf(arena, OWNER_NAMESPACE, SLICE_ARGS(present_name(owner->tenant)));
    return arena_printf(arena, OWNER_NAMESPACE OWNER_GATEWAYS, SLICE_ARGS(present_name(owner->tenant)),
                        SLICE_ARGS(present_name(owner->gateway)));
}
