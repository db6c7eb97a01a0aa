/* Decides between the claims to a host; see host_owners.h. */
#include "common/base.h"

#include "netproxy/ingress/model/host_owners.h"

#include "common/kube/ingress_nginx.h"

#include <stdio.h>

#define PATTERN_BYTES 256
#define SHARES_BYTES_MAX 1024

static struct slice namespace_of(const struct json *object) { return json_string_at(object, "metadata.namespace"); }

static bool same_namespace(const struct json *a, const struct json *b)
{
    return a != NULL && b != NULL && slice_equal(namespace_of(a), namespace_of(b));
}

/* The owner of the most specific wildcard that includes the pattern. */
static const struct host_owner *wider_owner(const struct host_owners *o, struct slice pattern)
{
    const struct host_owner *owner = NULL;
    if (pattern.size > 0 && pattern.data[0] != '*' && slice_find(pattern, '.') < pattern.size)
        owner = map_get(&o->by_pattern, slice_from(pattern, slice_find(pattern, '.')));
    for (size_t i = 0; owner == NULL && i < pattern.size; i++) {
        char wildcard[PATTERN_BYTES];
        if (pattern.data[i] != '.')
            continue;
        (void)snprintf(wildcard, sizeof wildcard, "*%.*s", SLICE_ARGS(slice_from(pattern, i)));
        owner = map_get(&o->by_pattern, slice_str(wildcard));
    }
    return owner;
}

const struct host_owner *host_owners_find(const struct host_owners *o, struct slice pattern)
{
    const struct host_owner *equal = map_get(&o->by_pattern, pattern);
    return equal != NULL ? equal : wider_owner(o, pattern);
}

/* Each host of the owner has a copy of the list, so a long one admits no namespace. */
static struct slice shares_of(const struct host_owner *owner)
{
    const struct json *annotations = json_at(owner->object, "metadata.annotations");
    const struct slice list = json_string(json_get(annotations, OWNER_SHARES_ANNOTATION));
    return list.size == 0 || list.size > SHARES_BYTES_MAX ? SLICE("") : slice_trim(list);
}

bool host_owner_admits(const struct host_owner *owner, const struct json *object)
{
    if (same_namespace(owner->object, object))
        return true;

    struct slice rest = shares_of(owner);
    if (slice_is(rest, "*"))
        return true;
    for (struct slice item; (item = nginx_next_item(&rest)).size > 0;)
        if (slice_equal(item, namespace_of(object)))
            return true;
    return false;
}

const char *host_owner_tenants(const struct host_owner *owner, struct arena *arena)
{
    struct slice rest = shares_of(owner);
    struct buf text = {0};
    if (slice_is(rest, "*"))
        return OWNER_NONE;

    buf_printf(&text, OWNER_NAMESPACE, SLICE_ARGS(namespace_of(owner->object)));
    for (struct slice item; (item = nginx_next_item(&rest)).size > 0;)
        buf_printf(&text, "%.*s/", SLICE_ARGS(item));

    const char *tenants = arena_strdup(arena, buf_slice(&text));
    buf_release(&text);
    return tenants;
}

/* Ingresses divide a host among themselves by paths, and a listener without routes serves no request. */
static bool yields(const struct host_owners *o, const struct host_owner *claimant, const struct host_owner *owner)
{
    if (same_namespace(claimant->object, owner->object))
        return false;
    if (claimant->kind == OWNER_ROUTE && claimant->state >= CLAIM_ORPHANED) /* any route can name a Gateway */
        return owner->kind != OWNER_LISTENER;
    if (same_namespace(claimant->gateway, owner->gateway))
        return false;
    if (claimant->precedes_listener) /* that listener may have been created again */
        return owner->kind != OWNER_LISTENER;
    if (o->is_exclusive && claimant->kind == OWNER_INGRESS && owner->kind == OWNER_INGRESS)
        return !host_owner_admits(owner, claimant->object);
    return claimant->kind != OWNER_INGRESS || owner->kind == OWNER_ROUTE;
}

const struct host_owner *host_owners_check(const struct host_owners *o, struct slice pattern,
                                           struct host_owner claimant)
{
    const struct host_owner *owner = host_owners_find(o, pattern);
    return owner != NULL && yields(o, &claimant, owner) ? owner : NULL;
}

const struct json *host_owner_stand_in(struct json_doc *d, struct slice namespace)
{
    struct json *object = json_new_object(d), *metadata = json_new_object(d);

    json_set_string(d, metadata, "namespace", namespace);
    json_set_str(d, metadata, "name", "(unknown)");
    json_set(d, object, "metadata", metadata);
    return object;
}

void host_owners_note(struct host_owners *o, struct slice pattern, struct host_owner claimant)
{
    if (!o->notes_claims || pattern.size == 0)
        return;

    ARENA_GROW(o->arena, o->claims, o->claim_count, o->claim_capacity, 16);
    o->claims[o->claim_count++] = (struct host_claim){.pattern = pattern, .claimant = claimant};
}

const struct host_owner *host_owners_claim(struct host_owners *o, struct slice pattern, struct host_owner claimant)
{
    host_owners_note(o, pattern, claimant);

    const struct host_owner *equal = map_get(&o->by_pattern, pattern), *owner = host_owners_check(o, pattern, claimant);
    if (owner != NULL)
        return owner;
    if (equal != NULL && equal->kind != OWNER_LISTENER)
        return NULL;
    struct host_owner *added = arena_alloc(o->arena, sizeof *added);
    *added = claimant;
    map_put(&o->by_pattern, pattern, added);
    return NULL;
}

const char *host_owner_name(const struct host_owner *owner, struct arena *arena)
{
    static const char *const kinds[] = {
        [OWNER_INGRESS] = "Ingress", [OWNER_LISTENER] = "Gateway", [OWNER_ROUTE] = "route"};
    return arena_printf(arena, "%s %.*s/%.*s", kinds[owner->kind], SLICE_ARGS(namespace_of(owner->object)),
                        SLICE_ARGS(json_string_at(owner->object, "metadata.name")));
}

const char *host_owner_text(struct slice pattern, const struct host_owner *owner, struct arena *arena)
{
    if (pattern.size == 0) /* routes without a host name share the unclaimed hosts */
        return OWNER_NONE;
    if (owner->gateway == NULL)
        return arena_printf(arena, OWNER_NAMESPACE, SLICE_ARGS(namespace_of(owner->object)));
    return arena_printf(arena, OWNER_NAMESPACE OWNER_GATEWAYS, SLICE_ARGS(namespace_of(owner->object)),
                        SLICE_ARGS(namespace_of(owner->gateway)));
}
