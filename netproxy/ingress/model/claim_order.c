/* Orders the claims to hosts by their record; see claim_order.h. */
#include "common/base.h"

#include "netproxy/ingress/model/claim_order.h"

#include "netproxy/ingress/model/model.h"

#include <stdlib.h>

static struct slice namespace_of(const struct json *object) { return json_string_at(object, "metadata.namespace"); }

/* Ingresses and routes have the same lines, so a namespace keeps its host when it replaces one by the other. But a
 * route's wildcard covers more hosts than an Ingress's. */
static struct slice line_of(struct arena *arena, const struct json *object, enum owner_kind kind, struct slice pattern)
{
    static const char *const uses[] = {[OWNER_INGRESS] = "serves",
                                       [OWNER_ROUTE] = "serves",
                                       [OWNER_LISTENER] = "listens",
                                       [OWNER_CERTIFICATE] = "secures"};
    const char *use = kind == OWNER_ROUTE && pattern.data[0] == '*' ? "routes" : uses[kind];

    return slice_str(arena_printf(arena, "%.*s %s %s%.*s", SLICE_ARGS(namespace_of(object)), use,
                                  pattern.data[0] == '.' ? "*" : "", SLICE_ARGS(pattern)));
}

struct line {
    struct slice text, namespace, use, host;
};

/* The reverse of line_of. Skips lines without a valid host. A claim from any other text matches no line, and thus has
 * no effect. */
static bool next_line(struct slice *record, struct line *ret)
{
    while (record->size > 0) {
        ret->text = ret->host = slice_trim(slice_cut(record, '\n'));
        ret->namespace = slice_cut(&ret->host, ' ');
        ret->use = slice_cut(&ret->host, ' ');
        if (model_is_host(ret->host))
            return true;
    }
    return false;
}

static void note_line(struct host_owners *o, struct json_doc *d, const struct line *l, enum claim_state state)
{
    const struct json *object = host_owner_stand_in(d, l->namespace);
    const enum owner_kind kind = slice_is(l->use, "listens") ? OWNER_LISTENER : OWNER_ROUTE;
    const bool is_one_label = slice_is(l->use, "serves") && l->host.data[0] == '*';
    host_owners_note(o, is_one_label ? slice_from(l->host, 1) : l->host,
                     (struct host_owner){kind, object, .gateway = object, .state = state});
}

void claim_order_note_lines(struct host_owners *o, struct json_doc *d, struct slice record)
{
    for (struct line l; next_line(&record, &l);)
        if (!slice_is(l.use, "secures"))
            note_line(o, d, &l, CLAIM_UNSEEN);
}

/* --- routes whose parent is missing --- */

struct listened_host {
    const struct json *gateway; /* NULL: several namespaces have a line, and any tenant can get one */
    bool has_orphan;
};

static void find_listened_hosts(struct json_doc *d, struct slice record, struct map *hosts)
{
    for (struct line l; next_line(&record, &l);) {
        if (!slice_is(l.use, "listens"))
            continue;

        struct listened_host *h = NEW(struct listened_host);
        h->gateway = map_get(hosts, l.host) == NULL ? host_owner_stand_in(d, l.namespace) : NULL;
        mem_free(map_put(hosts, l.host, h));
    }
}

static void adopt_unclaimed_lines(struct host_owners *o, struct slice record, const struct map *hosts)
{
    struct map claimed = {0};
    for (size_t i = 0; i < o->claim_count; i++) {
        struct host_claim *c = &o->claims[i];
        map_put(&claimed, line_of(o->arena, c->claimant.object, c->claimant.kind, c->pattern), o);
    }

    for (struct line l; next_line(&record, &l);) {
        const struct host_owner *orphan = map_get(&o->orphans, l.namespace);
        struct listened_host *h = map_get(hosts, l.host);
        const bool is_of_a_route = slice_is(l.use, l.host.data[0] == '*' ? "routes" : "serves");
        if (orphan == NULL || h == NULL || !is_of_a_route)
            continue;

        h->has_orphan = true; /* it may outlast the other claim */
        if (map_get(&claimed, l.text) != NULL)
            continue;

        host_owners_note(o, l.host, *orphan);
        o->claims[o->claim_count - 1].sole_listener = h->gateway;
    }
    map_release(&claimed);
}

void claim_order_note_orphans(struct host_owners *o, struct json_doc *d, struct slice record)
{
    if (o->orphans.size == 0)
        return;

    struct map hosts = {0}; /* → struct listened_host * */
    find_listened_hosts(d, record, &hosts);
    adopt_unclaimed_lines(o, record, &hosts);

    for (struct line l; next_line(&record, &l);) {
        const struct listened_host *h = map_get(&hosts, l.host);
        if (h != NULL && h->has_orphan && slice_is(l.use, "listens"))
            note_line(o, d, &l, CLAIM_FORMER);
    }
    MAP_RELEASE_WITH(&hosts, mem_free);
}

/* --- settling --- */

static int compare_sizes(size_t a, size_t b) { return (a > b) - (a < b); }

static struct slice creation_of(const struct host_claim *c)
{
    return json_string_at(c->claimant.object, "metadata.creationTimestamp");
}

static int by_precedence(const void *x, const void *y)
{
    const struct host_claim *a = x, *b = y;
    int order = compare_sizes(a->recorded_at, b->recorded_at);

    if (order == 0)
        order = compare_sizes(a->claimant.state, b->claimant.state);
    if (order == 0)
        order = slice_compare(creation_of(a), creation_of(b));
    if (order == 0)
        order = compare_sizes(a->claimant.kind == OWNER_CERTIFICATE, b->claimant.kind == OWNER_CERTIFICATE);
    return order != 0 ? order : compare_sizes(a->claimant.rank, b->claimant.rank);
}

static void find_in_record(struct host_owners *o, struct slice record)
{
    struct map lines = {0}; /* line → its first place in the record */

    for (struct slice rest = record; rest.size > 0;) {
        const struct slice line = slice_trim(slice_cut(&rest, '\n'));
        if (line.size > 0 && map_get(&lines, line) == NULL)
            map_put(&lines, line, (void *)(uintptr_t)line.data);
    }

    for (size_t i = 0; i < o->claim_count; i++) {
        struct host_claim *c = &o->claims[i];
        c->line = line_of(o->arena, c->claimant.object, c->claimant.kind, c->pattern);

        const char *place = map_get(&lines, c->line);
        c->recorded_at = place == NULL ? SIZE_MAX : (size_t)(place - record.data);
        c->claimant.rank = i;
    }
    map_release(&lines);
}

/* An orphan's mistake may be the namespace in its parentRefs, and its Gateway's other routes must stay served. A rival
 * listener has a line too, so only one that owns the host counts. */
static void correct_orphans_gateway(const struct host_owners *o, struct host_claim *c)
{
    const struct host_owner *owner = c->sole_listener == NULL ? NULL : host_owners_find(o, c->pattern);
    if (owner != NULL && owner->kind == OWNER_LISTENER &&
        slice_equal(namespace_of(owner->object), namespace_of(c->sole_listener)))
        c->claimant.gateway = c->sole_listener;
}

/* A route that yields to a listener has no line. With one, an Ingress or a detached route of its namespace could later
 * take the host from the listener's routes. */
static void settle_claim(struct host_owners *o, struct host_claim *c)
{
    correct_orphans_gateway(o, c);

    const enum owner_kind kind = c->claimant.kind;
    const bool owns_nothing = kind == OWNER_CERTIFICATE || c->claimant.state == CLAIM_FORMER;
    const struct host_owner *winner = owns_nothing ? NULL : host_owners_claim(o, c->pattern, c->claimant);

    if (kind == OWNER_ROUTE && winner != NULL && winner->kind == OWNER_LISTENER)
        return;
    if (map_get(&o->by_line, c->line) == NULL)
        map_put(&o->by_line, c->line, c);
}

void claim_order_settle(struct host_owners *o, struct slice record)
{
    ASSERT(o->notes_claims);
    o->notes_claims = false;
    map_release(&o->by_pattern);

    find_in_record(o, record);
    if (o->claim_count > 0)
        qsort(o->claims, o->claim_count, sizeof *o->claims, by_precedence);

    for (size_t i = 0; i < o->claim_count; i++) {
        struct host_claim *c = &o->claims[i];
        c->claimant.rank = i;
        if (c->claimant.state != CLAIM_SERVED && c->recorded_at == SIZE_MAX)
            continue;

        const bool is_first_of_line = i == 0 || c[-1].recorded_at != c->recorded_at;
        if (c->claimant.state < CLAIM_DETACHED || is_first_of_line)
            settle_claim(o, c);
    }
}

static size_t rank_of(const struct host_owners *o, const struct json *object, enum owner_kind kind,
                      struct slice pattern)
{
    if (pattern.size == 0)
        return SIZE_MAX;

    const struct host_claim *c = map_get(&o->by_line, line_of(o->arena, object, kind, pattern));
    return c == NULL ? SIZE_MAX : c->claimant.rank;
}

size_t claim_order_tls_rank(const struct host_owners *o, const struct json *object, struct slice pattern)
{
    const size_t listener = rank_of(o, object, OWNER_LISTENER, pattern);
    const size_t certificate = rank_of(o, object, OWNER_CERTIFICATE, pattern);
    return MIN(listener, certificate);
}

/* --- printing --- */

static void print_within(const struct host_owners *o, size_t share_bytes, struct buf *out, struct map *omitted)
{
    struct map sizes = {0}; /* namespace → size_t *, the bytes of its lines */

    for (size_t i = 0; i < o->claim_count; i++) {
        const struct host_claim *c = &o->claims[i];
        const struct slice namespace = namespace_of(c->claimant.object);
        if (map_get(&o->by_line, c->line) != c)
            continue;

        if (map_get(&sizes, namespace) == NULL)
            map_put(&sizes, namespace, NEW(size_t));
        size_t *size = map_get(&sizes, namespace);
        *size += c->line.size + 1;

        if (*size <= share_bytes)
            buf_printf(out, "%.*s\n", SLICE_ARGS(c->line));
        else if (map_get(omitted, namespace) == NULL)
            map_put(omitted, namespace, (void *)(uintptr_t)c->claimant.object);
    }
    MAP_RELEASE_WITH(&sizes, mem_free);
}

void claim_order_print(const struct host_owners *o, struct buf *out, struct map *ret_omitted)
{
    size_t share_bytes = CLAIMS_BYTES_MAX;

    do {
        buf_reset(out);
        map_release(ret_omitted);
        print_within(o, share_bytes, out, ret_omitted);
        share_bytes /= 2;
    } while (out->size > CLAIMS_BYTES_MAX);
}
